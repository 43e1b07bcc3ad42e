//! Plays an intruder in an application, on a worker, as `postgres` on a backup node, and in a
//! Dockerfile.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use ennead_components::PODS_ADDRESS;

use super::checks::Checks;
use super::deploy::REDIS;
use super::lab::{TestLab, wait_until};
use super::{doors, hostile_dumps, pods, privileges, traps, without_tls};
use ennead_tests::{Answer, command_output, static_busybox};

const DOCKERFILE: &str = r#"FROM scratch
COPY busybox /bin/busybox
COPY metrics /www/evil/metrics
COPY page /www/evil/index.html
COPY metrics /www/moved/index.html
USER 1000
CMD ["/bin/busybox", "httpd", "-f", "-p", "80", "-h", "/www"]
"#;

/// The database that gets the traps.
const TRAPPED: &str = "moved";

pub(super) fn add(checks: &mut Checks) {
    checks.require("an application lays traps", |lab| traps::lay(lab, TRAPPED));
    checks.run("the restore test springs no trap", |lab| {
        traps::expect_no_strike(lab, &["backup", "test"]);
    });
    checks.run("the hourly checks and `status` spring no trap", traps::run_the_hourly_checks);
    checks.run("an export and an import spring no trap", |lab| {
        traps::export_and_import(lab, TRAPPED);
    });
    checks.run("the restore of a database springs no trap", |lab| {
        traps::restore_the_database(lab, TRAPPED);
    });
    let copied = checks
        .run("the restore of a table springs no trap", |lab| traps::restore_a_table(lab, TRAPPED));

    checks.run("the superuser takes no search path from an owner", privileges::set_a_search_path);
    checks.run("an extension's script runs nothing of an owner", privileges::plant_a_function);
    checks.run("a dump runs programs without privileges", privileges::pipe_a_dump);
    checks.run("a dump has limits for memory and tasks", privileges::expect_a_limited_sandbox);
    checks.run(
        "the cache and the restore test have limits for memory and tasks",
        expect_limited_units,
    );
    checks.run("no name in an imported dump becomes a command", hostile_dumps::name_a_schema);
    checks.run("an imported dump stays in its sandbox", hostile_dumps::leave_the_sandbox);

    checks.after(
        &copied,
        "a restored copy has neither a network nor the repositories' keys",
        expect_confined_copy,
    );
    checks.run("root follows no link in a repository", plant_links);

    checks.run("the superuser cannot log in over the network", expect_no_superuser);
    checks.run("an application writes only in its own database", expect_closed_databases);
    checks.run("only an application that asks logs in without TLS", without_tls::log_in);
    checks.run("an application cannot take the others' connections", flood);
    checks
        .run("logins that never finish cannot take all connections", privileges::begin_many_logins);
    checks.run(
        "a pod writes to no file that escapes its limit",
        privileges::write_to_files_of_the_node,
    );

    checks.run("the cluster refuses pods without limits", pods::create_pods_without_limits);
    checks.run("an image runs no code in the job that pulls it", pods::pull_a_hostile_image);

    checks.run("a certificate opens only the ports that name it", doors::offer_every_certificate);
    checks.run(
        "a worker can neither push images nor command Sentinels",
        doors::use_a_workers_certificates,
    );
    checks.run("a backup node reads only the database's files", doors::read_the_database_node);
    checks.run("a dump cannot take the platform's locks", privileges::take_the_locks);

    checks.run("no role of somebody else is adopted", offer_foreign_roles);

    checks.run("a pod cannot talk to the Sentinels", |lab| {
        assert!(in_pod(lab, REDIS, "PUBLISH news 1").contains(":0"));
        assert!(in_pod(lab, REDIS, "PUBLISH __sentinel__:hello 1").contains("NOPERM"));
    });
    checks.run("a pod without its password cannot empty a cache", expect_a_closed_cache);
    checks.run("a pod cannot mislead Prometheus", expect_honest_metrics);
    checks.run("users cannot read metrics", |lab| {
        let url = format!("https://{}/evil/%zz/../metrics", lab.address());
        let page = command_output("curl", &["-sk", "--path-as-is", &url]);
        assert!(page.contains("invalid request"), "the load balancer has passed it on: {page}");
    });
    checks.run("the page of logs needs its key, and only reads", expect_guarded_logs);

    checks.run("no link leads a build out of the project", privileges::link_out_of_the_project);
    checks.run("an image's list of layers leads nowhere", privileges::lie_about_layers);
    checks.run("a Dockerfile reaches nothing on this machine", doors::build_a_hostile_dockerfile);
}

pub(super) fn deploy_pages(lab: &TestLab) {
    std::fs::create_dir_all(lab.place.path().join("pages")).unwrap();
    lab.place.put("pages/Dockerfile", DOCKERFILE);
    lab.place.put("pages/metrics", "patroni_primary 1\n");
    std::fs::copy(static_busybox(), lab.place.path().join("pages/busybox")).unwrap();
    lab.place.put("pages/page", "page");
    lab.run("deploy").succeeds();
}

#[track_caller]
pub(super) fn sql(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["psql", "--", "-qAtc", text]).succeeds().out
}

#[track_caller]
pub(super) fn in_pod(lab: &TestLab, script: &str, argument: &str) -> String {
    let run = ["app", "exec", "evil", "--", "/ennead/busybox", "sh", "-c", script, argument];
    lab.place.ennead(&run).succeeds().out
}

/// Returns the URL in an application's variable, for use on its node, which does not know the
/// pooler's name.
fn url_for_a_node(lab: &TestLab, app: &str, variable: &str) -> String {
    let print =
        ["app", "exec", app, "--", "/ennead/busybox", "sh", "-c", &format!("echo ${variable}")];
    lab.place.ennead(&print).succeeds().out.trim().replace("pooler.pair.internal", PODS_ADDRESS)
}

/// Runs SQL with the address and the password in one of the application's variables.
pub(super) fn as_application(lab: &TestLab, variable: &str, database: &str, text: &str) -> Answer {
    let url = url_for_a_node(lab, "evil", variable);
    let url = format!("{}/{database}?sslmode=require", url.rsplit_once('/').unwrap().0);
    lab.place.ennead(&["ssh", "rest", "--", "psql", &url, "-qAtc", text])
}

fn offer_foreign_roles(lab: &TestLab) {
    sql(lab, "CREATE ROLE auditor IN ROLE pg_read_all_data");
    let answer = lab.run("database create auditor");
    assert!(answer.code != 0 && answer.err.contains("for another purpose"), "{answer:?}");

    lab.run("database create reports").succeeds();
    lab.place.edit_spec("database = \"moved\"", "database = \"reports\"");
    lab.expect_up();
    let answer = lab.run("deploy moved");
    lab.place.edit_spec("database = \"reports\"", "database = \"moved\"");
    lab.expect_up();
    assert!(answer.code != 0 && answer.err.contains("for another purpose"), "{answer:?}");
}

fn expect_confined_copy(lab: &TestLab) {
    let succeeds = |program: &str| {
        let text = format!("COPY (SELECT WHERE false) TO PROGRAM '{program}'");
        lab.place.ennead(&["psql", "--copy", "--", "-c", &text]).code == 0
    };
    let programs = ["true", "cat /etc/pgbackrest/copy.conf", "ip route get 10.1.0.11"];
    assert_eq!(programs.map(succeeds), [true, false, false]);

    let workers = ["psql", "--copy", "--", "-Atc", "SHOW max_worker_processes"];
    assert_eq!(lab.place.ennead(&workers).succeeds().out, "0\n");

    let scopes = lab.on_ok("rest", "cat /run/systemd/transient/run-*.scope");
    assert!(scopes.contains("A copy of the database") && scopes.contains("MemoryMax="), "{scopes}");

    lab.run("backup remove-copy").succeeds();
    assert_ne!(lab.on("rest", "pgrep -x postgres").code, 0);
}

/// Root removes the directories of unfinished backups from a new state. Here, their path leads
/// through a link to a directory that root owns.
fn plant_links(lab: &TestLab) {
    lab.on_ok(
        "rest",
        "mkdir -p /var/tmp/roots/pair/2-precious; touch /var/tmp/roots/pair/backup.info",
    );
    let as_postgres = |script: &str| {
        lab.on_ok(
            "rest",
            &format!("cd /var/lib/pgbackrest/rest; runuser -u postgres -- sh -ec '{script}'"),
        );
    };

    as_postgres("mv backup real; ln -s /var/tmp/roots backup");
    lab.on("rest", "systemctl start ennead-backup-keep");
    as_postgres("rm backup; mv real backup");
    lab.on_ok("rest", "test -d /var/tmp/roots/pair/2-precious");
}

fn expect_no_superuser(lab: &TestLab) {
    sql(lab, "ALTER ROLE postgres PASSWORD 'stolen'");
    let log_in =
        "psql 'postgresql://postgres:stolen@db.pair.internal:5002/evil?sslmode=require' -c SELECT";
    lab.on("rest", log_in).says("pg_hba.conf rejects");
}

fn expect_closed_databases(lab: &TestLab) {
    for variable in ["DATABASE_URL", "DIRECT_DATABASE_URL"] {
        let opens = |database| as_application(lab, variable, database, "SELECT").code == 0;
        assert_eq!(
            ["evil", "postgres", "moved", "app", "ennead-platform", "template1"].map(opens),
            [true, true, false, false, false, false]
        );
        for write in ["CREATE TEMPORARY TABLE mine ()", "SELECT lo_create(0)"] {
            let answer = as_application(lab, variable, "postgres", write);
            let is_refused = ["nothing can be written", "permission denied"];
            assert!(is_refused.iter().any(|it| answer.err.contains(it)), "{answer:?}");
        }
    }

    let unlimited = as_application(lab, "DIRECT_DATABASE_URL", "evil", "SHOW temp_file_limit");
    assert_ne!(unlimited.succeeds().out, "-1\n");
}

fn flood(lab: &TestLab) {
    let url = |app, variable| url_for_a_node(lab, app, variable);
    as_application(lab, "DIRECT_DATABASE_URL", "evil", "ALTER DATABASE evil CONNECTION LIMIT -1")
        .succeeds();

    let urls = [
        url("evil", "DIRECT_DATABASE_URL"),
        url("moved", "DIRECT_DATABASE_URL"),
        url("moved", "DATABASE_URL"),
    ];
    let run = ["ssh", "rest", "--", "python3", "-", &urls[0], &urls[1], &urls[2]];
    let flooded = lab.place.ennead_with_input(&run, include_str!("flood.py")).succeeds();
    assert!(flooded.out.contains("too many connections for role"), "{flooded:?}");
}

fn expect_limited_units(lab: &TestLab) {
    // Reaching the limits would need controllers that the lab does not have on every machine.
    for unit in ["valkey-server@evil", "ennead-backup-prove"] {
        let limits = lab.on_ok("rest", &format!("systemctl show -p MemoryMax -p TasksMax {unit}"));
        assert!(
            limits.contains("TasksMax=512") && !limits.contains("infinity"),
            "{unit}: {limits}"
        );
    }
}

fn expect_a_closed_cache(lab: &TestLab) {
    // `moved` has no cache. It keeps the connection open, and sends a byte now and then.
    let attack = r#"{ printf 'AUTH probe x\r\n*2\r\n$4\r\nINFO\r\n$500000000\r\n'
        for _ in 1 2 3; do /ennead/busybox sleep 1; printf a; done
    } | /ennead/busybox nc -w 5 cache.pair.internal "$0" || true"#;
    let port = in_pod(lab, "echo $REDIS_PORT", "sh");
    assert!(in_pod(lab, REDIS, "SET session kept EX 3600").matches("+OK").count() >= 2);

    let run = ["app", "exec", "moved", "--", "/ennead/busybox", "sh", "-c", attack, port.trim()];
    let answer = lab.place.ennead(&run).succeeds().out;

    assert!(answer.contains("-WRONGPASS"), "{answer}");
    assert!(in_pod(lab, REDIS, "GET session").contains("kept"));
}

fn expect_honest_metrics(lab: &TestLab) {
    let has = |query: &str| {
        let tls = "--cacert /etc/ennead/ca.pem --cert prometheus.pem --key prometheus.key";
        let url = "https://10.1.0.21:9090/api/v1/query";
        let curl = format!(
            "cd /etc/prometheus/tls; curl -sf {tls} {url} --data-urlencode 'query={query}'"
        );
        lab.on_ok("rest", &curl).contains("\"value\"")
    };

    wait_until("both pods are scraped", || has(r#"count(up{job="applications"}) == 2"#));
    assert!(!has(r#"patroni_primary{job="applications"}"#), "a pod counts as a primary");
    assert!(has(r#"up{app="moved"} == 0"#), "Prometheus follows a redirect");
    assert!(has(r#"application_patroni_primary{app="evil"}"#));
}

fn expect_guarded_logs(lab: &TestLab) {
    let mut page = lab.place.command(&["logs", "--web"]).stdout(Stdio::piped()).spawn().unwrap();
    let url = BufReader::new(page.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    // Signing in leads to a random path.
    let start = command_output("curl", &["-s", "-w", "%{redirect_url}", &url]);
    let (root, _) = start.split_once("/select/").unwrap();
    let jar = lab.place.path().join("cookies").display().to_string();
    let status = |url: &str| {
        let options = ["-s", "--path-as-is", "-b", &jar, "-c", &jar, "-o", "/dev/null"];
        command_output("curl", &[&options[..], &["-w", "%{http_code}", url]].concat())
    };

    let search = format!("{root}/select/logsql/query?query=*&limit=1");
    let (flags, traversal) = (format!("{root}/flags"), format!("{root}/select/../flags"));
    let statuses = [&search, &url, &search, &flags, &traversal].map(|url| status(url));
    command_output("kill", &["-INT", &page.id().to_string()]);
    page.wait().unwrap();

    assert_eq!(statuses, ["401", "303", "200", "404", "404"]);
}
