//! Applies the migrations of a Supabase project, with the rights of the database's owner.

mod failure;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::postgres::{SOCKET_DIRECTORY, log_in};
use ennead_components::supabase::DATABASE;
use ennead_database::Identifier;
use ennead_host::{Command, files};
use ennead_model::{App, NodeName};
use tokio_util::sync::CancellationToken;

use super::database::{owner, primary};
use super::supabase::{database, run_as_owner, uses_database};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;
use crate::ui;

const MIGRATION_MAX: Duration = Duration::from_mins(30);

/// A file in the project's `migrations`.
#[derive(Debug)]
struct Migration {
    /// `VERSION_NAME.sql`.
    file: String,
    text: String,
}

/// A project's migrations, by version.
#[derive(Debug, Default)]
pub(crate) struct Migrations(BTreeMap<String, Migration>);

impl Migrations {
    /// Reads the migrations that a deploy of these applications applies: none, unless one of them uses Supabase's database.
    pub(crate) fn for_deploy(session: &Session, apps: &[&App]) -> Result<Self, CommandError> {
        match &session.spec().fleet.supabase_project {
            Some(project) if apps.iter().any(|app| uses_database(app)) => {
                Self::read(session.spec_path().parent().unwrap_or(".".into()), project)
            }
            _ => Ok(Self::default()),
        }
    }

    fn read(beside_spec: &Utf8Path, project: &str) -> Result<Self, CommandError> {
        let mut migrations = BTreeMap::new();
        let folder = Utf8Path::new(project).join("migrations");
        if !beside_spec.join(&folder).is_dir() {
            return Ok(Self(migrations));
        }
        for file in files::list(&beside_spec.join(&folder)).or_exit(Exit::Usage)? {
            let Some(version) = version(&file).map(str::to_owned) else {
                if Utf8Path::new(&file).extension() == Some("sql") {
                    ui::say(format!(
                        "{folder}: {file:?} is skipped: its name is not TIME_NAME.sql"
                    ));
                }
                continue;
            };
            let path = folder.join(&file);
            let refuse = |why: String| CommandError::usage(format!("{path} {why}"));
            // The spec may name any folder, but the project's author makes the links.
            let mut parts = path.ancestors().filter(|part| !part.as_str().is_empty());
            if let Some(link) = parts.find(|part| beside_spec.join(part).is_symlink()) {
                return Err(refuse(format!("is behind the link {link}"))
                    .hint("put the file itself there, or name the real folder in `project`"));
            }
            let text = files::read_text(&beside_spec.join(&path)).or_exit(Exit::Usage)?;
            let migration = Migration { file, text: text.unwrap_or_default() };
            if let Some(other) = migrations.insert(version, migration) {
                return Err(refuse(format!("has the same version as {}", other.file))
                    .hint("change the time in the name of the one that is not applied yet"));
            }
        }
        Ok(Self(migrations))
    }

    /// Applies those that the database lacks, in the order of their versions.
    pub(crate) async fn apply(
        &self,
        session: &Session,
        cancel: &CancellationToken,
    ) -> Result<(), CommandError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let primary = primary(session).await?;
        let role = owner(session, &primary, &database()).await?;
        let history = run_as_owner(session, &primary, &role, include_str!("history.sql")).await?;
        let applied: BTreeSet<&str> = history.lines().collect();
        let unknown = applied.iter().filter(|version| !self.0.contains_key(**version)).count();
        if unknown > 0 {
            ui::say(format!(
                "supabase: migrations in the database, but not in the project: {unknown}"
            ));
        }
        let missing = self.0.iter().filter(|(version, _)| !applied.contains(version.as_str()));
        for (_, migration) in missing {
            if cancel.is_cancelled() {
                return Err(CommandError::failed(format!("stopped before {}", migration.file))
                    .hint("run the same command again to continue"));
            }
            migration.apply(session, &primary, &role).await?;
        }
        Ok(())
    }
}

impl Migration {
    async fn apply(
        &self,
        session: &Session,
        primary: &NodeName,
        role: &Identifier,
    ) -> Result<(), CommandError> {
        let applying = format!("supabase: applying {}", self.file);
        say_with_time(&applying);
        let script = Command::new("bash")
            .args(["-c", include_str!("migrate.sh"), "bash", &self.file])
            .arg(self.text.len().to_string())
            .args(["--host", SOCKET_DIRECTORY, "--dbname", DATABASE]);
        let script = log_in(script, Some(role)).stdin(&self.text).deadline(MIGRATION_MAX);
        let ran = tell_while(&applying, session.pool().run(primary, &script)).await;
        let output =
            ran.or_exit(Exit::ApplyFailed).map_err(|it| it.hint(failure::PARTLY_APPLIED))?;
        if output.success() { Ok(()) } else { Err(failure::explain(self, &output)) }
    }
}

/// Returns the version in a file's name; `None` if Supabase's CLI would skip the file.
fn version(file: &str) -> Option<&str> {
    let (version, _) = file.strip_suffix(".sql")?.split_once('_')?;
    let is_number = !version.is_empty() && version.bytes().all(|digit| digit.is_ascii_digit());
    (is_number && !file.contains(char::is_control)).then_some(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_project_has_each_version_once_and_no_links() {
        let folder = ennead_host::MemoryFolder::make().unwrap();
        let migrations = folder.path().join("supabase/migrations");
        files::make_directory(&migrations).unwrap();
        for name in ["20_b.sql", "10_a_b.sql", "notes.sql", "30_c.txt"] {
            files::write(&migrations.join(name), "SELECT").unwrap();
        }
        let read = || Migrations::read(folder.path(), "supabase").map_err(|error| error.message);
        assert_eq!(read().unwrap().0.into_keys().collect::<Vec<_>>(), ["10", "20"]);
        files::write(&migrations.join("20_c.sql"), "").unwrap();
        assert!(read().unwrap_err().contains("has the same version as 20_"));
        files::remove(&migrations.join("20_c.sql")).unwrap();
        std::os::unix::fs::symlink("/etc/passwd", migrations.join("40_d.sql")).unwrap();
        assert!(read().unwrap_err().contains("behind the link"));
    }
}
