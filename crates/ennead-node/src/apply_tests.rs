//! Orders on a simulated machine: which are refused, which actions run only once, and where an
//! order resumes.

use ennead_host::FakeHost;
use ennead_model::{ComponentName, Digest, NodeAction, NodeName};

use super::*;

fn file(path: &str, content: &str) -> NodeAction {
    NodeAction::File {
        path: path.into(),
        content: content.to_owned(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o600,
        secret: true,
    }
}

fn order(generation: u64, actions: Vec<NodeAction>) -> NodeOrder {
    let node = NodeName::new("n1").unwrap();
    let mut order = NodeOrder::new("shop", node, ComponentName::new("etcd").unwrap());
    order.generation = generation;
    order.digest = Some(Digest(format!("digest-{}", actions.len())));
    order.actions = actions;
    order
}

fn machine() -> FakeHost {
    FakeHost::new("n1").answer("sync", 0, "")
}

fn state() -> StateDirectory {
    StateDirectory::without_locks("/var/lib/ennead")
}

async fn record(host: &FakeHost) -> Record {
    state().read_record(host, "etcd").await.unwrap().unwrap()
}

fn refusal(report: &NodeReport) -> String {
    assert_eq!(report.actions.len(), 1, "{report:?}");
    match &report.failed().unwrap().outcome {
        Outcome::Failed { error, .. } => error.clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn the_second_time_nothing_changes() {
    let host = machine();
    let order = order(1, vec![file("/etc/a", "one"), file("/etc/b", "two")]);
    assert_eq!(apply(&order, &host, &state()).await.changed(), 2);

    let again = apply(&order, &host, &state()).await;
    assert_eq!((again.changed(), again.failed(), again.actions.len()), (0, None, 2));
    assert_eq!(record(&host).await.applied, order.digest);
    assert_eq!(host.text("/var/lib/ennead/generation").unwrap(), "1\n");
    assert_eq!(host.get("/var/lib/ennead").unwrap().facts.mode, 0o700);
}

#[tokio::test]
async fn an_order_is_not_complete_before_it_is_on_the_disk() {
    let host = FakeHost::new("n1").answer("sync", 1, "");

    let report = apply(&order(1, vec![file("/etc/a", "one")]), &host, &state()).await;

    assert_eq!(report.failed().unwrap().action, "write the changes to the disk");
    assert_eq!(record(&host).await.applied, None);
}

#[tokio::test]
async fn the_first_failure_ends_the_order_and_leaves_it_incomplete() {
    let host = machine();
    host.break_path("/etc/b", std::io::ErrorKind::StorageFull);
    let order = order(1, vec![file("/etc/a", "1"), file("/etc/b", "2"), file("/etc/c", "3")]);

    let report = apply(&order, &host, &state()).await;
    assert_eq!(report.actions.len(), 2);
    assert!(matches!(&report.failed().unwrap().outcome,
        Outcome::Failed { error, hint } if error.contains("/etc/b") && hint.contains("df -h")));
    assert_eq!(record(&host).await.applied, None);
    assert!(host.get("/etc/c").is_none());

    host.mend_path("/etc/b");
    let report = apply(&order, &host, &state()).await;
    assert_eq!((report.changed(), report.failed()), (2, None));
    assert_eq!(record(&host).await.applied, order.digest);
}

#[tokio::test]
async fn an_order_interrupted_after_any_action_is_completed_by_the_next() {
    let paths = ["/etc/a", "/etc/b", "/etc/c", "/etc/d"];
    let actions = || paths.iter().map(|path| file(path, path)).collect::<Vec<_>>();
    for broken in paths {
        let host = machine();
        host.break_path(broken, std::io::ErrorKind::Interrupted);
        assert!(apply(&order(1, actions()), &host, &state()).await.failed().is_some());

        host.mend_path(broken);
        assert!(apply(&order(2, actions()), &host, &state()).await.failed().is_none());
        assert!(paths.iter().all(|path| host.text(path).as_deref() == Some(*path)));
    }
}

#[tokio::test]
async fn an_order_with_a_part_to_confirm_is_complete_only_after_that() {
    let host = machine();
    let mut order = order(3, vec![file("/etc/a", "1")]);
    order.confirm = vec![file("/etc/b", "2")];

    assert!(
        refusal(&confirm(&order, &host, &state()).await).starts_with("this order is not waiting")
    );

    assert_eq!(apply(&order, &host, &state()).await.changed(), 1);
    assert_eq!((record(&host).await.applied, host.get("/etc/b")), (None, None));

    let mut other = order.clone();
    other.generation = 4;
    assert!(
        refusal(&confirm(&other, &host, &state()).await).starts_with("this order is not waiting")
    );
    other.generation = 3;
    assert!(refusal(&confirm(&other, &host, &state()).await).contains("older than 4"));

    other.generation = 5;
    apply(&other, &host, &state()).await;
    assert_eq!(confirm(&other, &host, &state()).await.changed(), 1);
    assert_eq!(record(&host).await.applied, order.digest);

    assert!(
        refusal(&confirm(&other, &host, &state()).await).starts_with("this order is not waiting")
    );
}

#[tokio::test]
async fn one_time_actions_do_not_change_the_components_expected_state() {
    let host = machine();
    apply(&order(1, vec![file("/etc/a", "1")]), &host, &state()).await;
    let before = record(&host).await;

    let mut once = order(2, vec![file("/etc/b", "2"), file("/etc/c", "3")]);
    once.once = true;
    assert_eq!(apply(&once, &host, &state()).await.changed(), 2);
    assert_eq!(record(&host).await, before);
}

#[tokio::test]
async fn an_older_generation_is_refused_and_an_equal_one_is_not() {
    let host = machine();
    apply(&order(7, Vec::new()), &host, &state()).await;
    assert!(apply(&order(7, Vec::new()), &host, &state()).await.failed().is_none());

    let report = apply(&order(6, vec![file("/etc/a", "x")]), &host, &state()).await;
    assert_eq!(refusal(&report), "generation 6 is older than 7");
    assert!(host.get("/etc/a").is_none());
}

#[tokio::test]
async fn the_order_of_another_node_or_platform_is_refused() {
    let host = machine();
    apply(&order(1, Vec::new()), &host, &state()).await;

    let mut other = order(2, Vec::new());
    other.node = NodeName::new("n2").unwrap();
    let error = refusal(&apply(&other, &host, &state()).await);
    assert_eq!(error, "this is n1 of platform shop; the order is for n2 of platform shop");

    let mut other = order(2, Vec::new());
    other.platform = "other".to_owned();
    assert!(refusal(&apply(&other, &host, &state()).await).ends_with("of platform other"));
}

#[tokio::test]
async fn another_format_is_refused_before_anything_is_touched() {
    let host = machine();
    let mut order = order(1, Vec::new());
    order.format_version = 99;

    let error = refusal(&apply(&order, &host, &state()).await);
    assert_eq!(error, "the order has format 99; this binary supports 1");
    assert!(host.get("/var/lib/ennead").is_none());
}

#[tokio::test]
async fn a_full_disk_for_our_own_state_is_reported_like_any_other() {
    let host = machine();
    host.break_path("/var/lib/ennead/generation", std::io::ErrorKind::StorageFull);
    let error = refusal(&apply(&order(1, Vec::new()), &host, &state()).await);
    assert!(error.contains("/var/lib/ennead/generation"), "{error}");
}

#[tokio::test]
async fn a_record_never_holds_a_secret() {
    let host = machine();
    apply(&order(1, vec![file("/etc/key", "top secret")]), &host, &state()).await;
    let text = host.text("/var/lib/ennead/components/etcd.json").unwrap();
    assert!(!text.contains("top secret") && text.contains("/etc/key"), "{text}");
}

#[tokio::test]
async fn orders_of_one_component_take_turns_and_others_do_not_wait() {
    let directory = tempfile::tempdir().unwrap();
    let path = camino::Utf8PathBuf::from_path_buf(directory.path().to_path_buf()).unwrap();
    let state = StateDirectory::new(&path);

    let first = state.lock("component-etcd").await.unwrap();
    let second = state.lock("component-etcd");
    tokio::pin!(second);
    let brief = std::time::Duration::from_millis(60);
    assert!(tokio::time::timeout(brief, &mut second).await.is_err());

    let other = state.lock("component-haproxy");
    assert!(tokio::time::timeout(brief, other).await.is_ok());

    drop(first);
    assert!(second.await.is_ok());
}

#[tokio::test]
async fn a_component_leaves_with_its_files_and_units_but_not_with_those_of_others() {
    let unit = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nNeedDaemonReload=no\n";
    let host = machine().answer("systemctl", 0, "").answer("systemctl show", 0, unit);
    let service = NodeAction::Unit {
        name: "etcd.service".to_owned(),
        enabled: true,
        running: true,
        on_change: ennead_model::OnChange::Nothing,
        watches: Vec::new(),
    };

    let mut other = order(1, vec![file("/etc/shared", "1")]);
    other.component = ComponentName::new("haproxy").unwrap();
    apply(&other, &host, &state()).await;
    let actions = vec![file("/etc/shared", "1"), file("/etc/own", "2"), service];
    apply(&order(1, actions), &host, &state()).await;
    host.forget();

    let mut leave = order(2, vec![NodeAction::Removed]);
    leave.once = true;
    assert_eq!(apply(&leave, &host, &state()).await.changed(), 1);
    assert!(
        host.lines().contains(&"systemctl stop -- etcd.service".to_owned()),
        "{:?}",
        host.lines()
    );
    assert_eq!((host.get("/etc/own"), host.text("/etc/shared").as_deref()), (None, Some("1")));
    assert_eq!(state().read_record(&host, "etcd").await, Ok(None));

    assert_eq!(apply(&leave, &host, &state()).await.changed(), 0);
}
