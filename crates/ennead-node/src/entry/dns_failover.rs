//! The leader removes lost sites from the entry's DNS records, and adds them again when they are
//! back.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ennead_hcloud::client::Change;
use ennead_hcloud::types::{FloatingIp, ResourceRecord, Zone};
use ennead_hcloud::{Client, CloudError};
use ennead_model::entry::relative;
use ennead_model::inventory::LABEL_MAINTENANCE;

use super::config::{Config, Record};
use super::probe::probe;
use super::sites::Sites;
use super::standby;

/// Number of checks between two reads of the records if nothing has changed: one minute.
const READ_EVERY: u32 = 12;

/// The leader's state.
#[derive(Debug, Default)]
pub(super) struct Records {
    sites: Sites,
    /// Checks until the next read of the records.
    until_read: u32,
    /// Failed corrections in a row, and the last error.
    failures: u32,
    error: Option<String>,
}

impl Records {
    /// Checks each site once, and corrects the records if necessary.
    pub(super) async fn round(
        &mut self,
        config: &Config,
        zone: &standby::Zone<'_>,
    ) -> Result<(), String> {
        let own: BTreeSet<Ipv4Addr> = config.addresses.iter().map(|it| it.ip).collect();
        let all: BTreeSet<Ipv4Addr> =
            config.records.iter().flat_map(|record| record.addresses.iter().copied()).collect();
        let checks = all.into_iter().map(|address| {
            // A site cannot check itself from outside. HAProxy works on this node, or the node
            // would not lead.
            let is_own = own.contains(&address);
            async move {
                (
                    address,
                    is_own || probe(zone.world, address).await.is_some_and(|it| !it.is_closed),
                )
            }
        });
        let checks = futures::future::join_all(checks).await;

        // A standby serves the users who still have the address. If new users go elsewhere, its
        // return to its own site disturbs nobody.
        let has_choice = checks.iter().any(|(it, answered)| *answered && !zone.is_stranded(*it));
        for (address, answered) in checks {
            let answered = answered && !(has_choice && zone.is_stranded(address));
            if self.sites.note(address, answered) {
                tracing::info!(%address, answered, "a site's state has changed");
                self.until_read = 0;
            }
        }

        if self.until_read > 0 {
            self.until_read -= 1;
        } else {
            self.error = self.correct_all(config, zone).await.err();
            self.failures = if self.error.is_some() { self.failures + 1 } else { 0 };
            self.until_read = match self.failures {
                0 => READ_EVERY,
                failures => (2_u32.saturating_pow(failures - 1) - 1).min(READ_EVERY),
            };
        }
        self.error.clone().map_or(Ok(()), Err)
    }

    async fn correct_all(&self, config: &Config, zone: &standby::Zone<'_>) -> Result<(), String> {
        let client = super::cloud::dns_client(zone.world, config).await?;
        if super::lost_site::switch_off(&client, &config.node).await? {
            return Ok(());
        }

        for record in &config.records {
            self.correct(&client, record).await.map_err(|error| crate::problem::chain(&error))?;
        }
        Ok(())
    }

    async fn correct(&self, client: &Client, record: &Record) -> Result<(), CloudError> {
        let zones = client.zones("").await?;
        let Some((zone, name)) = zone_of(&zones, &record.name) else { return Ok(()) };
        let Some(rrset) = client.rrset(zone.id, name, "A").await? else { return Ok(()) };
        let current = rrset.records.iter().filter_map(|it| it.value.parse().ok()).collect();

        let mut wanted = self.sites.wanted(record, &current, &BTreeSet::new());
        if wanted != current {
            // Read after the record, because an operation labels the holder before it withdraws the
            // address.
            let floating_ips = client.floating_ips("").await?;
            let withdrawn = held_out_of_use(client, &floating_ips).await?;
            let rented = floating_ips.iter().filter_map(|it| it.ip.parse().ok()).collect();
            wanted = self.sites.among(&rented).wanted(record, &current, &withdrawn);
        }

        if wanted == current {
            return Ok(());
        }

        let value = |ip: &Ipv4Addr| ResourceRecord { value: ip.to_string(), ..Default::default() };
        let records: Vec<ResourceRecord> = wanted.iter().map(value).collect();
        client.change_records(zone.id, (name, "A"), Change::Set, &records).await?;
        tracing::info!(name = %record.name, now = ?current, ?wanted, "changed the DNS record");
        Ok(())
    }
}

/// Returns the floating IPs whose holders are out of use for planned work.
async fn held_out_of_use(
    client: &Client,
    all: &[FloatingIp],
) -> Result<BTreeSet<Ipv4Addr>, CloudError> {
    let out_of_use = client.servers(LABEL_MAINTENANCE).await?;
    let is_held =
        |address: &&FloatingIp| out_of_use.iter().any(|server| Some(server.id) == address.server);
    Ok(all.iter().filter(is_held).filter_map(|address| address.ip.parse().ok()).collect())
}

/// Returns the zone of a name, and the name relative to it.
pub(super) fn zone_of<'z, 'n>(zones: &'z [Zone], name: &'n str) -> Option<(&'z Zone, &'n str)> {
    let matching = zones.iter().filter_map(|zone| Some((zone, relative(name, &zone.name)?)));
    matching.max_by_key(|(zone, _)| zone.name.len())
}
