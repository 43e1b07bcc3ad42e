//! A server's container: `systemd-nspawn`, which boots Debian's own init.
//!
//! The container runs in its own session and outlives the daemon. A starter script joins the
//! server's control groups and records its process id before it becomes `systemd-nspawn`. So even a
//! killed daemon never leaves an unrecorded container.

use std::time::Duration;

use camino::Utf8Path;
use ennead_hcloud::lab::artifacts;
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host as _, LocalHost, Run, files};
use ennead_model::order::ARTIFACTS;

use super::cause::Cause;
use super::cgroup::Membership;
use super::limits::Limits;
use super::place::{DiskPlace, ServerPlace};
use super::process::{Process, container_init};
use super::{cgroup, mounts, namespace, run};

/// How long a container's init may take to start running.
const INIT_DEADLINE: Duration = Duration::from_secs(20);

/// How long a killed container may take to exit.
const KILL_DEADLINE: Duration = Duration::from_secs(20);

/// The signal that makes systemd as init power off: glibc's SIGRTMIN + 4.
/// Source: systemd(1), "Signals".
const POWER_OFF_SIGNAL: &str = "38";

/// Joins the control groups given before `--`, records its process, and executes the rest in a new
/// session. Uses only builtins, so that its process id becomes the container's.
///
/// Timers in a server may expire 10 ms late, so that many share one wake-up. By default, the Go
/// runtime wakes up every 70 µs while its process is busy, and on shared CPUs these wake-ups cost
/// more than the work.
const STARTER: &str = include_str!("start-container.sh");

/// A drop-in for the image's `lab-containers.service`, and its path in a server.
const SHARED_CPUS: &str = include_str!("shared-processors.conf");
const SHARED_CPUS_PATH: &str =
    "/run/systemd/system/lab-containers.service.d/shared-processors.conf";

/// Runs the given command and writes its exit status to a file. It opens the file first, because
/// the server may be removed in the meantime. It stays outside the server's control groups, because
/// a process in them would prevent groups below them. Like the container, it outlives the daemon.
const KEEPER: &str = r#"exec 3> "$1"; shift
"$@" 3>&-
echo $? >&3"#;

/// Exit status of `systemd-nspawn --keep-unit` if the server requested a reboot. Source:
/// systemd-nspawn(1), "Exit Status", and systemd's src/nspawn/nspawn.c.
const REBOOT_STATUS: i32 = 133;

/// Timeout for writing a container's exit status.
const EXIT_DEADLINE: Duration = Duration::from_secs(2);

/// The parameters of a container.
#[derive(Debug)]
pub(crate) struct Container<'a> {
    /// The server's files. Its root must be mounted.
    pub(crate) place: &'a ServerPlace,
    pub(crate) disk: &'a DiskPlace,
    /// Name of its network namespace and of the machine.
    pub(crate) name: &'a str,
    /// Its initial host name.
    pub(crate) host_name: &'a str,
    pub(crate) group: &'a str,
    /// Its resource limits.
    pub(crate) limits: Limits,
}

/// Starts a container, and returns it once its init is running.
pub(crate) async fn start(container: &Container<'_>) -> Result<Process, Cause> {
    let place = container.place;
    let membership = cgroup::ensure(container.group, container.limits)?;
    if membership.shares_cpus {
        let own_group = Utf8Path::new(container.group).file_name().unwrap_or_default();
        files::write(&place.drop_in(), SHARED_CPUS.replace("OWN_GROUP", own_group))?;
    }

    files::remove(&place.run())?;
    files::make_directory(&artifacts())?;
    run::detached(&start_command(container, &membership), &place.console())?;

    let booted = wait_until(INIT_DEADLINE, Duration::from_millis(5), || async {
        let process = find(place).map_err(|why| why.to_string())?.ok_or("no container")?;
        match container_init(process.id()) {
            Some(_) => Ok(process),
            None => Err("the container has no init".to_owned()),
        }
    });
    booted.await.map_err(|error| Cause(format!("boot: {error}; see {}", place.console())))
}

fn start_command(container: &Container<'_>, membership: &Membership) -> Command {
    Command::new("setsid")
        .args(["sh", "-c", KEEPER, "keeper", container.place.exit().as_str()])
        .args(["sh", "-ec", STARTER, "start", container.place.run().as_str()])
        .args(membership.files.iter().map(ToString::to_string))
        .arg("--")
        .args(nspawn_arguments(container, membership))
        // /proc/sys/net belongs to the server's own network namespace, so it can safely be
        // writable.
        .env("SYSTEMD_NSPAWN_API_VFS_WRITABLE", "network")
}

fn nspawn_arguments(container: &Container<'_>, membership: &Membership) -> Vec<String> {
    let place = container.place;
    let mut arguments = vec![
        "systemd-nspawn".to_owned(),
        "--quiet".to_owned(),
        "--settings=no".to_owned(),
        format!("--directory={}", place.root()),
        format!("--machine={}", container.name),
        format!("--hostname={}", container.host_name),
        "--register=no".to_owned(),
        "--keep-unit".to_owned(),
        format!("--network-namespace-path={}", namespace::path(container.name)),
        // Without all capabilities, addresses, nftables or TUN devices do not work.
        "--capability=all".to_owned(),
        // For container engines in a server, and for the userspace tunnel.
        "--system-call-filter=@keyring bpf perf_event_open pidfd_getfd".to_owned(),
        "--link-journal=no".to_owned(),
        "--resolv-conf=off".to_owned(),
        "--timezone=off".to_owned(),
        "--console=pipe".to_owned(),
        "--boot".to_owned(),
    ];

    let binds = container.disk.bound();
    arguments.extend(binds.iter().map(|(from, to)| format!("--bind={from}:{to}")));
    // Like their packages, servers get cached artifacts from here, so they need not be uploaded.
    arguments.push(format!("--bind-ro={}:{ARTIFACTS}", artifacts()));
    if membership.shares_cpus {
        arguments.push(format!("--bind-ro={}:{SHARED_CPUS_PATH}", place.drop_in()));
    }
    if container.limits.exceed_machine() {
        // An argument for the server's init. Go programs would keep waking up a second thread that
        // finds no work.
        arguments.push("systemd.setenv=GOMAXPROCS=1".to_owned());
    }
    arguments
}

/// Returns a server's container; `None` if none is running.
pub(crate) fn find(place: &ServerPlace) -> Result<Option<Process>, Cause> {
    let text = files::read_text(&place.run())?.unwrap_or_default();
    Run::parse(&text).map_or(Ok(None), |run| Process::of(&run))
}

/// Returns whether a server whose container has ended requested a reboot; false if its exit status
/// is unknown.
pub(crate) fn is_rebooting(place: &ServerPlace) -> Result<bool, Cause> {
    Ok(exit_status(place)? == Some(REBOOT_STATUS))
}

/// Like [`is_rebooting`], for a container that has only just ended.
pub(crate) async fn wants_reboot(place: &ServerPlace) -> Result<bool, Cause> {
    let written = wait_until(EXIT_DEADLINE, Duration::from_millis(5), || async {
        let status = exit_status(place).map_err(|why| why.to_string())?;
        status.ok_or_else(|| "no exit status".to_owned())
    });
    match written.await {
        Ok(status) => Ok(status == REBOOT_STATUS),
        // The process that writes the status was killed.
        Err(_) => is_rebooting(place),
    }
}

fn exit_status(place: &ServerPlace) -> Result<Option<i32>, Cause> {
    let text = files::read_text(&place.exit())?.unwrap_or_default();
    Ok(text.strip_suffix('\n').and_then(|status| status.parse().ok()))
}

/// Kills a container and everything in it. Returns once all its processes have exited.
///
/// The init is killed first. The kernel then kills all other processes in its namespace, and init
/// exits after the last one.
pub(crate) async fn kill(container: Process) -> Result<(), Cause> {
    let init = container_init(container.id());
    if let Some(init) = &init {
        init.kill();
    }
    container.kill();

    let exited = async {
        if let Some(init) = init {
            init.ended().await?;
        }
        container.ended().await
    };
    tokio::time::timeout(KILL_DEADLINE, exited).await.unwrap_or_else(|_| {
        Err(Cause(format!("still running {} s after being killed", KILL_DEADLINE.as_secs())))
    })
}

/// Requests a power-off from a container's init; no-op if none is running.
pub(crate) async fn ask_to_power_off(place: &ServerPlace) -> Result<(), Cause> {
    let Some(init) = find(place)?.and_then(|container| container_init(container.id())) else {
        return Ok(());
    };

    let signal = format!("-{POWER_OFF_SIGNAL}");
    let command = Command::new("kill").args([signal.as_str(), "--", &init.id().to_string()]);
    LocalHost::new("lab").run_ok(&command).await?;
    Ok(())
}

/// Returns the init of a server's container, once that process runs the server's own binary. Before
/// that, it is still `systemd-nspawn`, which prepares the root. `None` if no container is running.
pub(crate) async fn own_init(place: &ServerPlace) -> Result<Option<Process>, Cause> {
    let binary = |id: i32| {
        let path = format!("/proc/{id}/exe");
        rustix::fs::readlink(path, Vec::new()).map_err(|error| error.to_string())
    };

    let started = wait_until(INIT_DEADLINE, Duration::from_millis(5), || async {
        let Some(container) = find(place).map_err(|why| why.to_string())? else { return Ok(None) };
        let init = container_init(container.id()).ok_or("the container has no init")?;
        if binary(container.id())? == binary(init.id())? {
            return Err("the init has not started yet".to_owned());
        }
        Ok(Some(init))
    });
    started.await.map_err(|error| Cause::of(&error))
}

/// Returns a command that runs in a container, beside its init, but in this machine's network
/// namespace.
pub(crate) fn inside(init: &Process) -> Command {
    let target = init.id().to_string();
    Command::new("nsenter").args(["--target", &target, "--mount", "--uts", "--ipc", "--pid", "--"])
}

/// Removes everything that an ended container left on this machine, except its disk.
pub(crate) async fn clear(place: &ServerPlace, name: &str, group: &str) -> Result<(), Cause> {
    // Its processes may have outlived `systemd-nspawn`.
    cgroup::kill_all(group).await?;
    namespace::remove(name).await?;
    mounts::unmount_below(&place.root())?;
    clear_runtime(name)?;
    cgroup::remove(group).await?;
    files::remove(&place.run())?;
    Ok(())
}

/// Removes the directories in /run that a killed `systemd-nspawn` left behind.
pub(crate) fn clear_runtime(name: &str) -> Result<(), Cause> {
    let runtime = Utf8Path::new("/run/systemd/nspawn");
    for kind in ["propagate", "unix-export"] {
        let dir = runtime.join(kind).join(name);
        mounts::unmount_below(&dir)?;
        files::remove_all(&dir)?;
    }
    Ok(())
}
