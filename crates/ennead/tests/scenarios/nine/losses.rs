//! The losses that the plan promises to survive. Visitors must be served while each one lasts.

use std::time::Instant;

use super::crm::{pods, while_writing, write};
use super::{WORKERS, wait_for_health};
use crate::europe::named;
use crate::lab::{TestLab, wait_until};

const HILLSBORO: [&str; 3] = ["crm-ctrl-hil-1", "crm-app-hil-1", "crm-svc-hil-1"];
const ASHBURN_CONTROL: [&str; 2] = ["crm-ctrl-ash-1", "crm-ctrl-ash-2"];

/// Causes a fault while the visitor writes, and repairs it only when every address in DNS
/// acknowledges writes again, and Kubernetes has replaced the replicas of the `lost` nodes.
fn survive(lab: &TestLab, lost: &[&str], cause: impl FnOnce(), repair: impl FnOnce()) {
    while_writing(lab, || {
        cause();
        let begun = Instant::now();
        // Several in a row, because load balancers take turns among the replicas.
        let serves = |address: &String| (0..6).all(|_| write(lab, address).is_ok());
        wait_until("every address in DNS takes writes", || {
            let addresses = named(lab);
            !addresses.is_empty() && addresses.iter().all(serves)
        });
        wait_until("the other workers run all replicas", || {
            let is_left = |[_, node, _]: &&[String; 3]| !lost.contains(&node.as_str());
            let apps = [("crm-api", 3), ("crm-agents", 3), ("crm-frontend", 3), ("crm-model", 1)];
            apps.into_iter().all(|(app, all)| pods(lab, app).iter().filter(is_left).count() == all)
        });
        println!("the repair begins {} s after the fault", begun.elapsed().as_secs());

        repair();
        wait_for_health(lab);
        wait_until("DNS names both sites", || named(lab).len() == 2);
    });
}

fn wait_for_calm(lab: &TestLab) {
    wait_for_health(lab);
    wait_until("the primary is at home", || lab.primary().contains("-ash-"));
}

fn switch_off(lab: &TestLab, nodes: &[&str]) {
    let off = || lab.power(nodes, "poweroff", "off");
    survive(lab, nodes, off, || lab.power(nodes, "poweron", "running"));
}

fn move_the_primary(lab: &TestLab, to: &str) {
    if lab.primary() != to {
        lab.place.ennead(&["database", "switchover", "--to", to]).succeeds();
    }
}

pub(super) fn lose(lab: &TestLab, nodes: &[&str]) {
    wait_for_calm(lab);
    wait_until("each worker has an API", || {
        pods(lab, "crm-api").iter().map(|[_, node, _]| node).eq(WORKERS)
    });
    switch_off(lab, nodes);
}

pub(super) fn lose_the_primary(lab: &TestLab) {
    wait_for_calm(lab);
    move_the_primary(lab, ASHBURN_CONTROL[0]);
    switch_off(lab, &ASHBURN_CONTROL[..1]);
}

/// They take the primary and a replica with them, two voters of each etcd, two of three API
/// servers, and all load balancers of their site.
pub(super) fn lose_the_worst_pair(lab: &TestLab) {
    wait_for_calm(lab);
    move_the_primary(lab, ASHBURN_CONTROL[0]);
    switch_off(lab, &ASHBURN_CONTROL);
}

pub(super) fn lose_hillsboro(lab: &TestLab) {
    wait_for_calm(lab);
    move_the_primary(lab, HILLSBORO[0]);
    switch_off(lab, &HILLSBORO);
}

/// The primary is on the side without a majority.
pub(super) fn cut_the_link(lab: &TestLab) {
    wait_for_calm(lab);
    move_the_primary(lab, HILLSBORO[0]);
    let cut = || drop(lab.run("lab fault partition --from hil --to ash").succeeds());
    survive(lab, &HILLSBORO, cut, || drop(lab.run("lab fault clear").succeeds()));
}
