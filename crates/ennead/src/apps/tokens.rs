//! Keeps the cloud's tokens out of images and replicas. The author of an application may choose which files those get.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_model::App;
use ennead_spec::{CloudSpec, TokenSource};

use crate::error::CommandError;

/// The real paths of the files that hold the cloud's tokens.
#[derive(Default)]
pub(crate) struct TokenFiles(Vec<Utf8PathBuf>);

impl TokenFiles {
    /// Finds those of a spec, whose folder is `project`.
    pub(crate) fn of(cloud: &CloudSpec, project: &Utf8Path) -> Self {
        let real = |source: &TokenSource| match source {
            TokenSource::File(path) => {
                Utf8Path::new(".").join(project).join(path).canonicalize_utf8().ok()
            }
            TokenSource::Env(_) | TokenSource::Lab => None,
        };
        Self([&cloud.token].into_iter().chain(&cloud.token_of_nodes).filter_map(real).collect())
    }

    /// Returns whether a real path is one of them.
    pub(crate) fn include(&self, path: &Utf8Path) -> bool {
        self.0.iter().any(|token| token == path)
    }

    /// Fails if a real path that an application would get is one of them, or a folder that contains one.
    pub(super) fn refuse(&self, app: &App, path: &Utf8Path) -> Result<(), CommandError> {
        let Some(token) = self.0.iter().find(|token| token.starts_with(path)) else {
            return Ok(());
        };
        let message = format!("{} could read the cloud's token in {token}", app.name);
        Err(CommandError::usage(message)
            .hint("keep the token outside of every `source` and `files`, or use `token_env`"))
    }
}
