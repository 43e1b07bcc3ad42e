//! The keys that all API servers share: one signs tokens, and one encrypts Secrets in the store.
//!
//! Both are derived from one secret of the platform. While that changes, API servers also accept
//! the keys of its other value: first the next one, then the previous one.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ennead_components::component::ComponentError;
use ennead_components::kubernetes::NAME;
use ennead_components::kubernetes::plan::{
    ACCOUNTS_PATH, ENCRYPTION_PATH, OTHER_ACCOUNTS_PATH, OTHER_SECRET_PATH, SECRET_PATH,
};
use ennead_host::clock::wait_until;
use ennead_host::{FileWrite, Host};
use ennead_model::sha256_hex;
use serde_json::json;

use crate::api::{Api, Kind, Selector};
use crate::client::ApiError;
use crate::objects::prelude::*;

/// A private P-256 key in DER, without the public key, has these bytes before and after the 32
/// bytes of the number. Source: RFC 5915, section 3.
const KEY_HEAD: [u8; 7] = [0x30, 0x31, 0x02, 0x01, 0x01, 0x04, 0x20];
const KEY_TAIL: [u8; 12] = [0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07];

/// How long it may take to write all Secrets again. Each takes one write to the store.
const ENCRYPT_MAX: Duration = Duration::from_secs(280);
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(300);

/// Writes the files with the keys.
pub(super) async fn derive_all(host: &dyn Host) -> Result<bool, ComponentError> {
    let (own, other) = (read(host, SECRET_PATH).await?, read(host, OTHER_SECRET_PATH).await?);

    let mut changed = write(host, ACCOUNTS_PATH, accounts_key(&derive("accounts", &own))).await?;
    changed |= write(host, OTHER_ACCOUNTS_PATH, accounts_key(&derive("accounts", &other))).await?;
    changed |= write(host, ENCRYPTION_PATH, encryption(&own, &other)).await?;
    Ok(changed)
}

/// While there are two keys, makes the node's API server store every Secret with the one in use.
/// Each node does this after its own restart, so the last one does it when no API server writes
/// with the previous key anymore.
pub(super) async fn encrypt_again(host: &dyn Host) -> Result<bool, ComponentError> {
    if read(host, SECRET_PATH).await? == read(host, OTHER_SECRET_PATH).await? {
        return Ok(false);
    }

    let is_settled = || async {
        match touch_all(host).await.map_err(|error| error.to_string())? {
            0 => Ok(()),
            written => Err(format!("{written} still changed in the last pass")),
        }
    };
    let settled = wait_until(ENCRYPT_MAX, PAUSE, is_settled).await;
    settled.map(|()| false).map_err(|late| ComponentError::Advice {
        component: NAME,
        what: format!("not all Secrets are encrypted with the new key: {late}"),
        hint: "the old key still works; run `ennead up` again to continue",
    })
}

/// Sends an empty patch for every Secret, and returns how many got a new version. An API server
/// writes only those that the store has with another key than the one in use.
async fn touch_all(host: &dyn Host) -> Result<usize, ApiError> {
    let (api, empty) = (Api::of(host)?, json!({}));
    let before = api.get(&[Kind::Secret], Selector::EVERYWHERE).await?.secrets;
    for secret in &before {
        let namespace = secret.metadata.namespace.or_empty();
        api.patch_in(namespace, Kind::Secret, secret.name(), &empty).await?;
    }

    // The store never gives two Secrets the same version.
    let known: BTreeSet<Option<String>> =
        before.into_iter().map(|it| it.metadata.resource_version).collect();
    let after = api.get(&[Kind::Secret], Selector::EVERYWHERE).await?.secrets;
    Ok(after.iter().filter(|it| !known.contains(&it.metadata.resource_version)).count())
}

async fn read(host: &dyn Host, path: &str) -> Result<String, ComponentError> {
    let secret = host.read(path.into()).await?.unwrap_or_default();
    if secret.is_empty() {
        let what = format!("{path} is empty");
        return Err(ComponentError::Answer { component: NAME, what });
    }
    Ok(String::from_utf8_lossy(&secret).into_owned())
}

/// Returns 32 bytes for one purpose. The secret has 192 random bits, so a plain digest is enough.
fn derive(purpose: &str, secret: &str) -> Vec<u8> {
    let digits = sha256_hex(format!("{purpose}\n{secret}"));
    let byte =
        |at: usize| digits.get(at..at + 2).and_then(|pair| u8::from_str_radix(pair, 16).ok());
    (0..digits.len()).step_by(2).filter_map(byte).collect()
}

fn accounts_key(number: &[u8]) -> String {
    let der = [&KEY_HEAD, number, &KEY_TAIL].concat();
    let text = STANDARD.encode(der);
    let (first, rest) = text.split_at(64);
    format!("-----BEGIN EC PRIVATE KEY-----\n{first}\n{rest}\n-----END EC PRIVATE KEY-----\n")
}

/// Returns the settings for encryption. The first key writes, and an API server tries both to
/// read. They have the same name, because the store has the name with each Secret, and a key keeps
/// no place in the list. The last provider reads Secrets from before encryption was enabled.
fn encryption(own: &str, other: &str) -> String {
    let [own, other] = [own, other].map(|secret| STANDARD.encode(derive("encryption", secret)));
    format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n  \
         - resources: [secrets]\n    providers:\n      \
         - secretbox: {{ keys: [{{ name: platform, secret: \"{own}\" }}] }}\n      \
         - secretbox: {{ keys: [{{ name: platform, secret: \"{other}\" }}] }}\n      \
         - identity: {{}}\n"
    )
}

async fn write(host: &dyn Host, path: &str, content: String) -> Result<bool, ComponentError> {
    if host.read(path.into()).await?.as_deref() == Some(content.as_bytes()) {
        return Ok(false);
    }

    let file = FileWrite {
        path: path.into(),
        content: content.into_bytes(),
        owner: "root".to_owned(),
        group: NAME.to_string(),
        mode: 0o640,
    };
    host.write(&file).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn the_key_in_use_writes_and_signs_and_the_other_is_accepted() {
        let node = |own: &str, other: &str| {
            FakeHost::new("n1").file(SECRET_PATH, own).file(OTHER_SECRET_PATH, other)
        };
        let (introduced, switched) = (node("old", "new"), node("new", "old"));
        for host in [&introduced, &switched] {
            assert!(derive_all(host).await.unwrap() && !derive_all(host).await.unwrap());
        }

        assert_eq!(introduced.text(OTHER_ACCOUNTS_PATH), switched.text(ACCOUNTS_PATH));
        assert_ne!(introduced.text(ACCOUNTS_PATH), switched.text(ACCOUNTS_PATH));
        let settings = switched.text(ENCRYPTION_PATH).unwrap();
        let place = |secret| settings.find(&STANDARD.encode(derive("encryption", secret))).unwrap();
        assert!(place("new") < place("old"));
    }

    #[test]
    fn keys_follow_from_the_secret_and_differ_by_purpose() {
        let (one, two) = (derive("accounts", "x"), derive("encryption", "x"));
        assert_eq!((one.len(), two.len()), (32, 32));
        assert_ne!(one, two);
        assert_eq!(one, derive("accounts", "x"));

        // `openssl ec` reads it.
        assert!(accounts_key(&one).contains("\nMDECAQEEI"));
    }
}
