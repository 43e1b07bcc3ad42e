//! The table of contents and the rows of an archive, as `pg_restore` prints them.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use ennead_database::Error;
use ennead_database::lexer::Statements;
use ennead_host::{Command, Output, local};

use super::FILE;

/// The entries for what is created before a restore, or filled after it.
const LEFT_OUT: [&str; 2] = ["COMMENT - EXTENSION ", "MATERIALIZED VIEW DATA "];

/// The entries of `pg_cron`. If the dump lacks that extension, objects with these names belong to
/// the user.
const OF_CRON: [&str; 8] = [
    "TABLE DATA cron job ",
    "TABLE DATA cron job_run_details ",
    "SEQUENCE SET cron jobid_seq ",
    "SEQUENCE SET cron runid_seq ",
    "POLICY cron job ",
    "POLICY cron job_run_details ",
    "ACL cron ",
    "ACL - SCHEMA cron ",
];

/// Like [`choose`], for a database that has these schemas already. An extension's entry does
/// nothing if it exists.
pub fn choose_restorable(
    list: &[u8],
    schemas: &[String],
    is_wanted: impl Fn(&str) -> bool,
) -> String {
    let mut left_out = Vec::from(LEFT_OUT.map(str::to_owned));
    for schema in schemas {
        left_out.extend([format!("SCHEMA - {schema} "), format!("COMMENT - SCHEMA {schema} ")]);
    }
    if !choose(list, |entry| entry.starts_with("EXTENSION - pg_cron ")).is_empty() {
        left_out.extend(OF_CRON.map(str::to_owned));
    }

    choose(list, |entry| is_wanted(entry) && !left_out.iter().any(|start| entry.starts_with(start)))
}

/// Returns the lines of `pg_restore --list` whose entries are wanted. An entry is, for example,
/// `TABLE DATA public orders owner`.
pub fn choose(list: &[u8], is_wanted: impl Fn(&str) -> bool) -> String {
    let list = String::from_utf8_lossy(list);
    // ID; CATALOG OID ENTRY
    let is_chosen =
        |line: &&str| !line.starts_with(';') && line.splitn(4, ' ').nth(3).is_some_and(&is_wanted);
    list.lines().filter(is_chosen).flat_map(|line| [line, "\n"]).collect()
}

/// Splits lines of `pg_restore --list` into those that several jobs may restore, and those that one
/// job must restore afterwards.
///
/// Jobs keep only the dependencies between entries, not their order. But the owner cannot validate
/// a foreign key once row-level security is forced on one of its tables. Privileges and event
/// triggers must still come after that.
pub fn split_for_jobs(list: &str) -> (String, String) {
    let starts = |line: &str, kinds: &[&str]| {
        let entry = line.splitn(4, ' ').nth(3).unwrap_or_default();
        kinds.iter().any(|kind| entry.starts_with(kind))
    };

    let (mut early, mut late, mut is_tail) = (String::new(), String::new(), false);
    for line in list.lines() {
        is_tail |= starts(line, &["ROW SECURITY ", "EVENT TRIGGER "]);
        let is_late = is_tail || starts(line, &["ACL ", "DEFAULT ACL "]);
        let part = if is_late { &mut late } else { &mut early };
        part.extend([line, "\n"]);
    }
    (early, late)
}

/// Fails with the cause that one of PostgreSQL's tools has printed.
pub fn require_success(what: &str, output: &Output) -> Result<(), Error> {
    if output.success() {
        return Ok(());
    }

    // The first line of a statement says enough.
    let printed = String::from_utf8_lossy(&output.stderr);
    let mut lines = printed.lines().skip_while(|line| !line.contains("error: "));
    let cause =
        lines.next().map(|line| line.split_once("error: ").map_or(line, |(_, cause)| cause));
    let statement = lines.find_map(|line| line.strip_prefix("Command was: "));

    Err(Error::new(match (cause, statement) {
        (Some(cause), Some(statement)) => format!("{what}: {cause}, in: {statement:.100}"),
        (Some(cause), None) => format!("{what}: {cause}"),
        (None, _) => format!("{what}: status {}: {:.500}", output.status, output.stderr_tail()),
    }))
}

/// A table's schema and name, in the dump's encoding.
type Table = (Vec<u8>, Vec<u8>);

/// Counts the rows of a script that `pg_restore --data-only` prints.
#[derive(Debug, Default)]
pub(crate) struct Rows {
    statements: Statements,
    /// The encoding of the names.
    pub(crate) encoding: String,
    pub(crate) counts: BTreeMap<Table, u64>,
    /// The table whose rows are being read, and how many it has had.
    current: Option<(Table, u64)>,
    /// Whether it has rows as statements, which are not counted.
    pub(crate) has_inserts: bool,
}

impl Rows {
    /// Reads the dump, until `is_enough` says so or it ends.
    pub(crate) async fn of_dump(is_enough: impl Fn(&Self) -> bool) -> Result<Self, Error> {
        let mut rows = Self::default();
        let data = Command::new("pg_restore").args(["--data-only", "--file=-", FILE]);
        let printed = local::read_lines(&data, |line| {
            rows.read(line);
            if is_enough(&rows) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });

        require_success("the dump cannot be read", &printed.await?)?;
        Ok(rows)
    }

    pub(super) fn read(&mut self, line: &[u8]) {
        let was_in_rows = self.statements.is_in_rows();
        self.statements.read(line, |statement| match statement {
            [copy, schema, dot, table, ..] if copy.is("copy") && dot.is(".") => {
                self.current = Some(((schema.bytes(), table.bytes()), 0));
            }
            [set, name, _, value] if set.is("set") && name.is("client_encoding") => {
                self.encoding = value.text();
            }
            [insert, ..] if insert.is("insert") => self.has_inserts = true,
            _ => {}
        });

        if !self.statements.is_in_rows() {
            if let Some((table, count)) = self.current.take() {
                *self.counts.entry(table).or_default() += count;
            }
        } else if let Some((_, count)) = self.current.as_mut().filter(|_| was_in_rows) {
            *count += u64::from(line.ends_with(b"\n"));
        }
    }

    /// Returns whether the first table with rows has been reached.
    pub(crate) fn has_begun(&self) -> bool {
        self.has_inserts || self.current.is_some()
    }
}
