//! Tests [`NodePool`] over real SSH: with an sshd on loopback, and a script in place of the ennead
//! binary.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]
#![expect(clippy::disallowed_methods, reason = "the test starts its own sshd")]

#[path = "../../ennead-host/tests/sshd/mod.rs"]
mod sshd;

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_executor::nodes::{Directories, NodeAccess, NodeError, NodePool, Reached};
use ennead_host::clock::Stopwatch;
use ennead_host::files;
use ennead_model::{ComponentName, Condition, Known, NodeAction, NodeName, NodeOrder};
use sshd::{Sshd, keygen};

/// Answers like the real binary, and reports each request on standard error.
const PROGRAM: &str = r#"#!/bin/sh
question=$(cat)
echo "asked $2" >&2
case "$2" in
observe) echo '{"generation":4,"ennead":"0.1.0 x","os":"Debian","memory_bytes":1,
  "disk_free_bytes":2,"components":{}}' ;;
test) case "$question" in *tcp*) echo '{"holds":true,"seen":"open"}' ;; *) echo nonsense ;; esac ;;
apply) case "$question" in
  *'"generation":9'*) exit 3 ;;
  *'"generation":7'*) rm -f "$(dirname "$0")/../../id.pub" ; echo '{"format_version":1,"node":"n1","component":"etcd","generation":5,"actions":[]}' ;;
  *) echo '{"format_version":1,"node":"n1","component":"etcd","generation":5,"actions":[]}' ;;
  esac ;;
confirm) echo "{\"format_version\":1,\"node\":\"n1\",\"component\":\"etcd\",\"generation\":5,
  \"actions\":[{\"action\":\"${SSH_CONNECTION% * *}\",\"outcome\":{\"outcome\":\"changed\"},\"took_ms\":0}]}" ;;
esac
"#;

/// Returns a node that is not running yet.
fn prepared() -> Sshd {
    // ennead logs in to nodes as root, and only root's sshd can allow that.
    let id = std::process::Command::new("id").arg("-u").output().unwrap();
    assert!(id.stdout == b"0\n", "NOT RUN: this needs root");

    let node = Sshd::prepare();
    files::write(&node.path.join("program"), PROGRAM).unwrap();
    node
}

fn running() -> Sshd {
    let mut node = prepared();
    node.serve();
    node
}

impl Sshd {
    fn access(&self) -> NodeAccess {
        NodeAccess {
            node: name("n1"),
            public_ip: Ipv4Addr::LOCALHOST,
            port: self.port,
            host_public_key: self.text("host.pub").trim().to_owned(),
        }
    }

    fn pool(&self) -> NodePool {
        let directories =
            Directories { versions: self.path.join("opt/bin"), link: self.path.join("usr/ennead") };
        let pool = NodePool::new(self.key("id"), &self.path.join("program"));
        let pool = pool.with_directories(directories, &self.control());
        pool.put(self.access());
        pool
    }
}

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn order(generation: u64) -> NodeOrder {
    let mut order = NodeOrder::new("crm", name("n1"), ComponentName::new("etcd").unwrap());
    order.generation = generation;
    order
}

const SOON: Duration = Duration::from_mins(1);

#[tokio::test]
async fn a_node_gets_the_program_once_and_then_answers() {
    let node = running();
    let pool = node.pool();

    let unknown = pool.observe(&name("n1")).await;
    let why = unknown.why_unknown().unwrap();
    assert!(why.contains("the ennead binary is not on it yet"), "{why}");

    assert_eq!(pool.reach(&name("n1"), SOON).await.unwrap(), Reached::Pushed);
    assert_eq!(pool.reach(&name("n1"), SOON).await.unwrap(), Reached::Unchanged);
    let versions = files::list(&node.path.join("opt/bin")).unwrap();
    assert!(versions.len() == 1 && versions[0].len() == "ennead-".len() + 16, "{versions:?}");
    assert_eq!(node.text("usr/ennead"), PROGRAM);

    let observed = pool.observe(&name("n1")).await;
    assert!(matches!(&observed, Known::Known(facts) if facts.generation == 4), "{observed:?}");
    let report = pool.converge(&order(5), SOON).await.unwrap();
    assert_eq!((report.generation, report.actions.len()), (5, 0));

    pool.close().await;
    assert!(files::list(&node.control()).unwrap().is_empty());
}

#[tokio::test]
async fn an_order_installs_the_program_and_a_newer_version_replaces_the_link() {
    let node = running();
    assert!(node.pool().converge(&order(5), SOON).await.is_ok());

    files::write(&node.path.join("program"), format!("{PROGRAM}# newer\n")).unwrap();
    let newer = node.pool();
    let observed = newer.observe(&name("n1")).await;
    assert!(observed.known().is_some_and(|it| it.has_other_binary), "{observed:?}");
    assert_eq!(files::list(&node.path.join("opt/bin")).unwrap().len(), 1);

    assert_eq!(newer.reach(&name("n1"), SOON).await.unwrap(), Reached::Pushed);
    assert_eq!(files::list(&node.path.join("opt/bin")).unwrap().len(), 2);
    assert!(node.text("usr/ennead").ends_with("# newer\n"));
}

#[tokio::test]
async fn a_failed_program_and_an_invalid_answer_are_reported_with_standard_error() {
    let node = running();
    let pool = node.pool();
    pool.reach(&name("n1"), SOON).await.unwrap();

    let error = pool.converge(&order(9), SOON).await.unwrap_err();
    assert_eq!(error.to_string(), "n1: `ennead node apply` ended with status 3: asked apply");

    let open = Condition::Tcp { address: "127.0.0.1:1".to_owned() };
    assert_eq!(pool.test(&name("n1"), &open).await.unwrap().seen, "open");

    let exists = Condition::PathExists { path: "/x".into() };
    let error = pool.test(&name("n1"), &exists).await.unwrap_err().to_string();
    assert!(error.starts_with("n1: `ennead node test` returned an invalid answer"), "{error}");
    assert!(error.ends_with("asked test"), "{error}");
}

#[tokio::test]
async fn a_node_that_boots_is_reached_as_soon_as_it_answers() {
    let mut node = prepared();
    let pool = node.pool();
    let name = name("n1");

    let reach = pool.reach(&name, SOON);
    tokio::pin!(reach);
    let early = tokio::time::timeout(Duration::from_millis(300), &mut reach).await;
    assert!(early.is_err(), "it is not running yet");

    node.serve();
    assert_eq!(reach.await.unwrap(), Reached::Pushed);
}

fn to_confirm(generation: u64) -> NodeOrder {
    NodeOrder { confirm: vec![NodeAction::Absent { path: "/x".into() }], ..order(generation) }
}

#[tokio::test]
async fn each_order_is_confirmed_over_a_new_connection() {
    let node = running();
    let pool = node.pool();
    let connection = async || {
        let report = pool.converge(&to_confirm(5), SOON).await.unwrap();
        assert_eq!(report.actions.len(), 1);
        report.actions[0].action.clone()
    };

    let (first, second) = (connection().await, connection().await);
    assert!(first.starts_with("127.0.0.1 ") && first != second, "{first} {second}");

    let command = ennead_host::Command::new("sh").args(["-c", "echo ${SSH_CONNECTION% * *}"]);
    let old = pool.run(&name("n1"), &command).await.unwrap().stdout_text();
    assert!(![first, second].contains(&old.trim().to_owned()), "{old}");
    assert!(files::list(&node.path.join("ctl/new/etcd")).unwrap().is_empty());
}

#[tokio::test]
async fn a_node_that_refuses_new_connections_is_reported() {
    let node = running();
    let pool = node.pool().with_reconnect(Duration::from_millis(500));
    // On a busy machine, the first connection takes longer than that.
    pool.answers(&name("n1"), SOON).await.unwrap();
    let error = pool.converge(&to_confirm(7), SOON).await.unwrap_err();
    assert!(matches!(error, NodeError::ShutOut { .. }), "{error}");
    assert!(error.to_string().contains("SSH refused after applying etcd"), "{error}");
    assert!(error.hint().contains("may use SSH"), "{}", error.hint());
}

#[tokio::test]
async fn silence_and_a_changed_host_key_are_different_errors() {
    let node = prepared();
    let error = node.pool().reach(&name("n1"), Duration::from_millis(200)).await.unwrap_err();
    assert!(error.may_pass(), "{error}");
    assert!(error.to_string().contains("Connection refused"), "{error}");

    let pool = node.pool();
    assert!(pool.observe(&name("n1")).await.why_unknown().unwrap().contains("Connection refused"));

    let error = pool.reach(&name("n2"), SOON).await.unwrap_err();
    assert_eq!(error.to_string(), "n2: it has no server, or no address yet");

    let node = running();
    keygen(&node.path.join("other"));
    let pool = node.pool();
    let host_public_key = node.text("other.pub").trim().to_owned();
    pool.put(NodeAccess { host_public_key, ..node.access() });

    let watch = Stopwatch::start();
    let error = pool.reach(&name("n1"), SOON).await.unwrap_err();
    assert!(matches!(error, NodeError::HostKey { .. }), "{error}");
    assert!(!error.may_pass() && watch.elapsed() < SOON / 2);
}
