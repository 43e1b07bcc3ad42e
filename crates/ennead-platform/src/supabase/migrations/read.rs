//! Reads a project's migrations and its baseline.

use camino::Utf8Path;
use ennead_host::{files, input};
use ennead_model::Finding;
use ennead_spec::Spec;

use super::{Migration, Migrations, PROJECT_KEY, baseline, version};

impl Migrations {
    /// Reads the migrations of the spec at `spec_path`. Only `check` and `deploy` call this, so
    /// that a mistake in a project never keeps an operator from repairing the platform.
    pub fn of(spec: &Spec, spec_path: &Utf8Path) -> Result<Self, Finding> {
        let dump = spec.supabase_baseline.as_deref().map(Utf8Path::new);
        match &spec.fleet.supabase_project {
            Some(project) => {
                Self::read(spec_path.parent().unwrap_or(".".into()), Utf8Path::new(project), dump)
            }
            None if dump.is_some() => Err(baseline::error("a baseline needs a project".to_owned())
                .hint("add project = \"supabase\" to [supabase]")),
            None => Ok(Self::default()),
        }
    }

    /// Like [`Self::of`]. `project` and the baseline's `dump` are relative to `beside_spec`.
    pub fn read(
        beside_spec: &Utf8Path,
        project: &Utf8Path,
        dump: Option<&Utf8Path>,
    ) -> Result<Self, Finding> {
        let directory = project.join("migrations");
        let names = if beside_spec.join(&directory).is_dir() {
            files::list(&beside_spec.join(&directory)).map_err(|it| refuse(it.to_string()))?
        } else {
            Vec::new()
        };

        let mut all = Self::default();
        for file in names {
            if version(&file).is_some() {
                all.files.push(read_file(beside_spec, &directory.join(file))?);
            } else if Utf8Path::new(&file)
                .extension()
                .is_some_and(|it| it.eq_ignore_ascii_case("sql"))
            {
                all.skipped.push(file);
            }
        }
        all.files.sort_by(|a, b| (a.version(), &a.file).cmp(&(b.version(), &b.file)));
        if let Some(path) = dump {
            all.read_baseline(beside_spec, path)?;
        }

        // Twins among the replaced files may be why the history does not replay.
        let later = &all.files[all.replaced().len()..];
        if let Some([first, second]) =
            later.windows(2).find(|it| it[0].version() == it[1].version())
        {
            let path = directory.join(&second.file);
            return Err(refuse(format!("{path} has the same version as {}", first.file))
                .hint("change the time in the name of the one that is not applied yet"));
        }
        Ok(all)
    }

    fn read_baseline(&mut self, beside_spec: &Utf8Path, path: &Utf8Path) -> Result<(), Finding> {
        if path.file_name().and_then(version).is_none() {
            return Err(baseline::error(format!("{path} has no version in its name")).hint(
                "name it VERSION_baseline.sql, with the version of the last migration that it contains",
            ));
        }

        let mut dump = read_file(beside_spec, path)?;
        // A dump that has failed leaves an empty file.
        if dump.text.trim().is_empty() {
            return Err(baseline::error(format!("{path} is missing or empty"))
                .hint(format!("beside the spec, run `supabase db dump --file {path}`")));
        }

        // It may be among the migrations.
        self.files.retain(|migration| migration.file != dump.file);
        let older = self.files.iter().filter(|migration| migration.version() <= dump.version());
        dump.replaces = older.map(|migration| migration.file.clone()).collect();
        self.baseline = Some(dump);
        Ok(())
    }
}

fn read_file(beside_spec: &Utf8Path, path: &Utf8Path) -> Result<Migration, Finding> {
    // The operator may name any directory in the spec, but links come from the project's author.
    if let Some(link) = files::first_link(beside_spec, path) {
        return Err(refuse(format!("{path} is behind the link {link}"))
            .hint("put the file itself there, or name the real directory in `project`"));
    }

    let text = input::file(&beside_spec.join(path), input::SQL_MAX);
    let text = text.map_err(|it| refuse(it.to_string()))?;
    let file = path.file_name().unwrap_or_default().to_owned();
    Ok(Migration { file, text: text.unwrap_or_default(), replaces: Vec::new() })
}

fn refuse(message: String) -> Finding {
    Finding::error("supabase-migrations", PROJECT_KEY, message)
}

#[cfg(test)]
mod tests {
    use ennead_host::PrivateDirectory;

    use super::*;

    fn project(names: &[&str]) -> PrivateDirectory {
        let root = PrivateDirectory::create().unwrap();
        let migrations = root.path().join("supabase/migrations");
        files::make_directory(&migrations).unwrap();
        for name in names {
            files::write(&migrations.join(name), "SELECT").unwrap();
        }
        root
    }

    fn pending(
        root: &PrivateDirectory,
        dump: Option<&str>,
        applied: &str,
    ) -> Result<String, String> {
        let all = Migrations::read(root.path(), "supabase".into(), dump.map(Utf8Path::new));
        let all = all.map_err(|it| it.message)?;
        let pending =
            all.pending(&applied.split_whitespace().collect()).map_err(|it| it.message)?;
        Ok(pending.iter().map(|it| it.file.as_str()).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn a_project_has_each_version_once_and_no_links() {
        let root = project(&["20_b.sql", "10_a_b.sql", "notes.sql", "30_c.txt"]);
        let migrations = root.path().join("supabase/migrations");
        let read = || pending(&root, None, "");
        assert_eq!(read().unwrap(), "10_a_b.sql 20_b.sql");

        files::write(&migrations.join("20_c.sql"), "").unwrap();
        assert!(read().unwrap_err().contains("has the same version as 20_"));

        files::remove(&migrations.join("20_c.sql")).unwrap();
        std::os::unix::fs::symlink("/etc/passwd", migrations.join("40_d.sql")).unwrap();
        assert!(read().unwrap_err().contains("behind the link"));
    }

    #[test]
    fn a_baseline_runs_only_in_an_empty_database() {
        let root = project(&["10_a.sql", "10_twin.sql", "20_b.sql", "25_dump.sql", "30_c.sql"]);
        let after = |applied| pending(&root, Some("supabase/migrations/25_dump.sql"), applied);

        assert_eq!(after("").unwrap(), "25_dump.sql 30_c.sql");
        assert_eq!(after("10 20 25").unwrap(), "30_c.sql");
        assert_eq!(after("10 20").unwrap(), "30_c.sql");
        // A branch with an older file was merged after the first deploy.
        assert_eq!(after("10 25 30").unwrap(), "20_b.sql");
        assert!(after("10").unwrap_err().contains("needs an empty database"));
        assert!(pending(&root, Some("20_typo.sql"), "").unwrap_err().contains("missing or empty"));
    }
}
