//! The read-only root file system that all of the lab's servers share, built from Debian packages.
//!
//! It corresponds to the cloud's Debian image. `ennead lab` also installs the platform's packages
//! in it, so a platform is deployed in seconds, without downloads. There is one difference from a
//! normal installation. Debian starts a package's units at once, but here all units are disabled,
//! except those of a plain server. Components enable the units that they need.
//!
//! An image is named after its package list and [`RECIPE`]. It is built under another name and then
//! renamed, so an existing image is always complete.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, HostError, LocalHost, files};
use ennead_model::digest::sha256_hex;
use thiserror::Error;
use tokio::sync::mpsc::UnboundedSender;

use crate::world::mounts;
use crate::world::run;

/// Default directory for images.
pub const IMAGE_CACHE: &str = "/var/cache/ennead/images";

/// Debian's release for the image.
const SUITE: &str = "trixie";

/// Version of the images' content. Change it whenever [`finish`] or the build options change that
/// content.
const RECIPE: &str = "8";

/// Packages of a plain Debian 13 server in the cloud.
const BASE: [&str; 23] = [
    "ca-certificates",
    "cloud-init",
    "cron",
    "curl",
    "dbus",
    "e2fsprogs",
    "iproute2",
    "iputils-ping",
    "kmod",
    "less",
    "netbase",
    "nftables",
    "openssh-server",
    "openssh-sftp-server",
    "procps",
    "python3",
    "sudo",
    "systemd",
    "systemd-sysv",
    "systemd-timesyncd",
    "tzdata",
    "udev",
    "wireguard-tools",
];

/// Units of a plain server. All others are disabled until something enables them. cloud-init's
/// units do nothing while [`CLOUD_INIT_OFF`] exists.
const PRESET: &str = "enable ssh.service
enable cron.service
enable lab-containers.service
enable remote-fs.target
enable dpkg-db-backup.timer
enable cloud-init-main.service
enable cloud-init-local.service
enable cloud-init-network.service
enable cloud-config.service
enable cloud-final.service
disable *
";

/// Units that are useless in a container: consoles, kernel modules, kernel file systems and local
/// logins. They would take a third of the CPU time of a boot.
const MASKED: [&str; 11] = [
    "console-getty.service",
    "container-getty@.service",
    "dev-hugepages.mount",
    "getty@.service",
    "modprobe@.service",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "systemd-ask-password-console.path",
    "systemd-ask-password-wall.path",
    "systemd-logind.service",
    "systemd-udev-load-credentials.service",
];

/// Generators of systemd for hardware and kernel options, which a container does not have. Each
/// would run whenever systemd reloads its units.
const MASKED_GENERATORS: [&str; 8] =
    ["debug", "getty", "gpt-auto", "hibernate-resume", "run", "ssh", "system-update", "tpm2"];

/// The file that disables cloud-init, which takes seconds and which most servers do not need.
pub(crate) const CLOUD_INIT_OFF: &str = "etc/cloud/cloud-init.disabled";

/// The unit that provides what container engines need and a container lacks. It runs only on
/// servers with containerd.
const CONTAINERS: &str = include_str!("lab-containers.service");

/// Settings of the cloud's own image: the default user is root, and cloud-init manages
/// `/etc/hosts`. Networks are configured from outside, like by the cloud's DHCP.
const CLOUD_CONFIG: &str = "datasource_list: [NoCloud, None]
disable_root: false
users: []
manage_etc_hosts: true
network: {config: disabled}
growpart: {mode: 'off'}
resize_rootfs: false
";

/// Why an image could not be built.
#[derive(Debug, Error)]
pub enum ImageError {
    /// A file operation or a command on this machine failed.
    #[error("image {path}: cannot {step}")]
    Step {
        /// The image's directory.
        path: Utf8PathBuf,
        /// The operation.
        step: &'static str,
        /// The cause.
        source: HostError,
    },
    /// The image builder failed.
    #[error("image {path}: mmdebstrap ended with status {status}: {last_lines}")]
    Build {
        /// The image's directory.
        path: Utf8PathBuf,
        /// Its exit status.
        status: i32,
        /// The last lines that it wrote.
        last_lines: String,
    },
    /// The remains of a killed build cannot be removed.
    #[error("image {path}: cannot clear an earlier build: {why}")]
    Clear {
        /// The image's directory.
        path: Utf8PathBuf,
        /// The path and the cause.
        why: String,
    },
}

/// Returns all packages of an image, sorted: those of a plain server, and those that the platform's
/// components declare.
pub fn image_packages(declared: &[String]) -> Vec<String> {
    let mut all: Vec<String> = BASE.iter().map(ToString::to_string).collect();
    all.extend(declared.iter().cloned());
    all.sort();
    all.dedup();
    all
}

/// Returns the path of the image with these packages, whether it exists or not.
pub fn image_path(cache: &Utf8Path, packages: &[String]) -> Utf8PathBuf {
    let text = format!("{SUITE} {RECIPE}\n{}", packages.join("\n"));
    cache.join(sha256_hex(text).chars().take(16).collect::<String>())
}

/// Returns the image with these packages, and builds it if it does not exist. That takes about 45 s
/// and 700 MB for the whole platform. Sends its progress as lines; the receiver may be dropped.
///
/// # Guarantees
/// If two processes build the same image, the second waits for the first and uses its image.
///
/// # Errors
/// [`ImageError`]. The next build removes the remains.
pub async fn ensure_image(
    cache: &Utf8Path,
    packages: &[String],
    progress: &UnboundedSender<String>,
) -> Result<Utf8PathBuf, ImageError> {
    let path = image_path(cache, packages);
    let failed =
        |step| move |source| ImageError::Step { path: image_path(cache, packages), step, source };
    if files::exists(&path).map_err(failed("look for it"))? {
        return Ok(path);
    }

    files::make_directory(cache).map_err(failed("make the cache"))?;
    let lock_path = Utf8PathBuf::from(format!("{path}.lock"));
    let locking = tokio::task::spawn_blocking(move || files::lock(&lock_path)).await;
    let _lock = match locking {
        Ok(lock) => lock.map_err(failed("lock it"))?,
        Err(error) => return Err(ImageError::Clear { path, why: error.to_string() }),
    };

    // Another process may have built it while this one waited for the lock.
    if files::exists(&path).map_err(failed("look for it"))? {
        return Ok(path);
    }

    let building = Utf8PathBuf::from(format!("{path}.tmp"));
    mounts::unmount_below(&building)
        .map_err(|why| ImageError::Clear { path: path.clone(), why: why.to_string() })?;
    files::remove_all(&building).map_err(failed("clear an earlier build"))?;

    build(&building, packages, progress).await?;
    finish(&building).await.map_err(failed("finish it"))?;
    run::rename(&building, &path).map_err(failed("put it in place"))?;

    // If the receiver was dropped, nobody wants the progress.
    let _ = progress.send(format!("image {path} is ready"));
    Ok(path)
}

/// The builder's arguments. Documentation and translations are omitted: the lab does not need them,
/// and they are a tenth of the image.
fn build_arguments(root: &Utf8Path, packages: &[String]) -> Vec<String> {
    vec![
        "--variant=minbase".to_owned(),
        "--mode=root".to_owned(),
        "--dpkgopt=path-exclude=/usr/share/man/*".to_owned(),
        "--dpkgopt=path-exclude=/usr/share/locale/*/LC_MESSAGES/*".to_owned(),
        "--dpkgopt=path-exclude=/usr/share/doc/*".to_owned(),
        "--dpkgopt=path-include=/usr/share/doc/*/copyright".to_owned(),
        "--dpkgopt=force-unsafe-io".to_owned(),
        format!("--include={}", packages.join(",")),
        SUITE.to_owned(),
        root.to_string(),
    ]
}

async fn build(
    root: &Utf8Path,
    packages: &[String],
    progress: &UnboundedSender<String>,
) -> Result<(), ImageError> {
    // If this process is killed, `timeout` ends all of the builder's processes. They would
    // otherwise write to the directory of the next build.
    let tied = Command::new("setpriv").args(["--pdeathsig", "TERM", "timeout", "0"]);
    // Debian 13's mmdebstrap makes all mounts of its namespace private, and leaves them so.
    let builder = tied.args(["unshare", "--mount", "mmdebstrap"]);
    let command = builder.args(build_arguments(root, packages));
    let result = run::follow(&command, |line| progress.send(line.to_owned()).unwrap_or_default())
        .await
        .map_err(|source| ImageError::Step {
            path: root.to_owned(),
            step: "run mmdebstrap",
            source,
        })?;

    if result.status == 0 {
        return Ok(());
    }
    Err(ImageError::Build {
        path: root.to_owned(),
        status: result.status,
        last_lines: result.last_lines.join("; "),
    })
}

/// Prepares a root that many servers can share: removes everything that must be unique to a server.
async fn finish(root: &Utf8Path) -> Result<(), HostError> {
    for name in files::list(&root.join("etc/ssh"))? {
        if name.starts_with("ssh_host_") {
            files::remove(&root.join("etc/ssh").join(name))?;
        }
    }

    files::write(&root.join("etc/systemd/system/lab-containers.service"), CONTAINERS)?;
    let presets = root.join("etc/systemd/system-preset");
    files::make_directory(&presets)?;
    let preset = presets.join("00-ennead-lab.preset");
    files::write(&preset, PRESET)?;
    let apply = Command::new("chroot").arg(root.as_str()).args(["systemctl", "preset-all"]);
    LocalHost::new("image").run_ok(&apply).await?;
    files::remove(&preset)?;

    let mask = Command::new("chroot").arg(root.as_str()).args(["systemctl", "mask"]).args(MASKED);
    LocalHost::new("image").run_ok(&mask).await?;

    let generators = root.join("etc/systemd/system-generators");
    files::make_directory(&generators)?;
    for name in MASKED_GENERATORS {
        // An empty file masks a generator. Source: systemd.generator(7).
        files::write(&generators.join(format!("systemd-{name}-generator")), "")?;
    }

    files::remove(&root.join("var/lib/dbus/machine-id"))?;
    files::write(&root.join("etc/machine-id"), "")?;
    files::write(&root.join("etc/hostname"), "localhost\n")?;
    files::remove(&root.join("etc/resolv.conf"))?;
    files::write(&root.join("etc/resolv.conf"), "")?;
    files::write(&root.join("etc/cloud/cloud.cfg.d/90-ennead-lab.cfg"), CLOUD_CONFIG)?;
    files::write(&root.join(CLOUD_INIT_OFF), "")?;

    // Newer than /usr, so that servers do not rebuild caches that the packages have already built.
    files::write(&root.join("etc/.updated"), "")?;
    files::write(&root.join("var/.updated"), "")
}
