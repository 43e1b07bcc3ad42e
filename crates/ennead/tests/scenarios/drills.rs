//! The drills of what the platform must survive, with two sites a continent apart.
//!
//! How long an interruption lasts depends on this machine, so the limits here are far above the
//! drills' own. `core`, `quiet` and `switchover` run the other drills.

use serde_json::Value;

use super::checks::Checks;
use super::core::{deploy, expect_a_fence};
use super::home::{AWAY, begin};

pub(super) fn checks() -> Checks {
    let mut checks = begin();
    checks.require("an application is deployed", deploy);

    checks.drill("a deploy and draining fail no request", "deploy-under-load --app visits");
    checks.drill("PostgreSQL is killed", "process-kill --process postgres --rto-limit 300");
    checks.around_drill("a frozen primary is fenced", "freeze --rto-limit 300", expect_a_fence);
    checks.drill("the cache's primary is lost", "cache-node-loss --rto-limit 300");
    checks.drill("a load balancer is lost", "lb-loss --site ash --rto-limit 300");
    checks.drill("a control plane node is lost", "control-node-loss --rto-limit 300");
    checks.drill("a worker is lost", "app-node-loss --app visits --rto-limit 300");
    checks.drill("the far site's entry is lost", "site-entry-loss --site hil --rto-limit 300");
    checks.drill("the far site is lost with the primary", "site-loss --site hil --rto-limit 300");
    checks.around_drill(
        "a partition cuts the primary off",
        "partition --from hil --to ash --rto-limit 300 --json",
        |lab, drill| {
            lab.place.ennead(&["database", "switchover", "--to", AWAY]).expect_code(0);
            let report = drill().json();
            let path = format!("{}/report.json", report["evidence"].as_str().unwrap());
            let report: Value = serde_json::from_str(&lab.place.get(&path)).unwrap();
            assert_eq!(report["runs"][0]["primary_before"], AWAY);
        },
    );
    checks.drill("faults follow each other", "soak --for 1m --seed 1228 --app visits");
    checks
}
