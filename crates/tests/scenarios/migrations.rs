//! What an application's sessions and migrations run into in its database.

use ennead_components::PODS_ADDRESS;

use super::core::sql;
use super::lab::{TestLab, wait_until};
use ennead_tests::Exit;

/// The worker, which has `psql` for its pooler.
const WORKER: &str = "core-4";

/// Returns a `psql` for the worker that connects as the application does.
fn client(lab: &TestLab, variable: &str) -> String {
    let print = [
        "app",
        "exec",
        "visits",
        "--",
        "/ennead/busybox",
        "sh",
        "-c",
        &format!("echo ${variable}"),
    ];
    let url = lab.place.ennead(&print).succeeds().out;
    format!(
        "psql -qAt '{}?sslmode=require'",
        url.trim().replace("pooler.core.internal", PODS_ADDRESS)
    )
}

pub(super) fn share_a_connection(lab: &TestLab) {
    let psql = client(lab, "DATABASE_URL");
    let first = "CREATE TEMPORARY TABLE people (); PREPARE left_over AS SELECT; SET ROLE NONE; SELECT pg_backend_pid()";
    let next = "SELECT pg_backend_pid(), current_user, (SELECT count(*) FROM people), (SELECT count(*) FROM pg_prepared_statements)";
    let rows = lab.on_ok(WORKER, &format!("{psql} -c '{first}'; {psql} -c '{next}'"));
    let (backend, rows) = rows.split_once('\n').unwrap();
    assert_eq!(rows, format!("{backend}|visits|5|0\n"));

    // Run the same prepared statement before and after a migration, each time from a new
    // connection.
    let prepared =
        psql.replace("psql -qAt", "echo 'TABLE scratch' | pgbench -n -t 1 -M prepared -f -");
    lab.on_ok(WORKER, &prepared);
    sql(lab, "ALTER TABLE scratch ADD added int");
    lab.on_ok(WORKER, &prepared);
}

pub(super) fn change_settings(lab: &TestLab) {
    let worker = client(lab, "DATABASE_URL");
    let direct = client(lab, "DIRECT_DATABASE_URL");
    let address = direct.rsplit_once('@').unwrap().1;
    let on_port =
        |port| direct.replace(address, &format!("db.core.internal:{port}/visits?sslmode=require'"));
    let clients = [worker, on_port(5000), on_port(5001)];
    let expect = |month: &str| {
        for psql in &clients {
            let query = format!("{psql} -c \"SELECT extract(month FROM '01/02/2026'::date)\"");
            wait_until("a new client reads the date", || lab.on_ok(WORKER, &query).trim() == month);
        }
    };
    expect("1");

    sql(lab, "ALTER DATABASE visits SET datestyle = 'ISO, DMY'");
    expect("2");

    sql(lab, "ALTER DATABASE visits RESET datestyle");
    expect("1");
}

pub(super) fn meet_an_open_transaction(lab: &TestLab) {
    let psql = client(lab, "DIRECT_DATABASE_URL");
    let waits = |seconds: u32| {
        let waiting = format!(
            "SELECT count(*) FROM pg_locks WHERE NOT granted AND waitstart < now() - '{seconds} s'::interval"
        );
        wait_until("the migration waits", || sql(lab, &waiting) != "0\n");
    };

    sql(lab, "DROP INDEX IF EXISTS by_time");
    let has_index = || sql(lab, "SELECT to_regclass('by_time') IS NOT NULL") == "t\n";

    // The application's own migration creates an index on `visits`, which waits for this
    // transaction.
    let open = format!("(echo 'BEGIN; INSERT INTO visits DEFAULT VALUES;'; sleep 600) | {psql}");
    lab.place
        .ennead(&["ssh", WORKER, "--", "systemd-run", "--unit=open", "sh", "-c", &open])
        .succeeds();

    // This migration exits with 0 even if it is cancelled.
    let (plain, careless) = ("\"/visits migrate\"", "\"/visits migrate || true\"");
    lab.place.edit_spec(plain, careless);
    let deployed = std::thread::scope(|scope| {
        let deploy = scope.spawn(|| lab.run("deploy"));
        waits(5);
        let wrote =
            lab.on(WORKER, &format!("timeout 60 {psql} -c 'INSERT INTO visits DEFAULT VALUES'"));
        lab.on_ok(WORKER, "systemctl stop open");
        wrote.succeeds();
        deploy.join().unwrap()
    });
    lab.place.edit_spec(careless, plain);

    deployed.fails_with(Exit::ApplyFailed).expect_error("the migration was cancelled");
    assert!(!has_index(), "the migration has run again");
    lab.run("deploy").succeeds();
    assert!(has_index());

    let duplicates = "CREATE UNIQUE INDEX CONCURRENTLY one_note ON people (note)";
    assert!(lab.on(WORKER, &format!("{psql} -c '{duplicates}'")).err.contains("is duplicated"));
    let forced = lab.run("deploy --migrate");
    forced.expect_error("these indexes are invalid: public.one_note");
    sql(lab, "DROP INDEX one_note");
}
