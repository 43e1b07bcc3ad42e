//! The previous release builds a platform. Then one `up` and one `deploy` upgrade it, under writes.
//!
//! All checks up to the upgrade are required, so no `up` that follows a failed check can upgrade
//! the platform too early. Files beside the spec carry what later checks compare.

use std::os::unix::fs::PermissionsExt as _;

use ennead_components::artifact::{KUBE, PATRONI};

use super::checks::Checks;
use super::core::{DOCKERFILE, build, visit_at};
use super::deploy::REDIS;
use super::lab::{Platform, TestLab, wait_until};
use super::previous;
use super::visitor::while_writing;
use ennead_tests::{Answer, Exit, Place};

/// What `core.toml` lacks of all that an upgrade must keep.
const TABLES: &str = r#"cache = true
volumes = { files = "/data" }

[tiers.worker]
server_type = "cx33"
components = ["kubelet"]

[nodes.core-5]
site = "other"
tier = "worker"
address = "10.2.0.22"

[disks.backups]
node = "core-4"
size_gb = 10

[buckets.backup]

[components.backup]
bucket = "backup"

[components.disks]
encrypted = true

[components.postgres]
slots = { feed = { database = "app", plugin = "test_decoding" } }

[components.vpn]
gateways = ["core-1"]
"#;

const NODES: [&str; 5] = ["core-1", "core-2", "core-3", "core-4", "core-5"];

const BOOTED: &str = "systemctl show --property UserspaceTimestamp";

/// Prints the IDs of the mounted volumes. Only a new minor version of Kubernetes may move one.
const MOUNTED: &str = "grep ' /mnt/ennead-volumes/' /proc/self/mountinfo | cut -d' ' -f1,5";

/// Prints when PostgreSQL started. Only a new Patroni may restart it.
const STARTED: &str = "head -n 3 /var/lib/postgresql/17/ennead/postmaster.pid";

/// Prints the binary and the arguments of each process that runs any build of ennead.
const PROCESSES: &str = r#"for process in /proc/[0-9]*; do
  case $(readlink $process/exe) in
    */bin/ennead-*) echo "$(readlink $process/exe) $(tr '\0' ' ' < $process/cmdline)" ;;
  esac
done"#;

/// The daemons that must be among them. Tunnels are there only if the kernel lacks WireGuard.
const DAEMONS: [&str; 6] = [
    "node guard",
    "node liveness",
    "node entry",
    "node pools",
    "node database",
    "node volumes run",
];

pub(super) fn checks() -> Checks {
    // The cache gets replicas.
    let core = include_str!("core.toml").replace(r#""valkey", "#, "");
    let spec = core.replace(r#""guard"]"#, r#""guard", "valkey"]"#) + TABLES;
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the previous release builds a platform", build_platform);
    checks.require("it gets an application, data, a deploy key and backups", fill);
    checks.require("one `up` and one `deploy` upgrade it, and lose no write", upgrade);

    checks.run("the plan is empty", TestLab::expect_settled);
    checks.run("no process runs the old binary", |lab| {
        expect_all_to_run_other_than(lab, lab.place.get("old-binary").trim());
    });
    checks.run("the new Patroni runs everywhere, in strict mode", |lab| {
        let seen = lab.on_ok(&lab.primary(), "patronictl -c /etc/patroni/config.yml show-config");
        assert!(seen.contains("synchronous_mode_strict: true"), "{seen}");
        let processes = on_all("pgrep -a patroni; true", |arguments| lab.place.ennead(arguments));
        assert!(
            processes.contains(PATRONI.id) && !processes.contains("/usr/bin/patroni"),
            "{processes}"
        );
    });
    checks.run("the new Kubernetes and the public HAProxy run", expect_new_services);
    checks.run("no node has restarted", |lab| {
        assert_eq!(lab.place.get("steady-after"), lab.place.get("steady-before"));
    });
    checks.run("the cache, the volume and the slot have their data", expect_data);
    checks.run("the audit log goes on, and verifies", |lab| {
        lab.run("audit verify --nodes").succeeds();
        let runs = |json: &str| serde_json::from_str::<Vec<serde_json::Value>>(json).unwrap();
        let old = runs(&lab.place.get("old-runs"));
        let all = runs(&lab.run("audit show --json -n 999").succeeds().out);
        assert!(!old.is_empty() && all.len() > old.len() && all.starts_with(&old), "{all:?}");
    });
    checks.run("the old key deploys, but not with the old ennead", use_the_old_key);
    checks.run("a new backup beside the old ones passes its test", |lab| {
        lab.run("backup create").succeeds();
        lab.run("backup test").succeeds();
    });
    checks.run("the old backup of the volume restores", restore_the_volume);
    checks.run("the old backup of the database restores", restore_the_database);
    checks.run("the old backup in the bucket restores", restore_from_the_bucket);
    checks.run("another build of the same version restarts every daemon", rebuild);
    checks.run("the old ennead cannot change it back", refuse_the_old_ennead);

    checks
}

fn run(place: &Place, binary: &str, arguments: &[&str]) -> Answer {
    place.program(binary, arguments).output().unwrap().into()
}

/// Runs the previous release, which must succeed, and returns its output.
#[track_caller]
fn old(lab: &TestLab, arguments: &[&str]) -> Answer {
    run(&lab.place, &previous::binary(), arguments).succeeds()
}

/// Returns the arguments of `app exec` that run a script in the application's replica.
fn in_replica<'a>(script: &[&'a str]) -> Vec<&'a str> {
    [&["app", "exec", "visits", "--", "/ennead/busybox", "sh", "-c"], script].concat()
}

fn new_in_replica(lab: &TestLab, script: &[&str]) -> Answer {
    lab.place.ennead(&in_replica(script))
}

/// Returns the output of a script on all nodes. `ennead` runs a command of one of the versions.
fn on_all(script: &str, ennead: impl Fn(&[&str]) -> Answer) -> String {
    let on = |node| ennead(&["ssh", node, "--", "sh", "-c", script]).succeeds().out;
    NODES.map(on).concat()
}

fn build_platform(lab: &TestLab) {
    let summary = old(lab, &["up", "--json"]).json();
    assert_eq!(summary["healthy"], true, "{summary}");
    lab.note_entrance(&summary);

    let binary = old(lab, &["ssh", NODES[0], "--", "readlink", "/usr/local/bin/ennead"]).out;
    lab.place.put("old-binary", &binary);
}

fn fill(lab: &TestLab) {
    let place = &lab.place;
    let sql = |text| old(lab, &["psql", "-d", "app", "--", "-qAtc", text]).out;

    build(place);
    old(lab, &["deploy"]);
    place
        .put("ci.key", old(lab, &["app", "deploy-key", "add", "ci", "--app", "visits"]).out.trim());
    wait_until("the cache takes a key", || {
        old(lab, &in_replica(&[REDIS, "SET kept before"])).out.matches("+OK").count() == 3
    });

    sql("CREATE TABLE IF NOT EXISTS kept AS SELECT 'in the old backup' AS note");
    old(lab, &["backup", "create"]);
    place.put("database-time", sql("SELECT clock_timestamp() AT TIME ZONE 'UTC'").trim());
    read_the_slot(lab);
    sql("INSERT INTO kept VALUES ('after the backup')");

    old(lab, &in_replica(&["echo in the old backup > /data/note"]));
    old(lab, &["backup", "create", "--volume", "files"]);
    let backups = old(lab, &["backup", "list", "--volume", "files", "--json"]).json();
    place.put("volume-time", backups.as_array().unwrap().last().unwrap()["time"].as_str().unwrap());
    old(lab, &in_replica(&["echo after the backup > /data/note"]));

    place.put("old-runs", &old(lab, &["audit", "show", "--json", "-n", "999"]).out);
    place.put("steady-before", &on_all(BOOTED, |arguments| old(lab, arguments)));
}

/// The copies of a new slot can be invalid, until its first reader makes Patroni copy it again.
fn read_the_slot(lab: &TestLab) {
    let read = "SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL)";
    old(lab, &["psql", "-d", "app", "--superuser", "--", "-c", read]);

    let is_valid = "runuser -u postgres -- psql -Atc \"SELECT invalidation_reason IS NULL \
                    FROM pg_replication_slots WHERE slot_name = 'feed'\" 2> /dev/null || true";
    wait_until("each instance has the slot", || {
        on_all(is_valid, |arguments| old(lab, arguments)) == "t\nt\nt\n"
    });
}

fn upgrade(lab: &TestLab) {
    let place = &lab.place;

    while_writing(lab, || {
        print!("{}", place.run("plan").succeeds().out);
        let up = place.run("up").succeeds();
        print!("{}", up.err);
        assert!(up.err.contains("core is healthy"), "{up:?}");

        // The old replica must still reach its cache.
        expect_the_key(lab);
        print!("{}", place.run("deploy").succeeds().err);
    });
    place.put("steady-after", &on_all(BOOTED, |arguments| place.ennead(arguments)));
}

/// Fails unless all daemons run, and no process has the binary with this path.
#[track_caller]
fn expect_all_to_run_other_than(lab: &TestLab, replaced: &str) {
    // After a restore, this job runs for half a minute, and ends by itself.
    let mut processes = String::new();
    wait_until("no WAL is being rescued", || {
        processes = on_all(PROCESSES, |arguments| lab.place.ennead(arguments));
        !processes.contains("backup rescue")
    });

    assert!(DAEMONS.iter().all(|daemon| processes.contains(daemon)), "{processes}");
    assert!(!processes.contains(replaced), "{replaced} still runs:\n{processes}");
}

fn expect_the_key(lab: &TestLab) {
    wait_until("the cache has its key", || {
        new_in_replica(lab, &[REDIS, "GET kept"]).out.contains("before")
    });
}

fn note_on_the_volume(lab: &TestLab) -> String {
    new_in_replica(lab, &["/ennead/busybox cat /data/note"]).out
}

fn expect_data(lab: &TestLab) {
    expect_the_key(lab);
    assert_eq!(note_on_the_volume(lab), "after the backup\n");

    let unread = "SELECT data FROM pg_logical_slot_peek_changes('feed', NULL, NULL)";
    let unread = lab.sql_on(&lab.primary(), unread);
    assert!(unread.contains("after the backup"), "{unread}");
}

fn expect_new_services(lab: &TestLab) {
    for node in &NODES[..3] {
        lab.on_ok(node, "systemctl is-active haproxy.service");
        lab.on_ok(node, "systemctl is-active haproxy-public.service");
    }

    for unit in ["kube-apiserver", "kubelet", "kube-proxy", "kube-dns"] {
        let script = format!("readlink /proc/$(systemctl show -P MainPID {unit})/exe");
        let program = lab.on_ok(NODES[3], &script);
        assert!(program.contains(KUBE.id), "{unit} runs {program}");
    }
    lab.on_ok(NODES[3], "test -s /var/lib/etcd/kubernetes/before-1.*.db");
}

fn use_the_old_key(lab: &TestLab) {
    let deploy = |binary: &str| {
        let ci = Place::new("ci", &lab.place.spec());
        build(&ci);
        ci.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=second\n"));
        let mut command = ci.program(binary, &["deploy"]);
        Answer::from(command.env("ENNEAD_DEPLOY_KEY", lab.place.get("ci.key")).output().unwrap())
    };

    deploy(&previous::binary()).fails_with(Exit::Blocked).expect_hint("install ennead");
    deploy(ennead_tests::binary()).succeeds();
    assert_eq!(new_in_replica(lab, &["echo $EDITION"]).out, "second\n");
}

fn restore_the_volume(lab: &TestLab) {
    let time = lab.place.get("volume-time");
    let restore = ["restore", "--volume", "files", "--to", &time, "--confirm", "files"];
    lab.place.ennead(&restore).succeeds();
    wait_until("the old file is back", || note_on_the_volume(lab) == "in the old backup\n");
}

fn restore_the_database(lab: &TestLab) {
    let time = lab.place.get("database-time");
    lab.place.ennead(&["restore", "--to", &time, "--confirm", "core"]).succeeds();

    assert_eq!(lab.sql_on(&lab.primary(), "SELECT note FROM kept"), "in the old backup\n");
    wait_until("the application writes", || visit_at(&lab.address(), 60).ends_with(" visits\n"));
}

/// The backups on the node lose their files, so only the bucket has that time.
fn restore_from_the_bucket(lab: &TestLab) {
    let files = "find /var/lib/pgbackrest/core-4/backup -type f -path '*/bundle/*' -print -delete";
    assert_ne!(lab.on_ok(NODES[3], files), "");
    lab.sql_on(&lab.primary(), "INSERT INTO kept VALUES ('after the first restore')");
    restore_the_database(lab);
}

/// No order differs for such a build, so only its digest can cause the steps.
fn rebuild(lab: &TestLab) {
    let path = lab.place.path().join("rebuilt-ennead");
    let mut binary = std::fs::read(ennead_tests::binary()).unwrap();
    binary.extend_from_slice(b"another build");
    std::fs::write(&path, binary).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();

    let script = format!("{STARTED}\n{BOOTED}\n{MOUNTED}");
    let steady = || on_all(&script, |arguments| lab.place.ennead(arguments));
    let (replaced, before) = (lab.on_ok(NODES[0], "readlink /usr/local/bin/ennead"), steady());
    while_writing(lab, || {
        print!("{}", run(&lab.place, path.to_str().unwrap(), &["up"]).succeeds().err);
    });

    expect_all_to_run_other_than(lab, replaced.trim());
    assert_eq!(steady(), before);
}

fn refuse_the_old_ennead(lab: &TestLab) {
    let installed = || lab.on_ok(NODES[0], "readlink /usr/local/bin/ennead");
    let before = installed();

    for command in ["up", "deploy"] {
        let refused = run(&lab.place, &previous::binary(), &[command]);
        refused.fails_with(Exit::Blocked).expect_hint("a platform cannot go back");
    }
    assert_eq!(installed(), before);
}
