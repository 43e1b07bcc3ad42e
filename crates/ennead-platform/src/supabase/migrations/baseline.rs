//! A dump that runs in place of a project's older migrations.

use std::collections::{BTreeMap, BTreeSet};

use ennead_database::lexer::Token;
use ennead_database::{Quote as _, Text};
use ennead_model::Finding;

use super::adapt::for_each_statement;
use super::extension_statement::{Action, ExtensionStatement};
use super::{Migration, Migrations, version};

/// The place of findings about a baseline.
const KEY: &str = "supabase.baseline";
/// What `supabase db dump` leaves out, and the words of a statement that makes it.
const NOT_DUMPED: [(&str, &[&str]); 6] = [
    ("a trigger on auth.users", &["create", "trigger", "on auth . users"]),
    ("a policy on storage.objects", &["create policy", "on storage . objects"]),
    ("a policy on realtime.messages", &["create policy", "on realtime . messages"]),
    ("a bucket", &["insert into storage . buckets"]),
    ("a job of pg_cron", &["cron . schedule"]),
    ("a setting of the database", &["alter database", "set"]),
];
/// Every database of Supabase has what these extensions offer.
const ALWAYS_THERE: [&str; 4] = ["pg_net", "pgcrypto", "supabase_vault", "uuid-ossp"];

pub(super) fn error(message: String) -> Finding {
    Finding::error("supabase-baseline", KEY, message)
}

impl Migrations {
    /// Returns the dump that replaces the older files.
    pub fn baseline(&self) -> Option<&Migration> {
        self.baseline.as_ref()
    }

    /// Returns what a database with these versions lacks, in the order in which it must run.
    ///
    /// # Errors
    /// The database is neither empty, nor as far as the baseline.
    pub fn pending(&self, applied: &BTreeSet<&str>) -> Result<Vec<&Migration>, Finding> {
        if applied.is_empty() {
            return Ok(self.for_empty_database());
        }

        let is_missing = |migration: &&Migration| !applied.contains(migration.version());
        if let Some(baseline) = &self.baseline {
            let older = &self.files[..baseline.replaces.len()];
            let has_replayed = !older.is_empty() && !older.iter().any(|it| is_missing(&it));
            if !has_replayed && applied.iter().all(|version| *version < baseline.version()) {
                return Err(error(format!(
                    "the baseline {} needs an empty database, but this one has {} of the older migrations",
                    baseline.file,
                    applied.len()
                ))
                .hint("to keep its data, deploy without `baseline` and without the dump in `migrations`; to start again, see docs/guide/supabase.md#a-dump-as-the-baseline"));
            }
        }
        Ok(self.files.iter().filter(is_missing).collect())
    }

    /// Returns the baseline if a database with these versions has not run it, and never will.
    pub fn skipped_baseline(&self, applied: &BTreeSet<&str>) -> Option<&Migration> {
        self.baseline.as_ref().filter(|it| !applied.is_empty() && !applied.contains(it.version()))
    }

    /// Returns what the first deploy runs.
    pub fn for_empty_database(&self) -> Vec<&Migration> {
        self.baseline.iter().chain(&self.files[self.replaced().len()..]).collect()
    }

    /// Returns the files that the baseline stands for.
    pub(super) fn replaced(&self) -> &[Migration] {
        &self.files[..self.baseline.as_ref().map_or(0, |baseline| baseline.replaces.len())]
    }

    /// Warns of each kind of object that only the replaced files make. Nothing would fail without
    /// the trigger that gives a new user a profile.
    pub(super) fn gaps_of_baseline(&self) -> Vec<Finding> {
        let mut gaps = BTreeMap::new();
        for migration in self.replaced() {
            gaps.extend(easily_lost(migration).into_iter().map(|what| (what, &migration.file)));
        }
        for what in self.baseline.iter().flat_map(easily_lost) {
            gaps.remove(&what);
        }

        let warn = |(what, file)| {
            let message =
                format!("{file} makes {what}, but the baseline that replaces it does not");
            Finding::warning("supabase-baseline", KEY, message)
                .hint("dumps can leave that out; if you still need it, copy it into the baseline")
        };
        gaps.into_iter().map(warn).collect()
    }
}

/// Returns the statements that record the files that a baseline replaces. They commit together with
/// its own record, even if the dump has ended its transaction.
pub(super) fn records(baseline: &Migration) -> String {
    let row = |file: &String| {
        let version = version(file).filter(|version| *version != baseline.version())?;
        let name = file.strip_suffix(".sql")?.split_once('_')?.1;
        Some(format!("({}, {})", Text::lossy(version).quote(), Text::lossy(name).quote()))
    };
    let rows: Vec<String> = baseline.replaces.iter().filter_map(row).collect();
    if rows.is_empty() {
        return String::new();
    }

    format!(
        "\n; RESET ROLE; SET client_min_messages = error; BEGIN; \
         INSERT INTO supabase_migrations.schema_migrations (version, name) \
         VALUES {} ON CONFLICT DO NOTHING;",
        rows.join(", ")
    )
}

/// Returns what a migration makes, and a dump may lack.
fn easily_lost(migration: &Migration) -> BTreeSet<String> {
    let mut made = BTreeSet::new();
    for_each_statement(&migration.text, |tokens| {
        let kinds =
            NOT_DUMPED.iter().filter(|(_, phrases)| phrases.iter().all(|it| has(tokens, it)));
        made.extend(kinds.map(|(what, _)| (*what).to_owned()));

        if let Some(ExtensionStatement { action: Action::Create, name, .. }) =
            ExtensionStatement::parse(tokens)
            && !ALWAYS_THERE.contains(&name.as_str())
        {
            made.insert(format!("the extension {name:?}"));
        }
    });
    made
}

/// Returns whether a statement has these words in a row, with or without quotes.
fn has(tokens: &[Token], phrase: &str) -> bool {
    let is =
        |(token, word): (&Token, &str)| token.is(word) || token.name().as_deref() == Some(word);
    tokens.windows(phrase.split(' ').count()).any(|row| row.iter().zip(phrase.split(' ')).all(is))
}
