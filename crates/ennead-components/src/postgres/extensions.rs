//! The extensions that a spec can ask for.

use std::collections::BTreeSet;

use ennead_model::NodeAction;

use crate::action::file;
use crate::{Context, supabase};

/// Extensions with a package of their own, each with the suffix of its Debian package.
const PACKAGED: [(&str, &str); 8] = [
    (HTTP, "http"),
    ("hypopg", "hypopg"),
    (CRON, "cron"),
    ("pg_partman", "partman"),
    ("pg_repack", "repack"),
    (AUDIT, "pgaudit"),
    ("postgis", "postgis-3"),
    ("vector", "pgvector"),
];
/// Those of them that PostgreSQL must load when it starts.
const PRELOADED: [&str; 2] = [CRON, AUDIT];
/// Those that come with PostgreSQL, except for the ones that open files or connections.
const BUILT_IN: [&str; 20] = [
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
    "moddatetime",
    "pg_stat_statements",
    "pg_trgm",
    "pgcrypto",
    "tablefunc",
    "unaccent",
    "uuid-ossp",
];
/// Those of them that PostgreSQL does not mark as trusted. Source: their control files.
const UNTRUSTED: [&str; 4] = ["bloom", "earthdistance", "moddatetime", "pg_stat_statements"];
/// The scheduler of jobs, which serves a single database.
pub const CRON: &str = "pg_cron";
/// Every instance loads it.
const AUDIT: &str = "pgaudit";
/// The extension that sends requests from the database's own server.
pub(super) const HTTP: &str = "http";
/// Extensions of Supabase that Debian lacks. They exist here as empty stubs, because dumps create
/// them. The functions of `pg_net` and of Vault come from a deploy.
pub const EMPTY: [&str; 6] =
    ["index_advisor", "pg_graphql", "pg_net", "pgjwt", "pgsodium", "supabase_vault"];

/// Returns each extension that the spec names, with the table that names it.
pub(super) fn named<'a>(context: &Context<'a>) -> Vec<(String, &'a str)> {
    let Context { fleet, options, .. } = *context;
    let mut named = Vec::new();
    let mut add = |table: &str, name: &'a str| named.push((table.to_owned(), name));

    for name in &options.postgres.extensions {
        add("components.postgres", name);
    }
    for name in &fleet.supabase_extensions {
        add("supabase", name);
    }
    for app in fleet.apps.values() {
        for name in &app.extensions {
            add(&format!("apps.{}", app.name), name);
        }
    }
    named
}

/// Returns the files of the [`EMPTY`] extensions. Every platform has them, so that a deploy can add
/// Supabase without an `up`.
pub(super) fn files(context: &Context<'_>) -> Vec<NodeAction> {
    let dir = format!("/usr/share/postgresql/{}/extension", context.options.postgres.version);
    let of_extension = |name: &str| {
        [
            file(&format!("{dir}/{name}.control"), include_str!("templates/extension.control")),
            file(&format!("{dir}/{name}--1.sql"), include_str!("templates/extension.sql")),
        ]
    };
    EMPTY.into_iter().flat_map(of_extension).collect()
}

/// Returns the names of all extensions.
pub fn known() -> BTreeSet<&'static str> {
    PACKAGED.iter().map(|(name, _)| *name).chain(BUILT_IN).collect()
}

/// Returns whether an extension exists only if the spec names it.
pub fn is_packaged(name: &str) -> bool {
    PACKAGED.iter().any(|(packaged, _)| *packaged == name)
}

/// Returns whether only a superuser can create an extension.
pub fn needs_superuser(name: &str) -> bool {
    (is_packaged(name) && name != "pg_partman") || UNTRUSTED.contains(&name)
}

/// Returns the extensions that the migrations of a Supabase project may create.
pub fn for_supabase<'a>(context: &Context<'a>) -> BTreeSet<&'a str> {
    let named = context.fleet.supabase_extensions.iter().map(String::as_str);
    allowed(context, supabase::DATABASE).into_iter().chain(named).chain(EMPTY).collect()
}

/// Returns the extensions that an import may create in a database: PostgreSQL's own, and those that
/// the spec names for all databases or for this one. Extensions that are named only for another
/// database do not count.
pub fn allowed<'a>(context: &Context<'a>, database: &str) -> BTreeSet<&'a str> {
    let apps = context.fleet.apps.values().filter(|app| app.database_name() == Some(database));
    let named = apps.flat_map(|app| &app.extensions).chain(&context.options.postgres.extensions);
    named.map(String::as_str).chain(BUILT_IN).collect()
}

fn packaged(context: &Context<'_>) -> impl Iterator<Item = (&'static str, &'static str)> {
    let named: BTreeSet<&str> = named(context).into_iter().map(|(_, name)| name).collect();
    PACKAGED.into_iter().filter(move |(name, _)| *name == AUDIT || named.contains(*name))
}

pub(crate) fn packages(context: &Context<'_>) -> Vec<String> {
    let version = context.options.postgres.version;
    packaged(context).map(|(_, package)| format!("postgresql-{version}-{package}")).collect()
}

/// Returns the value of `shared_preload_libraries`.
pub(super) fn preloaded(context: &Context<'_>) -> String {
    let preloaded = packaged(context).map(|(name, _)| name).filter(|name| PRELOADED.contains(name));
    ["pg_stat_statements"].into_iter().chain(preloaded).collect::<Vec<_>>().join(",")
}

/// Returns the databases that ask for [`CRON`]. `check` allows one.
pub fn cron_databases<'a>(context: &Context<'a>) -> BTreeSet<&'a str> {
    let apps = context.fleet.apps.values().filter(|app| app.extensions.iter().any(|it| it == CRON));
    let in_supabase = context.fleet.supabase_extensions.iter().any(|name| name == CRON);
    let supabase = in_supabase.then_some(supabase::DATABASE);
    apps.filter_map(|app| app.database_name()).chain(supabase).collect()
}
