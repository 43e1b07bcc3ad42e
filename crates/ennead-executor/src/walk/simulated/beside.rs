//! The simulated cloud's objects other than servers.

use std::net::Ipv4Addr;

use ennead_hcloud::types::Labels;
use ennead_model::inventory::{with_maintenance, with_version};
use ennead_model::{CloudAction, FloatingIpFacts, NodeName, RecordFacts, VolumeFacts, ZoneFacts};

use super::super::EffectError;
use super::State;
use super::cloud::{insert, missing};

/// First address of the documentation prefix for floating IPs.
const FLOATING_FIRST: u32 = u32::from_be_bytes([203, 0, 113, 0]);

impl State {
    fn relabel(
        &mut self,
        server: &str,
        change: impl FnOnce(&Labels) -> Labels,
    ) -> Result<bool, EffectError> {
        let server = self.server(server)?;
        let wanted = change(&server.labels);
        Ok(std::mem::replace(&mut server.labels, wanted.clone()) != wanted)
    }

    /// Applies an action on an object other than a server. Returns whether something changed.
    pub(super) fn change_beside(&mut self, action: &CloudAction) -> Result<bool, EffectError> {
        match action {
            CloudAction::SetMaintenance { server, operation } => {
                self.relabel(server, |it| with_maintenance(it, operation.as_deref()))
            }
            CloudAction::SetVersion { server, version, from } => {
                self.relabel(server, |it| with_version(it, version, from.as_deref()))
            }
            CloudAction::SetServerType { server, server_type } => {
                let facts = self.server(server)?;
                let changed =
                    std::mem::replace(&mut facts.server_type, server_type.clone()) != *server_type;
                if let Some(node) = NodeName::new(server.as_str()).ok().filter(|_| changed) {
                    self.note_reboot(&node);
                }
                Ok(changed)
            }
            CloudAction::SetBackups { server, enabled } => {
                let server = self.server(server)?;
                Ok(std::mem::replace(&mut server.backups, *enabled) != *enabled)
            }
            CloudAction::CreateFloatingIp { name, home_location, .. } => {
                let id = self.next_id();
                let number = u32::try_from(id).unwrap_or(0);
                let ip = Ipv4Addr::from(FLOATING_FIRST.saturating_add(number));
                let home_location = home_location.clone();
                let facts = FloatingIpFacts { id, ip, home_location, server: None };
                Ok(insert(&mut self.cloud.floating_ips, name, facts))
            }
            CloudAction::AssignFloatingIp { name, server } => {
                let server = self.server(server)?.id;
                let found = self.cloud.floating_ips.get_mut(name);
                let facts = found.ok_or_else(|| missing("floating IP", name))?;
                let was_assigned = facts.server.is_some();
                facts.server = facts.server.or(Some(server));
                Ok(!was_assigned)
            }
            CloudAction::CreateVolume { name, size_gb, location, .. } => {
                let (id, location) = (self.next_id(), location.clone());
                let size_gb = u64::from(*size_gb);
                let facts = VolumeFacts { id, size_gb, location, server: None };
                Ok(insert(&mut self.cloud.volumes, name, facts))
            }
            CloudAction::GrowVolume { name, size_gb } => {
                let found = self.cloud.volumes.get_mut(name);
                let facts = found.ok_or_else(|| missing("volume", name))?;
                let size_gb = u64::from(*size_gb).max(facts.size_gb);
                Ok(std::mem::replace(&mut facts.size_gb, size_gb) != size_gb)
            }
            CloudAction::AttachVolume { name, server } => {
                let server = self.server(server)?.id;
                let found = self.cloud.volumes.get_mut(name);
                let facts = found.ok_or_else(|| missing("volume", name))?;
                if facts.server.is_some_and(|at| at != server) {
                    return Err(EffectError::new(format!("volume {name} is attached elsewhere")));
                }
                Ok(facts.server.replace(server).is_none())
            }
            CloudAction::DetachVolume { name, server } => {
                let server = self.server(server)?.id;
                let found = self.cloud.volumes.get_mut(name);
                let facts = found.ok_or_else(|| missing("volume", name))?;
                Ok(facts.server.take_if(|at| *at == server).is_some())
            }
            CloudAction::DeleteFloatingIp { name } => {
                Ok(self.cloud.floating_ips.remove(name).is_some())
            }
            CloudAction::DeleteVolume { name } => Ok(self.cloud.volumes.remove(name).is_some()),
            other => self.change_dns(other),
        }
    }

    fn change_dns(&mut self, action: &CloudAction) -> Result<bool, EffectError> {
        match action {
            CloudAction::CreateZone { name, .. } => {
                let facts = ZoneFacts { id: self.next_id(), ours: true, ..ZoneFacts::default() };
                Ok(insert(&mut self.cloud.zones, name, facts))
            }
            CloudAction::CreateRecords { zone, name, ttl_s, floating_ips, .. } => {
                let mut addresses = Vec::new();
                for floating_ip in floating_ips {
                    let found = self.cloud.floating_ips.get(floating_ip);
                    let facts = found.ok_or_else(|| missing("floating IP", floating_ip))?;
                    addresses.push(facts.ip.to_string());
                }
                let facts = RecordFacts { ours: true, ttl_s: Some(*ttl_s), addresses };
                Ok(insert(&mut self.zone(zone)?.records, name, facts))
            }
            CloudAction::SetAlias { zone, name, target, .. } => {
                self.zone(zone)?.records.remove(name);
                let before = self.zone(zone)?.aliases.insert(name.clone(), target.clone());
                Ok(before.as_ref() != Some(target))
            }
            CloudAction::DeleteAlias { zone, name } => {
                Ok(self.zone(zone)?.aliases.remove(name).is_some())
            }
            CloudAction::SetOnlyAddress { address } => {
                let only = self.cloud.floating_ips.get(&address.floating_ip);
                let only = Vec::from_iter(only.map(|it| it.ip.to_string()));
                let records = self.zone(&address.zone)?.records.get_mut(&address.name);
                let records = records.ok_or_else(|| missing("DNS name", &address.name))?;
                Ok(std::mem::replace(&mut records.addresses, only.clone()) != only)
            }
            CloudAction::SetRecordsTtl { zone, name, ttl_s } => {
                let records = self.zone(zone)?.records.get_mut(name);
                let missing = || EffectError::new(format!("there is no {name} in {zone}"));
                let records = records.ok_or_else(missing)?;
                Ok(records.ttl_s.replace(*ttl_s) != Some(*ttl_s))
            }
            CloudAction::DeleteRecords { zone, name } => {
                Ok(self.zone(zone)?.records.remove(name).is_some())
            }
            CloudAction::DeleteZone { name } => Ok(self.cloud.zones.remove(name).is_some()),
            _ => Ok(false),
        }
    }

    /// Detaches everything from a deleted server.
    pub(super) fn detach_all_from(&mut self, server: Option<u64>) {
        let Some(server) = server else { return };
        for facts in self.cloud.floating_ips.values_mut() {
            facts.server.take_if(|at| *at == server);
        }
        for facts in self.cloud.volumes.values_mut() {
            facts.server.take_if(|at| *at == server);
        }
    }

    fn zone(&mut self, name: &str) -> Result<&mut ZoneFacts, EffectError> {
        self.cloud.zones.get_mut(name).ok_or_else(|| missing("zone", name))
    }
}
