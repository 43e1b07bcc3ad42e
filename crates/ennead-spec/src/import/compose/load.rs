//! Reads Compose files as `docker compose config` does, but with no variables except those in the project's files.

use std::cell::Cell;

use camino::{Utf8Path, Utf8PathBuf};
use serde_json::{Map, Value, json};

use super::long_form::{entries, expand, items, pairs, text, under};
use super::template::{Piece, Text, Variables, interpolate};
use super::yaml::{self, Layer, clear, merge};
use crate::import::env_file::assignments;
use crate::import::{Project, joined};

/// Ends files that extend or include each other.
const READS_MAX: u32 = 200;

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

    /// Returns the merged files, in the long form. `environment` includes `env_file`, of which only the files that
    /// cannot be read are marked `is_missing`.
    pub(super) fn load(
        &self,
        files: &[Utf8PathBuf],
        folder: &Utf8Path,
        variables: &Variables,
    ) -> Result<Value, String> {
        let (mut whole, mut included) = (json!({}), json!({}));
        for file in files {
            let mut layer = self.layer(file, folder, variables)?;
            for include in items(&layer.value["include"]) {
                merge(&mut included, self.include(include, folder, variables)?, "");
            }
            let names: Vec<String> =
                entries(&layer.value["services"]).map(|(name, _)| name.clone()).collect();
            for name in names {
                layer.value["services"][&name] = self.extended(&layer, &name, folder, variables)?;
            }
            layer.cleared.iter().for_each(|path| clear(&mut whole, path));
            merge(&mut whole, layer.value, "");
        }
        let services = whole.get_mut("services").and_then(Value::as_object_mut);
        for service in services.into_iter().flat_map(Map::values_mut) {
            self.finish(service, variables)?;
        }
        merge(&mut included, whole, "");
        Ok(included)
    }

    fn layer(
        &self,
        file: &Utf8Path,
        folder: &Utf8Path,
        variables: &Variables,
    ) -> Result<Layer, String> {
        self.count()?;
        let text = (self.project.read)(file.as_str()).ok_or_else(|| {
            format!("{file} is not a file in the project's folder; `--folder` names a wider one")
        })?;
        let mut layer = yaml::read(&text).map_err(|why| format!("{file}: {why}"))?;
        fill_in(&mut layer.value, &[], variables).map_err(|why| format!("{file}: {why}"))?;
        let services = layer.value.get_mut("services").and_then(Value::as_object_mut);
        for (name, service) in services.into_iter().flatten() {
            if service.is_null() {
                *service = json!({});
            } else if !service.is_object() {
                return Err(format!("{file}: the service {name} is no map"));
            }
            expand(service, folder);
        }
        let configs = layer.value.get_mut("configs").and_then(Value::as_object_mut);
        for path in configs.into_iter().flatten().filter_map(|(_, config)| config.get_mut("file")) {
            *path = joined(folder, self::text(path)).as_str().into();
        }
        Ok(layer)
    }

    fn count(&self) -> Result<(), String> {
        self.reads.set(self.reads.get() + 1);
        let endless = "`extends` or `include` goes round in a circle";
        if self.reads.get() > READS_MAX { Err(endless.to_owned()) } else { Ok(()) }
    }

    /// Returns a service, merged into the one that it extends.
    fn extended(
        &self,
        layer: &Layer,
        name: &str,
        folder: &Utf8Path,
        variables: &Variables,
    ) -> Result<Value, String> {
        let own = layer.value["services"][name].as_object();
        let mut own = own.ok_or(format!("`extends` names {name}, which is no service"))?.clone();
        let Some(extends) = own.remove("extends") else { return Ok(own.into()) };
        self.count()?;
        let other = text(&extends["service"]);
        let mut base = if let Some(file) = extends["file"].as_str() {
            let file = joined(folder, file);
            let folder = file.parent().unwrap_or(folder);
            self.extended(&self.layer(&file, folder, variables)?, other, folder, variables)?
        } else {
            self.extended(layer, other, folder, variables)?
        };
        let here = ["services".to_owned(), name.to_owned()];
        for path in layer.cleared.iter().filter_map(|path| path.strip_prefix(&here)) {
            clear(&mut base, path);
        }
        merge(&mut base, own.into(), "");
        Ok(base)
    }

    fn include(
        &self,
        include: &Value,
        above: &Utf8Path,
        variables: &Variables,
    ) -> Result<Value, String> {
        let include = under("path", include);
        let paths = |key: &str| -> Vec<Utf8PathBuf> {
            items(&include[key]).iter().map(|path| joined(above, text(path))).collect()
        };
        let (files, folder) = (paths("path"), paths("project_directory"));
        let folder = folder.first().map(Utf8PathBuf::as_path);
        let folder = folder.or_else(|| files.first()?.parent()).unwrap_or(above);
        let mut env_files = paths("env_file");
        if env_files.is_empty() {
            env_files.push(joined(folder, ".env"));
        }
        let mut own = Variables::new();
        for path in env_files {
            own.extend(self.env_file(path.as_str(), variables, false)?.unwrap_or_default());
        }
        own.extend(variables.clone());
        self.load(&files, folder, &own)
    }

    /// Returns `None` if the file cannot be read.
    fn env_file(
        &self,
        path: &str,
        outer: &Variables,
        is_raw: bool,
    ) -> Result<Option<Variables>, String> {
        let Some(text) = (self.project.read)(path) else { return Ok(None) };
        let (mut own, mut known) = (Variables::new(), outer.clone());
        for line in assignments(&text).map_err(|why| format!("{path}: {why}"))? {
            let value = match line.template {
                Some(_) if is_raw => Piece::Literal(line.raw).into(),
                Some(template) => interpolate(&template, &known)
                    .map_err(|why| format!("{path}: line {}: {why}", line.number))?,
                None => inherited(&line.name, outer),
            };
            if !outer.contains_key(&line.name) {
                known.insert(line.name.clone(), value.clone());
            }
            own.insert(line.name, value);
        }
        Ok(Some(own))
    }

    /// Gives a service the variables of its `env_file`.
    fn finish(&self, service: &mut Value, variables: &Variables) -> Result<(), String> {
        let mut environment = Variables::new();
        let files = service.get_mut("env_file").and_then(Value::as_array_mut);
        for file in files.into_iter().flatten() {
            let mut known = environment.clone();
            known.extend(variables.clone());
            match self.env_file(text(&file["path"]), &known, file["format"] == "raw")? {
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

/// Returns the value of a variable that is named without one.
fn inherited(name: &str, variables: &Variables) -> Text {
    interpolate(&format!("${{{name}-}}"), variables).unwrap_or_default()
}

/// Replaces the variables below a path of keys. Values that may contain secrets become a [`Text`].
/// All others stay strings, which name secret variables instead of containing their values.
fn fill_in(value: &mut Value, path: &[&str], variables: &Variables) -> Result<(), String> {
    let of_service = if let ["services", _, below @ ..] = path { below } else { &[] };
    if matches!(of_service, ["environment"] | ["build", "args"]) {
        *value = pairs(value);
    }

    match (of_service, &mut *value) {
        (["environment", name] | ["build", "args", name], own) => {
            let filled = own.as_str().map(|own| interpolate(own, variables)).transpose()?;
            *own = json!(filled.unwrap_or_else(|| inherited(name, variables)));
        }
        (["command" | "entrypoint"], Value::String(line)) => {
            *value = json!(interpolate(line, variables)?);
        }
        (_, Value::String(text)) => *text = interpolate(text, variables)?.shown(),
        (_, Value::Array(items)) => {
            items.iter_mut().try_for_each(|item| fill_in(item, path, variables))?;
        }
        (_, Value::Object(map)) => {
            for (key, value) in map {
                let path = [path, &[key.as_str()]].concat();
                fill_in(value, &path, variables).map_err(|why| format!("{key}: {why}"))?;
            }
        }
        _ => {}
    }
    Ok(())
}
