//! Routes: which requests to an entry go to which application.

use std::net::SocketAddrV4;

use serde::{Deserialize, Serialize};

use crate::names::RouteName;

/// A route. If several match a request, the closest [`HostMatch`] wins, then the longest path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub name: RouteName,
    /// The requests' host names, in lower case; empty matches any. `*.example.com` matches one more
    /// label.
    #[serde(rename = "host")]
    pub hosts: Vec<String>,
    /// The path of the requests, starting with `/`: `/api` also matches everything below `/api/`.
    pub path: String,
    /// Whether `path` is removed before requests are forwarded, as if the application had its own
    /// host.
    #[serde(default)]
    pub strip_path: bool,
    /// Whether other websites may send requests (CORS).
    #[serde(default)]
    pub cors: bool,
    /// Whether requests need a Supabase API key.
    #[serde(default)]
    pub api_key: bool,
    /// Where the requests are forwarded to.
    pub backends: Backends,
}

/// How a route matches a host name, from the closest to the widest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostMatch {
    Exact,
    Wildcard,
    Any,
}

impl Route {
    /// Returns a route that forwards requests as they are, without CORS or an API key.
    pub fn new(name: RouteName, hosts: Vec<String>, path: String, backends: Backends) -> Self {
        Self { name, hosts, path, strip_path: false, cors: false, api_key: false, backends }
    }

    /// Returns how it matches a host name; `None` if it does not.
    pub fn matches(&self, name: &str) -> Option<HostMatch> {
        if self.hosts.is_empty() {
            return Some(HostMatch::Any);
        }

        let parent = name.split_once('.').map(|(_, parent)| parent);
        let matches = |host: &String| match wildcard_domain(host) {
            Some(domain) => (Some(domain) == parent).then_some(HostMatch::Wildcard),
            None => (host == name).then_some(HostMatch::Exact),
        };
        self.hosts.iter().filter_map(matches).min()
    }

    /// Returns a name for the platform's own requests: the first exact one, or else one below the
    /// first wildcard.
    pub fn main_host(&self) -> Option<String> {
        let exact = self.hosts.iter().find(|host| wildcard_domain(host).is_none());
        Some(exact.or(self.hosts.first())?.replace('*', "any"))
    }
}

/// Returns `example.com` for `*.example.com`; `None` for an exact name.
pub fn wildcard_domain(host: &str) -> Option<&str> {
    host.strip_prefix("*.")
}

/// What answers the requests of a route. Servers get them over plain HTTP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Backends {
    /// These addresses in the private networks.
    Addresses(Vec<SocketAddrV4>),
    /// This port of every Kubernetes worker.
    NodePort(u16),
    /// An application in the spec: this port of the workers with a replica. On these workers,
    /// health checks of the next port succeed.
    App(u16),
    /// No server: users are sent to the same path and query at this host name.
    Redirect(String),
}
