//! Builds, pulls and exports images with the operator's Docker engine.

use std::time::Duration;

use camino::Utf8Path;
use ennead_host::{Command, Host as _, LocalHost, Output, PrivateDirectory, files};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use serde::Deserialize;

use super::builder::{BuildJob, Facts, PLATFORM, PULL_MAX};
use super::oci::{self, Blob, Manifest};

const EXPORT_MAX: Duration = Duration::from_mins(30);
/// The first bytes of compressed layers. Source: RFC 1952 and RFC 8878.
const COMPRESSED: [(&[u8], &str); 2] = [(b"\x1f\x8b", "gzip"), (b"\x28\xb5\x2f\xfd", "zstd")];

/// An entry of `docker image inspect`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Inspected {
    id: String,
    os: String,
    architecture: String,
    #[serde(default)]
    config: serde_json::Value,
    /// `NAME@DIGEST` for each repository. With containerd's image store, also for local builds.
    repo_digests: Option<Vec<String>>,
}

/// The entry in `manifest.json` of `docker save`. Its paths are relative to the archive.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    layers: Vec<String>,
}

/// Fails unless a Docker engine responds.
pub(super) async fn require_engine() -> Result<(), CommandError> {
    let version = run_ok(&docker(["version", "--format", "{{.Server.Version}}"])).await;
    version.map(drop).map_err(|error| {
        CommandError::usage(format!("Docker does not answer: {}", error.message))
            .hint("start Docker Desktop, or another engine; see docs/guide/install.md#images")
    })
}

/// Builds an image, and returns its ID.
pub(super) async fn build(job: &BuildJob<'_>) -> Result<String, CommandError> {
    let work = PrivateDirectory::create().or_exit(Exit::Internal)?;
    job.secrets.write(work.path())?;

    // Docker looks for `NAME.dockerignore` beside the Dockerfile.
    let mut dockerfile = job.dockerfile_path.clone();
    if !dockerfile.is_file() {
        dockerfile = work.path().join("Dockerfile");
        files::write(&dockerfile, &job.dockerfile).or_exit(Exit::Internal)?;
    }

    // A concurrent build of another checkout may overwrite the usual tag.
    let unique = format!("{}:build-{:x}", job.name, rand::random::<u64>());
    let secret = |id| format!("--secret=id={id},src={}/secrets/values/{id}", work.path());
    // BuildKit reports its steps on standard error.
    let build = Command::new("sh")
        .args(["-c", r#"exec docker "$@" 2>&1"#, "sh"])
        .args(["build", "--progress=plain", "--label=ennead=application"])
        .args(["--platform", PLATFORM, "--tag", &job.name, "--tag", &unique])
        .args(["--file", dockerfile.as_str()])
        .args(job.options())
        .args(job.app.build_secrets().iter().map(secret))
        .arg(job.context.as_str())
        .env("DOCKER_BUILDKIT", "1")
        .env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1");

    let output = Box::pin(job.run(&build)).await?;
    if !output.success() {
        return Err(job.failure(&output.stdout_text()));
    }

    let image = inspect(&unique).await?.id;
    run_ok(&docker(["image", "rm", "--no-prune", &unique])).await?;
    refuse_secrets(job, &image).await?;
    Ok(image)
}

/// Fails if a layer or the configuration of an image contains one of the build's secrets.
async fn refuse_secrets(job: &BuildJob<'_>, image: &str) -> Result<(), CommandError> {
    if job.secrets.searched().next().is_none() {
        return Ok(());
    }

    let (_guard, directory) = oci::temporary_directory()?;
    let saved = save(image, &directory).await?;

    for name in saved.layers.iter().chain([&saved.config]) {
        // Docker compresses the layers that it builds with gzip, if at all.
        let mut path = directory.join(name);
        if compression(&path)? == Some("gzip") {
            let unpacked = directory.join("unpacked");
            gzip("-dc", &path, &unpacked).await?;
            path = unpacked;
        }

        for (id, text) in job.secrets.searched() {
            if files::contains(&path, text.as_bytes()).await.or_exit(Exit::Internal)? {
                let app = &job.app.name;
                let message = format!("{app}: a step wrote the secret {id} into the image");
                return Err(CommandError::failed(message)
                    .hint("remove it in the same step, or use build_args if it is public"));
            }
        }
    }

    Ok(())
}

/// Returns how a layer is compressed. With containerd's image store, Docker saves layers
/// compressed.
fn compression(layer: &Utf8Path) -> Result<Option<&'static str>, CommandError> {
    let start = files::read_start(layer, 4).or_exit(Exit::Internal)?;
    Ok(COMPRESSED.iter().find(|(magic, _)| start.starts_with(magic)).map(|(_, name)| *name))
}

async fn gzip(options: &str, from: &Utf8Path, to: &Utf8Path) -> Result<(), CommandError> {
    let script = ["-c", r#"gzip "$0" < "$1" > "$2""#, options, from.as_str(), to.as_str()];
    run_ok(&Command::new("sh").args(script).deadline(EXPORT_MAX)).await.map(drop)
}

/// Pulls an image.
pub(super) async fn download(image: &str) -> Result<(), CommandError> {
    let pull = docker(["pull", "--quiet", "--platform", PLATFORM, "--", image]).deadline(PULL_MAX);
    run_ok(&pull).await.map(drop)
}

pub(super) async fn inspect(image: &str) -> Result<Facts, CommandError> {
    let Inspected { id, os, architecture, config, .. } = inspected(image).await?;
    Ok(Facts { id, platform: format!("{os}/{architecture}"), config })
}

/// Returns `NAME@DIGEST` of this machine's image, unless it is missing, or Docker knows that it
/// has never been in the repository that its name points to.
pub(super) async fn pinned_name(image: &str) -> Option<String> {
    let name = image.trim_start_matches("docker.io/").trim_start_matches("library/");
    // A colon before a slash belongs to the registry's port.
    let name = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |it| it.0);

    let pinned = inspected(image).await.ok()?.repo_digests?;
    pinned.into_iter().find(|it| it.starts_with(&format!("{name}@")))
}

async fn inspected(image: &str) -> Result<Inspected, CommandError> {
    let output = run_ok(&docker(["image", "inspect", "--", image])).await?;
    let [inspected] = serde_json::from_slice(&output.stdout).or_exit(Exit::ApplyFailed)?;
    Ok(inspected)
}

/// Writes an image's blobs to an OCI layout, and returns its manifest. A layer is not written if
/// `cached` returns a blob for its uncompressed digest.
pub(super) async fn export(
    image: &str,
    layout: &Utf8Path,
    cached: fn(&str) -> Option<Blob>,
) -> Result<Manifest, CommandError> {
    let directory = layout.join("saved");
    let saved = save(image, &directory).await?;

    let mut layers = Vec::new();
    for name in &saved.layers {
        layers.push(export_layer(&directory.join(name), layout, cached).await?);
    }
    let config = add_blob(&directory.join(&saved.config), layout, oci::CONFIG_TYPE).await?;

    files::remove_all(&directory).or_exit(Exit::Internal)?;
    Ok(Manifest::new(config, layers))
}

async fn export_layer(
    path: &Utf8Path,
    layout: &Utf8Path,
    cached: fn(&str) -> Option<Blob>,
) -> Result<Blob, CommandError> {
    let media_type = |compression| format!("application/vnd.oci.image.layer.v1.tar+{compression}");
    if let Some(kind) = compression(path)? {
        return add_blob(path, layout, &media_type(kind)).await;
    }

    let uncompressed = format!("sha256:{}", files::sha256(path).await.or_exit(Exit::Internal)?);
    if let Some(blob) = cached(&uncompressed) {
        return Ok(blob);
    }

    let packed = path.with_extension("gz");
    gzip("-nc", path, &packed).await?;
    let blob = add_blob(&packed, layout, &media_type("gzip")).await?;
    oci::remember(&uncompressed, &blob)?;
    Ok(blob)
}

async fn add_blob(path: &Utf8Path, layout: &Utf8Path, kind: &str) -> Result<Blob, CommandError> {
    let digest = format!("sha256:{}", files::sha256(path).await.or_exit(Exit::Internal)?);
    let size = path.metadata().or_exit(Exit::Internal)?.len();

    // Docker saves a repeated layer as a link to the first.
    let target = oci::blob_path(layout, &digest)?;
    if !target.exists() {
        files::link(&path.canonicalize_utf8().or_exit(Exit::Internal)?, &target)
            .or_exit(Exit::Internal)?;
    }
    Ok(Blob { media_type: kind.to_owned(), digest, size })
}

/// Unpacks the archive of an image into a directory.
async fn save(image: &str, directory: &Utf8Path) -> Result<Saved, CommandError> {
    files::make_directory(directory).or_exit(Exit::Internal)?;
    let archive = directory.join("image.tar");
    run_ok(&docker(["save", "--output", archive.as_str(), image]).deadline(EXPORT_MAX)).await?;

    let unpack = Command::new("tar").args(["-xf", archive.as_str(), "-C", directory.as_str()]);
    run_ok(&unpack.deadline(EXPORT_MAX)).await?;
    files::remove(&archive).or_exit(Exit::Internal)?;

    let manifest = files::read(&directory.join("manifest.json")).or_exit(Exit::Internal)?;
    let [saved] = serde_json::from_slice(&manifest.unwrap_or_default()).or_exit(Exit::Internal)?;
    Ok(saved)
}

fn docker<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Command {
    Command::new("docker").args(arguments)
}

async fn run_ok(command: &Command) -> Result<Output, CommandError> {
    LocalHost::new("this machine").run_ok(command).await.or_exit(Exit::ApplyFailed)
}
