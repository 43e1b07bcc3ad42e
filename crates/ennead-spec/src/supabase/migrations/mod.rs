//! The migrations of a project: what they need, and what runs in their place.

mod adapt;
mod extensions;
mod needs;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use ennead_components::postgres::extensions::for_supabase;
use ennead_components::supabase::STORAGE;
use ennead_host::files;
use ennead_model::{Finding, Fleet};

pub use self::extensions::ExtensionStep;
use self::needs::Need;
use super::PROJECT_KEY;
use crate::Spec;

/// A file in the project's `migrations`.
#[derive(Debug)]
pub struct Migration {
    /// `VERSION_NAME.sql`.
    pub file: String,
    pub text: String,
}

/// A project's migrations.
#[derive(Debug, Default)]
pub struct Migrations {
    pub by_version: BTreeMap<String, Migration>,
    /// Files of SQL whose names lack a version. Supabase's CLI skips them too.
    skipped: Vec<String>,
}

impl Migration {
    /// Returns the text to run as the database's owner. Its lines are those of the file.
    pub fn adapted(&self) -> String {
        let made = self.extension_steps().into_iter().filter_map(ExtensionStep::schema);
        adapt::adapt(&self.text, &made.collect::<Vec<_>>())
    }

    /// Returns what the superuser must do before it runs, in order.
    pub fn extension_steps(&self) -> Vec<ExtensionStep> {
        extensions::steps(&self.text)
    }

    /// Returns the extensions that it drops, and then cannot create again.
    pub fn recreated_extensions(&self) -> BTreeSet<String> {
        extensions::recreated(&self.text)
    }
}

impl Migrations {
    /// Reads the migrations of the spec at `spec_path`. Only `check` and `deploy` call this, so
    /// that a mistake in a project never keeps an operator from repairing the platform.
    pub fn of(fleet: &Fleet, spec_path: &Utf8Path) -> Result<Self, Finding> {
        let Some(project) = &fleet.supabase_project else { return Ok(Self::default()) };
        Self::read(spec_path.parent().unwrap_or(".".into()), Utf8Path::new(project))
    }

    fn read(beside_spec: &Utf8Path, project: &Utf8Path) -> Result<Self, Finding> {
        let directory = project.join("migrations");
        let refuse = |message: String| Finding::error("supabase-migrations", PROJECT_KEY, message);
        let mut migrations = Self::default();
        if !beside_spec.join(&directory).is_dir() {
            return Ok(migrations);
        }

        for file in
            files::list(&beside_spec.join(&directory)).map_err(|it| refuse(it.to_string()))?
        {
            let Some(version) = version(&file).map(str::to_owned) else {
                let is_sql = Utf8Path::new(&file).extension() == Some("sql");
                migrations.skipped.extend(is_sql.then_some(file));
                continue;
            };

            // The operator may name any directory in the spec, but links come from the project's
            // author.
            let path = directory.join(&file);
            if let Some(link) = files::first_link(beside_spec, &path) {
                return Err(refuse(format!("{path} is behind the link {link}"))
                    .hint("put the file itself there, or name the real directory in `project`"));
            }

            let text =
                files::read_text(&beside_spec.join(&path)).map_err(|it| refuse(it.to_string()))?;
            let migration = Migration { file, text: text.unwrap_or_default() };
            if let Some(other) = migrations.by_version.insert(version, migration) {
                return Err(refuse(format!("{path} has the same version as {}", other.file))
                    .hint("change the time in the name of the one that is not applied yet"));
            }
        }
        Ok(migrations)
    }

    /// Returns findings for what these migrations need and the platform lacks. An error is certain
    /// to stop a migration.
    pub fn findings(&self, spec: &Spec, migrations: &[&Migration]) -> Vec<Finding> {
        let mut unmet = BTreeMap::<Need, (Vec<&str>, bool)>::new();
        for migration in migrations {
            for (need, is_certain) in needs::of(&migration.text) {
                let (files, fails) = unmet.entry(need).or_default();
                files.push(&migration.file);
                *fails |= is_certain;
            }
        }

        let allowed = for_supabase(&spec.context());
        unmet.retain(|need, _| match need {
            Need::Package(name) => !allowed.contains(name.as_str()),
            Need::Storage => !spec.fleet.apps.contains_key(STORAGE),
            _ => true,
        });

        let mut findings = Vec::new();
        for (need, (files, fails)) in unmet {
            let ((what, hint), first) = (need.explain(), files[0]);
            let more = if files.len() > 1 {
                format!(" ({} files in all)", files.len())
            } else {
                String::new()
            };
            let finding = if fails { Finding::error } else { Finding::warning };
            findings.push(
                finding("supabase-needs", PROJECT_KEY, format!("{first} {what}{more}")).hint(hint),
            );
        }

        findings.extend(self.skipped.iter().map(|file| {
            let message = format!("the migration {file:?} is skipped");
            Finding::warning("supabase-skipped", PROJECT_KEY, message).hint("name it TIME_NAME.sql")
        }));
        findings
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
        let root = ennead_host::PrivateDirectory::create().unwrap();
        let migrations = root.path().join("supabase/migrations");
        files::make_directory(&migrations).unwrap();
        for name in ["20_b.sql", "10_a_b.sql", "notes.sql", "30_c.txt"] {
            files::write(&migrations.join(name), "SELECT").unwrap();
        }

        let read = || Migrations::read(root.path(), "supabase".into()).map_err(|it| it.message);
        assert_eq!(read().unwrap().by_version.into_keys().collect::<Vec<_>>(), ["10", "20"]);

        files::write(&migrations.join("20_c.sql"), "").unwrap();
        assert!(read().unwrap_err().contains("has the same version as 20_"));

        files::remove(&migrations.join("20_c.sql")).unwrap();
        std::os::unix::fs::symlink("/etc/passwd", migrations.join("40_d.sql")).unwrap();
        assert!(read().unwrap_err().contains("behind the link"));
    }
}
