//! OCI manifests and layouts, and this machine's cache of the digests of compressed layers.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use ennead_model::sha256_hex;
use ennead_platform::paths;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// Age at which a layout is removed. No command needs one for this long.
const ABANDONED_AFTER: Duration = Duration::from_hours(3);

/// The media type of a [`Manifest`]. Source: the OCI image specification.
pub(super) const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

pub(super) const CONFIG_TYPE: &str = "application/vnd.oci.image.config.v1+json";

/// An OCI image manifest.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Manifest {
    schema_version: u32,
    #[serde(default)]
    media_type: String,
    pub(super) config: Blob,
    pub(super) layers: Vec<Blob>,
}

/// An OCI descriptor.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Blob {
    pub(super) media_type: String,
    /// `sha256:HEX`.
    pub(super) digest: String,
    /// In bytes.
    pub(super) size: u64,
}

impl Manifest {
    pub(super) fn new(config: Blob, layers: Vec<Blob>) -> Self {
        Self { schema_version: 2, media_type: MANIFEST_TYPE.to_owned(), config, layers }
    }

    /// Returns the configuration and the layers, each once.
    pub(super) fn blobs(&self) -> Vec<&Blob> {
        let mut blobs: Vec<&Blob> = self.layers.iter().chain([&self.config]).collect();
        blobs.sort_by_key(|blob| &blob.digest);
        blobs.dedup();
        blobs
    }

    pub(super) fn text(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// Returns its digest as `sha256:HEX`, which names the image in a registry.
    pub(super) fn digest(&self) -> String {
        format!("sha256:{}", sha256_hex(self.text()))
    }
}

/// Creates a directory for a layout, and removes those that killed commands have left.
pub(super) fn temporary_directory() -> Result<(TempDir, Utf8PathBuf), CommandError> {
    let parent = paths::exports().join("layouts");
    files::make_private_directory(&parent).or_exit(Exit::Internal)?;
    for name in files::list(&parent).or_exit(Exit::Internal)? {
        let path = parent.join(name);
        let age = path.metadata().ok().and_then(|it| it.modified().ok()?.elapsed().ok());
        if age.is_some_and(|age| age > ABANDONED_AFTER) {
            files::remove_all(&path).or_exit(Exit::Internal)?;
        }
    }

    let directory = TempDir::new_in(parent).or_exit(Exit::Internal)?;
    let path = Utf8PathBuf::try_from(directory.path().to_owned()).or_exit(Exit::Internal)?;
    Ok((directory, path))
}

/// Fails unless the text is a digest, and so cannot lead to another file or address.
pub(crate) fn digest(text: &str) -> Result<&str, CommandError> {
    let is_hash = |hash: &str| hash.len() == 64 && hash.chars().all(|it| it.is_ascii_hexdigit());
    let wrong = || CommandError::usage(format!("{:?} is not a digest", format!("{text:.80}")));
    text.strip_prefix("sha256:").is_some_and(is_hash).then_some(text).ok_or_else(wrong)
}

/// Returns the path of a blob in an OCI image layout.
pub(crate) fn blob_path(layout: &Utf8Path, blob: &str) -> Result<Utf8PathBuf, CommandError> {
    Ok(layout.join("blobs").join(digest(blob)?.replace(':', "/")))
}

/// Returns what was remembered about an image or a layer; `None` if it is unreadable, so that it is
/// computed again.
pub(super) fn recall<T: DeserializeOwned>(id: &str) -> Option<T> {
    serde_json::from_slice(&files::read(&cache_path(id)).ok()??).ok()
}

pub(super) fn remember(id: &str, value: &impl Serialize) -> Result<(), CommandError> {
    files::write(&cache_path(id), serde_json::json!(value).to_string()).or_exit(Exit::Internal)
}

fn cache_path(id: &str) -> Utf8PathBuf {
    paths::exports().join(format!("{}.json", id.replace(':', "-")))
}
