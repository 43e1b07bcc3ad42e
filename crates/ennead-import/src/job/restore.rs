//! Copies with `pg_dump` and `pg_restore`, and what they leave out: settings, policies' roles, and
//! the rows of materialized views.

use ennead_database::{Error, sql};
use ennead_host::{Command, files};
use serde_json::{Value, json};

use super::{Job, run_program};
use crate::Source;
use crate::dump::archive::choose;
use crate::rows::{Kind, relations};

/// The archive that the job writes.
pub(super) const COPY: &str = "copy";

/// The entries that only a superuser could restore, or that are filled later.
const LEFT_OUT: [&str; 5] = [
    "EXTENSION ",
    "COMMENT - EXTENSION ",
    "EVENT TRIGGER ",
    "COMMENT - EVENT TRIGGER ",
    "MATERIALIZED VIEW DATA ",
];

/// The entries of `pg_cron`. Without it, these names are a user's own.
const OF_CRON: [&str; 6] = [
    "TABLE DATA cron job ",
    "TABLE DATA cron job_run_details ",
    "SEQUENCE SET cron jobid_seq ",
    "SEQUENCE SET cron runid_seq ",
    "POLICY cron job ",
    "POLICY cron job_run_details ",
];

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
        let list = Command::new("pg_restore").args(["--list", self.archive]);
        let list = run_program("the dump cannot be read", list).await?.stdout;

        let session = self.into.connect().await?;
        let mut left_out = Vec::from(LEFT_OUT.map(str::to_owned));
        for schema in session.column::<String>("SELECT nspname FROM pg_namespace", &[]).await? {
            left_out.extend([format!("SCHEMA - {schema} "), format!("COMMENT - SCHEMA {schema} ")]);
        }
        if !choose(&list, |entry| entry.starts_with("EXTENSION - pg_cron ")).is_empty() {
            left_out.extend(OF_CRON.map(str::to_owned));
        }
        let chosen = choose(&list, |entry| !left_out.iter().any(|start| entry.starts_with(start)));
        files::write("list".into(), chosen)?;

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
            ])
            .args(["--file", COPY])
            .args(options.iter().copied());
        let dump = self.source()?.pass_to(dump, &self.order.ca_path);
        run_program("the source cannot be read", dump).await.map(drop)
    }

    /// Gives the database the settings that the application had at the source.
    pub(super) async fn copy_settings(&self) -> Result<(), Error> {
        let settings = self.there(&self.open_source().await?).settings().await?;

        let target = self.open_target().await?;
        target.run(include_str!("../sql/apply-settings.sql")).await?;
        target
            .execute("SELECT pg_temp.apply_settings($1::json)", &[&json!(settings).to_string()])
            .await
    }

    /// Makes the policies apply to the application that applied to it at the source.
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
        let target = self.open_target().await?;
        target.run("SET client_min_messages = error; ANALYZE").await?;
        let views = relations(&target).await?;

        // With the application's settings. `row_security` stays off: a view that policies would
        // thin out is named instead.
        target.run("RESET ALL; SET row_security = off; SET statement_timeout = 0").await?;
        for view in views.iter().filter(|it| it.kind == Kind::MaterializedView && !it.is_populated)
        {
            match target.run(sql!("REFRESH MATERIALIZED VIEW {}", view.path())).await {
                Err(error) if error.code.is_some() => self.say(format!(
                    "not filled: the materialized view {view}: {error}. Repair it, then run REFRESH MATERIALIZED VIEW."
                )),
                done => done?,
            }
        }
        Ok(())
    }
}
