//! Moves the writes from a followed source to the platform. Both must never take writes at once.
//!
//! The table `ennead_import.state` and the subscription record the progress. From them,
//! `ennead database import --finish` decides where to continue after a crash.
//!
//! 1. **Check** all that can be checked while the source takes writes, and catch up with it.
//!    A crash leaves the source open and followed. The next run starts here.
//! 2. **Close the source**, catch up again, copy what replication leaves out, and compare the
//!    schemas. After an error or `SIGTERM`, the job tries to open the source again. A job that is
//!    killed cannot, so the source may refuse writes until the next run, which starts at step 1.
//! 3. **Switch:** one transaction marks the import as complete, stores the differences that steps 1
//!    and 2 have found, and disables the subscription. From here on, the job never opens the source
//!    again. If the transaction was not committed, the next run starts at step 1.
//! 4. **Compare the rows** as they were at the switch, and record the number of differences. A
//!    crash loses that snapshot, so the next run reports what step 3 has stored
//!    ([`Job::compare_late`]).
//! 5. **Unsubscribe.** A crash may leave the slot, which keeps WAL in the source. The next run
//!    repeats only this step.

use std::collections::BTreeSet;

use ennead_database::{Connection, Error, sql};
use ennead_host::clock::Stopwatch;
use ennead_host::files;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::Job;
use super::follow::followed;
use super::restore::{COPY, Restore};
use crate::compare::{self, Depth, Difference, Entry, differences};
use crate::rows::{Kind, Parts, Relation, relations};

/// How many times the same part of a table must differ before that counts. Once is not enough: the
/// platform may have a row that the source had only between its two snapshots.
const ROUNDS: usize = 3;

impl Job<'_> {
    /// Runs all steps. Until the database takes writes, this can be repeated from the start.
    pub(super) async fn cut_over(&self, allow_differences: bool) -> Result<(), Error> {
        let mut stop = signal(SignalKind::terminate()).map_err(Error::new)?;
        let in_rows = tokio::select! {
            ready = self.get_ready(allow_differences) => ready?,
            _ = stop.recv() => return Err(stopped()),
        };

        let pause = Stopwatch::start();
        let copied = tokio::select! {
            copied = self.close_and_copy() => copied,
            _ = stop.recv() => Err(stopped()),
        };
        let mut copied = match copied {
            Ok(copied) => copied,
            Err(error) => {
                self.reopen_source().await;
                return Err(error);
            }
        };
        copied.differences.extend(in_rows);

        // The source stays closed from here on: a commit may succeed although its answer is lost,
        // and both sides must never take writes.
        tokio::select! {
            done = self.switch_and_compare(copied, pause) => done,
            _ = stop.recv() => Err(stopped()),
        }
    }

    /// Step 1: runs all checks that are possible while the source still takes writes. Returns the
    /// differences in rows that it has allowed.
    async fn get_ready(&self, allow_differences: bool) -> Result<Vec<Difference>, Error> {
        self.say("comparing the schemas");
        self.copy_settings().await?;
        self.copy_policies().await?;

        let source = self.open_source().await?;
        let target = self.open_target().await?;
        let expected = self.source_side(&source).schema().await?;
        self.require_same(&expected, &self.target_side(&target).schema().await?).await?;

        let published = "SELECT prrelid::regclass::text FROM pg_publication_rel
            JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $1";
        let published: Vec<String> =
            source.column(published, &[self.order.publication.as_str()]).await?;
        let tables = followed(&source).await?;
        if let Some(table) = tables.iter().find(|table| !published.contains(&table.shown)) {
            return Err(Error::new(format!(
                "the table {table} is newer than the import: run `ennead database drop {}`, and import again",
                self.order.database
            )));
        }

        self.wait_for_tables().await?;
        self.say("comparing the rows while the source takes writes");
        let differences = self.compare_changing_rows(tables).await?;
        if !(differences.is_empty() || allow_differences) {
            self.list(&differences);
            return Err(Error::new(
                "rows differ, so the source stays open. An UPDATE there sends its rows again, even one that changes \
                 nothing, such as `SET token = token`. To go on as it is, add --allow-differences",
            ));
        }

        self.catch_up().await?;
        Ok(differences)
    }

    /// Fails if the operator can repair a difference. Returns the other differences.
    async fn require_same(
        &self,
        expected: &[Entry],
        found: &[Entry],
    ) -> Result<Vec<Difference>, Error> {
        let mut others = differences(&self.open_target().await?, expected, found).await?;
        let fixable: Vec<Difference> =
            others.extract_if(.., |it| it.is_fixable() && !it.is_intended()).collect();
        if fixable.is_empty() {
            return Ok(others);
        }

        self.list(&fixable);
        Err(Error::new(format!(
            "the schema has changed since the import began: make the same changes here with \
             `ennead psql -d {}`, or undo them",
            self.order.database
        )))
    }

    /// Compares tables while they change. The platform's snapshot lies between two of the source,
    /// so a part of a table that is the same in both of those must be the same on the platform.
    async fn compare_changing_rows(&self, tables: Vec<Relation>) -> Result<Vec<Difference>, Error> {
        let mut suspects: Vec<Suspect> =
            tables.into_iter().map(|table| Suspect { table, parts: None }).collect();

        for _ in 0..ROUNDS {
            let before = snapshot(self.open_source().await?).await?;
            self.catch_up().await?;
            let target = snapshot(self.open_target().await?).await?;
            let after = snapshot(self.open_source().await?).await?;

            for Suspect { table, parts: earlier } in std::mem::take(&mut suspects) {
                let (parts_before, parts_in_target) =
                    tokio::try_join!(table.parts(&before), table.parts(&target))?;
                if parts_before == parts_in_target {
                    continue;
                }

                let parts_after = table.parts(&after).await?;
                let mut parts = settled_differences(&parts_before, &parts_in_target, &parts_after);
                if let Some(earlier) = earlier {
                    parts.retain(|part| earlier.contains(part));
                }
                if !parts.is_empty() {
                    suspects.push(Suspect { table, parts: Some(parts) });
                }
            }

            if suspects.is_empty() {
                break;
            }
        }
        Ok(suspects.iter().map(|suspect| Difference::in_rows_of(&suspect.table)).collect())
    }

    /// Step 2: stops writes in the source, and completes the copy.
    async fn close_and_copy(&self) -> Result<Copied, Error> {
        self.say("stopping writes in the source");
        self.open_source().await?.run_each(include_str!("../sql/close-source.sql"), &[]).await?;
        self.catch_up().await?;

        let source = self.open_source().await?;
        let target = self.open_target().await?;
        let mut expected = compare::sequences(&source).await?;
        self.copy_the_rest(&source, &target).await?;

        expected.extend(compare::sequences(&source).await?);
        expected.extend(self.source_side(&source).schema().await?);
        expected.extend(self.source_side(&source).other_roles().await?);
        let mut found = compare::sequences(&target).await?;
        found.extend(self.target_side(&target).schema().await?);
        let differences = self.require_same(&expected, &found).await?;

        Ok(Copied { expected, found, differences, snapshot: snapshot(target).await? })
    }

    /// Copies what logical replication leaves out: sequences, unlogged tables, the rows that users
    /// have added to an extension's tables, and large objects.
    async fn copy_the_rest(&self, source: &Connection, target: &Connection) -> Result<(), Error> {
        let mut left_out = Vec::new();

        // The triggers of unlogged tables have fired in the source already.
        target.run("BEGIN; SET LOCAL session_replication_role = replica").await?;
        for relation in relations(target).await? {
            match (relation.kind, &relation.of_users) {
                (_, Some(rows)) => {
                    target.run(sql!("DELETE FROM {} {}", relation.path(), rows)).await?;
                    continue;
                }
                (Kind::Table, None) if !relation.is_logged => {
                    relation.copy(source, target).await?;
                }
                (Kind::Sequence, None) => relation.copy_value(source, target).await?,
                _ => {}
            }
            left_out.push(format!("exclude table_data {}\n", relation.path().as_str()));
        }

        target.run("SELECT lo_unlink(oid) FROM pg_largeobject_metadata; COMMIT").await?;

        files::write("filter".into(), left_out.concat())?;
        self.dump(&[
            "--format=custom",
            "--compress=0",
            "--data-only",
            "--filter=filter",
            "--large-objects",
        ])
        .await?;

        let restore = Restore { archive: COPY, into: self.target()?, settings: "" };
        restore.run(&["--role", self.order.database.as_str(), "--single-transaction"]).await
    }

    /// Steps 3 to 5. `pause` has run since the source began to refuse writes.
    async fn switch_and_compare(&self, copied: Copied, pause: Stopwatch) -> Result<(), Error> {
        let Copied { mut expected, mut found, differences, snapshot } = copied;

        self.switch(&differences).await?;
        let seconds = pause.elapsed().as_secs_f64();
        self.say(format!("Writes stopped for {seconds:.1} s. The database takes writes now; the source refuses them."));

        self.say("comparing the rows");
        found.extend(compare::rows(&snapshot, Depth::Digests).await?);
        snapshot.run("COMMIT").await?;
        expected.extend(compare::rows(&self.open_source().await?, Depth::Digests).await?);
        self.fill_views().await?;
        self.conclude(&expected, &found, "the source").await?;

        self.unsubscribe().await
    }

    /// Step 3.
    async fn switch(&self, differences: &[Difference]) -> Result<(), Error> {
        let target = self.open_target().await?;
        target.run("BEGIN; UPDATE ennead_import.state SET is_complete = true").await?;

        let store = "UPDATE ennead_import.state SET compared = $1";
        target.execute(store, &[&json!(differences).to_string()]).await?;
        target.run(sql!("ALTER SUBSCRIPTION {} DISABLE; COMMIT", self.order.publication)).await
    }

    /// Undoes `close-source.sql`, and reports the outcome.
    async fn reopen_source(&self) {
        if let Err(error) = self.try_reopen_source().await {
            self.say(error.context("the source still has the schema ennead_moved"));
        }
    }

    async fn try_reopen_source(&self) -> Result<(), Error> {
        let source = self.open_source().await?;
        source.run(include_str!("../sql/open-source.sql")).await?;
        self.say("The source takes writes again.");

        let triggers = "SELECT format('DROP TRIGGER ennead_moved ON %s', tgrelid::regclass)
                FROM pg_trigger WHERE tgname = 'ennead_moved'";
        source.run_each(triggers, &[]).await?;
        source.run("DROP SCHEMA ennead_moved CASCADE").await
    }

    /// Steps 4 and 5 after an interruption. Applications may have written to the platform since,
    /// and the source may be gone.
    pub(super) async fn compare_late(&self) -> Result<(), Error> {
        self.fill_views().await?;

        let target = self.open_target().await?;
        let stored = "SELECT compared::json FROM ennead_import.state";
        if let Some(differences) = target.value::<Option<Vec<Difference>>>(stored, &[]).await? {
            self.say(
                "The last comparison was interrupted, and the database takes writes already. So the \
                 earlier ones count: of the rows just before the source was closed, and of all else just after.",
            );
            self.record(&differences, "They have found no difference.").await?;
            return self.unsubscribe().await;
        }

        // No comparison is stored, so make a new one.
        self.say("The database takes writes already, so what differs may have been written since.");
        let mut found = self.target_side(&target).schema().await?;
        found.extend(sequences_and_rows(&target).await?);

        match self.schema_and_rows_of_source().await {
            Ok(expected) => self.conclude(&expected, &found, "the source").await?,
            Err(error) => self.say(error.context("the source cannot be compared")),
        }
        self.unsubscribe().await
    }

    async fn schema_and_rows_of_source(&self) -> Result<Vec<Entry>, Error> {
        let source = self.open_source().await?;
        let mut entries = self.source_side(&source).schema().await?;
        entries.extend(sequences_and_rows(&source).await?);
        Ok(entries)
    }
}

/// A table whose rows may differ between the source and the platform.
struct Suspect {
    table: Relation,
    /// The parts that have differed in every round so far; `None` before the first round.
    parts: Option<BTreeSet<String>>,
}

/// The descriptions of both sides, once everything is copied and neither takes writes.
struct Copied {
    expected: Vec<Entry>,
    found: Vec<Entry>,
    /// What is known to differ so far.
    differences: Vec<Difference>,
    /// A session that keeps seeing the platform's rows as they are now.
    snapshot: Connection,
}

fn stopped() -> Error {
    Error::new("it was stopped")
}

async fn sequences_and_rows(session: &Connection) -> Result<Vec<Entry>, Error> {
    let mut entries = compare::sequences(session).await?;
    entries.extend(compare::rows(session, Depth::Digests).await?);
    Ok(entries)
}

/// Makes a session keep seeing the rows as they are now.
async fn snapshot(session: Connection) -> Result<Connection, Error> {
    session.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT").await?;
    Ok(session)
}

/// Returns the parts that are the same in the source before and after, but differ in the target.
fn settled_differences(before: &Parts, target: &Parts, after: &Parts) -> BTreeSet<String> {
    let mut differences = BTreeSet::new();
    for part in before.keys().chain(target.keys()) {
        let is_settled = before.get(part) == after.get(part);
        if is_settled && before.get(part) != target.get(part) {
            differences.insert(part.clone());
        }
    }
    differences
}
