//! The HTTP client of a drill's visitors.

use std::net::{Ipv4Addr, SocketAddr};

use reqwest::ClientBuilder;
use reqwest::redirect::Policy;
use rustls::ClientConfig;

/// Returns a client that reaches `host` at one address, and never tries another. Without `trusted`,
/// any certificate passes: the drills do not test it, and one from a staging CA is not trusted.
pub(super) fn browser(
    host: Option<&str>,
    address: Ipv4Addr,
    trusted: Option<&ClientConfig>,
) -> ClientBuilder {
    // With HTTP/1, a request that times out closes its connection. With HTTP/2 the connection would
    // stay open, and later requests would wait in it for TCP's retransmissions.
    let mut client = ClientBuilder::new().http1_only().no_proxy().redirect(Policy::none());
    if let Some(host) = host {
        client = client.resolve(host, SocketAddr::from((address, 443)));
    }
    match trusted {
        Some(config) => client.tls_backend_preconfigured(config.clone()),
        None => client.tls_danger_accept_invalid_certs(true),
    }
}
