//! Values and fingerprints of references.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use ennead_components::backup::{PASSPHRASE, Passphrase};
use ennead_components::pgbouncer;
use ennead_components::supabase::api_keys;
use ennead_components::valkey::is_cache_secret;
use ennead_components::wireguard::IN_USE;
use ennead_model::inventory::installation;
use ennead_model::{Fingerprints, NodeName, Ref, RefKind, RefResolver, ResolveError, sha256_hex};

use crate::ca_rotation::phased_secrets;
use crate::contents::Vault;
use crate::keys::scram_verifier;

/// Characters of a fingerprint: 64 bits, enough to detect a change.
const FINGERPRINT_CHARS: usize = 16;

impl Vault {
    pub(super) fn value(&self, kind: RefKind, name: &str) -> Option<Cow<'_, str>> {
        let value = match kind {
            RefKind::Secret => self.secrets.get(name).map(|secret| secret.value.expose()),
            // As the rest of a line in Valkey's list of users.
            RefKind::OtherSecret if self.former_values(name).len() > 1 => {
                return Some(self.former_values(name).join(" >").into());
            }
            RefKind::OtherSecret => self
                .secrets
                .get(name)
                .map(|password| password.other.as_ref().unwrap_or(&password.value).expose()),
            RefKind::Generations => {
                let lines: Vec<String> = self.passphrases().iter().map(Passphrase::line).collect();
                return (!lines.is_empty()).then(|| lines.join("\n").into());
            }
            RefKind::GenerationDirectory => {
                return self.passphrases().first().map(|current| current.directory().into());
            }
            RefKind::Scram => return self.scram(name).map(Cow::Owned),
            RefKind::SupabaseKey => return self.supabase_key(name).map(Cow::Owned),
            RefKind::Ca if name == "etcd" => return self.bundle(|it| &it.for_etcd).map(Cow::Owned),
            RefKind::Ca => return self.trusted_authorities().map(Cow::Owned),
            RefKind::Cert => self.leaves.get(name).map(|leaf| leaf.certificate.as_str()),
            RefKind::Key => self.leaves.get(name).map(|leaf| leaf.key.expose()),
            RefKind::WgPrivate => {
                return Some(self.wireguard_key(name)?.private.expose().to_owned().into());
            }
            RefKind::WgPublic => return Some(self.wireguard_key(name)?.public.into()),
            RefKind::WgInterface => (name == IN_USE).then(|| self.wireguard_seeds.in_use()),
            RefKind::HostKey => self.hosts.get(name).map(|pair| pair.private.expose()),
            RefKind::HostPublicKey => self.host_public_key(name),
            RefKind::OperatorPublicKey if name == "platform" => self.operator_public_key(),
            RefKind::OperatorPublicKey
            | RefKind::PublicIp
            | RefKind::ServerId
            | RefKind::Installation
            | RefKind::CloudEndpoint
            | RefKind::CloudToken
            | RefKind::FloatingIp
            | RefKind::FloatingIpId
            | RefKind::VolumeId => None,
        };
        value.map(Cow::Borrowed)
    }

    /// Returns the SCRAM verifier of a password. Its salt is derived, not random, so that the
    /// verifier changes only with the password.
    fn scram(&self, name: &str) -> Option<String> {
        let password = self.secrets.get(name)?.value.expose();
        let salt = self.fingerprint(&Ref::new(RefKind::Scram, name), password);
        Some(scram_verifier(password, salt.as_bytes()))
    }

    pub(super) fn names(&self, kind: RefKind) -> Vec<String> {
        let names: Vec<&str> = match kind {
            RefKind::Secret => self.secrets.keys().map(String::as_str).collect(),
            RefKind::OtherSecret => {
                let caches = self.secrets().filter(|it| is_cache_secret(it.name, it.kind));
                let mut names: Vec<&str> = caches.map(|it| it.name).collect();
                for name in phased_secrets() {
                    names.push(name);
                }
                names
            }
            RefKind::Generations | RefKind::GenerationDirectory => vec![PASSPHRASE],
            RefKind::Scram => pgbouncer::PASSWORDS.to_vec(),
            RefKind::SupabaseKey => api_keys().to_vec(),
            RefKind::Ca => self.authority.iter().flat_map(|_| ["platform", "etcd"]).collect(),
            RefKind::Cert | RefKind::Key => self.leaves.keys().map(String::as_str).collect(),
            RefKind::WgPrivate | RefKind::WgPublic => return self.wireguard_names(),
            RefKind::WgInterface => vec![IN_USE],
            RefKind::HostKey | RefKind::HostPublicKey => {
                self.hosts.keys().map(NodeName::as_str).collect()
            }
            RefKind::OperatorPublicKey => {
                self.operator_public_key().map(|_| "platform").into_iter().collect()
            }
            RefKind::PublicIp
            | RefKind::ServerId
            | RefKind::Installation
            | RefKind::CloudEndpoint
            | RefKind::CloudToken
            | RefKind::FloatingIp
            | RefKind::FloatingIpId
            | RefKind::VolumeId => Vec::new(),
        };
        names.into_iter().map(str::to_owned).collect()
    }

    /// Returns a fingerprint of every value: part of a digest over a salt of this vault, the
    /// reference and the value. It reveals only whether the value has changed.
    pub fn fingerprints(&self) -> Fingerprints {
        let mut fingerprints = Fingerprints::new();
        for (kind, _) in RefKind::ALL {
            for name in self.names(kind) {
                let Some(value) = self.value(kind, &name) else { continue };
                let reference = Ref::new(kind, name);
                let fingerprint = self.fingerprint(&reference, &value);
                fingerprints.insert(reference, fingerprint);
            }
        }
        fingerprints
    }

    fn fingerprint(&self, reference: &Ref, value: &str) -> String {
        let mut digest = sha256_hex(format!("{}\n{reference}\n{value}", self.salt.expose()));
        digest.truncate(FINGERPRINT_CHARS);
        digest
    }
}

impl RefResolver for Vault {
    fn resolve(&self, reference: &Ref) -> Result<String, ResolveError> {
        let wrong_ca =
            reference.kind == RefKind::Ca && !self.names(RefKind::Ca).contains(&reference.name);
        let value = self.value(reference.kind, &reference.name).filter(|_| !wrong_ca);
        value.map(Cow::into_owned).ok_or_else(|| ResolveError::Unknown {
            reference: reference.to_string(),
            why: match reference.kind {
                kind if kind.is_learnt() => "only the cloud has it".to_owned(),
                _ => "no component declares it, so the vault does not have it".to_owned(),
            },
        })
    }
}

/// Resolves all references: to values in the vault, and to values learned from the cloud, such as
/// facts about new servers and how nodes reach its API.
pub struct Resolver {
    vault: Arc<Vault>,
    learnt: RwLock<BTreeMap<Ref, String>>,
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Names only: one of the values is a token.
        let learnt: Vec<String> = self.read().keys().map(ToString::to_string).collect();
        f.debug_struct("Resolver").field("learnt", &learnt).finish_non_exhaustive()
    }
}

impl Resolver {
    /// Creates a resolver without learned values.
    pub fn new(vault: Arc<Vault>) -> Self {
        Self { vault, learnt: RwLock::default() }
    }

    /// Records a value, and replaces an earlier one.
    pub fn learn(&self, reference: Ref, value: impl fmt::Display) {
        self.write().insert(reference, value.to_string());
    }

    /// Records the ID, the address and the installation of a node's server.
    pub fn learn_server(
        &self,
        node: &NodeName,
        id: u64,
        labels: &BTreeMap<String, String>,
        address: Ipv4Addr,
    ) {
        self.learn(Ref::new(RefKind::Installation, node), installation(id, labels));
        self.learn(Ref::new(RefKind::PublicIp, node), address);
        self.learn(Ref::new(RefKind::ServerId, node), id);
    }

    /// Forgets the facts about the cloud's resources, before they are read again.
    pub fn forget_the_cloud(&self) {
        self.write().retain(|reference, _| !reference.kind.is_of_the_cloud());
    }

    /// Returns a node's public address, if it is known.
    pub fn public_ip(&self, node: &str) -> Option<Ipv4Addr> {
        self.read().get(&Ref::new(RefKind::PublicIp, node))?.parse().ok()
    }

    /// Records the floating IP of an entry in a site, `ENTRY/SITE`.
    pub fn learn_floating_ip(&self, place: &str, address: Ipv4Addr, id: u64) {
        self.learn(Ref::new(RefKind::FloatingIp, place), address);
        self.learn(Ref::new(RefKind::FloatingIpId, place), id);
    }

    /// Records the cloud's ID of a volume, by the volume's name in the spec.
    pub fn learn_volume(&self, name: &str, id: u64) {
        self.learn(Ref::new(RefKind::VolumeId, name), id);
    }

    pub fn vault(&self) -> &Vault {
        &self.vault
    }

    /// Returns a fingerprint of everything that can be resolved now: the plain value for facts
    /// about the cloud's resources, and otherwise as [`Vault::fingerprints`] does.
    pub fn fingerprints(&self) -> Fingerprints {
        let mut fingerprints = self.vault.fingerprints();
        for (reference, value) in self.read().iter() {
            let is_plain = reference.kind.is_of_the_cloud();
            let fingerprint =
                if is_plain { value.clone() } else { self.vault.fingerprint(reference, value) };
            fingerprints.insert(reference.clone(), fingerprint);
        }
        fingerprints
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<Ref, String>> {
        self.learnt.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, BTreeMap<Ref, String>> {
        self.learnt.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RefResolver for Resolver {
    fn resolve(&self, reference: &Ref) -> Result<String, ResolveError> {
        if !reference.kind.is_learnt() {
            return self.vault.resolve(reference);
        }

        let why = if reference.kind.is_of_server() {
            "its server does not exist yet"
        } else if reference.kind.is_of_the_cloud() {
            "it does not exist yet"
        } else {
            "this run has no access to the cloud"
        };

        self.read().get(reference).cloned().ok_or_else(|| ResolveError::Unknown {
            reference: reference.to_string(),
            why: why.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use ennead_components::supabase::JWT_SECRET;
    use ennead_model::reference::resolve_text;

    use super::*;
    use crate::Requirements;

    fn vault() -> Vault {
        let mut vault = Vault::new();
        let mut wanted = Requirements::nothing("demo", ["a".parse().unwrap()]);
        wanted.secrets.insert("one".into(), "for a test".to_owned().into());
        vault.ensure(&wanted, "2026-11-23T12:00:00Z".parse().unwrap()).unwrap();
        vault
    }

    #[test]
    fn every_kind_resolves_and_addresses_are_learned() {
        let resolver = Resolver::new(Arc::new(vault()));
        let text = "@{secret:one} @{ca:platform} @{wg-private:a} @{wg-public:a} @{host-key:a} \
                    @{host-public-key:a} @{server-id:a} @{public-ip:a}";

        let error = resolve_text(text, &resolver).unwrap_err().to_string();
        assert_eq!(error, "@{server-id:a} is not known: its server does not exist yet");

        resolver.learn_server(
            &"a".parse().unwrap(),
            42,
            &BTreeMap::new(),
            "192.0.2.7".parse().unwrap(),
        );
        let resolved = resolve_text(text, &resolver).unwrap();
        assert!(resolved.contains("BEGIN CERTIFICATE") && resolved.ends_with(" 42 192.0.2.7"));

        resolver.forget_the_cloud();
        assert!(resolve_text(text, &resolver).is_err());
    }

    #[test]
    fn the_token_has_a_fingerprint_and_is_never_shown() {
        let resolver = Resolver::new(Arc::new(vault()));
        let token = Ref::new(RefKind::CloudToken, "nodes");
        resolver.learn(token.clone(), "very-secret");

        let fingerprints = resolver.fingerprints();
        assert_eq!(fingerprints[&token].len(), FINGERPRINT_CHARS);
        assert!(!format!("{resolver:?} {fingerprints:?}").contains("very-secret"));

        resolver.learn(token.clone(), "another");
        assert_ne!(resolver.fingerprints()[&token], fingerprints[&token]);
    }

    #[test]
    fn supabase_keys_are_signed_with_the_current_secret() {
        let mut vault = vault();
        let anon = ennead_components::supabase::key("anon");
        assert!(vault.resolve(&anon).is_err());

        let mut wanted = Requirements::nothing("demo", []);
        wanted.secrets.insert(JWT_SECRET.into(), "for a test".to_owned().into());
        let now = "2026-11-23T12:00:00Z".parse().unwrap();
        vault.ensure(&wanted, now).unwrap();
        vault.set_secret(JWT_SECRET, &"test-secret-of-32-characters-long".into(), now).unwrap();

        // Made with Python's hmac.
        let expected = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.\
            eyJleHAiOjQxMDI0NDQ3OTksImlhdCI6MCwiaXNzIjoic3VwYWJhc2UiLCJyb2xlIjoiYW5vbiJ9.\
            KOXSOuZNyMLJqpdp1cizXvqFLuzFaW32WuFtIeX5NCE";
        assert_eq!(vault.resolve(&anon).unwrap(), expected);

        let before = vault.fingerprints();
        vault.rotate_secret(JWT_SECRET, now).unwrap();
        assert_ne!(vault.fingerprints()[&anon], before[&anon]);
        assert!(vault.resolve(&ennead_components::supabase::key("postgres")).is_err());
    }

    #[test]
    fn unknown_references_are_named() {
        let vault = vault();
        for text in ["@{secret:two}", "@{ca:other}", "@{cert:x/a}", "@{wg-public:b}"] {
            let error = resolve_text(text, &vault).unwrap_err().to_string();
            assert!(error.starts_with(text), "{error}");
        }
    }

    #[test]
    fn fingerprints_differ_between_vaults_and_cover_every_value() {
        let (one, two) = (vault(), vault());
        assert_eq!(one.fingerprints(), one.clone().fingerprints());
        assert_eq!(one.fingerprints().len(), 13);
        for (reference, fingerprint) in one.fingerprints() {
            assert_eq!(fingerprint.len(), 16);
            assert_ne!(two.fingerprints()[&reference], fingerprint, "{reference}");
        }
    }
}
