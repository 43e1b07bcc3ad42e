//! Finds what a migration needs and the platform may lack.

use std::collections::BTreeMap;

use ennead_components::postgres::extensions;
use ennead_database::lexer::{Kind, Token, statements};

use super::adapt::for_each_statement;
use super::extensions::{Action, ExtensionStatement, recreated};

/// Extensions that the owner can create, or that exist already, although no spec can name them.
const UNLISTED: [&str; 5] = ["plpgsql", "seg", "tcn", "tsm_system_rows", "tsm_system_time"];

/// Something that a project uses, and that the platform may lack.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// An extension that exists if the spec names it.
    Package(String),
    UnknownExtension(String),
    /// An extension that only the superuser can create, after its `DROP`.
    Recreated(String),
    /// A publication with `WHERE`.
    RowFilter,
    /// A kind of statement that only a superuser may run.
    Superuser(&'static str),
    /// Functions of an extension that is only an empty stub here.
    Functions(&'static str),
    /// The tables of storage, which exist only if it runs.
    Storage,
    /// An address in Supabase's cloud.
    CloudAddress,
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

        let storage = uses(&tokens).into_iter().filter(|need| *need == Need::Storage);
        needs.extend(of_statement(&tokens).into_iter().chain(storage).map(|need| (need, true)));
    }

    // Earlier versions have applied these, and `check` must not fail for such a project.
    needs.extend(recreated(sql).into_iter().map(|name| (Need::Recreated(name), false)));
    for_each_statement(sql, |tokens| {
        let is_publication = tokens.get(1).is_some_and(|noun| noun.is("publication"));
        if is_publication && tokens.iter().any(|token| token.is("where")) {
            needs.insert(Need::RowFilter, false);
        }
    });
    needs
}

fn of_statement(tokens: &[Token]) -> Option<Need> {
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
    let is_for_all = tokens.windows(2).any(|it| it[0].is("all") && it[1].is("tables"));
    let owners = ["postgres", "supabase", "current_user", "current_role", "session_user"];
    let names_owner =
        || tokens.get(2).and_then(Token::name).is_some_and(|it| owners.contains(&&*it));

    if begins("create role") || begins("create user") {
        Some("CREATE ROLE")
    } else if (begins("alter role") || begins("alter user")) && !names_owner() {
        Some("ALTER ROLE")
    } else if begins("create event trigger") {
        Some("CREATE EVENT TRIGGER")
    } else if begins("create foreign data wrapper") {
        Some("CREATE FOREIGN DATA WRAPPER")
    } else if begins("create publication") && is_for_all {
        Some("CREATE PUBLICATION ... FOR ALL TABLES")
    } else if begins("alter database") && tokens.iter().skip(4).take(2).any(is_custom_setting) {
        Some("ALTER DATABASE ... SET of a custom setting")
    } else {
        None
    }
}

fn is_custom_setting(token: &Token) -> bool {
    token.is(".") || (token.kind == Kind::QuotedName && token.source().contains('.'))
}

/// Returns what the names and texts in a statement refer to.
fn uses(tokens: &[Token]) -> Vec<Need> {
    let of_name = |name: &[Token]| match (name[0].name()?.as_str(), name[2].name()?.as_str()) {
        ("graphql" | "graphql_public", _) => Some(Need::Functions("pg_graphql")),
        ("pgsodium", _) => Some(Need::Functions("pgsodium")),
        ("extensions", "sign" | "verify") => Some(Need::Functions("pgjwt")),
        ("storage", "objects" | "buckets") => Some(Need::Storage),
        _ => None,
    };
    let names = tokens.windows(3).filter(|name| name[1].is(".")).filter_map(of_name);

    let is_address =
        |token: &Token| token.kind == Kind::Text && token.source().contains(".supabase.co");
    names.chain(tokens.iter().any(is_address).then_some(Need::CloudAddress)).collect()
}

impl Need {
    /// Returns what a migration does, and what to do about it.
    pub(super) fn explain(&self) -> (String, String) {
        let (what, hint) = match self {
            Self::Package(name) => {
                let hint =
                    format!("add {name:?} to `extensions` in [supabase], and run `ennead up`");
                return (
                    format!("creates the extension {name}, which the spec does not name"),
                    hint,
                );
            }
            Self::UnknownExtension(name) => (
                format!("creates the extension {name:?}, which is not available"),
                "remove it, and what uses it",
            ),
            Self::Recreated(name) => (
                format!(
                    "drops the extension {name} and creates it again, which one migration cannot"
                ),
                "unless it is applied already, move CREATE EXTENSION, and what follows it, to a new file",
            ),
            Self::RowFilter => (
                "publishes a table with a row filter, which Supabase's database refuses".to_owned(),
                "hide the rows with a policy, and publish the table without WHERE",
            ),
            Self::Superuser(statement) => (
                format!("has {statement}, which needs a superuser"),
                "remove the statement; if you need it, run it in `ennead psql`",
            ),
            Self::Functions(name) => (
                format!("uses {name}, which has no functions here"),
                "see docs/guide/supabase.md#what-is-missing",
            ),
            Self::Storage => (
                "uses the tables of storage, which does not run without a bucket".to_owned(),
                "add one to [buckets]; see docs/guide/files.md",
            ),
            Self::CloudAddress => (
                "contains a supabase.co address, so its requests would still go there".to_owned(),
                "put your API's host there, in a later migration if this one is applied",
            ),
        };
        (what, hint.to_owned())
    }
}
