//! The directory that Supabase's CLI made. Reads only what decides which applications a spec has.

use camino::Utf8Path;
use ennead_host::files;
use ennead_model::{Finding, Fleet};
use toml::{Table, Value};

use super::config::Settings;
use super::{PROJECT_KEY, lookup, read_leniently};
use crate::text::without_errors;

/// What was found in the directory that `[supabase] project` names. The default is an empty
/// directory.
#[derive(Debug, Default)]
pub struct Project {
    /// The content of `config.toml`, with the settings of the spec's `remote` in their places.
    pub(super) config: Table,
    /// The directories in `functions/` that have an `index.ts`.
    pub(super) functions: Vec<String>,
    /// Why the directory could not be read.
    pub(super) problem: Option<Finding>,
}

impl Project {
    /// Reads the project of a spec, given the spec's text and directory. The parser reports what
    /// went wrong.
    pub fn read(text: &str, dir: &Utf8Path) -> Self {
        let spec = read_leniently(&without_errors(text));
        let Some(name) = lookup(&spec, "supabase.project").and_then(Value::as_str) else {
            return Self::default();
        };

        let mut project = Self::read_dir(dir, name.into()).unwrap_or_else(|message| {
            let hint =
                "`project` names the directory that `supabase init` made, relative to the spec";
            let problem = Finding::error("supabase-project", PROJECT_KEY, message).hint(hint);
            Self { problem: Some(problem), ..Self::default() }
        });

        let remote = lookup(&spec, "supabase.remote").and_then(Value::as_str);
        let remote = remote.and_then(|name| project.config.get("remotes")?.get(name)?.as_table());
        if let Some(remote) = remote.cloned() {
            overlay(&mut project.config, remote);
        }
        project
    }

    /// Returns a warning for each file of the functions that needs Supabase's own runtime.
    pub fn runtime_findings(fleet: &Fleet, spec_path: &Utf8Path) -> Vec<Finding> {
        let Some(project) = &fleet.supabase_project else { return Vec::new() };
        let beside_spec = spec_path.parent().unwrap_or(".".into());
        let (mut paths, mut findings) =
            (vec![Utf8Path::new(project).join("functions")], Vec::new());

        // The build of the functions reports what cannot be read.
        while let Some(path) = paths.pop() {
            if path.ends_with("node_modules") || files::first_link(beside_spec, &path).is_some() {
                continue;
            }

            let full = beside_spec.join(&path);
            if let Ok(names) = files::list(&full) {
                paths.extend(names.iter().rev().map(|name| path.join(name)));
            }
            if matches!(path.extension(), Some("ts" | "tsx" | "js" | "jsx" | "mjs"))
                && let Ok(Some(text)) = ennead_host::input::settings(&full)
                && let Some(index) = text.lines().position(|line| line.contains("Supabase.ai."))
            {
                let place = format!("{}:{}", path.as_str().escape_debug(), index + 1);
                let message = format!("{place} uses Supabase.ai, which does not exist here");
                let hint = "the function fails there; call a model's API with `fetch` instead";
                findings
                    .push(Finding::warning("supabase-function", PROJECT_KEY, message).hint(hint));
            }
        }
        findings
    }

    /// Returns warnings about the functions and buckets in `config.toml` that will not exist.
    pub(super) fn findings(&self, settings: &Settings, has_storage: bool) -> Vec<Finding> {
        let mut findings = Vec::new();
        if !settings.missing_functions.is_empty() {
            let names = settings.missing_functions.join(", ");
            let message = format!("config.toml names functions that have no index.ts: {names}");
            let hint = "they are not deployed; remove their tables, or restore their files";
            findings.push(Finding::warning("supabase-function", PROJECT_KEY, message).hint(hint));
        }

        if !has_storage && lookup(&self.config, "storage.buckets").is_some() {
            let message = "config.toml has buckets, but storage does not run";
            let hint = "add a bucket for it to [buckets]; see docs/guide/storage.md#buckets";
            findings.push(Finding::warning("supabase-buckets", PROJECT_KEY, message).hint(hint));
        }
        findings
    }

    fn read_dir(beside_spec: &Utf8Path, name: &Utf8Path) -> Result<Self, String> {
        // A link could lead to any file of the operator.
        let find_link = |inside| files::first_link(beside_spec, &name.join(inside));
        if let Some(link) = ["config.toml", "functions"].into_iter().find_map(find_link) {
            return Err(format!("{link} is a link"));
        }

        let dir = beside_spec.join(name);
        if !dir.is_dir() {
            return Err(format!("there is no directory {dir}"));
        }

        let path = dir.join("config.toml");
        let text = ennead_host::input::settings(&path)
            .map_err(|error| error.to_string())?
            .unwrap_or_default();
        let config = text.parse().map_err(|error: toml::de::Error| {
            let before = text.get(..error.span().unwrap_or(0..0).start).unwrap_or_default();
            format!("{path}:{}: {}", before.split('\n').count(), error.message())
        })?;

        let dir = dir.join("functions");
        let mut functions = if dir.is_dir() {
            files::list(&dir).map_err(|error| error.to_string())?
        } else {
            Vec::new()
        };
        functions.retain(|name| is_function(name) && dir.join(name).join("index.ts").is_file());
        Ok(Self { config, functions, problem: None })
    }
}

/// Replaces single values of a table, at any depth.
fn overlay(table: &mut Table, with: Table) {
    for (key, value) in with {
        match (table.get_mut(&key), value) {
            (Some(Value::Table(inner)), Value::Table(more)) => overlay(inner, more),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}

/// Returns whether Supabase's CLI accepts a name for a function.
pub(super) fn is_function(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
}
