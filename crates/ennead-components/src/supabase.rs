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
/// The role with all rights.
pub const SERVICE_ROLE: &str = "service_role";
/// Roles for which clients have a key. The key of `anon` is public.
pub const KEY_ROLES: [&str; 2] = ["anon", SERVICE_ROLE];
/// The secret from which the keys that sign users' tokens are derived.
pub const SIGNING_KEY: &str = "supabase-signing-key";
/// The public keys that verify users' tokens, as a JWKS.
pub const JWKS: &str = "jwks";
/// [`JWKS`] together with [`JWT_SECRET`], for services that verify the keys of clients too.
pub const JWKS_WITH_SECRET: &str = "jwks-with-secret";
/// The keys for the service that signs users' tokens, as a list of JWKs.
pub const PRIVATE_KEYS: &str = "private-keys";

/// Returns the secret that signs keys, for components that use a key.
pub fn jwt_secret() -> SecretRequest {
    let purpose = "signs the keys of Supabase and the tokens of its users";
    SecretRequest::generated(JWT_SECRET, purpose)
}

/// Returns the secrets from which the key of a role, or a set of keys, is derived.
pub(crate) fn secrets_of_key(name: &str) -> Vec<SecretRequest> {
    let mut secrets = vec![jwt_secret()];
    if !KEY_ROLES.contains(&name) {
        let purpose = "signs the tokens of Supabase's users";
        secrets.push(SecretRequest::generated(SIGNING_KEY, purpose));
    }
    secrets
}

/// Returns whether an application may refer to the key of a role, or to a set of keys.
pub fn may_have_key(app: &str, name: &str) -> bool {
    KEY_ROLES.contains(&name)
        || name == JWKS
        || (app.starts_with(PREFIX) && [JWKS_WITH_SECRET, PRIVATE_KEYS].contains(&name))
}

/// Returns the reference to the key of a role.
pub fn key(role: &str) -> Ref {
    Ref::new(RefKind::SupabaseKey, role)
}

/// Returns the name under which the vault stores the password of a service's role.
pub fn login_secret(role: &str) -> String {
    format!("{PREFIX}{}", role.trim_start_matches("supabase_").replace('_', "-"))
}
