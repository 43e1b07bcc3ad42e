//! Takes a floating IP out of DNS before it moves, and puts it back afterwards. While it moves, it
//! has no holder for a moment, and connections to it are refused.

use std::time::Duration;

use ennead_hcloud::client::Change;
use ennead_hcloud::types::ResourceRecord;
use ennead_host::clock::pause_for;
use ennead_model::cloud::NamedAddress;
use ennead_model::inventory::LABEL_MAINTENANCE;

use super::apply::{Cause, Scope};
use super::observe_zones::ADDRESS;

/// Time for the last requests to end. An estimate.
const MARGIN: Duration = Duration::from_secs(5);

/// Pause between two checks of a floating IP's holder.
const PAUSE: Duration = Duration::from_secs(1);

impl Scope<'_> {
    /// Carries out [`ennead_model::CloudAction::WithdrawAddress`].
    pub(super) async fn withdraw_address(
        &self,
        address: &NamedAddress,
        substitutes: &[String],
        server: &str,
        wait_s: u32,
    ) -> Result<bool, Cause> {
        let floating_ip = self.floating_ip(&address.floating_ip).await?;
        if floating_ip.server != Some(self.server_id(server).await?) {
            return Ok(false);
        }

        let (zone, records) = self.records(address).await?;
        let (matching, others): (Vec<_>, Vec<_>) =
            records.into_iter().partition(|record| record.value == floating_ip.ip);
        let name = (address.name.as_str(), ADDRESS);
        if others.is_empty() {
            let mut records = Vec::new();
            for substitute in substitutes {
                let substitute = self.floating_ip(substitute).await?;
                let Some(holder) = substitute.server else { continue };
                let holder = self.client.server(holder).await?;
                if holder.status == "running" && !holder.labels.contains_key(LABEL_MAINTENANCE) {
                    records.push(ResourceRecord { value: substitute.ip, comment: String::new() });
                }
            }
            if records.is_empty() {
                return Ok(false);
            }
            self.client.change_records(zone, name, Change::Set, &records).await?;
        } else if !matching.is_empty() {
            self.client.change_records(zone, name, Change::Remove, &matching).await?;
        }

        // Resolvers cannot be asked what they have cached. Wait even if the record is already gone:
        // an interrupted run may have just removed it.
        pause_for(Duration::from_secs(wait_s.into()) + MARGIN).await;
        Ok(!matching.is_empty())
    }

    /// Carries out [`ennead_model::CloudAction::AnnounceAddress`]. The step's deadline limits the
    /// wait for a holder.
    pub(super) async fn announce_address(
        &self,
        address: &NamedAddress,
        moved_from: Option<&str>,
    ) -> Result<bool, Cause> {
        let former = match moved_from {
            Some(server) => Some(self.server_id(server).await?),
            None => None,
        };
        let value = loop {
            let floating_ip = self.floating_ip(&address.floating_ip).await?;
            if let Some(holder) = floating_ip.server.filter(|it| Some(*it) != former) {
                // A standby in another site is about to lose the address again.
                let holder = self.client.server(holder).await?;
                if holder.location.name == floating_ip.home_location.name {
                    break floating_ip.ip;
                }
            }
            pause_for(PAUSE).await;
        };

        let (zone, records) = self.records(address).await?;
        if records.iter().any(|record| record.value == value) {
            return Ok(false);
        }

        let record = [ResourceRecord { value, comment: String::new() }];
        self.client.change_records(zone, (&address.name, ADDRESS), Change::Add, &record).await?;
        Ok(true)
    }

    /// Carries out [`ennead_model::CloudAction::SetOnlyAddress`].
    pub(super) async fn set_only_address(&self, address: &NamedAddress) -> Result<bool, Cause> {
        let value = self.floating_ip(&address.floating_ip).await?.ip;
        let (zone, records) = self.records(address).await?;
        if records.iter().map(|record| &record.value).eq([&value]) {
            return Ok(false);
        }

        let record = [ResourceRecord { value, comment: String::new() }];
        self.client.change_records(zone, (&address.name, ADDRESS), Change::Set, &record).await?;
        Ok(true)
    }

    /// Returns the zone's ID and the records of the name, which must be the platform's.
    async fn records(&self, address: &NamedAddress) -> Result<(u64, Vec<ResourceRecord>), Cause> {
        let zone = self.zone_id(&address.zone).await?;
        let found = self.client.rrset(zone, &address.name, ADDRESS).await?;
        let id_and_labels = found.as_ref().map(|set| (zone, set.labels.clone()));
        self.owned_id("DNS name", &address.name, id_and_labels)?;
        Ok((zone, found.map_or_default(|set| set.records)))
    }
}
