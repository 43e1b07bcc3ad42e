//! The files in the lab's state directory: `state.json` contains the state, `endpoint` and `token`
//! are for the lab's clients.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{HostError, files};
use thiserror::Error;

use crate::state::State;
use crate::world::run::{file_error, rename};

/// Why a state directory cannot be used.
#[derive(Debug, Error)]
pub enum StoreError {
    /// A file or directory cannot be read or written.
    #[error(transparent)]
    File(#[from] HostError),
    /// The stored state is malformed.
    #[error("{path} is not the state of a lab")]
    Format {
        /// The file.
        path: Utf8PathBuf,
        /// The cause.
        source: serde_json::Error,
    },
}

/// A state directory.
#[derive(Debug)]
pub struct Store {
    directory: Utf8PathBuf,
}

impl Store {
    /// Creates the directory if it is missing.
    pub fn open(directory: &Utf8Path) -> Result<Self, StoreError> {
        files::make_private_directory(directory)?;
        Ok(Self { directory: directory.into() })
    }

    /// Reads the stored state; `None` if there is none.
    pub fn load(&self) -> Result<Option<State>, StoreError> {
        let path = self.directory.join("state.json");
        let Some(text) = files::read_text(&path)? else { return Ok(None) };
        serde_json::from_str(&text).map(Some).map_err(|source| StoreError::Format { path, source })
    }

    /// Stores the state in a file that only its owner can read, because it can contain a new
    /// server's password. A crash of the machine can lose the newest change. A crash of the daemon
    /// cannot.
    pub fn save(&self, state: &State) -> Result<(), StoreError> {
        let (path, draft) = (self.directory.join("state.json"), self.directory.join("state.new"));
        let text = serde_json::to_vec(state)
            .map_err(|source| StoreError::Format { path: path.clone(), source })?;

        let mut options = File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        let written = options.open(&draft).and_then(|mut file| file.write_all(&text));
        written.map_err(|source| file_error("write", &draft, source))?;
        Ok(rename(&draft, &path)?)
    }

    /// Reads the stored token.
    pub fn token(&self) -> Result<Option<String>, StoreError> {
        let text = files::read_text(&self.directory.join("token"))?;
        Ok(text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()))
    }

    /// Stores a word for the lab's clients: `token`, `endpoint` or `endpoint-of-servers`. Only the
    /// directory's owner can read it: the account that started the lab, perhaps through sudo.
    pub fn save_word(&self, name: &str, word: &str) -> Result<(), StoreError> {
        let path = self.directory.join(name);
        files::write_private(&path, format!("{word}\n"))?;

        let given = self.directory.metadata().and_then(|directory| {
            std::os::unix::fs::lchown(&path, Some(directory.uid()), Some(directory.gid()))
        });
        Ok(given.map_err(|source| file_error("change the owner of", &path, source))?)
    }
}
