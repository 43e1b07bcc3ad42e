//! One connection to the database through a load balancer.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ennead_host::clock::Stopwatch;
use rustls::client::WantsClientCert;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::config::SslMode;
use tokio_postgres::{AsyncMessage, Client, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::config::{Endpoint, ProbeConfig};

/// Prepares TLS, with the platform's CA as the only trusted one.
///
/// # Errors
/// The problem with the CA's file.
pub(crate) fn tls(ca_pem: &[u8]) -> Result<MakeRustlsConnect, String> {
    Ok(MakeRustlsConnect::new(trusting(ca_pem)?.with_no_client_auth()))
}

/// Like [`tls`], for a client that may have a certificate.
pub(crate) fn trusting(
    ca_pem: &[u8],
) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, String> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca_pem) {
        let certificate = certificate.map_err(|error| error.to_string())?;
        roots.add(certificate).map_err(|error| error.to_string())?;
    }
    if roots.is_empty() {
        return Err("it contains no certificate".to_owned());
    }

    let provider = ennead_host::tls::provider();
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots))
}

/// The settings that every attempt needs.
pub(super) struct Setting {
    pub(super) config: ProbeConfig,
    pub(super) clock: Stopwatch,
    tls: MakeRustlsConnect,
}

impl Setting {
    /// # Errors
    /// The problem with the CA's file.
    pub(super) fn new(
        config: ProbeConfig,
        clock: Stopwatch,
        ca_pem: &[u8],
    ) -> Result<Self, String> {
        Ok(Self { config, clock, tls: tls(ca_pem)? })
    }

    /// Returns microseconds since the probe's start.
    pub(super) fn now_us(&self) -> u64 {
        u64::try_from(self.clock.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

/// A failed attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TryError {
    /// The cause, on one line.
    pub(super) what: String,
    /// Whether the database returned an error which proves that the statement had no effect.
    pub(super) refused: bool,
}

impl TryError {
    /// Creates an error for a statement that may have had an effect.
    pub(super) fn unknown(what: impl Into<String>) -> Self {
        Self { what: what.into(), refused: false }
    }
}

impl From<tokio_postgres::Error> for TryError {
    fn from(error: tokio_postgres::Error) -> Self {
        if let Some(db_error) = error.as_db_error() {
            let code = db_error.code().code();
            return Self {
                what: format!("{} {code}: {}", db_error.severity(), db_error.message()),
                refused: db_error.severity() == "ERROR" && is_refusal(code),
            };
        }
        Self::unknown(ennead_host::with_causes(&error))
    }
}

/// Returns whether an error with this SQLSTATE proves that nothing was written. The pooler reports
/// a lost server with class 08, and a shutdown by an operator has class 57. In both cases, the row
/// may exist.
fn is_refusal(code: &str) -> bool {
    ["22", "23", "25", "28", "42", "53"].iter().any(|class| code.starts_with(class))
}

/// An open connection.
pub(super) struct Session {
    client: Client,
    driver: JoinHandle<()>,
    warned: Arc<AtomicBool>,
    /// Index of the endpoint in its list.
    pub(super) endpoint: usize,
}

impl Session {
    /// Connects and logs in within the configured timeout.
    pub(super) async fn open(
        setting: &Setting,
        index: usize,
        endpoint: &Endpoint,
    ) -> Result<Self, TryError> {
        let config = &setting.config;
        let mut login = tokio_postgres::Config::new();
        login
            .host(&config.server_name)
            .hostaddr(endpoint.address.ip())
            .port(endpoint.address.port())
            .user(&config.user)
            .password(config.password.expose())
            .dbname(&config.database)
            .ssl_mode(SslMode::Require)
            .application_name("ennead-probe");

        let limit = config.connect_timeout();
        let (client, mut connection) =
            timeout(limit, login.connect(setting.tls.clone())).await.map_err(|_| {
                TryError::unknown(format!("no connection within {} ms", limit.as_millis()))
            })??;

        let warned = Arc::new(AtomicBool::new(false));
        let warning_seen = Arc::clone(&warned);
        // Messages are passed on in order, so a warning is recorded before its answer arrives.
        let driver = tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                if let AsyncMessage::Notice(notice) = message
                    && notice.severity() == "WARNING"
                {
                    warning_seen.store(true, Ordering::Release);
                }
            }
        });

        Ok(Self { client, driver, warned, endpoint: index })
    }

    /// Runs one simple statement and returns the first column of its rows.
    ///
    /// A warning makes the result unknown: if the wait for replication is cancelled during a
    /// commit, PostgreSQL returns success, with a warning that the row may not have been
    /// replicated.
    pub(super) async fn query(&self, sql: &str) -> Result<Vec<String>, TryError> {
        self.warned.store(false, Ordering::Release);
        let messages = self.client.simple_query(sql).await?;
        if self.warned.load(Ordering::Acquire) {
            return Err(TryError::unknown("answered with a warning"));
        }

        let mut values = Vec::new();
        for message in messages {
            if let SimpleQueryMessage::Row(row) = message {
                let value = row.try_get(0).ok().flatten().unwrap_or_default();
                values.push(value.to_owned());
            }
        }
        Ok(values)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // Otherwise, a silent peer would keep the task and its socket alive for many minutes.
        self.driver.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_error_that_proves_it_counts_as_refused() {
        // Read-only transaction, duplicate key, missing table, full disk.
        assert!(["25006", "23505", "42P01", "53100"].into_iter().all(is_refusal));
        // Server lost by the pooler, shutdown by an administrator, crash, internal error, unknown
        // result of a commit.
        assert!(
            !["08P01", "08006", "57P01", "57P02", "XX000", "40003"].into_iter().any(is_refusal)
        );
    }

    #[test]
    fn a_ca_without_certificate_is_refused() {
        let login = super::super::Login {
            server_name: "db.example.internal".to_owned(),
            ca: "/etc/ennead/ca.pem".into(),
            user: "app".to_owned(),
            password: super::super::Password::new("x"),
            database: "app".to_owned(),
        };
        let config = ProbeConfig::load("r", Vec::new(), Vec::new(), login);
        assert!(Setting::new(config, Stopwatch::start(), b"nothing").is_err());
    }
}
