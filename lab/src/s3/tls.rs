//! HTTPS in front of the S3 server. Requests pass unchanged, so their signatures stay valid.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio_rustls::TlsAcceptor;

use super::Settings;
use super::faults::Faults;
use super::pause::Clients;
use super::server::{S3_PORT, connect};
use crate::world::cause::Cause;
use crate::world::namespace;

const PORT: u16 = 443;
const HANDSHAKE_MAX: Duration = Duration::from_secs(30);
/// Each connection takes two of the daemon's file descriptors, which the cloud's API needs too.
const CONNECTIONS_MAX: usize = 256;

/// The open port. It stays open until the daemon ends.
#[derive(Debug)]
pub(super) struct Front(watch::Sender<Arc<ServerConfig>>);

impl Front {
    /// Listens in the namespace `internet`, and passes connections to the server in the namespace
    /// `server`.
    pub(super) async fn open(
        internet: &str,
        address: Ipv4Addr,
        server: &str,
        config: Arc<ServerConfig>,
        clients: Clients,
        faults: Arc<Faults>,
    ) -> Result<Self, Cause> {
        let listener = namespace::listen(internet, (address, PORT).into()).await?;
        let failed = |error| Cause(format!("listen on {address}:{PORT}: {error}"));
        let listener = TcpListener::from_std(listener).map_err(failed)?;

        let (sender, config) = watch::channel(config);
        tokio::spawn(accept(listener, config, server.to_owned(), clients, faults));
        Ok(Self(sender))
    }

    /// Uses another certificate for new connections.
    pub(super) fn replace(&self, config: Arc<ServerConfig>) {
        self.0.send_replace(config);
    }
}

/// Reads the certificate and its key.
pub(super) fn config(settings: &Settings) -> Result<Arc<ServerConfig>, Cause> {
    let chain = CertificateDer::pem_slice_iter(settings.certificate.as_bytes());
    let chain = chain.collect::<Result<_, _>>().map_err(|error| Cause::of(&error))?;
    let key = PrivateKeyDer::from_pem_slice(settings.private_key.as_bytes());
    let key = key.map_err(|_| Cause("its key is not in PEM".to_owned()))?;

    ServerConfig::builder_with_provider(ennead_host::tls::provider())
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
        .map(Arc::new)
        .map_err(|error| Cause::of(&error))
}

async fn accept(
    mut listener: TcpListener,
    config: watch::Receiver<Arc<ServerConfig>>,
    server: String,
    clients: Clients,
    faults: Arc<Faults>,
) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        // Unlike the listener's own method, this one retries after errors.
        let (client, _) = axum::serve::Listener::accept(&mut listener).await;
        let acceptor = TlsAcceptor::from(Arc::clone(&config.borrow()));
        let (server, counted, faults) = (server.clone(), clients.enter(), Arc::clone(&faults));
        tokio::spawn(async move {
            if let Err(error) = pass(client, &acceptor, &server, &faults).await {
                tracing::debug!(%error, "a connection to the S3 server broke");
            }
            drop((permit, counted));
        });
    }
}

async fn pass(
    client: TcpStream,
    acceptor: &TlsAcceptor,
    server: &str,
    faults: &Faults,
) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    let handshake = clock::timeout(HANDSHAKE_MAX, acceptor.accept(client)).await;
    let client = handshake.ok_or(std::io::ErrorKind::TimedOut)??;

    let server = connect(server, S3_PORT).await.map_err(std::io::Error::other)?;
    server.set_nodelay(true)?;
    faults.pass(client, server).await
}
