//! References in orders to values that a plan must not or cannot contain: secrets, private keys,
//! and addresses of servers that do not exist yet.
//!
//! A reference is written `@{kind:name}`. The executor resolves references just before it sends an
//! order, so plans contain no secrets and can be printed and stored. An order's digest covers the
//! unresolved text and a fingerprint of each value. So ennead detects changed secrets without
//! comparing their values.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The kind of a referenced value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefKind {
    /// A password or random token: `@{secret:patroni-rest}`.
    Secret,
    /// The second value that servers accept for a password that is rotated along with the CA: first
    /// the new password, then the old one. Outside a rotation, it is the password itself:
    /// `@{other-secret:valkey-admin}`. For a cache's password, it is all former ones.
    OtherSecret,
    /// The current and the earlier values of the backups' passphrase, one on each line:
    /// `@{generations:backup-passphrase}`.
    Generations,
    /// What follows a repository's path while the current passphrase encrypts it, such as `/key-2`:
    /// `@{generation-directory:backup-passphrase}`.
    GenerationDirectory,
    /// The SCRAM-SHA-256 verifier of one of PgBouncer's passwords, as PostgreSQL stores it:
    /// `@{scram:postgres-app}`.
    Scram,
    /// The API key of a Supabase role, or a set of keys for users' tokens: `@{supabase-key:anon}`,
    /// `@{supabase-key:jwks}`.
    SupabaseKey,
    /// The platform's CA certificate as PEM, or both the old and the new one during a rotation:
    /// `@{ca:platform}`.
    Ca,
    /// A leaf certificate as PEM: `@{cert:NAME/NODE}`.
    Cert,
    /// A leaf certificate's private key as PEM: `@{key:NAME/NODE}`.
    Key,
    /// A WireGuard private key in base64: `@{wg-private:INTERFACE/NODE}` for the tunnels between
    /// sites, `@{wg-private:NODE}` for a gateway of the VPN.
    WgPrivate,
    /// A WireGuard public key in base64, named like its private key: `@{wg-public:wg0/NODE}`.
    WgPublic,
    /// The name of the interface through which nodes send to other sites: `@{wg-interface:in-use}`.
    WgInterface,
    /// An SSH host private key in OpenSSH PEM: `@{host-key:NODE}`.
    HostKey,
    /// An SSH host public key, one line: `@{host-public-key:NODE}`.
    HostPublicKey,
    /// The operator's SSH public key, one line: `@{operator-public-key:platform}`.
    OperatorPublicKey,
    /// A node's public IPv4 address: `@{public-ip:NODE}`. Known once its server exists.
    PublicIp,
    /// The cloud's ID of a node's server: `@{server-id:NODE}`. Known once the server exists.
    ServerId,
    /// An identifier that changes whenever a node gets an empty disk: `@{installation:NODE}`. Known
    /// once its server exists.
    Installation,
    /// The URL at which nodes reach the cloud's API: `@{cloud-endpoint:nodes}`.
    CloudEndpoint,
    /// The token that nodes use for the cloud's API: `@{cloud-token:nodes}`.
    CloudToken,
    /// The address of an entry's floating IP in a site: `@{floating-ip:ENTRY/SITE}`. Known once the
    /// floating IP exists.
    FloatingIp,
    /// The cloud's ID of that floating IP: `@{floating-ip-id:ENTRY/SITE}`.
    FloatingIpId,
    /// The cloud's ID of a volume: `@{volume-id:NAME}`. Known once the volume exists.
    VolumeId,
}

impl RefKind {
    /// All kinds, with their names in references.
    pub const ALL: [(Self, &'static str); 23] = [
        (Self::Secret, "secret"),
        (Self::OtherSecret, "other-secret"),
        (Self::Generations, "generations"),
        (Self::GenerationDirectory, "generation-directory"),
        (Self::Scram, "scram"),
        (Self::SupabaseKey, "supabase-key"),
        (Self::Ca, "ca"),
        (Self::Cert, "cert"),
        (Self::Key, "key"),
        (Self::WgPrivate, "wg-private"),
        (Self::WgPublic, "wg-public"),
        (Self::WgInterface, "wg-interface"),
        (Self::HostKey, "host-key"),
        (Self::HostPublicKey, "host-public-key"),
        (Self::OperatorPublicKey, "operator-public-key"),
        (Self::PublicIp, "public-ip"),
        (Self::ServerId, "server-id"),
        (Self::Installation, "installation"),
        (Self::CloudEndpoint, "cloud-endpoint"),
        (Self::CloudToken, "cloud-token"),
        (Self::FloatingIp, "floating-ip"),
        (Self::FloatingIpId, "floating-ip-id"),
        (Self::VolumeId, "volume-id"),
    ];

    /// Returns whether the value is known only after a node's server has been created.
    pub fn is_of_server(self) -> bool {
        matches!(self, Self::PublicIp | Self::ServerId | Self::Installation)
    }

    /// Returns whether the value is known only after a server, floating IP or volume has been
    /// created.
    pub fn is_of_the_cloud(self) -> bool {
        self.is_of_server()
            || matches!(self, Self::FloatingIp | Self::FloatingIpId | Self::VolumeId)
    }

    /// Returns whether the value comes from the cloud or its configuration, not from the vault.
    pub fn is_learnt(self) -> bool {
        self.is_of_the_cloud() || matches!(self, Self::CloudEndpoint | Self::CloudToken)
    }

    fn spelling(self) -> &'static str {
        Self::ALL.iter().find(|(kind, _)| *kind == self).map_or("", |(_, text)| text)
    }
}

/// A reference.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ref {
    pub kind: RefKind,
    /// The value's name.
    pub name: String,
}

impl Ref {
    /// Creates a reference.
    pub fn new(kind: RefKind, name: impl fmt::Display) -> Self {
        Self { kind, name: name.to_string() }
    }
}

impl fmt::Display for Ref {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{{{}:{}}}", self.kind.spelling(), self.name)
    }
}

/// Fingerprints of the referenced values, without the values themselves.
pub type Fingerprints = BTreeMap<Ref, String>;

/// Why a reference cannot be resolved.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ResolveError {
    /// `@{` is not followed by a valid reference.
    #[error("malformed reference at {at:?}")]
    Malformed {
        /// The next 40 characters of the text at most.
        at: String,
    },
    /// No such value is known.
    #[error("{reference} is not known: {why}")]
    Unknown {
        /// The reference as written.
        reference: String,
        /// Why it is not known.
        why: String,
    },
}

/// Looks up the values of references.
pub trait RefResolver: Send + Sync {
    /// Returns the value.
    ///
    /// # Errors
    /// [`ResolveError::Unknown`] if there is none.
    fn resolve(&self, reference: &Ref) -> Result<String, ResolveError>;
}

enum Piece<'a> {
    Text(&'a str),
    Ref(Ref),
}

fn pieces(text: &str) -> Result<Vec<Piece<'_>>, ResolveError> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("@{") {
        pieces.push(Piece::Text(before));

        let malformed = || ResolveError::Malformed { at: after.chars().take(40).collect() };
        let (inside, tail) = after.split_once('}').ok_or_else(malformed)?;
        let (kind, name) = inside.split_once(':').ok_or_else(malformed)?;
        let kind = RefKind::ALL.iter().find(|(_, spelling)| *spelling == kind);
        let (kind, _) = kind.ok_or_else(malformed)?;

        pieces.push(Piece::Ref(Ref::new(*kind, name)));
        rest = tail;
    }

    pieces.push(Piece::Text(rest));
    Ok(pieces)
}

/// Returns the references that occur in a text, in order of occurrence.
pub fn references(text: &str) -> Result<Vec<Ref>, ResolveError> {
    Ok(pieces(text)?
        .into_iter()
        .filter_map(|piece| match piece {
            Piece::Ref(reference) => Some(reference),
            Piece::Text(_) => None,
        })
        .collect())
}

/// Returns the text with each reference replaced by its value. Values are not scanned again.
///
/// # Errors
/// [`ResolveError`] for the first reference that is malformed or unknown.
pub fn resolve_text(text: &str, resolver: &dyn RefResolver) -> Result<String, ResolveError> {
    let mut resolved = String::with_capacity(text.len());
    for piece in pieces(text)? {
        match piece {
            Piece::Text(text) => resolved.push_str(text),
            Piece::Ref(reference) => resolved.push_str(&resolver.resolve(&reference)?),
        }
    }
    Ok(resolved)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Fixed;
    impl RefResolver for Fixed {
        fn resolve(&self, reference: &Ref) -> Result<String, ResolveError> {
            Ok(format!("<{}>", reference.name))
        }
    }

    #[test]
    fn references_are_replaced_and_values_are_not_scanned_again() {
        let text = "a=@{secret:one} b=@{public-ip:n1}$";
        assert_eq!(resolve_text(text, &Fixed).unwrap(), "a=<one> b=<n1>$");
        assert_eq!(references(text).unwrap().len(), 2);
        assert_eq!(references(text).unwrap()[0].to_string(), "@{secret:one}");
    }

    #[test]
    fn malformed_references_are_refused() {
        for bad in ["@{secret:one", "@{secret}", "@{nonsense:one}"] {
            assert!(matches!(references(bad), Err(ResolveError::Malformed { .. })), "{bad}");
        }
    }
}
