//! The main test: a platform with all tiers in two sites is created despite interruptions, used, and removed without a
//! trace.

use serde_json::Value;

use super::real::{Real, wait_until};
use super::recover::expect_a_dropped_table_back;
use crate::support::command_output;

/// The address with which Keepalived marks the master.
const MASTER: &str = "169.254.51.1";

#[test]
fn all_tiers_come_up_survive_kills_and_a_power_loss_and_leave_nothing() {
    // This platform needs a third of two processors even while it waits, so whatever delays it costs twice.
    let lab = Real::alone("story", include_str!("../../../../examples/compact.toml"));
    // Kill `up` in the middle of three stages. Each time, the next run continues.
    for moment in ["done power on crm-ctrl-", "done converge etcd on", "done converge postgres on"]
    {
        let mut up = lab.place.start(&["up"]);
        up.wait_for(moment);
        up.kill();
    }
    let summary = lab.up();
    assert_eq!(summary["healthy"], true, "{summary}");
    lab.expect_settled_plan();
    let address = lab.expect_entry(&summary);
    lab.expect_deploy(&address);
    let lost_image = lab.lose_images();
    lab.expect_confined();
    lab.expect_cache("SET job kept", "+OK\r\n+OK\r\n+OK\r\n+OK");
    lab.expect_logs(&address);
    lab.expect_image_back(&lost_image);
    assert_eq!(lab.on_ok("crm-app-hil-1", "hostname"), "crm-app-hil-1\n");
    assert_eq!(lab.on("crm-app-hil-1", "exit 7").code, 7, "a command's own status comes back");

    // When the daemon is killed, the servers keep running, and the next daemon finds them.
    let boot = |node: &str| lab.on_ok(node, "cat /proc/1/stat | cut -d' ' -f22");
    let (servers, booted) = (lab.place.servers(), boot("crm-app-ash-1"));
    assert_eq!(servers.len(), 5);
    assert!(servers.iter().all(|server| server.2 == "running"), "{servers:?}");
    lab.place.kill_daemon();
    lab.place.ennead(&["lab", "up"]).expect_code(0);
    assert_eq!(lab.place.servers(), servers);
    assert_eq!(boot("crm-app-ash-1"), booted);
    lab.expect_settled();

    expect_a_dropped_table_back(&lab);
    lab.expect_refused_drill();
    lab.expect_console("page");
    lab.expect_one_primary();
    lab.expect_cache("GET job", "kept");
    for node in ["crm-ctrl-hil-1", "crm-ctrl-ash-1", "crm-ctrl-ash-2"] {
        let hung = "journalctl -u valkey-server --grep 'timeout connecting'";
        assert_eq!(lab.on(node, hung).code, 1, "the cache of {node} waited for the tunnels");
    }
    lab.remove();
}

impl Real {
    /// Users reach the platform at each site's address, even if the load balancer with the address stops shortly after
    /// a network split between the site's two load balancers. Returns one of the addresses.
    #[track_caller]
    pub(super) fn expect_entry(&self, summary: &Value) -> String {
        let entrance = summary["entrances"][0].as_str().unwrap();
        let (name, addresses) = entrance.trim_end_matches(')').split_once(" (").unwrap();
        assert_eq!(name, "https://app.example.com");
        let answers = |address: &str| {
            let url = format!("https://{address}/");
            let page = command_output("curl", &["-sk", "--max-time", "2", &url]);
            page.contains("ready for applications")
        };
        let addresses: Vec<&str> = addresses.split(", ").collect();
        assert_eq!(addresses.len(), 2, "{entrance}");
        wait_until("both sites answer users", || addresses.iter().all(|it| answers(it)));
        let masters = || self.roles("keepalived").into_iter().filter(|(_, role)| role == "master");
        wait_until("one load balancer in each site has its address", || masters().count() == 2);
        // From here on, ask only the two nodes: `status` takes seconds.
        let (first, second) = ("crm-ctrl-ash-1", "crm-ctrl-ash-2");
        let is_master = |node| self.on_ok(node, "ip address show dev lo").contains(MASTER);
        // After a one-way network split, the first one stays master, but the second one takes the address.
        self.on_ok(second, "systemctl restart keepalived");
        wait_until("the first of two load balancers is master", || is_master(first));
        let split = ["lab", "fault", "partition", "--one-way", "--from", first, "--to", second];
        self.place.ennead(&split).expect_code(0);
        wait_until("both load balancers are masters", || is_master(first) && is_master(second));
        self.place.ennead(&["lab", "fault", "clear"]).expect_code(0);
        wait_until("the first one is", || is_master(first) && !is_master(second));
        self.on_ok(first, "systemctl stop haproxy");
        wait_until("another load balancer has the address", || {
            !is_master(first) && addresses.iter().all(|it| answers(it))
        });
        self.on_ok(first, "systemctl start haproxy");
        addresses[0].to_owned()
    }

    #[track_caller]
    fn expect_settled_plan(&self) {
        // On a busy machine, a node may answer too late, so try several times.
        wait_until("nothing is planned", || {
            let plan = self.place.ennead(&["plan", "--json"]).expect_code(0).json();
            ["steps", "blocked"].iter().all(|part| plan[part].as_array().unwrap().is_empty())
        });
    }

    #[track_caller]
    fn expect_one_primary(&self) {
        // On a busy machine, a node may answer too late, so try several times.
        wait_until("everything is healthy", || self.status()["healthy"] == true);
        let roles = self.roles("postgres");
        let primaries = roles.iter().filter(|(_, role)| role == "primary").count();
        assert_eq!((roles.len(), primaries), (3, 1), "{roles:?}");
    }

    #[track_caller]
    fn expect_refused_drill(&self) {
        self.place.edit_spec("drills = true", "drills = false");
        let refused = self.place.ennead(&["drill", "power-loss"]).expect_code(6);
        refused.expect_error("crm").expect_hint("drills = true");
        self.place.edit_spec("drills = false", "drills = true");
    }
}
