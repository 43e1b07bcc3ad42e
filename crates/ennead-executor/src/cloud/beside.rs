//! Carries out the remaining cloud actions: labels, server types, backups, floating IPs, volumes
//! and DNS.

use std::collections::BTreeMap;

use ennead_hcloud::client::Change;
use ennead_hcloud::types::{
    CreateFloatingIp, CreateRrSet, CreateVolume, CreateZone, FloatingIp, ResourceRecord,
};
use ennead_model::CloudAction;
use ennead_model::inventory::{with_maintenance, with_version};

use super::apply::{Cause, Scope};
use super::observe_zones::{ADDRESS, ALIAS};

/// The file system of new volumes.
const FILE_SYSTEM: &str = "ext4";

impl Scope<'_> {
    /// Changes the labels of a server. Returns whether they differ.
    async fn relabel(
        &self,
        server: &str,
        change: impl FnOnce(&BTreeMap<String, String>) -> BTreeMap<String, String>,
    ) -> Result<bool, Cause> {
        let found = self.client.server_named(server).await?;
        let labels = found.as_ref().map_or_default(|it| it.labels.clone());
        let id = self.owned_id("server", server, found.map(|it| (it.id, it.labels)))?;

        let wanted = change(&labels);
        if wanted != labels {
            self.client.label_server(id, &wanted).await?;
        }
        Ok(wanted != labels)
    }

    /// Carries out an action on labels, server types, backups, floating IPs, volumes or DNS.
    /// Returns whether something changed. Ignores all other actions.
    pub(super) async fn apply_beside(&self, action: &CloudAction) -> Result<bool, Cause> {
        let Self { client, owner, .. } = self;
        Ok(match action {
            CloudAction::SetMaintenance { server, operation } => {
                self.relabel(server, |it| with_maintenance(it, operation.as_deref())).await?
            }
            CloudAction::SetVersion { server, version, from } => {
                self.relabel(server, |it| with_version(it, version, from.as_deref())).await?
            }
            CloudAction::SetServerType { server, server_type } => {
                client.ensure_type(self.server_id(server).await?, server_type).await?.changed
            }
            CloudAction::SetBackups { server, enabled } => {
                client.ensure_backups(self.server_id(server).await?, *enabled).await?.changed
            }
            CloudAction::CreateFloatingIp { name, home_location, labels } => {
                let body = CreateFloatingIp {
                    kind: "ipv4".to_owned(),
                    server: None,
                    home_location: Some(home_location.clone()),
                    description: None,
                    name: Some(name.clone()),
                    labels: labels.clone(),
                };
                client.ensure_floating_ip(name, &body, owner).await?.changed
            }
            CloudAction::AssignFloatingIp { name, server } => {
                let floating_ip = self.floating_ip(name).await?;
                client.ensure_led(floating_ip.id, self.server_id(server).await?).await?.changed
            }
            CloudAction::CreateVolume { name, size_gb, location, labels } => {
                let body = CreateVolume {
                    name: name.clone(),
                    size: u64::from(*size_gb),
                    location: Some(location.clone()),
                    server: None,
                    format: Some(FILE_SYSTEM.to_owned()),
                    automount: None,
                    labels: labels.clone(),
                };
                client.ensure_volume(&body, owner).await?.changed
            }
            CloudAction::GrowVolume { name, size_gb } => {
                let id = self.volume_id(name).await?;
                client.ensure_volume_size(id, u64::from(*size_gb)).await?.changed
            }
            CloudAction::AttachVolume { name, server } => {
                let id = self.volume_id(name).await?;
                client.ensure_volume_at(id, self.server_id(server).await?).await?.changed
            }
            CloudAction::DetachVolume { name, server } => {
                let id = self.volume_id(name).await?;
                client.ensure_volume_off(id, self.server_id(server).await?).await?
            }
            CloudAction::DeleteFloatingIp { name } => {
                self.withdraw(name).await?;
                client.ensure_no_floating_ip(name, owner).await?
            }
            CloudAction::DeleteVolume { name } => client.ensure_no_volume(name, owner).await?,
            other => self.apply_dns(other).await?,
        })
    }

    /// Removes a floating IP from the platform's DNS names, because somebody else may get the
    /// address.
    async fn withdraw(&self, floating_ip: &str) -> Result<(), Cause> {
        let Self { client, owner, .. } = self;
        let owned = client.floating_ips(&owner.selector()).await?;
        let Some(address) = owned.into_iter().find(|it| it.name == floating_ip) else {
            return Ok(());
        };

        for zone in client.zones("").await? {
            for set in client.own_rrsets(&zone, owner).await? {
                let record = set.records.iter().find(|it| it.value == address.ip);
                if let Some(record) = record.filter(|_| set.kind == ADDRESS) {
                    let (name, records) =
                        ((set.name.as_str(), ADDRESS), std::slice::from_ref(record));
                    client.change_records(zone.id, name, Change::Remove, records).await?;
                }
            }
        }
        Ok(())
    }

    async fn apply_dns(&self, action: &CloudAction) -> Result<bool, Cause> {
        let Self { client, owner, .. } = self;
        Ok(match action {
            CloudAction::CreateZone { name, labels } => {
                let body = CreateZone {
                    name: name.clone(),
                    mode: "primary".to_owned(),
                    labels: labels.clone(),
                    ..CreateZone::default()
                };
                client.ensure_zone(&body, owner).await?.changed
            }
            CloudAction::CreateRecords { zone, name, ttl_s, floating_ips, labels } => {
                let mut records = Vec::new();
                for floating_ip in floating_ips {
                    let value = self.floating_ip(floating_ip).await?.ip;
                    records.push(ResourceRecord { value, comment: String::new() });
                }

                let body = CreateRrSet {
                    name: name.clone(),
                    kind: ADDRESS.to_owned(),
                    ttl: Some(*ttl_s),
                    records,
                    labels: labels.clone(),
                };
                client.ensure_rrset(self.zone_id(zone).await?, &body, owner).await?.changed
            }
            CloudAction::SetAlias { zone, name, target, ttl_s, labels } => {
                let record = ResourceRecord { value: format!("{target}."), comment: String::new() };
                let body = CreateRrSet {
                    name: name.clone(),
                    kind: ALIAS.to_owned(),
                    ttl: Some(*ttl_s),
                    records: vec![record],
                    labels: labels.clone(),
                };
                self.set_alias(self.zone_id(zone).await?, &body).await?
            }
            CloudAction::DeleteAlias { zone, name } => match client.zone_named(zone).await? {
                Some(zone) => client.ensure_no_rrset(zone.id, (name, ALIAS), owner).await?,
                None => false,
            },
            CloudAction::SetOnlyAddress { address } => self.set_only_address(address).await?,
            CloudAction::SetRecordsTtl { zone, name, ttl_s } => {
                let zone = self.zone_id(zone).await?;
                client.ensure_rrset_ttl(zone, (name, ADDRESS), *ttl_s, owner).await?
            }
            CloudAction::WithdrawAddress { address, substitutes, server, wait_s } => {
                self.withdraw_address(address, substitutes, server, *wait_s).await?
            }
            CloudAction::AnnounceAddress { address, moved_from } => {
                self.announce_address(address, moved_from.as_deref()).await?
            }
            CloudAction::DeleteRecords { zone, name } => match client.zone_named(zone).await? {
                Some(zone) => client.ensure_no_rrset(zone.id, (name, ADDRESS), owner).await?,
                None => false,
            },
            CloudAction::DeleteZone { name } => client.ensure_no_zone(name, owner).await?,
            _ => false,
        })
    }

    async fn set_alias(&self, zone: u64, wanted: &CreateRrSet) -> Result<bool, Cause> {
        // The name may have been an entry's. A CNAME record cannot stand beside other records.
        self.client.ensure_no_rrset(zone, (&wanted.name, ADDRESS), &self.owner).await?;

        let current = self.client.ensure_rrset(zone, wanted, &self.owner).await?;
        if current.object.records == wanted.records {
            return Ok(current.changed);
        }

        self.client
            .change_records(zone, (&wanted.name, ALIAS), Change::Set, &wanted.records)
            .await?;
        Ok(true)
    }

    async fn volume_id(&self, name: &str) -> Result<u64, Cause> {
        let found = self.client.volume_named(name).await?;
        self.owned_id("volume", name, found.map(|it| (it.id, it.labels)))
    }

    pub(super) async fn floating_ip(&self, name: &str) -> Result<FloatingIp, Cause> {
        let found = self.client.floating_ip_named(name).await?;
        self.owned_id("floating IP", name, found.as_ref().map(|ip| (ip.id, ip.labels.clone())))?;
        found.ok_or_else(|| Cause::Missing { kind: "floating IP", name: name.to_owned() })
    }

    /// Returns the ID of a zone, even if somebody else created it. Only its records must be ours.
    pub(super) async fn zone_id(&self, name: &str) -> Result<u64, Cause> {
        let found = self.client.zone_named(name).await?;
        let missing = || Cause::Missing { kind: "zone", name: name.to_owned() };
        found.map(|zone| zone.id).ok_or_else(missing)
    }
}
