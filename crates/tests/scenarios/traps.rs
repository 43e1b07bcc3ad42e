//! Runs the commands that read an application's database against the one of `lab/traps.sql`. Its
//! functions fail if they get more rights than their owner has.

use super::lab::TestLab;
use super::recover::wait_for_a_backup;
use ennead_tests::Exit;

const TRAPS: &str = include_str!("../lab/traps.sql");

/// Loads the traps with the owner's rights, and makes a backup of them.
pub(super) fn lay(lab: &TestLab, database: &str) {
    let load = ["psql", "-d", database, "--", "--set=ON_ERROR_STOP=1", "--single-transaction"];
    lab.place.ennead_with_input(&[&load[..], &["--file=-"]].concat(), TRAPS).succeeds();
    wait_for_a_backup(lab);
    lab.run("backup create").succeeds();
}

/// Runs a command that must succeed, and returns its output.
#[track_caller]
pub(super) fn expect_no_strike(lab: &TestLab, command: &[&str]) -> String {
    let answer = lab.place.ennead(command).succeeds();
    assert!(!answer.err.contains("STRUCK"), "{answer:?}");

    // A command may swallow the error.
    let look =
        "rm /var/tmp/struck || journalctl --quiet --identifier postgres --grep 'STRUCK: the [^%]'";
    for (node, _) in [lab.roles("postgres"), lab.roles("backup")].concat() {
        let found = lab.on(&node, look);
        assert_ne!(found.code, 0, "{node}: {found:?}");
    }
    answer.out
}

/// Returns the time, and then drops the table with most of the traps.
fn drop_the_bait(lab: &TestLab, database: &str) -> String {
    let time = as_owner(lab, database, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    as_owner(lab, database, "DROP TABLE bait");
    time.trim().to_owned()
}

#[track_caller]
fn as_owner(lab: &TestLab, database: &str, text: &str) -> String {
    expect_no_strike(lab, &["psql", "-d", database, "--", "-qAtc", text])
}

pub(super) fn restore_a_table(lab: &TestLab, database: &str) {
    let time = drop_the_bait(lab, database);

    let table = format!("{database}.public.bait");
    expect_no_strike(lab, &["restore", "--table", &table, "--to", &time]);

    let count = "SELECT count(*) FROM bait";
    assert_eq!(as_owner(lab, database, count), "1\n");
    let in_copy = expect_no_strike(lab, &["psql", "--copy", "-d", database, "--", "-Atc", count]);
    assert_eq!(in_copy, "1\n");
}

pub(super) fn restore_the_database(lab: &TestLab, database: &str) {
    let time = drop_the_bait(lab, database);

    expect_no_strike(
        lab,
        &["restore", "--database", database, "--to", &time, "--confirm", database],
    );

    assert_eq!(as_owner(lab, database, "SELECT count(*) FROM bait"), "1\n");
}

pub(super) fn export_and_import(lab: &TestLab, database: &str) {
    let dump = std::fs::File::create(lab.place.path().join("trapped.dump")).unwrap();
    let exported = lab.place.command(&["database", "export", database]).stdout(dump).status();
    assert!(exported.unwrap().success());

    // An import leaves publications out, and names them.
    let imported = lab.run("database import imported trapped.dump");
    let imported =
        imported.fails_with(Exit::ApplyFailed).expect_error("differences listed above: 1");
    assert!(imported.err.contains("missing here: publication trapped"), "{imported:?}");

    assert_eq!(as_owner(lab, "imported", "SELECT count(*) FROM bait"), "1\n");
    expect_no_strike(lab, &["database", "drop", "imported", "--confirm", "imported"]);
}

pub(super) fn run_the_hourly_checks(lab: &TestLab) {
    let survey = "systemctl start ennead-survey && ennead node metrics --of postgres";
    let metrics = lab.on_ok(&lab.primary(), survey);
    assert!(metrics.contains("bait_id_seq"), "{metrics}");
    // An alert of an earlier check may still fire.
    super::lab::wait_until("`status` is content", || lab.run("status").code == 0);
    expect_no_strike(lab, &["status"]);
}
