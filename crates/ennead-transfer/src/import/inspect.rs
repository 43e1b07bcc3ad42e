//! Finds what a source needs, and what would make its import fail. Changes nothing.

use ennead_database::superuser::allow_app_settings;
use ennead_database::{Connection, Error, Generated, Identifier, Locale, Text, sql};
use ennead_host::files;
use serde::Deserialize;
use serde_json::json;
use tokio_postgres::error::SqlState;

use super::restore::Restore;
use super::{Job, scratch};
use crate::compare::RESULT_SETTINGS;
use crate::dump::{self, Outline};
use crate::rows::{Kind, relations};
use crate::{Facts, OPEN_SOURCE};

const OUTLINE: &str = "outline.json";
/// The database and the owner of a rehearsal.
const REHEARSAL: &str = "ennead-rehearsal";

const DUMP_NOTE: &str = "A dump lacks the settings of its server, such as TimeZone and lc_numeric, and what \
    `ALTER ROLE ... SET` has set for all databases. Here, the time zone is UTC, and numbers and dates have no locale. \
    Compare `SHOW ALL` on both sides, and use `ALTER DATABASE ... SET`; or import from a URL, which does that.";

pub(super) async fn skim() -> Result<Facts, Error> {
    let outline = dump::skim().await?;
    files::write(OUTLINE.into(), serde_json::to_vec(&outline)?)?;

    Ok(Facts { bytes: dump_bytes()?, notes: vec![Text::lossy(DUMP_NOTE)], ..outline.facts()? })
}

fn dump_bytes() -> Result<u64, Error> {
    Ok(files::facts(dump::FILE.into())?.map_or(0, |file| file.len))
}

impl Job<'_> {
    pub(super) async fn inspect(
        &self,
        for_following: bool,
        rehearse: bool,
    ) -> Result<Facts, Error> {
        if self.order.source.is_none() {
            return self.inspect_dump(rehearse).await;
        }

        let source = self.open_source().await?;
        let parameters = [&*json!(RESULT_SETTINGS).to_string(), self.app_role()];
        let server = source.value(include_str!("../sql/inspect-server.sql"), &parameters).await?;
        let Facts { bytes, version, order, notes, no_follow, .. } = server;
        let mut facts =
            Facts { bytes, version, order, no_follow, ..self.inspect_contents(&source).await? };
        facts.notes.extend(notes);
        if !facts.no_import.is_empty() {
            return Ok(facts);
        }

        let encoding: String =
            source.value("SELECT current_setting('server_encoding')", &[]).await?;
        if !["UTF8", "LATIN1"].contains(&encoding.as_str()) {
            facts.no_import.extend(bad_bytes(&source).await?);
        }

        if for_following {
            facts.no_follow.extend(probe(&source).await?);
        }

        if rehearse {
            scratch::create(None).await?;
            scratch::until_done(self.rehearse(&mut facts)).await?;
        }
        Ok(facts)
    }

    async fn inspect_dump(&self, rehearse: bool) -> Result<Facts, Error> {
        let outline: Outline =
            serde_json::from_slice(&files::read(OUTLINE.into())?.unwrap_or_default())?;
        let order = outline.facts()?.order;
        scratch::create_for(&outline, rehearse || outline.has_any_bytes).await?;

        scratch::until_done(async {
            scratch::load(&outline, &order.clone().unwrap_or_default(), self.app_role()).await?;
            let source = self.open_source().await?;
            let mut facts = Facts { order, ..self.inspect_contents(&source).await? };

            // Without its rows, the size of the archive is all that is known.
            facts.bytes = if scratch::contents()?.has_rows {
                source.value("SELECT pg_database_size(current_database())", &[]).await?
            } else {
                dump_bytes()?
            };

            if outline.has_any_bytes {
                facts.no_import.extend(bad_bytes(&source).await?);
            }
            if rehearse && facts.no_import.is_empty() {
                self.rehearse(&mut facts).await?;
            }
            Ok(facts)
        })
        .await
    }

    async fn inspect_contents(&self, source: &Connection) -> Result<Facts, Error> {
        let mut facts: Facts =
            source.value(include_str!("../sql/inspect.sql"), &[self.app_role()]).await?;

        if source.finds("SELECT FROM pg_namespace WHERE nspname = 'ennead_moved'", &[]).await? {
            facts.no_import.push(Text::lossy(format!(
                "an earlier import has closed the source; {OPEN_SOURCE}"
            )));
        }

        let relations = relations(source).await?;
        if relations.iter().all(|it| it.kind == Kind::Sequence || it.of_users.is_some()) {
            let problem = "the source has no tables: is it the right database?";
            facts.no_import.push(Text::lossy(problem));
        }

        for setting in self.source_side(source).settings().await? {
            if ["lc_monetary", "lc_numeric", "lc_time"].contains(&setting.name.as_str()) {
                facts.locales.insert(Locale::new(setting.value)?);
            }
        }
        Ok(facts)
    }

    /// Restores the schema in the scratch instance, as an owner without privileges.
    async fn rehearse(&self, facts: &mut Facts) -> Result<(), Error> {
        let owner = Identifier::new(REHEARSAL)?;
        let superuser = scratch::login("template1", "postgres")?.connect().await?;
        let roles = facts.roles.iter().chain([&owner]).map(Identifier::as_str);
        scratch::create_roles(&superuser, roles).await?;

        superuser.run(sql!("CREATE DATABASE {0} OWNER {0} TEMPLATE template0", owner)).await?;
        allow_app_settings(&superuser, &facts.settings, &owner).await?;

        let superuser = scratch::login(REHEARSAL, "postgres")?.connect().await?;
        for extension in facts.extensions.iter().filter(|it| it.name.as_str() != "pg_cron") {
            let name = extension.name.as_str();
            let query = "SELECT FROM pg_available_extensions WHERE name = $1";
            // The caller reports extensions that are not allowed. They are not tried here, because
            // some open connections.
            if !self.order.extensions.contains(name) || !superuser.finds(query, &[name]).await? {
                return Ok(());
            }
            extension.create_in_new(&superuser, &owner).await?;
        }

        let rehearsal = async {
            self.dump(&["--format=custom", "--schema-only"]).await?;
            let into = &scratch::login(REHEARSAL, REHEARSAL)?;
            Restore { archive: super::restore::COPY, into, settings: "" }.run(&[]).await
        };
        facts.no_import.extend(rehearsal.await.err().map(|error| error.message));
        Ok(())
    }
}

/// Names the first table with text that cannot be converted to UTF-8.
async fn bad_bytes(source: &Connection) -> Result<Option<Text>, Error> {
    let codes = [SqlState::CHARACTER_NOT_IN_REPERTOIRE, SqlState::UNTRANSLATABLE_CHARACTER];
    for table in relations(source).await?.iter().filter(|it| it.kind == Kind::Table) {
        match table.summary(source).await {
            Err(error) if error.code.as_ref().is_some_and(|code| codes.contains(code)) => {
                return Ok(Some(Text::lossy(format!("{error}; repair that text in the source"))));
            }
            summary => summary?,
        };
    }
    Ok(None)
}

/// Returns why logical replication would fail on the source's rows.
async fn probe(source: &Connection) -> Result<Vec<Text>, Error> {
    #[derive(Deserialize)]
    struct Probe {
        query: Generated,
        problem: String,
    }

    let mut problems = Vec::new();
    for Probe { query, problem } in source.rows(include_str!("../sql/probes.sql"), &[]).await? {
        // Not in EXISTS, where PostgreSQL would leave out a DISTINCT.
        let found =
            source.optional::<bool>(sql!("SELECT true FROM ({}) probe LIMIT 1", query), &[]);
        let applies = match found.await {
            Err(error) if error.code == Some(SqlState::UNDEFINED_FUNCTION) => true,
            found => found?.is_some(),
        };
        problems.extend(applies.then(|| Text::lossy(problem)));
    }
    Ok(problems)
}
