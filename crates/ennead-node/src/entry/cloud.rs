//! Moves the site's floating IPs, with the cloud's token or through another load balancer that has
//! it.

use std::time::Duration;

use ennead_hcloud::{Client, RetryPolicy};

use super::config::Config;
use crate::problem::chain;
use crate::world::{Held, ProxyRequest, World};

/// Timeout for the cloud's action that moves a floating IP.
const MOVE_MAX: Duration = Duration::from_secs(30);
/// Timeout for the cloud's action that changes a DNS record. Source: the ACME client lego.
const RECORD_ACTION_MAX: Duration = Duration::from_mins(1);

/// This node's access to the cloud.
pub(super) enum Cloud<'a> {
    /// This node has a token.
    Direct(Client),
    /// This node runs pods, so it has no token and sends requests to other load balancers.
    Proxied(&'a dyn World, &'a Config),
}

impl<'a> Cloud<'a> {
    pub(super) async fn new(world: &'a dyn World, config: &'a Config) -> Result<Self, String> {
        if config.proxies.is_empty() {
            Ok(Self::Direct(client(world, config, MOVE_MAX).await?))
        } else {
            Ok(Self::Proxied(world, config))
        }
    }

    /// Returns the server that a floating IP is assigned to.
    pub(super) async fn holder(&self, address: u64) -> Result<Option<u64>, String> {
        match self {
            Self::Direct(client) => {
                let ip = client.floating_ip(address).await;
                ip.map(|ip| ip.server).map_err(|error| chain(&error))
            }
            Self::Proxied(world, config) => {
                Ok(ask_proxies(*world, config, ProxyRequest::Show(address)).await?.server)
            }
        }
    }

    /// Returns whether a server is known to be switched off. A proxy does not tell.
    pub(super) async fn is_off(&self, server: u64) -> Result<bool, String> {
        let Self::Direct(client) = self else { return Ok(false) };
        let server = client.server(server).await.map_err(|error| chain(&error))?;
        Ok(server.status == "off")
    }

    /// Assigns a floating IP to a server; returns false if it was already assigned to it. Through
    /// another load balancer, it can only be assigned to this node's own server.
    pub(super) async fn take(&self, address: u64, server: u64) -> Result<bool, String> {
        match self {
            Self::Direct(client) => {
                client.ensure_held(address, server).await.map_err(|error| chain(&error))
            }
            Self::Proxied(world, config) => {
                Ok(ask_proxies(*world, config, ProxyRequest::Take(address)).await?.moved)
            }
        }
    }
}

/// Asks the proxies in turn, until one has handled the request.
async fn ask_proxies(
    world: &dyn World,
    config: &Config,
    request: ProxyRequest,
) -> Result<Held, String> {
    let mut problems = Vec::new();
    for proxy in &config.proxies {
        match world.ask_token_proxy(&config.etcd, proxy, request).await {
            Ok(held) => return Ok(held),
            Err(problem) => problems.push(problem),
        }
    }
    Err(format!("no load balancer with a token handled the request: {}", problems.join("; ")))
}

/// Returns a client for changes of DNS records.
pub(super) async fn dns_client(world: &dyn World, config: &Config) -> Result<Client, String> {
    client(world, config, RECORD_ACTION_MAX).await
}

/// Returns a client for the cloud with short timeouts.
async fn client(
    world: &dyn World,
    config: &Config,
    action_max: Duration,
) -> Result<Client, String> {
    let policy = RetryPolicy {
        // The loops try again, with growing pauses.
        tries_max: 4,
        connect_max: Duration::from_secs(1),
        answer_max: Duration::from_secs(3),
        total_max: Duration::from_secs(10),
        action_max,
        pause_min: Duration::from_millis(100),
        pause_max: Duration::from_secs(1),
        ..RetryPolicy::default()
    };

    let token = world.cloud_token(&config.cloud.token).await?;
    world.cloud(&config.cloud.endpoint, &token, policy)
}
