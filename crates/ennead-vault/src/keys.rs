//! Random texts, SSH keys and WireGuard keys.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use rand::RngExt as _;
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use ring::hmac::{HMAC_SHA256, Key, sign};
use ring::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use serde_json::{Value, json};
use ssh_key::private::{Ed25519Keypair, KeypairData};
use ssh_key::{LineEnding, PrivateKey};

use crate::VaultError;
use crate::contents::{KeyPair, Secret};

/// Bytes of a random text: 192 bits, which are 32 characters of base64.
const RANDOM_TEXT_BYTES: usize = 24;

/// PostgreSQL's default.
const SCRAM_ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("it is not zero");

/// Returns 32 characters of A-Z a-z 0-9 `-` `_`, which need no quoting in any file or URL.
pub(super) fn random_text() -> String {
    loop {
        let text = URL_SAFE_NO_PAD.encode(rand::rng().random::<[u8; RANDOM_TEXT_BYTES]>());
        // A leading dash would be read as an option by some programs.
        if !text.starts_with('-') {
            return text;
        }
    }
}

/// Returns a new password, which is not stored: 32 characters that need no quoting.
pub fn random_password() -> String {
    random_text()
}

/// Creates a JSON Web Token, signed with HS256.
pub(super) fn web_token(claims: &Value, secret: &str) -> String {
    let parts = [json!({ "alg": "HS256", "typ": "JWT" }).to_string(), claims.to_string()];
    let text = parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
    let signature = sign(&Key::new(HMAC_SHA256, secret.as_bytes()), text.as_bytes());
    format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature))
}

/// Returns what a server stores to check a password with SCRAM-SHA-256, in PostgreSQL's format. The
/// password must be ASCII. Source: RFC 5802, and PostgreSQL's documentation of `pg_authid`.
pub(super) fn scram_verifier(password: &str, salt: &[u8]) -> String {
    let mut salted = [0; SHA256_OUTPUT_LEN];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, SCRAM_ITERATIONS, salt, password.as_bytes(), &mut salted);

    let key = |name: &[u8]| sign(&Key::new(HMAC_SHA256, &salted), name);
    let stored = STANDARD.encode(digest(&SHA256, key(b"Client Key").as_ref()));
    let (salt, server) = (STANDARD.encode(salt), STANDARD.encode(key(b"Server Key")));
    format!("SCRAM-SHA-256${SCRAM_ITERATIONS}:{salt}${stored}:{server}")
}

/// Creates an Ed25519 key pair for SSH.
pub(super) fn ssh_key_pair(comment: &str) -> Result<KeyPair, VaultError> {
    let fail = |error: ssh_key::Error| VaultError::Make {
        what: format!("SSH key {comment}"),
        why: error.to_string(),
    };

    let pair = Ed25519Keypair::from_seed(&rand::rng().random());
    let key = PrivateKey::new(KeypairData::Ed25519(pair), comment).map_err(fail)?;
    let private = key.to_openssh(LineEnding::LF).map_err(fail)?;
    let public = key.public_key().to_openssh().map_err(fail)?;
    Ok(KeyPair { private: Secret::new(private.as_str()), public, former: None })
}

/// Returns a new SSH key, which is not stored: the private key and the public one, in OpenSSH's
/// formats.
pub fn new_ssh_key() -> Result<(String, String), VaultError> {
    let pair = ssh_key_pair("")?;
    Ok((pair.private.expose().to_owned(), pair.public))
}

pub(super) fn wireguard_key_pair() -> KeyPair {
    wireguard_key_pair_of(rand::rng().random())
}

pub(super) fn wireguard_key_pair_of(mut private: [u8; 32]) -> KeyPair {
    // Clamped as `wg genkey` does, so that every tool shows the key as it is stored.
    private[0] &= 0b1111_1000;
    private[31] = (private[31] & 0b0111_1111) | 0b0100_0000;

    let public = x25519_dalek::x25519(private, x25519_dalek::X25519_BASEPOINT_BYTES);
    let (private, public) = (Secret::new(STANDARD.encode(private)), STANDARD.encode(public));
    KeyPair { private, public, former: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The password and salt of RFC 7677's example.
    #[test]
    fn a_scram_verifier_is_what_other_programs_compute() {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let expected = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$\
                        WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=";
        assert_eq!(scram_verifier("pencil", &salt), expected);
    }

    #[test]
    fn random_texts_are_long_and_differ() {
        let texts: std::collections::BTreeSet<_> = (0..200).map(|_| random_text()).collect();
        assert_eq!(texts.len(), 200);
        let good = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        assert!(texts.iter().all(|text| text.len() == 32 && text.chars().all(good)));
        assert!(texts.iter().all(|text| !text.starts_with('-')));
    }

    #[test]
    fn ssh_keys_read_back_and_match() {
        let pair = ssh_key_pair("n1").unwrap();
        let key = PrivateKey::from_openssh(pair.private.expose()).unwrap();
        assert_eq!(key.public_key().to_openssh().unwrap(), pair.public);
        assert!(pair.public.starts_with("ssh-ed25519 AAAA") && pair.public.ends_with(" n1"));
    }

    #[test]
    fn wireguard_keys_are_clamped_and_agree() {
        let (one, two) = (wireguard_key_pair(), wireguard_key_pair());
        let bytes = |text: &str| <[u8; 32]>::try_from(STANDARD.decode(text).unwrap()).unwrap();
        let shared = |private: &KeyPair, public: &KeyPair| {
            x25519_dalek::x25519(bytes(private.private.expose()), bytes(&public.public))
        };
        assert_eq!(shared(&one, &two), shared(&two, &one));
        assert_eq!(bytes(one.private.expose())[0] & 7, 0);
    }
}
