//! Moves a database in from a stock PostgreSQL that never stops writing, works with it, and takes
//! it out again.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Instant;

use super::checks::Checks;
use super::core::{deploy, sql, visit_at};
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use super::{damage, migrations, privileges};
use ennead_tests::{Answer, Exit, command_output};

/// The source runs next to the platform's services on this node, which has PostgreSQL installed for
/// its backups.
const OUTSIDE: &str = "core-4";
const URL: &str = "postgresql://admin:p%40ss+word@10.2.0.21:5433/shop";
/// Names the source's certificate, which is its own CA and is stored next to the spec.
const CA: &str = "?sslrootcert=source.pem&channel_binding=require";
const NEEDS: &str = r#"extensions = ["pg_cron"]
environment = { JDBC = "jdbc:postgresql://${PGHOST}:${PGPORT}/${PGDATABASE}" }

[components.postgres]
extensions = ["vector"]
locales = ["en_US.UTF-8"]
settings = { random_page_cost = 1.1, max_locks_per_transaction = 128 }
slots = { feed = { database = "app" } }
"#;
const ORDER: &str = "SELECT string_agg(name, ',' ORDER BY name) FROM people";

pub(super) fn checks() -> Checks {
    let spec = [include_str!("core.toml"), NEEDS].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.run(
        "a second `up` changes nothing, with extensions, settings and slots",
        TestLab::expect_settled,
    );
    checks.require("a source runs", |lab| {
        lab.place
            .ennead_with_input(&["ssh", OUTSIDE, "--", "sh"], include_str!("move_in.sh"))
            .succeeds();
        lab.place.put("source.pem", &lab.on_ok(OUTSIDE, "cat /srv/source/server.crt"));
    });

    checks.run("a source is verified, unless its URL says otherwise", verification);
    checks.run("a dry run names what does not fit", |lab| {
        lab.place.edit_spec("locales =", "# locales =");
        let answer = import(lab, &["other", "--follow", "--dry-run"]);
        lab.place.edit_spec("# locales =", "locales =");
        answer
            .fails_with(Exit::Blocked)
            .expect_hint("en_US.UTF-8")
            .expect_hint("public.visits has no primary key");
    });
    checks.run("an import gets no extension of another application", foreign_extension);

    let imported = checks.run("dumps and a URL are imported", import_at_once);
    checks.after(&imported, "damaged dumps, hidden rows and a second import are refused", refusals);
    checks.run("four databases follow at once", follow_four);

    let followed = checks.run("a source is followed through a power loss", follow);
    let deployed =
        checks.after(&followed, "an application works with its imported tables", use_the_tables);

    checks.after(
        &deployed,
        "the scheduler takes no search path from an application",
        trap_the_scheduler,
    );
    checks.after(
        &deployed,
        "no session reaches the next through the pooler",
        migrations::share_a_connection,
    );
    checks.after(&deployed, "all poolers pass new settings on", migrations::change_settings);
    checks.after(
        &deployed,
        "a migration that holds up queries fails, and is not repeated",
        migrations::meet_an_open_transaction,
    );

    checks.after(&deployed, "a tunnel only reads, and ends with its primary", tunnel);
    checks.after(&followed, "an export restores elsewhere", export);

    checks.after(&followed, "settings apply, slots survive, and options are never dropped", |lab| {
        let query = "SELECT current_setting('random_page_cost'), count(*) FROM pg_replication_slots WHERE slot_name = 'feed'";
        assert_eq!(lab.place.ennead(&["psql", "--", "-Atc", query]).succeeds().out, "1.1|1\n");

        let url = lab.run("database create fresh").succeeds().out;
        let names = "SELECT string_agg(n, ',' ORDER BY n) FROM unnest('{Zoe,adam,Émile}'::text[]) n";
        let psql = |options: &str| lab.place.ennead(&["ssh", OUTSIDE, "--", options, "psql", url.trim(), "-Atc", names]);
        assert_eq!(psql("PGCLIENTENCODING=UTF8").succeeds().out, "adam,Émile,Zoe\n");
        assert!(psql("PGOPTIONS=-c statement_timeout=1s").err.contains("statement_timeout"));
    });

    checks.after(&deployed, "backups with extensions pass their test", |lab| {
        wait_for_a_backup(lab);
        lab.run("backup create").succeeds();
        lab.run("backup test").succeeds();
    });

    damage::add(&mut checks);
    checks
}

fn import(lab: &TestLab, arguments: &[&str]) -> Answer {
    lab.place
        .ennead_with_input(&[&["database", "import"], arguments].concat(), &format!("{URL}{CA}"))
}

fn foreign_extension(lab: &TestLab) {
    let spec = lab.place.spec();
    let moved =
        spec.replace(r#"["vector"]"#, "[]").replace(r#"["pg_cron"]"#, r#"["pg_cron", "vector"]"#);
    lab.place.put("ennead.toml", &moved);
    let [owner, other] = ["visits", "other"].map(|name| import(lab, &[name, "--dry-run"]));
    lab.place.put("ennead.toml", &spec);

    owner.succeeds();
    other.fails_with(Exit::Blocked).expect_hint("add \"vector\"");
}

fn verification(lab: &TestLab) {
    let dry_run = |options: &str| {
        let command = ["database", "import", "other", "--dry-run"];
        lab.place.ennead_with_input(&command, &format!("{URL}{options}"))
    };

    dry_run("").fails_with(Exit::Usage).expect_error("certificate cannot be verified");
    dry_run("?sslcert=/etc/patroni/tls/patroni.pem")
        .fails_with(Exit::Usage)
        .expect_error("does not know");
    assert!(dry_run("?sslmode=require").succeeds().err.contains("is not verified"));
    assert!(!dry_run(CA).succeeds().err.contains("is not verified"));
}

/// A company moves four databases on one weekend.
fn follow_four(lab: &TestLab) {
    let names = ["one", "two", "three", "four"];
    let url = |name: &str| URL.replace("/shop", &format!("/{name}"));
    for name in names {
        in_source(lab, &format!("CREATE DATABASE {name}"));
        let fill = format!(
            "CREATE TABLE words (word text PRIMARY KEY); INSERT INTO words VALUES ('{name}')"
        );
        lab.place.ennead(&["ssh", OUTSIDE, "--", "psql", &url(name), "-c", &fill]).succeeds();
    }

    std::thread::scope(|scope| {
        for name in names {
            let (place, url) = (&lab.place, url(name) + CA);
            scope.spawn(move || {
                place.ennead_with_input(&["database", "import", name, "--follow"], &url).succeeds();
            });
        }
    });

    for name in names {
        let words = || lab.place.ennead(&["psql", "-d", name, "--", "-Atc", "TABLE words"]).out;
        wait_until("its row is here", || words().trim() == name);
    }

    lab.run("database import four --finish --yes").succeeds();
    for name in names {
        lab.place.ennead(&["database", "drop", name, "--confirm", name]).succeeds();
    }

    let forget =
        "SELECT pg_terminate_backend(active_pid, 5000), pg_drop_replication_slot(slot_name)
        FROM pg_replication_slots";
    in_source(lab, forget);
}

#[track_caller]
fn in_source(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["ssh", OUTSIDE, "--", "psql", URL, "-qAtc", text]).succeeds().out
}

fn import_at_once(lab: &TestLab) {
    for (name, format) in [("plain", "--create"), ("custom", "-Fc")] {
        let dump =
            lab.place.command(&["ssh", OUTSIDE, "--", "pg_dump", format, URL]).output().unwrap();
        std::fs::write(lab.place.path().join(name), dump.stdout).unwrap();
        lab.place.ennead(&["database", "import", name, name]).succeeds();
    }

    let begun = Instant::now();
    import(lab, &["direct"]).succeeds();
    println!("imported in {:.1?}", begun.elapsed());

    for name in ["plain", "custom", "direct"] {
        let query = format!("SELECT ({ORDER}), lo_get(4711), nextval('people_id_seq')");
        let row = lab.place.ennead(&["psql", "-d", name, "--", "-qAtc", &query]).succeeds().out;
        assert_eq!(row, format!("{}|\\x6869|6\n", in_source(lab, ORDER).trim()));

        import(lab, &[name]).fails_with(Exit::Blocked).expect_error("has tables");
        lab.place.ennead(&["database", "drop", name]).fails_with(Exit::Usage);
        lab.place.ennead(&["database", "drop", name, "--confirm", name]).succeeds();
    }

    assert_eq!(lab.run("database list").succeeds().out.lines().count(), 2);
}

fn refusals(lab: &TestLab) {
    let dump = std::fs::read_to_string(lab.place.path().join("plain")).unwrap();
    std::fs::write(lab.place.path().join("cut"), dump.split_once("\tZoe").unwrap().0).unwrap();
    lab.run("database import cut cut").fails_with(Exit::Usage).expect_error("cut off");
    lab.place.put("crlf", &dump.replace('\n', "\r\n"));
    lab.run("database import crlf crlf").fails_with(Exit::Usage).expect_error("CRLF");

    in_source(
        lab,
        "CREATE ROLE clerk LOGIN PASSWORD 'p@ss+word'; ALTER TABLE people ENABLE ROW LEVEL SECURITY",
    );
    let clerk = URL.replace("admin", "clerk") + CA;
    lab.place
        .ennead_with_input(&["database", "import", "hidden"], &clerk)
        .fails_with(Exit::Blocked)
        .expect_hint("hides rows of public.people")
        .expect_hint("--app-role");

    in_source(
        lab,
        "CREATE EVENT TRIGGER watch ON ddl_command_end WHEN TAG IN ('CREATE RULE') EXECUTE FUNCTION watch()",
    );
    let differs =
        import(lab, &["secured", "--app-role", "clerk"]).expect_error("differs from its source");
    assert!(
        differs.code != 0 && differs.err.contains("missing here: event trigger watch"),
        "{differs:?}"
    );

    let count = ["psql", "-d", "secured", "--", "-Atc", "SELECT count(*) FROM people"];
    assert_eq!(lab.place.ennead(&count).succeeds().out, "0\n");

    in_source(lab, "DROP EVENT TRIGGER watch");
    in_source(lab, "ALTER TABLE people DISABLE ROW LEVEL SECURITY");

    for node in ["core-1", "core-2", "core-3"] {
        lab.on_ok(node, "systemd-run --quiet flock /run/ennead-import-twice.lock sleep 120");
    }
    import(lab, &["twice"]).fails_with(Exit::Blocked).expect_error("another command is importing");
}

fn follow(lab: &TestLab) {
    in_source(lab, "ALTER TABLE visits REPLICA IDENTITY FULL");
    let write = format!(
        "while :; do id=$(psql '{URL}' -qAtc 'BEGIN READ WRITE; INSERT INTO orders DEFAULT VALUES RETURNING id; COMMIT') && echo $id >> /root/acknowledged; sleep 0.05; done"
    );
    lab.place
        .ennead(&[
            "ssh",
            OUTSIDE,
            "--",
            "systemd-run",
            "--unit=writer",
            "--expand-environment=no",
            "sh",
            "-c",
            &write,
        ])
        .succeeds();

    import(lab, &["visits", "--follow"]).succeeds();
    wait_until("`status` shows the source", || {
        lab.run("status").out.contains("visits follows its source")
    });

    lab.run("drill power-loss --rto-limit 300").succeeds();

    let finish = || import(lab, &["visits", "--finish", "--yes"]);
    sql(lab, "INSERT INTO people (id, name) VALUES (99, 'here')");
    in_source(lab, "INSERT INTO people (id, name) VALUES (99, 'there')");
    finish().expect_error("changes do not arrive").expect_hint("duplicate key value");
    assert!(lab.run("status").out.contains("it fails: duplicate key value"));

    let metrics = "systemctl start ennead-metrics; cat /var/lib/ennead-metrics/ennead.prom";
    assert!(
        lab.on_ok(&lab.primary(), metrics)
            .contains(r#"fails{database="visits",error="duplicate key"#)
    );

    sql(lab, "DELETE FROM people WHERE id = 99");
    in_source(lab, "DELETE FROM people WHERE id = 99");
    let finished = finish().succeeds().err;
    println!("{finished}");
    assert!(finished.contains("the same as in the source") && finished.contains("backing up"));

    lab.on_ok(OUTSIDE, "systemctl stop writer");
    let here = sql(lab, "SELECT id FROM orders");
    let acknowledged = lab.on_ok(OUTSIDE, "cat /root/acknowledged");
    assert!(
        acknowledged.lines().count() > 10
            && acknowledged.lines().all(|id| here.lines().filter(|it| *it == id).count() == 1)
    );

    assert_eq!(sql(lab, ORDER), in_source(lab, ORDER));
    let rest =
        "INSERT INTO orders DEFAULT VALUES; SELECT lo_get(4711), (TABLE scratch), (TABLE totals)";
    assert_eq!(sql(lab, rest), "\\x6869|7|5\n");
    assert_eq!(in_source(lab, "SELECT count(*) FROM pg_replication_slots"), "0\n");
}

fn use_the_tables(lab: &TestLab) {
    deploy(lab);
    assert_eq!(visit_at(&lab.address(), 60), "4 visits\n");
    let shell = ["app", "exec", "visits", "--", "/ennead/busybox", "sh", "-c", "echo $JDBC"];
    assert_eq!(
        lab.place.ennead(&shell).succeeds().out,
        "jdbc:postgresql://pooler.core.internal:5003/visits\n"
    );

    sql(lab, "SELECT cron.schedule('1 seconds', 'INSERT INTO visits DEFAULT VALUES')");
    wait_until("the job runs", || sql(lab, "SELECT count(*) > 4 FROM visits") == "t\n");
}

/// The scheduler is a superuser's session in the application's database, and compares text when it
/// starts.
fn trap_the_scheduler(lab: &TestLab) {
    let (primary, superuser) = (lab.primary(), |text: &str| super::intruder::sql(lab, text));
    let strikes = || {
        let scheduler = "FROM pg_stat_activity WHERE backend_type = 'pg_cron launcher'";
        superuser(&format!("SELECT pg_terminate_backend(pid, 20000) {scheduler}"));
        let runs = || sql(lab, "SELECT count(*) FROM visits");
        // Wait for two more jobs, so that at least one has run under the new scheduler.
        for _ in 0..2 {
            let before = runs();
            wait_until("jobs run again", || runs() != before);
        }
        lab.on(&primary, "rm /var/tmp/struck").code == 0
    };

    sql(lab, privileges::TRAP);
    assert!(!strikes());

    superuser("ALTER ROLE postgres RESET search_path");
    let struck = strikes();
    superuser("ALTER ROLE postgres SET search_path = pg_catalog");
    sql(
        lab,
        "DROP FUNCTION same CASCADE; ALTER DATABASE visits RESET search_path; SELECT cron.unschedule(jobid) FROM cron.job",
    );

    assert!(struck, "the trap does not work at all");
}

fn tunnel(lab: &TestLab) {
    let mut tunnel = lab
        .place
        .command(&["database", "tunnel", "visits"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let url = BufReader::new(tunnel.stdout.take().unwrap()).lines().next().unwrap().unwrap();

    // Use the client from the lab's image, in this machine's network.
    let root = lab.place.lab_dir().join(format!("servers/{}/root", lab.place.servers()[0].0));
    let psql = |text: &str| {
        command_output(
            "chroot",
            &[root.to_str().unwrap(), "/usr/lib/postgresql/17/bin/psql", &url, "-qAtc", text],
        )
    };

    let answers = [
        psql("SELECT count(*) FROM people"),
        psql("BEGIN READ WRITE; DELETE FROM people RETURNING id"),
    ];
    let dump = [root.to_str().unwrap(), "/usr/lib/postgresql/17/bin/pg_dump", &url];
    let dump = command_output("chroot", &dump);

    lab.run("database switchover").succeeds();
    assert!(!tunnel.wait().unwrap().success());
    assert!(dump.contains("PostgreSQL database dump complete"));
    assert_eq!(answers, ["5\n", ""]);
    assert_eq!(sql(lab, "SELECT count(*) FROM pg_roles WHERE rolname ~ 'tunnel'"), "0\n");
}

fn export(lab: &TestLab) {
    sql(lab, "ALTER TABLE people ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY");
    let dump = lab.place.command(&["database", "export", "visits"]).output().unwrap();
    assert!(dump.status.success(), "{}", String::from_utf8_lossy(&dump.stderr));
    std::fs::write(lab.place.path().join("out.dump"), dump.stdout).unwrap();

    let restore = "createdb -p 5005 back && pg_restore -p 5005 -d back --no-owner --exit-on-error";
    let mut restore = lab
        .place
        .command(&["ssh", OUTSIDE, "--", "runuser", "-u", "postgres", "--", "sh", "-c", restore]);
    assert!(
        restore
            .stdin(std::fs::File::open(lab.place.path().join("out.dump")).unwrap())
            .status()
            .unwrap()
            .success()
    );
}
