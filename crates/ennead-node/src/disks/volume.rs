//! Mounts and grows the database's volume, and prepares file systems for encryption.

use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use ennead_host::{Host, files};

use super::{Disks, VOLUME, cannot, own_device, run};
use crate::problem::Problem;

const DEVICES: &str = "/dev/disk/by-id";
const PREFIX: &str = "scsi-0HC_Volume_";
const GB: u64 = 1_000_000_000;
/// A file system may end this many bytes before its device, and still count as grown.
const SLACK: u64 = GB / 10;

/// The bytes of a file system. Those that are reserved for root are neither used nor free.
pub(crate) struct Space {
    pub(crate) used: u64,
    pub(crate) free: u64,
}

impl Disks<'_> {
    pub(super) async fn mount_volume(&self) -> Result<(), Problem> {
        if self.has_volume()? && !is_volume_mounted() {
            let device = self.volume_device()?;
            files::make_private_directory(VOLUME.into())?;
            allow_encryption(self.host, &device).await?;
            self.run("mount", &["-o", "discard", &device, VOLUME]).await?;
            files::make_private_directory(VOLUME.into())?;
        }
        Ok(())
    }

    /// Lets the file system fill its volume.
    pub(super) async fn grow_volume(&self) -> Result<(), Problem> {
        let Some(wanted_gb) = self.settings.volume_gb else { return Ok(()) };
        grow_file_system(self.host, &self.volume_device()?, wanted_gb).await
    }

    fn volume_device(&self) -> Result<String, Problem> {
        let names = files::list(DEVICES.into())?;
        let mut ids: Vec<&str> = names.iter().filter_map(|it| it.strip_prefix(PREFIX)).collect();
        ids.retain(|id| self.settings.volume_id.as_ref().is_none_or(|wanted| wanted == id));

        match ids.as_slice() {
            [id] => own_device(id),
            _ => Err(Problem::new(format!(
                "the database needs its volume, but {} are attached: `ennead up` attaches it",
                ids.len()
            ))),
        }
    }
}

/// Returns the device of the file system that a directory is on.
pub(super) async fn device_of(host: &dyn Host, dir: &Utf8Path) -> Result<String, Problem> {
    let sources = run(host, "findmnt", &["-nvo", "SOURCE", "-T", dir.as_str()]).await?;
    Ok(sources.split_whitespace().next_back().unwrap_or_default().to_owned())
}

/// Returns the path of the volume with this ID in the cloud.
pub(crate) fn device_path(id: &str) -> String {
    format!("{DEVICES}/{PREFIX}{id}")
}

/// Lets a mounted file system fill its volume, which must have at least this size.
pub(crate) async fn grow_file_system(
    host: &dyn Host,
    device: &str,
    wanted_gb: u32,
) -> Result<(), Problem> {
    let device_bytes = first_number(&run(host, "blockdev", &["--getsize64", device]).await?)?;
    if device_bytes < u64::from(wanted_gb) * GB {
        return Err(Problem::new("the volume has not grown yet: run the same command again"));
    }

    let superblock = run(host, "dumpe2fs", &["-h", device]).await?;
    let number = |name| first_number(field(&superblock, name));
    if device_bytes > number("Block count:")? * number("Block size:")? + SLACK {
        let grown = run(host, "resize2fs", &[device]).await;
        // A container's host may not allow this.
        if !files::exists("/run/systemd/container".into())? {
            grown?;
        }
    }
    Ok(())
}

/// Enables ext4's feature `encrypt`. A container cannot see its devices, so there they must already
/// have it.
pub(crate) async fn allow_encryption(host: &dyn Host, device: &str) -> Result<(), Problem> {
    if files::exists(device.into())? {
        let superblock = run(host, "tune2fs", &["-l", device]).await?;
        if !field(&superblock, "Filesystem features:").split(' ').any(|name| name == "encrypt") {
            run(host, "tune2fs", &["-O", "encrypt", device]).await?;
        }
    }
    Ok(())
}

/// Returns how full the volume is; `None` if it is not mounted.
pub(super) fn used_percent() -> Result<Option<u64>, Problem> {
    if !is_volume_mounted() {
        return Ok(None);
    }

    let Space { used, free } = space(VOLUME.into())?;
    Ok((100 * used).checked_div(used + free))
}

pub(crate) fn space(path: &Utf8Path) -> Result<Space, Problem> {
    let blocks =
        rustix::fs::statvfs(path.as_std_path()).map_err(|error| cannot("measure", path, error))?;
    let used = (blocks.f_blocks - blocks.f_bfree) * blocks.f_frsize;
    Ok(Space { used, free: blocks.f_bavail * blocks.f_frsize })
}

/// Parses the first word of a command's output.
pub(super) fn first_number(output: &str) -> Result<u64, Problem> {
    let word = output.split_whitespace().next().unwrap_or_default();
    word.parse().map_err(|_| Problem::new(format!("expected a size, but got {output:?}")))
}

fn field<'a>(superblock: &'a str, name: &str) -> &'a str {
    superblock.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default()
}

fn is_volume_mounted() -> bool {
    let device = |path: &Utf8Path| path.metadata().ok().map(|metadata| metadata.dev());
    let volume = Utf8Path::new(VOLUME);
    device(volume) != device(&volume.join(".."))
}
