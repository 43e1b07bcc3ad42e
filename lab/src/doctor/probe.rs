//! Tests whether this machine meets the requirements of every lab with real servers.

use camino::Utf8Path;
use ennead_host::procfs::{self, Meminfo};
use ennead_host::{Command, Host as _, LocalHost};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::{DoctorCheck, Need, at_least, check, works};
use crate::world::cause::Cause;

/// Minimum free disk space in bytes, for an image and nine servers with their databases.
const DISK_BYTES_MIN: u64 = 10_000_000_000;

/// Minimum memory in bytes. Nine servers with a platform use about 2 GiB, and everything else gets
/// the same again.
pub(super) const MEMORY_BYTES_MIN: u64 = 4_000_000_000;

/// Minimum limit for open files. The daemon needs several for each server and request.
const OPEN_FILES_MIN: u64 = 4096;

pub(super) async fn checks(state: &Utf8Path) -> Vec<DoctorCheck> {
    let link = ["ip", "link", "add", "probe0", "type", "veth", "peer", "name", "probe1"];
    let table = ["nft", "add", "table", "inet", "probe"];
    let tun = ["ip", "tuntap", "add", "probe", "mode", "tun"];

    let root = if rustix::process::geteuid().is_root() { Ok("yes") } else { Err("no") };
    let architecture =
        if cfg!(target_arch = "x86_64") { Ok("x86-64") } else { Err(std::env::consts::ARCH) };
    let keyring = KEYRINGS.into_iter().find(|path| Utf8Path::new(path).exists()).ok_or("none");
    let owned = |text: Result<&str, &str>| text.map(str::to_owned).map_err(|no| Cause(no.into()));

    let disk = disk_free(state).and_then(|bytes| at_least(bytes, DISK_BYTES_MIN, gigabytes));
    let memory = memory().and_then(|it| at_least(it.mem_total, MEMORY_BYTES_MIN, gigabytes));
    let files = raise_open_files();

    let all = [
        ("CPU architecture", owned(architecture), "use an x86-64 machine, like Hetzner's servers"),
        ("root", owned(root), "run the lab as root, for example with sudo"),
        (
            "namespaces",
            in_namespace(&["true"]).await,
            "use a virtual machine, or a privileged container",
        ),
        ("veth links", in_namespace(&link).await, "apt install iproute2; modprobe veth"),
        ("nftables", in_namespace(&table).await, "apt install nftables; modprobe nf_tables"),
        ("TUN", in_namespace(&tun).await, "modprobe tun; in a container, pass in /dev/net/tun"),
        ("mmdebstrap", version("mmdebstrap", "--version").await, "apt install mmdebstrap"),
        ("Debian's archive keys", owned(keyring), "apt install debian-archive-keyring"),
        (
            "systemd-nspawn",
            version("systemd-nspawn", "--version").await,
            "apt install systemd-container",
        ),
        ("SSH client", version("ssh", "-V").await, "apt install openssh-client"),
        ("disk", disk, "free 10 GB in the lab's directory, or put it on another disk"),
        ("memory", memory, "use a larger machine"),
        ("open files", files, "raise the hard limit: ulimit -Hn 4096"),
    ];

    all.into_iter().map(|(name, tried, fix)| check(name, Need::Lab, tried, fix)).collect()
}

/// Raises the limit of this process, which the daemon inherits. Debian's default is 1024, with a
/// far higher hard limit.
fn raise_open_files() -> Result<String, Cause> {
    let Rlimit { current: Some(current), maximum } = getrlimit(Resource::Nofile) else {
        return Ok("no limit".to_owned());
    };

    let wanted = current.max(OPEN_FILES_MIN);
    let raised = Rlimit { current: Some(wanted), maximum: maximum.map(|hard| hard.max(wanted)) };
    let limit = if setrlimit(Resource::Nofile, raised).is_ok() { wanted } else { current };
    at_least(limit, OPEN_FILES_MIN, |number| number.to_string())
}

const KEYRINGS: [&str; 2] = [
    "/usr/share/keyrings/debian-archive-keyring.gpg",
    "/usr/share/keyrings/debian-archive-keyring.pgp",
];

async fn in_namespace(program: &[&str]) -> Result<String, Cause> {
    let command = Command::new("unshare").arg("--net").args(program.iter().copied());
    works(answer(&command).await)
}

/// Returns the first line of a program's version output, which `ssh` writes to standard error.
pub(super) async fn version(program: &str, option: &str) -> Result<String, Cause> {
    let (stdout, stderr) = answer(&Command::new(program).arg(option)).await?;
    let text = if stdout.trim().is_empty() { stderr } else { stdout };
    Ok(text.lines().next().unwrap_or_default().trim().to_owned())
}

pub(super) async fn answer(command: &Command) -> Result<(String, String), Cause> {
    let output = LocalHost::new("doctor").run_ok(command).await?;
    Ok((output.stdout_text(), output.stderr_tail()))
}

fn disk_free(state: &Utf8Path) -> Result<u64, Cause> {
    let stats = rustix::fs::statvfs(state.as_str()).map_err(|error| Cause::of(&error))?;
    Ok(stats.f_bavail.saturating_mul(stats.f_frsize))
}

pub(super) fn memory() -> Result<Meminfo, Cause> {
    procfs::memory().ok_or_else(|| Cause("cannot read /proc/meminfo".to_owned()))
}

/// Formats bytes with tenths of a gigabyte.
pub(super) fn gigabytes(bytes: u64) -> String {
    format!("{}.{} GB", bytes / 1_000_000_000, bytes / 100_000_000 % 10)
}
