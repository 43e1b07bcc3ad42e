//! Finds what a migration needs and the platform may lack.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::postgres::extensions;
use ennead_database::lexer::{Kind, Token, statements};

use super::adapt::{computed, for_each_statement};
use super::extension_statement::{Action, ExtensionStatement};
use super::extensions::recreated;
use super::settings::{self, Setting};
use super::{schedules, stored_settings};

/// Extensions that the owner can create, or that exist already, although no spec can name them.
const UNLISTED: [&str; 5] = ["plpgsql", "seg", "tcn", "tsm_system_rows", "tsm_system_time"];
/// Words in the names of settings that hold secrets.
const SECRET_WORDS: [&str; 4] = ["key", "password", "secret", "token"];

/// Something that a project uses, and that the platform may lack.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// An extension that exists if the spec names it.
    Package(String),
    UnknownExtension(String),
    /// An extension that is used. Somebody may have enabled it in Supabase's dashboard.
    Enabled(&'static str),
    /// A `DROP EXTENSION` with several names.
    DropOfSeveral,
    /// An extension that only the superuser can create, after its `DROP`.
    Recreated(String),
    /// A publication with `WHERE`.
    RowFilter,
    /// A publication of all tables, or of a schema.
    AllTables,
    /// A setting that no migration can store.
    Setting(String),
    /// The schemas that the API is to serve.
    Schemas(BTreeSet<String>),
    /// A setting in `app.*` whose name suggests a secret.
    SecretSetting(String),
    /// A kind of statement that only a superuser may run.
    Superuser(&'static str),
    /// Functions of an extension that is only an empty stub here.
    Functions(&'static str),
    /// The tables of storage, which exist only if it runs.
    Storage,
    /// An address in Supabase's cloud.
    CloudAddress,
    /// A schedule that `pg_cron` refuses.
    Schedule(String),
}

/// Returns a migration's needs, and for each whether the migration is certain to fail without it.
/// That is not certain inside a block, which may have a condition, or inside a function, which may
/// never be called.
pub(super) fn of(sql: &str) -> BTreeMap<Need, bool> {
    let mut needs = BTreeMap::new();
    for_each_statement(sql, |tokens| needs.extend(of_statement(tokens).map(|need| (need, false))));

    for tokens in statements(sql) {
        let bodies = tokens.iter().filter(|it| it.kind != Kind::Text).filter_map(Token::content);
        for inner in bodies.flat_map(|(body, _)| statements(body)).chain([tokens.clone()]) {
            for need in uses(&inner) {
                needs.entry(need).or_default();
            }
        }

        let is_certain = |need: &Need| match need {
            Need::Schedule(_) => always_calls(&tokens),
            _ => matches!(need, Need::Storage | Need::Enabled(extensions::CRON)),
        };
        let used = uses(&tokens).into_iter().filter(is_certain);
        needs.extend(of_statement(&tokens).into_iter().chain(used).map(|need| (need, true)));
    }

    // Earlier versions have applied these, and `check` must not fail for such a project.
    needs.extend(recreated(sql).into_iter().map(|name| (Need::Recreated(name), false)));
    for_each_statement(sql, |tokens| {
        if let Some(need) = doubt(tokens) {
            needs.entry(need).or_default();
        }
    });

    let names = stored_settings::of_app(sql).into_iter().map(|name| name.to_string());
    let secrets = names.filter(|name| SECRET_WORDS.iter().any(|word| name.contains(word)));
    needs.extend(secrets.map(|name| (Need::SecretSetting(name), false)));
    needs
}

/// Returns whether a statement calls its functions without a condition.
fn always_calls(tokens: &[Token]) -> bool {
    let is_condition = |it: &Token| ["from", "where", "case"].iter().any(|word| it.is(word));
    tokens[0].is("select") && !tokens.iter().any(is_condition)
}

/// Returns a need that is never more than a warning.
fn doubt(tokens: &[Token]) -> Option<Need> {
    if let Some(Setting::Schemas(names)) = Setting::parse(tokens) {
        return Some(Need::Schemas(names));
    }

    let has = |word| tokens.iter().any(|token| token.is(word));
    match tokens {
        [_, noun, ..] if noun.is("publication") && has("where") => Some(Need::RowFilter),
        [verb, noun, ..] if verb.is("drop") && noun.is("extension") && has(",") => {
            Some(Need::DropOfSeveral)
        }
        [verb, ..] if verb.is("grant") && !has("on") => Some(Need::Superuser("a GRANT of a role")),
        _ => {
            let start = computed(tokens).into_iter().next()?;
            match Setting::parse(&start) {
                Some(Setting::Refused(what)) => Some(Need::Setting(what)),
                _ => for_superuser(&start).map(Need::Superuser),
            }
        }
    }
}

fn of_statement(tokens: &[Token]) -> Option<Need> {
    match Setting::parse(tokens) {
        Some(Setting::Refused(what)) => return Some(Need::Setting(what)),
        Some(_) => return None,
        None => {}
    }

    let has = |first, second| tokens.windows(2).any(|it| it[0].is(first) && it[1].is(second));
    let is_publication = has("create", "publication") || has("alter", "publication");
    if is_publication && (has("all", "tables") || has("tables", "in")) {
        return Some(Need::AllTables);
    }

    let Some(ExtensionStatement { action: Action::Create, name, .. }) =
        ExtensionStatement::parse(tokens)
    else {
        return for_superuser(tokens).map(Need::Superuser);
    };

    let is_unlisted =
        extensions::EMPTY.contains(&name.as_str()) || UNLISTED.contains(&name.as_str());
    if extensions::is_packaged(&name) {
        Some(Need::Package(name))
    } else if is_unlisted || extensions::known().contains(name.as_str()) {
        None
    } else {
        Some(Need::UnknownExtension(name))
    }
}

fn for_superuser(tokens: &[Token]) -> Option<&'static str> {
    let begins = |words: &str| {
        let mut tokens = tokens.iter();
        words.split(' ').all(|word| tokens.next().is_some_and(|token| token.is(word)))
    };
    let names_owner = || tokens.get(2).is_some_and(settings::is_owner);

    if begins("create role") || begins("create user") {
        Some("CREATE ROLE")
    } else if (begins("alter role") || begins("alter user")) && !names_owner() {
        Some("ALTER ROLE")
    } else if begins("create event trigger") {
        Some("CREATE EVENT TRIGGER")
    } else if begins("create foreign data wrapper") {
        Some("CREATE FOREIGN DATA WRAPPER")
    } else if begins("drop role") {
        Some("DROP ROLE")
    } else if begins("alter system") {
        Some("ALTER SYSTEM")
    } else {
        None
    }
}

/// Returns what the names and texts in a statement refer to.
fn uses(tokens: &[Token]) -> Vec<Need> {
    let of_name = |name: &[Token]| match (name[0].name()?.as_str(), name[2].name()?.as_str()) {
        ("graphql" | "graphql_public", _) => Some(Need::Functions("pg_graphql")),
        ("pgsodium", _) => Some(Need::Functions("pgsodium")),
        ("extensions", "sign" | "verify") => Some(Need::Functions("pgjwt")),
        (
            "cron",
            "schedule"
            | "schedule_in_database"
            | "unschedule"
            | "alter_job"
            | "job"
            | "job_run_details",
        ) => Some(Need::Enabled(extensions::CRON)),
        ("storage", "objects" | "buckets") => Some(Need::Storage),
        _ => None,
    };
    let names = tokens.windows(3).filter(|name| name[1].is(".")).filter_map(of_name);
    let names = names.chain(tokens.windows(2).filter_map(|it| of_extension(&it[0], &it[1])));
    let names = names.chain(schedules::refused(tokens).into_iter().map(Need::Schedule));

    let is_address =
        |token: &Token| token.kind == Kind::Text && token.source().contains(".supabase.co");
    names.chain(tokens.iter().any(is_address).then_some(Need::CloudAddress)).collect()
}

/// Recognises the usual traces of an extension in two neighbouring tokens.
fn of_extension(first: &Token, second: &Token) -> Option<Need> {
    if second.is("(") {
        return match first.name()?.as_str() {
            "index_advisor" => Some(Need::Functions("index_advisor")),
            "moddatetime" => Some(Need::Enabled("moddatetime")),
            "unaccent" => Some(Need::Enabled("unaccent")),
            "vector" => Some(Need::Enabled("vector")),
            _ => None,
        };
    }
    match second.name()?.as_str() {
        "citext" => Some(Need::Enabled("citext")),
        "gin_trgm_ops" | "gist_trgm_ops" => Some(Need::Enabled("pg_trgm")),
        "pg_stat_statements" if first.is("from") || first.is(".") => {
            Some(Need::Enabled("pg_stat_statements"))
        }
        _ => None,
    }
}
