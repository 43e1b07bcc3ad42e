//! A platform with all tiers in two sites is created despite interruptions, and used. Then its
//! servers are lost or replaced.

use super::checks::Checks;
use super::core::{VISITS, deploy};
use super::lab::{Platform, TestLab, wait_until};
use ennead_tests::{Exit, command_output};

/// The address with which Keepalived marks the master.
const MASTER: &str = "169.254.51.1";

pub(super) fn checks() -> Checks {
    let spec = include_str!("../../../examples/quickstart.toml");
    let mut checks = Checks::on(Platform::new(spec));
    checks
        .require("`up` finishes after it was killed three times", TestLab::expect_up_despite_kills);
    checks.run("nothing is planned after an `up` that was killed", TestLab::expect_settled_plan);

    checks.run("the public addresses follow the load balancers", TestLab::expect_entry);
    checks
        .run("a load balancer without its private address takes nothing", TestLab::expect_no_theft);

    let deployed = checks.run("deploy, a broken version and a rollback", TestLab::expect_deploy);
    let lost = checks.after(&deployed, "a registry keeps the running image", |lab| {
        lab.place.put("lost-image", &lab.lose_images());
    });
    checks.after(&deployed, "replicas are confined", TestLab::expect_confined);
    checks.after(&deployed, "an application uses the cache", |lab| {
        lab.expect_cache("SET job kept", "+OK\r\n+OK\r\n+OK");
        lab.expect_cache("GET job", "kept");
    });

    checks.after(&deployed, "logs are found, also while a store is down", TestLab::expect_logs);
    checks.after(&lost, "an empty registry is filled", |lab| {
        lab.expect_image_back(&lab.place.get("lost-image"));
    });

    checks.run("`ssh` runs a command", |lab| {
        assert_eq!(lab.on_ok("crm-app-hil-1", "hostname"), "crm-app-hil-1\n");
        assert_eq!(lab.on("crm-app-hil-1", "exit 7").code, 7, "a command's own status comes back");
    });
    checks.run("servers outlive the lab's daemon", TestLab::expect_servers_to_outlive_the_daemon);
    checks.run("a drill needs the spec's permission", TestLab::expect_refused_drill);

    checks.require("an application with data is added", |lab| {
        lab.add_to_spec(&[VISITS, "cache = true\n"].concat());
        deploy(lab);
    });

    checks.include(super::worst_day::add);
    checks.include(super::routine::add);
    checks
}

impl TestLab {
    fn expect_up_despite_kills(&self) {
        for moment in
            ["done power on crm-ctrl-", "done converge etcd on", "done converge postgres on"]
        {
            let mut up = self.place.start(&["up"]);
            up.wait_for(moment);
            up.kill();
        }
        self.expect_up();
    }

    fn expect_servers_to_outlive_the_daemon(&self) {
        let boot = |node: &str| self.on_ok(node, "cat /proc/1/stat | cut -d' ' -f22");
        let (servers, booted) = (self.place.servers(), boot("crm-app-ash-1"));
        assert_eq!(servers.len(), 5);
        assert!(servers.iter().all(|server| server.2 == "running"), "{servers:?}");

        self.place.kill_daemon();
        self.place.run("lab up").succeeds();

        assert_eq!(self.place.servers(), servers);
        assert_eq!(boot("crm-app-ash-1"), booted);
        self.expect_settled();
    }

    /// Users reach the platform at each site's address, even if the load balancer with the address
    /// stops shortly after a network split between the site's two load balancers.
    fn expect_entry(&self) {
        let answers = |address: &str| {
            let url = format!("https://{address}/");
            let page = command_output("curl", &["-sk", "--max-time", "2", &url]);
            page.contains("ready for applications")
        };

        let addresses = self.addresses();
        assert_eq!(addresses.len(), 2, "{addresses:?}");
        wait_until("both sites answer users", || addresses.iter().all(|it| answers(it)));
        let masters = || self.roles("keepalived").into_iter().filter(|(_, role)| role == "master");
        wait_until("one load balancer in each site has its address", || masters().count() == 2);

        // From here on, ask only the two nodes: `status` takes seconds.
        let (first, second) = ("crm-ctrl-ash-1", "crm-ctrl-ash-2");
        let is_master = |node| self.on_ok(node, "ip address show dev lo").contains(MASTER);

        // After a one-way network split, both are masters for a while.
        self.on_ok(second, "systemctl restart keepalived");
        wait_until("the first of two load balancers is master", || is_master(first));
        let split = ["lab", "fault", "partition", "--one-way", "--from", first, "--to", second];
        self.place.ennead(&split).succeeds();
        wait_until("both load balancers are masters", || is_master(first) && is_master(second));
        self.place.run("lab fault clear").succeeds();
        wait_until("the first one is", || is_master(first) && !is_master(second));

        self.on_ok(first, "systemctl stop haproxy-public");
        wait_until("another load balancer has the address", || {
            !is_master(first) && addresses.iter().all(|it| answers(it))
        });
        self.on_ok(first, "systemctl start haproxy-public");
    }

    /// Without its private address, Keepalived hears no peer and becomes master.
    fn expect_no_theft(&self) {
        let is_master = |node: &&str| self.on_ok(node, "ip address show dev lo").contains(MASTER);
        let backup =
            ["crm-ctrl-ash-1", "crm-ctrl-ash-2"].into_iter().find(|it| !is_master(it)).unwrap();
        let changes = || self.on(backup, "journalctl -u ennead-entry | grep -c is_master=true").out;
        let before = changes();

        self.on_ok(backup, "ip link set enp7s0 down");
        wait_until("Keepalived is master", || is_master(&backup));
        // `status` takes longer than the daemon needs to notice the new master.
        let status = self.place.run("status");
        let routes = "ip route add 10.2.0.1 dev enp7s0; ip route add 10.2.0.0/24 via 10.2.0.1";
        let after = changes();
        self.on_ok(backup, &format!("ip link set enp7s0 up; {routes}"));

        status.fails_with(Exit::Findings);
        assert_eq!(after, before, "{backup} acted as the master");
        wait_until("everything is healthy", || self.status()["healthy"] == true);
    }

    #[track_caller]
    fn expect_settled_plan(&self) {
        // On a busy machine, a node may answer too late, so try several times.
        wait_until("nothing is planned", || {
            let plan = self.place.run("plan --json").succeeds().json();
            ["steps", "blocked"].iter().all(|part| plan[part].as_array().unwrap().is_empty())
        });
    }

    #[track_caller]
    fn expect_refused_drill(&self) {
        self.place.edit_spec("drills = \"lab\"", "drills = false");
        let refused = self.place.run("drill power-loss").fails_with(Exit::DrillFailed);
        refused.expect_error("crm").expect_hint("drills = true");
        self.place.edit_spec("drills = false", "drills = \"lab\"");
    }
}
