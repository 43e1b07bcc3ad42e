//! The losses that the plan promises to survive, as a signed-in visitor meets them.

use super::WORKERS;
use super::crm::{pods, while_writing, write};
use crate::europe::named;
use crate::lab::{TestLab, wait_until};
use ennead_tests::Answer;

/// The drill's own visitors only read. This one writes through the CRM.
pub(super) fn write_during(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    while_writing(lab, || {
        let report = drill().json();
        assert_eq!(report["allowed_s"], 300, "{report}");
        let cases = report["cases"].as_array().unwrap().iter();
        let passed: Vec<_> = cases.filter(|case| case["ending"] == "passed").collect();
        for case in &passed[..2] {
            let counts = [&case["writes"]["acknowledged"], &case["visitors"]["sent"]];
            assert!(counts.iter().all(|it| it.as_u64() > Some(0)), "{case}");
        }
    });
}

/// The workers come back only when every address in DNS acknowledges writes again, and Kubernetes
/// has replaced their replicas.
pub(super) fn lose_two_workers(lab: &TestLab) {
    let (lost, left) = (&WORKERS[..2], WORKERS[2]);
    lab.wait_for_health();
    wait_until("each worker has an API", || {
        pods(lab, "crm-api").iter().map(|[_, node, _]| node).eq(WORKERS)
    });

    while_writing(lab, || {
        lab.power(lost, "poweroff", "off");
        // Several in a row, because load balancers take turns among the replicas.
        let serves = |address: &String| (0..6).all(|_| write(lab, address).is_ok());
        wait_until("every address in DNS takes writes", || {
            let addresses = named(lab);
            !addresses.is_empty() && addresses.iter().all(serves)
        });
        wait_until("the last worker runs all replicas", || {
            let running = |app| pods(lab, app).iter().filter(|[_, node, _]| node == left).count();
            let apps = [("crm-api", 3), ("crm-agents", 3), ("crm-frontend", 3), ("crm-model", 1)];
            apps.into_iter().all(|(app, all)| running(app) == all)
        });

        lab.power(lost, "poweron", "running");
        lab.wait_for_health();
        wait_until("DNS names both sites", || named(lab).len() == 2);
    });
}
