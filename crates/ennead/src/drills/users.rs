//! Simulated users: HTTPS requests from this machine at a constant rate.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use ennead_host::clock::pause_for;
use reqwest::StatusCode;

use super::client::Client;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;

/// What users request, and how often.
pub(crate) struct Users<'a> {
    /// The addresses to use in turn. With `host`, only the first is used.
    pub(crate) addresses: &'a [Ipv4Addr],
    /// The host name, if the application has one.
    pub(crate) host: Option<&'a str>,
    pub(crate) path: &'a str,
    pub(crate) pace: Pace,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    /// Time from the start of one request to the start of the next.
    interval: Duration,
    /// Timeout for a response.
    timeout: Duration,
}

/// The pace for measuring an outage: a short interval and a short timeout.
pub(crate) const OUTAGE: Pace =
    Pace { interval: Duration::from_millis(20), timeout: Duration::from_secs(1) };
/// The pace for counting failed requests during changes that take minutes.
pub(crate) const CHANGES: Pace =
    Pace { interval: Duration::from_millis(100), timeout: Duration::from_secs(10) };

impl Users<'_> {
    /// Sends requests and records their results in `client`. Returns only if no request can be sent.
    pub(crate) async fn browse(&self, client: &Client) -> CommandError {
        let Pace { interval, timeout } = self.pace;
        // The drill does not test the certificate, and one from a staging authority is not trusted.
        let mut http = reqwest::Client::builder()
            .tls_danger_accept_invalid_certs(true)
            // With HTTP/1, a request that times out closes its connection. With HTTP/2 the connection would stay open,
            // and later requests would wait in it for TCP's retransmissions.
            .http1_only()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .timeout(timeout);
        if let (Some(host), Some(address)) = (self.host, self.addresses.first()) {
            http = http.resolve(host, SocketAddr::from((*address, 443)));
        }
        let http = match http.build().or_exit(Exit::Internal) {
            Ok(http) => http,
            Err(error) => return error,
        };
        for address in self.addresses.iter().cycle() {
            let at = self.host.map_or_else(|| address.to_string(), str::to_owned);
            let request = http.get(format!("https://{at}{}", self.path));
            let client = client.clone();
            drop(tokio::spawn(async move { client.send(served(request)).await }));
            pause_for(interval).await;
        }
        CommandError::new(Exit::Internal, "there is no address to send requests to")
    }
}

/// Sends a request. Any status below 500 counts as served: whether the page exists is up to the application.
async fn served(request: reqwest::RequestBuilder) -> Result<(), String> {
    match request.send().await {
        Err(error) => Err(crate::error::chain(&error)),
        Ok(answer) if answer.status() >= StatusCode::INTERNAL_SERVER_ERROR => {
            Err(format!("status {}", answer.status()))
        }
        Ok(_) => Ok(()),
    }
}
