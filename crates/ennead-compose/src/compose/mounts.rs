//! Converts what a service mounts. Only the operator can say that files may be lost.

use camino::Utf8Path;
use serde_json::Value;

use super::Compose;
use super::long_form::{entries, text};
use super::service::Service;
use crate::Table;

/// The maximum size of a file, so that it fits into a Kubernetes object.
const FILE_BYTES_MAX: usize = 1 << 19;

fn unnamed(path: &str) -> String {
    format!(
        "{path} is a volume without a name: add it, or a directory above it, to `volumes`; if its files may be lost, add it to `ephemeral`"
    )
}

impl Compose<'_> {
    pub(super) fn add_mounts(&self, service: &Service, table: &mut Table) {
        for volume in service.list("volumes") {
            self.add_volume(volume, table);
        }

        let lines = self.dockerfile(service).unwrap_or_default();
        let declared = lines.lines().filter_map(|line| line.strip_prefix("VOLUME "));
        for path in declared.flat_map(|list| list.split(['[', ']', '"', ',', ' '])) {
            let is_persistent =
                table.volumes.values().any(|it| Utf8Path::new(path).starts_with(it));
            if path.starts_with('/') && !is_persistent {
                table.ask(unnamed(path));
            }
        }

        for config in service.list("configs") {
            let name = text(&config["source"]);
            let target = config["target"].as_str().map_or(format!("/{name}"), str::to_owned);
            if !self.add_file(text(&self.whole["configs"][name]["file"]), &target, table) {
                table.ask(format!("the config {name} is not a file in the project's directory: write one, and add it to `files` as {target}"));
            }
        }

        for secret in service.list("secrets") {
            table.ask(format!("/run/secrets/{} is left out: give the program a variable instead, or add a file with @{{env:NAME}} in it to `files`", text(&secret["source"])));
        }
    }

    fn add_volume(&self, volume: &Value, table: &mut Table) {
        let [kind, source, target] = ["type", "source", "target"].map(|key| text(&volume[key]));
        let is_needless = kind == "tmpfs"
            || ["/etc/localtime", "/etc/timezone"].contains(&target)
            || target.ends_with("/node_modules");
        if is_needless || kind == "bind" && self.add_file(source, target, table) {
            return;
        }
        if source.is_empty() {
            return table.ask(unnamed(target));
        }

        let is_read_only = volume["read_only"] == "true";
        // Docker creates a directory that is missing, so the project has no code or settings there.
        let is_new = !(self.project.contains)(source) && !target.starts_with("/etc/");
        let is_data = (is_new || target.starts_with("/var/lib/") || target == "/data")
            && !source.starts_with(['/', '~', '$'])
            && Utf8Path::new(source).extension().is_none()
            && !is_read_only;
        let name = self.project.prefixed(source);
        if kind == "bind" && (!is_data || source == ".") || table.volumes.contains_key(&name) {
            return table.ask(format!("{source} is not mounted at {target}: code or configuration must be in the image or in `files`; if the program keeps data there or below, add that directory to `volumes`"));
        }

        let mut options = entries(&self.whole["volumes"][source]).chain(entries(&volume["volume"]));
        let unsupported = ["driver_opts", "external", "subpath"];
        if options.any(|(key, _)| unsupported.contains(&key.as_str())) || is_read_only {
            table.ask(format!(
                "the options of the volume {source} are left out: check that the application \
                 works with a whole, new, writable volume"
            ));
        }

        self.project.refuse_taken("volumes", &name, table);
        table.note("its volumes start empty, with 10 GB each, and get no replication: see docs/guide/volumes.md");
        table.volumes.insert(name, target.to_owned());
    }

    /// Adds a mounted file to `files`, or a question about it. Returns false if `source` is not a
    /// text file of the project.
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
            let whereabouts = self.whereabouts(address.service);
            table.ask(format!("{path} names another service: {whereabouts}"));
        }
        if self.reveals(&[], &content) || content.contains("PRIVATE KEY") {
            table.ask(format!(
                "{path} seems to contain a password or key: write @{{env:NAME}} in its place"
            ));
        }

        table.files.insert(target.to_owned(), path);
        true
    }
}
