//! The contents of a vault, in memory and as JSON.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::SecretKind;
use ennead_model::NodeName;
use jiff::Timestamp;
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ca_rotation::Overlap;
use crate::certificate_lifetimes::Life;
use crate::lockout::Lockout;
use crate::recipients::Recipients;
use crate::requirements::LeafRequest;
use crate::wireguard::Seeds;

/// Version of the JSON inside the encrypted file.
pub(super) const FORMAT_VERSION: u32 = 6;

/// A text that `Debug` does not show and that is wiped from memory when it is dropped. It is
/// serialized only to be encrypted.
#[derive(Debug, Clone)]
pub(super) struct Secret(SecretString);

impl Secret {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self(SecretString::from(text.into()))
    }

    pub(super) fn expose(&self) -> &str {
        self.0.expose_secret()
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.expose())
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::new)
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Password {
    #[serde(rename = "purpose")]
    pub(super) kind: SecretKind,
    pub(super) value: Secret,
    /// When the value was created or set; absent if it comes from version 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<Timestamp>,
    /// The value that servers accept too, while the CA is being replaced or after the password of a
    /// database or cache has changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) other: Option<Secret>,
    /// Earlier values, the newest first. Only those passwords, Supabase's signing key and the
    /// passphrase of backups have any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) earlier: Vec<Secret>,
    /// When the passphrase of backups was replaced, each time, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) changes: Vec<Timestamp>,
}

/// A certificate authority (CA) of the platform.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Authority {
    /// PEM.
    pub(super) certificate: String,
    /// The certificate with a name constraint, for etcd. PEM.
    pub(super) for_etcd: String,
    /// PKCS 8 PEM.
    pub(super) key: Secret,
    pub(super) not_after: Timestamp,
    /// Its number among the platform's CAs, starting at 1.
    pub(super) number: u32,
}

/// A leaf certificate with its key.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Leaf {
    pub(super) request: LeafRequest,
    /// PEM.
    pub(super) certificate: String,
    /// PKCS 8 PEM.
    pub(super) key: Secret,
    pub(super) not_before: Timestamp,
    pub(super) not_after: Timestamp,
    /// Number of the CA that issued it.
    pub(super) issuer: u32,
    /// Validity of the older certificate that its node may still have: the oldest since the last
    /// confirmed rollout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) replaced: Option<Life>,
}

/// A private key and its public half, each in the format that SSH or WireGuard expects.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KeyPair {
    pub(super) private: Secret,
    pub(super) public: String,
    /// The previous one, while nodes may still have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) former: Option<Box<KeyPair>>,
}

/// All secrets of a spec. Its `Debug` shows none of them.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Vault {
    /// The format in which it was read. Whatever is written has the fields of the current one.
    #[serde(serialize_with = "at_least_current")]
    pub(super) format_version: u32,
    /// Grows by a random number whenever a value or a recipient changes, so that two copies never
    /// agree by chance.
    pub(super) revision: u64,
    /// The earlier revisions.
    pub(super) history: Vec<u64>,
    /// Part of every fingerprint, so that nobody can guess a value from its fingerprint.
    pub(super) salt: Secret,
    pub(super) secrets: BTreeMap<String, Password>,
    /// The CA that issues leaf certificates.
    pub(super) authority: Option<Authority>,
    /// The second CA, while one is being replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) overlap: Option<Overlap>,
    /// By `NAME/NODE`.
    pub(super) leaves: BTreeMap<String, Leaf>,
    /// SSH host keys.
    pub(super) hosts: BTreeMap<NodeName, KeyPair>,
    /// The operator's SSH key.
    pub(super) operator: Option<KeyPair>,
    /// Each node's first WireGuard key.
    pub(super) wireguard: BTreeMap<NodeName, KeyPair>,
    /// What has replaced those keys.
    #[serde(default, skip_serializing_if = "Seeds::is_empty")]
    pub(super) wireguard_seeds: Seeds,
    /// Who can open the file, by name. Empty as long as only the identity that created the file can
    /// open it.
    #[serde(default, skip_serializing_if = "Recipients::is_empty")]
    pub(super) recipients: Recipients,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lockout: Option<Lockout>,
    /// The public keys for the vault, SSH and the VPN of people who were removed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) revoked_keys: BTreeSet<String>,
    /// Whether `up` has run with it outside the lab.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_cloud: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn at_least_current<S: Serializer>(format: &u32, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u32(FORMAT_VERSION.max(*format))
}

impl Vault {
    /// Creates an empty vault with a new salt.
    pub fn new() -> Self {
        Self {
            format_version: FORMAT_VERSION,
            revision: 0,
            history: Vec::new(),
            salt: Secret::new(super::keys::random_text()),
            secrets: BTreeMap::new(),
            authority: None,
            overlap: None,
            leaves: BTreeMap::new(),
            hosts: BTreeMap::new(),
            operator: None,
            wireguard: BTreeMap::new(),
            wireguard_seeds: Seeds::default(),
            recipients: Recipients::default(),
            lockout: None,
            revoked_keys: BTreeSet::new(),
            is_in_cloud: false,
        }
    }

    /// Returns the number of this state of the secrets.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns whether this vault has that revision, or was made from it.
    pub fn descends_from(&self, revision: u64) -> bool {
        revision == self.revision || self.history.contains(&revision)
    }

    pub(super) fn revise(&mut self) {
        let random = super::keys::random_text()
            .bytes()
            .fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        self.history.push(self.revision);
        self.revision += 1 + u64::from(random);
    }

    /// Returns the platform for which the vault was made; `None` before the first
    /// [`Vault::ensure`].
    pub fn platform(&self) -> Option<&str> {
        self.operator_public_key()?.split_whitespace().last()?.strip_suffix("-operator")
    }

    /// Returns the operator's SSH private key in OpenSSH format; `None` before the first
    /// [`Vault::ensure`].
    pub fn operator_key(&self) -> Option<SecretString> {
        self.operator.as_ref().map(|pair| pair.private.0.clone())
    }

    /// Returns the operator's previous SSH private key, while nodes may not have the new one.
    pub fn former_operator_key(&self) -> Option<SecretString> {
        let former = self.operator.as_ref()?.former.as_ref()?;
        Some(former.private.0.clone())
    }

    /// Returns the public half of [`Vault::former_operator_key`].
    pub fn former_operator_public_key(&self) -> Option<&str> {
        Some(&self.operator.as_ref()?.former.as_ref()?.public)
    }

    /// Returns the operator's SSH public key, one line, named `<platform>-operator`.
    pub fn operator_public_key(&self) -> Option<&str> {
        self.operator.as_ref().map(|pair| pair.public.as_str())
    }

    /// Returns a node's SSH host public key, one line: type, base64 and the node's name, as in
    /// `known_hosts` after the host's name or address.
    pub fn host_public_key(&self, node: &str) -> Option<&str> {
        self.hosts.get(node).map(|pair| pair.public.as_str())
    }

    /// Returns the host public keys that a node may have now, one per line.
    pub fn known_host_keys(&self, node: &str) -> Option<String> {
        let pair = self.hosts.get(node)?;
        let former = pair.former.iter().map(|former| format!("\n{}", former.public));
        Some(pair.public.clone() + &former.collect::<String>())
    }
}

impl Default for Vault {
    fn default() -> Self {
        Self::new()
    }
}
