//! Converts other descriptions of applications into tables for a spec, once. Says what it leaves out.

mod compose;
mod env_file;
mod service;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use camino::Utf8Path;
pub use compose::compose;
pub use env_file::read_env;
use toml::Value;

/// The place of the file to import.
pub struct Project<'a> {
    /// The name of its folder.
    pub name: &'a str,
    /// That folder, as the spec refers to it.
    pub folder: &'a Utf8Path,
    /// Returns the text of a file in that folder.
    pub read: &'a dyn Fn(&str) -> Option<String>,
}

#[derive(Debug, Default)]
pub struct Imported {
    /// TOML.
    pub tables: String,
    /// What was left out or guessed, and what to do about it. Never contains a value from an `.env` file.
    pub notes: Vec<String>,
}

/// The table of an application.
#[derive(Debug, Default)]
struct Table {
    settings: Vec<(&'static str, Value)>,
    environment: BTreeMap<String, String>,
    secrets: BTreeSet<String>,
}

impl Table {
    fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        self.settings.retain(|it| it.0 != key);
        self.settings.push((key, value.into()));
    }

    fn has(&self, key: &str) -> bool {
        self.settings.iter().any(|it| it.0 == key)
    }

    fn render(mut self, name: &str) -> String {
        if !self.secrets.is_empty() {
            self.set("secrets", self.secrets.iter().cloned().collect::<Vec<_>>());
        }
        let mut text = format!("[apps.{name}]\n");
        for (key, value) in &self.settings {
            writeln!(text, "{key} = {value}").unwrap_or_default();
        }
        if !self.environment.is_empty() {
            let variables: toml::Table =
                self.environment.into_iter().map(|(key, it)| (key, it.into())).collect();
            write!(text, "\n[apps.{name}.environment]\n{variables}").unwrap_or_default();
        }
        text + "\n"
    }
}

impl Project<'_> {
    fn source(&self, context: &str) -> String {
        let path = self.folder.join(context);
        let parts: camino::Utf8PathBuf =
            path.components().filter(|it| it.as_str() != ".").collect();
        if parts == "" { ".".to_owned() } else { parts.into_string() }
    }
}

/// Returns a name that an application can have.
fn app_name(name: &str) -> String {
    name.to_ascii_lowercase()
        .replace(|it: char| !it.is_ascii_alphanumeric(), "-")
        .trim_matches('-')
        .to_owned()
}

/// Returns the name of the secret for a variable that is part of a longer value.
pub fn shared_secret(variable: &str) -> String {
    app_name(variable)
}

/// Converts a Procfile. The error is a sentence.
pub fn procfile(text: &str, project: &Project<'_>) -> Result<Imported, String> {
    let mut processes = Vec::new();
    let lines = text.lines().map(str::trim).enumerate();
    for (at, line) in lines.filter(|(_, it)| !it.is_empty() && !it.starts_with('#')) {
        let (name, command) =
            line.split_once(':').ok_or(format!("line {} is not NAME: COMMAND", at + 1))?;
        processes.push((app_name(name), command.trim()));
    }
    let release = processes.iter().position(|it| it.0 == "release");
    let mut release = release.map(|at| processes.remove(at).1);
    let mut imported = Imported::default();
    for (name, command) in processes {
        let mut table = Table::default();
        table.set("source", project.source("."));
        table.set("command", command);
        if name == "web" {
            table.set("port", 8000);
            table.set("path", "/");
        } else {
            table.set("replicas", 1);
        }
        release.take().into_iter().for_each(|it| table.set("migrate", it));
        imported.tables += &table.render(&name);
    }
    if (project.read)("Dockerfile").is_none() {
        imported.notes.push("write a Dockerfile: ennead has no buildpacks".to_owned());
    }
    let add = "a Procfile names no add-ons or variables: add `database = \"NAME\"`, `cache = true` and `secrets = [...]` as needed";
    imported.notes.push(add.to_owned());
    Ok(imported)
}
