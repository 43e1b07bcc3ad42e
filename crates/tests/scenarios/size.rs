//! A database of 1 GB shows what one of 2 TB needs: costs follow the changes, copies have their own
//! disk, and no data passes through the operator's machine. The checks count bytes, never seconds.

use std::collections::BTreeSet;

use serde_json::Value;

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use super::restores::{hold_a_table, release_the_table, stop_a_restore};

const MB: u64 = 1_000_000;
const TABLES: [&str; 4] = ["part_1", "part_2", "part_3", "part_4"];
const REPOSITORY: &str = "seed-4";
const NODES: [&str; 4] = ["seed-1", "seed-2", "seed-3", REPOSITORY];
const SCRATCH: &str = "/run/ennead-scratch";

/// Slots keep 20 segments: ten of the test, and those that a switchover and the clock begin.
const LITTLE_WAL: &str = r#"expected_gb = 5
settings = { max_slot_wal_keep_size = "320MB", max_wal_size = "64MB", min_wal_size = "32MB" }"#;

/// Makes the scratch space on a node's own disk far too small. Filling that disk would fill the
/// machine's.
const SHRINK: &str = "mount --mkdir -t tmpfs -o size=1m none /var/lib/ennead-disk/scratch";

/// Nobody has its private half.
const SSH_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPPdjDRU+MgQ4oQJsMmb2ZOoVvoPiiYy+JFVLYK64qkc visitor";

const COUNT_SSH: &str = "set -e; nft add table inet measured; \
    nft add chain inet measured arriving '{ type filter hook input priority 0; }'; \
    nft add chain inet measured leaving '{ type filter hook output priority 0; }'; \
    nft add rule inet measured arriving tcp dport 22 counter; \
    nft add rule inet measured leaving tcp sport 22 counter";

/// Writes about 15 MB of WAL a second, until its session ends.
const WRITER: &str = "DO $$ BEGIN FOR round IN 1..400 LOOP
    INSERT INTO busy SELECT repeat('x', 1000) FROM generate_series(1, 2000);
    COMMIT; PERFORM pg_sleep(0.1); END LOOP; END $$";

pub(super) fn add(checks: &mut Checks) {
    checks.require("one repository is left, and the database is to grow", |lab| {
        let spec = lab.place.spec();
        let spec = spec.split("[nodes.seed-5]").next().unwrap();
        lab.place.put("ennead.toml", &format!("{spec}[components.postgres]\nexpected_gb = 5\n"));
        lab.run("up --yes --confirm seed-5").succeeds();
    });
    checks.run("`check` names the times, the scratch volume and its cost", expect_a_forecast);
    checks.require("a database of 1 GB gets a full backup", load);

    checks.run("a daily backup stores little more than the changes", expect_a_small_backup);
    checks.run("tests and copies need no room on the node's own disk", restore_beside_a_full_disk);
    checks.run("a small database comes back without the large one", restore_the_small_one);
    checks.run("`up` changes the platform while a table is restored", change_during_a_restore);
    checks.run("a large database comes back without passing the operator", restore_the_large_one);
    checks.run("a restore keeps a switchover out, until it is stopped", stop_a_restore);
    checks.run("a busy primary's switchover leaves no gap in the WAL", switch_over_while_busy);

    let limited = checks.run("`up` lowers the limits for WAL", |lab| {
        if !lab.place.spec().contains(LITTLE_WAL) {
            lab.place.edit_spec("expected_gb = 5", LITTLE_WAL);
        }
        lab.expect_up();
    });
    checks.after(&limited, "a replica that missed a switchover needs no copy", expect_no_copy);
    checks.after(&limited, "a replica that was away for too long copies by itself", expect_a_copy);
}

/// Runs a shell command on a node when it is dropped, so that a failed check spares later ones.
struct Afterwards<'a>(&'a TestLab, &'a str, &'a str);

impl Drop for Afterwards<'_> {
    fn drop(&mut self) {
        self.0.on(self.1, self.2);
    }
}

#[track_caller]
fn run(lab: &TestLab, arguments: &[&str]) -> String {
    let answer = lab.place.ennead(arguments).succeeds();
    print!("{}", answer.err);
    answer.out
}

/// Runs SQL as a database's owner.
#[track_caller]
fn sql(lab: &TestLab, database: &str, text: &str) -> String {
    run(lab, &["psql", "-d", database, "--", "-qAtc", text]).trim().to_owned()
}

#[track_caller]
fn now(lab: &TestLab) -> String {
    sql(lab, "small", "SELECT clock_timestamp() AT TIME ZONE 'UTC'")
}

#[track_caller]
fn checksums(lab: &TestLab, database: &str) -> [String; 4] {
    let sum = "count(*), sum(hashtext(id::text || md5(noise) || filler))";
    TABLES.map(|table| sql(lab, database, &format!("SELECT {sum} FROM {table}")))
}

fn expect_a_forecast(lab: &TestLab) {
    let findings = run(lab, &["check", "--json"]);
    for words in [
        "a full backup takes",
        "a daily backup takes",
        "a restore, before it replays WAL, takes",
        "a new replica takes",
        "backup-scratch",
        "seed-4 gets an additional disk of 10 GB",
    ] {
        assert!(findings.contains(words), "{words}: {findings}");
    }

    // The platform has no other volume.
    let cost = run(lab, &["check", "--cost"]);
    let volumes = cost.lines().find(|line| line.contains("volume, GB"));
    assert!(volumes.is_some_and(|line| line.split_whitespace().any(|it| it == "10")), "{cost}");
}

fn load(lab: &TestLab) {
    for name in ["big", "small"] {
        run(lab, &["database", "create", name]);
    }
    sql(lab, "small", "CREATE TABLE notes AS SELECT 'keep me' AS note");
    lab.on_ok(&lab.primary(), &format!("set -- 1 {}\n{}", TABLES.len(), include_str!("size.sh")));

    run(lab, &["backup", "create", "--full"]);
}

fn expect_a_small_backup(lab: &TestLab) {
    // One row on every thousandth page.
    for table in TABLES {
        sql(lab, "big", &format!("UPDATE {table} SET filler = 'changed' WHERE id % 8000 = 0"));
    }
    run(lab, &["backup", "create"]);

    let listed = lab.run("backup list --json").succeeds().json();
    let backups = listed[0]["backups"].as_array().unwrap();
    let full = backups.iter().rfind(|it| it["kind"] == "full").unwrap();
    let reported = |backup: &Value| backup["stored_bytes"].as_u64().unwrap();
    let on_disk = |backup: &Value| -> u64 {
        let label = backup["label"].as_str().unwrap();
        let du = format!("du -sB1 /var/lib/pgbackrest/{REPOSITORY}/backup/seed/{label} | cut -f1");
        lab.on_ok(REPOSITORY, &du).trim().parse().unwrap()
    };

    let daily = backups.last().unwrap();
    for (full, daily) in [(reported(full), reported(daily)), (on_disk(full), on_disk(daily))] {
        println!("the full backup has {full} bytes, and the daily one {daily}");
        assert!(full > 400 * MB && daily < full / 20, "{listed}");
    }
}

fn restore_beside_a_full_disk(lab: &TestLab) {
    let _undone = Afterwards(lab, REPOSITORY, "umount /var/lib/ennead-disk/scratch");
    lab.on_ok(REPOSITORY, SHRINK);
    let is_mounted = || lab.on(REPOSITORY, &format!("mountpoint -q {SCRATCH}")).code == 0;

    print!("{}", run(lab, &["backup", "test"]));

    run(lab, &["restore", "--into-copy", "--to", &now(lab)]);
    let count = ["psql", "--copy", "-d", "big", "--", "-qAtc", "SELECT count(*) FROM part_4"];
    assert_eq!(run(lab, &count), "250000\n");
    assert!(is_mounted());
    let attributes = lab.on_ok(REPOSITORY, &format!("lsattr -d {SCRATCH}/copy"));
    assert!(attributes.split(' ').next().unwrap().contains('E'), "not encrypted: {attributes}");

    run(lab, &["backup", "remove-copy"]);
    assert!(!is_mounted());
}

/// Counts what is written to the scratch volume. The copy's size would prove nothing, because the
/// other databases are dropped from it in any case.
fn restore_the_small_one(lab: &TestLab) {
    let device = lab.on_ok(REPOSITORY, "stat -Lc %Hr:%Lr /dev/disk/by-id/scsi-0HC_Volume_*");
    let written = || {
        let counters = std::fs::read_to_string(format!("/sys/dev/block/{}/stat", device.trim()));
        512 * counters.unwrap().split_whitespace().nth(6).unwrap().parse::<u64>().unwrap()
    };
    let time = now(lab);
    sql(lab, "small", "UPDATE notes SET note = note || '?'");
    let before = written();

    run(lab, &["restore", "--database", "small", "--as", "small_before", "--to", &time]);

    let bytes = written() - before;
    println!("{bytes} bytes were written to the scratch volume");
    assert_eq!(sql(lab, "small_before", "TABLE notes"), "keep me");
    assert!((MB..500 * MB).contains(&bytes));
}

/// `up` takes the same lock as a deploy, for which this platform has no workers.
fn change_during_a_restore(lab: &TestLab) {
    let (arguments, _client) = hold_a_table(lab, "paused");
    let primary = lab.primary();
    let mut restore = lab.place.start(&arguments.each_ref().map(String::as_str));
    restore.wait_for("restoring into a copy");

    // The table's lock would make the restore fail after 30 s. Frozen, it lasts as long as needed.
    let thawed = Afterwards(lab, &primary, "systemctl kill -s CONT ennead-restore-load");
    lab.on_ok(&primary, "systemctl kill -s STOP --kill-whom=main ennead-restore-load");
    release_the_table(lab);

    let keys = format!("[operator]\nssh_public_keys = [\"{SSH_KEY}\"]\n\n[tiers.backups]");
    lab.place.edit_spec("[tiers.backups]", &keys);
    lab.expect_up();
    for node in [primary.as_str(), REPOSITORY] {
        assert!(lab.on_ok(node, "cat /root/.ssh/authorized_keys2").contains(SSH_KEY), "{node}");
    }
    assert_eq!(sql(lab, "paused", "SELECT count(*) FROM notes"), "0");

    drop(thawed);
    restore.end().succeeds();
    assert_eq!(sql(lab, "paused", "TABLE notes"), "keep me");
    run(lab, &["backup", "remove-copy"]);
}

fn restore_the_large_one(lab: &TestLab) {
    let (expected, time) = (checksums(lab, "big"), now(lab));
    sql(lab, "big", "DELETE FROM part_1 WHERE id = (SELECT min(id) FROM part_1)");
    let _removed = NODES.map(|node| Afterwards(lab, node, "nft delete table inet measured"));
    for node in NODES {
        lab.on_ok(node, COUNT_SSH);
    }

    run(lab, &["restore", "--database", "big", "--as", "big_before", "--to", &time]);

    let rules = NODES.map(|node| lab.on_ok(node, "nft list table inet measured")).concat();
    let counters = rules.lines().filter_map(|line| line.split_once(" bytes "));
    let bytes: u64 = counters.map(|(_, number)| number.trim().parse::<u64>().unwrap()).sum();
    println!("{bytes} bytes went through SSH");
    assert_eq!(checksums(lab, "big_before"), expected);

    run(lab, &["database", "drop", "big_before", "--confirm", "big_before"]);
    run(lab, &["backup", "remove-copy"]);
    assert!((1..20 * MB).contains(&bytes), "{rules}");
}

/// Returns the name of the segment that a primary writes.
#[track_caller]
fn segment(lab: &TestLab, primary: &str) -> String {
    lab.sql_on(primary, "SELECT pg_walfile_name(pg_current_wal_insert_lsn())").trim().to_owned()
}

/// Returns the place of a segment in the WAL, whatever its timeline.
fn number(segment: &str) -> u64 {
    let part = |at: usize| u64::from_str_radix(&segment[at..at + 8], 16).unwrap();
    part(8) * 256 + part(16)
}

#[track_caller]
fn end_segments(lab: &TestLab, primary: &str, count: usize) {
    for _ in 0..count {
        lab.sql_on(primary, "SELECT pg_logical_emit_message(true, 'size', ''), pg_switch_wal()");
    }
}

fn switch_over_while_busy(lab: &TestLab) {
    let former = lab.primary();
    sql(lab, "small", "CREATE TABLE IF NOT EXISTS busy (filler text)");
    let first = number(&segment(lab, &former));
    let writer = lab.place.start(&["psql", "-d", "small", "--", "-c", WRITER]);
    wait_until("the primary is busy", || number(&segment(lab, &former)) > first + 2);

    run(lab, &["database", "switchover"]);

    drop(writer);
    let primary = lab.primary();
    assert_ne!(primary, former);
    let last = number(&segment(lab, &primary));
    end_segments(lab, &primary, 1);

    // Without partial segments, whose names go on with a dot.
    let whole = format!("{}-*", "?".repeat(24));
    let find =
        format!("find /var/lib/pgbackrest/{REPOSITORY}/archive -name '{whole}' -printf '%f\\n'");
    wait_until("the repository has every segment", || {
        let archived: BTreeSet<u64> = lab.on(REPOSITORY, &find).out.lines().map(number).collect();
        (first..=last).all(|it| archived.contains(&it))
    });
    sql(lab, "small", "DROP TABLE busy");
}

#[track_caller]
fn is_streaming(lab: &TestLab, primary: &str, replica: &str) -> bool {
    let state =
        format!("SELECT state FROM pg_stat_replication WHERE application_name = '{replica}'");
    lab.sql_on(primary, &state) == "streaming\n"
}

/// Returns the primary and its two replicas, once they follow it.
#[track_caller]
fn members(lab: &TestLab) -> (String, [&'static str; 2]) {
    let primary = lab.primary();
    let replicas: Vec<&'static str> =
        NODES[..3].iter().copied().filter(|it| *it != primary).collect();
    wait_until("the replicas follow", || replicas.iter().all(|it| is_streaming(lab, &primary, it)));
    (primary, replicas.try_into().unwrap())
}

/// Returns a time that only a new copy of the database changes.
#[track_caller]
fn copied_at(lab: &TestLab, node: &str) -> String {
    lab.on_ok(node, "stat -c %z /var/lib/postgresql/17/ennead/PG_VERSION")
}

fn expect_no_copy(lab: &TestLab) {
    let (former, [away, next]) = members(lab);
    let before = copied_at(lab, away);
    let slot = format!("FROM pg_replication_slots WHERE slot_name = '{}'", away.replace('-', "_"));
    let holds_rows = || lab.sql_on(&former, &format!("SELECT xmin IS NOT NULL {slot}"));
    wait_until("the replica's slot holds back vacuum", || holds_rows() == "t\n");

    let started = Afterwards(lab, away, "systemctl start patroni");
    lab.on_ok(away, "systemctl stop patroni");
    end_segments(lab, &former, 10);
    wait_until("`status` names the kept WAL", || {
        let status = lab.run("status");
        (status.out + &status.err).contains(&format!("of WAL for {away}, which is away"))
    });
    wait_until("vacuum can go on", || holds_rows() == "f\n");

    let patronictl = "patronictl -c /etc/patroni/config.yml";
    lab.on_ok(&former, &format!("{patronictl} switchover --force --candidate {next}"));
    wait_until("the other replica is the primary", || lab.primary() == next);
    // A checkpoint removes the WAL that nothing holds.
    lab.sql_on(next, "CHECKPOINT");

    drop(started);
    wait_until("the replica follows again", || is_streaming(lab, next, away));
    assert_eq!(copied_at(lab, away), before);
}

fn expect_a_copy(lab: &TestLab) {
    let (primary, [away, _]) = members(lab);
    let before = copied_at(lab, away);

    let started = Afterwards(lab, away, "systemctl start patroni");
    lab.on_ok(away, "systemctl stop patroni");
    let needed = segment(lab, &primary);
    end_segments(lab, &primary, 22);
    wait_until("the replica's WAL is gone", || {
        end_segments(lab, &primary, 1);
        lab.sql_on(&primary, "CHECKPOINT");
        lab.sql_on(&primary, &format!("SELECT name FROM pg_ls_waldir() WHERE name = '{needed}'"))
            .is_empty()
    });

    drop(started);
    wait_until("the replica follows again", || is_streaming(lab, &primary, away));
    assert_ne!(copied_at(lab, away), before);
    lab.expect_settled();
}
