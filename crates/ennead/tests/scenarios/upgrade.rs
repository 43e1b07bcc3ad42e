//! The previous release builds a platform. Then one `up` and one `deploy` upgrade it, under writes.
//!
//! The spec keeps its old keys until the upgrade, so the `up` that follows a failed check cannot
//! upgrade the platform too early. Files beside the spec carry what later checks compare.

use std::os::unix::fs::PermissionsExt as _;

use super::checks::Checks;
use super::core::{DOCKERFILE, build, visit_at};
use super::deploy::REDIS;
use super::lab::{Platform, TestLab, wait_until};
use super::previous;
use super::visitor::while_writing;
use crate::support::{Answer, Place};

const OLD_SPEC: &str = include_str!("upgrade.toml");

/// Each edit that the spec needs: the old text, the new one, and what `check` says about it.
const EDITS: [(&str, &str, &str); 2] = [
    ("[volumes.backups]", "[disks.backups]", "rename each [volumes.NAME] to [disks.NAME]"),
    ("idle_timeout_min = 60\n", "", "idle_timeout_min: this key no longer exists"),
];

const NODES: [&str; 4] = ["upgrade-1", "upgrade-2", "upgrade-3", "upgrade-4"];

/// Prints what an upgrade must not change on a node: when it booted, when PostgreSQL started,
/// whether it is the master of the floating IP, and the IDs of its mounted volumes.
const STEADY: &str = "systemctl show --property UserspaceTimestamp
head -n 3 /var/lib/postgresql/17/ennead/postmaster.pid
ip -brief -4 address show dev lo
grep ' /mnt/ennead-volumes/' /proc/self/mountinfo | cut -d' ' -f1,5";

/// Prints the binary and the arguments of each process that runs any build of ennead.
const PROCESSES: &str = r#"for process in /proc/[0-9]*; do
  case $(readlink $process/exe) in
    */bin/ennead-*) echo "$(readlink $process/exe) $(tr '\0' ' ' < $process/cmdline)" ;;
  esac
done"#;

/// The daemons that must be among them. Tunnels are there only if the kernel lacks WireGuard.
const DAEMONS: [&str; 5] =
    ["node guard", "node entry", "node pools", "node database", "node volumes run"];

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new("upgrade", OLD_SPEC));
    checks.require("the previous release builds a platform", build_platform);
    checks.require("it gets an application, data, a deploy key and backups", fill);
    checks.run("`check` names each edit of the spec, and `up` waits for them", name_edits);
    checks.require("one `up` and one `deploy` upgrade it, and lose no write", upgrade);

    checks.run("the plan is empty", TestLab::expect_settled);
    checks.run("no process runs the old binary", |lab| {
        expect_all_to_run_other_than(lab, lab.place.get("old-binary").trim());
    });
    checks.run("no node or database has restarted, and no address or volume has moved", |lab| {
        assert_eq!(lab.place.get("steady-after"), lab.place.get("steady-before"));
    });
    checks.run("the cache, the volume and the slot have their data", expect_data);
    checks.run("the old key deploys, but not with the old ennead", use_the_old_key);
    checks.run("a new backup beside the old ones passes its test", |lab| {
        lab.place.ennead(&["backup", "create"]).expect_code(0);
        lab.place.ennead(&["backup", "test"]).expect_code(0);
    });
    checks.run("the old backup of the volume restores", restore_the_volume);
    checks.run("the old backup of the database restores", restore_the_database);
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
    run(&lab.place, &previous::binary(), arguments).expect_code(0)
}

/// Splits a command line of the previous release. As an array, a test would take it for one of
/// today's, and miss its names.
fn former(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Returns the arguments of `exec` that run a script in the application's replica.
fn in_replica<'a>(script: &[&'a str]) -> Vec<&'a str> {
    [&former("exec visits -- /ennead/busybox sh -c"), script].concat()
}

fn new_in_replica(lab: &TestLab, script: &[&str]) -> Answer {
    lab.place.ennead(&[vec!["app"], in_replica(script)].concat())
}

/// Returns the output of a script on all nodes. `ennead` runs a command of one of the versions.
fn on_all(script: &str, ennead: impl Fn(&[&str]) -> Answer) -> String {
    let on = |node| ennead(&["ssh", node, "--", "sh", "-c", script]).expect_code(0).out;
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
    place.put("ci.key", old(lab, &former("deploy-keys add ci --app visits")).out.trim());
    wait_until("the cache takes a key", || {
        old(lab, &in_replica(&[REDIS, "SET kept before"])).out.matches("+OK").count() == 3
    });

    sql("CREATE TABLE IF NOT EXISTS kept AS SELECT 'in the old backup' AS note");
    old(lab, &former("backup"));
    place.put("database-time", sql("SELECT clock_timestamp() AT TIME ZONE 'UTC'").trim());
    sql("INSERT INTO kept VALUES ('after the backup')");

    old(lab, &in_replica(&["echo in the old backup > /data/note"]));
    old(lab, &former("volume backup files"));
    let backups = old(lab, &former("volume backups files --json")).json();
    place.put("volume-time", backups.as_array().unwrap().last().unwrap()["time"].as_str().unwrap());
    old(lab, &in_replica(&["echo after the backup > /data/note"]));

    place.put("steady-before", &on_all(STEADY, |arguments| old(lab, arguments)));
    copy_vault(place, "before");
}

/// Saves the old spec as `NAME.toml`, and the present vault as the one that belongs to it.
fn copy_vault(place: &Place, name: &str) {
    place.put(&format!("{name}.toml"), OLD_SPEC);
    let vault = |name: &str| place.path().join(format!("{name}.secrets.age"));
    std::fs::copy(vault("ennead"), vault(name)).unwrap();
}

fn name_edits(_: &TestLab) {
    // A copy, so that this check also works after the upgrade.
    let place = Place::new("old-spec", OLD_SPEC);
    let found = place.ennead(&["check"]).expect_code(3);
    for (_, _, finding) in EDITS {
        assert!(found.out.contains(finding), "{found:?}");
    }

    let refused = place.ennead(&["up"]);
    assert!(refused.code != 0 && refused.err.contains("idle_timeout_min"), "{refused:?}");
    place.put("ennead.toml", &new_spec());
    place.ennead(&["check"]).expect_code(0);
}

fn new_spec() -> String {
    let mut spec = OLD_SPEC.to_owned();
    for (from, to, _) in EDITS {
        spec = spec.replace(from, to);
    }
    spec
}

fn upgrade(lab: &TestLab) {
    let place = &lab.place;
    place.put("ennead.toml", &new_spec());

    while_writing(lab, || {
        print!("{}", place.ennead(&["plan"]).expect_code(0).out);
        let up = place.ennead(&["up"]).expect_code(0);
        print!("{}", up.err);
        assert!(up.err.contains("upgrade is healthy"), "{up:?}");

        // The old replica must still reach its cache.
        expect_the_key(lab);
        print!("{}", place.ennead(&["deploy"]).expect_code(0).err);
    });
    place.put("steady-after", &on_all(STEADY, |arguments| place.ennead(arguments)));
}

/// Fails unless all daemons run, and no process has the binary with this path.
#[track_caller]
fn expect_all_to_run_other_than(lab: &TestLab, replaced: &str) {
    let processes = on_all(PROCESSES, |arguments| lab.place.ennead(arguments));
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
    expect_open_postgres(lab);
}

/// The database `postgres` must have lost the poolers' functions, and admit the application.
fn expect_open_postgres(lab: &TestLab) {
    let sql = "SELECT to_regnamespace('pooler') IS NULL \
        AND pg_has_role('visits_migrate', 'ennead-guests', 'MEMBER')";
    assert_eq!(lab.place.ennead(&["psql", "--", "-qAtc", sql]).expect_code(0).out.trim(), "t");
}

fn use_the_old_key(lab: &TestLab) {
    let deploy = |binary: &str, spec: &str| {
        let ci = Place::new("ci", spec);
        build(&ci);
        ci.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=second\n"));
        let mut command = ci.program(binary, &["deploy"]);
        Answer::from(command.env("ENNEAD_DEPLOY_KEY", lab.place.get("ci.key")).output().unwrap())
    };

    deploy(&previous::binary(), OLD_SPEC).expect_code(4).expect_hint("install ennead");
    deploy(env!("CARGO_BIN_EXE_ennead"), &new_spec()).expect_code(0);
    assert_eq!(new_in_replica(lab, &["echo $EDITION"]).out, "second\n");
}

fn restore_the_volume(lab: &TestLab) {
    let time = lab.place.get("volume-time");
    let restore = ["restore", "--volume", "files", "--to", &time, "--confirm", "files"];
    lab.place.ennead(&restore).expect_code(0);
    wait_until("the old file is back", || note_on_the_volume(lab) == "in the old backup\n");
}

fn restore_the_database(lab: &TestLab) {
    let time = lab.place.get("database-time");
    lab.place.ennead(&["restore", "--to", &time, "--confirm", "upgrade"]).expect_code(0);

    assert_eq!(lab.sql_on(&lab.primary(), "SELECT note FROM kept"), "in the old backup\n");
    wait_until("the application writes", || visit_at(&lab.address(), 60).ends_with(" visits\n"));
    expect_open_postgres(lab);
}

/// No order differs for such a build, so only its digest can cause the steps.
fn rebuild(lab: &TestLab) {
    let path = lab.place.path().join("rebuilt-ennead");
    let mut binary = std::fs::read(env!("CARGO_BIN_EXE_ennead")).unwrap();
    binary.extend_from_slice(b"another build");
    std::fs::write(&path, binary).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();

    let steady = || on_all(STEADY, |arguments| lab.place.ennead(arguments));
    let (replaced, before) = (lab.on_ok(NODES[0], "readlink /usr/local/bin/ennead"), steady());
    while_writing(lab, || {
        print!("{}", run(&lab.place, path.to_str().unwrap(), &["up"]).expect_code(0).err);
    });

    expect_all_to_run_other_than(lab, replaced.trim());
    assert_eq!(steady(), before);
}

/// It knows no version labels, so only the vault stops it: the present one, and a copy from before.
fn refuse_the_old_ennead(lab: &TestLab) {
    let up = |spec: &str| run(&lab.place, &previous::binary(), &["--spec", spec, "up"]);
    let installed = || lab.on_ok(NODES[0], "readlink /usr/local/bin/ennead");
    let before = installed();

    copy_vault(&lab.place, "after");
    up("after.toml").expect_code(2).expect_error("has format");
    up("before.toml").expect_code(4).expect_error("is older than the secrets");
    assert_eq!(installed(), before);
}
