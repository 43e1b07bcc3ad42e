//! An application keeps its files through deploys, moves and the loss of its worker.

use std::process::Command;
use std::time::Instant;

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository, wait_until};
use super::neighbours::add_an_application;
use super::{volume_backups, volume_deploys};
use ennead_tests::{Exit, command_output, preset};

const DOCKERFILE: &str = r#"FROM python:3.15-slim
COPY notebook.py /
RUN mkdir /data && echo shipped > /data/from-the-image
USER 1234
VOLUME /data
CMD ["python", "/notebook.py"]
"#;

/// Two applications that share a volume. The second joins another one to it.
const APPS: &str = r#"
[apps.notebook]
source = "notebook"
port = 8000
path = "/"
memory_mib = 128
migrate = "touch /data/migrated"
volumes = { notes = "/data" }

[apps.reader]
source = "notebook"
command = "sleep 100000 & wait"
memory_mib = 32
ephemeral = ["/data"]
volumes = { notes = "/notes", spare = "/spare" }
"#;

/// Writes as most applications do, without `fsync`: a new file, one that is then renamed, and over
/// an old one.
const WRITE_UNSYNCED: &str = "mkdir unsynced; cd unsynced; printf old > overwritten; sync -f .
printf new > created; printf new > part; mv part renamed; printf new 1<> overwritten";

/// Stops the flushes after the next one of `notes`. From then on, only a synced write is saved.
const LAST_FLUSH: &str = r#"now=$(date +%s%N)
until [ "$(date +%s%N -f /run/ennead-volumes/notes.flushed)" -gt "$now" ]; do
  [ $((tries += 1)) -lt 200 ] || exit 1
  sleep 0.1
done
systemctl stop ennead-volume-flush"#;

pub(super) const WORKERS: [&str; 2] = ["starter-app-1", "starter-app-2"];

pub(super) fn checks() -> Checks {
    // Supabase needs the larger servers.
    let starter =
        preset("starter").replace("cpx22", "cpx32").replace("shared_buffers_percent = 15", "");
    let spec = starter.replace(r#""logs", "#, "") + APPS;
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", TestLab::expect_up);
    for add in [add, super::acceptance::add, super::realtime::add] {
        checks.include(add);
    }
    checks
}

fn add(checks: &mut Checks) {
    checks.drill("a control plane node is lost", "control-node-loss --rto-limit 300");
    checks.require("the base image of Python is built", |_| {
        let built = Command::new(in_repository("scripts/base-images")).arg("python").output();
        assert!(built.as_ref().unwrap().status.success(), "{built:?}");
    });
    checks.require("applications, `migrate` and `run` share an encrypted volume", deploy);

    checks.run("a new version and an evicted replica wait for the one before", replace_replicas);
    checks.run("a failed deploy ends when the old version serves again", volume_deploys::fail);
    checks.run("`volume move` and `maintenance` move the volumes", move_on_purpose);
    checks.run("an interrupted move is undone by `up`", interrupt_a_move);
    checks.run("the guards move the volumes after a power loss", lose_power);
    checks.run("the guards fence a worker that hangs, and it comes back", hang);
    checks.run("no volume moves while the cloud confirms no power-off", lose_the_host);
    volume_backups::add(checks);
    checks.run("`replace` moves the volumes first", replace_the_worker);
    checks.run("a volume is deleted only by name, and only `up` buys one", delete_and_add);
    checks.run("`up --restore` brings the volumes back from the bucket", volume_backups::lose_all);
    checks.run("adding an application fails no request of another", add_an_application);
}

fn deploy(lab: &TestLab) {
    std::fs::create_dir_all(lab.place.path().join("notebook")).unwrap();
    lab.place.put("notebook/Dockerfile", DOCKERFILE);
    lab.place.put("notebook/notebook.py", include_str!("notebook.py"));
    lab.run("deploy").succeeds();
    store(lab, "first", "a file");

    let read = "cat /notes/files/first /notes/from-the-image /notes/migrated; touch /spare/file";
    let output =
        lab.place.ennead(&["app", "run", "reader", "--", "sh", "-ec", read]).succeeds().out;
    assert_eq!(output, "a fileshipped\n");
    lab.run("app run notebook -- ls /data/files/first").succeeds();

    let flags = lab.on_ok(&holder(lab), "lsattr -l /var/lib/ennead-volumes/notes/files");
    assert!(flags.contains("Encrypted"), "{flags}");
    lab.expect_settled();
}

fn replace_replicas(lab: &TestLab) {
    lab.place.edit_spec("memory_mib = 128", "memory_mib = 129");
    lab.run("deploy notebook").succeeds();
    lab.run("kubectl delete pod --selector=app=notebook").succeeds();
    expect_file(lab, "first", "a file");
}

fn move_on_purpose(lab: &TestLab) {
    let first = holder(lab);
    lab.run("volume move nodes").fails_with(Exit::Usage).expect_hint("notes, spare");
    lab.run("volume move notes").succeeds();
    let second = holder(lab);
    assert_ne!(first, second);
    expect_file(lab, "first", "a file");

    lab.place.ennead(&["node", "maintenance", &second]).succeeds();
    assert_eq!(holder(lab), first);
    expect_file(lab, "first", "a file");
    lab.run("volume move notes").expect_error("no other worker");
    lab.place.ennead(&["node", "maintenance", &second, "--end"]).succeeds();
    lab.expect_settled();
}

fn interrupt_a_move(lab: &TestLab) {
    let worker = holder(lab);
    lab.on_ok(&worker, "ennead node volumes release notes spare");
    // The link leads nowhere, so a container would fail instead of starting with no files.
    lab.on(&worker, "mkdir -p /var/lib/ennead-volumes/notes/").expect_code(1);
    let status = lab.run("status");
    assert!(status.out.contains("the volume notes is not mounted"), "{}", status.out);

    lab.expect_up();
    expect_file(lab, "first", "a file");
}

/// Stores a file, breaks its worker, and finds the file on another. Returns the broken worker.
fn survive(lab: &TestLab, harm: impl FnOnce(&str)) -> String {
    let (worker, text) = (holder(lab), format!("{:?}", Instant::now()));
    store(lab, "last", &text);

    let begun = Instant::now();
    harm(&worker);
    wait_until("the application is back", || get(lab, "last") == text);
    println!("back after {:.1?}", begun.elapsed());

    assert_ne!(holder(lab), worker);
    lab.run("lab fault clear").succeeds();
    lab.expect_up();
    expect_file(lab, "last", &text);
    worker
}

fn lose_power(lab: &TestLab) {
    let in_reader =
        |script: &str| lab.place.ennead(&["app", "exec", "reader", "--", "sh", "-ec", script]);
    let write = |path: &str| {
        in_reader(&format!("cd {path}; rm -rf unsynced; {WRITE_UNSYNCED}")).succeeds();
    };
    let started = || in_reader("cut -d' ' -f22 /proc/1/stat").out;
    wait_until("the reader runs", || !started().is_empty());

    let (before, spec) = (started(), lab.place.spec());
    for path in ["/data", "/notes"] {
        let unsynced = format!("notes = {{ path = {path:?}, sync = false }}");
        lab.place.edit_spec(&format!("notes = {path:?}"), &unsynced);
    }
    lab.expect_up();
    // The `up` after the power loss undoes it.
    lab.put_spec_back(&spec);
    assert_eq!(started(), before, "`sync = false` has restarted the application");

    survive(lab, |worker| {
        write("/notes");
        lab.on_ok(worker, LAST_FLUSH);
        write("/spare");
        lab.power(&[worker], "poweroff", "off");
    });

    let worker = holder(lab);
    for volume in ["notes", "spare"] {
        let read = format!("cd /var/lib/ennead-volumes/{volume}/unsynced && grep -H '' *");
        let files = lab.on_ok(&worker, &read);
        assert_eq!(files, "created:new\noverwritten:new\nrenamed:new\n", "{volume}");
    }
    let options = lab.on_ok(&worker, "findmnt -no OPTIONS /mnt/ennead-volumes/notes");
    assert!(options.contains("sync") && options.contains("nosuid,nodev"), "{options}");
}

fn hang(lab: &TestLab) {
    survive(lab, |worker| {
        lab.place.ennead(&["lab", "fault", "freeze", "--servers", worker]).succeeds();
        let log = |node| lab.on_ok(node, "journalctl -u ennead-guard --since -2min");
        let guards = ["starter-ctrl-1", "starter-ctrl-2", "starter-ctrl-3"];
        wait_until("a guard switches it on again", || {
            guards.iter().any(|node| log(node).contains("switched it on again"))
        });
    });
}

fn lose_the_host(lab: &TestLab) {
    let worker = holder(lab);
    lab.on_ok("starter-ctrl-1", "ennead node guard --forget-acts");
    lab.place.ennead(&["lab", "fault", "dead-host", "--servers", &worker]).succeeds();

    let log = |node| lab.on_ok(node, "journalctl -u ennead-guard --since -2min");
    let guards = ["starter-ctrl-1", "starter-ctrl-2", "starter-ctrl-3"];
    wait_until("the guards give up", || {
        guards.iter().any(|it| log(it).contains("has not confirmed"))
    });
    assert_eq!(holder(lab), worker);

    lab.run("lab fault clear").succeeds();
    expect_file(lab, "first", "a file");
    lab.expect_up();
}

fn replace_the_worker(lab: &TestLab) {
    let worker = holder(lab);
    lab.run("backup create --volume notes").succeeds();
    lab.place.ennead(&["node", "replace", &worker, "--yes"]).expect_hint("--confirm");
    lab.place.ennead(&["node", "replace", &worker, "--confirm", &worker]).succeeds();
    assert_ne!(holder(lab), worker);
    expect_file(lab, "first", "a file");

    // The next backup gives the new server the earlier ones too.
    lab.run("backup create --volume notes").succeeds();
    let backups = lab.run("backup list --volume notes --json").json();
    assert_eq!(backups[0]["repositories"].as_array().unwrap().len(), 2, "{backups}");
}

fn delete_and_add(lab: &TestLab) {
    let spec = lab.place.spec();
    lab.run("backup create --volume spare").succeeds();

    lab.place.edit_spec(r#", spare = "/spare""#, "");
    lab.run("deploy reader").succeeds();
    lab.run("up").expect_hint("--confirm starter-spare");
    lab.run("up --confirm starter-spare").succeeds();

    lab.place.put("ennead.toml", &(spec + "# The volume is back.\n"));
    let plan = lab.run("deploy --dry-run").succeeds().out;
    assert!(plan.contains("spare  buy and mount the volume"), "{plan}");
    lab.run("deploy").expect_hint("run `ennead up`");
    // It has backups, so no application gets it empty.
    lab.run("up").expect_hint("ennead restore --volume spare");
    lab.run("deploy").expect_error("waits for a restore");
    lab.run("restore --volume spare --confirm spare").succeeds();
    lab.run("deploy reader").succeeds();
    lab.run("app exec reader -- ls /spare/file").succeeds();
}

/// Returns the worker that the volumes are attached to, according to the cloud.
pub(super) fn holder(lab: &TestLab) -> String {
    let url = format!("{}/volumes", lab.place.endpoint());
    let text = command_output("curl", &["-s", "--oauth2-bearer", &lab.place.token(), &url]);
    let all: serde_json::Value = serde_json::from_str(&text).unwrap();

    let servers: Vec<_> =
        all["volumes"].as_array().unwrap().iter().map(|it| &it["server"]).collect();
    assert!(servers.iter().all(|server| *server == servers[0]), "{all}");
    lab.place.servers().into_iter().find(|(id, ..)| servers[0] == id).unwrap().1
}

fn request(lab: &TestLab, path: &str, more: &[&str]) -> String {
    let resolve = format!("app.example.com:443:{}", lab.address());
    let url = format!("https://app.example.com/{path}");
    let options = ["-sk", "--noproxy", "*", "--max-time", "5", "--resolve", &resolve, &url];
    command_output("curl", &[&options[..], more].concat())
}

pub(super) fn get(lab: &TestLab, path: &str) -> String {
    request(lab, path, &[])
}

#[track_caller]
pub(super) fn store(lab: &TestLab, name: &str, text: &str) {
    assert_eq!(request(lab, name, &["-XPUT", "--data-binary", text]), "stored");
}

/// Waits for the application. It must have the file, and an intact database that had one writer at
/// a time.
#[track_caller]
pub(super) fn expect_file(lab: &TestLab, name: &str, text: &str) {
    let mut verdict = String::new();
    wait_until("the application answers", || {
        verdict = request(lab, "verdict", &["--fail"]);
        !verdict.is_empty()
    });
    assert_eq!(verdict, "ok");
    assert_eq!(get(lab, name), text);
}
