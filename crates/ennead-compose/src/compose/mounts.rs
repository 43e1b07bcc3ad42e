//! Converts what a service mounts. Only the operator can say that files may be lost.

use camino::Utf8Path;
use serde_json::Value;

use super::Compose;
use super::long_form::{entries, text};
use super::service::{Kind, Service};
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
            self.add_volume(service, volume, table);
        }
        self.ask_about_served_files(service, table);
        for item in service.list("volumes_from").iter().map(text) {
            if self.lender(item).is_none_or(|lender| lender.list("volumes").is_empty()) {
                table.ask(format!(
                    "it had the volumes of {item}, which the files do not list: give both the \
                     same `volumes`"
                ));
            }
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

    /// Asks who serves the files that a proxy took from an application's volumes.
    fn ask_about_served_files(&self, app: &Service, table: &mut Table) {
        for proxy in self.services.iter().filter(|it| it.is_active && it.kind() == Kind::Proxy) {
            let is_shared = |mount: &&Value| {
                self.is_data(mount)
                    && proxy.list("volumes").iter().any(|it| it["source"] == mount["source"])
            };
            // One question is enough, at the application that users are most likely to reach.
            let users = self.apps().filter(|it| it.list("volumes").iter().any(|it| is_shared(&it)));
            let main = users
                .min_by_key(|it| (!self.public.contains_key(&it.name), self.port(it).is_none()));
            if main.is_none_or(|main| main.name != app.name) {
                continue;
            }

            let shared = app.list("volumes").iter().filter(is_shared);
            let paths: Vec<&str> = shared.map(|mount| text(&mount["target"])).collect();
            table.ask_about(&paths, |list| {
                format!(
                    "{} could serve the files in {list}, but the platform's proxy serves no files: \
                     unless the program serves them itself, add a web server as an application \
                     with the same `volumes`, and give it their `host` and `path`",
                    proxy.name
                )
            });
        }
    }

    /// Returns the applications that mount a volume or directory.
    fn users(&self, source: &Value) -> Vec<&str> {
        let mounts_it =
            |app: &&Service| app.list("volumes").iter().any(|it| it["source"] == *source);
        self.apps().filter(mounts_it).map(|app| app.name.as_str()).collect()
    }

    /// Returns whether a mount can be a volume of the platform.
    fn is_data(&self, volume: &Value) -> bool {
        let [kind, source, target] = ["type", "source", "target"].map(|key| text(&volume[key]));
        let mut all = self.apps().flat_map(|app| app.list("volumes"));
        let is_written = all.any(|it| it["source"] == source && it["read_only"] != "true");

        // Docker creates a directory that is missing, so the project has no code or settings there.
        let is_new = !(self.project.contains)(source) && !target.starts_with("/etc/");
        let is_directory = (is_new || target.starts_with("/var/lib/") || target == "/data")
            && !source.starts_with(['/', '~', '$'])
            && Utf8Path::new(source).extension().is_none()
            && source != "."
            && is_written;
        !source.is_empty() && (kind != "bind" || is_directory)
    }

    /// Returns whether the files of a mount are kept by a volume above it, wherever it is mounted.
    fn is_covered(&self, service: &Service, volume: &Value) -> bool {
        let (target, users) = (text(&volume["target"]), self.users(&volume["source"]));
        let is_above = |other: &Value| {
            other["target"] != target
                && Utf8Path::new(target).starts_with(text(&other["target"]))
                && self.is_data(other)
                && self.users(&other["source"]) == users
        };
        let is_alike = |app: &Service| {
            !users.contains(&app.name.as_str()) || app.list("volumes") == service.list("volumes")
        };
        service.list("volumes").iter().any(is_above) && self.apps().all(is_alike)
    }

    fn add_volume(&self, service: &Service, volume: &Value, table: &mut Table) {
        let [kind, source, target] = ["type", "source", "target"].map(|key| text(&volume[key]));
        let is_needless = kind == "tmpfs"
            || ["/etc/localtime", "/etc/timezone", "/dev/random"].contains(&target)
            || target.ends_with("/node_modules");
        if is_needless || kind == "bind" && self.add_file(source, target, table) {
            return;
        }
        if source.ends_with("docker.sock") {
            return table.ask(
                "it controls Docker through its socket, and there is no Docker here: remove this \
                 table, unless the program works without that",
            );
        }

        // A platform has few volumes.
        let is_scratch = target == "/tmp" || Utf8Path::new(target).starts_with("/var/log");
        if is_scratch
            && (source.is_empty()
                || self.is_data(volume) && self.users(&volume["source"]).len() == 1)
        {
            table.note(format!("{target} gets no volume, so its files are lost when it stops"));
            return table.ephemeral.push(target.to_owned());
        }
        if source.is_empty() {
            return table.ask(unnamed(target));
        }

        if kind == "bind" && source.starts_with(['/', '~']) {
            return table.ask(format!(
                "{target} came from the machine on which Compose ran, and what is written there \
                 is lost here: if it holds data, such as uploads, add that directory to `volumes`, \
                 under one name for all that shared it. Configuration belongs in `files`"
            ));
        }

        let name = self.project.prefixed(source);
        if !self.is_data(volume) || table.volumes.contains_key(&name) {
            return table.ask(format!("{source} is not mounted at {target}: code or configuration must be in the image or in `files`; if the program keeps data there or below, add that directory to `volumes`"));
        }

        let mut options = entries(&self.whole["volumes"][source]).chain(entries(&volume["volume"]));
        let unsupported = ["driver_opts", "external", "subpath"];
        if options.any(|(key, _)| unsupported.contains(&key.as_str())) {
            table.ask(format!(
                "the options of the volume {source} are left out: check that the application \
                 works with a whole, new volume"
            ));
        }
        if volume["read_only"] == "true" {
            table.note(format!("{target} was read-only, and is writable here"));
        }
        if self.is_covered(service, volume) {
            return table.note(format!("{target} is a part of the volume above it"));
        }

        self.project.refuse_taken("volumes", &name, table);
        table.note(
            "volumes start empty, with 10 GB each, and get no replication: see \
             docs/guide/storage.md#volumes",
        );
        table.volumes.insert(name, target.to_owned());
    }

    /// Adds a mounted file to `files`, or a question about it. Returns false if `source` is not a
    /// text file of the project.
    fn add_file(&self, source: &str, target: &str, table: &mut Table) -> bool {
        let content = self.project.text(source).filter(|content| content.len() <= FILE_BYTES_MAX);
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
