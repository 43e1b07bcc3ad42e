//! Secrets for `RUN --mount=type=secret`. They reach the builder as files in memory, never as
//! arguments.

use camino::Utf8Path;
use ennead_host::{environment, files};
use ennead_model::{App, Ref, RefKind, RefResolver as _};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_vault::Vault;

/// The minimum length of a text that images are searched for, in bytes. Shorter ones occur by
/// chance.
const SEARCHED_BYTES_MIN: usize = 16;
/// The minimum length of a line of a secret that is hidden in the log, in bytes.
const HIDDEN_BYTES_MIN: usize = 4;

/// The IDs and values of the secrets for one build.
pub(super) struct BuildSecrets(pub(super) Vec<(String, String)>);

/// Returns the environment variable that overrides the vault. Without the prefix, a repository's
/// spec could read any variable of CI.
fn variable(id: &str) -> String {
    format!("ENNEAD_BUILD_SECRET_{}", id.to_ascii_uppercase().replace('-', "_"))
}

/// Returns whether an application can be built without the vault.
pub(crate) fn are_in_environment(app: &App) -> bool {
    app.build_secrets().iter().all(|id| environment::read(&variable(id)).is_some())
}

impl BuildSecrets {
    /// Reads each secret from the environment, or else from the vault. Fails if one is in neither.
    pub(super) fn read(app: &App, vault: Option<&Vault>) -> Result<Self, CommandError> {
        let read = |id: &String| {
            let value = match (environment::read(&variable(id)), vault) {
                (Some(value), _) => value,
                (None, Some(vault)) => vault
                    .resolve(&Ref::new(RefKind::Secret, app.secret_name(id)))
                    .or_exit(Exit::Internal)?,
                (None, None) => {
                    let message = format!(
                        "{}: its build needs {id}, and a deploy key cannot open the vault",
                        app.name
                    );
                    return Err(CommandError::usage(message)
                        .hint(format!("set the variable {}", variable(id))));
                }
            };
            Ok((id.clone(), value))
        };

        app.build_secrets().iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// Writes the files that `sandbox.sh` expects: the values, and the texts to search the image
    /// for.
    pub(super) fn write(&self, work: &Utf8Path) -> Result<(), CommandError> {
        let write = |dir: &str, id: &str, text: &str| {
            let dir = work.join("secrets").join(dir);
            files::make_private_directory(&dir).or_exit(Exit::Internal)?;
            files::write_private(&dir.join(id), text).or_exit(Exit::Internal)
        };

        for (id, value) in &self.0 {
            write("values", id, value)?;
        }
        self.searched().try_for_each(|(id, text)| write("searched", id, text))
    }

    /// Returns the ID of each secret that can be recognised, and the text that no image may hold.
    pub(super) fn searched(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|(id, value)| {
            // Other lines of a key or a configuration file may be in any image.
            let longest = value.lines().map(str::trim).max_by_key(|line| line.len())?;
            (longest.len() >= SEARCHED_BYTES_MIN).then_some((id.as_str(), longest))
        })
    }

    /// Returns a log with the values of the secrets redacted.
    pub(super) fn hide(&self, log: &str) -> String {
        let lines = self.0.iter().flat_map(|(_, value)| value.lines()).map(str::trim);
        let mut lines: Vec<&str> = lines.filter(|line| line.len() >= HIDDEN_BYTES_MIN).collect();
        // One value may contain another.
        lines.sort_by_key(|line| std::cmp::Reverse(line.len()));
        lines.into_iter().fold(log.to_owned(), |log, line| log.replace(line, "[secret]"))
    }
}

/// Rewrites the options and the command of a `RUN` instruction. In the mount of a secret, the
/// builder supports neither `env=NAME` nor `required` without a value.
pub(super) fn rewrite_mounts(options: &str, command: &str) -> String {
    let (mut rewritten, mut exports) = (Vec::new(), Vec::new());
    for option in options.split_whitespace() {
        let mount = option.strip_prefix("--mount=").unwrap_or_default();
        let parts =
            mount.split(',').map(|part| if part == "required" { "required=true" } else { part });
        let (variables, parts): (Vec<&str>, Vec<&str>) =
            parts.partition(|part| part.starts_with("env="));
        if !parts.contains(&"type=secret") {
            rewritten.push(option.to_owned());
            continue;
        }

        let is_target = |part: &&str| {
            ["target=", "dst=", "destination="].iter().any(|key| part.starts_with(key))
        };
        if variables.is_empty() || parts.iter().any(is_target) {
            rewritten.push(format!("--mount={}", parts.join(",")));
        }

        for name in variables.iter().filter_map(|part| part.strip_prefix("env=")) {
            let file = format!("/run/secrets/env-{name}");
            let inherited = parts
                .iter()
                .filter(|part| part.starts_with("id=") || part.starts_with("required="));
            let inherited: String = inherited.flat_map(|part| [part, ","]).collect();
            // The step may run as any user.
            rewritten.push(format!("--mount=type=secret,{inherited}target={file},mode=0444"));
            exports.push(format!("[ ! -s {file} ] || export {name}=\"$(cat {file})\"; "));
        }
    }

    let (options, exports) = (rewritten.join(" "), exports.concat());
    match serde_json::from_str::<Vec<String>>(command) {
        Ok(words) if !exports.is_empty() => {
            let shell =
                ["/bin/sh", "-c", &format!("{exports}exec \"$@\""), "sh"].map(str::to_owned);
            format!("RUN {options} {}", serde_json::Value::from([shell.to_vec(), words].concat()))
        }
        _ => format!("RUN {options} {exports}{command}"),
    }
}
