//! The entry's certificates, one for each name. The leader orders and renews them, and every load
//! balancer takes them from etcd.
//!
//! If all names shared a certificate, a single name that can no longer be validated would block the
//! renewal for all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ennead_hcloud::types::Zone;
use ennead_host::clock::now;
use ennead_host::files;
use ennead_model::wildcard_domain;
use instant_acme::Account;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::account::{self, ACCOUNT_KEY, THUMBPRINT_KEY, read, write};
use super::acme::Proof;
use super::config::{Acme, Config};
use super::dns_failover::zone_of;
use super::renewal::{Renewals, identifier, life_left};
use super::{acme, challenge, cloud::dns_client, name_servers};
use crate::backoff::Backoff;
use crate::etcd::{Etcd, Keys, Kv, Part, Txn};
use crate::haproxy::ask;
use crate::problem::chain;
use crate::world::RealWorld;

/// Prefix of the certificates' keys in etcd. The rest of a key is the DNS name of the certificate.
const CERTIFICATE_KEYS: &str = "/ennead/entry/certificates/";

/// The last failure of each name, so that a new leader keeps the pauses.
const FAILURES_KEY: &str = "/ennead/entry/failed-orders";

/// Pause after an order that the CA has seen. Let's Encrypt refuses more after five failures per
/// name and hour, and pauses a name after 1,152 in a row. Its guide asks for pauses of up to a day.
const REORDER: Backoff =
    Backoff { first: Duration::from_mins(15), longest: Duration::from_hours(24) };
/// Timeout for an order: two minutes each for the cloud and DNS, and four for the CA.
const ORDER_MAX: Duration = Duration::from_mins(9);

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

/// Why an order has failed.
enum Problem {
    /// The CA has not been asked for the certificate.
    Early(String),
    /// With the proof that was tried, if it got that far.
    Order(String, Option<Proof>),
}

/// The failed orders of a name, since its last certificate.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Failure {
    /// The ACME directory. Another one is tried at once.
    directory: String,
    early: u32,
    orders: u32,
    retry_at: Timestamp,
    why: String,
    proof: Option<Proof>,
}

impl Failure {
    fn add(&mut self, problem: Problem, acme: &Acme) {
        let early =
            Backoff { first: Duration::from_secs(acme.pace.retry_s), longest: REORDER.first };
        let (why, pause) = match problem {
            Problem::Early(why) => {
                self.early += 1;
                (why, early.after(self.early))
            }
            Problem::Order(why, proof) => {
                (self.orders, self.proof) = (self.orders + 1, proof);
                (why, REORDER.after(self.orders))
            }
        };
        (self.why, self.retry_at) = (why, now() + pause);
        self.directory.clone_from(&acme.directory);
    }
}

type Failures = BTreeMap<String, Failure>;

/// A load balancer's data about the entry's certificates.
pub(super) struct Certificates {
    etcd: Arc<Etcd>,
    failures: Failures,
    unwritten: Option<Failures>,
    renewals: Renewals,
    life_left: BTreeMap<String, f64>,
}

impl Certificates {
    pub(super) fn new(etcd: Arc<Etcd>) -> Self {
        Self {
            etcd,
            failures: Failures::new(),
            unwritten: None,
            renewals: Renewals::default(),
            life_left: BTreeMap::new(),
        }
    }

    /// Installs new certificates. If this node leads, it first orders one certificate, if any is
    /// due.
    pub(super) async fn round(
        &mut self,
        config: &Config,
        acme: &Acme,
        leads: bool,
    ) -> Result<(), String> {
        let (mut stored, failures) = self.stored().await?;
        stored.retain(|name, _| acme.names.contains(name));
        if let Some(thumbprint) = read::<String>(&self.etcd, THUMBPRINT_KEY).await? {
            challenge::set_thumbprint(&acme.socket, &thumbprint).await?;
        }

        let mut problems = Vec::new();
        if leads {
            // A failure that could not be written still counts.
            let unwritten = std::mem::take(&mut self.unwritten);
            self.failures = unwritten.unwrap_or_else(|| failures.clone());
            self.failures
                .retain(|name, it| acme.names.contains(name) && it.directory == acme.directory);
            self.order_if_due(config, acme, &mut stored).await;
            if self.failures != failures
                && let Err(why) = write(&self.etcd, FAILURES_KEY, &self.failures).await
            {
                self.unwritten = Some(self.failures.clone());
                problems.push(why);
            }
        } else {
            (self.failures, self.unwritten) = Default::default();
        }

        let lives = stored.iter().map(|(name, stored)| (name.clone(), life_left(&stored.pem)));
        self.life_left = lives.collect();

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
        let describe = |Failure { why, retry_at, .. }: &Failure| {
            format!("{why}; next attempt at {}", retry_at.strftime("%Y-%m-%d %H:%M UTC"))
        };
        self.failures.iter().map(|(name, failure)| (name.clone(), describe(failure))).collect()
    }

    /// Orders the next certificate that is due, if any, and adds it to `stored`.
    async fn order_if_due(
        &mut self,
        config: &Config,
        acme: &Acme,
        stored: &mut BTreeMap<String, Stored>,
    ) {
        let is_current = |it: &&Stored| it.directory == acme.directory && !it.is_superseded;
        let pems: Vec<&str> = stored.values().filter(is_current).map(|it| &*it.pem).collect();
        self.renewals.refresh(&self.etcd, acme, &pems).await;

        let current = |name: &str| stored.get(name).filter(is_current);
        let is_fresh = |name: &str| current(name).is_some_and(|it| !self.renewals.is_due(&it.pem));
        let overdue = |name: &str| match self.failures.get(name) {
            Some(failure) => now().duration_since(failure.retry_at).try_into().ok(),
            None => Some(Duration::MAX),
        };
        let Some(name) = due(&acme.names, is_fresh, overdue).cloned() else { return };

        let ordered = timeout(ORDER_MAX, self.order(config, acme, &name, current(&name))).await;
        let late = || {
            let why = format!("the order took longer than {} s", ORDER_MAX.as_secs());
            Err(Problem::Order(why, None))
        };

        match ordered.unwrap_or_else(|_| late()) {
            Ok(new) => {
                self.failures.remove(&name);
                stored.insert(name, new);
            }
            Err(problem) => {
                let failure = self.failures.entry(name.clone()).or_default();
                failure.add(problem, acme);
                tracing::warn!(name, why = failure.why, "could not order a certificate");
            }
        }
    }

    async fn order(
        &self,
        config: &Config,
        acme: &Acme,
        name: &str,
        old: Option<&Stored>,
    ) -> Result<Stored, Problem> {
        let client = dns_client(&RealWorld, config).await.map_err(Problem::Early)?;
        let zones = client.zones("").await.map_err(|error| Problem::Early(chain(&error)))?;
        let account = account::open(&self.etcd, acme).await;
        let account = account.map_err(|why| Problem::Order(why, None))?;

        let zone = zone_of(&zones, name).map(|(zone, _)| zone);
        let proof = self.choose_proof(acme, &account, zone, name).await.map_err(Problem::Early)?;

        tracing::info!(name, ?proof, directory = acme.directory, "ordering a certificate");
        let replaces = old.and_then(|old| identifier(&old.pem));
        let pem = acme::order(&account, &client, &zones, name, proof, replaces).await;
        let pem = pem.map_err(|error| Problem::Order(chain(&error), Some(proof)))?;

        let stored = Stored { directory: acme.directory.clone(), pem, is_superseded: false };
        let written = write(&self.etcd, &format!("{CERTIFICATE_KEYS}{name}"), &stored).await;
        written.map_err(|why| Problem::Order(why, None))?;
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
        // The CA would not see a record in a zone that is not delegated.
        let zone = match zone {
            Some(zone) if name_servers::is_delegated(zone).await => Some(zone),
            _ => None,
        };
        if wildcard_domain(name).is_some() {
            let no_zone = || {
                "a wildcard needs its DNS zone in your Hetzner project, and delegated".to_owned()
            };
            return zone.map(|_| Proof::Dns).ok_or_else(no_zone);
        }

        let thumbprint = account.key_thumbprint();
        account::publish(&self.etcd, acme, thumbprint).await?;
        let Some(zone) = zone else {
            return challenge::require_here(name, thumbprint).await.map(|()| Proof::Http);
        };

        // After a failure, the other proof is tried, because this node cannot see everything that
        // stops the CA, such as a firewall in front of the entry.
        let may_use_http = match self.failures.get(name).and_then(|failure| failure.proof) {
            Some(failed) => failed == Proof::Dns,
            None => !name_servers::lack_address(zone, name).await,
        };
        let is_here = may_use_http && challenge::require_here(name, thumbprint).await.is_ok();
        Ok(if is_here { Proof::Http } else { Proof::Dns })
    }

    /// Returns all certificates in etcd, and the failures of the present account.
    async fn stored(&self) -> Result<(BTreeMap<String, Stored>, Failures), String> {
        let txn = Txn::reading(vec![
            Part::Range(Keys::Prefix(CERTIFICATE_KEYS.to_owned())),
            Part::Names(Keys::One(ACCOUNT_KEY.to_owned())),
            Part::Range(Keys::One(FAILURES_KEY.to_owned())),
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
        let certificates = answer.range(0).unwrap_or_default().iter().filter_map(parse).collect();

        let failures = answer.one(2)?.filter(|kv| Some(kv.mod_revision.count()) > account);
        let failures = failures.and_then(|kv| serde_json::from_str(&kv.value()?).ok());
        Ok((certificates, failures.unwrap_or_default()))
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

    /// Source: "Consecutive Authorization Failures" in Let's Encrypt's rate limits.
    #[test]
    fn a_year_of_failed_orders_gets_no_name_paused() {
        let orders = |time: Duration| {
            let mut waited = Duration::ZERO;
            let mut count = 0;
            while waited < time {
                count += 1;
                waited += REORDER.after(count);
            }
            count
        };
        assert_eq!(orders(Duration::from_hours(1)), 3);
        assert_eq!(orders(Duration::from_hours(24)), 7);
        assert!(orders(Duration::from_hours(24 * 365)) < 1152);
    }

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
