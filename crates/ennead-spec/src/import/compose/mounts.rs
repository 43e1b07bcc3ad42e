//! Converts what a service mounts. Only the operator can say that files may be lost.

use serde_json::Value;

use super::Compose;
use super::long_form::text;
use super::secrets::{has, has_password};
use super::service::Service;
use super::template::shown;
use crate::import::Table;

/// Kubernetes holds no more in one object.
const FILE_BYTES_MAX: usize = 1 << 19;

impl Compose<'_> {
    pub(super) fn add_mounts(&self, service: &Service, table: &mut Table) {
        for volume in service.list("volumes") {
            self.add_volume(service, volume, table);
        }
        for config in service.list("configs") {
            let name = shown(text(&config["source"]));
            let target = config["target"].as_str().map_or(format!("/{name}"), shown);
            if !self.add_file(text(&self.configs[&name]["file"]), &target, table) {
                table.ask(format!("the config {name} is not a file in the project's folder: write one, and add it to `files` as {target}"));
            }
        }
        for secret in service.list("secrets") {
            let name = shown(text(&secret["source"]));
            table.ask(format!("/run/secrets/{name} is left out: give the program a variable instead, or add a file with @{{secret:NAME}} in it to `files`"));
        }
    }

    fn add_volume(&self, service: &Service, volume: &Value, table: &mut Table) {
        let [kind, source, target] = ["type", "source", "target"].map(|key| text(&volume[key]));
        let build = &service.keys["build"];
        let is_code = !build.is_null() && source == build["context"].as_str().unwrap_or(".");
        if kind == "tmpfs"
            || has("/etc/localtime /etc/timezone", target)
            || target.ends_with("/node_modules")
        {
            return;
        }
        if kind == "bind" && is_code {
            table.note(format!("its source is not mounted at {target}: the image must contain it"));
        } else if camino::Utf8Path::new(source).extension() == Some("sock") {
            table.ask(format!("it uses {source}, which applications do not get"));
        } else if kind != "bind" || !self.add_file(source, target, table) {
            let given = if kind == "bind" {
                format!("if it reads {source} there, list those files in `files`; ")
            } else {
                String::new()
            };
            table.ask(format!("files in {target} do not last here: {given}if they may be lost, add `ephemeral = [{target:?}]`; else set `bucket`, and make the program use it"));
        }
    }

    /// Returns whether `source` is a text file of the project.
    fn add_file(&self, source: &str, target: &str, table: &mut Table) -> bool {
        let content = (self.project.read)(source).filter(|content| content.len() <= FILE_BYTES_MAX);
        let Some(content) = content else { return false };
        let path = self.project.source(source);
        if content.contains("@{") {
            table.ask(format!("{path} is not mounted at {target}, because its @{{...}} would be filled in with secrets: read it before you add it to `files`"));
            return true;
        }
        let lines =
            content.lines().filter(|line| line.len() < 2000 && !line.trim_start().starts_with('#'));
        for address in lines.flat_map(|line| self.addresses(line)) {
            table.ask(format!(
                "{path} names the host {}, which does not exist here",
                address.service.name
            ));
        }
        if has_password(&content) || content.contains("PRIVATE KEY") {
            table.ask(format!(
                "{path} seems to contain a password or key: write @{{secret:NAME}} in its place"
            ));
        }
        table.files.insert(target.to_owned(), path);
        true
    }
}
