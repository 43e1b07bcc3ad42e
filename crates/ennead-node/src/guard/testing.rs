//! Shared setup of the guard's tests.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use camino::Utf8Path;
use ennead_guard::ServerId;
use ennead_guard::config::{CONFIG_VERSION, Cloud, Config, Database, Etcd};
use ennead_guard::timing::Timing;
use ennead_model::{NodeName, SiteName};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;
use tokio::task::JoinHandle;

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

/// A configuration for node `own` on `127.0.0.1`, with these nodes, server ids and guards.
pub(crate) fn config(
    databases: &[(&str, u64)],
    guards: &[&str],
    echo_port: u16,
    rest_port: u16,
) -> Config {
    let site = || SiteName::new("east").unwrap();
    let database = |(node, server): &(&str, u64)| {
        let database =
            Database { server: ServerId(*server), site: site(), address: Ipv4Addr::LOCALHOST };
        (name(node), database)
    };

    Config {
        format_version: CONFIG_VERSION,
        node: name("own"),
        scope: "s".to_owned(),
        echo_port,
        rest_port,
        address: Ipv4Addr::LOCALHOST,
        databases: databases.iter().map(database).collect(),
        observers: guards.iter().chain(&["own"]).map(|node| (name(node), site())).collect(),
        balancers: std::collections::BTreeSet::new(),
        addresses: BTreeMap::new(),
        other_addresses: BTreeMap::new(),
        balancer_socket: None,
        workers: BTreeMap::new(),
        refuses: false,
        leaders: guards.iter().chain(&["own"]).map(|node| name(node)).collect(),
        etcd_candidates: Vec::new(),
        etcd: Etcd {
            endpoints: vec!["https://127.0.0.1:2379".to_owned()],
            ca: "/nonexistent/ca".into(),
            cert: "/nonexistent/cert".into(),
            key: "/nonexistent/key".into(),
            lease_s: 3,
        },
        cloud: Cloud {
            endpoint: "http://127.0.0.1:1/v1".to_owned(),
            token: "/nonexistent/token".into(),
        },
        timing: Timing::default(),
    }
}

/// Returns a port on the loopback interface without a listener. It lies below the ports that the
/// kernel hands out, so nothing takes it before the test does.
pub(crate) fn closed_port() -> u16 {
    use std::sync::atomic::{AtomicU16, Ordering};
    static NEXT: AtomicU16 = AtomicU16::new(21_000);
    let mut ports = std::iter::repeat_with(|| NEXT.fetch_add(1, Ordering::Relaxed));
    ports.find(|port| std::net::TcpListener::bind(("127.0.0.1", *port)).is_ok()).unwrap()
}

/// A scripted HAProxy runtime socket: it reports its state, and gives the same answer to all other
/// commands.
pub(crate) struct Balancer {
    received: Arc<Mutex<Vec<String>>>,
    task: JoinHandle<()>,
}

impl Drop for Balancer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Balancer {
    /// Starts to listen.
    pub(crate) fn start(path: &Utf8Path, state: &'static str, answer: &'static str) -> Self {
        let listener = UnixListener::bind(path).unwrap();
        let received = Arc::new(Mutex::new(Vec::new()));
        let commands = Arc::clone(&received);

        let task = tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let mut stream = tokio::io::BufReader::new(stream);
                let mut line = String::new();
                stream.read_line(&mut line).await.unwrap();
                commands.lock().unwrap().push(line.trim().to_owned());
                let reply = if line == "show servers state\n" { state } else { answer };
                stream.get_mut().write_all(reply.as_bytes()).await.unwrap();
            }
        });
        Self { received, task }
    }

    /// Returns the commands that it has received.
    pub(crate) fn received(&self) -> Vec<String> {
        self.received.lock().unwrap().clone()
    }
}
