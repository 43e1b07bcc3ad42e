//! The settings of a Supabase project that its owner cannot make alone.
//!
//! The types admit only names that any session may set for itself, so they give nobody a privilege.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Instance, extensions, supabase};
use crate::names::checked;
use crate::{Connection, Error, Identifier, SettingName, Sql, Text, sql};

/// Roles belong to the whole cluster, but these serve only Supabase's database.
const API_ROLES: [&str; 4] = ["anon", "authenticated", "authenticator", "service_role"];
/// PostgREST's settings for tokens, roles and schemas are missing: the spec decides who gets in.
const API_SETTINGS: [&str; 14] = [
    "default_transaction_isolation",
    "idle_in_transaction_session_timeout",
    "lock_timeout",
    "pgrst.db_aggregates_enabled",
    "pgrst.db_extra_search_path",
    "pgrst.db_max_rows",
    "pgrst.db_plan_enabled",
    "pgrst.db_pre_request",
    "pgrst.openapi_mode",
    "search_path",
    "statement_timeout",
    "timezone",
    "transaction_timeout",
    "work_mem",
];

checked!(
    /// A role of Supabase's API.
    ApiRole,
    "a role of Supabase's API",
    |text| API_ROLES.contains(&text)
);

checked!(
    /// The name of a project's own setting. Any other prefix may belong to an extension.
    AppSetting,
    "the name of a setting that begins with `app.`",
    |text| text.starts_with("app.") && SettingName::new(text).is_ok()
);

checked!(
    /// The name of a setting that a project may give to an [`ApiRole`].
    ApiSetting,
    "a setting that a role of Supabase's API can have",
    |text| API_SETTINGS.contains(&text) || AppSetting::new(text).is_ok()
);

/// What `ALTER ROLE ... SET` or `RESET` does.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoleSetting {
    pub role: ApiRole,
    /// Whether the statement has `IN DATABASE`.
    pub is_in_database: bool,
    pub name: ApiSetting,
    /// Several for a list, and none for the default.
    pub values: Vec<Text>,
}

/// Leaves out the value, which may be a secret.
impl fmt::Debug for RoleSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RoleSetting({}, {})", self.role, self.name)
    }
}

impl RoleSetting {
    pub(super) async fn apply(&self, instance: &Instance<'_>) -> Result<(), Error> {
        let (role, name) = (Identifier::new(self.role.as_str())?, quoted(self.name.as_str())?);
        let scope = Sql::from(if self.is_in_database { "IN DATABASE supabase" } else { "" });
        let values = self.values.iter().map(|value| sql!("{}", value));
        let values = values.reduce(|list, next| sql!("{}, {}", list, next));
        let values = values.unwrap_or_else(|| "DEFAULT".into());

        let session = extensions::begin(instance, &supabase::database()).await?;
        session.run(sql!("ALTER ROLE {} {} SET {} TO {}", role, scope, name, values)).await?;
        // PostgREST keeps these settings in memory.
        session.run("NOTIFY pgrst, 'reload config'; COMMIT").await
    }
}

impl AppSetting {
    /// The owner then sets the value itself, so the superuser never sees it.
    pub(super) async fn allow(&self, instance: &Instance<'_>) -> Result<(), Error> {
        instance.take_turn().await?;
        let grant = sql!("GRANT SET ON PARAMETER {} TO supabase", quoted(self.as_str())?);
        instance.postgres.run(grant).await
    }
}

/// Lets the owner of an imported database create functions that set these, now and in a restore.
/// The right lasts, so only an [`AppSetting`] counts.
pub async fn allow_app_settings(
    superuser: &Connection,
    settings: &BTreeSet<SettingName>,
    owner: &Identifier,
) -> Result<(), Error> {
    for name in settings.iter().filter(|name| AppSetting::new(name.as_str()).is_ok()) {
        let name = quoted(name.as_str())?;
        superuser.run(sql!("GRANT SET ON PARAMETER {} TO {}", name, owner)).await?;
    }
    Ok(())
}

/// Quotes each part of a setting's name, because PostgreSQL would shorten a long one as a whole.
fn quoted(name: &str) -> Result<Sql, Error> {
    Ok(match name.split_once('.') {
        Some((first, rest)) => sql!("{}.{}", Identifier::new(first)?, quoted(rest)?),
        None => sql!("{}", Identifier::new(name)?),
    })
}
