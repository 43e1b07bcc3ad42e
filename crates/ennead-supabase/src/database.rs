//! Sessions in Supabase's database.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use ennead_host::{clock, files};
use futures::StreamExt as _;
use reqwest::Url;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::sync::Notify;
use tokio_postgres::config::SslMode;
use tokio_postgres::{AsyncMessage, Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::task::AbortOnDropHandle;

const LOGIN_MAX: Duration = Duration::from_secs(10);
/// A server that acknowledges nothing for this long counts as having lost power.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Settings that the owner of the database could otherwise change for everyone. Values travel as
/// text between sessions, so all sessions must format them alike.
const OPTIONS: &str = "-c role=none -c DateStyle=ISO -c IntervalStyle=postgres -c TimeZone=UTC \
    -c extra_float_digits=1 -c bytea_output=hex -c standard_conforming_strings=on \
    -c row_security=on -c default_transaction_isolation=read\\ committed \
    -c client_min_messages=error -c client_connection_check_interval=2s";

/// How to log in.
#[derive(Clone)]
pub(crate) struct Login {
    config: Config,
    tls: MakeRustlsConnect,
    /// The server's host and port.
    pub(crate) server: (String, u16),
}

/// An open session. Dropping it also ends the statements that it has sent.
pub(crate) struct Session {
    client: Client,
    /// Wakes up after a `NOTIFY` to which the session listens.
    pub(crate) notified: Arc<Notify>,
    _traffic: AbortOnDropHandle<()>,
}

impl Login {
    /// Reads a URL from an environment variable. Unless it has `sslmode=disable`, the server's
    /// certificate must be from the CA in `sslrootcert`.
    pub(crate) fn from_variable(name: &str) -> anyhow::Result<Self> {
        let url = crate::required_variable(name)?;
        Self::from_url(&url).with_context(|| format!("cannot use the URL in {name}"))
    }

    pub(crate) fn from_url(url: &str) -> anyhow::Result<Self> {
        let mut url = Url::parse(url)?;
        let option = |name: &str| {
            url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
        };

        let mut roots = RootCertStore::empty();
        let is_plain = option("sslmode").as_deref() == Some("disable");
        if !is_plain {
            let path = option("sslrootcert").context("it lacks `sslrootcert`")?;
            let pem = files::read(path.as_str().into())?;
            let pem = pem.with_context(|| format!("there is no file {path}"))?;
            for certificate in CertificateDer::pem_slice_iter(&pem) {
                roots.add(certificate?)?;
            }
        }
        let tls = ennead_host::tls::client().with_root_certificates(roots).with_no_client_auth();

        url.set_query(None);
        let mut config: Config = url.as_str().parse()?;
        config.ssl_mode(if is_plain { SslMode::Disable } else { SslMode::Require });
        config.tcp_user_timeout(SILENCE_MAX).keepalives_idle(SILENCE_MAX / 2);
        config.keepalives_interval(Duration::from_secs(1));

        let host = url.host_str().context("it has no host")?.to_owned();
        let server = (host, url.port().unwrap_or(5432));
        Ok(Self { config, tls: MakeRustlsConnect::new(tls), server })
    }

    /// Opens a session. `name` appears in `pg_stat_activity`; `options` are like `-c NAME=VALUE`.
    pub(crate) async fn open(&self, name: &str, options: &str) -> anyhow::Result<Session> {
        let mut config = self.config.clone();
        config.application_name(name).options(format!("{OPTIONS} {options}"));
        let opened = clock::timeout(LOGIN_MAX, config.connect(self.tls.clone())).await;
        let (client, mut connection) = opened.context("the database does not answer")??;

        let notified = Arc::new(Notify::new());
        let notify = Arc::clone(&notified);
        let traffic = tokio::spawn(async move {
            let mut messages = futures::stream::poll_fn(|context| connection.poll_message(context));
            // After an error, the client's next statement fails.
            while let Some(Ok(message)) = messages.next().await {
                if matches!(message, AsyncMessage::Notification(_)) {
                    notify.notify_one();
                }
            }
        });

        Ok(Session { client, notified, _traffic: AbortOnDropHandle::new(traffic) })
    }
}

impl Deref for Session {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}
