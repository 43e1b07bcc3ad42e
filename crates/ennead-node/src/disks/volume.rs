//! Mounts and grows the database's volume, and prepares file systems for encryption.

use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use ennead_host::files;

use super::{Disks, VOLUME, cannot};
use crate::problem::Problem;

const DEVICES: &str = "/dev/disk/by-id";
const GB: u64 = 1_000_000_000;
/// A file system may end this many bytes before its device, and still count as grown.
const SLACK: u64 = GB / 10;

/// The bytes of a file system. Those that are reserved for root are neither used nor free.
pub(super) struct Space {
    used: u64,
    pub(super) free: u64,
}

impl Disks<'_> {
    pub(super) async fn mount_volume(&self) -> Result<(), Problem> {
        if self.has_volume()? && !is_volume_mounted() {
            let device = volume_device()?;
            files::make_private_directory(VOLUME.into())?;
            self.allow_encryption(&device).await?;
            self.run("mount", &["-o", "discard", &device, VOLUME]).await?;
            files::make_private_directory(VOLUME.into())?;
        }
        Ok(())
    }

    /// Lets the file system fill its volume.
    pub(super) async fn grow_volume(&self) -> Result<(), Problem> {
        let Some(wanted_gb) = self.settings.volume_gb else { return Ok(()) };
        let device = volume_device()?;
        let device_bytes = first_number(&self.run("blockdev", &["--getsize64", &device]).await?)?;
        if device_bytes < u64::from(wanted_gb) * GB {
            return Err(Problem::new("the volume has not grown yet: run the same command again"));
        }
        let superblock = self.run("dumpe2fs", &["-h", &device]).await?;
        let number = |name| first_number(field(&superblock, name));
        if device_bytes > number("Block count:")? * number("Block size:")? + SLACK {
            let grown = self.run("resize2fs", &[&device]).await;
            // The machine of a container may not allow it.
            if !files::exists("/run/systemd/container".into())? {
                grown?;
            }
        }
        Ok(())
    }

    /// Returns the device of the file system that a folder is on.
    pub(super) async fn device_of(&self, folder: &Utf8Path) -> Result<String, Problem> {
        let sources = self.run("findmnt", &["-nvo", "SOURCE", "-T", folder.as_str()]).await?;
        Ok(sources.split_whitespace().next_back().unwrap_or_default().to_owned())
    }

    /// Switches on ext4's feature `encrypt`. A container does not see its devices, and needs them to have it already.
    pub(super) async fn allow_encryption(&self, device: &str) -> Result<(), Problem> {
        if files::exists(device.into())? {
            let superblock = self.run("tune2fs", &["-l", device]).await?;
            if !field(&superblock, "Filesystem features:").split(' ').any(|name| name == "encrypt")
            {
                self.run("tune2fs", &["-O", "encrypt", device]).await?;
            }
        }
        Ok(())
    }
}

/// Returns how full the volume is; `None` if it is not mounted.
pub(super) fn used_percent() -> Result<Option<u64>, Problem> {
    if !is_volume_mounted() {
        return Ok(None);
    }
    let Space { used, free } = space(VOLUME.into())?;
    Ok((100 * used).checked_div(used + free))
}

pub(super) fn space(path: &Utf8Path) -> Result<Space, Problem> {
    let blocks =
        rustix::fs::statvfs(path.as_std_path()).map_err(|error| cannot("measure", path, error))?;
    let used = (blocks.f_blocks - blocks.f_bfree) * blocks.f_frsize;
    Ok(Space { used, free: blocks.f_bavail * blocks.f_frsize })
}

/// Parses the first word of a program's output.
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

fn volume_device() -> Result<String, Problem> {
    let mut names = files::list(DEVICES.into())?;
    names.retain(|name| name.starts_with("scsi-0HC_Volume_"));
    match names.as_slice() {
        [name] => Ok(format!("{DEVICES}/{name}")),
        _ => Err(Problem::new(format!(
            "the database needs its volume, but {} are attached: `ennead up` attaches it",
            names.len()
        ))),
    }
}
