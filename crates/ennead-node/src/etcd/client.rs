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
use futures::future::{BoxFuture, join_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use thiserror::Error;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::gateway::{Gateway, Https, TlsFiles};
use super::preference::Preference;
use super::wire::{Keys, MemberStatus, Txn, TxnAnswer};

/// Time without an answer after which a read is also sent to the next endpoint. More than twice the
/// round trip between the east and the west of the US (70 ms), so that a healthy endpoint there is
/// not abandoned because of its distance.
const HEDGE: Duration = Duration::from_millis(150);

/// Pause before a watch starts again.
const WATCH_PAUSE: Duration = Duration::from_millis(500);

/// gRPC's code for "not found".
pub(super) const NOT_FOUND: i32 = 5;

/// The coming answer of one endpoint.
type Reply<'a, T> = BoxFuture<'a, Result<T, EtcdError>>;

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

/// A client for all endpoints of etcd.
#[derive(Debug)]
pub(crate) struct Etcd {
    gateway: Box<dyn Gateway>,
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
        Ok(Self::over(
            Box::new(Https { client: tls.http(deadline)?, deadline }),
            endpoints,
            deadline,
        ))
    }

    /// Like [`Self::new`], but the requests go through this gateway.
    pub(crate) fn over(
        gateway: Box<dyn Gateway>,
        endpoints: &[String],
        deadline: Duration,
    ) -> Self {
        let endpoints: Vec<String> =
            endpoints.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        let preference = Mutex::new(Preference::new(endpoints.len()));
        Self { gateway, endpoints, preference, deadline, clock: Stopwatch::start() }
    }

    /// Runs a transaction: hedged if it only reads, otherwise sent once.
    pub(crate) async fn txn(&self, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        if txn.reads_only() {
            return self.hedged_txn(txn).await;
        }
        self.write(|endpoint| self.gateway.txn(endpoint, txn)).await
    }

    /// Runs a transaction that is safe to run several times.
    pub(crate) async fn hedged_txn(&self, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        self.read(|endpoint| self.gateway.txn(endpoint, txn)).await
    }

    /// Notifies whenever the keys may have changed, which includes the start of each watch. Watches
    /// through the two nearest members, because one may die with the primary. Never returns.
    pub(crate) async fn watch(&self, keys: Keys, changed: &Notify) {
        let keys = &keys;
        let watches = self.endpoints.iter().take(2).map(|endpoint| async move {
            loop {
                self.gateway.watch(endpoint, keys, changed).await;
                pause_for(WATCH_PAUSE).await;
            }
        });
        join_all(watches).await;
    }

    /// Grants a lease with this TTL in seconds. Returns its id and its actual TTL.
    pub(crate) async fn grant(&self, ttl_s: u64) -> Result<(LeaseId, u64), EtcdError> {
        let answer = self.write(|endpoint| self.gateway.grant(endpoint, ttl_s)).await?;
        Ok((LeaseId(answer.id.0), answer.ttl_s.count()))
    }

    /// Renews a lease. This is idempotent, so it is hedged.
    pub(crate) async fn renew(&self, lease: LeaseId) -> Result<Renewal, EtcdError> {
        let answer = self.read(|endpoint| self.gateway.renew(endpoint, lease)).await?;
        Ok(match answer.ttl_s.count() {
            0 => Renewal::Gone,
            ttl_s => Renewal::Lasts { ttl_s },
        })
    }

    /// Revokes a lease. The request is repeated only if it was certainly not sent.
    pub(crate) async fn revoke(&self, lease: LeaseId) -> Result<(), EtcdError> {
        self.write(|endpoint| self.gateway.revoke(endpoint, lease)).await
    }

    /// Returns the status of one member.
    pub(crate) async fn status(&self, endpoint: &str) -> Result<MemberStatus, EtcdError> {
        self.gateway.status(endpoint).await
    }

    /// Makes the leading member, at `endpoint`, transfer its leadership to the member with the id
    /// `candidate`.
    pub(crate) async fn hand_over(&self, endpoint: &str, candidate: &str) -> Result<(), EtcdError> {
        self.gateway.hand_over(endpoint, candidate).await
    }

    async fn read<'a, T>(&'a self, send: impl Fn(&'a str) -> Reply<'a, T>) -> Result<T, EtcdError> {
        let order = self.preference().for_reading(self.now_ms());
        let asking = self.hedged(send, &order);
        match timeout(self.deadline, asking).await {
            Ok(answer) => answer,
            Err(_) => Err(self.too_slow()),
        }
    }

    async fn hedged<'a, T>(
        &'a self,
        send: impl Fn(&'a str) -> Reply<'a, T>,
        order: &[usize],
    ) -> Result<T, EtcdError> {
        let mut untried = order.iter();
        let mut in_flight = FuturesUnordered::new();
        let mut last_error = EtcdError::NotSent("none is configured".to_owned());
        let ask = |index: usize| send(&self.endpoints[index]).map(move |answer| (index, answer));

        in_flight.extend(untried.next().map(|index| ask(*index)));
        loop {
            tokio::select! {
                biased;
                answer = in_flight.next() => match answer {
                    Some((index, Ok(answer))) => {
                        self.preference().answered(index, self.now_ms());
                        return Ok(answer);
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

    async fn write<'a, T>(
        &'a self,
        send: impl Fn(&'a str) -> Reply<'a, T>,
    ) -> Result<T, EtcdError> {
        let order = self.preference().for_writing();
        let asking = async {
            let mut last_error = EtcdError::NotSent("none is configured".to_owned());
            for index in order {
                let answer = send(&self.endpoints[index]).await;
                match answer {
                    Ok(answer) => return Ok(answer),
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
