//! Converts what a service runs: its image or build, and its command.

use super::Compose;
use super::long_form::{entries, is_remote, text};
use super::secrets::{has, has_password, is_secret};
use super::service::Service;
use super::template::{Piece, hidden, pieces, plain, shown};
use crate::import::{Table, joined};

/// Returns a service's entry point and command.
pub(super) fn words(service: &Service) -> Vec<String> {
    let words = service.list("entrypoint").iter().chain(service.list("command"));
    words.map(|word| text(word).to_owned()).collect()
}

fn is_shell(program: &str) -> bool {
    has("sh bash ash dash", program.rsplit('/').next().unwrap_or_default())
}

fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-./:=,@%+".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

impl Compose<'_> {
    pub(super) fn add_image(&self, service: &Service, table: &mut Table) -> Result<(), String> {
        let mut set = |key: &'static str, value: &str| {
            if let Some(variable) = hidden(value) {
                table.ask(format!("write the value of {variable} into `{key}`"));
            }
            table.set(key, shown(value));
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
            table.ask("`source` is not in the project's folder, and the Dockerfile can read all of it: make sure that it is the right one");
        }
        if let Some(path) = build["dockerfile"].as_str()
            && (path.contains("..") || path.starts_with('/'))
            && !(self.project.contains)(camino::Utf8Path::new(context).join(path).as_str())
        {
            table.ask(
                "`dockerfile` is not in the project's folder: make sure that it is the right one",
            );
        }
        let mut args = toml::Table::new();
        for (name, value) in entries(&build["args"]).map(|(name, value)| (name, text(value))) {
            match pieces(value)[..] {
                [Piece::Optional(_) | Piece::Unset(_)] => {}
                _ if hidden(value).is_some() || is_secret(name, value) || has_password(value) => {
                    table.ask(format!("the build argument {name} is secret or has no value: add it to `build_args`, or to `build_secrets`"));
                }
                _ => {
                    if value.contains("//localhost") || !self.addresses(value).is_empty() {
                        table.ask(format!(
                            "the build argument {name} has an address that does not exist here"
                        ));
                    }
                    args.insert(name.clone(), shown(value).into());
                }
            }
        }
        if !args.is_empty() {
            table.set("build_args", args);
        }
        Ok(())
    }

    /// Returns the lines of a service's Dockerfile, up to the end of the stage that it builds.
    pub(super) fn dockerfile(&self, service: &Service) -> Option<Vec<String>> {
        let build = service.keys["build"].as_object()?;
        let field = |key: &str, default| build.get(key).map_or(default, text);
        let path = joined(field("context", ".").into(), field("dockerfile", "Dockerfile"));
        let lines = (self.project.read)(path.as_str())?.replace("\\\n", " ");
        let (mut kept, mut is_last) = (Vec::new(), false);
        for line in lines.lines().map(str::trim) {
            if line.starts_with("FROM ") {
                if is_last {
                    break;
                }
                is_last = line.split_whitespace().last() == Some(field("target", ""));
            }
            kept.push(line.to_owned());
        }
        Some(kept)
    }

    /// Returns a service's command as a line for a shell. `key` is the setting that it is for.
    pub(super) fn command(
        &self,
        service: &Service,
        key: &str,
        table: &mut Table,
    ) -> Option<String> {
        let mut words = words(service);
        let first = words.first()?.clone();
        if service.keys["entrypoint"].is_null() {
            let lines = self.dockerfile(service);
            let own =
                lines.iter().flatten().rev().find_map(|line| line.strip_prefix("ENTRYPOINT "));
            let doubt = format!(
                "`{key}` replaces the image's ENTRYPOINT too: if it has one, put that in front"
            );
            match own.map(serde_json::from_str::<Vec<String>>) {
                Some(Ok(entrypoint)) => words = [entrypoint, words].concat(),
                None if lines.is_some() && !first.starts_with('-') => {}
                None if is_shell(&first) => table.note(doubt),
                _ => table.ask(doubt),
            }
        }
        let words = self.without_waiting(words, table);
        let line = words.join(" ");
        if let Some(variable) = hidden(&line).or(has_password(&line).then_some("a password")) {
            table.ask(format!("`{key}` is left out, because it contains {variable}: write it with a variable from `secrets` or `environment`"));
            return None;
        }
        for address in self.addresses(&line) {
            table.ask(format!("`{key}` names the host {}, which does not exist here: use $PGHOST and $PGPORT, $REDIS_URL, or an application's name and port 80", address.service.name));
        }
        Some(words.iter().map(|word| quote(&plain(word))).collect::<Vec<_>>().join(" "))
    }

    /// Removes what only waits for a service that is left out: the platform's servers run already.
    fn without_waiting(&self, mut words: Vec<String>, table: &mut Table) -> Vec<String> {
        let is_wait = |text: &str| {
            let addresses = self.addresses(&plain(text));
            !addresses.is_empty() && addresses.iter().all(|address| !self.is_app(address.service))
        };
        let before = words.clone();
        if let Some(end) = words.iter().position(|word| word == "--")
            && words[0].contains("wait")
            && is_wait(&words[..end].join(" "))
        {
            words.drain(..=end);
        }
        if let [shell, _, script] = words.as_mut_slice()
            && is_shell(shell)
            && let Some((wait, rest)) = split_loop(script)
            && is_wait(wait)
        {
            *script = rest.to_owned();
        }
        if words != before {
            table.note("its command no longer waits for a service that is left out");
        }
        words
    }
}

/// Splits a script that starts with a loop which only sleeps into the loop's condition, and what follows the loop.
fn split_loop(script: &str) -> Option<(&str, &str)> {
    let script = script.trim_start();
    let rest = script.strip_prefix("while ").or(script.strip_prefix("until "))?;
    let (condition, rest) = rest.split_once("; do").or(rest.split_once("\ndo"))?;
    let (body, rest) = rest.split_once("done")?;
    let mut programs =
        body.split([';', '\n', '&']).filter_map(|step| step.split_whitespace().next());
    let is_probe =
        ["nc ", "/dev/tcp/", "pg_isready", " ping"].iter().any(|probe| condition.contains(probe));
    let rest = rest.trim_start_matches([';', '&', ' ', '\n']);
    (is_probe && programs.all(|program| has("sleep echo", program)) && !rest.is_empty())
        .then_some((condition, rest))
}
