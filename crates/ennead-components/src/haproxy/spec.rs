//! Options of HAProxy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Maximum number of connections from users to one load balancer, and of those through it to
    /// the database. One client address gets a tenth. Default for users: 4000 for each GiB of the
    /// node's memory, 64,000 at most; for the database: 4000. Each takes about 32 KiB. Effect of a
    /// change: reload.
    pub connections_max: Option<u32>,
    /// Maximum number of requests that one client address can send in 10 seconds, and have in
    /// progress. Above that, it gets status 429. For IPv6, a whole /64 network counts as one
    /// address. The platform's own pods have no limit. Default: 2500 on average over two minutes,
    /// so that an office of 200 can load its pages at once. 0 lifts all limits of an address, also
    /// that for connections: use it only for load tests. Effect of a change: reload.
    pub requests_max: Option<u32>,
    /// Networks of the proxies in front of the platform, such as Cloudflare's. For their requests,
    /// the client's address is the last one in `X-Forwarded-For`. Default: none; the header is
    /// ignored. Effect of a change: reload.
    pub proxies: Vec<String>,
    /// E-mail address for the certificate authority (CA). If you set it, you agree to the CA's
    /// terms, and it issues the certificates of all names that point to the platform. Default:
    /// none; the platform's own CA issues them, and browsers show a warning. Effect of a change:
    /// missing certificates are ordered.
    pub acme_contact: Option<String>,
    /// URL of the CA's ACME directory. Default: Let's Encrypt. Effect of a change: further
    /// certificates come from that CA.
    pub acme_directory: String,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            connections_max: None,
            requests_max: None,
            proxies: Vec::new(),
            acme_contact: None,
            acme_directory: "https://acme-v02.api.letsencrypt.org/directory".to_owned(),
        }
    }
}
