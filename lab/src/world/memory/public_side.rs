//! Simulated floating addresses, filters and names.

use std::net::Ipv4Addr;

use async_trait::async_trait;

use super::{MemoryWorld, error};
use crate::names::NameServer;
use crate::world::{PacketFilter, PublicSide, WorldError, ZoneSeed};

impl MemoryWorld {
    /// Drops all routes and filters, like a reboot of the machine.
    pub fn forget_public_side(&self) {
        let mut memory = self.memory();
        memory.floating.clear();
        for server in memory.servers.values_mut() {
            server.filter = None;
        }
    }

    /// Returns the server that a floating address is routed to.
    pub fn floating(&self, ip: Ipv4Addr) -> Option<u64> {
        self.memory().floating.get(&ip).copied()
    }

    /// Returns a published zone.
    pub fn zone(&self, name: &str) -> Option<ZoneSeed> {
        self.memory().zones.get(name).cloned()
    }

    /// Returns the name server with the published zones. The caller provides its sockets.
    pub fn names(&self) -> &NameServer {
        &self.names
    }
}

#[async_trait]
impl PublicSide for MemoryWorld {
    async fn set_filter(
        &self,
        server: u64,
        filter: Option<&PacketFilter>,
    ) -> Result<(), WorldError> {
        self.call("set_filter", "server", server).await?;
        self.with_server(server, "set the packet filter", |server| server.filter = filter.cloned())
    }

    async fn route_floating(&self, ip: Ipv4Addr, server: Option<u64>) -> Result<(), WorldError> {
        self.call("route_floating", "server", server.unwrap_or_default()).await?;
        let mut memory = self.memory();
        match server {
            Some(server) => memory.floating.insert(ip, server),
            None => memory.floating.remove(&ip),
        };
        Ok(())
    }

    async fn publish_zone(&self, zone: &ZoneSeed) -> Result<(), WorldError> {
        self.call("publish_zone", "zone", 0).await?;
        self.names.publish(zone).map_err(|why| error("zone", 0, "publish", &why))?;
        self.memory().zones.insert(zone.name.clone(), zone.clone());
        Ok(())
    }

    async fn withdraw_zone(&self, name: &str) -> Result<(), WorldError> {
        self.call("withdraw_zone", "zone", 0).await?;
        self.names.withdraw(name);
        self.memory().zones.remove(name);
        Ok(())
    }
}
