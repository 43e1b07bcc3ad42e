//! Reads Compose files as `docker compose config` does, but with no variables except those in the
//! project's files.

use std::cell::Cell;

use camino::{Utf8Path, Utf8PathBuf};
use serde_json::{Map, Value, json};

use super::long_form::{entries, expand, items, pairs, text, under};
use super::template::{Piece, Text, Variables, interpolate};
use super::yaml::{self, Layer, clear, merge};
use crate::env_file::assignments;
use crate::{Project, joined};

/// Stops files that extend or include each other in a cycle.
const DEPTH_MAX: u32 = 32;
/// Stops files that include each other many times over.
const READS_MAX: u32 = 2000;

pub(super) struct Loader<'a> {
    project: &'a Project<'a>,
    reads: Cell<u32>,
}

impl<'a> Loader<'a> {
    pub(super) fn new(project: &'a Project<'a>) -> Self {
        Self { project, reads: Cell::new(0) }
    }

    /// Returns the variables in the project's `.env`.
    pub(super) fn variables(&self) -> Result<Variables, String> {
        let mut variables = self.env_file(".env", &Variables::new(), false)?.unwrap_or_default();
        for (name, value) in [("COMPOSE_PROJECT_NAME", self.project.name), ("PWD", ".")] {
            variables.entry(name.to_owned()).or_insert(Piece::Literal(value.to_owned()).into());
        }
        Ok(variables)
    }

    /// Returns the merged files, in the long form. `environment` includes the variables of
    /// `env_file`. Files in `env_file` that cannot be read are marked `is_missing`.
    pub(super) fn load(
        &self,
        files: &[Utf8PathBuf],
        dir: &Utf8Path,
        variables: &Variables,
        depth: u32,
    ) -> Result<Value, String> {
        let mut layers = Vec::new();
        for file in files {
            layers.extend(self.layers(file, dir, variables)?);
        }

        let (mut whole, mut included) = (json!({}), json!({}));
        for mut layer in layers {
            for include in items(&layer.value["include"]) {
                merge(&mut included, self.include(include, dir, variables, deeper(depth)?)?, "");
            }

            let names: Vec<String> =
                entries(&layer.value["services"]).map(|(name, _)| name.clone()).collect();
            for name in names {
                layer.value["services"][&name] = self.extended(&layer, &name, dir, variables, 0)?;
            }

            layer.cleared.iter().for_each(|path| clear(&mut whole, path));
            merge(&mut whole, layer.value, "");
        }

        let services = whole.get_mut("services").and_then(Value::as_object_mut);
        for service in services.into_iter().flat_map(Map::values_mut) {
            self.apply_env_files(service, variables)?;
        }

        merge(&mut included, whole, "");
        Ok(included)
    }

    fn layers(
        &self,
        file: &Utf8Path,
        dir: &Utf8Path,
        variables: &Variables,
    ) -> Result<Vec<Layer>, String> {
        if self.reads.replace(self.reads.get() + 1) >= READS_MAX {
            return Err(format!("`extends` and `include` name more than {READS_MAX} files"));
        }
        let text = (self.project.read)(file.as_str())?.ok_or_else(|| {
            format!(
                "{file} is not a file in the project's directory; `--directory` names a wider one"
            )
        })?;
        let mut layers = yaml::read(&text).map_err(|why| format!("{file}: {why}"))?;
        for layer in &mut layers {
            prepare(&mut layer.value, dir, variables).map_err(|why| format!("{file}: {why}"))?;
        }
        Ok(layers)
    }

    /// Returns a service, merged into the one that it extends.
    fn extended(
        &self,
        layer: &Layer,
        name: &str,
        dir: &Utf8Path,
        variables: &Variables,
        depth: u32,
    ) -> Result<Value, String> {
        let service = layer.value["services"][name].as_object();
        let mut service =
            service.ok_or(format!("`extends` names {name}, which is not a service"))?.clone();
        let Some(extends) = service.remove("extends") else { return Ok(service.into()) };

        let depth = deeper(depth)?;
        let base_name = text(&extends["service"]);
        let mut base = if let Some(file) = extends["file"].as_str() {
            let file = joined(dir, file);
            let dir = file.parent().unwrap_or(dir);
            let mut layers = self.layers(&file, dir, variables)?.into_iter();
            let base = layers.rfind(|it| it.value["services"].get(base_name).is_some());
            let base =
                base.ok_or(format!("`extends` names {base_name}, which is not in {file}"))?;
            self.extended(&base, base_name, dir, variables, depth)?
        } else {
            self.extended(layer, base_name, dir, variables, depth)?
        };

        let here = ["services".to_owned(), name.to_owned()];
        for path in layer.cleared.iter().filter_map(|path| path.strip_prefix(&here)) {
            clear(&mut base, path);
        }
        merge(&mut base, service.into(), "");
        Ok(base)
    }

    fn include(
        &self,
        include: &Value,
        including_dir: &Utf8Path,
        variables: &Variables,
        depth: u32,
    ) -> Result<Value, String> {
        let include = under("path", include);
        let paths = |key: &str| -> Vec<Utf8PathBuf> {
            items(&include[key]).iter().map(|path| joined(including_dir, text(path))).collect()
        };
        let (files, dir) = (paths("path"), paths("project_directory"));
        let dir = dir.first().map(Utf8PathBuf::as_path);
        let dir = dir.or_else(|| files.first()?.parent()).unwrap_or(including_dir);

        let mut env_files = paths("env_file");
        if env_files.is_empty() {
            env_files.push(joined(dir, ".env"));
        }

        let mut merged = Variables::new();
        for path in env_files {
            merged.extend(self.env_file(path.as_str(), variables, false)?.unwrap_or_default());
        }
        merged.extend(variables.clone());
        self.load(&files, dir, &merged, depth)
    }

    /// Returns `None` if the file is not in the project.
    fn env_file(
        &self,
        path: &str,
        outer: &Variables,
        is_raw: bool,
    ) -> Result<Option<Variables>, String> {
        let Some(text) = (self.project.read)(path)? else { return Ok(None) };

        let (mut defined, mut visible) = (Variables::new(), outer.clone());
        for line in assignments(&text).map_err(|why| format!("{path}: {why}"))? {
            let value = match line.template {
                Some(_) if is_raw => Piece::Literal(line.raw).into(),
                Some(template) => interpolate(&template, &visible)
                    .map_err(|why| format!("{path}: line {}: {why}", line.number))?,
                None => inherited(&line.name, outer),
            };

            if !outer.contains_key(&line.name) {
                visible.insert(line.name.clone(), value.clone());
            }
            defined.insert(line.name, value);
        }
        Ok(Some(defined))
    }

    /// Gives a service the variables of its `env_file`.
    fn apply_env_files(&self, service: &mut Value, variables: &Variables) -> Result<(), String> {
        let mut environment = Variables::new();
        let files = service.get_mut("env_file").and_then(Value::as_array_mut);
        for file in files.into_iter().flatten() {
            let mut visible = environment.clone();
            visible.extend(variables.clone());
            match self.env_file(text(&file["path"]), &visible, file["format"] == "raw")? {
                Some(more) => environment.extend(more),
                None => file["is_missing"] = (file["required"] != "false").into(),
            }
        }

        let mut environment = json!(environment);
        merge(&mut environment, service["environment"].take(), "");
        service["environment"] = environment;
        Ok(())
    }
}

fn deeper(depth: u32) -> Result<u32, String> {
    let endless =
        || format!("`extends` or `include` forms a cycle, or has over {DEPTH_MAX} levels");
    (depth < DEPTH_MAX).then_some(depth + 1).ok_or_else(endless)
}

/// Fills in the variables of a document, and brings it into the long form.
fn prepare(document: &mut Value, dir: &Utf8Path, variables: &Variables) -> Result<(), String> {
    interpolate_tree(document, &[], variables)?;

    let services = document.get_mut("services").and_then(Value::as_object_mut);
    for (name, service) in services.into_iter().flatten() {
        if service.is_null() {
            *service = json!({});
        } else if !service.is_object() {
            return Err(format!("the service {name} must be a mapping"));
        }
        expand(service, dir);
    }

    let configs = document.get_mut("configs").and_then(Value::as_object_mut);
    for path in configs.into_iter().flatten().filter_map(|(_, config)| config.get_mut("file")) {
        *path = joined(dir, text(path)).as_str().into();
    }
    Ok(())
}

/// Returns the value of a variable that is named without one.
fn inherited(name: &str, variables: &Variables) -> Text {
    interpolate(&format!("${{{name}-}}"), variables).unwrap_or_default()
}

/// Interpolates variables in `value` and everything below it. `path` is the keys that lead to it.
///
/// Environment variables, build arguments, commands and entrypoints may contain secrets, so they
/// become a [`Text`]. All other values stay strings, which show a secret's name, not its value.
fn interpolate_tree(value: &mut Value, path: &[&str], variables: &Variables) -> Result<(), String> {
    let of_service = if let ["services", _, below @ ..] = path { below } else { &[] };
    if matches!(of_service, ["environment"] | ["build", "args"]) {
        *value = pairs(value);
    }

    match (of_service, &mut *value) {
        (["environment", name] | ["build", "args", name], slot) => {
            let filled = slot.as_str().map(|text| interpolate(text, variables)).transpose()?;
            *slot = json!(filled.unwrap_or_else(|| inherited(name, variables)));
        }
        (["command" | "entrypoint"], Value::String(line)) => {
            *value = json!(interpolate(line, variables)?);
        }
        (_, Value::String(text)) => *text = interpolate(text, variables)?.shown(),
        (_, Value::Array(items)) => {
            items.iter_mut().try_for_each(|item| interpolate_tree(item, path, variables))?;
        }
        (_, Value::Object(map)) => {
            for (key, value) in map {
                let path = [path, &[key.as_str()]].concat();
                interpolate_tree(value, &path, variables).map_err(|why| format!("{key}: {why}"))?;
            }
        }
        _ => {}
    }
    Ok(())
}
