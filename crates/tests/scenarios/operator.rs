//! What an operator does with a running platform: reads logs and reports, gets alerts, lets people
//! in, and restores the database.

use ennead_tests::Answer;

use super::checks::Checks;
use super::core::visit_at;
use super::home::are_at_home;
use super::lab::{TestLab, wait_until};
use super::recover::expect_a_dropped_table_back;
use super::vpn;

const DATABASES: [&str; 3] = ["crm-ctrl-hil-1", "crm-ctrl-ash-1", "crm-ctrl-ash-2"];
/// The node with Alertmanager. The receiver runs there too, because no firewall guards loopback.
const MONITOR: &str = "crm-app-ash-1";
const WEBHOOK: &str = "\n[components.prometheus]\nwebhooks = [\"http://127.0.0.1:9911/alerts\"]\n";
/// Prints the body of each request.
pub(super) const RECEIVER: &str = r#"import http.server

class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(200)
        self.end_headers()

http.server.HTTPServer(("127.0.0.1", 9911), Receiver).serve_forever()
"#;

pub(super) fn add(checks: &mut Checks) {
    checks.run("the search page shows a request", TestLab::expect_request_on_page);
    checks.run("the report has the deploy, and the nodes confirm the audit log", |lab| {
        lab.run("audit report").succeeds();
        let page = lab.place.get("report.html");
        assert!(page.contains("<td>deploy visits"), "{page}");
        lab.run("audit verify --nodes").succeeds();
    });
    checks.run("an alert reaches a webhook", send_an_alert);
    checks.run("a person reaches the database by VPN, until they are removed", vpn::add_and_remove);

    checks.run("a killed restore is finished", |lab| {
        // Afterwards, `up` must find nothing to change, whatever `home` has left.
        lab.expect_up();
        expect_a_dropped_table_back(lab);
        wait_for_recovery(lab);
    });
}

/// Tests a receiver: a change raises the alert `PlatformChanged`.
fn send_an_alert(lab: &TestLab) {
    let store = ["ssh", MONITOR, "--", "tee", "/root/receiver.py"];
    lab.place.ennead_with_input(&store, RECEIVER).succeeds();
    let options = "--unit receiver --collect -p StandardOutput=truncate:/root/received";
    lab.on_ok(MONITOR, &format!("systemd-run {options} python3 /root/receiver.py"));

    let spec = lab.place.spec();
    lab.place.put("ennead.toml", &format!("{spec}{WEBHOOK}"));
    lab.expect_up();
    lab.run("deploy visits --migrate").succeeds();

    wait_until("the webhook has the alert", || {
        let received = lab.on(MONITOR, "cat /root/received").out;
        received.lines().any(|it| it.contains("PlatformChanged") && it.contains("deploy visits"))
    });

    lab.put_spec_back(&spec);
    lab.expect_up();
    lab.on_ok(MONITOR, "systemctl stop receiver");
}

/// Also waits for the primaries to come home, because that would cut the sessions of a later drill.
fn wait_for_recovery(lab: &TestLab) {
    wait_until("the primaries are at home", || are_at_home(lab));
    lab.wait_for_health();
    for address in lab.addresses() {
        wait_until("visits are counted", || visit_at(&address, 10).ends_with(" visits\n"));
    }
}

/// Runs a drill that cuts power. One primary is left afterwards, and the cache has its data.
pub(super) fn expect_no_harm(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    lab.run("redis-cli -- SET job kept").succeeds();
    let since = jiff::Timestamp::now().as_second();
    drill();
    wait_for_recovery(lab);

    // On a busy machine, a node may answer too late, so try several times.
    wait_until("there are two replicas and a primary", || {
        let roles = lab.roles("postgres");
        roles.len() == 3 && roles.iter().filter(|(_, role)| role == "primary").count() == 1
    });

    let job = lab.run("redis-cli -- GET job").succeeds();
    assert_eq!(job.out.trim(), "kept");
    for node in DATABASES {
        let hung =
            format!("journalctl -u valkey-server@visits -S @{since} -g 'timeout connecting'");
        assert_eq!(lab.on(node, &hung).code, 1, "the cache of {node} waited for the tunnels");
    }
}
