//! Verifies the tokens of clients, as the API does.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ennead_host::clock;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{AlgorithmParameters, JwkSet};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde_json::Value;

use super::budget::Party;
use crate::json::Object;

const TOKEN_BYTES_MAX: usize = 16 << 10;
const INVALID: &str = "the token is not valid";
pub(super) const EXPIRED: &str = "the token has expired";

/// The keys that sign tokens.
pub(super) struct Keys {
    keys: Vec<(Algorithm, DecodingKey)>,
    secret: Vec<u8>,
}

/// Who a client is for the database.
#[derive(Debug)]
pub(super) struct Identity {
    pub(super) role: String,
    /// From `sub`. The API keys have none.
    pub(super) user: Option<Party>,
    /// The token's claims, as JSON.
    pub(super) claims: String,
    /// When the token expires, in seconds since 1970.
    pub(super) expires_s: i64,
}

/// Returns whether a client has sent a key such as `sb_publishable_...` in place of a token. The
/// load balancer checks those, and puts the token of the key's role into the header `apikey`.
pub(super) fn is_opaque_key(text: &str) -> bool {
    text.starts_with("sb_")
}

impl Keys {
    /// Reads a JWKS with a secret for HS256, and public keys for ES256.
    pub(super) fn parse(jwks: &str) -> anyhow::Result<Self> {
        // The parser's message could quote a key.
        let Ok(set) = serde_json::from_str::<JwkSet>(jwks) else {
            anyhow::bail!("it is not a JWKS")
        };

        let (mut keys, mut secret) = (Vec::new(), Vec::new());
        for key in &set.keys {
            if let AlgorithmParameters::OctetKey(octets) = &key.algorithm {
                secret = URL_SAFE_NO_PAD.decode(&octets.value)?;
                keys.push((Algorithm::HS256, DecodingKey::from_secret(&secret)?));
            } else {
                keys.push((Algorithm::ES256, DecodingKey::from_jwk(key)?));
            }
        }

        anyhow::ensure!(!secret.is_empty(), "it has no secret");
        Ok(Self { keys, secret })
    }

    /// Returns the secret for HS256, which all replicas know.
    pub(super) fn secret(&self) -> &[u8] {
        &self.secret
    }

    /// Returns the identity in a token, or why the token is refused.
    pub(super) fn verify(&self, token: &str) -> Result<Arc<Identity>, &'static str> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(INVALID);
        }

        for (algorithm, key) in &self.keys {
            let mut validation = Validation::new(*algorithm);
            validation.required_spec_claims.clear();
            validation.validate_aud = false;
            validation.validate_nbf = true;

            match jsonwebtoken::decode(token, key, &validation) {
                Ok(verified) => return Identity::from_claims(verified.claims).map(Arc::new),
                Err(error) if *error.kind() == ErrorKind::ExpiredSignature => return Err(EXPIRED),
                Err(_) => {}
            }
        }
        Err(INVALID)
    }
}

impl Identity {
    /// Returns the role to which no policy applies. What it reads is never sent to a client.
    pub(super) fn service() -> Self {
        let (role, claims) = ("service_role".to_owned(), "{}".to_owned());
        Self { role, user: None, claims, expires_s: i64::MAX }
    }

    pub(super) fn is_anonymous(&self) -> bool {
        self.role == "anon"
    }

    fn from_claims(Object(claims): Object) -> Result<Self, &'static str> {
        #[expect(clippy::cast_possible_truncation, reason = "fractions of a second do not count")]
        let expires_s = match claims.get("exp") {
            Some(seconds) => seconds.as_f64().ok_or(INVALID)? as i64,
            None => i64::MAX,
        };

        // The library's own check allows a minute of leeway.
        if expires_s <= clock::now().as_second() {
            return Err(EXPIRED);
        }

        let role = claims.get("role").map_or(Some("anon"), Value::as_str).ok_or(INVALID)?;
        let user = claims.get("sub").filter(|it| !it.is_null());
        let user = user.map(|subject| Party::user(&subject.to_string()));
        Ok(Self {
            role: role.to_owned(),
            user,
            claims: Value::Object(claims).to_string(),
            expires_s,
        })
    }
}
