//! The client: it prefers one endpoint, and quickly switches away from a silent one.
//!
//! A read without an answer after [`HEDGE`] is also sent to the next endpoint, and the first answer
//! counts. A write is sent once. It goes to another endpoint only if no connection to the first
//! could be made, so no write happens twice. Only a write that is safe to repeat may be sent like a
//! read: see [`Etcd::hedged_txn`].

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_guard::LeaseId;
use ennead_host::clock::{Stopwatch, pause_for};
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use reqwest::RequestBuilder;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use thiserror::Error;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::preference::Preference;
use super::wire::{Keys, LeaseAnswer, MemberStatus, Refusal, Streamed, Txn, TxnAnswer};
use crate::problem::chain;

/// Time without an answer after which a read is also sent to the next endpoint. More than twice the
/// round trip between the east and the west of the US (70 ms), so that a healthy endpoint there is
/// not abandoned because of its distance.
const HEDGE: Duration = Duration::from_millis(150);

/// A watch starts again after this time, in case it has ended unnoticed.
const WATCH_MAX: Duration = Duration::from_mins(5);

/// Pause before a watch starts again.
const WATCH_PAUSE: Duration = Duration::from_millis(500);

/// gRPC's code for "not found".
const NOT_FOUND: i32 = 5;

/// gRPC's codes for refusals before anything is done: invalid argument, not found, permission
/// denied, resource exhausted, failed precondition, out of range, unauthenticated. After all other
/// errors, such as timeouts, the outcome is unknown. Source: etcd 3.5,
/// `api/v3rpc/rpctypes/error.go`.
const NO_EFFECT: [i32; 7] = [3, NOT_FOUND, 7, 8, 9, 11, 16];

/// A failed request.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum EtcdError {
    /// The request certainly had no effect: no endpoint accepted a connection.
    #[error("no endpoint of etcd can be reached: {0}")]
    NotSent(String),
    /// The request certainly had no effect: etcd refused it.
    #[error("etcd refused: {message} (code {code})")]
    Refused {
        /// gRPC's code.
        code: i32,
        /// etcd's message.
        message: String,
    },
    /// The request may have had an effect, or may still have one.
    #[error("etcd did not answer: {0}")]
    Unknown(String),
}

impl EtcdError {
    /// Returns whether etcd reported that the object does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { code: NOT_FOUND, .. })
    }

    pub(crate) fn may_have_happened(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }
}

/// The result of a renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// The lease lasts at least this long after the renewal was sent.
    Lasts {
        /// Seconds.
        ttl_s: u64,
    },
    /// The lease no longer exists.
    Gone,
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
    /// Returns an HTTP client for requests to the platform's own services.
    ///
    /// # Errors
    /// The problem with the certificates.
    pub(crate) fn http(&self, deadline: Duration) -> Result<reqwest::Client, String> {
        // A second installation fails; the first one chose the same provider.
        let _ = rustls::crypto::ring::default_provider().install_default();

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

/// A client for all endpoints of etcd.
#[derive(Debug)]
pub(crate) struct Etcd {
    http: reqwest::Client,
    endpoints: Vec<String>,
    preference: Mutex<Preference>,
    deadline: Duration,
    clock: Stopwatch,
}

impl Etcd {
    /// Prepares the client; nothing is sent yet.
    ///
    /// # Errors
    /// The problem with the certificates.
    pub(crate) fn new(
        endpoints: &[String],
        tls: &TlsFiles,
        deadline: Duration,
    ) -> Result<Self, String> {
        let http = tls.http(deadline)?;
        let endpoints: Vec<String> =
            endpoints.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        let preference = Mutex::new(Preference::new(endpoints.len()));
        Ok(Self { http, endpoints, preference, deadline, clock: Stopwatch::start() })
    }

    /// Runs a transaction: hedged if it only reads, otherwise sent once.
    pub(crate) async fn txn(&self, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        if txn.reads_only() {
            return self.hedged_txn(txn).await;
        }
        parse(&self.write("/v3/kv/txn", &txn.json()).await?)
    }

    /// Runs a transaction that is safe to run several times.
    pub(crate) async fn hedged_txn(&self, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        parse(&self.read("/v3/kv/txn", &txn.json()).await?)
    }

    /// Notifies whenever the keys may have changed, which includes the start of each watch. Watches
    /// through the two nearest members, because one may die with the primary. Never returns.
    pub(crate) async fn watch(&self, keys: Keys, changed: &Notify) {
        let body = &json!({ "create_request": keys.fields() });
        let watches = self.endpoints.iter().take(2).map(|endpoint| async move {
            loop {
                let request = self.http.post(format!("{endpoint}/v3/watch")).json(body);
                if let Ok(mut stream) = request.timeout(WATCH_MAX).send().await {
                    while let Ok(Some(_)) = stream.chunk().await {
                        changed.notify_one();
                    }
                }
                pause_for(WATCH_PAUSE).await;
            }
        });
        join_all(watches).await;
    }

    /// Grants a lease with this TTL in seconds. Returns its id and its actual TTL.
    pub(crate) async fn grant(&self, ttl_s: u64) -> Result<(LeaseId, u64), EtcdError> {
        let body = json!({ "TTL": ttl_s.to_string() });
        let answer: LeaseAnswer = parse(&self.write("/v3/lease/grant", &body).await?)?;
        Ok((LeaseId(answer.id.0), answer.ttl_s.count()))
    }

    /// Renews a lease. This is idempotent, so it is hedged.
    pub(crate) async fn renew(&self, lease: LeaseId) -> Result<Renewal, EtcdError> {
        let body = json!({ "ID": lease.0.to_string() });
        let text = self.read("/v3/lease/keepalive", &body).await?;
        // The answer is a stream with one message, on one line.
        let line = text.lines().next().unwrap_or_default();
        let answer: Streamed<LeaseAnswer> = parse(line)?;
        Ok(match answer.result.ttl_s.count() {
            0 => Renewal::Gone,
            ttl_s => Renewal::Lasts { ttl_s },
        })
    }

    /// Revokes a lease. The request is repeated only if it was certainly not sent.
    pub(crate) async fn revoke(&self, lease: LeaseId) -> Result<(), EtcdError> {
        let body = json!({ "ID": lease.0.to_string() });
        self.write("/v3/lease/revoke", &body).await.map(drop)
    }

    /// Returns the status of one member.
    pub(crate) async fn status(&self, endpoint: &str) -> Result<MemberStatus, EtcdError> {
        parse(&self.post(endpoint, "/v3/maintenance/status", &json!({})).await?)
    }

    /// Makes the leading member, at `endpoint`, transfer its leadership to the member with the id
    /// `heir`.
    pub(crate) async fn hand_over(&self, endpoint: &str, heir: &str) -> Result<(), EtcdError> {
        let body = json!({ "targetID": heir });
        self.post(endpoint, "/v3/maintenance/transfer-leadership", &body).await.map(drop)
    }

    async fn read(&self, path: &str, body: &Value) -> Result<String, EtcdError> {
        let order = self.preference().for_reading(self.now_ms());
        let asking = self.hedged(path, body, &order);
        match timeout(self.deadline, asking).await {
            Ok(answer) => answer,
            Err(_) => Err(self.too_slow()),
        }
    }

    async fn hedged(&self, path: &str, body: &Value, order: &[usize]) -> Result<String, EtcdError> {
        let mut untried = order.iter();
        let mut in_flight = FuturesUnordered::new();
        let mut last_error = EtcdError::NotSent("none is configured".to_owned());
        let ask = async |index: usize| (index, self.send(index, path, body).await);

        in_flight.extend(untried.next().map(|index| ask(*index)));
        loop {
            tokio::select! {
                answer = in_flight.next() => match answer {
                    Some((index, Ok(text))) => {
                        self.preference().answered(index, self.now_ms());
                        return Ok(text);
                    }
                    Some((_, Err(error @ EtcdError::Refused { .. }))) => return Err(error),
                    Some((_, Err(error))) => {
                        last_error = error;
                        in_flight.extend(untried.next().map(|index| ask(*index)));
                    }
                    None => return Err(last_error),
                },
                () = pause_for(HEDGE), if !untried.as_slice().is_empty() => {
                    in_flight.extend(untried.next().map(|index| ask(*index)));
                }
            }
        }
    }

    async fn write(&self, path: &str, body: &Value) -> Result<String, EtcdError> {
        let order = self.preference().for_writing();
        let asking = async {
            let mut last_error = EtcdError::NotSent("none is configured".to_owned());
            for index in order {
                let answer = self.send(index, path, body).await;
                match answer {
                    Ok(text) => return Ok(text),
                    Err(error @ EtcdError::Refused { .. }) => return Err(error),
                    Err(error) => {
                        self.preference().failed(index, self.now_ms());
                        if error.may_have_happened() {
                            return Err(error);
                        }
                        last_error = error;
                    }
                }
            }
            Err(last_error)
        };

        match timeout(self.deadline, asking).await {
            Ok(answer) => answer,
            Err(_) => Err(self.too_slow()),
        }
    }

    async fn send(&self, index: usize, path: &str, body: &Value) -> Result<String, EtcdError> {
        let Some(endpoint) = self.endpoints.get(index) else {
            return Err(EtcdError::NotSent("none is configured".to_owned()));
        };
        self.post(endpoint, path, body).await
    }

    async fn post(&self, endpoint: &str, path: &str, body: &Value) -> Result<String, EtcdError> {
        let request = self.http.post(format!("{endpoint}{path}")).json(body);
        // A request that is no longer needed continues until its timeout. Cancelling it would close
        // the connection, and a busy etcd would then have to do a TLS handshake for every hedged
        // read.
        let answer = tokio::spawn(exchange(endpoint.to_owned(), request)).await;
        answer.unwrap_or_else(|error| Err(EtcdError::Unknown(format!("{endpoint}: {error}"))))
    }

    fn preference(&self) -> MutexGuard<'_, Preference> {
        // No code panics while it holds this lock, and any order of endpoints is valid.
        self.preference.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn too_slow(&self) -> EtcdError {
        EtcdError::Unknown(format!("timed out after {} ms", self.deadline.as_millis()))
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
