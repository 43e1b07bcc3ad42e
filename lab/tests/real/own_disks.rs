//! Servers with separate disks: their size, full and slow disks, and that nothing is left behind.

#![expect(clippy::unwrap_used, reason = "a test that cannot continue fails")]

use std::process::Stdio;
use std::time::Duration;

use camino::Utf8Path;
use tokio::io::AsyncReadExt as _;

use crate::support::{TestLab, count};
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_lab::doctor;
use ennead_lab::lifecycle::census;
use ennead_lab::world::{
    Disks as _, Harm, Harmful as _, RealWorld, ServerSeed, ServerSize, World as _,
};

async fn own_disks(lab: &TestLab) -> RealWorld {
    let world = lab.open().await;
    world.set_own_disks(true);
    world
}

async fn boot(lab: &TestLab, world: &RealWorld, seed: &ServerSeed) {
    world.create_server(seed).await.unwrap();
    world.start(seed.id).await.unwrap();
    lab.wait_for_ssh(seed.id).await;
}

/// Returns the size of a server's root in whole GiB, without the file system's own data.
async fn size_gb(lab: &TestLab, seed: &ServerSeed) -> u64 {
    let output = lab.ssh_ok(seed, "df -B1 --output=size / | tail -1").await;
    output.trim().parse::<u64>().unwrap() >> 30
}

async fn mounts_and_loops(lab: &TestLab) -> (usize, usize) {
    let census = census(&lab.place.lab, &lab.place.state).await.unwrap();

    // A device whose file's directory is gone belongs to no lab.
    for name in files::list("/sys/block".into()).unwrap() {
        let file = format!("/sys/block/{name}/loop/backing_file");
        let file = files::read_text(file.as_str().into()).ok().flatten().unwrap_or_default();
        assert!(!file.starts_with("/disk.img"), "{name}: {file}");
    }

    (count(&census, "mounts"), count(&census, "loops"))
}

/// Starts a process that keeps a private copy of all mounts until it is dropped.
async fn copy_all_mounts() -> tokio::process::Child {
    #[expect(clippy::disallowed_methods, reason = "it has to run beside the test")]
    let mut bystander = tokio::process::Command::new("unshare")
        .args(["--mount", "sh", "-c", "echo; exec cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    bystander.stdout.as_mut().unwrap().read_u8().await.unwrap();
    bystander
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_removes_its_server_although_another_process_has_copied_its_mounts() {
    let labs = tempfile::tempdir_in("/var/tmp").unwrap();
    let labs: &Utf8Path = labs.path().try_into().unwrap();
    if let Some(check) = doctor::missing(labs, true).await {
        panic!("NOT RUN: the lab needs {}: {}", check.name, check.fix);
    }

    let overlay = format!(" {labs}/.ennead-doctor/servers/1/root/usr ");
    let is_mounted = || async {
        let table = files::read_text("/proc/self/mountinfo".into()).unwrap().unwrap();
        table.contains(&overlay).then_some(()).ok_or("the overlay is not mounted".to_owned())
    };
    let bystander = async {
        wait_until(Duration::from_mins(5), Duration::from_millis(1), is_mounted).await.unwrap();
        copy_all_mounts().await
    };
    let (_bystander, missing) = tokio::join!(bystander, doctor::missing(labs, true));
    assert_eq!(missing.map(|check| check.name), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_has_the_size_of_its_type_and_exists_as_long_as_its_server() {
    TestLab::run("test-own-disk", 246, |lab| async move {
        let world = own_disks(&lab).await;
        let one = ServerSeed { disk_gb: 40, ..lab.seed(1, "ash", "us-east").await };
        boot(&lab, &world, &one).await;

        assert_eq!(mounts_and_loops(&lab).await, (3, 1));
        let size = size_gb(&lab, &one).await;
        assert!((38..40).contains(&size), "{size} GB");

        let write = "echo kept > /root/file && echo pods > /var/lib/kubelet/file && rm /etc/motd && sync -f /";
        lab.ssh_ok(&one, write).await;

        // A daemon without the option finds the disk too, and a power cut keeps what was synced.
        drop(world);
        let world = lab.open().await;
        assert_eq!(world.running().await.unwrap(), [1]);

        let bystander = copy_all_mounts().await;
        world.power_off(1).await.unwrap();
        drop(bystander);
        assert_eq!(mounts_and_loops(&lab).await, (0, 0));

        // The next daemon cleans up after one that was killed while it prepared a disk.
        drop(world);
        let dir = lab.place.state.join("servers/1");
        let (file, point) = (dir.join("disk.img"), dir.join("disk"));
        let mount = Command::new("mount").args(["-o", "loop", file.as_str(), point.as_str()]);
        LocalHost::new("test").run_ok(&mount).await.unwrap();
        assert_eq!(mounts_and_loops(&lab).await, (1, 1));
        let world = lab.open().await;
        assert_eq!(mounts_and_loops(&lab).await, (0, 0));

        let size = |disk_gb| ServerSize { cores: 8, memory_bytes: 4 << 30, disk_gb };
        assert!(world.resize(1, size(20)).await.unwrap_err().why.contains("cannot shrink"));
        world.resize(1, size(80)).await.unwrap();
        world.resize(1, size(80)).await.unwrap();

        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        assert_eq!(lab.ssh_ok(&one, "cat /root/file /var/lib/kubelet/file").await, "kept\npods\n");
        let size = size_gb(&lab, &one).await;
        assert!((77..80).contains(&size), "{size} GB");

        world.power_off(1).await.unwrap();
        let again = ServerSeed { disk_gb: 80, ..one.clone() };
        world.rebuild(&again).await.unwrap();
        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        lab.ssh_ok(&one, "test ! -e /root/file && test -e /etc/motd").await;
        let size = size_gb(&lab, &one).await;
        assert!((77..80).contains(&size), "{size} GB");

        world.delete_server(1).await.unwrap();
        assert_eq!(mounts_and_loops(&lab).await, (0, 0));
        assert!(files::list(&lab.place.state.join("servers")).unwrap().is_empty());
    })
    .await;
}

/// Writes to a new block, without reusing an existing one.
const WRITE: &str = "f=$(mktemp /root/new.XXXXXX) && head -c 4096 /dev/urandom > $f && sync $f";

async fn assert_full(lab: &TestLab, seed: &ServerSeed) {
    let output = lab.ssh(seed, WRITE).await;
    assert!(!output.success());
    assert!(output.stderr_tail().contains("No space left on device"), "{output:?}");
    assert_eq!(lab.ssh_ok(seed, "df --output=avail / | tail -1").await.trim(), "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_affects_one_server_only_and_ends_completely() {
    TestLab::run("test-full-disk", 247, |lab| async move {
        let world = lab.open().await;
        let (one, two) = (lab.seed(1, "ash", "us-east").await, lab.seed(2, "ash", "us-east").await);
        world.create_server(&lab.seed(3, "ash", "us-east").await).await.unwrap();
        world.set_own_disks(true);
        boot(&lab, &world, &one).await;
        boot(&lab, &world, &two).await;

        let shared = world.set_harm(&[Harm::FullDisk { servers: vec![1, 3] }]).await.unwrap_err();
        assert!(shared.why.contains("server 3") && shared.why.contains("--own-disks"), "{shared}");
        lab.ssh_ok(&one, WRITE).await;

        let full = [Harm::FullDisk { servers: vec![1] }];
        world.set_harm(&full).await.unwrap();
        world.set_harm(&full).await.unwrap();
        assert_full(&lab, &one).await;
        lab.ssh_ok(&two, WRITE).await;
        let file = lab.place.state.join("servers/1/disk.img");
        let allocated = std::os::unix::fs::MetadataExt::blocks(&file.metadata().unwrap()) * 512;
        assert!(allocated < 1 << 30, "{allocated} bytes of this machine");

        world.set_harm(&[]).await.unwrap();
        lab.ssh_ok(&one, WRITE).await;

        // The disk is also full after a power cycle, and has free space again once the daemon that
        // filled it has ended.
        world.set_harm(&full).await.unwrap();
        world.power_off(1).await.unwrap();
        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        assert_full(&lab, &one).await;

        drop(world);
        let world = own_disks(&lab).await;
        lab.ssh_ok(&one, WRITE).await;

        world.set_harm(&full).await.unwrap();
        world.power_off(1).await.unwrap();
        world.set_harm(&[]).await.unwrap();
        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        lab.ssh_ok(&one, WRITE).await;

        // The disk is full when the lab is removed.
        world.set_harm(&full).await.unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_disk_holds_writes_but_no_power_cut() {
    TestLab::run("test-stall", 219, |lab| async move {
        let world = own_disks(&lab).await;
        let one = lab.seed(1, "ash", "us-east").await;
        boot(&lab, &world, &one).await;
        let stalled = [Harm::StalledDisk { servers: vec![1] }];
        let hangs = async || {
            let write = Box::pin(lab.ssh_ok(&one, WRITE));
            tokio::time::timeout(std::time::Duration::from_secs(3), write).await.is_err()
        };

        world.set_harm(&stalled).await.unwrap();
        assert!(hangs().await);
        world.set_harm(&[]).await.unwrap();
        lab.ssh_ok(&one, WRITE).await;

        world.set_harm(&stalled).await.unwrap();
        assert!(hangs().await);
        world.power_off(1).await.unwrap();
        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        lab.ssh_ok(&one, WRITE).await;

        // A write hangs when the lab is removed.
        world.set_harm(&[]).await.unwrap();
        world.set_harm(&stalled).await.unwrap();
        assert!(hangs().await);
    })
    .await;
}

/// Returns the duration of a script in milliseconds.
async fn duration_ms(lab: &TestLab, seed: &ServerSeed, script: &str) -> u64 {
    let script =
        format!("S=$(date +%s%N); {script} >&2 && echo $(( ($(date +%s%N) - S) / 1000000 ))");
    lab.ssh_ok(seed, &script).await.trim().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_separate_disk_is_slow_for_delayed_writes_too() {
    TestLab::run("test-slow-disk", 248, |lab| async move {
        let world = own_disks(&lab).await;
        let (one, two) = (lab.seed(1, "ash", "us-east").await, lab.seed(2, "ash", "us-east").await);
        boot(&lab, &world, &one).await;
        boot(&lab, &world, &two).await;

        let slow = Harm::SlowDisk { servers: vec![1], bytes_per_second: 2_000_000 };
        world.set_harm(std::slice::from_ref(&slow)).await.unwrap();
        let direct = "dd if=/dev/zero of=/root/x bs=1M count=8 oflag=direct";
        // With delayed writes, the kernel writes the file later, here because of `sync`.
        let delayed = "dd if=/dev/zero of=/root/x bs=1M count=8 && sync -f /root";
        for script in [direct, delayed] {
            let ms = duration_ms(&lab, &one, script).await;
            assert!(ms >= 3500, "8 MiB at 2 MB/s took {ms} ms: {script}");
        }
        lab.ssh_ok(&two, &format!("timeout 3 sh -c '{direct}'")).await;

        world.set_harm(&[]).await.unwrap();
        for script in [direct, delayed] {
            lab.ssh_ok(&one, &format!("timeout 3 sh -c '{script}'")).await;
        }

        // Pending writes do not delay a power cut, and the next user of the device is not slowed
        // down.
        let crawl = Harm::SlowDisk { servers: vec![1], bytes_per_second: 100_000 };
        world.set_harm(&[crawl]).await.unwrap();
        lab.ssh_ok(&one, "dd if=/dev/zero of=/root/y bs=1M count=64").await;
        world.power_off(1).await.unwrap();
        assert_eq!(limits_of_loops(), Vec::<String>::new());
        world.start(1).await.unwrap();
        // The disk is slow when the lab is removed.
    })
    .await;
    assert_eq!(limits_of_loops(), Vec::<String>::new());
}

/// Returns the speed limits of loop devices for the whole machine. Only cgroup v1 has them.
fn limits_of_loops() -> Vec<String> {
    let path = "/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device";
    let text = files::read_text(path.into()).unwrap().unwrap_or_default();
    text.lines().filter(|line| line.starts_with("7:")).map(str::to_owned).collect()
}
