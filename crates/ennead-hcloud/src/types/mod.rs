//! The API's JSON objects.
//!
//! Response fields that ennead does not need are optional, because the cloud removes some every
//! year.

mod action;
mod catalogue;
mod firewall;
mod floating_ip;
mod network;
mod pricing;
mod server;
mod small;
mod volume;
mod zone;

pub use action::{Action, ActionError, ActionResource, ApiError, ApiErrorBody, Meta, Pagination};
pub use catalogue::{
    Deprecation, Image, ImageCreatedFrom, ImageProtection, Location, LocationPrice, Price,
    ServerType, ServerTypeLocation,
};
pub use firewall::{
    CreateFirewall, CreateServerFirewall, Firewall, FirewallResource, FirewallRule,
    FirewallSelector, FirewallServer,
};
pub use floating_ip::{CreateFloatingIp, DnsPointer, FloatingIp, IpProtection};
pub use network::{AttachToNetwork, CreateNetwork, Network, NetworkProtection, Subnet};
pub use pricing::{AddressPrices, BackupPrice, GbPrice, LocationRate, NamedPrices, Pricing};
pub use server::{
    CreateServer, CreateServerPublicNet, PrivateNet, PublicIpv4, PublicIpv6, PublicNet, Server,
    ServerCreated, ServerProtection,
};
pub use small::{CreatePlacementGroup, CreateSshKey, Labels, PlacementGroup, SshKey};
pub use volume::{CreateVolume, Volume, VolumeAssignee, VolumeProtection};
pub use zone::{
    AuthoritativeNameservers, CreateRrSet, CreateZone, ResourceRecord, RrSet, RrSetProtection,
    Zone, ZoneProtection,
};

/// Deserializes a field that ennead does not need. Falls back to the default if the field's format
/// has changed.
fn or_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: serde::Deserializer<'de>,
    T: serde::de::DeserializeOwned + Default,
{
    let value: serde_json::Value = serde::Deserialize::deserialize(deserializer)?;
    Ok(serde_json::from_value(value).unwrap_or_default())
}

/// Serializes objects without their null fields, which the API sends in responses but refuses in
/// requests.
fn without_nulls<S, T>(objects: &[T], serializer: S) -> Result<S::Ok, S::Error>
where
    S: serde::Serializer,
    T: serde::Serialize,
{
    let mut list = serde_json::to_value(objects).map_err(serde::ser::Error::custom)?;
    for object in list.as_array_mut().into_iter().flatten().filter_map(|it| it.as_object_mut()) {
        object.retain(|_, value| !value.is_null());
    }
    serde::Serialize::serialize(&list, serializer)
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// The guard must be able to see that a server is off, whichever other fields the cloud
    /// removes.
    #[test]
    fn a_server_needs_only_the_fields_that_ennead_uses() {
        let server = json!({"id": 1, "name": "a", "status": "off", "labels": {}, "image": {"id": 2},
            "public_net": {"ipv4": {"ip": "192.0.2.1"}}, "private_net": [{"network": 3, "ip": "10.0.0.2"}],
            "server_type": {"name": "cx33", "prices": [{}]}, "location": {"name": "fsn1"}});
        assert_eq!(from_value::<Server>(server).unwrap().status, "off");
    }

    #[test]
    fn a_volume_names_its_server_in_either_way() {
        for (field, value, server) in [
            ("server", json!(7), Some(7)),
            ("assignee", json!({"type": "server", "id": 7}), Some(7)),
            ("assignee", json!({"type": "other", "id": 7}), None),
            ("assignee", json!(null), None),
        ] {
            let volume = json!({"id": 1, "name": "a", "size": 10, "labels": {}, "location": {"name": "fsn1"}, field: value});
            assert_eq!(from_value::<Volume>(volume).unwrap().attached_to(), server);
        }
    }
}
