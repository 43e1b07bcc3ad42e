//! Supabase: the names on which its applications, the database, the load balancers and the vault
//! agree.

use ennead_model::{Ref, RefKind};

use crate::SecretRequest;

/// The application for REST requests. A platform has Supabase if it has this application.
pub const REST: &str = "supabase-rest";
/// The application for sign-ins.
pub const AUTH: &str = "supabase-auth";
/// The application for changed rows, broadcasts and presence.
pub const REALTIME: &str = "supabase-realtime";
/// The application for files.
pub const STORAGE: &str = "supabase-storage";
/// The application with the functions of a project.
pub const FUNCTIONS: &str = "supabase-functions";
/// The name of Supabase's database, and of the role that owns it.
pub const DATABASE: &str = "supabase";
/// The prefix of the names of Supabase's secrets.
pub const PREFIX: &str = "supabase-";
/// The secret that signs the keys of clients.
pub const JWT_SECRET: &str = "supabase-jwt-secret";
/// The role of visitors who have not signed in.
const ANON: &str = "anon";
/// The role with all rights.
pub const SERVICE_ROLE: &str = "service_role";
/// Roles for which clients have a key. The key of `anon` is public.
pub const KEY_ROLES: [&str; 2] = [ANON, SERVICE_ROLE];
/// The secret from which the keys that sign users' tokens are derived.
pub const SIGNING_KEY: &str = "supabase-signing-key";
/// The public keys that verify users' tokens, as a JWKS.
pub const JWKS: &str = "jwks";
/// [`JWKS`] together with [`JWT_SECRET`], for services that verify the keys of clients too.
pub const JWKS_WITH_SECRET: &str = "jwks-with-secret";
/// The keys for the service that signs users' tokens, as a list of JWKs.
pub const PRIVATE_KEYS: &str = "private-keys";

/// An API key that is a random text. The services know only JWTs, so the load balancers replace it
/// with the key of its role.
#[derive(Debug, Clone, Copy)]
pub struct OpaqueKey {
    /// Its name in `@{supabase-key:NAME}`.
    pub name: &'static str,
    /// The secret whose value it is.
    pub secret: &'static str,
    /// What its value begins with.
    pub prefix: &'static str,
    pub(crate) role: &'static str,
    purpose: &'static str,
}

/// The key for frontends.
pub const PUBLISHABLE_KEY: OpaqueKey = OpaqueKey {
    name: "publishable",
    secret: "supabase-publishable-key",
    prefix: "sb_publishable_",
    role: ANON,
    purpose: "Supabase's API key for frontends",
};
/// The key for servers.
pub const SECRET_KEY: OpaqueKey = OpaqueKey {
    name: "secret",
    secret: "supabase-secret-key",
    prefix: "sb_secret_",
    role: SERVICE_ROLE,
    purpose: "Supabase's API key for servers",
};
/// One key for each of [`KEY_ROLES`].
pub const OPAQUE_KEYS: [OpaqueKey; 2] = [PUBLISHABLE_KEY, SECRET_KEY];

impl OpaqueKey {
    /// Returns the key that `@{supabase-key:NAME}` refers to.
    pub fn named(name: &str) -> Option<Self> {
        OPAQUE_KEYS.into_iter().find(|key| key.name == name)
    }

    /// Returns the key that a secret holds.
    pub fn in_secret(secret: &str) -> Option<Self> {
        OPAQUE_KEYS.into_iter().find(|key| key.secret == secret)
    }

    pub(crate) fn request(self) -> SecretRequest {
        SecretRequest::generated(self.secret, self.purpose)
    }
}

/// Returns the names of all API keys.
pub fn api_keys() -> [&'static str; 4] {
    [PUBLISHABLE_KEY.name, SECRET_KEY.name, ANON, SERVICE_ROLE]
}

/// Returns the secret that signs keys, for components that use a key.
pub fn jwt_secret() -> SecretRequest {
    let purpose = "signs the keys of Supabase and the tokens of its users";
    SecretRequest::generated(JWT_SECRET, purpose)
}

/// Returns the secrets behind all API keys.
pub(crate) fn secrets_of_api_keys() -> Vec<SecretRequest> {
    vec![jwt_secret(), PUBLISHABLE_KEY.request(), SECRET_KEY.request()]
}

/// Returns the secrets from which an API key, or a set of keys, is derived.
pub(crate) fn secrets_of_key(name: &str) -> Vec<SecretRequest> {
    let mut secrets = secrets_of_api_keys();
    if !api_keys().contains(&name) {
        let purpose = "signs the tokens of Supabase's users";
        secrets.push(SecretRequest::generated(SIGNING_KEY, purpose));
    }
    secrets
}

/// Returns whether an application may refer to an API key, or to a set of keys.
pub fn may_have_key(app: &str, name: &str) -> bool {
    api_keys().contains(&name)
        || name == JWKS
        || (app.starts_with(PREFIX) && [JWKS_WITH_SECRET, PRIVATE_KEYS].contains(&name))
}

/// Returns the reference to an API key.
pub fn key(name: &str) -> Ref {
    Ref::new(RefKind::SupabaseKey, name)
}

/// Returns the name under which the vault stores the password of a service's role.
pub fn login_secret(role: &str) -> String {
    format!("{PREFIX}{}", role.trim_start_matches("supabase_").replace('_', "-"))
}
