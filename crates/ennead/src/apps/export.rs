//! Turns an image of this machine into what registries store: a manifest, and compressed blobs.
//!
//! Compressing a base image takes longer than the rest of a deploy. So this machine remembers the
//! digest that each layer had when it was compressed, and compresses it again only for a registry
//! that lacks it.

use std::collections::BTreeMap;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_model::sha256_hex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::sync::OnceCell;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::paths;

const EXPORT_MAX: Duration = Duration::from_mins(30);
/// No command needs a layout for so long.
const ABANDONED_AFTER: Duration = Duration::from_hours(3);

/// The media type of a [`Manifest`]. Source: the OCI image specification.
pub(super) const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

/// An OCI image manifest.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Manifest {
    schema_version: u32,
    #[serde(default)]
    media_type: String,
    config: Blob,
    layers: Vec<Blob>,
}

/// An OCI descriptor.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Blob {
    media_type: String,
    /// `sha256:HEX`.
    pub(super) digest: String,
    /// In bytes.
    pub(super) size: u64,
}

impl Manifest {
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

/// An image whose blobs are exported when they are needed.
pub(super) struct Export {
    /// Its local ID.
    image: String,
    pub(super) manifest: Manifest,
    /// The blobs that were exported to get the manifest.
    new_blobs: Option<Layout>,
    all_blobs: OnceCell<Layout>,
}

impl Export {
    /// Exports the layers of an image that this machine has never compressed.
    pub(super) async fn of(image: &str) -> Result<Self, CommandError> {
        let (manifest, new_blobs) = if let Some(known) = recall(image) {
            (known, None)
        } else {
            let layout = Layout::write(image, recall).await?;
            (layout.manifest.clone(), Some(layout))
        };
        Ok(Self { image: image.to_owned(), manifest, new_blobs, all_blobs: OnceCell::new() })
    }

    /// Returns the path of a blob's file.
    ///
    /// # Errors
    /// buildah fails, or the export must be [corrected](Self::corrected).
    pub(super) async fn path_of(&self, blob: &Blob) -> Result<Utf8PathBuf, CommandError> {
        if let Some(path) = self.new_blobs.as_ref().and_then(|layout| layout.find(blob)) {
            return Ok(path);
        }
        let all = self.all_blobs.get_or_try_init(|| Layout::write(&self.image, |_| None)).await?;
        let missing = format!("buildah has exported no blob {} of {}", blob.digest, self.image);
        all.find(blob).ok_or_else(|| CommandError::new(Exit::Internal, missing))
    }

    /// Returns a corrected export if a layer has turned out to get another digest than the one that
    /// was remembered, as after an update of buildah.
    pub(super) fn corrected(self) -> Option<Self> {
        let manifest = self.all_blobs.get()?.manifest.clone();
        (manifest != self.manifest).then_some(Self { manifest, ..self })
    }
}

/// An OCI image layout in a temporary directory.
struct Layout {
    path: Utf8PathBuf,
    manifest: Manifest,
    _directory: TempDir,
}

impl Layout {
    /// Exports an image, without the layers that `known` returns for their uncompressed digests.
    async fn write(image: &str, known: fn(&str) -> Option<Blob>) -> Result<Self, CommandError> {
        let directory = temporary_directory()?;
        let path = Utf8PathBuf::try_from(directory.path().to_owned()).or_exit(Exit::Internal)?;
        files::make_directory(&path.join("blobs/sha256")).or_exit(Exit::Internal)?;

        // The image's author has written this list, so it may be false.
        let list = "{{range .OCIv1.RootFS.DiffIDs}}{{println .}}{{end}}";
        let claimed = buildah(&["inspect", "--type=image", "--format", list, image]).await?;
        let claimed: Vec<&str> =
            claimed.split_whitespace().map(digest).collect::<Result<_, _>>()?;

        // buildah skips a layer if a file with its uncompressed digest exists.
        let skipped: BTreeMap<&str, Blob> =
            claimed.iter().filter_map(|it| Some((*it, known(it)?))).collect();
        for uncompressed in skipped.keys() {
            files::write(&blob_path(&path, uncompressed)?, "").or_exit(Exit::Internal)?;
        }
        let mut manifest = export(image, &path).await?;

        for (layer, claimed) in manifest.layers.iter_mut().zip(claimed) {
            if let Some(known) = skipped.get(layer.digest.as_str()) {
                layer.clone_from(known);
            } else if unpacks_to(&blob_path(&path, &layer.digest)?, claimed).await? {
                remember(claimed, layer)?;
            }
        }
        remember(image, &manifest)?;
        Ok(Self { path, manifest, _directory: directory })
    }

    fn find(&self, blob: &Blob) -> Option<Utf8PathBuf> {
        blob_path(&self.path, &blob.digest).ok().filter(|path| path.is_file())
    }
}

/// Creates a directory for a layout, and removes those that killed commands have left.
fn temporary_directory() -> Result<TempDir, CommandError> {
    let parent = paths::exports().join("layouts");
    files::make_private_directory(&parent).or_exit(Exit::Internal)?;
    for name in files::list(&parent).or_exit(Exit::Internal)? {
        let path = parent.join(name);
        let age = path.metadata().ok().and_then(|it| it.modified().ok()?.elapsed().ok());
        if age.is_some_and(|age| age > ABANDONED_AFTER) {
            files::remove_all(&path).or_exit(Exit::Internal)?;
        }
    }
    TempDir::new_in(parent).or_exit(Exit::Internal)
}

/// Has buildah write an image to a layout, and returns its manifest.
async fn export(image: &str, layout: &Utf8Path) -> Result<Manifest, CommandError> {
    let (to, digest) = (format!("oci:{layout}"), layout.join("digest"));
    let options = ["--format=oci", "--disable-compression=false", "--digestfile", digest.as_str()];
    buildah(&[&["push"], &options[..], &[image, &to]].concat()).await?;

    let digest = files::read_text(&digest).or_exit(Exit::Internal)?.unwrap_or_default();
    let text = files::read(&blob_path(layout, digest.trim())?).or_exit(Exit::Internal)?;
    let manifest = serde_json::from_slice(&text.unwrap_or_default()).or_exit(Exit::Internal)?;
    Ok(Manifest { media_type: MANIFEST_TYPE.to_owned(), ..manifest })
}

/// Returns whether a compressed layer has this digest once it is uncompressed.
async fn unpacks_to(layer: &Utf8Path, digest: &str) -> Result<bool, CommandError> {
    let hash = Command::new("sh").args(["-c", r#"gzip -dc < "$0" | sha256sum"#, layer.as_str()]);
    let hash = LocalHost::new("this machine").run_ok(&hash.deadline(EXPORT_MAX)).await;
    Ok(format!("sha256:{:.64}", hash.or_exit(Exit::Internal)?.stdout_text()) == digest)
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

async fn buildah(arguments: &[&str]) -> Result<String, CommandError> {
    let command = Command::new("buildah").args(arguments.iter().copied()).deadline(EXPORT_MAX);
    let output = LocalHost::new("this machine").run_ok(&command).await;
    Ok(output.or_exit(Exit::ApplyFailed)?.stdout_text())
}

/// Returns what was remembered about an image or a layer. An unreadable note is made again.
fn recall<T: DeserializeOwned>(id: &str) -> Option<T> {
    serde_json::from_slice(&files::read(&note_path(id)).ok()??).ok()
}

fn remember(id: &str, value: &impl Serialize) -> Result<(), CommandError> {
    files::write(&note_path(id), serde_json::json!(value).to_string()).or_exit(Exit::Internal)
}

fn note_path(id: &str) -> Utf8PathBuf {
    paths::exports().join(format!("{}.json", id.replace(':', "-")))
}
