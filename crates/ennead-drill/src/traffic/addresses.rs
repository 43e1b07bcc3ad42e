//! The addresses that simulated users connect to.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_model::entry::DNS_DELAY_S;
use ennead_model::{Entry, EntryDns};
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use tokio::sync::watch;

/// Fixed addresses, or what a resolver has cached for a name.
pub struct Addresses(watch::Sender<Vec<Ipv4Addr>>);

impl Addresses {
    /// Starts with these addresses.
    pub fn new(addresses: &[Ipv4Addr]) -> Self {
        Self(watch::Sender::new(addresses.to_vec()))
    }

    /// Returns all addresses, beginning with the one whose turn it is.
    pub(super) fn at(&self, turn: usize) -> Vec<Ipv4Addr> {
        let mut all = self.0.borrow().clone();
        let first = turn.checked_rem(all.len()).unwrap_or(0);
        all.rotate_left(first);
        all
    }

    /// Follows the entry's name like a resolver whose name server lags behind, and which caches
    /// each answer for the whole TTL. Never returns.
    pub(super) async fn follow<T>(&self, session: &Session) -> T {
        let entry = session.spec().fleet.entries.values().next();
        let Some(dns) = entry.and_then(Entry::steering_dns) else {
            return std::future::pending().await;
        };

        loop {
            pause_for(Duration::from_secs((DNS_DELAY_S + dns.ttl_s).into())).await;
            // An error must not end the drill in the middle of a fault.
            match resolve(session, dns).await {
                Ok(addresses) => drop(self.0.send_replace(addresses)),
                Err(error) => tracing::warn!("cannot resolve {}: {}", dns.name, error.message),
            }
        }
    }
}

/// Returns the addresses of a name in the cloud's zone. This machine's resolver may return somebody
/// else's servers, because a platform can be drilled before its domain points to it.
pub(crate) async fn resolve(
    session: &Session,
    dns: &EntryDns,
) -> Result<Vec<Ipv4Addr>, CommandError> {
    let zones = session.observe_cloud().await?.cloud.zones;
    let records =
        zones.iter().filter_map(|(zone, facts)| facts.records.get(dns.relative_to(zone)?));
    let addresses = records.filter(|records| records.ours).flat_map(|records| &records.addresses);
    Ok(addresses.filter_map(|address| address.parse().ok()).collect())
}
