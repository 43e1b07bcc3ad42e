//! Starts a tiny server with the lab's own code: its disk, its container, and the link to it.
//!
//! It needs no image, because it borrows this machine's `/usr`, and its init is a shell script.

use std::fs::Permissions;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use camino::Utf8Path;
use ennead_host::clock::wait_until;
use ennead_host::files::{self, FileLock};

use super::{DoctorCheck, Need, check, works};
use crate::lifecycle::teardown;
use crate::world::cause::Cause;
use crate::world::limits::{self, Limits};
use crate::world::nspawn::{self, Container};
use crate::world::place::{LabPlace, RUNTIME};
use crate::world::{mounts, namespace, network, own_disk};

/// The name of the trial's lab and of its directory. It is always the same, so that the next trial
/// removes what a killed one has left.
const LAB: &str = ".ennead-doctor";
/// The last addresses of the labs' range. No lab has enough servers to reach them.
const PUBLIC: &str = "198.19.255.248/29";
const SERVER: u64 = 1;
/// It ends by itself if the trial is killed.
const INIT: &str = "#!/bin/sh\n: > /started\nexec sleep 60\n";
/// How long the init may take to start, and the router to answer.
const DEADLINE: Duration = Duration::from_secs(20);

const DISK_FIX: &str = "apt install e2fsprogs; modprobe -a loop overlay; in a container, pass in \
                        /dev/loop*; or use `up --own-disks=false`, on ext4 or xfs";
const CONTAINER_FIX: &str = "in a container, make /sys/fs/cgroup writable";
const LINK_FIX: &str = "exempt links named lab-* from your firewall, VPN or network manager";

pub(super) async fn checks(labs: &Utf8Path, own_disks: bool) -> Vec<DoctorCheck> {
    let (place, _lock) = match begin(labs).await {
        Ok(begun) => begun,
        Err(why) => {
            let fix = "choose another directory with --lab-state";
            return vec![check("a directory", Need::Lab, Err(why), fix)];
        }
    };

    // The link comes first and is used last, so that a network manager has time to interfere.
    let mut link = network::ensure_internet(&place).await;
    let disk = mount_disk(&place, own_disks).await;
    let mut checks = vec![check("a server's disk", Need::Lab, works(disk.clone()), DISK_FIX)];
    if disk.is_ok() {
        let booted = works(boot(&place, own_disks).await);
        checks.push(check("a server's container", Need::Lab, booted, CONTAINER_FIX));
        let fix = "boot with cgroup_enable=memory";
        let limit = works(find_memory_limit(&place));
        checks.push(check("memory limits", Need::Feature("Kubernetes"), limit, fix));
    }
    if link.is_ok() {
        link = connect(&place).await;
    }
    checks.push(check("a link to servers", Need::Lab, works(link), LINK_FIX));

    let stopped = stop(&place).await;
    let removed = teardown(LAB, &place.state).await.map_err(|error| Cause::of(&error));
    checks.push(check("a server's removal", Need::Lab, works(stopped.and(removed)), "reboot"));
    checks
}

/// Waits for other trials on this machine, and returns an empty lab.
async fn begin(labs: &Utf8Path) -> Result<(LabPlace, FileLock), Cause> {
    files::make_directory(Utf8Path::new(RUNTIME))?;
    let path = Utf8Path::new(RUNTIME).join("doctor.lock");
    let lock = tokio::task::spawn_blocking(move || files::lock(&path)).await;
    let lock = lock.map_err(|error| Cause::of(&error))??;

    let public = PUBLIC.parse().map_err(|_| Cause(format!("{PUBLIC} is not a prefix")))?;
    let place =
        LabPlace { lab: LAB.to_owned(), state: labs.join(LAB), image: "/usr".into(), public };
    teardown(LAB, &place.state).await.map_err(|error| Cause::of(&error))?;
    place.prepare()?;
    Ok((place, lock))
}

async fn mount_disk(place: &LabPlace, is_own: bool) -> Result<(), Cause> {
    let server = place.server(SERVER);
    let (root, disk) = (server.root(), server.disk(is_own));
    files::make_directory(&root.join("usr"))?;
    if is_own {
        own_disk::make(&server, 1).await?;
        own_disk::mount(&server).await?;
    }
    disk.prepare()?;

    // The first path at which `systemd-nspawn` looks for an init.
    let init = disk.upper().join("lib/systemd/systemd");
    files::make_directory(&disk.upper().join("lib/systemd"))?;
    files::write(&init, INIT)?;
    let failed = |error| Cause(format!("prepare {root}: {error}"));
    std::fs::set_permissions(&init, Permissions::from_mode(0o755)).map_err(failed)?;
    for name in ["bin", "lib", "lib64"] {
        std::os::unix::fs::symlink(format!("usr/{name}"), root.join(name)).map_err(failed)?;
    }

    mounts::mount_overlay(&place.image, &disk.upper(), &disk.work(), &root.join("usr"))
}

async fn boot(place: &LabPlace, has_own_disk: bool) -> Result<(), Cause> {
    let (server, names) = (place.server(SERVER), place.names());
    let name = names.server(SERVER);
    namespace::script(&[format!("netns add {name}")]).await?;

    let container = Container {
        place: &server,
        disk: &server.disk(has_own_disk),
        name: &name,
        host_name: "trial",
        group: &names.server_cgroup(SERVER),
        limits: Limits { memory_bytes: 1 << 30, cores: 1 },
    };
    let mark = &server.root().join("started");
    let started = async {
        nspawn::start(&container).await?;
        let has_run = || async move { mark.exists().then_some(()).ok_or("no init".to_owned()) };
        Ok(wait_until(DEADLINE, Duration::from_millis(5), has_run).await?)
    };

    // The log is about to be removed, and says more than a timeout.
    started.await.map_err(|why| {
        let log = files::read_text(&server.console()).ok().flatten().unwrap_or_default();
        log.lines().last().map_or(why, |line| Cause(line.to_owned()))
    })
}

fn find_memory_limit(place: &LabPlace) -> Result<(), Cause> {
    if limits::has_memory_limit(&place.names().server_cgroup(SERVER))? {
        return Ok(());
    }
    Err(Cause("control groups have no memory controller".to_owned()))
}

/// Connects from this machine to the lab's internet, as `ssh` does to a server.
async fn connect(place: &LabPlace) -> Result<(), Cause> {
    let address = SocketAddr::new(place.name_server().ip(), 22);
    let _listener = namespace::listen(&place.names().internet(), address).await?;

    // From the link's own address, so that this fails if a network manager has removed it.
    let failed = |error| Cause(format!("connect to {address}: {error}"));
    let socket = tokio::net::TcpSocket::new_v4().map_err(failed)?;
    socket.bind((place.operator_address(), 0).into()).map_err(failed)?;
    match tokio::time::timeout(DEADLINE, socket.connect(address)).await {
        Ok(connected) => connected.map(drop).map_err(failed),
        Err(_) => Err(Cause(format!("{address} does not answer"))),
    }
}

/// Stops the server in the steps of a power cut.
async fn stop(place: &LabPlace) -> Result<(), Cause> {
    let (server, names) = (place.server(SERVER), place.names());
    if let Some(container) = nspawn::find(&server)? {
        nspawn::kill(container).await?;
    }
    nspawn::clear(&server, &names.server(SERVER), &names.server_cgroup(SERVER)).await?;
    // A copy of the overlay would keep the disk in use.
    mounts::unmount_copies(&server.root().join("usr"))?;
    own_disk::unmount(&server).await
}
