//! The settings of a project's database and cache servers.

use ennead_components::postgres::Options;
use ennead_components::valkey::EVICTIONS;

use super::long_form::text;
use super::service::{Kind, Service};
use crate::Table;

/// Images whose extensions the platform has.
const PLAIN_IMAGES: &[&str] =
    &["postgres", "pgvector/pgvector", "postgis/postgis", "redis", "valkey/valkey"];
/// Beginnings of the names of variables that change how a server behaves. Servers often get the
/// application's `env_file`, and ignore the rest of it.
const DATABASE_SETTINGS: &[&str] = &["LANG", "LC_", "TZ", "PGTZ", "PGOPTIONS", "POSTGRES_MULTIPLE"];
const CACHE_SETTINGS: &[&str] = &["REDIS_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS"];
/// Options of a cache that the platform has its own values for, or that are asked about elsewhere.
#[rustfmt::skip]
const CACHE_OPTIONS: &[&str] = &[
    "requirepass", "appendonly", "appendfsync", "save", "loglevel", "bind", "port", "dir",
    "protected-mode", "maxmemory-policy",
];
/// Options of `initdb` that every database has here.
const USUAL_OPTIONS: &[&str] = &["--encoding=UTF-8", "--encoding=UTF8", "--data-checksums"];
/// Options of `initdb` that `collation = "C"` stands for.
const C_OPTIONS: &[&str] = &["--locale=C", "--no-locale", "--lc-collate=C", "--lc-ctype=C"];

/// Returns the major version in the tag of a server's image, such as `18-alpine` or `0.8.1-pg18`.
fn version(server: &Service) -> Option<u32> {
    let image = text(&server.keys["image"]).split('@').next()?;
    let (_, tag) = image.rsplit('/').next()?.split_once(':')?;
    let number = |part: &str| -> Option<u32> {
        part.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
    };
    tag.split('-').find_map(|part| number(part.strip_prefix("pg")?)).or_else(|| number(tag))
}

/// Says if the platform's server has another version, and asks if its PostgreSQL is older.
pub(super) fn report_version(server: &Service, table: &mut Table) {
    let (name, ours) = (&server.name, Options::default().version);
    match (server.kind(), version(server)) {
        (Kind::Database, Some(theirs)) if theirs > ours => table.ask(format!(
            "{name} was PostgreSQL {theirs}, and the platform has {ours}: make sure that the \
             program, and any data that you bring, need nothing newer"
        )),
        (Kind::Database, theirs) if theirs != Some(ours) => {
            table.note(format!("it gets PostgreSQL {ours}, whatever version {name} had"));
        }
        (Kind::Cache, Some(8..)) if server.program() == "redis" => {
            table.note("it gets Valkey, without the JSON, search and time series of Redis 8");
        }
        _ => {}
    }
}

/// Returns the policy by which a cache's command makes it evict keys.
pub(super) fn eviction(server: &Service) -> Option<&'static str> {
    // The command may be the script of a shell.
    let command = server.words().join(" ");
    let policy = command.split_once("--maxmemory-policy")?.1.split_whitespace().next()?;
    EVICTIONS.into_iter().find(|known| *known == policy.trim_matches(['"', '\'']))
}

/// Returns whether a database's command lets clients read a stream of its changes.
pub(super) fn streams_changes(server: &Service) -> bool {
    server.words().iter().any(|word| word.replace('-', "_").contains("wal_level=logical"))
}

/// Returns a server's options for `initdb`, without those that every database has here.
fn unusual_options(server: &Service) -> Vec<String> {
    let options =
        server.variable("POSTGRES_INITDB_ARGS").unwrap_or_default().replace(['"', '\''], "");
    let options = options.split_whitespace().filter(|option| !USUAL_OPTIONS.contains(option));
    options.map(str::to_owned).collect()
}

/// Returns whether a server's options for `initdb` choose the collation `C`, and nothing else.
pub(super) fn sorts_by_bytes(server: &Service) -> bool {
    let options = unusual_options(server);
    !options.is_empty() && options.iter().all(|option| C_OPTIONS.contains(&option.as_str()))
}

/// Returns the settings of a database or cache server that the platform's server does not get.
/// Includes no values, because they may be secret.
pub(super) fn lost_settings(server: &Service) -> Vec<String> {
    let mut lost = Vec::new();
    let image = text(&server.keys["image"]).trim_start_matches("docker.io/");
    let image = image.trim_start_matches("library/").split([':', '@']).next().unwrap_or_default();
    if !PLAIN_IMAGES.contains(&image) {
        lost.push("what its image adds".to_owned());
    }

    let (command, is_cache) = (server.words().join(" "), server.kind() == Kind::Cache);
    let mut options = command.split_whitespace().filter_map(|word| word.strip_prefix("--"));
    let has_options =
        if is_cache { options.any(|it| !CACHE_OPTIONS.contains(&it)) } else { !command.is_empty() };
    if has_options {
        lost.push("its command".to_owned());
    }

    let settings = if is_cache { CACHE_SETTINGS } else { DATABASE_SETTINGS };
    for (name, value) in &server.environment {
        let is_usual = ["", "UTC", "Etc/UTC"].contains(&value.plain().as_str());
        if settings.iter().any(|start| name.starts_with(start)) && !is_usual {
            lost.push(name.clone());
        }
    }
    if !is_cache && !unusual_options(server).is_empty() && !sorts_by_bytes(server) {
        lost.push("POSTGRES_INITDB_ARGS".to_owned());
    }

    let data = ["/var/lib/", "/data", "/bitnami", "/etc/localtime", "/etc/timezone"];
    for mount in server.list("volumes").iter().chain(server.list("configs")) {
        let target = text(&mount["target"]);
        if mount["type"] != "volume" && !data.iter().any(|it| target.starts_with(it)) {
            lost.push(target.to_owned());
        }
    }
    lost
}
