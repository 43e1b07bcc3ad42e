//! The plan on its nine servers: the default preset with the CRM.
//!
//! `docs/reference/plan.md` names these checks beside the lines that they show.

pub(super) mod alerts;
mod ashburn;
pub(super) mod crm;
mod links;
mod losses;
mod reach;

use super::checks::Checks;
use super::lab::{POSTGREST, Platform, TestLab, require_packages, wait_until};
use super::recover::wait_for_a_backup;
use super::vpn;
use ennead_tests::preset;

/// The nodes with Prometheus, and their private addresses.
const MONITORS: [(&str, &str); 3] = [
    ("crm-svc-hil-1", "10.1.0.31"),
    ("crm-svc-ash-1", "10.2.0.31"),
    ("crm-svc-ash-2", "10.2.0.32"),
];
const WORKERS: [&str; 3] = ["crm-app-ash-1", "crm-app-ash-2", "crm-app-hil-1"];
/// What the kernel reports of 12 GB. The servers take half, and images and Supabase need more.
const MEMORY_KB_MIN: u64 = 11_000_000;

pub(super) fn checks() -> Checks {
    let apps = include_str!("../../../apps/crm/apps.toml");
    let spec = [preset("default"), apps, reach::APP, alerts::WEBHOOK].concat();
    let mut checks = Checks::on(Platform::new(&spec));

    // First, because a running platform leaves builds little CPU time.
    checks.require("the images are built", build);
    checks.require("the platform comes up", |lab| {
        lab.expect_up();
        for (node, _) in MONITORS {
            alerts::install_receiver(lab, node);
        }
    });
    checks.require("the CRM is deployed", |lab| {
        lab.run("deploy").succeeds();
        crm::sign_in(lab);
        require_spare_cpu_time(lab);
    });

    checks.run("each worker runs the API, agents and frontend", crm::expect_replicas);
    checks.run("the dashboard counts an agent's job", crm::expect_a_counted_job);
    checks.run("commits wait for no replica in Hillsboro", crm::commit_without_hillsboro);
    checks.run("pods reach only what they may, in both sites", reach::expect_the_table);
    checks.run("the VPN leads to each Prometheus", reach_prometheus);
    checks.run("a backup passes its restore test", |lab| {
        wait_for_a_backup(lab);
        crm::while_writing(lab, || drop(lab.run("backup test").succeeds().prints("is whole")));
    });

    checks.run("no private link carries readable data", links::expect_nothing_readable);

    checks.run("a replica that hangs is restarted", crm::freeze_a_replica);
    checks.run("the replicas of two lost workers run on the third", losses::lose_two_workers);
    checks.around_drill(
        "Hillsboro is lost, and both control servers of Ashburn",
        "all --yes --json --rto-limit 300 --only site:hil,pair:crm-ctrl-ash",
        losses::write_during,
    );
    checks.mark_as_shortcut();
    let all = "all --yes --json --rto-limit 300";
    checks.around_drill("every promise is proven", all, |lab, drill| {
        far_apart(lab, || losses::write_during(lab, drill));
    });

    checks.run("each critical alert arrives once while a Prometheus is lost", |lab| {
        alerts::expect_each_once(lab, "crm-svc-ash-1");
    });

    checks.around_drill(
        "Ashburn loses power, Hillsboro is promoted, and Ashburn rejoins",
        "site-promotion --rto-limit 300",
        |lab, drill| far_apart(lab, || ashburn::visit_during(lab, drill)),
    );
    let name = "Ashburn hangs and returns, and the promotion is killed twice";
    let promoted =
        checks.run(name, |lab| far_apart(lab, || ashburn::promote_without_the_cloud(lab)));
    checks.after(&promoted, "Hillsboro alone is a platform", ashburn::work_without_ashburn);
    checks.after(&promoted, "Ashburn's last commits can be read once it is back", ashburn::rejoin);

    // Last, because its replicas take CPU time from the others.
    checks.run("the spec's Supabase serves its REST API and Realtime", add_supabase);
    checks
}

/// Puts the sites a continent apart meanwhile. The lab delays each packet in userspace, so other
/// checks leave that CPU time to the servers.
fn far_apart(lab: &TestLab, work: impl FnOnce()) {
    lab.run("lab up --distance real").succeeds();
    work();
    lab.run("lab up --distance hil:ash=0ms").succeeds();
}

fn build(lab: &TestLab) {
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap();
    let memory_kb: u64 = memory.split_whitespace().nth(1).unwrap().parse().unwrap();
    assert!(memory_kb >= MEMORY_KB_MIN, "NOT RUN: nine servers need 12 GB of memory");

    crm::build(lab);
}

/// Skips the scenario if the idle platform never leaves a quarter of a CPU. Leases would then end
/// without any fault.
fn require_spare_cpu_time(lab: &TestLab) {
    let idle_s = || -> f64 {
        let uptime = std::fs::read_to_string("/proc/uptime").unwrap();
        uptime.split_whitespace().nth(1).unwrap().parse().unwrap()
    };
    lab.wait_for_health();

    // The first backup may still run.
    let mut spare = 0.0;
    for _ in 0..12 {
        let before = idle_s();
        std::thread::sleep(std::time::Duration::from_secs(10));
        spare = (idle_s() - before) / 10.0;
        println!("{spare:.2} CPUs are idle");
        if spare >= 0.25 {
            return;
        }
    }
    panic!("NOT RUN: this machine is too slow: nine idle servers leave {spare:.2} CPUs");
}

/// Returns the answer of a node's Prometheus to a query, as JSON.
fn query(lab: &TestLab, (node, address): (&str, &str), query: &str) -> serde_json::Value {
    let tls = "--cacert /etc/ennead/ca.pem --cert /etc/prometheus/tls/prometheus.pem \
               --key /etc/prometheus/tls/prometheus.key";
    let url = format!("https://{address}:9090/api/v1/query");
    let answer = lab.on(node, &format!("curl -s {tls} {url} --data-urlencode 'query={query}'"));
    serde_json::from_str::<serde_json::Value>(&answer.out).unwrap_or_default()["data"]["result"]
        .clone()
}

/// A profile alone opens the port. Prometheus then asks for its certificate, as it does on nodes.
fn reach_prometheus(lab: &TestLab) {
    require_packages(&["wireguard-tools"]);
    lab.run("vpn add anna --out anna.conf").succeeds();
    crm::while_writing(lab, || lab.expect_up());

    for (name, path) in [
        ("ca.pem", "/etc/ennead/ca.pem"),
        ("own.pem", "/etc/prometheus/tls/prometheus.pem"),
        ("own.key", "/etc/prometheus/tls/prometheus.key"),
    ] {
        lab.place.put(name, &lab.on_ok(MONITORS[0].0, &format!("cat {path}")));
    }
    for (node, address) in MONITORS {
        let url =
            format!("https://{address}:9090/api/v1/query?query=count(up%7Bjob=%22node%22%7D)");
        let curl = ["curl", "-sS", "--noproxy", "*", "-m", "10", "--cacert", "ca.pem", &url];
        let with_key = [&curl[..], &["--cert", "own.pem", "--key", "own.key"]].concat();

        let what = format!("Anna sees nine nodes on {node}");
        wait_until(&what, || vpn::as_anna(lab, &with_key).out.contains(",\"9\"]"));
        let refused = vpn::as_anna(lab, &curl);
        assert!(refused.err.contains("certificate required"), "{refused:?}");
    }

    lab.run("vpn remove anna").succeeds();
    std::fs::remove_file(lab.place.path().join("anna.conf")).unwrap();
    lab.expect_up();
}

fn add_supabase(lab: &TestLab) {
    let limit = || crm::sql(lab, "SELECT rolconnlimit FROM pg_roles WHERE rolname = 'crm'");
    if lab.place.spec().contains("# [supabase]") {
        lab.place.edit_spec("# [supabase]\n# host", "[supabase]\nhost");
        lab.place.put("ennead.toml", &(lab.place.spec() + POSTGREST));
    }

    // The images of auth and storage cannot be built here.
    crm::while_writing(lab, || {
        lab.expect_up();
        lab.run("deploy supabase-rest supabase-realtime supabase-webhooks").succeeds();
    });
    assert_eq!(limit(), "240", "the CRM's connections");

    let report = lab.run("supabase test").succeeds().out;
    print!("{report}");
}
