//! Says where a migration has failed, and what to do about it.

use ennead_host::{Output, one_line};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use serde::{Deserialize, Serialize};

use crate::supabase::migrations::Migration;

/// Why a migration is not applied, with the errors of `psql`.
#[derive(Serialize, Deserialize)]
pub enum Failure {
    /// Nothing of it is committed.
    RolledBack(String),
    /// The same, because a table stays locked.
    StaysLocked,
    /// The same, because queries have waited for a lock that it held.
    Blocks(String),
    /// A part of it may be committed.
    Unknown(String),
}

/// The hint if nothing of the migration is committed.
const NOT_APPLIED: &str =
    "the migrations before it are applied; the next deploy continues with this one";
/// The hint for any other failure.
pub(super) const PARTLY_APPLIED: &str = "the migration may be partly applied, and the next deploy \
                                         will rerun it unless \
                                         `supabase_migrations.schema_migrations` lists it: first \
                                         check and undo that part in `ennead psql -d supabase`";

/// Error codes. Source: PostgreSQL 17, appendix A.
const NOT_SUPPORTED: &str = "0A000";
const NO_PRIVILEGE: &str = "42501";
/// A table, column, function or other object is missing, or exists already.
const OTHER_SCHEMA: [&str; 8] =
    ["42P01", "42703", "42883", "42704", "42P07", "42701", "42723", "42710"];

/// The levels of messages that stop nothing. The last one is psql's own.
const HARMLESS: [&str; 6] = ["DEBUG", "LOG", "INFO", "NOTICE", "WARNING", "warning"];

/// Returns the error for a request that has failed before its migration began.
pub(super) fn before(migration: &Migration, why: &str) -> CommandError {
    CommandError::failed(format!("the migration {} failed: {why}", migration.file))
        .hint(NOT_APPLIED)
}

/// Reads the node's answer.
pub(super) fn read(output: &Output) -> Result<(), Failure> {
    match serde_json::from_slice(&output.stdout) {
        Ok(answer) => answer,
        // The order has arrived incomplete.
        Err(_) if output.status == Exit::Usage as i32 => {
            Err(Failure::RolledBack(output.stderr_tail()))
        }
        Err(_) => Err(Failure::Unknown(output.stderr_tail())),
    }
}

/// Returns the error for a migration that has failed.
pub(super) fn explain(migration: &Migration, failure: &Failure) -> CommandError {
    let (stderr, last_hint) = match failure {
        Failure::RolledBack(stderr) | Failure::Blocks(stderr) => (stderr.as_str(), NOT_APPLIED),
        Failure::StaysLocked => ("", NOT_APPLIED),
        Failure::Unknown(stderr) => (stderr.as_str(), PARTLY_APPLIED),
    };

    // Further lines quote the statement, and the value of such a setting may be a secret.
    let shown = if migration.app_settings().is_empty() { 12 } else { 1 };
    let stderr =
        from_error(stderr).lines().filter(|line| !line.starts_with("LOCATION:")).take(shown);
    let stderr = one_line(&stderr.collect::<Vec<_>>().join("\n"));

    let failed = |place: &str, why: &str| {
        let message = format!("the migration {}{place} failed: {why:.1000}", migration.file);
        CommandError::failed(message)
    };
    let error = match parse(&stderr) {
        _ if matches!(failure, Failure::StaysLocked) => {
            failed("", "it was cancelled while it waited for a lock")
                .hint("a long transaction uses the table; try again when it has ended")
        }
        found if matches!(failure, Failure::Blocks(_)) => {
            let place = found.map_or_default(|(line, ..)| format!(":{line}"));
            failed(&place, "it was cancelled, because queries waited for a lock that it held").hint(
                "give the change of the schema a file of its own, fill columns in small batches, and \
                 build indexes CONCURRENTLY; `ennead deploy --allow-blocking` lets queries wait instead",
            )
        }
        None => failed("", &stderr),
        Some((line, code, why)) => {
            let error = failed(&format!(":{line}"), why);
            match hint(code, &statement(&migration.text, line), migration) {
                Some(hint) => error.hint(hint),
                None => error,
            }
        }
    };

    error.hint(last_hint)
}

/// Skips the warnings and notices before the error. Each may have any number of lines.
fn from_error(stderr: &str) -> &str {
    let mut rest = stderr;
    for line in stderr.split_inclusive('\n') {
        let level = line.split(": ").nth(1).unwrap_or_default();
        if line.starts_with("psql:") && !HARMLESS.contains(&level) {
            return rest;
        }
        rest = &rest[line.len()..];
    }

    // Other texts come from ennead, or from before the first script.
    if stderr.starts_with("psql:") { "psql was ended before it reported an error" } else { stderr }
}

/// Returns whether a statement of the migration has failed with this code.
pub(super) fn has_code(stderr: &str, wanted: &str) -> bool {
    stderr.lines().filter_map(parse).any(|(_, code, _)| code == wanted)
}

/// Returns the last line of the failed statement, the error's code, and its message. psql's own
/// errors have no code.
fn parse(stderr: &str) -> Option<(usize, &str, &str)> {
    let (line, rest) = stderr.strip_prefix("psql:migration:")?.split_once(": ")?;
    let of_server = rest.strip_prefix("ERROR:").and_then(|rest| rest.trim_start().split_once(": "));
    let (code, why) = of_server.unwrap_or(("", rest));
    Some((line.parse().ok()?, code, why))
}

/// Returns roughly the statement that ends in a line, without comments and in lower case.
fn statement(text: &str, last_line: usize) -> String {
    let code = text.lines().take(last_line).map(|line| line.split("--").next().unwrap_or_default());
    let code = code.collect::<Vec<_>>().join("\n");
    code.trim_end().trim_end_matches(';').rsplit(';').next().unwrap_or_default().to_lowercase()
}

fn hint(code: &str, statement: &str, migration: &Migration) -> Option<&'static str> {
    let words = || statement.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let has = |wanted: &str| words().any(|word| word == wanted);
    let recreates = || migration.recreated_extensions().iter().any(|name| has(name));
    match code {
        NO_PRIVILEGE if has("postgres") => Some(
            "`postgres` is the superuser here, and a function or a computed statement cannot use it: write CURRENT_USER",
        ),
        NO_PRIVILEGE if has("extension") && has("update") => {
            Some("run this statement in `ennead psql -d supabase --superuser` first")
        }
        NO_PRIVILEGE if has("extension") && has("alter") => Some(
            "this extension cannot move: drop it, and create it in the other schema in the next migration",
        ),
        NO_PRIVILEGE if has("extension") && has("drop") && has("pg_cron") => Some(
            "remove the statement; if you need it, run it in `ennead psql -d supabase --superuser`",
        ),
        NO_PRIVILEGE if has("extension") && recreates() => Some(
            "the migration drops this extension: move CREATE EXTENSION, and what follows it, to a new file",
        ),
        NO_PRIVILEGE | NOT_SUPPORTED if has("extension") => Some(
            "add the extension to `extensions` in [supabase], and run `ennead up`; if `ennead check` does not know it, remove the statement",
        ),
        _ if OTHER_SCHEMA.contains(&code) && migration.replaces.is_empty() => Some(
            "if the project's history does not replay on an empty database, see docs/guide/supabase.md#a-dump-as-the-baseline",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_is_about_the_statement_that_failed() {
        let text = "GRANT ALL ON a TO postgres;\n-- for postgres\nCREATE EXTENSION http;\nALTER TABLE a\n  OWNER TO \"postgres\";\nDROP ROLE anon;";
        let migration =
            Migration { file: "1_a.sql".to_owned(), text: text.to_owned(), replaces: Vec::new() };

        let fail_at = |line: usize| {
            let log = format!("psql:migration:{line}: ERROR:  42501: denied\nLOCATION:  acl.c:5\n");
            let error = explain(&migration, &Failure::RolledBack(log));
            assert_eq!(error.message, format!("the migration 1_a.sql:{line} failed: denied"));
            format!("{error:?}")
        };

        assert!(fail_at(3).contains("`extensions` in [supabase]"));
        assert!(fail_at(5).contains("CURRENT_USER"));
        assert!(!fail_at(6).contains("CURRENT_USER"));
    }

    #[test]
    fn warnings_hide_no_error() {
        let migration =
            Migration { file: "1_a.sql".to_owned(), text: String::new(), replaces: Vec::new() };
        let warnings = "psql:migration:3: WARNING:  01000: harmless\nERROR: its second line\n\
                        psql:migration:3: INFO:  00000: harmless\n";

        for (last, wanted) in [
            ("psql:migration:4: ERROR:  42P01: missing", "1_a.sql:4 failed: missing"),
            ("psql:migration:4: error: connection to server was lost", "was lost"),
            ("psql:after:4: ERROR:  23503: deferred", "deferred"),
            ("", "before it reported an error"),
        ] {
            let error = explain(&migration, &Failure::RolledBack(warnings.repeat(12) + last));
            assert!(error.message.ends_with(wanted), "{error:?}");
            assert!(!error.message.contains("harmless"), "{error:?}");
        }
    }
}
