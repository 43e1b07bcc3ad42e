//! Turns an image of this machine into what registries store: a manifest, and compressed blobs.
//!
//! Compressing a base image takes longer than the rest of a deploy. So this machine remembers the
//! digest that each layer had when it was compressed, and compresses it again only for a registry
//! that lacks it.

use std::collections::BTreeMap;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tempfile::TempDir;
use tokio::sync::OnceCell;

use super::builder::Builder;
use super::oci::{Blob, Manifest, blob_path, digest, recall, remember, temporary_directory};

const EXPORT_MAX: Duration = Duration::from_mins(30);
/// How many layers are unpacked at once, because `gzip` uses only one CPU.
const CHECKS_AT_ONCE: usize = 4;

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
        let (manifest, new_blobs) = if let Some(manifest) = recall(image) {
            (manifest, None)
        } else {
            let layout = Layout::write(image, recall).await?;
            (layout.manifest.clone(), Some(layout))
        };
        Ok(Self { image: image.to_owned(), manifest, new_blobs, all_blobs: OnceCell::new() })
    }

    /// Returns the path of a blob's file.
    ///
    /// # Errors
    /// The builder fails, or the export must be [corrected](Self::corrected).
    pub(super) async fn path_of(&self, blob: &Blob) -> Result<Utf8PathBuf, CommandError> {
        if let Some(path) = self.new_blobs.as_ref().and_then(|layout| layout.find(blob)) {
            return Ok(path);
        }

        let all = self.all_blobs.get_or_try_init(|| Layout::write(&self.image, |_| None)).await?;
        let missing = format!("the builder has exported no blob {} of {}", blob.digest, self.image);
        all.find(blob).ok_or_else(|| CommandError::new(Exit::Internal, missing))
    }

    /// Returns a corrected export if a layer's digest differs from the remembered one, as it can
    /// after an update of buildah.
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
    /// Exports an image, skipping the layers that `cached` finds by their uncompressed digests.
    async fn write(image: &str, cached: fn(&str) -> Option<Blob>) -> Result<Self, CommandError> {
        let (directory, path) = temporary_directory()?;
        files::make_directory(&path.join("blobs/sha256")).or_exit(Exit::Internal)?;

        let manifest = match Builder::chosen()? {
            Builder::Buildah => export_new_layers(image, &path, cached).await?,
            Builder::Docker => super::docker::export(image, &path, cached).await?,
        };
        remember(image, &manifest)?;
        Ok(Self { path, manifest, _directory: directory })
    }

    fn find(&self, blob: &Blob) -> Option<Utf8PathBuf> {
        blob_path(&self.path, &blob.digest).ok().filter(|path| path.is_file())
    }
}

/// Like [`export`], but skips the layers that `cached` finds by their uncompressed digests.
async fn export_new_layers(
    image: &str,
    path: &Utf8Path,
    cached: fn(&str) -> Option<Blob>,
) -> Result<Manifest, CommandError> {
    // The image's author wrote this list, so it cannot be trusted.
    let list = "{{range .OCIv1.RootFS.DiffIDs}}{{println .}}{{end}}";
    let claimed = buildah(&["inspect", "--type=image", "--format", list, image]).await?;
    let claimed: Vec<&str> = claimed.split_whitespace().map(digest).collect::<Result<_, _>>()?;

    // buildah skips a layer if a file with its uncompressed digest exists.
    let skipped: BTreeMap<&str, Blob> =
        claimed.iter().filter_map(|it| Some((*it, cached(it)?))).collect();
    for uncompressed in skipped.keys() {
        files::write(&blob_path(path, uncompressed)?, "").or_exit(Exit::Internal)?;
    }
    let mut manifest = export(image, path).await?;

    let mut unverified = BTreeMap::new();
    for (layer, claimed) in manifest.layers.iter_mut().zip(claimed) {
        if let Some(blob) = skipped.get(layer.digest.as_str()) {
            layer.clone_from(blob);
        } else if recall::<Blob>(claimed).as_ref() != Some(layer) {
            unverified.insert(claimed, layer.clone());
        }
    }

    let checks = unverified.iter().map(|(claimed, layer)| remember_if_true(path, claimed, layer));
    let checks = stream::iter(checks.collect::<Vec<_>>());
    checks.buffer_unordered(CHECKS_AT_ONCE).try_collect::<()>().await?;
    Ok(manifest)
}

/// Remembers a compressed layer under the digest that its image claims, if it unpacks to that.
async fn remember_if_true(
    layout: &Utf8Path,
    claimed: &str,
    layer: &Blob,
) -> Result<(), CommandError> {
    if unpacks_to(&blob_path(layout, &layer.digest)?, claimed).await? {
        remember(claimed, layer)?;
    }
    Ok(())
}

/// Has buildah write an image to a layout, and returns its manifest.
async fn export(image: &str, layout: &Utf8Path) -> Result<Manifest, CommandError> {
    let (to, digest) = (format!("oci:{layout}"), layout.join("digest"));
    let options = ["--format=oci", "--disable-compression=false", "--digestfile", digest.as_str()];
    buildah(&[&["push"], &options[..], &[image, &to]].concat()).await?;

    let digest = files::read_text(&digest).or_exit(Exit::Internal)?.unwrap_or_default();
    let text = files::read(&blob_path(layout, digest.trim())?).or_exit(Exit::Internal)?;
    let Manifest { config, layers, .. } =
        serde_json::from_slice(&text.unwrap_or_default()).or_exit(Exit::Internal)?;
    Ok(Manifest::new(config, layers))
}

/// Returns whether a compressed layer has this digest once it is uncompressed.
async fn unpacks_to(layer: &Utf8Path, digest: &str) -> Result<bool, CommandError> {
    let hash = Command::new("sh").args(["-c", r#"gzip -dc < "$0" | sha256sum"#, layer.as_str()]);
    let hash = LocalHost::new("this machine").run_ok(&hash.deadline(EXPORT_MAX)).await;
    Ok(format!("sha256:{:.64}", hash.or_exit(Exit::Internal)?.stdout_text()) == digest)
}

async fn buildah(arguments: &[&str]) -> Result<String, CommandError> {
    let command = Command::new("buildah").args(arguments.iter().copied()).deadline(EXPORT_MAX);
    let output = LocalHost::new("this machine").run_ok(&command).await;
    Ok(output.or_exit(Exit::ApplyFailed)?.stdout_text())
}
