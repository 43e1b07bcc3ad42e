//! Converts a Compose project or a Procfile into tables for a spec, once, and says what it leaves
//! out. Also reads `.env` files.

mod compose;
mod env_file;
mod table;

use camino::{Utf8Component, Utf8Path, Utf8PathBuf};
pub use compose::compose;
use ennead_model::App;
pub use env_file::{Assignment, read_env};
use table::Table;

/// What is imported. Paths are relative to the directory of its first file.
pub struct Project<'a> {
    /// The prefix of all its names: a [`slug`] that the operator chose, never one from its files.
    pub name: &'a str,
    /// The directory of its first file, as the spec refers to it.
    pub dir: &'a Utf8Path,
    /// Returns the text of a file, or why it cannot be read; `None` if it is not in the project.
    pub read: &'a dyn Fn(&str) -> Result<Option<String>, String>,
    /// Returns whether a path is in the project.
    pub contains: &'a dyn Fn(&str) -> bool,
    /// The text of the spec that the tables are for, and its table `apps`.
    pub spec: &'a str,
    pub apps: toml::Table,
}

#[derive(Debug, Default)]
pub struct Imported {
    /// TOML.
    pub tables: String,
    /// What was left out or guessed, and what to do about it.
    pub notes: Vec<String>,
    /// The number of questions in `undecided`.
    pub undecided: usize,
}

impl Imported {
    /// Adds tables by their names. What several of them have in common is said once.
    fn add(&mut self, mut tables: Vec<(String, Table)>) {
        while !tables.is_empty() {
            let (name, mut table) = tables.remove(0);
            for question in &mut table.undecided {
                let others = take(&mut tables, question, |other| &mut other.undecided);
                if !others.is_empty() {
                    *question = format!("{question} (also for {})", others.join(", "));
                }
            }
            for note in &table.notes {
                let mut names = take(&mut tables, note, |other| &mut other.notes);
                names.insert(0, name.clone());
                self.notes.push(format!("{}: {note}", names.join(", ")));
            }

            self.undecided += table.undecided.len();
            self.tables += &table.render(&name);
        }
    }
}

/// Removes a sentence from a list of each table, and returns the names of those that had it.
fn take(
    tables: &mut [(String, Table)],
    sentence: &str,
    list: fn(&mut Table) -> &mut Vec<String>,
) -> Vec<String> {
    let mut names = Vec::new();
    for (name, table) in tables {
        if let Some(at) = list(table).iter().position(|other| other == sentence) {
            list(table).remove(at);
            names.push(name.clone());
        }
    }
    names
}

impl Project<'_> {
    /// Returns the text of a file that is searched for hints, and may be of any kind.
    fn text(&self, path: &str) -> Option<String> {
        (self.read)(path).ok()?
    }

    /// Returns a path as the spec refers to it.
    fn source(&self, path: &str) -> String {
        joined(self.dir, path).into_string()
    }

    /// Returns a name that starts with the project's.
    fn prefixed(&self, name: &str) -> String {
        let name = slug(name);
        if name == self.name || name.starts_with(&format!("{}-", self.name)) {
            name
        } else {
            slug(&format!("{}-{name}", self.name))
        }
    }

    /// Adds a question if an application of the spec already has this name in its `database`,
    /// `cache` or `volumes`.
    fn refuse_taken(&self, key: &str, name: &str, table: &mut Table) {
        let mut apps = self.apps.iter();
        let is_taken = apps.any(|(app, keys)| match keys.get(key) {
            Some(toml::Value::Boolean(true)) => app == name,
            value => value.is_some_and(|it| it.as_str() == Some(name) || it.get(name).is_some()),
        });

        if is_taken {
            table.ask(format!(
                "the spec has {name} in `{key}` already: rename it, unless both are to share it"
            ));
        }
    }
}

/// Joins paths, and resolves `.` and `..`. A path that starts with `~` or a variable stays as it
/// is.
fn joined(dir: &Utf8Path, path: &str) -> Utf8PathBuf {
    if path.starts_with(['~', '$']) {
        return path.into();
    }

    let mut resolved = Utf8PathBuf::new();
    for part in dir.join(path).components() {
        match part {
            Utf8Component::CurDir => {}
            Utf8Component::ParentDir if resolved.file_name().is_some() => {
                resolved = resolved.with_file_name("");
            }
            part => resolved.push(part),
        }
    }

    if resolved == "" { ".".into() } else { resolved.components().collect() }
}

/// Returns the table `apps` of a spec's text; empty if it cannot be read.
pub fn apps_of(spec: &str) -> toml::Table {
    let spec: toml::Table = spec.parse().unwrap_or_default();
    spec.get("apps").and_then(toml::Value::as_table).cloned().unwrap_or_default()
}

/// Returns a name that an application or a secret can have.
pub fn slug(name: &str) -> String {
    name.to_ascii_lowercase()
        .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
        .trim_matches('-')
        .to_owned()
}

/// Returns the secret in an application's `environment` that is named after a variable, with or
/// without the prefix that the application's own name has.
pub fn shared_secret(app: &App, variable: &str) -> Option<String> {
    let (name, variable) = (format!("{}-", app.name), slug(variable));
    let prefixes = name.match_indices('-').map(|(at, _)| &name[..=at]);
    prefixes.chain([""]).map(|prefix| format!("{prefix}{variable}")).find(|secret| {
        app.environment.values().any(|value| value.contains(&format!("@{{secret:{secret}}}")))
    })
}

/// Converts a Procfile. `public` is the host or path of `web`. The error is a sentence.
pub fn procfile(
    text: &str,
    public: Option<&str>,
    project: &Project<'_>,
) -> Result<Imported, String> {
    let mut processes = Vec::new();
    let lines = text.lines().flat_map(|line| line.split('\r')).map(str::trim).enumerate();
    for (at, line) in lines.filter(|(_, it)| !it.is_empty() && !it.starts_with('#')) {
        let is_name = |name: &str| !slug(name).is_empty() && !name.trim().contains([' ', '\t']);
        let pair = line.split_once(':').filter(|(name, it)| is_name(name) && !it.trim().is_empty());
        let (name, command) = pair.ok_or(format!("line {} is not NAME: COMMAND", at + 1))?;
        if processes.iter().any(|(other, _)| *other == slug(name)) {
            return Err(format!("line {} repeats the name {}: rename one", at + 1, slug(name)));
        }
        processes.push((slug(name), command.trim()));
    }

    let release = processes.iter().position(|(name, _)| *name == "release");
    let release = release.map(|at| processes.remove(at).1);
    if processes.is_empty() {
        return Err("no process keeps running, and `release` needs one: \
                    add one, or write that command into `migrate` of an application"
            .to_owned());
    }

    // Only one application gets `release`, or a deploy would run it once for each.
    let main = processes.iter().position(|(name, _)| *name == "web").unwrap_or(0);
    let mut imported = Imported::default();
    for (at, (name, command)) in processes.into_iter().enumerate() {
        let app = project.prefixed(&name);
        let mut table = Table::default();
        table.set("source", project.source("."));
        table.set("command", command);
        if name == "web" {
            table.set("port", 8000);
            match public {
                Some(path) if path.starts_with('/') => table.set("path", path),
                Some(host) => table.set("host", host),
                None => table.ask("it is private here: to publish it, set `host` or `path`"),
            }
        } else {
            table.set("replicas", 1);
        }
        if let Some(release) = release.filter(|_| at == main) {
            table.set("migrate", release);
            imported.notes.push(format!(
                "`release` becomes `migrate` of {app}, and runs only when that is deployed"
            ));
        }
        imported.add(vec![(app, table)]);
    }

    if !(project.contains)("Dockerfile") {
        imported.notes.push("write a Dockerfile: ennead has no buildpacks".to_owned());
    }
    let note = "a Procfile names no add-ons or variables: add `database = \"NAME\"`, `cache = true` and `secrets = [...]` as needed";
    imported.notes.push(note.to_owned());
    Ok(imported)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shop() -> Project<'static> {
        Project {
            name: "shop",
            dir: Utf8Path::new("."),
            read: &|_| Ok(None),
            contains: &|_| true,
            spec: "",
            apps: toml::Table::new(),
        }
    }

    #[test]
    fn a_release_without_a_process_is_refused() {
        let project = shop();
        let refusal = procfile("release: ./migrate\n", None, &project).unwrap_err();
        assert!(refusal.contains("`migrate`"), "{refusal}");

        let imported = procfile("release: ./migrate\nworker: ./work\n", None, &project).unwrap();
        assert!(imported.tables.contains("migrate = \"./migrate\""), "{}", imported.tables);
    }

    #[test]
    fn web_gets_the_release_wherever_its_line_is() {
        let project = shop();
        let text = "worker: ./work\nrelease: ./migrate\nweb: ./serve\n";
        let Imported { tables, notes, .. } = procfile(text, None, &project).unwrap();
        let (worker, web) = tables.split_once("[apps.shop-web]").unwrap();
        assert!(web.contains("migrate = ") && !worker.contains("migrate = "), "{tables}");
        assert!(notes.iter().any(|it| it.contains("`migrate` of shop-web")), "{notes:?}");
    }
}
