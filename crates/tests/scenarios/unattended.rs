//! The timer of `docs/guide/maintenance.md`, on a server outside the platform.

use std::sync::Mutex;

use serde_json::{Value, json};

use super::checks::Checks;
use super::core::sql;
use super::lab::{TestLab, in_repository, wait_until};
use super::recover::wait_for_a_backup;
use super::update::PUBLISH;
use super::visitor::{Visitor, write_within};
use ennead_tests::{Answer, Exit, command_output};

const GUIDE: &str = "docs/guide/maintenance.md";
const MONITOR: &str = "crm-app-ash-1";
/// The node that is updated first.
const FIRST: &str = "crm-app-hil-1";
/// The file beside the spec with the address of the timer's server.
const TIMER: &str = "timer-address";
const SSH: &str = "-qF none -i timer.key -o StrictHostKeyChecking=no -o UserKnownHostsFile=hosts";

const INSTALL: &str = "touch /run/reboot-required";
/// Drops all traffic of the private networks, but not what a node sends to itself.
const BREAK: &str = "nft add table ip harm; nft add chain ip harm in { type filter hook input priority -99\\\\; }; \
                     nft add rule ip harm in iifname != lo ip saddr 10.0.0.0/8 drop";

pub(super) fn add(checks: &mut Checks) {
    checks.require("a server outside the platform gets the guide's timer", |lab| {
        // An unattended update needs every public application to answer.
        lab.place.edit_spec(super::updates::NEVER_DEPLOYED, "");
        lab.expect_up();
        wait_for_a_backup(lab);
        set_up(lab);
    });

    checks.run("nothing is updated while a node is in maintenance", refuse_in_maintenance);
    checks.run("nothing is updated during a drill", refuse_in_a_drill);
    checks.run("the timer updates a node, and no request fails", update_one);
    checks.run("a killed update raises an alert, which ends when it is finished", kill_an_update);
    checks.run("a package that breaks the private network stops at the first node", do_harm);
}

/// Runs a script on the timer's server.
fn on_timer(lab: &TestLab, script: &str) -> Answer {
    let target = format!("root@{}", lab.place.get(TIMER));
    let arguments: Vec<&str> = SSH.split(' ').chain([target.as_str(), script]).collect();
    lab.place.program("ssh", &arguments).output().unwrap().into()
}

fn copy(lab: &TestLab, files: &[&str], to: &str) {
    let target = format!("root@{}:{to}", lab.place.get(TIMER));
    let arguments = [&SSH.split(' ').collect::<Vec<_>>(), files, &[target.as_str()]].concat();
    Answer::from(lab.place.program("scp", &arguments).output().unwrap()).succeeds();
}

fn buy_a_server(lab: &TestLab) {
    let post = |path: &str, body: Value| -> Value {
        let (url, token) = (lab.place.endpoint() + path, lab.place.token());
        let options = ["-s", "--oauth2-bearer", &token, "--json", &body.to_string(), &url];
        serde_json::from_str(&command_output("curl", &options)).unwrap()
    };

    let keygen = ["-q", "-t", "ed25519", "-N", "", "-f", "timer.key"];
    assert!(lab.place.program("ssh-keygen", &keygen).status().unwrap().success());
    post("/ssh_keys", json!({ "name": "timer", "public_key": lab.place.get("timer.key.pub") }));
    let server = json!({
        "name": "timer", "server_type": "cx23", "image": "debian-13", "ssh_keys": ["timer"],
    });
    let bought = post("/servers", server);
    let address = bought["server"]["public_net"]["ipv4"]["ip"].as_str();
    lab.place.put(TIMER, address.unwrap_or_else(|| panic!("{bought}")));
    wait_until("the timer's server answers", || on_timer(lab, "true").code == 0);
}

/// Returns the guide's block of code that contains this text.
fn block(text: &str) -> String {
    let guide = std::fs::read_to_string(in_repository(GUIDE)).unwrap();
    let mut blocks = guide.split("```").skip(1).step_by(2);
    blocks.find(|block| block.contains(text)).unwrap().split_once('\n').unwrap().1.to_owned()
}

fn set_up(lab: &TestLab) {
    buy_a_server(lab);
    copy(lab, &[ennead_tests::binary()], "/usr/bin/ennead");
    let printed = on_timer(lab, &format!("set -e\n{}", block("useradd"))).succeeds().out;
    let key = printed.split_whitespace().find(|word| word.starts_with("age1")).unwrap();
    lab.place.ennead(&["people", "add", "updates", key]).succeeds();

    let home = "/var/lib/ennead-update";
    copy(lab, &["ennead.toml", "ennead.secrets.age", "ennead.recipients.txt"], home);
    let endpoint = std::fs::read_to_string(lab.place.lab_dir().join("endpoint-of-servers"));
    let (endpoint, token) = (endpoint.unwrap(), lab.place.token());
    lab.place.put("ennead-update", &format!("HCLOUD_TOKEN={token}\nHCLOUD_ENDPOINT={endpoint}\n"));
    copy(lab, &["ennead-update"], "/etc/default");

    let service = block("[Service]").replace("--unattended", "--unattended --watch-seconds 10");
    lab.place.put("ennead-update.service", &service);
    lab.place.put("ennead-update.timer", &block("[Timer]"));
    copy(lab, &["ennead-update.service", "ennead-update.timer"], "/etc/systemd/system");
    on_timer(lab, &format!("set -e\n{}", block("systemctl enable"))).succeeds();
    on_timer(lab, "systemctl list-timers ennead-update.timer").succeeds().prints("Tue ");
}

/// Lets the timer fire now, and returns what its service has printed when it has ended.
fn fire(lab: &TestLab) -> String {
    let script = r#"set -e; unit=ennead-update; dir=/run/systemd/system/$unit.timer.d; mkdir -p $dir
        last() { systemctl show --value --property InvocationID $unit.service; }; before=$(last)
        printf '[Timer]\nOnCalendar=%s\n' "$(date -d '5 seconds' '+%F %T')" > $dir/now.conf
        printf 'RandomizedDelaySec=0\nAccuracySec=1s\n' >> $dir/now.conf
        journalctl --quiet --cursor-file /run/seen > /dev/null
        systemctl daemon-reload; systemctl restart $unit.timer
        until [ "$(last)" != "$before" ]; do sleep 0.1; done
        while [ "$(systemctl is-active $unit.service)" = activating ]; do sleep 1; done
        journalctl --sync; journalctl --cursor-file /run/seen --output cat --unit $unit.service"#;
    let printed = on_timer(lab, script).succeeds().out;
    print!("{printed}");
    printed
}

fn nodes(lab: &TestLab) -> Vec<String> {
    let names = lab.place.servers().into_iter().map(|(_, name, _)| name);
    names.filter(|name| name != "timer").collect()
}

/// Gives nodes version 1 of a package, and offers version 2, whose installation runs a command.
fn publish(lab: &TestLab, nodes: &[String], command: &str) {
    for node in nodes {
        lab.on_ok(node, &PUBLISH.replace(INSTALL, command));
    }
}

/// Returns the nodes that have version 2.
fn updated(lab: &TestLab) -> Vec<String> {
    let mut nodes = nodes(lab);
    nodes.retain(|node| lab.on(node, "dpkg-query -W -f '${Version}' small").out == "2");
    nodes
}

/// Returns how many messages about an alert have arrived with this status.
fn arrived(lab: &TestLab, name: &str, status: &str) -> usize {
    let received = lab.on_ok(MONITOR, "grep '^{' /root/received || true");
    let messages = received.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    messages.filter(|it| it["commonLabels"]["alertname"] == name && it["status"] == status).count()
}

fn wait_until_all_is_well(lab: &TestLab) {
    wait_until("all is well", || lab.run("status").code == 0);
}

fn refuse_in_maintenance(lab: &TestLab) {
    lab.run("node maintenance crm-app-ash-1").succeeds();
    let printed = fire(lab);
    lab.run("node maintenance crm-app-ash-1 --end").succeeds();
    assert!(printed.contains("nothing was changed; crm-app-ash-1 is out of use"), "{printed}");
}

fn refuse_in_a_drill(lab: &TestLab) {
    wait_until_all_is_well(lab);
    let mut drill = lab.place.start(&["drill", "load", "/visits", "--rate=60", "--seconds=600"]);
    drill.wait_for("sending 60 requests");
    let printed = fire(lab);
    // Unlike a killed drill, this one records its end.
    drill.interrupt();
    drill.end();
    assert!(printed.contains("began `drill load`"), "{printed}");
}

/// The drill `update-under-load` reboots all of them.
fn update_one(lab: &TestLab) {
    let last = lab.primary();
    publish(lab, std::slice::from_ref(&last), INSTALL);
    wait_until_all_is_well(lab);

    // A browser tries the other site's address if the first does not answer, and waits a minute.
    let (addresses, failed) = (lab.addresses(), Mutex::new(Vec::new()));
    let browse = |first: &str| {
        let others = addresses.iter().map(String::as_str).filter(|it| *it != first);
        let all = [first].into_iter().chain(others).collect::<Vec<_>>().join(",");
        let written = write_within(&all, "60");
        written.inspect_err(|answer| failed.lock().unwrap().push(answer.clone()))
    };
    let stored = || sql(lab, "SELECT extract(epoch FROM at) FROM visits");
    Visitor { write: &browse, stored: &stored }.during(lab, || {
        assert!(fire(lab).contains("Every node is up to date."));
    });

    assert_eq!(updated(lab), [last]);
    assert_eq!(failed.into_inner().unwrap(), Vec::<String>::new());
    assert_eq!(arrived(lab, "OperationStopped", "firing"), 0);
}

fn kill_an_update(lab: &TestLab) {
    publish(lab, &[FIRST.to_owned()], "true");
    let mut update = lab.place.start(&["node", "update"]);
    update.wait_for(&format!("done {FIRST}: hand over address"));
    update.kill();

    wait_until("the alert arrives", || arrived(lab, "OperationStopped", "firing") == 1);
    lab.run("alerts").prints("`ennead node update` again");
    lab.run("node update --unattended").fails_with(Exit::Blocked).says("is out of use (update)");

    lab.run("node update").succeeds();
    wait_until_all_is_well(lab);
}

fn do_harm(lab: &TestLab) {
    publish(lab, &nodes(lab), BREAK);
    wait_until_all_is_well(lab);

    assert!(fire(lab).contains("no unattended update starts until"));
    assert_eq!(updated(lab), [FIRST]);
    wait_until("the alert arrives", || arrived(lab, "UnattendedUpdateStopped", "firing") == 1);
    wait_until("the node's silence has ended", || arrived(lab, "NodeDown", "firing") == 1);

    // A healthy platform is not enough.
    lab.on_ok(FIRST, "nft delete table ip harm");
    lab.run(&format!("node maintenance {FIRST} --end")).succeeds();
    assert!(fire(lab).contains("nothing was changed; the unattended update of"));
    assert_eq!(updated(lab), [FIRST]);

    for node in nodes(lab) {
        lab.on_ok(&node, ": > /etc/apt/sources.list");
    }
    lab.run("node update").succeeds();
    wait_until("the alert ends", || arrived(lab, "UnattendedUpdateStopped", "resolved") == 1);
    // Other alerts outlast the fault by ten minutes, and may still hold the next run back.
    assert!(!fire(lab).contains("the unattended update of"));
}
