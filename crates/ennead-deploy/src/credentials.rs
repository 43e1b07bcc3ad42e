//! Keeps the cloud's tokens and the vault's identity out of images and replicas. An application's
//! author may control which files go into them.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_model::App;
use ennead_platform::paths;
use ennead_spec::{CloudSpec, TokenSource};
use ennead_terminal::error::CommandError;
use ennead_vault::VaultFiles;

/// The real paths of the files with the operator's credentials.
pub struct Credentials {
    tokens: Vec<Utf8PathBuf>,
    identity: Option<Utf8PathBuf>,
}

impl Credentials {
    /// Finds the credentials of a spec in the directory `project`. `cloud` is `None` if the spec is
    /// invalid.
    pub fn of(cloud: Option<&CloudSpec>, project: &Utf8Path) -> Self {
        let real = |path: &Utf8Path| Utf8Path::new(".").join(path).canonicalize_utf8().ok();

        let sources = cloud.iter().flat_map(|it| [&it.token].into_iter().chain(&it.token_of_nodes));
        let tokens = sources.filter_map(|source| match source {
            TokenSource::File(path) => real(&project.join(path)),
            TokenSource::Env(_) | TokenSource::Lab => None,
        });

        let identity = real(&VaultFiles::identity_in(&paths::config_home()));
        Self { tokens: tokens.collect(), identity }
    }

    /// Returns whether a real path is a file with credentials.
    pub fn include(&self, path: &Utf8Path) -> bool {
        self.tokens.iter().chain(&self.identity).any(|file| file == path)
    }

    /// Fails if a real path that an application would get is a file with credentials, or a
    /// directory that contains one.
    pub(super) fn refuse(&self, app: &App, path: &Utf8Path) -> Result<(), CommandError> {
        if let Some(token) = self.tokens.iter().find(|token| token.starts_with(path)) {
            let message = format!("{} could read the Hetzner token in {token}", app.name);
            return Err(CommandError::usage(message)
                .hint("keep the token outside of every `source` and `files`, or use `token_env`"));
        }

        if let Some(identity) = self.identity.as_ref().filter(|it| it.starts_with(path)) {
            let message = format!("{} could read the key to the secrets in {identity}", app.name);
            return Err(CommandError::usage(message).hint(
                "move the application's files to a separate directory, and use that in the spec",
            ));
        }

        Ok(())
    }
}
