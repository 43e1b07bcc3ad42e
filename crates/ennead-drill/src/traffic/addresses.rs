//! The addresses that simulated users connect to.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_model::EntryDns;
use ennead_model::entry::DNS_DELAY_S;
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

    /// Returns the address whose turn it is; `None` if there are none.
    pub(super) fn at(&self, turn: usize) -> Option<Ipv4Addr> {
        let all = self.0.borrow();
        all.get(turn.checked_rem(all.len())?).copied()
    }

    /// Follows a name like a resolver whose name server lags behind, and which caches each answer
    /// for the whole TTL. Returns only if the cloud fails.
    pub(crate) async fn follow(&self, session: &Session, dns: &EntryDns) -> CommandError {
        loop {
            match resolve(session, dns).await {
                Ok(addresses) => self.0.send_replace(addresses),
                Err(error) => return error,
            };
            pause_for(Duration::from_secs((DNS_DELAY_S + dns.ttl_s).into())).await;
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
