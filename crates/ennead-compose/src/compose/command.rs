//! Converts what a service runs: its image or build, and its command.

use camino::Utf8PathBuf;
use serde::Deserialize as _;

use super::Compose;
use super::long_form::{is_remote, text};
use super::secrets::{has_password, is_secret};
use super::service::Service;
use super::template::{Piece, Text, Variables};
use crate::{Table, joined};

/// Returns words as a line for a shell.
fn quoted(words: &[String]) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-./:=,@%+".contains(letter);
    let quote = |word: &String| {
        let is_safe = !word.is_empty() && word.chars().all(is_plain);
        if is_safe { word.clone() } else { format!("'{}'", word.replace('\'', r"'\''")) }
    };
    words.iter().map(quote).collect::<Vec<_>>().join(" ")
}

/// Returns the path of a service's Dockerfile; `None` if it is not built.
pub(super) fn dockerfile_of(service: &Service) -> Option<Utf8PathBuf> {
    let build = service.keys["build"].as_object()?;
    let field = |key: &str, default| build.get(key).map_or(default, text);
    Some(joined(field("context", ".").into(), field("dockerfile", "Dockerfile")))
}

impl Compose<'_> {
    pub(super) fn add_image(&self, service: &Service, table: &mut Table) -> Result<(), String> {
        let mut set = |key: &'static str, value: &str| {
            if value.contains("${") {
                table.ask(format!(
                    "a variable in `{key}` is secret or has no value: write its value there"
                ));
            }
            table.set(key, value);
        };

        let build = &service.keys["build"];
        if build.is_null() {
            let image = service.keys["image"].as_str();
            let neither = format!("the service {} has neither `build` nor `image`", service.name);
            set("image", image.ok_or(neither)?);
            return Ok(());
        }

        let context = build["context"].as_str().unwrap_or(".");
        set("source", &self.project.source(context));
        for key in ["dockerfile", "target"] {
            if let Some(value) = build[key].as_str() {
                set(key, value);
            }
        }

        if is_remote(context) || !(self.project.contains)(context) {
            table.ask("`source` is not in the project's directory, and the Dockerfile can read all of it: make sure that it is the right one");
        }
        if let Some(path) = build["dockerfile"].as_str()
            && (path.contains("..") || path.starts_with('/'))
            && !(self.project.contains)(camino::Utf8Path::new(context).join(path).as_str())
        {
            table.ask(
                "`dockerfile` is not in the project's directory: make sure that it is the right one",
            );
        }

        self.add_build_args(service, table);
        Ok(())
    }

    fn add_build_args(&self, service: &Service, table: &mut Table) {
        let (mut args, mut hidden, mut moved) = (toml::Table::new(), Vec::new(), Vec::new());
        for (name, value) in
            Variables::deserialize(&service.keys["build"]["args"]).unwrap_or_default()
        {
            let value = self.with_public_host(service, &name, &value).unwrap_or(value);
            let text = value.shown();
            if self.has_old_address(service, &name, &value) || !self.addresses(&text).is_empty() {
                moved.push(name);
            } else if is_secret(&name, &text) || self.reveals(&[value], &text) {
                hidden.push(name);
            } else if !text.is_empty() {
                args.insert(name, text.into());
            }
        }

        table.ask_about(&hidden, |list| {
            format!(
                "these build arguments are secret or have no value: {list}; add those that the \
                 build needs to `build_args` or `build_secrets`"
            )
        });
        table.ask_about(&moved, |list| {
            format!(
                "these build arguments have addresses that do not exist here: {list}; add them to \
                 `build_args` with the right ones. A build cannot reach the database or other \
                 applications"
            )
        });
        if !args.is_empty() {
            table.set("build_args", args);
        }
    }

    /// Returns the text of a service's Dockerfile.
    pub(super) fn dockerfile(&self, service: &Service) -> Option<String> {
        self.project.text(dockerfile_of(service)?.as_str())
    }

    /// Returns whether a line that was made from these texts contains a secret, or a variable
    /// without a value.
    pub(super) fn reveals(&self, texts: &[Text], line: &str) -> bool {
        texts.iter().any(|text| text.hidden().count() > 0)
            || has_password(line)
            || self.has_servers_password(&Piece::Literal(line.to_owned()).into())
    }

    /// Returns the words of what a service runs, unless they must stay out of the spec.
    fn checked_words(&self, service: &Service, table: &mut Table) -> Option<Vec<String>> {
        let words = service.words();
        let line = words.join(" ");
        if self.reveals(&[service.texts("entrypoint"), service.texts("command")].concat(), &line) {
            table.ask(format!("the command of {} is left out, because it has a password or a variable without a value: write it as a shell command, with variables from `secrets` or `environment`", service.name));
            return None;
        }

        for address in self.addresses(&line) {
            let (name, whereabouts) = (&service.name, self.whereabouts(address.service));
            table.ask(format!("the command of {name} names another service: {whereabouts}"));
        }
        (!words.is_empty()).then_some(words)
    }

    pub(super) fn add_command(&self, service: &Service, table: &mut Table) {
        match self.checked_words(service, table) {
            Some(words) if service.keys["entrypoint"].is_null() => table.set("args", words),
            Some(words) => table.set("command", quoted(&words)),
            None => {}
        }
    }

    /// Returns what a service runs as a line for `migrate`.
    pub(super) fn migration(&self, service: &Service, table: &mut Table) -> Option<String> {
        let has_entrypoint = self.dockerfile(service).is_none_or(|it| it.contains("ENTRYPOINT"));
        if has_entrypoint && service.keys["entrypoint"].is_null() {
            table.ask(
                "`migrate` runs without the image's ENTRYPOINT: if it needs that, put it in front",
            );
        }

        self.checked_words(service, table).map(|words| quoted(&words))
    }
}
