//! Everyday changes of secrets and applications.

use ennead_components::PODS_ADDRESS;

use super::checks::Checks;
use super::deploy::REDIS;
use super::intruder::{in_pod, sql};
use super::lab::{TestLab, wait_until};
use super::recover::wait_for_a_backup;
use ennead_tests::{Exit, command_output};

const VAULT: &str = "ennead.secrets.age";
/// A job that is nearly always running, and always fails.
const JOB: &str = r#"
[apps.job]
source = "pages"
schedule = "* * * * *"
command = "/bin/busybox sleep 45; exit 1"
memory_mib = 16
"#;

pub(super) fn add(checks: &mut Checks) {
    // This comes first, so that the other checks run while the job's alert is pending.
    let job = checks.run("a job is deployed", |lab| {
        lab.place.put("ennead.toml", &(lab.place.spec() + JOB));
        lab.run("deploy job").succeeds();
    });

    checks.run("looking changes no file", |lab| {
        let (spec, before) = (lab.place.spec(), vault(lab));
        lab.place.edit_spec("[nodes.rest]", "[nodes.other]");
        for command in [
            &["plan"][..],
            &["status"],
            &["check"],
            &["up", "--dry-run"],
            &["node", "replace", "data", "--dry-run"],
        ] {
            lab.place.ennead(command);
            assert!(vault(lab) == before, "{command:?}");
        }

        lab.place.put("ennead.toml", &spec.replace("\"pair\"", "\"staging\""));
        let copied = lab.run("up");
        lab.place.put("ennead.toml", &spec);
        copied.fails_with(Exit::Usage).expect_error("belong to the platform pair");
    });

    checks.run("an application's orphans are reaped", |lab| {
        let orphan = in_pod(lab, "/ennead/busybox sleep 1 > /dev/null 2>&1 & echo $!", "sh");
        let exists = "[ ! -e /proc/$0 ] || echo exists";
        wait_until("the orphan is gone", || in_pod(lab, exists, orphan.trim()).is_empty());
        assert_eq!(in_pod(lab, "/ennead/busybox cat /proc/1/comm", "sh"), "init\n");
    });

    checks.run("a broken node keeps no other from being repaired", repair_beside_a_broken_node);
    checks.run("a retired password stays retired", retire_a_password);
    checks.run("the migration of a killed deploy is still cancelled", kill_a_deploy);
    checks.run("a key that opens the backups is not deployed", open_the_backups);
    checks
        .run("a bucket that is down stops only a key that is new", deploy_while_the_bucket_is_down);
    checks.run("pods follow the name servers of their node", change_name_servers);
    checks.run("a full cache names the application", fill_the_cache);
    checks.run("a deploy adds a plain Redis, which evicts no keys of others", add_a_cache);
    let renamed = checks.run("an application is renamed without an error", rename);

    checks.after(&renamed, "the cache's own password changes with the authority", |lab| {
        let password = || lab.on_ok("rest", "cat /etc/valkey/admin.password");
        let old = password();
        for _ in 0..3 {
            lab.run("cert rotate --ca").succeeds();
            lab.expect_up();
        }

        assert!(!lab.on_ok("rest", "cat /etc/valkey/users-good.acl").contains(old.trim()));
        lab.run("redis-cli -- PING").succeeds();
    });

    checks.after(&job, "a job that always fails raises an alert", |lab| {
        // The first failure takes minutes to show, and the alert takes three more.
        let tls = "--cacert /etc/ennead/ca.pem --cert prometheus.pem --key prometheus.key";
        let query =
            format!("cd /etc/prometheus/tls; curl -sf {tls} https://10.1.0.21:9090/api/v1/alerts");
        wait_until("the alert is pending", || lab.on("rest", &query).out.contains("AppRunFailed"));
        wait_until("the alert fires", || {
            lab.run("alerts").out.contains("scheduled run of job failed")
        });

        let runs =
            ["kubectl", "get", "jobs", "--selector=app=job", "-o=custom-columns=:.status.failed"];
        let failures = lab.place.ennead(&runs).succeeds().out;
        assert!(!failures.contains('2'), "a run was repeated: {failures}");

        let list = lab.run("app list").succeeds().out;
        assert!(list.contains("running since") || list.contains("UTC failed"), "{list}");
    });
}

fn vault(lab: &TestLab) -> Vec<u8> {
    std::fs::read(lab.place.path().join(VAULT)).unwrap()
}

fn repair_beside_a_broken_node(lab: &TestLab) {
    let file = "/etc/systemd/journald.conf.d/ennead.conf";
    lab.on_ok("rest", &format!("rm {file} && mkdir -p {file}/in-the-way"));
    lab.on_ok("data", "systemctl stop pgbouncer");

    let up = lab.run("up");
    let pgbouncer = lab.on("data", "systemctl is-active pgbouncer").out;
    lab.on_ok("rest", &format!("rm -r {file}"));
    lab.expect_up();

    up.fails_with(Exit::ApplyFailed).expect_error("rest").expect_hint("left undone: base on rest");
    assert_eq!(pgbouncer.trim(), "active");
}

fn retire_a_password(lab: &TestLab) {
    let url =
        || format!("{}?sslmode=require", in_pod(lab, "echo $DIRECT_DATABASE_URL", "sh").trim());
    let opens =
        |url: &str| lab.place.ennead(&["ssh", "rest", "--", "psql", url, "-c", "SELECT"]).code == 0;
    let put = |bytes: &[u8]| std::fs::write(lab.place.path().join(VAULT), bytes).unwrap();
    let rotate = |secret: &str| drop(lab.place.ennead(&["secret", "rotate", secret]).succeeds());

    wait_for_a_backup(lab);
    let (leaked, old) = (url(), vault(lab));
    let time = sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");

    rotate("database-evil");
    lab.run("deploy evil").succeeds();
    let current = vault(lab);

    // Simulate a colleague's copy of the vault, with more changes of its own than it has missed.
    put(&old);
    (0..3).for_each(|_| rotate("database-moved"));
    let refused = lab.run("deploy evil");
    put(&current);
    refused.fails_with(Exit::Blocked).expect_error("older than the secrets");

    lab.place.ennead(&["restore", "--to", time.trim(), "--confirm", "pair"]).succeeds();
    wait_until("the current password works", || opens(&url()));
    assert!(!opens(&leaked), "the restore has brought a retired password back");
}

/// The job only sleeps, because its image has no database client. So the test itself opens the
/// session that waits for a lock, with the job's role.
fn kill_a_deploy(lab: &TestLab) {
    let spec = lab.place.spec();
    let url = in_pod(lab, "echo $DIRECT_DATABASE_URL", "sh");
    let url = format!("{}?sslmode=require", url.trim());
    let migrator = format!("postgresql://evil_migrate:{}", url.splitn(3, ':').nth(2).unwrap());
    let start = |unit: &str, url: &str, text: &str| {
        let run = ["systemd-run", "--collect", "--unit", unit, "psql", url, "-c", text];
        lab.place.ennead(&[&["ssh", "rest", "--"], &run[..]].concat()).succeeds();
    };
    let locks = |condition: &str| {
        let count = format!("SELECT count(*) FROM pg_locks WHERE {condition}");
        sql(lab, &format!("{count} AND locktype = 'advisory' AND objid = 7")).trim().to_owned()
    };

    lab.place.edit_spec("[apps.evil]\n", "[apps.evil]\nmigrate = \"/bin/busybox sleep 600\"\n");
    let mut deploy = lab.place.command(&["deploy", "evil"]).spawn().unwrap();
    let job = ["kubectl", "get", "job", "evil-migrate"];
    wait_until("the migration starts", || lab.place.ennead(&job).code == 0);
    deploy.kill().unwrap();
    deploy.wait().unwrap();

    start("reader", &url, "SELECT pg_advisory_lock_shared(7), pg_sleep(600)");
    wait_until("a reader has the lock", || locks("granted") == "1");
    start("migrator", &migrator, "SELECT pg_advisory_lock(7)");
    wait_until("the migration waits", || locks("NOT granted") == "1");
    start("queued", &url, "SELECT pg_advisory_lock_shared(7), pg_sleep(600)");
    wait_until("the query behind the migration passes", || locks("granted") == "2");
    sql(
        lab,
        "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND objid = 7",
    );

    let next = lab.run("deploy evil");
    // Add a newline, because a deploy refuses a spec that is identical to one that a later spec has
    // replaced.
    lab.place.put("ennead.toml", &format!("{spec}\n"));
    next.fails_with(Exit::ApplyFailed).expect_error("of an interrupted deploy was cancelled");
}

fn open_the_backups(lab: &TestLab) {
    let spec = lab.place.spec();
    let buckets = "[components.backup]\nbucket = \"backup\"\n[buckets.backup]\n[buckets.files]\n";
    let with_key = spec.replace("[apps.moved]\n", "[apps.moved]\nbucket = \"files\"\n");
    lab.place.put("ennead.toml", &(with_key + buckets));
    lab.run("lab up --one-project").succeeds();

    let refused = lab.run("deploy moved");

    lab.place.put("ennead.toml", &spec);
    lab.run("lab up --one-project=false").succeeds();
    refused.expect_error("moved could delete the backups").expect_hint("another project");
}

fn deploy_while_the_bucket_is_down(lab: &TestLab) {
    let spec = lab.place.spec();
    let buckets = "[components.backup]\nbucket = \"backup\"\n[buckets.backup]\n[buckets.files]\n";
    let with_key = spec.replace("[apps.moved]\n", "[apps.moved]\nbucket = \"files\"\n");
    lab.place.put("ennead.toml", &(with_key + buckets));
    let deploy = |fault: &str| {
        lab.run(&format!("lab fault api busy-buckets {fault}")).succeeds();
        let answer = lab.run("deploy moved");
        lab.run("lab fault clear").succeeds();
        answer
    };

    let (untested, sometimes, known) = (deploy(""), deploy("--one-in 3"), deploy(""));
    lab.place.ennead_with_input(&["secret", "set", "files-s3"], "another-key").succeeds();
    let changed = deploy("");
    lab.put_spec_back(&spec);
    lab.run("deploy moved").succeeds();

    for refused in [untested, changed] {
        refused.expect_error("503 SlowDown").expect_hint("try again later");
    }
    sometimes.succeeds();
    known.succeeds().says("going on, because this key has passed before");
}

fn change_name_servers(lab: &TestLab) {
    let resolves = || {
        let lookup =
            "/ennead/busybox nslookup -type=a app.example.com. > /dev/null; echo status $?";
        in_pod(lab, lookup, "sh").contains("status 0")
    };
    let put_back = "cat /run/resolv.kept > /etc/resolv.conf";
    let empty = || {
        lab.on_ok("rest", ": > /etc/resolv.conf; systemctl restart kube-dns");
        assert!(!resolves());
    };
    lab.on_ok("rest", "cat /etc/resolv.conf > /run/resolv.kept");

    // This happens after a boot, when the name servers arrive late.
    empty();
    lab.on_ok("rest", put_back);
    wait_until("a pod resolves an outside name", resolves);

    empty();
    lab.on_ok("rest", &format!("systemctl stop kube-dns-follow.path; {put_back}"));
    let status = lab.run("status");
    lab.expect_up();
    assert!([status.out, status.err].concat().contains("pods use other name servers"));
    assert!(resolves());
}

fn fill_the_cache(lab: &TestLab) {
    in_pod(lab, REDIS, "SETRANGE big 62000000 x");
    let status = lab.run("status");
    assert!([status.out, status.err].concat().contains("the cache of evil is full"));

    wait_until("the alert fires", || lab.run("alerts").out.contains("the cache of evil is"));

    in_pod(lab, REDIS, "DEL big");
}

fn add_a_cache(lab: &TestLab) {
    let redis = |commands: &str| {
        let run = ["app", "exec", "moved", "--", "/ennead/busybox", "sh", "-c", REDIS, commands];
        lab.place.ennead(&run).succeeds().out
    };
    let admin = |cache: &str, command: &[&str]| {
        let run = [&["redis-cli", "--cache", cache, "--"], command].concat();
        lab.place.ennead(&run).succeeds().out
    };

    let spec = lab.place.spec();
    in_pod(lab, REDIS, "SET kept yes EX 3600");

    lab.place.edit_spec("[apps.moved]\n", "[apps.moved]\ncache = true\n");
    lab.run("deploy moved").succeeds();
    assert_eq!(redis(r"SELECT 15\r\nSET last 1").matches("+OK").count(), 4);
    assert!(redis("GET kept").contains("$-1"), "it reads another cache");

    // Some programs append a database number to the URL. Test that on a node, whose client can
    // parse URLs.
    let print = ["app", "exec", "moved", "--", "/ennead/busybox", "sh", "-c", "echo $REDIS_URL/0"];
    let url = lab.place.ennead(&print).succeeds().out;
    let url = url.trim().replace("cache.pair.internal", PODS_ADDRESS);
    let url = url.replace("//:", "//default:");
    assert_eq!(lab.on_ok("rest", &format!("valkey-cli -u {url} SET first 1")).trim(), "OK");

    let fill = |key| format!(r"SETRANGE {key} 9000000 x\r\nEXPIRE {key} 3600\r\n");
    assert!(redis(&((0..10).map(fill).collect::<String>() + "PING")).contains("-OOM"));
    assert!(admin("moved", &["INFO", "stats"]).contains("evicted_keys:0"));
    assert!(in_pod(lab, REDIS, "GET kept").contains("yes"));

    lab.place.put("ennead.toml", &spec);
    lab.run("deploy moved").succeeds();
    assert_ne!(lab.on("rest", "systemctl is-active valkey-server@moved").code, 0);
    assert_eq!(admin("evil", &["GET", "kept"]).trim(), "yes");
}

fn preview_the_rename(lab: &TestLab) {
    let state = || {
        // A generation counts the changes of an object's spec, but not those of its status.
        let columns = "--output=custom-columns=NAME:.metadata.name,CHANGES:.metadata.generation";
        let objects = ["kubectl", "get", "deployments,cronjobs,services,secrets", columns];
        let objects = lab.place.ennead(&objects).succeeds().out;
        let routes = lab.on_ok("data", "sha256sum /etc/haproxy/public.cfg");
        (objects, routes)
    };

    let audit_log = || lab.run("audit show --json -n 10000").succeeds();
    // The order matters, because the audit log also records the commands of `state`.
    let (old_state, old_vault, old_log) = (state(), vault(lab), audit_log().out);

    let plan = lab.run("deploy good --prune --dry-run").succeeds().out;

    for part in ["roll out (1)\n  + good  new", "  + good  /evil\n", "prune (1)\n  - evil"] {
        assert!(plan.contains(part), "{plan}");
    }
    assert_eq!(audit_log().out, old_log);
    assert!(vault(lab) == old_vault, "the password of the new cache was saved");
    assert_eq!(state(), old_state);
}

fn rename(lab: &TestLab) {
    lab.place.edit_spec("[apps.evil]", "[apps.good]");
    lab.place.edit_spec("metrics = \"/evil/metrics\"\n", "");
    preview_the_rename(lab);

    let url = format!("https://{}/evil/", lab.address());
    let (mut deploy, mut failed) = (lab.place.command(&["deploy", "good", "--prune"]), Vec::new());
    let mut deploy = deploy.stderr(std::process::Stdio::piped()).spawn().unwrap();
    while deploy.try_wait().unwrap().is_none() {
        let page = command_output("curl", &["-sk", "--max-time", "30", &url]);
        failed.extend((page != "page").then_some(page));
        std::thread::sleep(std::time::Duration::from_millis(100));
    }

    let output = deploy.wait_with_output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && stderr.contains("the keys stay on disk"), "{stderr}");
    assert_eq!(failed, [""; 0]);

    assert_ne!(lab.on("rest", "systemctl is-active valkey-server@evil").code, 0);
    lab.expect_up();
}
