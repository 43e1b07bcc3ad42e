//! Restores one database of a cluster: pgBackRest gives the others empty, sparse files.
//!
//! A backup knows only the names of its own time. Later WAL may rename a database, or create one
//! from the files of another. So each database that is left out gets a mark among its files, which
//! follows them. If the wanted database has a mark in the end, it is restored again from the
//! database that the mark names.

use std::collections::BTreeMap;

use ennead_components::component::ComponentError;
use ennead_components::postgres::{PLATFORM, USER};
use ennead_components::stall;
use ennead_database::Identifier;
use ennead_host::{Command, Host};
use serde::Deserialize;

use super::scratch_database::Scratch;
use crate::failure;
use crate::pgbackrest::{LONG, pgbackrest, restore_timeout};
use crate::repository::contents::Found;

/// Lower OIDs belong to PostgreSQL's own databases.
const FIRST_USER_OID: u32 = 16_384;
/// Needed to connect, whatever their OIDs are.
const SYSTEM_DATABASES: [&str; 4] = [PLATFORM, "postgres", "template0", "template1"];

/// PostgreSQL's options for the replay. Some WAL, such as that for a vacuum, names a page without
/// containing it, and replay would end at an empty one. Each such page is logged as a warning,
/// whatever the backup's settings say.
pub(crate) const TOLERATE_EMPTY_PAGES: &str =
    "-c ignore_invalid_pages=on -c log_min_messages=warning";

/// The one database to unpack.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Selection<'a> {
    /// Its name at the restored time.
    pub(crate) name: &'a Identifier,
    /// The OID of the database in the backup that its files come from, once that is known.
    pub(crate) origin: Option<u32>,
}

/// The part of a backup that is not unpacked.
#[derive(Debug, Default)]
pub(crate) struct LeftOut {
    pub(crate) oids: Vec<u32>,
    pub(crate) bytes: u64,
}

/// The value of a line in a backup's manifest: of a database, or of a file.
#[derive(Deserialize)]
struct Value {
    #[serde(rename = "db-id")]
    oid: Option<u32>,
    size: Option<u64>,
}

impl Selection<'_> {
    /// Returns what to leave out of a backup.
    pub(crate) async fn left_out(
        self,
        host: &dyn Host,
        stanza: &str,
        backup: &Found,
    ) -> Result<LeftOut, ComponentError> {
        let path = format!("backup/{stanza}/{}/backup.manifest", backup.label);
        let timeout = restore_timeout(host, &backup.own).await?;
        let get = pgbackrest(stanza).args(&backup.own).args([&timeout, "repo-get", &path]);
        let manifest = stall::run_ok(host, &get.deadline(LONG)).await?.stdout_text();
        Ok(self.left_out_of(&manifest))
    }

    fn left_out_of(self, manifest: &str) -> LeftOut {
        let (mut sizes, mut kept) = (BTreeMap::<u32, u64>::new(), Vec::from_iter(self.origin));
        let mut complete = Vec::new();

        for line in manifest.lines() {
            let Some((key, value)) = line.rfind("={").map(|at| (&line[..at], &line[at + 1..]))
            else {
                continue;
            };
            let Ok(Value { oid, size }) = serde_json::from_str(value) else { continue };

            let is_wanted = self.origin.is_none() && key == self.name.as_str();
            kept.extend(oid.filter(|_| is_wanted || SYSTEM_DATABASES.contains(&key)));

            let file = key.strip_prefix("pg_data/base/").and_then(|path| path.split_once('/'));
            if let (Some((dir, name)), Some(size)) = (file, size)
                && let Ok(oid) = dir.parse()
            {
                *sizes.entry(oid).or_default() += size;
                // Without this file, pgBackRest does not know the database.
                complete.extend((name == "PG_VERSION").then_some(oid));
            }
        }

        sizes.retain(|oid, _| {
            *oid >= FIRST_USER_OID && complete.contains(oid) && !kept.contains(oid)
        });
        LeftOut { bytes: sizes.values().sum(), oids: sizes.into_keys().collect() }
    }

    /// Returns the OID in the backup from which the database has to be restored instead, if it has
    /// ended up with empty files. `None` if it is whole, or did not exist at that time.
    ///
    /// # Errors
    /// The WAL refers to pages that it, or the catalogs of the whole cluster, lack.
    pub(crate) async fn missing_origin(
        self,
        host: &dyn Host,
        restored: &Scratch,
    ) -> Result<Option<u32>, ComponentError> {
        let listed =
            restored.query_text(host, include_str!("../scripts/list-left-out.sql")).await?;
        let databases: BTreeMap<String, (u32, Option<u32>)> = serde_json::from_str(&listed)
            .map_err(|error| failure(format!("the copy's databases cannot be listed: {error}")))?;

        let oid = match databases.get(self.name.as_str()) {
            Some((oid, None)) => oid,
            other => return Ok(other.and_then(|(_, origin)| *origin)),
        };

        // With `TOLERATE_EMPTY_PAGES`, only the log shows such pages. A clone inherits them.
        let oids = format!("{oid}|{}", self.origin.unwrap_or(*oid));
        let page = format!("page [0-9]+ of relation (global|(base|pg_tblspc/[^ ]+)/({oids}))/");
        let log = restored.log_path();
        let grep = Command::new("grep").args(["--max-count=1", "--text", "-E", &page, &log]);
        let found = host.run(&grep.user(USER).deadline(LONG)).await?;

        let why = match found.status {
            1 => return Ok(None),
            0 => format!("{} is damaged in this backup: {}", self.name, found.stdout_text().trim()),
            _ => format!("{log} cannot be searched for damage: {}", found.stderr_tail()),
        };
        Err(failure(why))
    }
}

impl LeftOut {
    /// Returns the options for `pgbackrest restore`.
    pub(crate) fn options(&self) -> impl Iterator<Item = String> {
        self.oids.iter().map(|oid| format!("--db-exclude={oid}"))
    }

    /// Marks the databases in a restored directory, before WAL is replayed.
    pub(crate) async fn mark(&self, host: &dyn Host, dir: &str) -> Result<(), ComponentError> {
        if !self.oids.is_empty() {
            let mark = ["-c", include_str!("../scripts/mark-left-out.sh"), "sh", dir];
            let mark = Command::new("sh").args(mark).args(self.oids.iter().map(u32::to_string));
            host.run_ok(&mark.user(USER)).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From pgBackRest 2.55, shortened.
    const MANIFEST: &str = r#"[db]
big={"db-id":16388,"db-last-system-id":4}
postgres={"db-id":16390,"db-last-system-id":4}
shop={"db-id":16384,"db-last-system-id":4}

[target:file]
pg_data/base/1/PG_VERSION={"size":3,"timestamp":1}
pg_data/base/16384/PG_VERSION={"bni":1,"repo-size":40,"size":3,"timestamp":1}
pg_data/base/16388/112={"checksum-page":true,"repo-size":120,"size":8192,"timestamp":1}
pg_data/base/16388/PG_VERSION={"size":3,"timestamp":1}
pg_data/base/16390/PG_VERSION={"size":3,"timestamp":1}
pg_data/base/16399/112={"size":8192,"timestamp":1}

[target:path]
pg_data/base/16384={}
"#;

    #[test]
    fn only_other_databases_of_users_are_left_out() {
        let left_out = |name: &str, origin| {
            let name = &Identifier::new(name).unwrap();
            let LeftOut { oids, bytes } = Selection { name, origin }.left_out_of(MANIFEST);
            (oids, bytes)
        };

        assert_eq!(left_out("shop", None), (vec![16_388], 8195));
        assert_eq!(left_out("created_later", None), (vec![16_384, 16_388], 8198));
        assert_eq!(left_out("shop", Some(16_388)), (vec![16_384], 3), "renamed since");
    }
}
