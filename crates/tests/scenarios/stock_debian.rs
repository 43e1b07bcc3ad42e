//! What containers cannot show: cloud-init, packages from a mirror, the kernel, reboots, and a disk
//! that loses power. The servers are virtual machines with a stock Debian; `vm/` is the cloud
//! around them.

use std::cell::Cell;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::rc::Rc;

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository, require_packages, wait_until};
use super::pod_limits;
use super::recover::wait_for_a_backup;

const DATABASE: &str = "db-old";
const BACKUPS: &str = "backups";

/// The process that runs the virtual machines. It stops them when its input closes.
struct Cloud(Child);

pub(super) fn checks() -> Checks {
    let spec = include_str!("vm/ennead.toml");
    let mut checks = Checks::on(Platform::with_options(spec, &["--remember-only"]));

    // First, so that it needs no other machine, and shares the CPUs with none.
    checks.run("a pod has the same limits as in the lab", |_| {
        require_packages(&["fdisk", "qemu-system-x86"]);
        pod_limits::compare(&image());
    });

    let cloud = Rc::new(Cell::new(None));
    let started = Rc::clone(&cloud);
    checks.require("the image is built", move |lab| {
        require_packages(&["fdisk", "nbdkit", "qemu-system-x86"]);
        started.set(Some(Cloud::start(lab)));
    });

    checks.require("the platform comes up", TestLab::expect_up);
    checks.run("a second `up` changes nothing", TestLab::expect_settled);
    checks.run("the database is backed up", wait_for_a_backup);
    checks.run("the tunnel outlives the private address", lose_the_private_address);
    checks.run("`update` boots a newer kernel", update);
    checks.run("nothing has drifted", expect_no_drift);
    checks.run("the kernel has its settings, and Patroni its watchdog", expect_kernel_settings);
    let cut = checks.run("a power cut loses no commit", cut_the_power);
    checks.after(&cut, "nothing has drifted after the power cut", expect_no_drift);

    checks.finally = Box::new(move |lab| {
        drop(cloud.take());
        lab.forget_checks();
    });
    checks
}

impl Cloud {
    fn start(lab: &TestLab) -> Self {
        let mut python = Command::new("python3");
        python.arg("-B").arg(in_repository("crates/tests/scenarios/vm/cloud.py"));
        python.args([lab.place.lab_dir(), image(), lab.place.path().join("machines")]);
        let mut cloud = Self(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        let kind = BufReader::new(cloud.0.stdout.take().unwrap()).lines().next();
        println!("The machines run {}.", kind.expect("cloud.py has ended").unwrap());
        cloud
    }
}

impl Drop for Cloud {
    fn drop(&mut self) {
        // A panic here would hide why the test failed.
        let _ = self.0.wait();
    }
}

/// Returns the path of the machines' disk, which is built once for each version of its script.
fn image() -> PathBuf {
    let script = in_repository("crates/tests/scenarios/vm/build-image");
    let version = ennead_model::sha256_hex(std::fs::read(&script).unwrap());
    let image = PathBuf::from(format!("/var/cache/ennead/machines/{version:.16}.raw"));
    if !image.exists() {
        std::fs::create_dir_all(image.parent().unwrap()).unwrap();
        assert!(Command::new(script).arg(&image).status().unwrap().success());
    }
    image
}

fn lose_the_private_address(lab: &TestLab) {
    lab.on_ok(BACKUPS, "ip link set enp7s0 down");
    wait_until("`status` names the missing address", || {
        lab.run("status").out.contains("10.2.0.11 is not on this node")
    });
    lab.on_ok(BACKUPS, "ip link set enp7s0 up; /etc/ennead/private-address --wait");
    lab.on_ok(BACKUPS, "ping -c 1 -w 20 10.1.0.11");

    lab.on_ok(BACKUPS, "ip route flush dev wg0");
    wait_until("`status` names the missing route", || {
        lab.run("status").out.contains("no route to 10.1.0.0/24")
    });
    lab.expect_up();
}

fn update(lab: &TestLab) {
    let kernel = || lab.on_ok(DATABASE, "uname -r");
    let before = kernel();
    lab.run("node update").succeeds();

    if kernel() == before {
        let newest = lab.on_ok(DATABASE, "ls -v /boot/vmlinuz-* | tail -n 1");
        assert!(newest.ends_with(&before), "{newest} is installed, but {before} runs");
        panic!("NOT RUN: Debian has no kernel update at the moment");
    }
}

/// Does not run `up`, which would repair any drift.
fn expect_no_drift(lab: &TestLab) {
    lab.wait_for_health();

    let switch = "SELECT pg_current_xact_id(); SELECT pg_walfile_name(pg_switch_wal())";
    let segment = lab.sql_on(DATABASE, switch);
    let find = format!("find /var/lib/pgbackrest | grep {}", segment.lines().last().unwrap());
    wait_until("WAL reaches the backups", || lab.on(BACKUPS, &find).code == 0);
}

fn expect_kernel_settings(lab: &TestLab) {
    // 65,536 for each GiB that the kernel leaves of 4 GB. Its own default would be 65,536 in all.
    let tracked = lab.on_ok(DATABASE, "cat /proc/sys/net/netfilter/nf_conntrack_max");
    let tracked: u32 = tracked.trim().parse().unwrap();
    assert!((3 * 65_536..=4 * 65_536).contains(&tracked), "{tracked} connections can be tracked");

    lab.on_ok(DATABASE, "grep -F '[madvise]' /sys/kernel/mm/transparent_hugepage/enabled");
    lab.on_ok(
        DATABASE,
        "runuser -u postgres -- test -c /dev/patroni-watchdog -a -w /dev/patroni-watchdog",
    );
}

fn cut_the_power(lab: &TestLab) {
    let boot = || lab.on(DATABASE, "cat /proc/sys/kernel/random/boot_id").out;
    let before = boot();
    lab.sql_on(DATABASE, "CREATE TABLE orders AS SELECT generate_series(1, 5000) AS number");

    let (id, ..) = lab.place.servers().into_iter().find(|it| it.1 == DATABASE).unwrap();
    let power = |action: &str| {
        let url = format!("{}/servers/{id}/actions/{action}", lab.place.endpoint());
        let mut curl = Command::new("curl");
        curl.args(["-sfX", "POST", "--oauth2-bearer", &lab.place.token(), &url]);
        assert!(curl.output().unwrap().status.success(), "{action}");
    };

    power("poweroff");
    wait_until("the server is off", || boot().is_empty());
    power("poweron");
    wait_until("the server has booted", || ![before.as_str(), ""].contains(&boot().as_str()));

    lab.primary();
    assert_eq!(lab.sql_on(DATABASE, "SELECT count(*) FROM orders"), "5000\n");
    lab.on_ok(
        DATABASE,
        "lsattr -d /var/lib/postgresql /var/log/journal | grep -c ^[^/]*E | grep -x 2",
    );
}
