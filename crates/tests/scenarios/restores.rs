//! Restores tables and databases, follows each hint, and judges by the data.

use super::lab::{TestLab, wait_until};
use ennead_tests::Running;
use ennead_tests::{Answer, Exit};

const SHOP: &str = "
    CREATE TABLE orders (id serial PRIMARY KEY, customer text, total int, doubled int GENERATED ALWAYS AS (total * 2) STORED);
    CREATE TABLE items (order_id int CONSTRAINT of_order REFERENCES orders ON DELETE CASCADE, what text);
    CREATE VIEW revenue AS SELECT sum(total) FROM orders;
    CREATE TABLE events (id int GENERATED ALWAYS AS IDENTITY, day int, PRIMARY KEY (id, day)) PARTITION BY LIST (day);
    CREATE TABLE events_1 PARTITION OF events FOR VALUES IN (1); CREATE TABLE events_rest PARTITION OF events DEFAULT;
    CREATE TABLE notes (event int, day int, CONSTRAINT of_event FOREIGN KEY (event, day) REFERENCES events);
    CREATE VIEW busy_days AS SELECT DISTINCT day FROM events; CREATE PUBLICATION warehouse FOR TABLE events;
    CREATE UNLOGGED TABLE carts AS SELECT 1 AS id;
    CREATE SCHEMA tools; CREATE EXTENSION citext SCHEMA tools;
    CREATE TABLE people AS SELECT 'Ann'::tools.citext AS name, 'a' AS tenant UNION SELECT 'Bob', 'b';
    CREATE MATERIALIZED VIEW sizes AS SELECT count(*) FROM items WITH NO DATA;
    INSERT INTO orders (customer, total) VALUES ('ann', 100); INSERT INTO items VALUES (1, 'book');
    INSERT INTO events (day) VALUES (1), (2); SELECT lo_from_bytea(4711, 'hi'); REFRESH MATERIALIZED VIEW sizes;
    CREATE FUNCTION add_tax() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.total := NEW.total + 1; RETURN NEW; END';
    CREATE TRIGGER taxed BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION add_tax();
    ALTER TABLE people ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
    CREATE POLICY own ON people USING (tenant = 'a');
    CREATE TABLE gifts (note text) INHERITS (items); ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO other;
    SET timezone = 'Europe/Berlin'; CREATE MATERIALIZED VIEW days AS SELECT timestamptz '2026-01-31 23:30Z'::date;
    ALTER DATABASE shop SET timezone = 'Europe/Berlin'";

const ACCIDENT: &str = "
    SELECT setval('orders_id_seq', 99), setval('events_id_seq', 99);
    INSERT INTO orders (customer, total) VALUES ('bob', 50), ('cy', 5); INSERT INTO items VALUES (100, 'medicine');
    INSERT INTO events (day) VALUES (3); INSERT INTO notes VALUES (100, 3);
    UPDATE orders SET total = 0; DROP TABLE events CASCADE; DELETE FROM people; ALTER DATABASE shop RESET ALL";

/// What [`SHOP`] answers before [`ACCIDENT`].
const STATE: &str = "SELECT (TABLE revenue), (SELECT count(*) FROM busy_days), (SELECT string_agg(name, ',') FROM people),
    (TABLE sizes), lo_get(4711), current_setting('timezone'), (TABLE days), (SELECT count(*) FROM pg_publication_rel)";
const AS_IT_WAS: &str = "100|2|Ann|1|\\x6869|Europe/Berlin|2026-02-01|1";

fn try_sql(lab: &TestLab, database: &str, text: &str) -> Answer {
    lab.place.ennead(&["psql", "-d", database, "--", "-qAtc", text])
}

#[track_caller]
fn sql(lab: &TestLab, database: &str, text: &str) -> String {
    try_sql(lab, database, text).succeeds().out.trim().to_owned()
}

fn now(lab: &TestLab) -> String {
    sql(lab, "postgres", "SELECT clock_timestamp() AT TIME ZONE 'UTC'")
}

fn restore(lab: &TestLab, arguments: &[&str]) -> Answer {
    let answer = lab.place.ennead(&[&["restore"], arguments].concat());
    println!("{}", answer.err);
    answer
}

/// Returns the part of standard error between `start` and the next `end`.
#[track_caller]
fn between<'a>(answer: &'a Answer, start: &str, end: &str) -> &'a str {
    answer.err.split_once(start).unwrap().1.split_once(end).unwrap().0
}

/// Damages the database `shop`, and leaves a copy from before that.
pub(super) fn have_an_accident(lab: &TestLab) {
    for name in ["shop", "other"] {
        lab.place.ennead(&["database", "create", name]).succeeds();
    }

    sql(lab, "shop", SHOP);
    let last_change = now(lab);
    sql(lab, "other", "CREATE TABLE later AS SELECT 1");
    sql(lab, "shop", ACCIDENT);

    let copied = restore(lab, &["--into-copy", "--to", &last_change]).succeeds();

    let newest = between(&copied, "newest change is from ", "+00");
    assert!(newest.starts_with(&last_change[..15]) && newest <= last_change.as_str(), "{newest}");
}

pub(super) fn restore_beside(lab: &TestLab) {
    let restored =
        restore(lab, &["--database", "shop", "--as", "earlier"]).fails_with(Exit::Findings);

    assert!(restored.err.contains("public.carts is unlogged"), "{restored:?}");
    assert!(!restored.err.contains("The role"), "{restored:?}");
    assert_eq!(sql(lab, "earlier", STATE), AS_IT_WAS);
    assert_eq!(sql(lab, "shop", "TABLE revenue"), "0");

    restore(lab, &["--database", "shop", "--as", "other"])
        .fails_with(Exit::Usage)
        .expect_error("already exists");
    restore(lab, &["--database", "nowhere"])
        .fails_with(Exit::Usage)
        .expect_error("has no database");
    lab.run("database drop earlier --confirm earlier").succeeds();
}

pub(super) fn restore_a_damaged_table(lab: &TestLab) {
    restore(lab, &["--table", "shop.public.orders"])
        .fails_with(Exit::Usage)
        .expect_error("not confirmed");
    assert_eq!(sql(lab, "shop", "TABLE revenue"), "0");

    let restored = restore(lab, &["--table", "shop.public.orders", "--confirm", "public.orders"])
        .fails_with(Exit::Findings);

    let old_table = between(&restored, "previous rows are in ", ". Drop");
    let query = format!(
        "SELECT (TABLE revenue), (SELECT count(*) FROM items), (SELECT count(*) FROM {old_table})"
    );
    assert_eq!(sql(lab, "shop", &query), "100|2|3");

    // No ID is reused, and the trigger and the foreign key still work.
    let order = "INSERT INTO orders (customer, total) VALUES ('eve', 1) RETURNING id, doubled";
    assert_eq!(sql(lab, "shop", order), "102|4");
    sql(lab, "shop", "INSERT INTO items VALUES (102, 'pen')");
    assert_ne!(try_sql(lab, "shop", "INSERT INTO items VALUES (9, 'pen')").code, 0);

    let validate = between(&restored, "then run: ", "\n");
    assert_ne!(try_sql(lab, "shop", validate).code, 0);
    sql(lab, "shop", &format!("DELETE FROM items WHERE order_id = 100; {validate}"));

    restore(lab, &["--table", "shop.public.people", "--confirm", "public.people"]).succeeds();
    assert_eq!(sql(lab, "shop", "SELECT name FROM people"), "Ann");
    assert_eq!(sql(lab, "shop", "SET ROLE NONE; SELECT count(*) FROM people"), "2");

    restore(lab, &["--table", "shop.public.carts", "--confirm", "public.carts"])
        .fails_with(Exit::ApplyFailed)
        .expect_error("is unlogged");
    assert_eq!(sql(lab, "shop", "TABLE carts"), "1");
}

pub(super) fn restore_a_dropped_table(lab: &TestLab) {
    sql(lab, "shop", "ALTER TABLE items RENAME TO old_items");
    restore(lab, &["--table", "shop.public.items"])
        .fails_with(Exit::ApplyFailed)
        .expect_error("now called public.old_items");
    sql(lab, "shop", "ALTER TABLE old_items RENAME TO items");

    let parent = restore(lab, &["--table", "shop.public.items", "--confirm", "public.items"])
        .fails_with(Exit::Findings);
    assert!(
        parent.err.contains("public.gifts, which inherits") && parent.err.contains("public.sizes")
    );

    let restored = restore(lab, &["--table", "shop.public.events"]).fails_with(Exit::Findings);

    for gap in [
        "view public.busy_days is gone",
        "publication warehouse is gone",
        "break the foreign key of_event",
    ] {
        assert!(restored.err.contains(gap), "{gap}");
    }
    assert_eq!(
        sql(lab, "shop", "SELECT (SELECT count(*) FROM events), count(*) FROM events_1"),
        "2|1"
    );

    let may_read = "CREATE TABLE fresh (); SELECT has_table_privilege('other', 'events', 'SELECT'),
        has_table_privilege('other', 'fresh', 'SELECT')";
    assert_eq!(sql(lab, "shop", may_read), "f|t");

    // A note still refers to the third event.
    assert_eq!(sql(lab, "shop", "INSERT INTO events (day) VALUES (3) RETURNING id"), "101");
    assert_ne!(try_sql(lab, "shop", "INSERT INTO notes VALUES (9, 9)").code, 0);
}

pub(super) fn restore_in_place(lab: &TestLab) {
    restore(lab, &["--database", "shop"]).fails_with(Exit::Usage).expect_error("not confirmed");
    let client = |name| {
        lab.place.start(&[
            "psql",
            "-d",
            name,
            "--",
            "-c",
            "\\warn connected",
            "-c",
            "SELECT pg_sleep(600)",
        ])
    };

    let mut clients = ["shop", "other"].map(client);
    for client in &mut clients {
        client.wait_for("connected");
    }

    let (replica, _) =
        lab.roles("postgres").into_iter().find(|(_, role)| role != "primary").unwrap();
    let read = ["ssh", &replica, "--", "runuser", "-u", "postgres", "--", "psql", "shop"];
    let mut reader = lab
        .place
        .start(&[&read[..], &["-c", "\\warn connected", "-c", "SELECT pg_sleep(600)"]].concat());
    reader.wait_for("connected");

    let restored =
        restore(lab, &["--database", "shop", "--confirm", "shop"]).fails_with(Exit::Findings);

    assert_eq!(sql(lab, "shop", STATE), AS_IT_WAS);

    let sleeping = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    let ended =
        sql(lab, "postgres", &format!("SELECT datname, pg_terminate_backend(pid) {sleeping}"));
    assert_eq!((ended.as_str(), sql(lab, "other", "TABLE later").as_str()), ("other|t", "1"));
    assert!(clients.into_iter().all(|client| client.end().code != 0));
    assert!(reader.end().err.contains("terminating connection"));

    let old_name = between(&restored, "ennead database drop ", "\n");
    assert_eq!(sql(lab, old_name, "SELECT customer FROM orders WHERE id = 102"), "eve");

    // The database that the restore set aside must not block the name.
    for command in [
        &["drop", "shop", "--confirm", "shop"][..],
        &["create", "shop"],
        &["drop", old_name, "--confirm", old_name],
    ] {
        lab.place.ennead(&[&["database"], command].concat()).succeeds();
    }
}

/// Nothing commits between the target time and the drop, as on a quiet platform.
pub(super) fn restore_to_before_a_drop(lab: &TestLab) {
    let fill = |name: &str| {
        lab.place.ennead(&["database", "create", name]).succeeds();
        sql(lab, name, "CREATE TABLE notes AS SELECT 'keep me'");
        now(lab)
    };

    let time = fill("by_command");
    lab.run("database drop by_command --confirm by_command").succeeds();
    restore(lab, &["--database", "by_command", "--to", &time]).succeeds();
    assert_eq!(sql(lab, "by_command", "TABLE notes"), "keep me");

    let time = fill("by_hand");
    sql(lab, "postgres", "DROP DATABASE by_hand");
    restore(lab, &["--to", &time, "--confirm", "seed"]).succeeds();
    assert_eq!(sql(lab, "by_hand", "TABLE notes"), "keep me");
    lab.expect_settled();
}

pub(super) fn restore_what_the_superuser_owns(lab: &TestLab) {
    let create = "CREATE TABLE audit AS SELECT 1; GRANT SELECT ON audit TO other";
    lab.place.ennead(&["psql", "-d", "other", "--superuser", "--", "-c", create]).succeeds();
    let command = ["--database", "other", "--as", "twin"];

    restore(lab, &[&command[..], &["--to", &now(lab)]].concat())
        .fails_with(Exit::ApplyFailed)
        .expect_hint("--superuser");
    assert_eq!(sql(lab, "postgres", "SELECT datname FROM pg_database WHERE datname ~ 'twin'"), "");
    restore(lab, &[&command[..], &["--superuser"]].concat()).succeeds();

    let query = "SELECT tableowner, (TABLE audit) FROM pg_tables WHERE tablename = 'audit'";
    assert_eq!(sql(lab, "twin", query), "postgres|1");
}

/// Returns the arguments that restore the table of a new database, which is then locked by a
/// client, so that the restore cannot end before the test lets it. It gives up after 30 s.
pub(super) fn hold_a_table(lab: &TestLab, database: &str) -> ([String; 7], Running) {
    lab.place.ennead(&["database", "create", database]).succeeds();
    sql(lab, database, "CREATE TABLE notes AS SELECT 'keep me' AS note");
    let time = now(lab);
    sql(lab, database, "DELETE FROM notes");

    let hold = [
        "-c",
        "BEGIN; LOCK notes IN SHARE MODE",
        "-c",
        "\\warn locked",
        "-c",
        "SELECT pg_sleep(600)",
    ];
    let mut client = lab.place.start(&[&["psql", "-d", database, "--"], &hold[..]].concat());
    client.wait_for("locked");
    let table = &format!("{database}.public.notes");
    (
        ["restore", "--table", table, "--to", &time, "--confirm", "public.notes"]
            .map(str::to_owned),
        client,
    )
}

pub(super) fn release_the_table(lab: &TestLab) {
    let release =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    lab.sql_on(&lab.primary(), release);
}

pub(super) fn restore_without_the_command(lab: &TestLab) {
    let (arguments, _client) = hold_a_table(lab, "held");
    let mut command = lab.place.start(&arguments.each_ref().map(String::as_str));
    command.wait_for("copying the rows");
    command.kill();

    release_the_table(lab);
    wait_until("the restore has finished", || {
        lab.run("status").out.contains("has finished; the same command")
    });
    assert_eq!(sql(lab, "held", "TABLE notes"), "keep me");

    let again = lab.place.ennead(&arguments.each_ref().map(String::as_str)).succeeds();
    assert!(again.err.contains("This restore began") && again.err.contains("is back in held"));
    assert_eq!(
        sql(lab, "held", "SELECT count(*) FROM pg_tables WHERE schemaname = 'ennead_before'"),
        "1"
    );
    assert!(!lab.run("status").out.contains("restore --table"));
}

pub(super) fn stop_a_restore(lab: &TestLab) {
    let (arguments, client) = hold_a_table(lab, "stopped");
    let mut command = lab.place.start(&arguments.each_ref().map(String::as_str));
    command.wait_for("copying the rows");
    command.interrupt();
    command.end().expect_error("goes on without this command").expect_hint("restore --stop");

    for disturbing in [&["database", "switchover"][..], &["backup", "remove-copy"]] {
        lab.place.ennead(disturbing).fails_with(Exit::Blocked).expect_error("restore --table");
    }
    print!("{}", lab.run("restore --stop").succeeds().err);

    assert_eq!(sql(lab, "stopped", "SELECT count(*) FROM notes"), "0");
    assert!(!lab.run("status").out.contains("restore --table"));
    drop(client);
    lab.run("backup remove-copy").succeeds();
}

pub(super) fn export_to_a_full_disk(lab: &TestLab) {
    lab.run("database create exported").succeeds();
    for command in [
        &["database", "export", "exported"][..],
        &["psql", "--", "-c", "SELECT"],
        &["database", "list"],
    ] {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let output = lab.place.command(command).stdout(full).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("No space left"), "{output:?}");
    }
}
