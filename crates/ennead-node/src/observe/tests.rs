//! Observations of a node: drift, health and roles. Observing changes nothing.

use ennead_host::FakeHost;
use ennead_host::fake::output;
use ennead_model::{Condition, Digest, NodeAction, NodeName, NodeOrder, OnChange};

use super::*;

const RUNS: &str = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n";

fn order() -> NodeOrder {
    let node = NodeName::new("n1").unwrap();
    let mut order = NodeOrder::new("shop", node, ComponentName::new("etcd").unwrap());
    order.generation = 3;
    order.digest = Some(Digest("d".to_owned()));
    order.outline = Some(Box::default());
    order.health = Some(Condition::PathExists { path: "/run/etcd".into() });
    order.actions = vec![
        NodeAction::Packages { names: vec!["etcd-server".to_owned()] },
        NodeAction::File {
            path: "/etc/etcd".into(),
            content: "x".to_owned(),
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o644,
            secret: false,
        },
        NodeAction::Unit {
            name: "etcd.service".to_owned(),
            enabled: true,
            running: true,
            on_change: OnChange::Restart,
            watches: vec!["/etc/etcd".into()],
        },
    ];
    order
}

fn machine() -> FakeHost {
    FakeHost::new("n1")
        .answer("sync", 0, "")
        .answer("dpkg-query", 0, "etcd-server installed\n")
        .answer("systemctl", 0, "")
        .answer("systemctl show", 0, RUNS)
        .answer("df", 0, "Used Avail\n24 1000\n")
        .file("/proc/meminfo", "MemTotal: 2 kB\n")
        .file("/run/etcd", "")
}

async fn facts(host: &FakeHost) -> Observation {
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let facts = observe(host, &state, &Scope::ALL).await.unwrap();
    assert_eq!((facts.generation, facts.memory_bytes, facts.disk_free_bytes), (3, 2048, 1000));
    facts.components["etcd"].clone()
}

async fn applied() -> FakeHost {
    let host = machine();
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let report = crate::apply(&order(), &host, &state).await;
    assert_eq!(report.failed(), None);
    host.forget();
    host
}

#[tokio::test]
async fn an_unchanged_node_has_no_drift_and_is_not_modified() {
    let host = applied().await;
    let observed = facts(&host).await;
    assert_eq!((observed.drift.clone(), observed.is_healthy()), (Vec::<String>::new(), true));
    assert_eq!(observed.applied, order().digest);
    assert_eq!(observed.outline, order().outline);

    let lines = host.lines();
    assert!(
        lines.iter().all(|line| [
            "dpkg-query",
            "systemctl list-",
            "systemctl show",
            "df",
            "etcdctl"
        ]
        .iter()
        .any(|query| line.starts_with(query))),
        "{lines:?}"
    );
}

#[tokio::test]
async fn every_kind_of_drift_is_reported() {
    let host = applied().await;
    host.put("/etc/etcd", "y");
    host.clear_answer("dpkg-query");
    host.set_answer("dpkg-query", output(1, "", ""));
    host.clear_answer("systemctl show");
    host.set_answer("systemctl show", output(0, "LoadState=loaded\nActiveState=failed\n", ""));
    ennead_host::Host::remove(&host, "/run/etcd".into()).await.unwrap();

    let observed = facts(&host).await;
    assert_eq!(
        observed.drift,
        [
            "package etcd-server is not installed",
            "/etc/etcd has other content",
            "etcd.service is not enabled",
            "etcd.service is failed",
        ]
    );
    assert_eq!(
        observed.health,
        Known::Known(Health::Unhealthy { why: "/run/etcd does not exist".to_owned() })
    );
}

#[tokio::test]
async fn a_node_without_orders_has_no_components() {
    let host = FakeHost::new("n1").answer("df", 0, "Used Avail\n0 1\n");
    let state = StateDirectory::without_locks("/var/lib/ennead");

    let facts = observe(&host, &state, &Scope::ALL).await.unwrap();
    assert!(facts.components.is_empty() && facts.generation == 0);
    assert_eq!(host.lines().len(), 1);
}

#[tokio::test]
async fn a_healthy_database_whose_query_fails_is_noted() {
    let host = machine();
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let order = NodeOrder { component: components::POSTGRES.clone(), ..order() };
    assert_eq!(crate::apply(&order, &host, &state).await.failed(), None);

    let facts = observe(&host, &state, &Scope::ALL).await.unwrap();
    assert!(facts.components["postgres"].facts.contains_key(UNKNOWN_ROLE));
}
