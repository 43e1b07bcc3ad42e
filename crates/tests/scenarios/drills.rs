//! The drills of what the platform must survive, with two sites a continent apart.
//!
//! How long an interruption lasts depends on this machine, so the limits here are far above the
//! drills' own. `core`, `disks`, `updates` and `volumes` run the other drills.

use serde_json::Value;

use super::availability::{switch_all_off, switch_the_site_with_prometheus_off};
use super::checks::Checks;
use super::core::expect_a_fence;
use super::home::{AWAY, are_at_home};
use super::lab::{TestLab, wait_until};

pub(super) fn add(checks: &mut Checks) {
    checks.run("a drill refuses a route that is not deployed", refuse_a_new_route);
    checks.drill("a deploy and draining fail no request", "deploy-under-load --app visits");
    checks.drill("PostgreSQL is killed", "process-kill --process postgres --rto-limit 300");
    checks.around_drill("a frozen primary is fenced", "freeze --rto-limit 300", expect_a_fence);
    checks.drill("the primary's host dies", "dead-host --rto-limit 300");
    checks.run("a primary that migrates is not fenced", survive_a_migration);
    checks.run("a primary that an operator has switched off stays off", stay_off);
    checks.drill("the cache's primary is lost", "cache-node-loss --rto-limit 300");
    checks.drill("a load balancer is lost", "lb-loss --site ash --rto-limit 300");
    checks.drill("a worker is lost", "app-node-loss --app visits --rto-limit 300");
    checks.drill("the far site's entry is lost", "site-entry-loss --site hil --rto-limit 300");
    checks.around_drill(
        "the far site is lost with the primary",
        "site-loss --site hil --rto-limit 300",
        super::operator::expect_no_harm,
    );
    checks.around_drill(
        "a partition cuts the primary off",
        "partition --from hil --to ash --rto-limit 300 --json",
        |lab, drill| {
            lab.place.ennead(&["database", "switchover", "--to", AWAY]).succeeds();
            let report = drill().json();
            let path = format!("{}/report.json", report["evidence"].as_str().unwrap());
            let report: Value = serde_json::from_str(&lab.place.get(&path)).unwrap();
            assert_eq!(report["cases"][0]["run"]["primary_before"], AWAY);
        },
    );
    // This seed freezes a HAProxy, and then cuts power during a backup.
    checks.drill("faults follow each other", "soak --for 2m --seed 6253 --app visits");

    checks.run("availability: all servers off", switch_all_off);
    checks.run("availability: the site with Prometheus off", switch_the_site_with_prometheus_off);
}

/// Returns what the guards on all running servers have logged since this time.
fn evidence(lab: &TestLab, since: jiff::Timestamp) -> String {
    let journal = format!("journalctl --unit ennead-guard --since @{} -o cat", since.as_second());
    let running = lab.place.servers().into_iter().filter(|(.., state)| state == "running");
    running.map(|(_, node, _)| lab.on(&node, &journal).out).collect()
}

fn refuse_a_new_route(lab: &TestLab) {
    let spec = lab.place.spec();
    lab.place.edit_spec("path = \"/visits\"", "path = \"/elsewhere\"");
    let refused = lab.run("drill app-node-loss --app visits");
    let load = lab.run("drill load --app visits --rate 60");
    lab.place.put("ennead.toml", &spec);

    refused.expect_error("load balancers differ").expect_hint("`ennead deploy`");
    load.expect_error("load balancers differ");
    let astray = lab.run("drill load --app visits --rate 60 /none");
    astray.expect_error("has no application for");
}

fn survive_a_migration(lab: &TestLab) {
    let primary = lab.primary();
    let started = || lab.on_ok(&primary, "cut -d' ' -f22 /proc/1/stat");
    let (before, since) = (started(), jiff::Timestamp::now());

    lab.place.ennead(&["lab", "fault", "migrate", "--servers", &primary, "--for", "6s"]).succeeds();
    // The second ending comes if the server is back just while the guard prepares another attempt.
    wait_until("the guard gives up", || {
        let log = evidence(lab, since);
        log.contains("is migrating the server") || log.contains("it answers again")
    });

    assert_eq!(started(), before, "{primary} has lost power");
    lab.wait_for_health();
}

/// The guard that leads is in the other site, a continent and an ocean away from the cloud's API.
fn stay_off(lab: &TestLab) {
    let_the_far_guard_lead(lab);
    lab.on_ok(AWAY, "ennead node guard --forget-acts");
    let (primary, since) = (lab.primary(), jiff::Timestamp::now());

    lab.power(&[&primary], "poweroff", "off");
    let mut log = String::new();
    wait_until("the guard decides", || {
        log = evidence(lab, since);
        log.contains("stays off") || log.contains("switching it on")
    });
    lab.power(&[&primary], "poweron", "running");

    assert!(!log.contains("switching it on"), "{log}");
    lab.wait_for_health();
}

/// Which guard leads depends on earlier faults. The one on the primary's node lets others go first,
/// so the far one wins while the other near one is stopped.
fn let_the_far_guard_lead(lab: &TestLab) {
    let leads = || lab.roles("guard").iter().any(|(node, role)| role == "leader" && node == AWAY);
    wait_until("the primaries are at home", || are_at_home(lab));
    if leads() {
        return;
    }

    let near = if lab.primary() == "crm-ctrl-ash-1" { "crm-ctrl-ash-2" } else { "crm-ctrl-ash-1" };
    lab.on_ok(near, "systemctl stop ennead-guard");
    wait_until("the far guard leads", leads);
    lab.on_ok(near, "systemctl start ennead-guard");
    lab.wait_for_health();
}
