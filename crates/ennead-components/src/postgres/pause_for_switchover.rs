//! Makes the workers' poolers hold new transactions during a planned stop of the primary. A pooler
//! goes on when its connection closes, so also if this process dies.

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::{Host, with_causes};
use futures::future::join_all;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::apply::failure;
use super::client::query;
use super::plan::{CONFIG_PATH, PATRONI};
use crate::component::ComponentError;
use crate::leaf::CA_PATH;
use crate::pooling::{HOLD_PORT, USER};

/// How long connecting may take, and then the handshake.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// How long open transactions may take to end.
const OPEN_MAX: Duration = Duration::from_millis(3500);

/// The poolers that hold their clients. They go on when this is dropped, or after 20 seconds.
#[derive(Debug, Default)]
pub struct HeldClients {
    connections: Vec<TlsStream<TcpStream>>,
}

/// Runs `work` while the clients wait.
pub(super) async fn holding_clients<T>(
    host: &dyn Host,
    work: impl Future<Output = T>,
) -> Result<T, ComponentError> {
    // Shortens the checkpoint of the shutdown, for which clients wait. It may fail.
    host.run(&query("CHECKPOINT")).await?;

    let _held = hold_clients(host).await?;
    Ok(work.await)
}

/// Makes the clients of all workers wait. A pooler that does not answer in time is not waited for.
///
/// # Errors
/// If Patroni's settings or certificate cannot be read, as on a node without a database.
pub async fn hold_clients(host: &dyn Host) -> Result<HeldClients, ComponentError> {
    let config = host.read(CONFIG_PATH.into()).await?.unwrap_or_default();
    let workers = workers(&String::from_utf8_lossy(&config));
    let tls = connector().map_err(|error| {
        let why = with_causes(&*error);
        failure(format!("cannot use Patroni's certificate: {why}; run `ennead up`"))
    })?;

    let mut held = HeldClients::default();
    let answers = join_all(workers.iter().map(|worker| hold(&tls, *worker))).await;
    for (worker, answer) in workers.iter().zip(answers) {
        match answer {
            Ok(connection) => held.connections.push(connection),
            Err(error) => {
                tracing::warn!("the pooler on {worker} does not hold its clients: {error}");
            }
        }
    }
    Ok(held)
}

/// Returns the addresses from which Patroni's settings let a pooler log in.
fn workers(config: &str) -> Vec<IpAddr> {
    let role = format!(" {USER} ");
    let address = |line: &str| line.split_once(&role)?.1.strip_suffix("/32 cert")?.parse().ok();
    config.lines().filter_map(address).collect()
}

fn connector() -> Result<TlsConnector, Box<dyn Error + Send + Sync>> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(CA_PATH)? {
        roots.add(certificate?)?;
    }

    let chain = CertificateDer::pem_file_iter(PATRONI.cert_path())?.collect::<Result<_, _>>()?;
    let key = PrivateKeyDer::from_pem_file(PATRONI.key_path())?;
    let config = ennead_host::tls::client().with_root_certificates(roots);
    Ok(Arc::new(config.with_client_auth_cert(chain, key)?).into())
}

async fn hold(tls: &TlsConnector, worker: IpAddr) -> io::Result<TlsStream<TcpStream>> {
    let deadline = Instant::now() + OPEN_MAX;
    let tcp = timeout(CONNECT_MAX, TcpStream::connect((worker, HOLD_PORT))).await??;
    let mut connection = timeout(CONNECT_MAX, tls.connect(worker.into(), tcp)).await??;

    // It answers when all open transactions have ended, but holds new ones before that.
    if let Ok(answer) = timeout_at(deadline, connection.read_u8()).await {
        answer?;
    }
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workers_are_found_in_the_settings() {
        let config = include_str!("templates/config.yml").replace("{{ worker }}", "10.0.0.7");
        let config = config.replace("{{ crate::pooling::USER }}", USER);
        assert_eq!(workers(&config), [IpAddr::from([10, 0, 0, 7])]);
    }
}
