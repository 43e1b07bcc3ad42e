//! Observations of a node: drift, health and roles. Observing changes nothing.

use camino::Utf8Path;
use ennead_host::fake::output;
use ennead_host::{Command, FakeHost, FileFacts, FileWrite, HostError, Output};
use ennead_model::{ComponentName, Condition, Digest, NodeAction, NodeName, NodeOrder, OnChange};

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
        .file("/run/etcd", "")
}

async fn facts(host: &FakeHost) -> Observation {
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let facts = observe(host, &state, &Scope::ALL).await.unwrap();
    assert_eq!((facts.generation, facts.disk_free_bytes), (3, 1000));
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

/// A node that has every component, and on which all that observers ask for fails or hangs.
struct Sick {
    node: FakeHost,
    hangs: bool,
}

impl Sick {
    async fn fail<T>(&self) -> Result<T, HostError> {
        if self.hangs {
            std::future::pending::<()>().await;
        }
        let (host, command, stderr) = ("n1".into(), "it".into(), "disk on fire".into());
        Err(HostError::Status { host, command, status: 1, stderr })
    }
}

#[async_trait::async_trait]
impl Host for Sick {
    fn name(&self) -> &'static str {
        "n1"
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        if command.program == "df" { self.node.run(command).await } else { self.fail().await }
    }

    async fn read(&self, path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
        let of_node = ["/var/lib/ennead", "/proc", "/etc/os-release", "/etc/systemd"];
        if of_node.iter().any(|it| path.starts_with(it)) {
            self.node.read(path).await
        } else {
            self.fail().await
        }
    }

    async fn facts(&self, _: &Utf8Path) -> Result<Option<FileFacts>, HostError> {
        self.fail().await
    }

    async fn write(&self, _: &FileWrite) -> Result<(), HostError> {
        panic!("an observer writes")
    }

    async fn make_directory(
        &self,
        _: &Utf8Path,
        _: &str,
        _: &str,
        _: u32,
    ) -> Result<(), HostError> {
        panic!("an observer writes")
    }

    async fn remove(&self, _: &Utf8Path) -> Result<bool, HostError> {
        panic!("an observer writes")
    }
}

#[tokio::test]
async fn every_observer_that_fails_or_hangs_is_unknown_and_silences_no_alert() {
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let mut host = Sick { node: machine(), hangs: false };
    for component in ennead_components::ALL {
        let component = component.name.clone();
        let order = NodeOrder { component, actions: Vec::new(), health: None, ..order() };
        assert_eq!(crate::apply(&order, &host.node, &state).await.failed(), None);
    }

    let earlier = "ennead_backup_gap 1\nennead_app_replicas_available 2\n";
    for (hangs, reason) in [(false, "disk on fire"), (true, "did not answer within")] {
        host.hangs = hangs;
        let facts = observe(&host, &state, &Scope::ALL).await.unwrap();
        let metrics = metrics::of_components(&host, &state, earlier).await.unwrap().to_string();

        for component in ennead_components::ALL {
            let (name, instance) = (component.name, &facts.components[component.name]);
            let has_observer = !crate::components::observe(component, &machine())
                .await
                .is_ok_and(|it| it.status.is_null());
            let is_named = instance.verdict().why_unknown().is_some_and(|it| it.contains(reason));
            assert_eq!(is_named, has_observer, "{name}: {instance:?}");
            assert_eq!((component.warnings)("n1", instance).known().is_none(), has_observer);
            for (metric, value) in [("unknown", has_observer), ("healthy", !has_observer)] {
                let line = format!("{metric}{{component=\"{name}\"}} {}", u8::from(value));
                assert!(metrics.contains(&line), "no {line} in {metrics}");
            }
        }
        assert!(metrics.contains("ennead_backup_gap 1") && !metrics.contains("ennead_app_"));
    }
}
