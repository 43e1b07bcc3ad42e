//! Silent damage: it must show in the metrics or in `status`, and the guide's repair must work.
//!
//! The metrics are read on the nodes. The tests of the alert rules cover the path from there to an
//! alert.

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use super::recover::wait_for_a_backup;

const NODES: [&str; 3] = ["core-1", "core-2", "core-3"];
const SLOTS: &str = r#"slots = { feed = { database = "app" } }"#;

pub(super) fn add(checks: &mut Checks) {
    let created = checks.run("`status` names unlogged tables", |lab| {
        lab.run("database create rot").succeeds();
        as_owner(lab, "CREATE UNLOGGED TABLE carts AS SELECT 1");
        let warning = "rot has unlogged tables, which every switchover empties";
        assert!(lab.run("status").out.contains(warning));

        as_owner(lab, "ALTER TABLE carts SET LOGGED");
        assert!(!lab.run("status").out.contains(warning));
    });

    checks.after(&created, "a full sequence and a changed collation are measured", survey);
    checks.after(&created, "the restore test finds an index that lacks rows", index);
    checks.after(&created, "a damaged page is measured, and repaired by a new copy", page);
    checks.run("replicas that are far behind get no reads", lag);
    checks.run("a slot that leaves the spec leaves all instances", slot);
}

#[track_caller]
fn as_owner(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["psql", "-d", "rot", "--", "-qAtc", text]).succeeds().out
}

#[track_caller]
fn as_superuser(lab: &TestLab, text: &str) -> String {
    let psql = ["psql", "-d", "rot", "--superuser", "--", "-qAtc", text];
    lab.place.ennead(&psql).succeeds().out
}

/// Returns fresh metrics of a node. Starts the units twice, because the first start may only join a
/// run in progress.
#[track_caller]
fn metrics(lab: &TestLab, node: &str) -> String {
    let start =
        "for _ in 1 2; do for unit in survey metrics; do systemctl start ennead-$unit; done; done";
    lab.on_ok(node, &format!("{start}; cat /var/lib/ennead-metrics/ennead.prom"))
}

fn survey(lab: &TestLab) {
    let primary = lab.primary();
    let full = r#"ennead_sequence_used_ratio{database="rot",sequence="public.ids"} 0.9"#;
    let changed = r#"ennead_collation_changed{database="rot",collation="default"} 1"#;

    as_owner(lab, "CREATE SEQUENCE ids; CREATE TABLE orders (id int DEFAULT nextval('ids'))");
    as_owner(lab, "SELECT setval('ids', 2000000000)");
    as_superuser(lab, "UPDATE pg_database SET datcollversion = '1.1' WHERE datname = 'rot'");
    let text = metrics(lab, &primary);
    assert!(text.contains(full) && text.contains(changed), "{text}");

    as_owner(lab, "ALTER TABLE orders ALTER COLUMN id TYPE bigint");
    as_superuser(lab, "REINDEX DATABASE");
    as_superuser(lab, "ALTER DATABASE rot REFRESH COLLATION VERSION");

    let text = metrics(lab, &primary);
    assert!(!text.contains(full) && !text.contains(changed), "{text}");
    assert!(text.contains(r#"ennead_survey_failed{database="rot"} 0"#), "{text}");
}

fn index(lab: &TestLab) {
    let set_ready = |is_ready: bool| {
        let index = "indexrelid = 'users_mail_key'::regclass";
        as_superuser(lab, &format!("UPDATE pg_index SET indisready = {is_ready} WHERE {index}"));
    };

    as_owner(lab, "CREATE TABLE users (mail text UNIQUE); INSERT INTO users VALUES ('a')");
    set_ready(false);
    as_owner(lab, "INSERT INTO users VALUES ('b')");
    set_ready(true);

    wait_for_a_backup(lab);
    lab.run("backup create").succeeds();
    let proof = lab.run("backup test");
    assert!(proof.code != 0 && proof.out.contains("users_mail_key"), "{proof:?}");

    as_owner(lab, "REINDEX INDEX users_mail_key");
    lab.run("backup create --full").succeeds();
    lab.run("backup test").succeeds();
}

fn page(lab: &TestLab) {
    let (node, count) = (lab.primary(), "SELECT count(md5) FROM ledger");
    let failed = r#"ennead_checksum_failures{database="rot"}"#;

    as_owner(
        lab,
        "CREATE TABLE ledger WITH (autovacuum_enabled = off) AS
        SELECT md5(n::text) FROM generate_series(1, 1000) n",
    );

    let file = as_superuser(
        lab,
        "CREATE EXTENSION pg_buffercache; CHECKPOINT;
        DO $$ BEGIN PERFORM pg_buffercache_evict(bufferid) FROM pg_buffercache
            WHERE relfilenode = pg_relation_filenode('ledger'); END $$;
        SELECT current_setting('data_directory') || '/' || pg_relation_filepath('ledger')",
    );
    lab.on_ok(
        &node,
        &format!("printf ROTTEN | dd of={} bs=1 seek=16000 conv=notrunc", file.trim()),
    );

    lab.place.ennead(&["psql", "-d", "rot", "--", "-c", count]).says("invalid page");
    wait_until("the failure is counted", || metrics(lab, &node).contains(failed));

    lab.run("database switchover").succeeds();
    let reinit = format!("patronictl -c /etc/patroni/config.yml reinit --force --wait core {node}");
    lab.on_ok(&node, &reinit);

    let read =
        "cd /; runuser -u postgres -- psql -Atd rot -c 'SELECT count(md5) FROM public.ledger'";
    wait_until("the node has all rows again", || lab.on(&node, read).out == "1000\n");
    assert!(!metrics(lab, &node).contains(failed));
    lab.wait_for_health();
}

fn lag(lab: &TestLab) {
    let primary = lab.primary();
    // Use signals, because Patroni would undo `pg_wal_replay_pause()`.
    let signal_replay = |signal: &str| {
        let replay = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'";
        for node in NODES.iter().filter(|it| **it != primary) {
            lab.on_ok(node, &format!("kill -{signal} {}", lab.sql_on(node, replay)));
        }
    };
    let reads_from_replica = || {
        let psql =
            "PGPASSFILE=/etc/patroni/app.pgpass runuser -u postgres -- psql -h 127.0.0.1 -p 5001";
        lab.on(&primary, &format!("cd /; {psql} -U app -Atc 'SELECT pg_is_in_recovery()'")).out
    };
    wait_until("a replica gets the reads", || reads_from_replica() == "t\n");

    signal_replay("STOP");
    lab.sql_on(&primary, "SELECT pg_logical_emit_message(true, 'one', 'write')");
    wait_until("the primary gets the reads", || reads_from_replica() == "f\n");

    signal_replay("CONT");
    wait_until("a replica gets them again", || reads_from_replica() == "t\n");
}

fn slot(lab: &TestLab) {
    let all_have = |expected: &str| {
        let flag = "SELECT failover FROM pg_replication_slots WHERE slot_name = 'feed'";
        let psql = format!("cd /; runuser -u postgres -- psql -Atc \"{flag}\"");
        let mut answers = NODES.iter().map(|node| lab.on(node, &psql));
        answers.all(|answer| answer.code == 0 && answer.out.trim() == expected)
    };

    wait_until("all instances have the slot", || all_have("t"));
    let primary = lab.primary();
    let replica = NODES.iter().find(|it| **it != primary).unwrap();
    assert!(metrics(lab, replica).contains(r#"ennead_slot_bytes{slot="feed"}"#));
    assert_eq!(lab.sql_on(&primary, "SHOW wal_sender_timeout"), "5min\n");
    wait_until("readers wait for both replicas", || {
        lab.sql_on(&primary, "SHOW synchronized_standby_slots").matches("core_").count() == 2
    });

    lab.place.edit_spec(SLOTS, "");
    lab.expect_up();

    wait_until("no instance has the slot", || all_have(""));
    let held = "SELECT count(catalog_xmin) FROM pg_replication_slots WHERE slot_type = 'physical'";
    wait_until("no replica holds back vacuum", || lab.sql_on(&primary, held) == "0\n");
}
