//! Chooses between buildah and Docker, and defines the input and output that they share.

use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::environment;
use ennead_model::{App, Build};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use super::build_secrets::BuildSecrets;

/// The platform of all nodes.
pub(super) const PLATFORM: &str = "linux/amd64";
pub(super) const PULL_MAX: Duration = Duration::from_mins(30);
/// Number of lines shown of a failed build.
const BUILD_LINES: usize = 30;
/// How many characters are shown of each end of a long error.
const ERROR_END_CHARS: usize = 100;
const VARIABLE: &str = "ENNEAD_BUILDER";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Builder {
    /// In a sandbox, on Linux only.
    Buildah,
    Docker,
}

/// An application's image, and how to build it.
pub(super) struct BuildJob<'a> {
    pub(super) app: &'a App,
    pub(super) source: &'a Build,
    /// The image's name on this machine.
    pub(super) name: String,
    /// The real path of the build's context.
    pub(super) context: Utf8PathBuf,
    /// The Dockerfile's text and path. If ennead generated the text, the path is that of the
    /// context.
    pub(super) dockerfile: String,
    pub(super) dockerfile_path: Utf8PathBuf,
    pub(super) secrets: BuildSecrets,
    /// Whether stand-ins may replace base images.
    pub(super) is_for_lab: bool,
}

/// What a builder knows of an image.
pub(super) struct Facts {
    pub(super) id: String,
    /// For example `linux/amd64`.
    pub(super) platform: String,
    /// The member `config` of its OCI configuration.
    pub(super) config: serde_json::Value,
}

impl Builder {
    /// Returns the builder that `ENNEAD_BUILDER` names. The default is buildah on Linux, because of
    /// its sandbox, and Docker elsewhere.
    pub(super) fn chosen() -> Result<Self, CommandError> {
        let is_linux = cfg!(target_os = "linux");
        match environment::read(VARIABLE).as_deref() {
            None | Some("buildah") if is_linux => Ok(Self::Buildah),
            None | Some("docker") => Ok(Self::Docker),
            Some(other) => Err(CommandError::usage(format!("{VARIABLE} is {other:?}"))
                .hint("set it to `docker`, or on Linux to `buildah`")),
        }
    }

    /// Returns whether the operator has asked for a builder, and so needs no warning about it.
    pub(super) fn is_requested() -> bool {
        environment::read(VARIABLE).is_some()
    }
}

impl BuildJob<'_> {
    /// Returns the options from the spec, which both builders understand.
    pub(super) fn options(&self) -> impl Iterator<Item = String> {
        let target = self.source.target.iter().map(|target| format!("--target={target}"));
        let arguments = self.source.args.iter();
        target.chain(arguments.map(|(name, value)| format!("--build-arg={name}={value}")))
    }

    /// Prints the last lines of a failed build, and returns its error.
    pub(super) fn failure(&self, log: &str) -> CommandError {
        let log = self.secrets.hide(log);
        let lines: Vec<&str> = log.lines().filter(|line| !line.trim().is_empty()).collect();
        for line in &lines[lines.len().saturating_sub(BUILD_LINES)..] {
            ui::say(format!("  {line}"));
        }

        // Docker Desktop ends with an advertisement.
        let error = lines.iter().rfind(|line| line.starts_with("ERROR: ")).or(lines.last());
        let why = error.copied().unwrap_or_default();
        let why =
            ["ERROR: ", "Error: ", "\": "].iter().fold(why, |why, it| why.trim_start_matches(it));
        let why = shortened(why);
        CommandError::failed(format!("{}: the image was not built: {why}", self.app.name))
    }
}

/// Cuts out the middle of a long error, where a builder quotes the step's whole script.
fn shortened(error: &str) -> String {
    let chars: Vec<char> = error.chars().collect();
    if chars.len() <= 3 * ERROR_END_CHARS {
        return error.to_owned();
    }

    let start = String::from_iter(&chars[..ERROR_END_CHARS]);
    let end = String::from_iter(&chars[chars.len() - ERROR_END_CHARS..]);
    format!("{start} ... {end}")
}
