//! Probes: check whether a node answers at all.
//!
//! A probe requests an echo from the node's guard. If the last echo was missed, or no guard runs
//! there, it also connects to Patroni's REST API. Any HTTP status counts, and so does a refused
//! connection, because only a running kernel can refuse one. A connection that opens and then stays
//! silent does not count, because a frozen node's kernel still accepts connections.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use ennead_guard::config::Config;
use ennead_guard::detect::Reach;
use ennead_model::NodeName;
use tokio::time::timeout;

use super::echo::Asker;

/// How long Patroni may take to report its role.
const ROLE_MAX: Duration = Duration::from_secs(2);

/// The single questions to a node: real ones, or those of a simulation.
#[async_trait]
pub(crate) trait Probes: std::fmt::Debug + Send + Sync {
    /// Returns whether its guard sends an echo. The caller must set a timeout.
    async fn echo(&self, node: Ipv4Addr) -> bool;

    /// Returns whether Patroni or the kernel answers. The caller must set a timeout.
    async fn ask_patroni(&self, node: Ipv4Addr) -> bool;

    /// Returns whether Patroni says in time that PostgreSQL takes writes.
    async fn takes_writes(&self, node: Ipv4Addr) -> bool;
}

/// All nodes that are probed.
#[derive(Debug)]
pub(crate) struct Prober {
    probes: Box<dyn Probes>,
    wait: Duration,
    targets: BTreeMap<NodeName, Target>,
}

#[derive(Debug)]
struct Target {
    address: Ipv4Addr,
    runs_guard: bool,
    missed: AtomicBool,
}

impl Prober {
    /// Prepares the probes; nothing is sent yet.
    pub(crate) fn new(config: &Config, probes: Box<dyn Probes>) -> Self {
        let target = |(node, database): (&NodeName, &ennead_guard::config::Database)| {
            let target = Target {
                address: database.address,
                runs_guard: config.observers.contains_key(node),
                missed: AtomicBool::new(false),
            };
            (node.clone(), target)
        };
        let targets = config.databases.iter().map(target).collect();
        Self { probes, wait: Duration::from_millis(config.timing.probe_every_ms), targets }
    }

    /// Probes a node; takes at most `probe_every_ms`.
    pub(crate) async fn probe(&self, node: &NodeName) -> Reach {
        let Some(target) = self.targets.get(node) else { return Reach::Silent };
        let echo = async {
            let heard = target.runs_guard && self.echo(target).await;
            target.missed.store(!heard, Ordering::Relaxed);
            heard
        };
        let doubted = !target.runs_guard || target.missed.load(Ordering::Relaxed);
        let rest = async { doubted && self.rest(target).await };
        let (echo, rest) = (std::pin::pin!(echo), std::pin::pin!(rest));

        // One answer is enough to know that the node is alive.
        let heard = match futures::future::select(echo, rest).await {
            futures::future::Either::Left((true, _)) => true,
            futures::future::Either::Right((true, echo)) => {
                // Waits for the echo anyway, because the next probe must know whether it arrived.
                echo.await;
                true
            }
            futures::future::Either::Left((false, rest)) => rest.await,
            futures::future::Either::Right((false, echo)) => echo.await,
        };
        if heard { Reach::Reached } else { Reach::Silent }
    }

    /// Returns whether the node's PostgreSQL takes writes. Patroni has the lock before that, while
    /// PostgreSQL is still in recovery.
    pub(crate) async fn takes_writes(&self, node: &NodeName) -> bool {
        let Some(target) = self.targets.get(node) else { return false };
        self.probes.takes_writes(target.address).await
    }

    async fn echo(&self, target: &Target) -> bool {
        timeout(self.wait, self.probes.echo(target.address)).await == Ok(true)
    }

    async fn rest(&self, target: &Target) -> bool {
        timeout(self.wait, self.probes.ask_patroni(target.address)).await == Ok(true)
    }
}

/// Probes over the real network.
#[derive(Debug)]
pub(crate) struct RealProbes {
    asker: Asker,
    http: reqwest::Client,
    rest_port: u16,
}

impl RealProbes {
    /// # Errors
    /// The problem with TLS on this machine.
    pub(crate) fn new(config: &Config) -> Result<Self, reqwest::Error> {
        ennead_host::tls::install_provider();

        let wait = Duration::from_millis(config.timing.probe_every_ms);
        let http = reqwest::Client::builder()
            // Any answer counts, and no secrets are sent, so the certificate does not matter.
            .tls_danger_accept_invalid_certs(true)
            .no_proxy()
            .http1_only()
            .redirect(reqwest::redirect::Policy::none())
            .local_address(std::net::IpAddr::V4(config.address))
            .timeout(wait)
            .build()?;

        let asker = Asker::new(config.address, config.echo_port);
        Ok(Self { asker, http, rest_port: config.rest_port })
    }

    fn get(&self, node: Ipv4Addr, path: &str) -> reqwest::RequestBuilder {
        self.http.get(format!("https://{node}:{}{path}", self.rest_port))
    }
}

#[async_trait]
impl Probes for RealProbes {
    async fn echo(&self, node: Ipv4Addr) -> bool {
        self.asker.ask(node).await.is_ok()
    }

    async fn ask_patroni(&self, node: Ipv4Addr) -> bool {
        match self.get(node, "/liveness").send().await {
            Ok(_) => true,
            Err(error) => is_living_kernel(&error),
        }
    }

    async fn takes_writes(&self, node: Ipv4Addr) -> bool {
        // Longer than a probe: a new connection to another site takes several round trips.
        let request = self.get(node, "/primary").timeout(ROLE_MAX);
        let Ok(answer) = request.send().await else { return false };

        let has_lock = answer.status().is_success();
        let body = answer.bytes().await.unwrap_or_default();
        let state: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        has_lock && state["role"] == "primary"
    }
}

/// Returns whether an error proves that the node's kernel or a daemon answered: a refused or reset
/// connection, or a failed TLS handshake.
fn is_living_kernel(error: &reqwest::Error) -> bool {
    let mut cause: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if error.is::<rustls::Error>() {
            return true;
        }

        let io = error.downcast_ref::<std::io::Error>();
        if io.is_some_and(|io| {
            matches!(io.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset)
        }) {
            return true;
        }

        // `source` of an I/O error skips the error that it wraps, and returns the source of that
        // error.
        let wrapped = io.and_then(std::io::Error::get_ref);
        cause = wrapped.map(|inner| inner as &(dyn Error + 'static)).or_else(|| error.source());
    }
    false
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, UdpSocket};

    use super::super::testing;
    use super::*;

    const NODE: &str = "n1";

    fn prober(echo_port: u16, rest_port: u16, guards: &[&str]) -> Prober {
        let config = testing::config(&[(NODE, 1)], guards, echo_port, rest_port);
        Prober::new(&config, Box::new(RealProbes::new(&config).unwrap()))
    }

    async fn probe(prober: &Prober) -> Reach {
        prober.probe(&NodeName::new(NODE).unwrap()).await
    }

    #[tokio::test]
    async fn an_echo_is_enough() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let port = socket.local_addr().unwrap().port();
        let task =
            tokio::spawn(async move { super::super::echo::answer(&socket, |_, _| ()).await });
        assert_eq!(probe(&prober(port, testing::closed_port(), &[NODE])).await, Reach::Reached);
        task.abort();
    }

    #[tokio::test]
    async fn a_refused_connection_is_an_answer_once_an_echo_was_missed() {
        let silent = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let port = silent.local_addr().unwrap().port();
        let prober = prober(port, testing::closed_port(), &[NODE]);
        assert_eq!(
            probe(&prober).await,
            Reach::Silent,
            "the REST API is tried only after a missed echo"
        );
        assert_eq!(probe(&prober).await, Reach::Reached);
    }

    #[tokio::test]
    async fn without_a_guard_the_connection_is_tried_at_once() {
        assert_eq!(probe(&prober(1, testing::closed_port(), &[])).await, Reach::Reached);
    }

    #[tokio::test]
    async fn a_frozen_node_opens_connections_and_is_silent() {
        // The kernel accepts connections for a listener that no process serves.
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let prober = prober(1, port, &[]);
        for _ in 0..2 {
            assert_eq!(probe(&prober).await, Reach::Silent);
        }
        drop(listener);
    }

    #[tokio::test]
    async fn an_answer_without_tls_counts() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let task = tokio::spawn(async move {
            // Closing a connection with unread data would reset it, perhaps before it is read.
            let mut open = Vec::new();
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\n").await.unwrap();
                open.push(stream);
            }
        });
        assert_eq!(probe(&prober(1, port, &[])).await, Reach::Reached);
        task.abort();
    }
}
