//! Carries one request to one member of etcd.

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use camino::Utf8Path;
use ennead_guard::LeaseId;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_host::files;
use reqwest::RequestBuilder;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::client::{EtcdError, NOT_FOUND};
use super::wire::{Keys, LeaseAnswer, MemberStatus, Refusal, Streamed, Txn, TxnAnswer};
use crate::problem::chain;

/// A watch starts again after this time, in case it has ended unnoticed.
const WATCH_MAX: Duration = Duration::from_mins(5);

/// How long a connection waits for a response that nobody needs. etcd itself gives up after 7 s.
const LATE_RESPONSE_MAX: Duration = Duration::from_secs(10);

/// gRPC's codes for refusals before anything is done: invalid argument, not found, permission
/// denied, resource exhausted, failed precondition, out of range, unauthenticated. After all other
/// errors, such as timeouts, the outcome is unknown. Source: etcd 3.5,
/// `api/v3rpc/rpctypes/error.go`.
const NO_EFFECT: [i32; 7] = [3, NOT_FOUND, 7, 8, 9, 11, 16];

/// The members of etcd: real ones, or those of a simulation. Each method sends one request to the
/// member at `endpoint`, and has a time limit.
#[async_trait]
pub(crate) trait Gateway: Debug + Send + Sync {
    async fn txn(&self, endpoint: &str, txn: &Txn) -> Result<TxnAnswer, EtcdError>;
    async fn grant(&self, endpoint: &str, ttl_s: u64) -> Result<LeaseAnswer, EtcdError>;
    async fn renew(&self, endpoint: &str, lease: LeaseId) -> Result<LeaseAnswer, EtcdError>;
    async fn revoke(&self, endpoint: &str, lease: LeaseId) -> Result<(), EtcdError>;
    async fn status(&self, endpoint: &str) -> Result<MemberStatus, EtcdError>;
    async fn hand_over(&self, endpoint: &str, member_id: &str) -> Result<(), EtcdError>;
    /// Notifies when the watch starts, and whenever the keys change. Returns when it has ended.
    async fn watch(&self, endpoint: &str, keys: &Keys, changed: &Notify);
}

/// Certificates as PEM texts.
#[derive(Clone)]
pub(crate) struct TlsFiles {
    /// The certificate of the platform's CA, the only one that is trusted.
    pub(crate) ca: Vec<u8>,
    /// The client's certificate.
    pub(crate) cert: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

impl TlsFiles {
    /// Reads the certificate with which a daemon logs in to etcd.
    ///
    /// # Errors
    /// The file that is missing or cannot be read.
    pub(crate) fn read(config: &EtcdConfig) -> Result<Self, String> {
        let read = |path: &Utf8Path| match files::read(path) {
            Ok(Some(bytes)) => Ok(bytes),
            Ok(None) => Err(format!("{path} does not exist: run `ennead up`, which writes it")),
            Err(error) => Err(chain(&error)),
        };
        Ok(Self { ca: read(&config.ca)?, cert: read(&config.cert)?, key: read(&config.key)? })
    }

    /// Returns an HTTP client for requests to the platform's own services.
    ///
    /// # Errors
    /// The problem with the certificates.
    pub(crate) fn http(&self, deadline: Duration) -> Result<reqwest::Client, String> {
        ennead_host::tls::install_provider();

        let describe = |error: reqwest::Error| chain(&error);
        let ca = reqwest::Certificate::from_pem_bundle(&self.ca).map_err(describe)?;
        let pem = [self.cert.as_slice(), self.key.as_slice()].join(&b'\n');
        let identity = reqwest::Identity::from_pem(&pem).map_err(describe)?;

        reqwest::Client::builder()
            .tls_certs_only(ca)
            .identity(identity)
            .no_proxy()
            // With HTTP/1, concurrent requests use separate connections: one that hangs does not
            // delay the others, and is closed when its request times out.
            .http1_only()
            .redirect(reqwest::redirect::Policy::none())
            .retry(reqwest::retry::never())
            .connect_timeout(deadline / 3)
            .timeout(deadline)
            .build()
            .map_err(describe)
    }
}

/// etcd's JSON gateway.
#[derive(Debug)]
pub(super) struct Https {
    pub(super) client: reqwest::Client,
    pub(super) deadline: Duration,
}

impl Https {
    /// Sends a request that changes something. It is cancelled at the deadline.
    async fn post(&self, endpoint: &str, path: &str, body: &Value) -> Result<String, EtcdError> {
        self.send(endpoint, self.client.post(format!("{endpoint}{path}")).json(body)).await
    }

    /// Sends a request that is harmless even if it takes effect long after the deadline.
    async fn ask(&self, endpoint: &str, path: &str, body: &Value) -> Result<String, EtcdError> {
        let request = self.client.post(format!("{endpoint}{path}")).json(body);
        self.send(endpoint, request.timeout(LATE_RESPONSE_MAX)).await
    }

    async fn send(&self, endpoint: &str, request: RequestBuilder) -> Result<String, EtcdError> {
        // A request that is no longer needed continues until its own timeout. Cancelling it would
        // close the connection, and a busy etcd would have to do a TLS handshake for the next one.
        let task = tokio::spawn(exchange(endpoint.to_owned(), request));
        match timeout(self.deadline, task).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => Err(EtcdError::Unknown(format!("{endpoint}: {error}"))),
            Err(_) => Err(EtcdError::Unknown(format!("{endpoint}: timed out"))),
        }
    }
}

#[async_trait]
impl Gateway for Https {
    async fn txn(&self, endpoint: &str, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        let (path, body) = ("/v3/kv/txn", txn.json());
        if txn.reads_only() {
            return parse(&self.ask(endpoint, path, &body).await?);
        }
        parse(&self.post(endpoint, path, &body).await?)
    }

    async fn grant(&self, endpoint: &str, ttl_s: u64) -> Result<LeaseAnswer, EtcdError> {
        let body = json!({ "TTL": ttl_s.to_string() });
        parse(&self.post(endpoint, "/v3/lease/grant", &body).await?)
    }

    async fn renew(&self, endpoint: &str, lease: LeaseId) -> Result<LeaseAnswer, EtcdError> {
        let body = json!({ "ID": lease.0.to_string() });
        let text = self.ask(endpoint, "/v3/lease/keepalive", &body).await?;
        // The answer is a stream with one message, on one line.
        let answer: Streamed<LeaseAnswer> = parse(text.lines().next().unwrap_or_default())?;
        Ok(answer.result)
    }

    async fn revoke(&self, endpoint: &str, lease: LeaseId) -> Result<(), EtcdError> {
        let body = json!({ "ID": lease.0.to_string() });
        self.post(endpoint, "/v3/lease/revoke", &body).await.map(drop)
    }

    async fn status(&self, endpoint: &str) -> Result<MemberStatus, EtcdError> {
        parse(&self.ask(endpoint, "/v3/maintenance/status", &json!({})).await?)
    }

    async fn hand_over(&self, endpoint: &str, member_id: &str) -> Result<(), EtcdError> {
        let body = json!({ "targetID": member_id });
        self.post(endpoint, "/v3/maintenance/transfer-leadership", &body).await.map(drop)
    }

    async fn watch(&self, endpoint: &str, keys: &Keys, changed: &Notify) {
        let body = json!({ "create_request": keys.fields() });
        let request = self.client.post(format!("{endpoint}/v3/watch")).json(&body);
        if let Ok(mut stream) = request.timeout(WATCH_MAX).send().await {
            while let Ok(Some(_)) = stream.chunk().await {
                changed.notify_one();
            }
        }
    }
}

async fn exchange(endpoint: String, request: RequestBuilder) -> Result<String, EtcdError> {
    let classify = |error: reqwest::Error| {
        let not_sent = error.is_connect();
        let why = format!("{endpoint}: {}", chain(&error.without_url()));
        if not_sent { EtcdError::NotSent(why) } else { EtcdError::Unknown(why) }
    };

    let answer = request.send().await.map_err(classify)?;
    let status = answer.status();
    let text = answer.text().await.map_err(classify)?;
    if status.is_success() {
        return Ok(text);
    }

    let refusal: Refusal = serde_json::from_str(&text).unwrap_or_default();
    if NO_EFFECT.contains(&refusal.code) {
        return Err(EtcdError::Refused { code: refusal.code, message: refusal.message });
    }
    Err(EtcdError::Unknown(format!("{endpoint}: status {status}: {}", refusal.message)))
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, EtcdError> {
    serde_json::from_str(text)
        .map_err(|error| EtcdError::Unknown(format!("the answer is malformed: {error}")))
}
