//! The encrypted form of a vault: JSON, encrypted with age for X25519 identities. Pure functions.
//!
//! The `age` tool opens the file with the same identity, so operators do not depend on ennead for
//! access.

#![expect(deprecated, reason = "operators have X25519 keys, which `limits.md` says")]

use std::io::{Read as _, Write as _};

use age::x25519::Identity;
use age::{DecryptError, Decryptor, Encryptor, Recipient};
use secrecy::{ExposeSecret as _, SecretString};

use crate::contents::Vault;

/// Why an encrypted vault could not be opened.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum OpenFailure {
    WrongIdentity,
    Damaged(String),
    Newer(u32),
}

/// Returns the text of an identity file with a new identity.
pub(super) fn new_identity() -> SecretString {
    let identity = Identity::generate();
    let public = identity.to_public();
    let secret = identity.to_string();
    format!("# public key: {public}\n{}\n", secret.expose_secret()).into()
}

/// Returns the identities in the text of an identity file.
pub(super) fn read_identities(text: &str) -> Vec<Identity> {
    text.lines().filter_map(|line| line.trim().parse().ok()).collect()
}

/// Returns the JSON that is encrypted.
pub(super) fn json(vault: &Vault) -> Result<SecretString, String> {
    serde_json::to_string(vault).map(SecretString::from).map_err(|error| error.to_string())
}

/// Encrypts for the vault's recipients, or for all identities if it has none.
pub(super) fn seal(vault: &Vault, identities: &[Identity]) -> Result<Vec<u8>, String> {
    let json = json(vault)?;
    let mut recipients = vault.recipients.parsed()?;
    if recipients.is_empty() {
        recipients.extend(identities.iter().map(Identity::to_public));
    }

    let recipients = recipients.iter().map(|recipient| recipient as &dyn Recipient);
    let encryptor = Encryptor::with_recipients(recipients).map_err(|error| error.to_string())?;

    let mut sealed = Vec::new();
    let mut writer = encryptor.wrap_output(&mut sealed).map_err(|error| error.to_string())?;
    writer
        .write_all(json.expose_secret().as_bytes())
        .and_then(|()| writer.finish())
        .map_err(|error| error.to_string())?;
    Ok(sealed)
}

/// Decrypts with any of the identities.
pub(super) fn open(sealed: &[u8], identities: &[Identity]) -> Result<Vault, OpenFailure> {
    let damaged = |what: &str| OpenFailure::Damaged(what.to_owned());
    let failure = |error: DecryptError| match error {
        DecryptError::NoMatchingKeys => OpenFailure::WrongIdentity,
        _ => damaged("it is not an age file, or it is incomplete"),
    };

    let decryptor = Decryptor::new_buffered(sealed).map_err(failure)?;
    let identities = identities.iter().map(|identity| identity as &dyn age::Identity);
    let mut reader = decryptor.decrypt(identities).map_err(failure)?;
    let mut json = String::new();
    reader.read_to_string(&mut json).map_err(|_| damaged("it is incomplete"))?;
    let json = SecretString::from(json);
    crate::formats::read(json.expose_secret())
}
