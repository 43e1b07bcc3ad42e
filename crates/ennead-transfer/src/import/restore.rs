//! Copies with `pg_dump` and `pg_restore`, and adds what they leave out: settings, the roles of
//! policies, and the rows of materialized views.

use ennead_database::Error;
use ennead_host::{Command, files};
use serde_json::{Value, json};

use super::{Job, run_program};
use crate::Source;
use crate::dump::archive::{choose_restorable, split_for_jobs};
use crate::rows;

/// The archive that the job writes.
pub(super) const COPY: &str = "copy";

/// A run of `pg_restore`.
pub(super) struct Restore<'a> {
    pub(super) archive: &'a str,
    pub(super) into: &'a Source,
    /// The value of `PGOPTIONS`.
    pub(super) settings: &'a str,
}

impl Restore<'_> {
    /// Restores the archive, without what exists already or needs a superuser.
    pub(super) async fn run(&self, options: &[&str]) -> Result<(), Error> {
        self.restore(&self.choose().await?, options).await
    }

    /// Like [`Self::run`], with several jobs where the order does not matter.
    pub(super) async fn run_in_parallel(&self, options: &[&str]) -> Result<(), Error> {
        let (early, late) = split_for_jobs(&self.choose().await?);
        self.restore(&early, &[options, &["--jobs=4"]].concat()).await?;
        self.restore(&late, options).await
    }

    async fn choose(&self) -> Result<String, Error> {
        let list = Command::new("pg_restore").args(["--list", self.archive]);
        let list = run_program("the dump cannot be read", list).await?.stdout;

        let session = self.into.connect().await?;
        let schemas: Vec<String> = session.column("SELECT nspname FROM pg_namespace", &[]).await?;
        // Only a superuser could create event triggers, and it has created the extensions.
        Ok(choose_restorable(&list, &schemas, |entry| {
            let entry = entry.trim_start_matches("COMMENT - ");
            !entry.starts_with("EVENT TRIGGER ") && !entry.starts_with("EXTENSION ")
        }))
    }

    async fn restore(&self, entries: &str, options: &[&str]) -> Result<(), Error> {
        files::write("list".into(), entries)?;

        let restore = Command::new("pg_restore")
            .args(["--no-owner", "--no-acl", "--no-tablespaces", "--no-security-labels"])
            .args(["--no-publications", "--no-subscriptions", "--exit-on-error", "--use-list=list"])
            .args(options.iter().copied())
            .env("PGOPTIONS", self.settings);
        let restore = self.into.pass_to(restore, "").arg(self.archive);
        run_program("the copy cannot be loaded", restore).await.map(drop)
    }
}

impl Job<'_> {
    /// Dumps the source to [`COPY`].
    pub(super) async fn dump(&self, options: &[&str]) -> Result<(), Error> {
        files::remove_all(COPY.into())?;
        let dump = Command::new("pg_dump")
            .args([
                "--exclude-extension=pg_cron",
                "--exclude-schema=ennead_moved",
                "--encoding=UTF8",
                "--lock-wait-timeout=5min",
            ])
            .args(["--file", COPY])
            .args(options.iter().copied());
        let dump = self.source()?.pass_to(dump, &self.order.ca_path);
        run_program("the source cannot be read", dump).await.map(drop)
    }

    /// Gives the database the settings that the application had at the source.
    pub(super) async fn copy_settings(&self) -> Result<(), Error> {
        let settings = self.source_side(&self.open_source().await?).settings().await?;

        let target = self.open_target().await?;
        target.run(include_str!("../sql/apply-settings.sql")).await?;
        target
            .execute("SELECT pg_temp.apply_settings($1::json)", &[&json!(settings).to_string()])
            .await
    }

    /// Makes the application subject to the same policies as at the source.
    pub(super) async fn copy_policies(&self) -> Result<(), Error> {
        let source = self.open_source().await?;
        let rules: Vec<Value> =
            source.rows(include_str!("../sql/read-rules.sql"), &[self.app_role()]).await?;

        let target = self.open_target().await?;
        target.run("BEGIN").await?;
        target
            .run_each(include_str!("../sql/apply-rules.sql"), &[&json!(rules).to_string()])
            .await?;
        target.run("COMMIT").await
    }

    pub(super) async fn fill_views(&self) -> Result<(), Error> {
        self.list(&rows::fill_views(&self.open_target().await?).await?);
        Ok(())
    }
}
