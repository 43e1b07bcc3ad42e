//! Tests restoring the database of a platform with all tiers, whose guards must not interfere.

use super::lab::{TestLab, wait_until};
use ennead_tests::Exit;

/// Whether an instance has settings with which it would read from a repository, or stop replaying.
const HAS_RECOVERY_SETTINGS: &str = "SELECT current_setting('restore_command') <> '' \
    OR pg_read_file('postgresql.auto.conf') ~ '(?n)^ *(restore_command|recovery_)'";

/// After a table was dropped, a restore brings its rows back on every database node.
#[track_caller]
pub(super) fn expect_a_dropped_table_back(lab: &TestLab) {
    wait_for_a_backup(lab);
    let primary = &lab.primary();
    let sql = |node: &str, text: &str| lab.sql_on(node, text);

    sql(primary, "CREATE TABLE orders AS SELECT generate_series(1, 50) AS number");
    let time = sql(primary, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    sql(primary, "DROP TABLE orders; CREATE TABLE mistakes (number int)");

    let restore = ["restore", "--to", time.trim()];
    lab.place.ennead(&restore).fails_with(Exit::Usage).expect_error("not confirmed");
    assert_eq!(sql(primary, "SELECT to_regclass('orders') IS NULL"), "t\n");

    let mut restoring = lab.place.start(&[&restore[..], &["--confirm", "crm"]].concat());
    restoring.wait_for(": finish restore (");
    // A colleague's command would start the old database.
    lab.run("up").fails_with(Exit::Blocked).expect_error("`restore` by");
    restoring.wait_for(": replace database (");
    restoring.kill();

    // The same command finishes the restore, and does not start another one.
    lab.run("database write-alone --yes").succeeds();
    sql(primary, "CREATE TABLE later (number int)");
    lab.place.ennead(&[&restore[..], &["--confirm", "crm"]].concat()).succeeds();

    for node in ["crm-ctrl-hil-1", "crm-ctrl-ash-1", "crm-ctrl-ash-2"] {
        assert_eq!(sql(node, "SELECT to_regclass('later') IS NULL"), "f\n", "{node}");
        assert_eq!(sql(node, "SELECT count(*) FROM orders"), "50\n", "{node}");
        assert_eq!(sql(node, "SELECT to_regclass('mistakes') IS NULL"), "t\n", "{node}");
        assert_eq!(sql(node, HAS_RECOVERY_SETTINGS), "f\n", "{node}");
    }
    lab.expect_settled();
}

#[track_caller]
pub(super) fn wait_for_a_backup(lab: &TestLab) {
    wait_until("there is a backup", || {
        let listed = lab.run("backup list --json").succeeds().json();
        let mut repositories = listed.as_array().unwrap().iter();
        repositories.any(|it| !it["backups"].as_array().unwrap().is_empty())
    });
}
