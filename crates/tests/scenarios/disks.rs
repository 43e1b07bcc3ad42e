//! A running platform moves to volumes and is encrypted. Then a thief gets its disks, and its
//! servers lose power.

use std::process::Command;

use super::checks::Checks;
use super::core::{deploy, expect_a_fence, sql, visit_at};
use super::lab::{Platform, TestLab, wait_until};

const NODES: [&str; 4] = ["core-1", "core-2", "core-3", "core-4"];
const ENCRYPTED: &str = "[components.disks]\nencrypted = true\n\n[components.guard]";
const VOLUMES: &str = "[components.postgres]\ndisk_gb = 10\n\n[components.guard]";

pub(super) fn checks() -> Checks {
    let spec = [include_str!("core.toml"), "cache = true\n"].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.require("an application is deployed", deploy);
    for add in [add, super::console::add, super::switchover::add] {
        checks.include(add);
    }
    checks
}

fn add(checks: &mut Checks) {
    checks.require("a thief reads a table, the cache, a log line and a key", |lab| {
        assert_eq!(stolen(lab, "plain"), ["cache", "key", "log", "table"]);
    });

    checks.require(
        "`up` encrypts the disks and moves the database to volumes, with one switchover",
        |lab| {
            let timeline =
                || sql(lab, "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int");
            let before: u32 = timeline().trim().parse().unwrap();

            lab.place.edit_spec("[components.guard]", ENCRYPTED);
            lab.place.edit_spec("[components.guard]", VOLUMES);
            lab.expect_up();

            assert_eq!(timeline(), format!("{}\n", before + 1));
            assert_eq!(sql(lab, "SELECT count(*) FROM marks"), "1\n");
            lab.expect_settled();
        },
    );

    checks.run("a thief reads nothing", |lab| assert_eq!(stolen(lab, "sealed"), [""; 0]));
    checks.run("a stolen tunnel key is of no use at another address", |lab| {
        let rules = lab.on_ok("core-4", "nft list table inet ennead-tunnels");
        assert!(rules.contains("udp dport 51820 drop"), "{rules}");
    });

    let rotated = checks
        .run("volumes grow and keys are rotated, and PostgreSQL keeps running", grow_and_rotate);

    checks.around_drill(
        "a power loss of the primary loses no write",
        "power-loss --rto-limit 300",
        expect_a_fence,
    );
    checks.run("after all servers were off, everything comes back", |lab| {
        lab.cut_power(&NODES);
        lab.wait_for_health();
        wait_until("visitors are counted", || visit_at(&lab.address(), 10).ends_with(" visits\n"));
    });

    checks.run("a node that cannot unlock says so, and the recovery key opens it", stay_locked);
    checks.after(
        &rotated,
        "a rebuilt server takes over the volume, and helps others to unlock",
        |lab| {
            // The operator's key is no longer the one that the server was created with.
            lab.run("node replace core-2 --confirm core-2").succeeds();
            assert_eq!(lab.status()["healthy"], true);

            // Only the rebuilt server can help core-4 to unlock now.
            for node in ["core-1", "core-3"] {
                lab.on_ok(node, "systemctl stop ennead-tang.socket");
            }
            lab.cut_power(&["core-4"]);
            wait_until("core-4 is unlocked", || lab.on("core-4", "pgrep -x containerd").code == 0);
            lab.expect_up();
        },
    );

    checks.run("encryption cannot be switched off", |lab| {
        let spec = lab.place.spec();
        lab.place.edit_spec("encrypted = true", "encrypted = false");
        let refused = lab.run("up");
        lab.put_spec_back(&spec);
        assert!(
            refused.code != 0 && format!("{refused:?}").contains("cannot be removed"),
            "{refused:?}"
        );
    });
}

/// Writes markers that contain `word`, and returns the kinds of marker that are found in copies of
/// all disks and volumes.
fn stolen(lab: &TestLab, word: &str) -> Vec<String> {
    let mark = |kind: &str| format!("mark-{word}-{kind}");
    sql(
        lab,
        &format!(
            "CREATE TABLE IF NOT EXISTS marks (it text); INSERT INTO marks VALUES ('{}')",
            mark("table")
        ),
    );
    lab.place.ennead(&["redis-cli", "--", "set", &mark("cache"), "1"]).succeeds();
    lab.run("redis-cli -- save").succeeds();

    for node in NODES {
        let key =
            format!("[ ! -e /etc/patroni/config.yml ] || echo {} > /etc/patroni/mark", mark("key"));
        lab.on_ok(node, &format!("logger {}; {key}; journalctl --sync; sync", mark("log")));
    }

    let mut search = Command::new("python3");
    search.args(["-c", include_str!("stolen.py"), &mark("")]).arg(lab.place.lab_dir());
    let output = search.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

fn grow_and_rotate(lab: &TestLab) {
    let started = || sql(lab, "SELECT pg_postmaster_start_time()");
    let seals = || lab.on_ok("core-1", "ls /var/lib/ennead-disk/seals | grep -v recovery");
    let (before, old) = (started(), seals());

    lab.place.edit_spec("disk_gb = 10", "disk_gb = 20");
    lab.run("secret rotate --all --yes").succeeds();
    lab.expect_up();

    let size = lab.on_ok("core-2", "blockdev --getsize64 /dev/disk/by-id/scsi-0HC_Volume_*");
    assert_eq!(size.trim(), (20_u64 << 30).to_string());
    assert!(seals().lines().all(|seal| !old.contains(seal)));
    assert_eq!(started(), before);
}

fn stay_locked(lab: &TestLab) {
    let node = NODES.into_iter().find(|node| *node != lab.primary()).unwrap();
    let others = || NODES.into_iter().filter(|other| *other != node);
    others().for_each(|it| drop(lab.on_ok(it, "systemctl stop ennead-tang.socket")));
    lab.cut_power(&[node]);

    wait_until("`status` says so", || lab.run("status").out.contains("is locked"));
    wait_until("an alert says so", || lab.run("alerts").out.contains("cannot unlock"));
    assert_eq!(lab.on_ok(node, "ls -A /var/lib/postgresql; pgrep -x postgres || true"), "");

    // Without its seals, only the recovery key can unlock the node.
    lab.on_ok(node, "rm /var/lib/ennead-disk/seals/10.* /mnt/ennead-postgres/seals/10.*");
    lab.expect_up();
}
