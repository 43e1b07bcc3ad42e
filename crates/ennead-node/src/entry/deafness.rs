//! Keeps a load balancer that hears no other server from taking an address.
//!
//! Keepalived elects it as soon as it misses the master, which is before its own checks show that
//! the fault is its own.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures::future::select_ok;
use reqwest::Url;
use tokio::time::timeout;

use super::cloud::Cloud;
use super::config::{Address, Config};
use super::floating_ips::is_here;
use crate::world::World;

/// Another server answers in milliseconds. This allows for one lost packet.
const CONNECT_MAX: Duration = Duration::from_millis(1500);
const HTTP_PORT: u16 = 80;

/// Returns whether this node would serve an address no worse than its holder.
pub(super) async fn may_take(
    world: &dyn World,
    config: &Config,
    cloud: &Cloud<'_>,
    address: &Address,
) -> Result<bool, String> {
    if config.peers.is_empty() || hears_another_server(world, config).await {
        return Ok(true);
    }

    // It serves as soon as it hears the others again. A server that is off never would.
    let holder = cloud.holder(address.id).await?;
    match config.peers.iter().find(|peer| Some(peer.server) == holder) {
        Some(peer) => cloud.is_off(peer.server).await,
        None => Ok(true),
    }
}

async fn hears_another_server(world: &dyn World, config: &Config) -> bool {
    let mut targets: Vec<(Ipv4Addr, u16)> = Vec::new();
    targets.extend(config.peers.iter().map(|peer| (peer.private, HTTP_PORT)));
    for url in config.etcd.endpoints.iter().filter_map(|url| Url::parse(url).ok()) {
        let address = url.host_str().and_then(|host| host.parse().ok());
        targets.extend(address.filter(|it| !is_here(world, *it)).zip(url.port()));
    }

    let connect = async |(address, port): (Ipv4Addr, u16)| match world
        .connect(&address.to_string(), port)
        .await
    {
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => Ok(()),
        result => result,
    };
    let first = select_ok(targets.into_iter().map(|target| Box::pin(connect(target))));
    matches!(timeout(CONNECT_MAX, first).await, Ok(Ok(_)))
}
