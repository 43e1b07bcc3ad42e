//! Anna, a second operator, leaves and keeps all her files. Afterwards, they open nothing.
//!
//! Her machine is the directory `anna` beside the spec. `old_keys.rs` has what she tries.

use std::process::Stdio;

use serde_json::Value;

use super::checks::Checks;
use super::core::{DOCKERFILE, build, sql, visit_at};
use super::lab::{TestLab, require_packages, wait_until};
use super::old_keys::{self, ATTEMPTS, HERS, in_replica};
use super::recover::wait_for_a_backup;
use super::visitor::while_writing;
use ennead_tests::{Answer, Exit, Place};

const TABLES: &str = r#"
[operator]
ssh_public_keys = []

[components.vpn]
gateways = ["data"]

[apps.visits]
source = "visits"
port = 8080
path = "/visits"
database = "visits"
pooling = "transaction"
migrate = "/visits migrate"
cache = true
secrets = ["API_TOKEN"]
volumes = { files = "/data" }
"#;

const REMOVE: [&str; 4] = ["people", "remove", "anna", "--yes"];
const SHARED: [&str; 4] =
    ["ennead.toml", "ennead.secrets.age", "ennead.recipients.txt", "ennead.vpn.json"];

pub(super) fn add(checks: &mut Checks) {
    checks.require("the applications of the team make room for hers", |lab| {
        lab.place.put("ennead.toml", &[&super::team::platform(), TABLES].concat());
        lab.run("app deploy-key remove late");
        build(&lab.place);
        lab.expect_up();
        lab.run("deploy --prune").succeeds();
    });
    checks.require("a second operator gets every way in", admit);
    checks.require("CI deploys with her key, and there are backups", fill);
    checks.require("all that she has opens the platform", |lab| {
        old_keys::collect(lab);
        for (name, attempt) in ATTEMPTS {
            let opened = attempt(lab);
            assert!(opened.iter().all(|it| *it), "before she leaves, {name}: {opened:?}");
        }
        // Her handshake has replaced that of the real node.
        lab.wait_for_health();
    });
    checks.require("she is listed, and a plan or a refusal changes nothing", show);
    checks.require("she is removed under writes, although the command is killed twice", remove);

    for (name, attempt) in ATTEMPTS {
        checks.run(name, move |lab| {
            let opened = attempt(lab);
            assert!(!opened.is_empty() && !opened.contains(&true), "{opened:?}");
        });
    }
    checks.run("CI's version runs, with its own secret and its data", expect_the_same_version);
    checks.run("the plan is empty, and the audit log has the removal", |lab| {
        lab.expect_settled();
        let runs = lab.run("audit show -n 100").succeeds().out;
        let is_removal = |run: &&str| run.contains("people remove anna");
        let removals: Vec<&str> = runs.lines().filter(is_removal).collect();
        assert!(removals.len() == 1 && removals[0].contains("done"), "{runs}");
    });
    checks.run("a colleague's old files do not admit her again", |lab| {
        for file in ["ennead.toml", "ennead.vpn.json"] {
            let current = lab.place.get(file);
            // With an edit, the spec is not one that was rolled out before.
            lab.place.put(file, &(lab.place.get(&format!("{HERS}/{file}")) + "\n"));
            let answer = lab.run("up");
            lab.place.put(file, &current);
            answer.expect_error("was revoked");
        }
    });
    checks
        .run("somebody with only a profile and a deploy key goes without a rotation", remove_bert);
    checks.run("the old backups restore", restore);
}

/// Runs `ennead` on Anna's machine, which must succeed, and returns its output.
#[track_caller]
fn as_anna(lab: &TestLab, arguments: &[&str]) -> String {
    let (home, mut command) = (lab.place.path().join(HERS), lab.place.command(arguments));
    let output = command.current_dir(&home).env("HOME", &home).output().unwrap();
    Answer::from(output).succeeds().out.trim().to_owned()
}

fn copy_files(lab: &TestLab, to: &str) {
    let dir = lab.place.path();
    std::fs::create_dir_all(dir.join(to)).unwrap();
    for name in SHARED {
        std::fs::copy(dir.join(name), dir.join(to).join(name)).unwrap();
    }
}

fn admit(lab: &TestLab) {
    require_packages(&["wireguard-tools"]);
    let place = &lab.place;
    std::fs::create_dir_all(place.path().join(HERS)).unwrap();
    let key = as_anna(lab, &["people", "key"]);
    place.ennead(&["people", "add", "anna", &key]).succeeds().prints("`ennead vpn add anna`");

    let keygen = ["-q", "-t", "ed25519", "-N", "", "-C", "anna@laptop", "-f", "anna/own.key"];
    assert!(place.program("ssh-keygen", &keygen).status().unwrap().success());
    let keys = format!("ssh_public_keys = [{:?}]", place.get("anna/own.key.pub").trim());
    place.edit_spec("ssh_public_keys = []", &keys);

    place.run("vpn add anna --out anna.conf").succeeds();
    lab.expect_up();
}

fn fill(lab: &TestLab) {
    let place = &lab.place;

    copy_files(lab, HERS);

    let add = |name| ["app", "deploy-key", "add", name, "--app", "visits"];
    place.ennead(&add("bert")).succeeds();
    place.put("ci.key", &as_anna(lab, &add("ci")));
    let ci = Place::new("ci", &place.spec());
    build(&ci);
    ci.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=of-ci\n"));
    let deployed = ci.command(&["deploy"]).env("ENNEAD_DEPLOY_KEY", place.get("ci.key")).output();
    Answer::from(deployed.unwrap()).succeeds();
    place.put("visits/Dockerfile", "The operator's copy is in the middle of an edit.\n");

    place.put("token", &in_replica(lab, "echo $API_TOKEN").succeeds().out);
    in_replica(lab, "echo old > /data/note").succeeds();
    place.run("backup create --volume files").succeeds();
    let backups = place.run("backup list --volume files --json").json();
    place.put("volume-time", backups.as_array().unwrap().last().unwrap()["time"].as_str().unwrap());
    in_replica(lab, "echo new > /data/note").succeeds();

    wait_for_a_backup(lab);
    sql(lab, "CREATE TABLE notes AS SELECT 'old' AS note");
    place.put("database-time", sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'").trim());
    sql(lab, "UPDATE notes SET note = 'new'");
}

/// Returns the output of `people list`, and each way in as `NAME WAY`.
fn listed(lab: &TestLab) -> (Value, Vec<String>) {
    let list = lab.run("people list --json").succeeds().json();
    let text = |way: &Value| format!("{} {}", way["name"], way["way"]).replace('"', "");
    let mut ways: Vec<String> = list["ways"].as_array().unwrap().iter().map(text).collect();
    ways.sort();
    (list, ways)
}

fn show(lab: &TestLab) {
    let place = &lab.place;
    lab.on_ok("rest", "echo ssh-ed25519 AAAAhidden spare >> /root/.ssh/authorized_keys");
    let expected = [
        "anna vault",
        "anna vpn",
        "anna@laptop ssh",
        "bert deploy_key",
        "ci deploy_key",
        "operator vault",
        "spare unlisted_ssh",
    ];

    let files = || SHARED.map(|name| std::fs::read(place.path().join(name)).unwrap());
    let before = files();
    let plan = place.run("people remove anna --dry-run").succeeds().out;
    for part in ["Hetzner Console", "removes ci (", "volumes-key", "stay: operator, spare"] {
        assert!(plan.contains(part), "no {part:?} in:\n{plan}");
    }
    for (name, error) in [("anna", "not confirmed"), ("operator", "is you"), ("ann", "nobody is")] {
        place.ennead(&["people", "remove", name]).fails_with(Exit::Usage).expect_error(error);
    }

    assert!(files() == before, "a file has changed");
    assert_eq!(listed(lab).1, expected);
}

fn remove(lab: &TestLab) {
    let place = &lab.place;
    let mut shell = old_keys::ssh(lab, "own.key", "data", "touch /run/anna; sleep 9999");
    let mut shell = shell.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until("she has a shell", || lab.on("data", "test -e /run/anna").code == 0);

    while_writing(lab, || {
        let mut first = place.start(&REMOVE);
        first.wait_for("round 1 of 3");
        assert!(shell.try_wait().unwrap().is_some(), "her shell could read the new secrets");
        first.wait_for("done converge etcd");
        first.kill();

        assert_eq!(listed(lab).0["unfinished"], "people remove anna");
        assert!(place.run("status").out.contains("is unfinished"));

        let mut second = place.start(&REMOVE);
        second.wait_for("visits: starting the same version");
        second.wait_for("round 2 of 3");
        second.wait_for("done converge kubernetes");
        second.kill();

        let last = place.ennead(&REMOVE[..3]).succeeds();
        print!("{}{}", last.err, last.out);
        assert!(last.out.contains("deploy-key add"), "{last:?}");
        assert!(last.out.lines().last().unwrap().contains("Hetzner Console"), "{last:?}");
    });

    let (list, ways) = listed(lab);
    assert_eq!(ways, ["operator vault"]);
    assert!(list["unfinished"].is_null(), "{list}");
}

fn expect_the_same_version(lab: &TestLab) {
    let found = in_replica(lab, "echo $EDITION; /ennead/busybox cat /data/note; echo $API_TOKEN");
    assert_eq!(found.succeeds().out, format!("of-ci\nnew\n{}", lab.place.get("token")));
    assert!(old_keys::opens_the_cache(lab, "$REDIS_PASSWORD"));
}

fn remove_bert(lab: &TestLab) {
    let place = &lab.place;
    place.run("app deploy-key add bert --app visits").succeeds();
    place.run("vpn add bert").succeeds();
    lab.expect_up();
    let peers = || lab.on_ok("data", "wg show wg-admin peers").lines().count();
    assert_eq!(peers(), 1);

    let secrets = || place.run("secret list --json").succeeds().out;
    let before = secrets();
    place.run("people remove bert --yes").succeeds();

    assert_eq!((peers(), secrets()), (0, before));
    assert_eq!(listed(lab).1, ["operator vault"]);
}

fn restore(lab: &TestLab) {
    let (place, time) = (&lab.place, lab.place.get("volume-time"));
    let restore = ["restore", "--volume", "files", "--to", &time, "--confirm", "files"];
    place.ennead(&restore).succeeds();
    let note = || in_replica(lab, "/ennead/busybox cat /data/note").out;
    wait_until("the old file is back", || note() == "old\n");

    let time = place.get("database-time");
    place.ennead(&["restore", "--to", &time, "--confirm", "pair"]).succeeds();
    assert_eq!(sql(lab, "SELECT note FROM notes"), "old\n");
    wait_until("the application writes", || visit_at(&lab.address(), 60).ends_with(" visits\n"));

    // The backup has her passwords.
    assert!(!old_keys::database(lab).contains(&true));
}
