//! Builds and pulls images with buildah. A build runs in the sandbox of `sandbox.sh`.

use std::path::PathBuf;

use camino::Utf8Path;
use ennead_host::{Command, Host as _, LocalHost, PrivateDirectory, environment, files};
use ennead_platform::progress::tell_while;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use serde_json::Value;

use super::builder::{BuildJob, Facts, PLATFORM, PULL_MAX};
use super::dockerfile::{FILES, bases, rewrite};

/// The shell's exit status for a command that is not found.
const MISSING: i32 = 127;
const PACKAGES: &str = "install the packages buildah, netavark, runc, slirp4netns and uidmap, or set ENNEAD_BUILDER=docker";
/// Starts `sandbox.sh`. A single stream keeps lines in order: build steps write to standard output,
/// errors to standard error.
const START: &str = r#"exec 2>&1
for program in buildah runc slirp4netns; do command -v $program > /dev/null || { echo "$program is missing"; exit 127; }; done
if [ "$(id -u)" = 0 ]; then exec bash "$@"; else exec buildah unshare bash "$@"; fi"#;
/// Where build steps find the CAs that this machine trusts.
const CA_DIRECTORY: &str = "/run/ennead-authorities";

/// The prefix of the images that `scripts/base-images` builds in place of Docker Hub's. Under the
/// originals' names, they would also replace those for Podman, which shares buildah's store.
const STAND_INS: &str = "localhost/ennead-stand-in-";

/// Removes this account's cache directory, and from its store the images of applications and the
/// stand-ins. Other images stay.
///
/// # Errors
/// Something cannot be removed.
pub async fn remove_caches() -> Result<(), CommandError> {
    let host = LocalHost::new("this machine");
    for image in own_images(&host).await {
        let remove = Command::new("buildah").args(["rmi", &image]);
        host.run_ok(&remove).await.or_exit(Exit::Internal)?;
    }

    let cache = environment::cache_directory();
    // Go makes its modules read-only. Layers belong to the account's subordinate user IDs.
    let script = r#"chmod -R u+w -- "$0"; rm -rf -- "$0" || buildah unshare rm -rf -- "$0""#;
    let remove = Command::new("sh").args(["-c", script, cache.as_str()]).deadline(PULL_MAX);
    let removed = tell_while(&format!("removing {cache}"), host.run_ok(&remove)).await;
    removed.map(drop).or_exit(Exit::Internal)
}

/// Returns the names of the stand-ins and of applications' images; IDs for those without a name.
async fn own_images(host: &LocalHost) -> Vec<String> {
    let mut images = Vec::new();
    for (filter, prefix) in
        [("label=ennead=application", "localhost/"), ("dangling=false", STAND_INS)]
    {
        let list = Command::new("buildah").args(["images", "--json", "--filter", filter]);
        // An account that cannot use buildah has no images.
        let Ok(listed) = host.run_ok(&list).await else { continue };
        let listed: Vec<Value> = serde_json::from_slice(&listed.stdout).unwrap_or_default();

        for image in listed {
            let names = image["names"].as_array().cloned().unwrap_or_default();
            if names.is_empty() && prefix != STAND_INS {
                images.extend(image["id"].as_str().map(str::to_owned));
            }
            let names = names.iter().filter_map(Value::as_str);
            images.extend(names.filter(|name| name.starts_with(prefix)).map(str::to_owned));
        }
    }
    images
}

pub(super) async fn inspect(image: &str) -> Result<Facts, CommandError> {
    let inspect = Command::new("buildah").args(["inspect", "--type", "image", image]);
    let output =
        LocalHost::new("this machine").run_ok(&inspect).await.or_exit(Exit::ApplyFailed)?;
    let mut facts: Value = serde_json::from_slice(&output.stdout).or_exit(Exit::ApplyFailed)?;

    let id = facts["FromImageID"].as_str().map(str::to_owned);
    let id = id.ok_or_else(|| {
        CommandError::new(Exit::Internal, format!("buildah knows no ID of {image}"))
    })?;

    let [os, architecture] =
        ["os", "architecture"].map(|it| facts["OCIv1"][it].as_str().unwrap_or("?"));
    Ok(Facts {
        id,
        platform: format!("{os}/{architecture}"),
        config: facts["OCIv1"]["config"].take(),
    })
}

/// Returns the option for the nodes' platform, if this machine's is another. With that option,
/// buildah asks the registry even for an image that it has.
fn platform_option() -> Option<String> {
    (!cfg!(target_arch = "x86_64")).then(|| format!("--platform={PLATFORM}"))
}

/// Writes the files of a build to `work`, and returns the command that runs `sandbox.sh` on them.
fn sandbox(
    job: &BuildJob<'_>,
    store: &Utf8Path,
    work: &Utf8Path,
    option: Option<&str>,
) -> Result<Command, CommandError> {
    let BuildJob { source, context, dockerfile_path: path, .. } = job;
    let (dockerfile, files) = (work.join("Dockerfile"), work.join("files"));

    let has_cas = has_extra_cas();
    let preamble = if has_cas { trust_cas() } else { String::new() };
    let rewritten = rewrite(&job.dockerfile, &preamble, |pattern| matching(context, pattern));
    let rewritten = rewritten.map_err(|why| CommandError::usage(format!("{path}: {why}")))?;
    let bases = bases(&rewritten.text, &source.args);

    files::write(&dockerfile, rewritten.text).or_exit(Exit::Internal)?;
    files::make_directory(&files).or_exit(Exit::Internal)?;
    for (name, text) in rewritten.files {
        let path = files.join(name);
        files::make_directory(path.parent().unwrap_or(&files)).or_exit(Exit::Internal)?;
        files::write(&path, text).or_exit(Exit::Internal)?;
    }

    if job.is_for_lab {
        files::write(&work.join("for-lab"), "").or_exit(Exit::Internal)?;
    }
    job.secrets.write(work)?;
    let script = work.join("sandbox.sh");
    files::write(&script, include_str!("sandbox.sh")).or_exit(Exit::Internal)?;

    let build = Command::new("sh")
        .args(["-c", START, "sh", script.as_str()])
        .args(option)
        .args([store.as_str(), work.as_str(), context.as_str(), &job.name])
        .args(bases)
        // The OCI format does not support `SHELL`. The "host" is the sandbox.
        .args(["--", "--format=docker", "--layers", "--pull=false", "--network=host"])
        // runc also supports machines with cgroups v1.
        .args(["--isolation=rootless", "--runtime=runc"])
        .arg(format!("--build-context={FILES}=/files"))
        .args(platform_option())
        .args(job.options())
        .args(has_cas.then(|| format!("--volume=/etc/ssl/certs:{CA_DIRECTORY}:ro")));
    short_names(build, work)
}

/// Returns the ID that `sandbox.sh` has written. The image's name would not do, because a
/// concurrent build may take it over.
fn written_id(work: &Utf8Path) -> Result<Option<String>, CommandError> {
    let id = files::read_text(&work.join("id")).or_exit(Exit::Internal)?;
    Ok(id.map(|id| id.trim().to_owned()))
}

/// Returns the ID of the last image, if nothing that decides it has changed. Changes nothing, so
/// several can run at once.
pub(super) async fn current(
    job: &BuildJob<'_>,
    store: &Utf8Path,
) -> Result<Option<String>, CommandError> {
    let work = PrivateDirectory::create().or_exit(Exit::Internal)?;
    let check = sandbox(job, store, work.path(), Some("--check"))?;
    LocalHost::new("this machine").run_ok(&check).await.or_exit(Exit::ApplyFailed)?;
    written_id(work.path())
}

/// Builds an image, and returns its ID. `store` is the directory for this application's layers.
pub(super) async fn build(job: &BuildJob<'_>, store: &Utf8Path) -> Result<String, CommandError> {
    let work = PrivateDirectory::create().or_exit(Exit::Internal)?;
    let build = sandbox(job, store, work.path(), None)?;

    let output = Box::pin(job.run(&build)).await?;
    if output.success() {
        return written_id(work.path()).map(Option::unwrap_or_default);
    }

    let log = output.stdout_text();
    // A failed step can end with the same status.
    let is_missing = output.status == MISSING && !log.contains("STEP ");
    let error = job.failure(&log).hint(if is_missing { PACKAGES } else { "" });

    let not_pulled = files::read_text(&work.path().join("not-pulled")).ok().flatten();
    let Some(image) = not_pulled.as_deref().and_then(|it| it.lines().next()) else {
        return Err(error);
    };
    Err(error.hint(format!(
        "the base image {image} cannot be pulled: check its name and your connection; for a \
         private registry or a rate limit, run `buildah login` first"
    )))
}

/// Returns whether this machine trusts additional CAs, for example that of a company's proxy.
fn has_extra_cas() -> bool {
    let dirs = ["/usr/local/share/ca-certificates", "/etc/pki/ca-trust/source/anchors"];
    dirs.into_iter().flat_map(|dir| files::list(dir.into())).any(|files| !files.is_empty())
}

/// Returns an instruction that makes a stage's build steps trust this machine's CAs. Neither the
/// CAs nor the variables end up in the image.
fn trust_cas() -> String {
    let variables = [
        "SSL_CERT_FILE",
        "CURL_CA_BUNDLE",
        "GIT_SSL_CAINFO",
        "PIP_CERT",
        "REQUESTS_CA_BUNDLE",
        "NODE_EXTRA_CA_CERTS",
        "CARGO_HTTP_CAINFO",
    ];
    let all = variables.map(|name| format!(" {name}={CA_DIRECTORY}/ca-certificates.crt"));
    format!("ARG{}", all.concat())
}

/// Returns the files and directories that match a pattern, relative to a directory.
fn matching(dir: &Utf8Path, pattern: &str) -> Vec<String> {
    let paths = glob::glob(dir.join(pattern.trim_start_matches('/')).as_str());
    // Links and `..` must not reveal the names of other files.
    let is_inside = |path: &PathBuf| {
        let real = path.parent().and_then(|it| it.canonicalize().ok()).zip(dir.canonicalize().ok());
        real.is_some_and(|(parent, dir)| parent.starts_with(dir))
    };
    let paths = paths.into_iter().flatten().flatten().filter(is_inside);
    paths.filter_map(|path| Some(path.strip_prefix(dir).ok()?.to_str()?.to_owned())).collect()
}

/// Configures buildah to resolve names such as `nginx` like Docker, unless this machine is
/// configured differently.
fn short_names(command: Command, work: &Utf8Path) -> Result<Command, CommandError> {
    const VARIABLE: &str = "CONTAINERS_REGISTRIES_CONF";
    let config =
        environment::read(VARIABLE).unwrap_or_else(|| "/etc/containers/registries.conf".into());
    let config = files::read_text(config.as_str().into()).or_exit(Exit::Usage)?.unwrap_or_default();
    if config.lines().any(|line| line.starts_with("unqualified-search-registries")) {
        return Ok(command);
    }

    let path = work.join("registries.conf");
    files::write(&path, format!("unqualified-search-registries = [\"docker.io\"]\n{config}"))
        .or_exit(Exit::Internal)?;
    Ok(command.env(VARIABLE, path.as_str()))
}

/// Returns the local ID of an image from a registry, which it asks first.
pub(super) async fn download(image: &str) -> Result<String, CommandError> {
    pull(image, "--policy=always").await
}

/// Returns the local ID of an image, if this machine has it.
pub(super) async fn local(image: &str) -> Option<String> {
    pull(image, "--policy=never").await.ok()
}

/// Returns the local ID of an image's stand-in, if this machine has one.
pub(super) async fn stand_in(image: &str) -> Option<String> {
    let short = image.trim_start_matches("docker.io/").trim_start_matches("library/");
    local(&format!("{STAND_INS}{short}")).await
}

async fn pull(image: &str, policy: &str) -> Result<String, CommandError> {
    let work = PrivateDirectory::create().or_exit(Exit::Internal)?;
    let pull = Command::new("buildah").args(["pull", "--quiet", policy]).args(platform_option());
    // Without the transport, the name could choose an archive on this machine, whose tags would
    // replace other images.
    let pull = short_names(pull.arg(format!("docker://{image}")).deadline(PULL_MAX), work.path())?;

    let pulled = LocalHost::new("this machine").run_ok(&pull).await.or_exit(Exit::ApplyFailed)?;
    Ok(pulled.stdout_text().trim().to_owned())
}
