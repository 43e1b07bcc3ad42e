//! Supabase's keys. The opaque ones are secrets themselves; the others are derived from two.
//!
//! Users' tokens are signed with ES256. Verifiers know three keys: the current one, the previous
//! one, and the next one. So after a rotation, tokens are signed with a key that every replica and
//! every cache already has.

use std::mem;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ennead_components::backup::PASSPHRASE;
use ennead_components::supabase::{
    JWKS, JWKS_WITH_SECRET, JWT_SECRET, KEY_ROLES, OpaqueKey, PRIVATE_KEYS, SIGNING_KEY,
};
use ennead_model::sha256_hex;
use jiff::{SignedDuration, Timestamp};
use p256::elliptic_curve::sec1::ToSec1Point as _;
use ring::hmac::{HMAC_SHA256, Key, sign};
use serde_json::{Value, json};

use crate::contents::{Password, Secret, Vault};
use crate::is_login;
use crate::keys::web_token;

/// The end of the year 2099, for programs that refuse a token without an expiry.
const NEVER: u32 = 4_102_444_799;
/// How long the previous key stays after a rotation: the longest life that Supabase allows a token.
const PREVIOUS_KEPT: SignedDuration = SignedDuration::from_hours(7 * 24);

impl Password {
    /// Returns the seed of the key that signs. The value itself is the seed of the next key.
    fn current_seed(&self) -> Secret {
        let first = || Secret::new(format!("before {}", self.value.expose()));
        self.earlier.first().cloned().unwrap_or_else(first)
    }

    /// Replaces the value of the password with this name.
    pub(super) fn replace(&mut self, name: &str, value: Secret, now: Timestamp) {
        let current = self.current_seed();
        let next = mem::replace(&mut self.value, value);
        if name == SIGNING_KEY {
            self.earlier = vec![next, current];
        } else if name == PASSPHRASE {
            self.earlier.insert(0, next);
            self.changes.push(now);
        } else if is_login(name, &self.kind) {
            self.keep_former(next);
        }
        self.since = Some(now);
    }
}

impl Vault {
    /// Returns an API key, or a set of keys as JSON. All but the opaque keys change when
    /// [`JWT_SECRET`] does.
    pub(super) fn supabase_key(&self, name: &str) -> Option<String> {
        if let Some(key) = OpaqueKey::named(name) {
            return Some(self.secrets.get(key.secret)?.value.expose().to_owned());
        }

        let secret = self.secrets.get(JWT_SECRET)?.value.expose();
        if KEY_ROLES.contains(&name) {
            let claims = json!({ "exp": NEVER, "iat": 0, "iss": "supabase", "role": name });
            return Some(web_token(&claims, secret));
        }

        let password = self.secrets.get(SIGNING_KEY)?;
        let current = password.current_seed();
        let seeds = [&current, &password.value].into_iter().chain(password.earlier.get(1));
        let keys = seeds.map(|seed| key_pair(secret, seed)).collect::<Option<Vec<_>>>()?;
        let (mut keys, private): (Vec<Value>, Vec<String>) = keys.into_iter().unzip();

        match name {
            JWKS => {}
            JWKS_WITH_SECRET => {
                let secret = URL_SAFE_NO_PAD.encode(secret);
                keys.push(json!({ "kty": "oct", "alg": "HS256", "k": secret }));
            }
            PRIVATE_KEYS => {
                let signer = keys.first_mut()?;
                signer["d"] = private.first()?.as_str().into();
                signer["key_ops"] = json!(["sign", "verify"]);
                return Some(Value::from(keys).to_string());
            }
            _ => return None,
        }
        Some(json!({ "keys": keys }).to_string())
    }

    /// Forgets the previous signing key once all of its tokens have expired. Returns true if it
    /// did.
    pub(super) fn forget_previous_signing_key(&mut self, now: Timestamp) -> bool {
        let Some(password) = self.secrets.get_mut(SIGNING_KEY) else { return false };
        let is_due = password.since.is_some_and(|since| now.duration_since(since) > PREVIOUS_KEPT);
        is_due && password.earlier.len() > 1 && password.earlier.pop().is_some()
    }
}

/// Returns a public key as a JWK, and its private part. `None` for one seed in four billion, which
/// gives no key.
fn key_pair(secret: &str, seed: &Secret) -> Option<(Value, String)> {
    let scalar = sign(&Key::new(HMAC_SHA256, seed.expose().as_bytes()), secret.as_bytes());
    let point = p256::SecretKey::from_slice(scalar.as_ref()).ok()?.public_key();
    let point = point.to_sec1_point(false);
    let [x, y] = [point.x()?, point.y()?].map(|number| URL_SAFE_NO_PAD.encode(number));
    let id = format!("{:.16}", sha256_hex(point.as_bytes()));
    let public = json!({
        "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "key_ops": ["verify"], "kid": id, "x": x, "y": y,
    });
    Some((public, URL_SAFE_NO_PAD.encode(scalar)))
}

#[cfg(test)]
mod tests {
    use ennead_components::supabase::{SECRET_KEY, key};
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};

    use super::*;
    use crate::Requirements;

    const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

    fn vault() -> (Vault, Requirements) {
        let mut wanted = Requirements::nothing("demo", []);
        wanted.secrets.extend(
            [JWT_SECRET, SIGNING_KEY, SECRET_KEY.secret]
                .map(|name| (name.into(), String::new().into())),
        );
        let mut vault = Vault::new();
        vault.ensure(&wanted, NOW).unwrap();
        (vault, wanted)
    }

    fn signer(vault: &Vault) -> Value {
        let keys: Value = vault.supabase_key(PRIVATE_KEYS).unwrap().parse().unwrap();
        keys[0].clone()
    }

    fn accepts(vault: &Vault, key: &Value) -> bool {
        vault.supabase_key(JWKS).unwrap().contains(key["x"].as_str().unwrap())
    }

    #[test]
    fn a_project_keeps_its_secret_key_until_it_is_rotated() {
        let (mut vault, wanted) = vault();
        let own = "sb_secret_of-the-project-that-moves";
        assert!(vault.supabase_key("secret").unwrap().starts_with("sb_secret_"));

        for wrong in [
            "sb_publishable_of-the-project-that-moves",
            "sb_secret_too-short",
            "sb_secret_N7UND0Ug-of-the-cli",
            &format!("{own} token\nsb_another"),
        ] {
            let error = vault.set_secret(SECRET_KEY.secret, &wrong.into(), NOW).unwrap_err();
            assert!(!error.to_string().contains(wrong));
        }

        vault.set_secret(SECRET_KEY.secret, &own.into(), NOW).unwrap();
        assert_eq!(vault.supabase_key("secret").unwrap(), own);

        // Without a new fingerprint, the load balancers would keep the old key.
        let before = vault.fingerprints();
        vault.rotate_all(&wanted, NOW, |_| true).unwrap();
        assert_ne!(vault.fingerprints().get(&key("secret")), before.get(&key("secret")));
        assert!(vault.supabase_key("secret").unwrap().starts_with("sb_secret_"));
    }

    #[test]
    fn only_the_signer_gets_the_private_key() {
        let (vault, _) = vault();
        let key = signer(&vault);

        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(key[name].as_str().unwrap()).unwrap();
        let (public, random) = ([vec![4], bytes("x"), bytes("y")], ring::rand::SystemRandom::new());
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        EcdsaKeyPair::from_private_key_and_public_key(
            algorithm,
            &bytes("d"),
            &public.concat(),
            &random,
        )
        .unwrap();

        assert!(!vault.supabase_key(JWKS_WITH_SECRET).unwrap().contains("\"d\""));
        let public = vault.supabase_key(JWKS).unwrap();
        assert!(!public.contains("\"d\"") && !public.contains("\"k\""));
    }

    #[test]
    fn old_and_new_replicas_accept_each_others_tokens_in_a_rotation() {
        let (mut vault, wanted) = vault();
        let first = vault.clone();
        let mut before = vault.clone();

        for _ in 0..2 {
            before = vault.clone();
            vault.rotate_secret(SIGNING_KEY, NOW).unwrap();
            assert_ne!(signer(&vault), signer(&before));
            assert!(accepts(&vault, &signer(&before)) && accepts(&before, &signer(&vault)));
        }

        assert!(!accepts(&vault, &signer(&first)));
        assert_eq!(vault.supabase_key("anon"), first.supabase_key("anon"));

        let current = signer(&vault);
        for (hours, is_accepted) in [(167, true), (169, false), (170, false)] {
            vault.ensure(&wanted, NOW + SignedDuration::from_hours(hours)).unwrap();
            assert_eq!(accepts(&vault, &signer(&before)), is_accepted);
            assert_eq!(signer(&vault), current);
        }

        vault.rotate_secret(JWT_SECRET, NOW).unwrap();
        assert!(!accepts(&vault, &current));
    }
}
