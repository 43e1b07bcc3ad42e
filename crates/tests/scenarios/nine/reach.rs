//! Which pod reaches which service, within each site and across them.

use std::fmt::Write as _;

use super::crm::pods;
use crate::lab::TestLab;

/// An application that only people on the VPN and other internal applications may reach.
pub(super) const APP: &str = r#"
[apps.backoffice]
source = "apps/crm/frontend"
port = 80
host = "backoffice.example.com"
internal = true
replicas = 2
memory_mib = 32
"#;

/// A service, its address in Ashburn and in Hillsboro, its port, and whether the pods of a public
/// and of an internal application reach it. An application's name stands for its pod in that site.
const TABLE: [(&str, [&str; 2], u16, [bool; 2]); 13] = [
    ("a public application", ["crm-api"; 2], 8000, [true, true]),
    ("an internal application", ["backoffice"; 2], 80, [false, true]),
    ("the database's load balancer", CONTROL, 5000, [true, true]),
    ("the log store's intake", SERVICES, 9200, [true, true]),
    ("the API of Kubernetes", CONTROL, 6443, [true, true]),
    ("PostgreSQL itself", CONTROL, 5432, [false, false]),
    ("Patroni", CONTROL, 8008, [false, false]),
    ("etcd", CONTROL, 2379, [false, false]),
    ("the etcd of Kubernetes", CONTROL, 3379, [false, false]),
    ("SSH", CONTROL, 22, [false, false]),
    ("kubelet", ["10.2.0.21", "10.1.0.21"], 10250, [false, false]),
    ("Prometheus", SERVICES, 9090, [false, false]),
    ("the registry", SERVICES, 5050, [false, false]),
];
const CONTROL: [&str; 2] = ["10.2.0.11", "10.1.0.11"];
const SERVICES: [&str; 2] = ["10.2.0.31", "10.1.0.31"];
const SITES: [&str; 2] = ["-ash-", "-hil-"];

/// Tries each `ADDRESS:PORT` of its arguments at once, and prints those that accept a connection.
const CONNECT: &str = r#"for target; do
  /ennead/busybox nc -w 5 "${target%:*}" "${target#*:}" -e /ennead/busybox true && echo "$target" &
done; wait"#;

pub(super) fn expect_the_table(lab: &TestLab) {
    let in_each_site = |app: &str| {
        let pods = pods(lab, app);
        SITES.map(|site| pods.iter().find(|[_, node, _]| node.contains(site)).unwrap().clone())
    };

    let mut targets = Vec::new();
    for (service, addresses, port, allowed) in TABLE {
        let addresses = if addresses[0].starts_with("10.") {
            expect_listeners(lab, addresses, port);
            addresses.map(str::to_owned)
        } else {
            in_each_site(addresses[0]).map(|[.., address]| address)
        };
        targets.extend(addresses.map(|address| (service, format!("{address}:{port}"), allowed)));
    }

    let mut wrong = String::new();
    for (column, app) in ["crm-frontend", "backoffice"].into_iter().enumerate() {
        for [pod, node, _] in in_each_site(app) {
            let mut exec = vec!["kubectl", "exec", &pod, "--", "/ennead/busybox", "sh", "-c"];
            exec.extend([CONNECT, "sh"]);
            exec.extend(targets.iter().map(|(_, target, _)| target.as_str()));
            let reached = lab.place.ennead(&exec).succeeds().out;

            for (service, target, allowed) in &targets {
                let connects = reached.lines().any(|line| line == target);
                let word = if connects { "allowed" } else { "refused" };
                let row = format!("{app:13} on {node}  {word}  {target:18} {service}");
                println!("{row}");
                if connects != allowed[column] {
                    writeln!(wrong, "{row}").unwrap();
                }
            }
        }
    }
    assert!(wrong.is_empty(), "these should be the other way round:\n{wrong}");
}

/// A port on which nothing listens would be refused without any rule.
fn expect_listeners(lab: &TestLab, addresses: [&str; 2], port: u16) {
    let spec = lab.place.spec();
    for address in addresses {
        let (before, _) = spec.split_once(&format!("address = \"{address}\"")).unwrap();
        let node = before.rsplit("[nodes.").next().unwrap().split(']').next().unwrap();
        lab.on_ok(node, &format!("timeout 5 bash -c ': < /dev/tcp/{address}/{port}'"));
    }
}
