//! Finds the services that must stop while a directory moves.

use std::collections::BTreeSet;
use std::path::PathBuf;

use camino::Utf8Path;
use ennead_host::{files, procfs};

use super::{DATABASE, Disks};
use crate::problem::Problem;

/// Services that may write to a directory at any time, even if they have no file open right now.
const WRITERS: [(&str, &str); 5] = [
    (DATABASE, "patroni.service"),
    ("/var/lib/etcd", "etcd.service"),
    ("/var/lib/etcd", "kubernetes-etcd.service"),
    ("/var/lib/valkey", "valkey-server*.service"),
    ("/var/lib/valkey", "ennead-sentinel.service"),
];
const NEVER_STOPPED: [&str; 2] = ["ssh.service", "systemd-journald.service"];

impl Disks<'_> {
    /// Returns the services that write to a directory, or have files open or mounts of their own
    /// there.
    pub(super) async fn users(&self, dir: &Utf8Path) -> Result<Vec<String>, Problem> {
        let this = std::process::id();
        let shared: BTreeSet<PathBuf> = mounts(this).map(|mount| mount.mount_point).collect();

        let mut units = BTreeSet::new();
        for process in procfs::processes()? {
            let private = mounts(process).filter(|mount| !shared.contains(&mount.mount_point));
            let mounted = private.flat_map(|mount| [mount.root.into(), mount.mount_point]);
            if mounted.chain(open_paths(process)).any(|path| path.starts_with(dir)) {
                units.extend(service_of(process));
            }
        }

        for (_, unit) in WRITERS.into_iter().filter(|(written, _)| dir == *written) {
            let list = ["list-units", "--plain", "--no-legend", "--state=active,activating", unit];
            let running = self.run("systemctl", &list).await?;
            let names = running.lines().filter_map(|row| row.split_whitespace().next());
            units.extend(names.map(str::to_owned));
        }

        let own = service_of(this);
        units.retain(|unit| !NEVER_STOPPED.contains(&unit.as_str()) && Some(unit) != own.as_ref());
        Ok(units.into_iter().collect())
    }
}

fn mounts(process: u32) -> impl Iterator<Item = procfs::MountInfo> {
    procfs::mounts(process).into_iter().flatten()
}

/// Returns the open files and the working directory.
fn open_paths(process: u32) -> Vec<PathBuf> {
    let process = Utf8Path::new("/proc").join(process.to_string());
    let descriptors = files::list(&process.join("fd")).unwrap_or_default();
    let links = descriptors.iter().map(|number| process.join("fd").join(number));
    links.chain([process.join("cwd")]).filter_map(|link| link.read_link().ok()).collect()
}

fn service_of(process: u32) -> Option<String> {
    procfs::text(process, "cgroup")?.lines().find_map(|line| {
        let (_, groups) = line.split_once("/system.slice/")?;
        let unit =
            groups.split('/').find(|group| Utf8Path::new(group).extension() != Some("slice"))?;
        (Utf8Path::new(unit).extension() == Some("service")).then(|| unit.to_owned())
    })
}
