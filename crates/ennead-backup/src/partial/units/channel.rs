//! The connections from the primary's node to the copy's: TLS with one key that both ends have.
//!
//! Each begins with one byte, a [`Call`].

use std::io;
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use nix::unistd::User;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::partial::Failure;
use crate::partial::order::{Channel, Offer};

/// How long a handshake may take, and the answer to a question.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(25);
/// The longest answer. A blueprint lists the objects of extensions.
const ANSWER_BYTES_MAX: u64 = 16 << 20;

/// What a connection is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Call {
    /// Asks for the [`State`].
    State = b'?',
    /// Asks whether the sessions have worked since the last such call.
    Work = b'w',
    /// Opens a session. What follows is PostgreSQL's protocol, after the startup message.
    Session = b's',
    /// Says that the copy is no longer needed.
    End = b'e',
}

impl Call {
    pub(super) fn of(byte: u8) -> Option<Self> {
        [Self::State, Self::Work, Self::Session, Self::End].into_iter().find(|it| *it as u8 == byte)
    }
}

/// How far the copy is.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum State {
    Preparing,
    Ready(Offer),
    /// The report of the copy's node says why.
    Failed,
}

type Identity = (Arc<RootCertStore>, Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// Returns whom an end trusts, and its own certificate and key.
fn identity(channel: &Channel) -> Result<Identity, Failure> {
    ennead_host::tls::install_provider();

    let certificate = CertificateDer::from_pem_slice(channel.certificate.as_bytes())?;
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone())?;
    let key = PrivateKeyDer::from_pem_slice(channel.key.expose().as_bytes())?;
    Ok((Arc::new(roots), vec![certificate], key))
}

/// Returns the TLS of the copy's end.
pub(super) fn acceptor(channel: &Channel) -> Result<TlsAcceptor, Failure> {
    let (roots, certificates, key) = identity(channel)?;
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots, ennead_host::tls::provider()).build()?;
    let config = ennead_host::tls::server().with_client_cert_verifier(verifier);
    Ok(TlsAcceptor::from(Arc::new(config.with_single_cert(certificates, key)?)))
}

/// The primary's end.
#[derive(Clone)]
pub(super) struct Caller {
    address: SocketAddrV4,
    tls: TlsConnector,
}

impl Caller {
    pub(super) fn new(channel: &Channel) -> Result<Self, Failure> {
        let (roots, certificates, key) = identity(channel)?;
        let config = ennead_host::tls::client().with_root_certificates(roots);
        let config = config.with_client_auth_cert(certificates, key)?;
        Ok(Self { address: channel.address, tls: TlsConnector::from(Arc::new(config)) })
    }

    pub(super) async fn call(&self, call: Call) -> io::Result<TlsStream<TcpStream>> {
        let connect = async {
            let tcp = TcpStream::connect(self.address).await?;
            tcp.set_nodelay(true)?;
            let name = ServerName::try_from(Channel::NAME).map_err(io::Error::other)?;

            let mut stream = self.tls.connect(name, tcp).await?;
            stream.write_u8(call as u8).await?;
            stream.flush().await.map(|()| stream)
        };
        timeout(ANSWER_MAX, connect).await?
    }

    /// Makes a call that is answered with JSON. An error quotes nothing of the answer.
    pub(super) async fn ask<A: DeserializeOwned>(&self, call: Call) -> io::Result<A> {
        let (mut stream, mut answer) = (self.call(call).await?.take(ANSWER_BYTES_MAX), Vec::new());
        timeout(ANSWER_MAX, stream.read_to_end(&mut answer)).await??;
        serde_json::from_slice(&answer).map_err(|_| io::Error::other("its answer is not valid"))
    }
}

/// Fails unless the other end of a socket belongs to an account.
pub(super) fn require_peer(socket: &UnixStream, account: &str) -> io::Result<()> {
    let peer = socket.peer_cred()?.uid();
    if User::from_name(account)?.is_some_and(|user| user.uid.as_raw() == peer) {
        return Ok(());
    }
    Err(io::Error::other(format!("the other end of a socket is not {account}")))
}

/// Passes bytes both ways until one side closes. Adds those from `server` to `count`.
pub(super) async fn pass(
    client: impl AsyncRead + AsyncWrite,
    server: impl AsyncRead + AsyncWrite,
    count: &AtomicU64,
) -> io::Result<()> {
    let ((from_client, to_client), (from_server, to_server)) = (split(client), split(server));
    let uncounted = AtomicU64::new(0);
    tokio::select! {
        ended = pump(from_client, to_server, &uncounted) => ended,
        ended = pump(from_server, to_client, count) => ended,
    }
}

async fn pump(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    count: &AtomicU64,
) -> io::Result<()> {
    let mut buffer = vec![0; 1 << 16];
    while let length @ 1.. = from.read(&mut buffer).await? {
        to.write_all(&buffer[..length]).await?;
        to.flush().await?;
        count.fetch_add(length as u64, Ordering::Relaxed);
    }
    to.shutdown().await
}
