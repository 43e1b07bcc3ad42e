//! Moves floating IPs for load balancers that run pods and therefore do not have the cloud's token.
//!
//! Each caller is identified by its certificate, and can move only its own site's addresses, and
//! only to its own server.

use std::io;
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::extract::{ConnectInfo, Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::serve::{IncomingStream, Listener};
use axum::{Json, Router};
use ennead_host::clock::pause_for;
use ennead_model::NodeName;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use x509_parser::extensions::GeneralName;

use super::cloud::Cloud;
use super::config::{Client, Config};
use crate::etcd::TlsFiles;
use crate::problem::chain;
use crate::world::{Held, ProxyRequest, RealWorld, World};

/// The common name of this daemon's certificates. Other services on a node have different ones.
const COMMON_NAME: &str = "entry";
const HANDSHAKE_MAX: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The node at the other end of a connection.
#[derive(Debug, Clone)]
struct Caller(NodeName);

type Refusal = (StatusCode, String);

/// Serves other load balancers. Returns at once if none needs this.
pub(super) async fn serve(config: &Config) {
    let Some(address) = config.listen else { return };
    let router = Router::new()
        .route("/addresses/{id}", get(holder).post(take))
        .with_state(Arc::new(config.clone()))
        .into_make_service_with_connect_info::<Caller>();

    loop {
        match listen(address, config).await {
            Ok(listener) => {
                if let Err(error) = axum::serve(listener, router.clone()).await {
                    tracing::warn!(%error, "cannot serve other load balancers");
                }
            }
            Err(error) => tracing::warn!(error, "cannot serve other load balancers"),
        }
        pause_for(RETRY_AFTER).await;
    }
}

async fn holder(
    State(config): State<Arc<Config>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    Path(address): Path<u64>,
) -> Result<Json<Held>, Refusal> {
    handle(&RealWorld, &config, &caller.0, ProxyRequest::Show(address)).await.map(Json)
}

async fn take(
    State(config): State<Arc<Config>>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    Path(address): Path<u64>,
) -> Result<Json<Held>, Refusal> {
    handle(&RealWorld, &config, &caller.0, ProxyRequest::Take(address)).await.map(Json)
}

/// Carries out the request of another load balancer.
pub(crate) async fn handle(
    world: &dyn World,
    config: &Config,
    caller: &NodeName,
    request: ProxyRequest,
) -> Result<Held, Refusal> {
    let (ProxyRequest::Show(address) | ProxyRequest::Take(address)) = request;
    let server = permitted(config, caller, address)?.server;
    let cloud = Cloud::new(world, config).await.map_err(failed)?;

    if let ProxyRequest::Show(_) = request {
        return Ok(Held { server: cloud.holder(address).await.map_err(failed)?, moved: false });
    }
    let moved = cloud.take(address, server).await.map_err(failed)?;
    tracing::info!(node = %caller, address, moved, "assigned an address to another load balancer");
    Ok(Held { server: Some(server), moved })
}

fn permitted<'a>(
    config: &'a Config,
    caller: &NodeName,
    address: u64,
) -> Result<&'a Client, Refusal> {
    let client = config.clients.get(caller).filter(|it| it.addresses.contains(&address));
    client.ok_or_else(|| {
        tracing::warn!(node = %caller, address, "refused to move an address");
        (StatusCode::FORBIDDEN, format!("{caller} may not hold this address"))
    })
}

fn failed(why: String) -> Refusal {
    (StatusCode::BAD_GATEWAY, why)
}

/// Accepts connections with a client certificate from the platform's CA.
struct TlsListener {
    tcp: TcpListener,
    tls: TlsAcceptor,
}

async fn listen(address: SocketAddrV4, config: &Config) -> Result<TlsListener, String> {
    let tls = TlsAcceptor::from(Arc::new(server_config(&TlsFiles::read(&config.etcd)?)?));
    let tcp = TcpListener::bind(address).await.map_err(|error| format!("{address}: {error}"))?;
    Ok(TlsListener { tcp, tls })
}

fn server_config(files: &TlsFiles) -> Result<ServerConfig, String> {
    ennead_host::tls::install_provider();

    let mut roots = RootCertStore::empty();
    for ca in CertificateDer::pem_slice_iter(&files.ca) {
        let ca = ca.map_err(|error| chain(&error))?;
        roots.add(ca).map_err(|error| chain(&error))?;
    }
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), ennead_host::tls::provider())
            .build();

    let certificates = CertificateDer::pem_slice_iter(&files.cert).collect::<Result<_, _>>();
    let key = PrivateKeyDer::from_pem_slice(&files.key).map_err(|error| chain(&error))?;
    ennead_host::tls::server()
        .with_client_cert_verifier(verifier.map_err(|error| chain(&error))?)
        .with_single_cert(certificates.map_err(|error| chain(&error))?, key)
        .map_err(|error| chain(&error))
}

impl TlsListener {
    async fn accept_one(&self) -> Result<(TlsStream<TcpStream>, Caller), String> {
        let (stream, peer) = self.tcp.accept().await.map_err(|error| error.to_string())?;
        let handshake = timeout(HANDSHAKE_MAX, self.tls.accept(stream)).await;
        let stream =
            handshake.map_err(|_| format!("{peer} did not complete the TLS handshake in time"))?;
        let stream = stream.map_err(|error| format!("{peer}: {error}"))?;

        let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let caller = certificates.first().and_then(|it| node_of(it));
        let caller = caller
            .ok_or_else(|| format!("{peer} did not present a load balancer's certificate"))?;
        Ok((stream, Caller(caller)))
    }
}

/// Returns the node that this daemon's certificate names: the first of its DNS names.
fn node_of(certificate: &[u8]) -> Option<NodeName> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let mut names = certificate.subject().iter_common_name();
    if names.next()?.as_str().ok()? != COMMON_NAME {
        return None;
    }

    let names = certificate.subject_alternative_name().ok()??;
    let mut names = names.value.general_names.iter();
    names.find_map(|name| match name {
        GeneralName::DNSName(name) => NodeName::new(*name).ok(),
        _ => None,
    })
}

impl Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = Caller;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            match self.accept_one().await {
                Ok(accepted) => return accepted,
                Err(error) => {
                    tracing::warn!(error, "a connection was refused");
                    // Without free file descriptors, every attempt fails at once.
                    pause_for(Duration::from_millis(10)).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Err(io::Error::other("its own connections have no caller"))
    }
}

impl Connected<IncomingStream<'_, TlsListener>> for Caller {
    fn connect_info(stream: IncomingStream<'_, TlsListener>) -> Self {
        stream.remote_addr().clone()
    }
}

#[cfg(test)]
mod tests;
