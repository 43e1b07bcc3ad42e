//! Tests whether this machine meets the requirements of individual features.

use camino::Utf8Path;
use ennead_host::{Command, files};

use super::probe::{MEMORY_BYTES_MIN, answer, gigabytes, memory, version};
use super::{DoctorCheck, Need, at_least, check, works};
use crate::world::cause::Cause;
use crate::world::cgroup;
use crate::world::limits::{self, Limits};
use crate::world::{freezer, hold};

/// Minimum limit for inotify instances. A server of a platform uses about four, and this machine
/// needs some too. The kernel's default is 128 per user, and the servers' root is the same user as
/// this machine's.
const INOTIFY_INSTANCES_MIN: u64 = 512;

pub(super) async fn checks() -> Vec<DoctorCheck> {
    let group = format!("ennead-doctor-{}", std::process::id());
    let (freezer, cpu_quota) = (try_freezer(&group), try_cpu_quota(&group));
    let removed = cgroup::remove(&group).await.and_then(|()| cgroup::restore_root());

    let inotify = inotify_instances()
        .and_then(|limit| at_least(limit, INOTIFY_INSTANCES_MIN, |number| number.to_string()));
    let real_time = answer(&Command::new("chrt").args(["-f", "1", "true"])).await;
    let free_bytes = memory().map(|memory| memory.mem_available.unwrap_or(memory.mem_free));

    let all = [
        (
            ("packet queue", "distance between locations and `fault delay`"),
            works(hold::try_queues(&group).await),
            "modprobe nft_compat xt_NFQUEUE nfnetlink_queue",
        ),
        (
            ("real time", "exact delays while this machine is busy"),
            works(real_time),
            "apt install util-linux; run as root with CAP_SYS_NICE",
        ),
        (
            ("free memory", "another platform with Kubernetes"),
            free_bytes.and_then(|bytes| at_least(bytes, MEMORY_BYTES_MIN, gigabytes)),
            "end other programs or labs",
        ),
        (("mkfs.xfs", "volumes with xfs"), mkfs_xfs().await, "apt install xfsprogs; modprobe xfs"),
        (
            ("freezer", "`fault freeze`"),
            works(freezer.and(removed.clone())),
            "mount the freezer's control groups, or boot with systemd.unified_cgroup_hierarchy=1",
        ),
        (
            ("CPU quota", "CPU limits of server types"),
            works(cpu_quota.and(removed)),
            "a kernel with CONFIG_CFS_BANDWIDTH; mount the cpu control groups",
        ),
        (
            ("inotify instances", "more than 30 servers at once"),
            inotify,
            "sysctl fs.inotify.max_user_instances=512",
        ),
    ];

    let show = |((name, what), tried, fix)| check(name, Need::Feature(what), tried, fix);
    all.into_iter().map(show).collect()
}

fn inotify_instances() -> Result<u64, Cause> {
    const PATH: &str = "/proc/sys/fs/inotify/max_user_instances";
    let limit = files::read_text(Utf8Path::new(PATH))?.and_then(|text| text.trim().parse().ok());
    limit.ok_or_else(|| Cause(format!("{PATH} is not a number")))
}

fn create_test_group(group: &str) -> Result<(), Cause> {
    cgroup::ensure(group, Limits { memory_bytes: 1 << 30, cores: 1 }).map(drop)
}

fn try_freezer(group: &str) -> Result<(), Cause> {
    create_test_group(group)?;
    freezer::set(group, true)?;
    freezer::set(group, false)
}

fn try_cpu_quota(group: &str) -> Result<(), Cause> {
    create_test_group(group)?;
    if limits::has_cpu_quota(group)? {
        return Ok(());
    }
    Err(Cause("control groups have neither cpu.cfs_quota_us nor cpu.max".to_owned()))
}

/// Checks for mkfs.xfs, and for a kernel that can mount the file systems that it creates.
async fn mkfs_xfs() -> Result<String, Cause> {
    let installed = version("mkfs.xfs", "-V").await?;
    let supported = files::read_text(Utf8Path::new("/proc/filesystems"))?.unwrap_or_default();
    if supported.lines().any(|line| line.trim() == "xfs") {
        return Ok(installed);
    }

    // The module may not be loaded yet; the first mount loads it.
    let load = Command::new("modprobe").args(["--dry-run", "--quiet", "xfs"]);
    answer(&load).await.map(|_| installed).map_err(|_| Cause("this kernel has no xfs".to_owned()))
}
