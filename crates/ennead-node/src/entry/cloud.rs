//! Moves the site's floating IPs, with the cloud's token or through another load balancer that has
//! it.

use std::time::Duration;

use ennead_hcloud::{Client, RetryPolicy};
use serde::{Deserialize, Serialize};

use super::config::Config;
use crate::guard::cloud::read_token;
use crate::problem::chain;

/// Timeout for a request to another load balancer, which has to wait for the cloud's action.
const PROXY_MAX: Duration = Duration::from_secs(30);
/// How long a dead one delays the request to the next.
const PROXY_CONNECT_MAX: Duration = Duration::from_secs(1);

/// Timeout for the cloud's action that changes a DNS record. Source: the ACME client lego.
const RECORD_ACTION_MAX: Duration = Duration::from_mins(1);

/// This node's access to the cloud.
pub(super) enum Cloud {
    /// This node has a token.
    Direct(Client),
    /// This node runs pods, so it has no token and sends requests to these load balancers.
    Proxied {
        /// A client that presents this node's certificate.
        http: reqwest::Client,
        /// Their URLs. The first one that answers is used.
        proxies: Vec<String>,
    },
}

/// The server that a floating IP is assigned to, and whether this request moved it there.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Held {
    /// The cloud's id of the server.
    pub(super) server: Option<u64>,
    pub(super) moved: bool,
}

impl Cloud {
    pub(super) fn new(config: &Config) -> Result<Self, String> {
        if config.proxies.is_empty() {
            return Ok(Self::Direct(client(config, PROXY_MAX)?));
        }
        // The client allows a third of its timeout for connecting.
        let http = super::tls_files(&config.etcd)?.http(PROXY_CONNECT_MAX * 3)?;
        Ok(Self::Proxied { http, proxies: config.proxies.clone() })
    }

    /// Returns the server that a floating IP is assigned to.
    pub(super) async fn holder(&self, address: u64) -> Result<Option<u64>, String> {
        match self {
            Self::Direct(client) => {
                let ip = client.floating_ip(address).await;
                ip.map(|ip| ip.server).map_err(|error| chain(&error))
            }
            Self::Proxied { .. } => Ok(self.request(reqwest::Method::GET, address).await?.server),
        }
    }

    /// Assigns a floating IP to a server; returns false if it was already assigned to it. Through
    /// another load balancer, it can only be assigned to this node's own server.
    pub(super) async fn take(&self, address: u64, server: u64) -> Result<bool, String> {
        match self {
            Self::Direct(client) => {
                client.ensure_held(address, server).await.map_err(|error| chain(&error))
            }
            Self::Proxied { .. } => Ok(self.request(reqwest::Method::POST, address).await?.moved),
        }
    }

    async fn request(&self, method: reqwest::Method, address: u64) -> Result<Held, String> {
        let Self::Proxied { http, proxies } = self else {
            return Err("no load balancer to ask".to_owned());
        };

        let mut problems = Vec::new();
        for proxy in proxies {
            let request = http.request(method.clone(), format!("{proxy}/addresses/{address}"));
            match request.timeout(PROXY_MAX).send().await {
                Ok(answer) if answer.status().is_success() => {
                    return answer.json().await.map_err(|error| chain(&error));
                }
                Ok(answer) => {
                    let status = answer.status();
                    let why = answer.text().await.unwrap_or_default();
                    problems.push(format!("{proxy} answered {status}: {why}"));
                }
                Err(error) => problems.push(chain(&error)),
            }
        }

        Err(format!("no load balancer with a token handled the request: {}", problems.join("; ")))
    }
}

/// Returns a client for changes of DNS records.
pub(super) fn dns_client(config: &Config) -> Result<Client, String> {
    client(config, RECORD_ACTION_MAX)
}

/// Returns a client for the cloud with short timeouts.
fn client(config: &Config, action_max: Duration) -> Result<Client, String> {
    let policy = RetryPolicy {
        connect_max: Duration::from_secs(1),
        answer_max: Duration::from_secs(3),
        total_max: Duration::from_secs(10),
        action_max,
        pause_min: Duration::from_millis(100),
        pause_max: Duration::from_secs(1),
        is_urgent: true,
        ..RetryPolicy::default()
    };

    let token = read_token(&config.cloud.token)?;
    Client::new(&config.cloud.endpoint, &token, policy).map_err(|error| chain(&error))
}
