//! The public half of the operator's identity, which identifies the operator in the audit log; and
//! WireGuard keys for people, which the vault does not store.

use ennead_host::store;
use secrecy::SecretString;

use crate::keys::wireguard_key_pair;
use crate::sealed::read_identities;
use crate::{VaultError, VaultFiles};

impl VaultFiles {
    /// Returns the public key (`age1...`) of the first identity in the operator's identity file;
    /// `None` if there is no identity yet.
    pub fn recipient(&self) -> Result<Option<String>, VaultError> {
        let Some(text) = store::read(self.identity_path())? else { return Ok(None) };
        let identities = read_identities(&String::from_utf8_lossy(&text));
        Ok(identities.first().map(|identity| identity.to_public().to_string()))
    }
}

/// Returns a new WireGuard key pair, which is not stored: the private key, then the public one, in
/// base64.
pub fn new_wireguard_key() -> (SecretString, String) {
    let pair = wireguard_key_pair();
    (SecretString::from(pair.private.expose()), pair.public)
}
