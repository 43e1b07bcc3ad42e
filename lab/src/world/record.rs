//! Stored data about servers and networks.

use ennead_host::files;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

use camino::{Utf8Path, Utf8PathBuf};

use super::cause::Cause;
use super::place::{DiskPlace, LabPlace, ids};
use super::{Attachment, NetworkSeed, PacketFilter, ServerSeed};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServerRecord {
    /// The data that it was created from.
    pub(crate) seed: ServerSeed,
    /// The base image. The server's disk works only with this one.
    pub(crate) image: Utf8PathBuf,
    /// Its private networks.
    pub(crate) attached: Vec<Attached>,
    /// The packet filter of its public interface; `None` allows everything.
    #[serde(default)]
    pub(crate) filter: Option<PacketFilter>,
    /// Floating addresses that are routed to it.
    #[serde(default)]
    pub(crate) floating: Vec<Ipv4Addr>,
    /// Whether it has a separate disk instead of a part of this machine's.
    #[serde(default)]
    pub(crate) own_disk: bool,
}

/// A private network of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Attached {
    /// The number of its interface, counted from 0; kept while attached.
    pub(crate) slot: u8,
    /// The network and the server's address in it.
    pub(crate) attachment: Attachment,
}

impl ServerRecord {
    /// Returns the location of its disk.
    pub(crate) fn disk(&self, place: &LabPlace) -> DiskPlace {
        place.server(self.seed.id).disk(self.own_disk)
    }

    pub(crate) fn attached_to(&self, network: u64) -> Option<&Attached> {
        self.attached.iter().find(|attached| attached.attachment.network == network)
    }

    /// Adds an attachment in the lowest free slot, or returns the existing one.
    pub(crate) fn attach(&mut self, attachment: &Attachment) -> Attached {
        if let Some(attached) = self.attached_to(attachment.network) {
            return attached.clone();
        }

        let used = |slot: &u8| self.attached.iter().any(|attached| attached.slot == *slot);
        let slot = (0..u8::MAX).find(|slot| !used(slot)).unwrap_or(u8::MAX);
        let attached = Attached { slot, attachment: attachment.clone() };
        self.attached.push(attached.clone());
        attached
    }

    /// Removes an attachment and returns it.
    pub(crate) fn detach(&mut self, network: u64) -> Option<Attached> {
        let index = self.attached.iter().position(|it| it.attachment.network == network)?;
        Some(self.attached.remove(index))
    }
}

/// Reads a server's record; `None` if it does not exist.
pub(crate) fn find_server(place: &LabPlace, server: u64) -> Result<Option<ServerRecord>, Cause> {
    load(&place.server(server).record())
}

/// Reads all servers' records, except for servers that are being removed.
pub(crate) fn all_servers(place: &LabPlace) -> Result<Vec<ServerRecord>, Cause> {
    let mut ids = ids(&place.servers())?;
    ids.sort_unstable();
    let records = ids.into_iter().map(|id| find_server(place, id));
    records.filter_map(Result::transpose).collect()
}

/// Reads a server's record.
pub(crate) fn load_server(place: &LabPlace, server: u64) -> Result<ServerRecord, Cause> {
    find_server(place, server)?.ok_or_else(|| Cause("there is no such server".to_owned()))
}

/// Writes a server's record. Its user data may contain keys, so only root can read it.
pub(crate) fn save_server(place: &LabPlace, record: &ServerRecord) -> Result<(), Cause> {
    save(&place.server(record.seed.id).record(), record)
}

/// Reads the data that a network was created from, with later changes.
pub(crate) fn load_network(place: &LabPlace, network: u64) -> Result<NetworkSeed, Cause> {
    load(&network_path(place, network))?
        .ok_or_else(|| Cause(format!("there is no network {network}")))
}

/// Writes a network's record.
pub(crate) fn save_network(place: &LabPlace, seed: &NetworkSeed) -> Result<(), Cause> {
    save(&network_path(place, seed.id), seed)
}

/// Removes a network's record.
pub(crate) fn remove_network(place: &LabPlace, network: u64) -> Result<(), Cause> {
    files::remove(&network_path(place, network))?;
    Ok(())
}

fn network_path(place: &LabPlace, network: u64) -> Utf8PathBuf {
    place.networks().join(format!("{network}.json"))
}

/// Reads a record; `None` if it does not exist.
pub(crate) fn load<T: DeserializeOwned>(path: &Utf8Path) -> Result<Option<T>, Cause> {
    let Some(bytes) = files::read(path)? else { return Ok(None) };
    serde_json::from_slice(&bytes).map(Some).map_err(|error| Cause(format!("{path}: {error}")))
}

/// Writes a record that only root can read.
pub(crate) fn save<T: Serialize>(path: &Utf8Path, value: &T) -> Result<(), Cause> {
    let bytes = serde_json::to_vec_pretty(value).map_err(|error| Cause::of(&error))?;
    Ok(files::write_private(path, bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attachment(network: u64) -> Attachment {
        Attachment { network, ip: [10, 0, 0, 2].into(), mac: "86:00:00:00:00:01".to_owned() }
    }

    #[test]
    fn the_next_network_gets_a_freed_interface() {
        let text = r#"{"seed": {"id": 1, "name": "a", "image": "debian-13", "location": "fsn1",
            "network_zone": "eu-central", "public_ip": null, "public_mac": "96:00:00:00:00:01",
            "ssh_keys": [], "user_data": null, "memory_bytes": 1, "cores": 1, "disk_gb": 1},
            "image": "/image", "attached": []}"#;
        let mut record: ServerRecord = serde_json::from_str(text).unwrap();

        assert_eq!(record.attach(&attachment(7)).slot, 0);
        assert_eq!(record.attach(&attachment(8)).slot, 1);
        assert_eq!(record.attach(&attachment(8)).slot, 1);

        assert_eq!(record.detach(7).map(|attached| attached.slot), Some(0));
        assert_eq!(record.attach(&attachment(9)).slot, 0);
    }
}
