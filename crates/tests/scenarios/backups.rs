//! Tests backups that are destroyed, have gaps, or span a switchover. The platform runs only the
//! database, because these tests mostly wait.

use super::checks::Checks;
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use super::restores;
use ennead_tests::{Exit, larger_seed};

const REPOSITORIES: [&str; 2] = ["seed-4", "seed-5"];
/// The own disk of a cx23 is too small for a copy of 5 GB beside the backups.
const NODES: &str = r#"
[tiers.backups]
server_type = "cx23"
components = ["backup"]

[nodes.seed-4]
site = "main"
tier = "backups"
address = "10.1.0.14"

[nodes.seed-5]
site = "main"
tier = "backups"
address = "10.1.0.15"
"#;

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&format!("{}{NODES}", larger_seed())));
    checks.require("the platform comes up and makes a backup", |lab| {
        lab.expect_up();
        wait_for_a_backup(lab);
        // Some checks need a backup in each repository.
        lab.run("backup create").succeeds();
    });

    checks.run("a table comes back from a copy", expect_a_table_back_from_a_copy);
    checks.run("a restore goes on without its command", restores::restore_without_the_command);
    checks.run("a backup node that claims to be busy is left out", restore_despite_a_claim);
    checks.run("no output is cut off in silence", restores::export_to_a_full_disk);

    let copied = checks.run("a shop has an accident", restores::have_an_accident);
    checks.after(&copied, "a database is restored beside itself", restores::restore_beside);
    let repaired = checks.after(
        &copied,
        "views and keys use a restored table",
        restores::restore_a_damaged_table,
    );
    checks.after(
        &copied,
        "a dropped table comes back with its partitions",
        restores::restore_a_dropped_table,
    );
    checks.after(&repaired, "a database is restored alone, in place", restores::restore_in_place);
    checks.after(
        &copied,
        "what the superuser owns needs --superuser",
        restores::restore_what_the_superuser_owns,
    );

    // A missing segment counts as a gap only after two minutes. The restores fill that time.
    let lost = checks.run("a repository loses a segment", lose_a_segment);
    checks
        .run("a backup does without a silent database", expect_a_backup_without_a_silent_database);
    checks.run(
        "a restore to just before a drop has the database",
        restores::restore_to_before_a_drop,
    );
    checks.after(&lost, "a gap in the WAL is listed, and a backup ends it", expect_a_gap);
    // After the gap: a new primary would send the lost segment again.
    checks.run("times around a switchover are restored", expect_times_around_a_switchover_back);

    checks.run("destroyed backups come back", expect_destroyed_backups_back);

    checks.include(super::size::add);
    checks
}

/// A dropped table comes back from a separate copy of the database, and the other tables stay as
/// they are.
#[track_caller]
fn expect_a_table_back_from_a_copy(lab: &TestLab) {
    let primary = &lab.primary();
    let sql = |node: &str, text: &str| lab.sql_on(node, text);
    sql(primary, "CREATE TABLE orders AS SELECT generate_series(1, 50) AS number");
    let time = sql(primary, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    sql(primary, "DROP TABLE orders; CREATE TABLE mistakes (number int)");

    // The table belongs to the superuser, and the database's owner may not read it.
    let as_owner = ["restore", "--table", "public.orders", "--to", time.trim()];
    lab.place.ennead(&as_owner).expect_hint("--superuser");

    let from_copy = ["restore", "--table", "public.orders", "--superuser"];
    lab.place.ennead(&from_copy).succeeds();
    assert_eq!(sql(primary, "SELECT count(*) FROM orders"), "50\n");
    assert_eq!(sql(primary, "SELECT to_regclass('mistakes') IS NULL"), "f\n", "the rest stays");

    lab.place.ennead(&from_copy).fails_with(Exit::Usage).expect_error("not confirmed");
    lab.run("backup remove-copy").succeeds();
    lab.place.ennead(&from_copy).fails_with(Exit::Usage).expect_hint("--to");
}

/// An operator can restore all repositories after a database node destroyed them, including the WAL
/// since the last backup.
#[track_caller]
fn expect_destroyed_backups_back(lab: &TestLab) {
    lab.run("backup create").succeeds();
    let primary = &lab.primary();
    let sql = |node: &str, text: &str| lab.sql_on(node, text);
    for node in REPOSITORIES {
        lab.on_ok(node, "systemctl start ennead-backup-keep");
    }

    sql(primary, "CREATE TABLE late AS SELECT generate_series(1, 50) AS number");
    let time = sql(primary, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    let segment =
        sql(primary, "SELECT pg_current_xact_id(); SELECT pg_walfile_name(pg_switch_wal())");
    let segment = segment.lines().last().unwrap();
    for node in REPOSITORIES {
        wait_until_archived(lab, node, segment);
        lab.on_ok(node, "systemctl start ennead-backup-keep");
    }

    // First cause the damage that the database's user can do with pgBackRest, then the damage that
    // the repository's own user can do.
    for number in 1..=REPOSITORIES.len() {
        let put =
            format!("pgbackrest --stanza=seed --repo={number} repo-put backup/seed/backup.info");
        lab.on_ok(primary, &format!("cd /; echo rubbish | runuser -u postgres -- {put}"));
    }

    for node in REPOSITORIES {
        lab.on_ok(node, "systemctl start ennead-backup-keep");
        let harm = "find . -type f -writable -exec truncate -s 0 {} +; rm -rf ./* .kept; mv .kept mine; \
                    find . -type f";
        let harm = format!("cd /var/lib/pgbackrest; runuser -u postgres -- sh -c '{harm}'");
        assert_eq!(lab.on(node, &harm).out, "", "{node}");
    }

    let restore = ["restore", "--to", time.trim(), "--confirm", "seed"];
    lab.place.ennead(&restore).fails_with(Exit::ApplyFailed).expect_hint("ennead backup repair");

    lab.run("backup repair").succeeds();
    sql(primary, "DROP TABLE late");
    lab.place.ennead(&restore).succeeds();
    assert_eq!(sql(primary, "SELECT count(*) FROM late"), "50\n");
    lab.expect_settled();
}

/// The first repository reports a restore that never ends, as an intruder there could.
#[track_caller]
fn restore_despite_a_claim(lab: &TestLab) {
    let [liar, honest] = REPOSITORIES;
    lab.run("database create claimed").succeeds();
    let now = "SELECT clock_timestamp() AT TIME ZONE 'UTC'";
    let time = lab.sql_on(&lab.primary(), now);

    let ticket = serde_json::json!({
        "command": "restore --into-copy", "began": "2100-01-01T00:00:00Z", "run": "0",
        "attempt": 0, "copy": liar, "primary": null
    });
    let report = serde_json::json!({ "ticket": ticket, "steps": [], "received": 0, "end": null });
    let (unit, path) = ("ennead-restore-copy", "/var/lib/ennead/ennead-restore-copy.json");
    lab.on_ok(liar, &format!("echo '{report}' > {path}; systemd-run -G -u {unit} sleep infinity"));

    let restore = ["restore", "--database", "claimed", "--as", "unclaimed", "--to", time.trim()];
    let answer = lab.place.ennead(&restore);
    lab.on_ok(liar, &format!("systemctl stop {unit}; rm {path}"));

    let said = answer.succeeds().err;
    assert!(said.contains(&format!("{liar} is left out")), "{said}");
    assert!(said.contains(&format!("a copy on {honest}")), "{said}");
    lab.run("backup remove-copy").succeeds();
}

/// All times that `backup list` offers can be restored, even just before a switchover, and just
/// after one during which a repository was down. That repository gets the former primary's WAL
/// when it is back.
#[track_caller]
fn expect_times_around_a_switchover_back(lab: &TestLab) {
    let sql = |text: &str| lab.place.ennead(&["psql", "--", "-qAtc", text]).succeeds().out;
    let now = || sql("SELECT clock_timestamp() AT TIME ZONE 'UTC'").trim().to_owned();
    let primary = &lab.primary();
    let [repository, other] = REPOSITORIES;

    sql("CREATE TABLE moments AS SELECT 1 AS number");
    let before = now();

    lab.on_ok(repository, "systemctl stop pgbackrest");
    let mut segment = String::new();
    for _ in 0..3 {
        segment = sql("SELECT pg_current_xact_id(); SELECT pg_walfile_name(pg_switch_wal())");
    }

    let segment = segment.lines().last().unwrap();
    wait_until_archived(lab, other, segment);
    lab.on_ok(primary, "patronictl -c /etc/patroni/config.yml switchover --force");
    wait_until("another node is the primary", || {
        let answer = lab.place.ennead(&["psql", "--", "-qAtc", "INSERT INTO moments VALUES (2)"]);
        answer.code == 0
    });

    let after = now();
    let waiting = format!("test -e /var/lib/postgresql/unarchived/own/{repository}/{segment}");
    wait_until("the former primary has saved its WAL", || lab.on(primary, &waiting).code == 0);
    lab.on_ok(repository, "systemctl start pgbackrest");
    wait_until("the former primary has sent its WAL", || {
        // Do not wait for the timer, which would start it within two minutes.
        lab.on_ok(primary, "systemctl start ennead-archive-rescue");
        lab.on(primary, &waiting).code != 0
    });
    wait_until_archived(lab, repository, segment);

    for (time, rows) in [(before, "1\n"), (after, "2\n")] {
        lab.place.ennead(&["restore", "--into-copy", "--to", &time]).succeeds();
        let count = ["psql", "--copy", "--", "-qAtc", "SELECT count(*) FROM moments"];
        assert_eq!(lab.place.ennead(&count).succeeds().out, rows, "{time}");
    }
    lab.run("backup remove-copy").succeeds();
}

#[track_caller]
fn wait_until_archived(lab: &TestLab, repository: &str, segment: &str) {
    let find = format!("find /var/lib/pgbackrest/{repository}/archive | grep {segment}");
    wait_until("the repository has the WAL", || lab.on(repository, &find).code == 0);
}

/// Removes a segment that no later backup needs. [`expect_a_gap`] waits for the consequences.
#[track_caller]
fn lose_a_segment(lab: &TestLab) {
    let sql = |text: &str| lab.place.ennead(&["psql", "--", "-qAtc", text]).succeeds().out;
    let repository = REPOSITORIES[0];
    let dir = format!("/var/lib/pgbackrest/{repository}/archive/seed");
    let newest = "find . -name '0*-*.*z*' | sort | tail -n 1";

    sql("SELECT pg_current_xact_id(), pg_switch_wal()");
    // PostgreSQL resends a segment until it is confirmed, so wait for that first.
    let waiting = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";
    wait_until("all segments have arrived", || sql(waiting) == "0\n");

    lab.on_ok(repository, &format!("cd {dir}; rm $({newest})"));
    sql("SELECT pg_current_xact_id(), pg_switch_wal()");
}

/// The list of backups shows the gap, and that a later backup closed it.
#[track_caller]
fn expect_a_gap(lab: &TestLab) {
    let repository = REPOSITORIES[0];
    // Do not wait for the timer, which would start it within five minutes.
    lab.on_ok(repository, "systemctl start ennead-backup-keep");
    wait_until("the gap is seen, and a backup ended it", || {
        let listed = lab.run("backup list --json").succeeds().json();
        let entry = listed.as_array().unwrap().iter().find(|it| it["repository"] == *repository);
        entry.unwrap()["gaps"].as_array().unwrap().iter().any(|gap| !gap["until"].is_null())
    });
}

/// A backup reports a database server that does not answer, and uses the others.
#[track_caller]
fn expect_a_backup_without_a_silent_database(lab: &TestLab) {
    let roles = lab.roles("postgres");
    let (replica, _) = roles.iter().find(|it| it.1 != "primary").unwrap();

    lab.on_ok(replica, "systemctl stop pgbackrest");
    let stderr = lab.run("backup create").succeeds().err;
    lab.on_ok(replica, "systemctl start pgbackrest");

    assert!(stderr.contains(&format!("continuing without {replica}: no answer")), "{stderr}");
}
