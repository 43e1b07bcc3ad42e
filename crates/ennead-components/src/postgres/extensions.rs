//! The extensions that a spec can ask for.

use std::collections::BTreeSet;

use crate::Context;

/// Extensions with a package of their own: the name, the end of Debian's package name, and whether PostgreSQL must load
/// it when it starts.
const PACKAGED: [(&str, &str, bool); 7] = [
    ("hypopg", "hypopg", false),
    (CRON, "cron", true),
    ("pg_partman", "partman", false),
    ("pg_repack", "repack", false),
    ("pgaudit", "pgaudit", true),
    ("postgis", "postgis-3", false),
    ("vector", "pgvector", false),
];
/// Those that come with PostgreSQL, except for the ones that open files or connections.
const BUILT_IN: [&str; 19] = [
    "bloom",
    "btree_gin",
    "btree_gist",
    "citext",
    "cube",
    "dict_int",
    "earthdistance",
    "fuzzystrmatch",
    "hstore",
    "intarray",
    "isn",
    "lo",
    "ltree",
    "pg_stat_statements",
    "pg_trgm",
    "pgcrypto",
    "tablefunc",
    "unaccent",
    "uuid-ossp",
];
/// The scheduler of jobs, which serves a single database.
pub const CRON: &str = "pg_cron";

/// Returns the names of all extensions.
pub fn known() -> BTreeSet<&'static str> {
    PACKAGED.iter().map(|(name, ..)| *name).chain(BUILT_IN).collect()
}

/// Returns the extensions that can be created on the platform.
pub fn installed(context: &Context<'_>) -> BTreeSet<&'static str> {
    packaged(context).map(|(name, ..)| name).chain(BUILT_IN).collect()
}

fn packaged(context: &Context<'_>) -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    let of_apps = context.fleet.apps.values().flat_map(|app| &app.extensions);
    let named: BTreeSet<String> =
        context.options.postgres.extensions.iter().chain(of_apps).cloned().collect();
    PACKAGED.into_iter().filter(move |(name, ..)| named.contains(*name))
}

pub(crate) fn packages(context: &Context<'_>) -> Vec<String> {
    let version = context.options.postgres.version;
    packaged(context).map(|(_, package, _)| format!("postgresql-{version}-{package}")).collect()
}

/// Returns the value of `shared_preload_libraries`.
pub(super) fn preloaded(context: &Context<'_>) -> String {
    let own = packaged(context).filter(|(.., preloads)| *preloads).map(|(name, ..)| name);
    ["pg_stat_statements"].into_iter().chain(own).collect::<Vec<_>>().join(",")
}

/// Returns the databases of the applications that ask for [`CRON`]. `check` allows one.
pub fn cron_databases<'a>(context: &Context<'a>) -> BTreeSet<&'a str> {
    let apps = context.fleet.apps.values().filter(|app| app.extensions.iter().any(|it| it == CRON));
    apps.filter_map(|app| app.database.as_deref()).collect()
}
