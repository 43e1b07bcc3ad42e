//! The statements of a migration that store a setting for a role or for the database.
//!
//! The owner sets `app.*` itself, once the superuser has allowed the name. It cannot alter the
//! API's roles, so those statements are left out, and the deploy makes their settings afterwards.

use std::collections::BTreeSet;

use ennead_components::supabase::DATABASE;
use ennead_database::Text;
use ennead_database::lexer::{Kind, Token};
use ennead_database::superuser::{ApiRole, ApiSetting, AppSetting, RoleSetting};

/// Roles that own a project's objects on Supabase.
pub(super) const OWNERS: [&str; 2] = ["postgres", "supabase_admin"];
/// How the names of PostgreSQL's usual settings for superusers begin.
const PRIVILEGED: [&str; 4] = ["log_", "session_preload_", "temp_file_", "track_"];
/// The settings of these extensions need no superuser, once the migration has used the extension.
const OF_EXTENSIONS: [&str; 4] = ["hnsw.", "ivfflat.", "pg_trgm.", "plpgsql."];

/// `ALTER ROLE` or `ALTER DATABASE`, with `SET` or `RESET`.
pub(super) enum Setting {
    /// It runs as it is.
    OfOwner,
    OfApi(RoleSetting),
    /// `pgrst.db_schemas`; empty for the default. It is left out, because Realtime and the search
    /// for unprotected tables follow the spec.
    Schemas(BTreeSet<String>),
    /// What it would set, without the value.
    Refused(String),
}

impl Setting {
    pub(super) fn parse(tokens: &[Token]) -> Option<Self> {
        let [alter, noun, target, rest @ ..] = tokens else { return None };
        if !alter.is("alter") || !["role", "user", "database"].iter().any(|it| noun.is(it)) {
            return None;
        }
        let (scope, change) = rest.split_at(rest.iter().position(is_verb)?);
        let (name, value) = split_name(&change[1..]);

        let database = if noun.is("database") { Some(target) } else { scope.get(2) };
        let other = database.and_then(Token::name).filter(|it| it != "postgres" && it != DATABASE);
        if let Some(other) = other {
            return Some(Self::Refused(format!("{name:?} in the database {other:?}")));
        }

        if noun.is("database") || is_owner(target) {
            let is_in = |prefixes: &[&str]| prefixes.iter().any(|it| name.starts_with(it));
            let is_known = is_in(&OF_EXTENSIONS) || AppSetting::new(&name).is_ok();
            let is_privileged = is_in(&PRIVILEGED) || (name.contains('.') && !is_known);
            return Some(if is_privileged {
                Self::Refused(format!("{name:?}"))
            } else {
                Self::OfOwner
            });
        }

        let role = target.name()?;
        let setting = Self::of_api(&role, database.is_some(), &name, value);
        setting.or_else(|| Some(Self::Refused(format!("{name:?} for the role {role:?}"))))
    }

    fn of_api(role: &str, is_in_database: bool, name: &str, value: &[Token]) -> Option<Self> {
        let (role, values) = (ApiRole::new(role).ok()?, values(value)?);
        if name == "pgrst.db_schemas" {
            return Some(Self::Schemas(
                values.iter().flat_map(|it| schemas(it.as_str())).collect(),
            ));
        }

        // PostgREST's own settings may name functions, so they are restored and dropped with the
        // database. For the roles of clients, it reads only settings that apply to all databases.
        let is_in_database =
            role.as_str() == "authenticator" && (is_in_database || name.starts_with("pgrst."));
        let name = ApiSetting::new(name).ok()?;
        Some(Self::OfApi(RoleSetting { role, is_in_database, name, values }))
    }
}

/// Returns whether a token stands for the role that runs migrations.
pub(super) fn is_owner(role: &Token) -> bool {
    let own = [DATABASE, "current_user", "current_role", "session_user"];
    role.name().is_some_and(|name| OWNERS.contains(&&*name) || own.contains(&&*name))
}

/// Returns the project's own schemas in a list with commas.
pub(super) fn schemas(list: &str) -> BTreeSet<String> {
    let names = list.split(',').map(str::trim);
    names.filter(|it| !["", "graphql_public", "storage"].contains(it)).map(str::to_owned).collect()
}

pub(super) fn is_verb(token: &Token) -> bool {
    token.is("set") || token.is("reset")
}

/// Returns the name of the setting with which the tokens begin, and what follows it.
pub(super) fn split_name(mut tokens: &[Token]) -> (String, &[Token]) {
    if let [time, zone, rest @ ..] = tokens
        && time.is("time")
        && zone.is("zone")
    {
        return ("timezone".to_owned(), rest);
    }

    let mut parts = Vec::new();
    while let [part, dot, rest @ ..] = tokens
        && dot.is(".")
    {
        parts.extend(part.name());
        tokens = rest;
    }
    parts.extend(tokens.first().and_then(Token::name));
    (parts.join(".").to_ascii_lowercase(), tokens.get(1..).unwrap_or_default())
}

/// Returns the values after a setting's name; `None` unless they are plain constants.
fn values(tokens: &[Token]) -> Option<Vec<Text>> {
    let list = match tokens {
        [] => return Some(Vec::new()),
        [.., last] if last.is("default") => return Some(Vec::new()),
        [sign, list @ ..] if sign.is("=") || sign.is("to") => list,
        list => list,
    };

    // The lexer does not decode the escapes in `E'...'`.
    let is_plain = |it: &Token| {
        it.name().is_some()
            || it.content().is_some()
            || (it.kind == Kind::Text && !it.source().contains('\\'))
    };
    let value = |item: &[Token]| match item {
        [only] if is_plain(only) => Text::new(only.text()).ok(),
        _ => None,
    };
    list.split(|token| token.is(",")).map(value).collect()
}
