//! The spec's applications in Kubernetes: their variables, secrets and names. `app_objects/` in
//! `ennead-deploy` builds their objects.

use std::collections::BTreeMap;

use ennead_database::superuser::LOGIN_DIGITS;
use ennead_model::reference::references;
use ennead_model::{App, AppName, DatabaseName, Pooling, Ref, RefKind, sha256_hex};
use serde::{Deserialize, Serialize};

use super::database_tls;
use crate::leaf::{CA_PATH, database_name, sessions_name};
use crate::{Context, SecretKind, SecretRequest, bucket, haproxy, pooler, supabase, valkey};

/// Annotation with the time when a version of an application was deployed.
pub const VERSION: &str = "ennead/version";
/// Annotation with the [`Origin`] of a version, as JSON.
pub const ORIGIN: &str = "ennead/origin";
/// URL of the application's database.
pub const DATABASE_URL: &str = "DATABASE_URL";
/// URL of the same database through the load balancers, without a pooler.
pub const DIRECT_URL: &str = "DIRECT_DATABASE_URL";
/// The parts of `DATABASE_URL`, under libpq's names.
const PARTS: [&str; 5] = ["PGHOST", "PGPORT", "PGUSER", "PGPASSWORD", "PGDATABASE"];

/// Where a version comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The commit's abbreviated hash; empty if the source is not in Git.
    pub commit: String,
    /// The first line of its message.
    pub subject: String,
    /// Whether the source differed from the commit.
    pub has_changes: bool,
    /// The person or the deploy key.
    pub by: String,
    /// The abbreviated hashes of the commits before it, as far as they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ancestors: Vec<String>,
}

impl Origin {
    /// Returns the commit for people, with a mark if the source differed from it.
    pub fn revision(&self) -> String {
        format!("{}{}", self.commit, if self.has_changes { "+changes" } else { "" })
    }
}

/// Returns the host name that requests to an application contain. Many frameworks reject requests
/// with other names, even health checks.
pub fn host(context: &Context<'_>, app: &App) -> String {
    let route_host = app.route.as_ref().and_then(ennead_model::Route::main_host);
    let mut entries = context.fleet.entries.values();
    let entry = || entries.find_map(|entry| Some(entry.dns.as_ref()?.name.clone()));
    route_host.or_else(entry).unwrap_or_else(|| "localhost".to_owned())
}

/// Returns the name under which the vault stores the password of a database.
pub fn database_secret(database: impl AsRef<str>) -> String {
    format!("database-{}", database.as_ref().replace('_', "-"))
}

/// Returns whether a secret is the password of an application's database.
pub fn is_database_secret(name: &str, kind: &SecretKind) -> bool {
    name.starts_with(&database_secret("")) && matches!(kind, SecretKind::Generated(_))
}

/// Returns the secrets that applications need.
pub(super) fn secret_requests(context: &Context<'_>) -> Vec<SecretRequest> {
    let of_app = |app: &App| {
        let request = |variable: &String| SecretRequest {
            name: app.secret_name(variable),
            kind: SecretKind::Variable { app: app.name.clone(), variable: variable.clone() },
        };
        let mut requests: Vec<_> = app.all_secrets().map(request).collect();
        requests.extend(app.database.as_ref().map(|name| {
            SecretRequest::generated(
                database_secret(name),
                format!("password of the database {name}"),
            )
        }));
        requests.extend(context.fleet.bucket_of(app).map(bucket::secret_request));
        requests.extend(app.environment.values().flat_map(|it| referenced_secrets(it)));
        requests
    };

    context.fleet.apps.values().flat_map(of_app).collect()
}

/// Returns the secrets that a value in the environment refers to.
fn referenced_secrets(value: &str) -> Vec<SecretRequest> {
    let request = |secret: &Ref| {
        if secret.kind == RefKind::SupabaseKey {
            return supabase::secrets_of_key(&secret.name);
        }
        if secret.name == supabase::JWT_SECRET {
            return vec![supabase::jwt_secret()];
        }
        // As a shared value, it would survive `secret rotate --all`.
        if let Some(key) = supabase::OpaqueKey::in_secret(&secret.name) {
            return vec![key.request()];
        }

        // Inside a longer value, such as a URL, special characters could have another meaning, so
        // only those of URLs are allowed.
        let kind = if value == secret.to_string() {
            SecretKind::Shared
        } else if secret.name.starts_with(supabase::PREFIX) {
            SecretKind::Generated("password of a service of Supabase".to_owned())
        } else {
            SecretKind::InValue
        };

        vec![SecretRequest { name: secret.name.clone(), kind }]
    };
    references(value).unwrap_or_default().iter().flat_map(request).collect()
}

/// Returns the environment variables that the platform sets for an application. `secret` returns a
/// secret from the vault.
pub fn platform_variables(
    context: &Context<'_>,
    app: &App,
    secret: impl Fn(&str) -> String,
) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::new();
    if let Some(name) = &app.database {
        let password = secret(&database_secret(name));
        let (local, balancers) = (sessions_name(context), database_name(context));
        let (host, port, read_host, read_port) = match app.pooling {
            Pooling::None => {
                (local.clone(), pooler::SESSIONS_PORT, &local, pooler::READ_SESSIONS_PORT)
            }
            Pooling::Transaction => {
                (pooler::host(context), pooler::PORT, &balancers, haproxy::READ_PORT)
            }
        };

        let login = login_role(name, &password);
        let parts = [&host, &port.to_string(), &login, &password, &name.to_string()];
        variables.extend(PARTS.map(str::to_owned).into_iter().zip(parts.map(String::clone)));

        // PostgreSQL's log and its list of sessions show this name.
        variables.insert("PGAPPNAME".to_owned(), app.name.to_string());

        for (variable, host, port) in [
            (DATABASE_URL, &host, port),
            (DIRECT_URL, &balancers, haproxy::DIRECT_PORT),
            ("READ_DATABASE_URL", read_host, read_port),
        ] {
            let url = format!("postgresql://{login}:{password}@{host}:{port}/{name}");
            variables.insert(variable.to_owned(), url);
        }

        for (variable, value) in database_tls::variables(app) {
            variables.insert(variable.to_owned(), value.to_owned());
        }
    }

    if context.options.haproxy.acme_contact.is_none() && !context.fleet.entries.is_empty() {
        // Public names have a certificate from the platform's CA. Unlike `SSL_CERT_FILE`, these
        // variables keep the usual CAs trusted.
        let names = ["NODE_EXTRA_CA_CERTS", "DENO_CERT"];
        variables.extend(names.map(|name| (name.to_owned(), CA_PATH.to_owned())));
    }

    if let Some(bucket) = context.fleet.bucket_of(app) {
        variables.extend(bucket::variables(bucket, &secret(&bucket.secret_name())));
    }
    if let Some(name) = &app.cache {
        variables.extend(valkey::variables(context, name, &secret));
    }
    variables
}

/// Returns the name of the job that migrates an application's database.
pub fn migration_name(app: &AppName) -> String {
    format!("{app}-migrate")
}

/// Returns how the names of an application's one-off commands begin.
pub fn run_prefix(app: &AppName) -> String {
    format!("{:.40}-run-", app.as_str())
}

/// Returns the role with which applications log in. After the login, the session acts as the
/// database's owner. Each password has its own role, so that a new password does not lock out
/// replicas that still use the old one.
pub fn login_role(database: &DatabaseName, password: &str) -> String {
    format!("{database}_{:.LOGIN_DIGITS$}", sha256_hex(password.as_bytes()))
}

/// Returns the role with which migrations log in. The session acts as the database's owner. The
/// role tells a deploy which sessions to cancel if other queries queue up behind them.
pub fn migration_role(database: &DatabaseName) -> String {
    format!("{database}_migrate")
}
