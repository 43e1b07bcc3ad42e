//! The entry's certificates, one for each name. The leader orders and renews them, and every load
//! balancer takes them from etcd.
//!
//! If all names shared a certificate, a single name that can no longer be validated would block the
//! renewal for all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ennead_hcloud::types::Zone;
use ennead_host::clock::{Stopwatch, now};
use ennead_host::files;
use ennead_model::wildcard_domain;
use instant_acme::Account;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::account::{self, ACCOUNT_KEY, THUMBPRINT_KEY, read, write};
use super::acme::Proof;
use super::config::{Acme, Config};
use super::dns_failover::zone_of;
use super::{acme, challenge, cloud::dns_client, name_servers};
use crate::etcd::{Etcd, Keys, Kv, Part, Txn};
use crate::haproxy::ask;
use crate::problem::chain;
use crate::world::RealWorld;

/// Prefix of the certificates' keys in etcd. The rest of a key is the DNS name of the certificate.
const CERTIFICATE_KEYS: &str = "/ennead/entry/certificates/";

/// Pause after a failed order. Let's Encrypt refuses more orders after five failures per name and
/// hour.
const REORDER_AFTER: Duration = Duration::from_mins(15);
/// Timeout for an order: two minutes each for the cloud and DNS, and four for the CA.
const ORDER_MAX: Duration = Duration::from_mins(9);
/// A certificate is renewed when this fraction of its lifetime is left.
const RENEW_AT: f64 = 1.0 / 3.0;

/// A certificate as stored in etcd.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Stored {
    /// URL of the CA's ACME directory.
    directory: String,
    /// The chain, then the key.
    pem: String,
    /// Whether it was stored before the present account, as after a lockout.
    #[serde(skip)]
    is_superseded: bool,
}

/// An order that failed.
#[derive(Debug)]
struct Failure {
    since: Stopwatch,
    /// The pause before the next order.
    pause: Duration,
    why: String,
    /// The proof that was tried, if it got that far.
    proof: Option<Proof>,
}

impl Failure {
    fn new(pause: Duration, why: String) -> Self {
        Self { since: Stopwatch::start(), pause, why, proof: None }
    }
}

/// A load balancer's data about the entry's certificates.
pub(super) struct Certificates {
    etcd: Arc<Etcd>,
    failures: BTreeMap<String, Failure>,
    life_left: BTreeMap<String, f64>,
}

impl Certificates {
    pub(super) fn new(etcd: Arc<Etcd>) -> Self {
        Self { etcd, failures: BTreeMap::new(), life_left: BTreeMap::new() }
    }

    /// Installs new certificates. If this node leads, it first orders one certificate, if any is
    /// due.
    pub(super) async fn round(
        &mut self,
        config: &Config,
        acme: &Acme,
        leads: bool,
    ) -> Result<(), String> {
        let mut stored = self.stored().await?;
        if let Some(thumbprint) = read::<String>(&self.etcd, THUMBPRINT_KEY).await? {
            challenge::set_thumbprint(&acme.socket, &thumbprint).await?;
        }

        if leads {
            self.order_if_due(config, acme, &mut stored).await;
        } else {
            self.failures.clear();
        }

        stored.retain(|name, _| acme.names.contains(name));
        self.failures.retain(|name, _| acme.names.contains(name));
        let lives = stored.iter().map(|(name, stored)| (name.clone(), life_left(&stored.pem)));
        self.life_left = lives.collect();

        let mut problems = Vec::new();
        for (name, stored) in &stored {
            if let Err(why) = install(acme, name, &stored.pem).await {
                problems.push(why);
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }

    /// Returns the remaining fraction of the lifetime of each name's certificate.
    pub(super) fn life_left(&self) -> BTreeMap<String, f64> {
        self.life_left.clone()
    }

    /// Returns the names whose last order failed, with the reasons.
    pub(super) fn failed_orders(&self) -> BTreeMap<String, String> {
        self.failures.iter().map(|(name, failure)| (name.clone(), failure.why.clone())).collect()
    }

    /// Orders the next certificate that is due, if any, and adds it to `stored`.
    async fn order_if_due(
        &mut self,
        config: &Config,
        acme: &Acme,
        stored: &mut BTreeMap<String, Stored>,
    ) {
        let is_fresh = |name: &str| {
            let current = stored.get(name).filter(|it| it.directory == acme.directory);
            current.is_some_and(|it| !it.is_superseded && life_left(&it.pem) > RENEW_AT)
        };
        let overdue = |name: &str| match self.failures.get(name) {
            Some(failure) => failure.since.elapsed().checked_sub(failure.pause),
            None => Some(Duration::MAX),
        };
        let Some(name) = due(&acme.names, is_fresh, overdue).cloned() else { return };

        let ordered = timeout(ORDER_MAX, self.order(config, acme, &name)).await;
        let late = || {
            let why = format!("the order took longer than {} s", ORDER_MAX.as_secs());
            Err(Failure::new(REORDER_AFTER, why))
        };

        match ordered.unwrap_or_else(|_| late()) {
            Ok(new) => {
                self.failures.remove(&name);
                stored.insert(name, new);
            }
            Err(failure) => {
                tracing::warn!(name, why = failure.why, "could not order a certificate");
                self.failures.insert(name, failure);
            }
        }
    }

    async fn order(&self, config: &Config, acme: &Acme, name: &str) -> Result<Stored, Failure> {
        let early_failure = |why| Failure::new(Duration::from_secs(acme.pace.retry_s), why);
        let client = dns_client(&RealWorld, config).await.map_err(early_failure)?;
        let zones = client.zones("").await.map_err(|error| early_failure(chain(&error)))?;
        let account = account::open(&self.etcd, acme).await;
        let account = account.map_err(|why| Failure::new(REORDER_AFTER, why))?;

        let zone = zone_of(&zones, name).map(|(zone, _)| zone);
        let proof = self.choose_proof(acme, &account, zone, name).await.map_err(early_failure)?;

        tracing::info!(name, ?proof, directory = acme.directory, "ordering a certificate");
        let pem = acme::order(&account, &client, &zones, name, proof).await.map_err(|error| {
            Failure { proof: Some(proof), ..Failure::new(REORDER_AFTER, chain(&error)) }
        })?;

        let stored = Stored { directory: acme.directory.clone(), pem, is_superseded: false };
        let written = write(&self.etcd, &format!("{CERTIFICATE_KEYS}{name}"), &stored).await;
        written.map_err(|why| Failure::new(REORDER_AFTER, why))?;
        Ok(stored)
    }

    /// Prefers the HTTP challenge where it can work, because it does not wait for name servers.
    async fn choose_proof(
        &self,
        acme: &Acme,
        account: &Account,
        zone: Option<&Zone>,
        name: &str,
    ) -> Result<Proof, String> {
        if wildcard_domain(name).is_some() {
            let no_zone = || "a wildcard needs its DNS zone in your Hetzner project".to_owned();
            return zone.map(|_| Proof::Dns).ok_or_else(no_zone);
        }

        let thumbprint = account.key_thumbprint();
        account::publish(&self.etcd, acme, thumbprint).await?;
        let Some(zone) = zone else {
            return challenge::require_here(name, thumbprint).await.map(|()| Proof::Http);
        };

        // After a failure, the other proof is tried, because this node cannot see everything that
        // stops the CA, such as a firewall in front of the entry or a zone that is not delegated.
        let may_use_http = match self.failures.get(name).and_then(|failure| failure.proof) {
            Some(failed) => failed == Proof::Dns,
            None => !name_servers::lack_address(zone, name).await,
        };
        let is_here = may_use_http && challenge::require_here(name, thumbprint).await.is_ok();
        Ok(if is_here { Proof::Http } else { Proof::Dns })
    }

    /// Returns all certificates in etcd, by name.
    async fn stored(&self) -> Result<BTreeMap<String, Stored>, String> {
        let txn = Txn::reading(vec![
            Part::Range(Keys::Prefix(CERTIFICATE_KEYS.to_owned())),
            Part::Names(Keys::One(ACCOUNT_KEY.to_owned())),
        ]);
        let answer = self.etcd.txn(&txn).await.map_err(|error| error.to_string())?;
        let account = answer.one(1)?.map(|it| it.mod_revision.count());

        let parse = |kv: &Kv| {
            let name = kv.key()?.strip_prefix(CERTIFICATE_KEYS)?.to_owned();
            // A certificate that cannot be parsed is ordered again.
            let stored: Stored = serde_json::from_str(&kv.value()?).ok()?;
            let is_superseded = account.is_none_or(|since| kv.mod_revision.count() < since);
            Some((name, Stored { is_superseded, ..stored }))
        };
        Ok(answer.range(0).unwrap_or_default().iter().filter_map(parse).collect())
    }
}

/// Returns the next name to order a certificate for. `overdue` returns how long ago a name's pause
/// after a failed order ended: `None` during the pause, the maximum if no order failed. So names
/// whose last order failed come last and do not block the others.
fn due(
    names: &[String],
    is_fresh: impl Fn(&str) -> bool,
    overdue: impl Fn(&str) -> Option<Duration>,
) -> Option<&String> {
    let lacking = names.iter().filter(|name| !is_fresh(name));
    let due = lacking.filter_map(|name| Some((overdue(name)?, name)));
    due.max_by_key(|(since, _)| *since).map(|(_, name)| name)
}

/// Returns the remaining fraction of a certificate's lifetime: 0 if it has expired or cannot be
/// parsed.
fn life_left(pem: &str) -> f64 {
    let Ok(der) = CertificateDer::from_pem_slice(pem.as_bytes()) else { return 0.0 };
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(&der) else { return 0.0 };
    let validity = certificate.validity();
    let (begin, end) = (validity.not_before.timestamp(), validity.not_after.timestamp());

    let seconds = |from: i64, to: i64| Duration::from_secs(u64::try_from(to - from).unwrap_or(0));
    let life = seconds(begin, end).max(Duration::from_secs(1));
    seconds(now().as_second(), end).div_duration_f64(life)
}

/// Loads a certificate into the running HAProxy, without closing connections, and stores it for the
/// next start. The file is written last: if the file has this content, HAProxy has the certificate.
async fn install(acme: &Acme, name: &str, pem: &str) -> Result<(), String> {
    let path = acme.dir.join(format!("{}.pem", name.replace('*', "_")));
    if files::read_text(&path).map_err(|error| chain(&error))?.as_deref() == Some(pem) {
        return Ok(());
    }

    let send_command =
        async |command: String| ask(&acme.socket, &command).await.map_err(|error| chain(&error));
    // Fails if it already exists, which does not matter.
    send_command(format!("new ssl cert {path}")).await?;
    send_command(format!("set ssl cert {path} <<\n{pem}")).await?;
    let reply = send_command(format!("commit ssl cert {path}")).await?;
    if !reply.contains("Success") {
        send_command(format!("abort ssl cert {path}")).await?;
        return Err(format!("HAProxy refused the new certificate of {name}: {}", reply.trim()));
    }

    let reply = send_command(format!("add ssl crt-list {} {path}", acme.dir)).await?;
    if !reply.contains("Success") && !reply.contains("already") {
        return Err(format!("HAProxy did not add the certificate of {name}: {}", reply.trim()));
    }

    files::write_private(&path, pem).map_err(|error| chain(&error))?;
    tracing::info!(%path, "HAProxy has a new certificate");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_cannot_be_validated_does_not_block_others() {
        let names = ["a", "bad", "c"].map(str::to_owned);
        let due = |fresh: &str, bad| {
            let overdue = |name: &str| if name == "bad" { bad } else { Some(Duration::MAX) };
            due(&names, |name| fresh.contains(name), overdue).map(String::as_str)
        };

        let late = Some(Duration::from_mins(5));
        assert_eq!(due("a", None), Some("c"));
        assert_eq!(due("a", late), Some("c"), "never tried goes first");
        assert_eq!(due("ac", None), None);
        assert_eq!(due("ac", late), Some("bad"));
    }
}
