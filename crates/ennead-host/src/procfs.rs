//! What `/proc` says about this Linux machine and its processes.
//!
//! The functions about a process find nothing if it has ended, or this account may not look at it.

use std::fmt::Display;

use procfs_core::FromRead;
pub use procfs_core::Meminfo;
pub use procfs_core::process::{Io, MountInfo, Stat, Status};

use crate::{HostError, files};

/// Parses a file of `/proc`, also one of another machine.
pub fn parse<T: FromRead>(content: &[u8]) -> Option<T> {
    // A process chooses its name, which need not be UTF-8.
    T::from_read(String::from_utf8_lossy(content).as_bytes()).ok()
}

pub fn memory() -> Option<Meminfo> {
    parse(&files::read("/proc/meminfo".into()).ok()??)
}

/// Returns the IDs of all processes.
pub fn processes() -> Result<Vec<u32>, HostError> {
    Ok(files::list("/proc".into())?.iter().filter_map(|name| name.parse().ok()).collect())
}

pub fn stat(process: impl Display) -> Option<Stat> {
    parse(text(process, "stat")?.as_bytes())
}

pub fn status(process: impl Display) -> Option<Status> {
    parse(text(process, "status")?.as_bytes())
}

pub fn io(process: impl Display) -> Option<Io> {
    parse(text(process, "io")?.as_bytes())
}

/// Returns the children of a process's main thread, the oldest first.
pub fn children(process: impl Display) -> Vec<u32> {
    let list = text(&process, &format!("task/{process}/children")).unwrap_or_default();
    list.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

/// Returns the mounts that a process sees. Later ones are on top of or inside earlier ones.
pub fn mounts(process: impl Display) -> Option<Vec<MountInfo>> {
    Some(text(process, "mountinfo")?.lines().filter_map(parse_mount).collect())
}

fn parse_mount(line: &str) -> Option<MountInfo> {
    let mut mount = MountInfo::from_line(line).ok()?;
    // The library leaves the kernel's escapes in place.
    mount.mount_point = mount.mount_point.to_str()?.replace("\\040", " ").into();
    Some(mount)
}

/// Returns a file of a process, which is named by its ID or as `self`.
pub fn text(process: impl Display, file: &str) -> Option<String> {
    let content = files::read(format!("/proc/{process}/{file}").as_str().into()).ok()??;
    Some(String::from_utf8_lossy(&content).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_point_may_contain_a_space() {
        let mount = parse_mount(r"30 22 0:31 / /my\040lab/root rw - overlay overlay rw").unwrap();
        assert_eq!(mount.mount_point.to_str(), Some("/my lab/root"));
    }
}
