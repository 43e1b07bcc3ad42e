//! Simulated users: HTTPS requests from this machine at a constant rate.

use std::collections::btree_map::{BTreeMap, Entry};
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_model::App;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use reqwest::StatusCode;

use super::addresses::Addresses;
use super::client::{Client, Failure};

/// How long an idle connection is kept. Load balancers close one after 60 s, or after 10 s if it
/// was never used, and a request that is sent just then fails without any fault.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// What users request, and how often.
pub struct Users<'a> {
    /// The addresses to use in turn.
    pub addresses: &'a Addresses,
    /// The host name, if the application has one.
    pub host: Option<String>,
    pub path: &'a str,
    pub pace: Pace,
}

/// How often users send requests, and how long they wait.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Time from the start of one request to the start of the next.
    interval: Duration,
    /// Timeout for a response.
    timeout: Duration,
}

/// The pace for measuring an outage: a short interval and a short timeout.
pub const OUTAGE: Pace =
    Pace { interval: Duration::from_millis(20), timeout: Duration::from_secs(1) };
/// The pace for counting failed requests during changes that take minutes.
pub(crate) const CHANGES: Pace =
    Pace { interval: Duration::from_millis(100), timeout: Duration::from_secs(10) };

/// Returns whether [`Users`] can reach an application. They have neither the VPN nor a key.
pub fn can_browse(app: &App) -> bool {
    app.is_public() && app.route.as_ref().is_some_and(|route| !route.api_key)
}

impl<'a> Users<'a> {
    /// Returns users who request an application's route.
    pub(crate) fn of(app: &'a App, addresses: &'a Addresses, pace: Pace) -> Self {
        let route = app.route.as_ref();
        let host = route.and_then(ennead_model::Route::main_host);
        Self { addresses, host, path: route.map_or("/", |route| route.path.as_str()), pace }
    }

    /// Sends requests and records their results in `client`. Returns only if no request can be
    /// sent.
    pub async fn browse(&self, client: &Client) -> CommandError {
        let Err(error) = self.send_all(client).await;
        error
    }

    async fn send_all(&self, client: &Client) -> Result<Infallible, CommandError> {
        let mut browsers: BTreeMap<Ipv4Addr, reqwest::Client> = BTreeMap::new();
        let mut turn = 0;
        loop {
            let address = self.addresses.at(turn).ok_or_else(|| {
                CommandError::new(Exit::Internal, "there is no address to send requests to")
            })?;
            let browser = match browsers.entry(address) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(new) => new.insert(self.browser(address)?),
            };

            let at = self.host.clone().unwrap_or_else(|| address.to_string());
            let request = browser.get(format!("https://{at}{}", self.path));
            let client = client.clone();
            tokio::spawn(async move { client.send(served(request)).await });

            pause_for(self.pace.interval).await;
            turn += 1;
        }
    }

    /// Returns a client for one address. It never tries another one.
    fn browser(&self, address: Ipv4Addr) -> Result<reqwest::Client, CommandError> {
        // The drill does not test the certificate, and one from a staging CA is not trusted.
        let mut http = reqwest::Client::builder()
            .tls_danger_accept_invalid_certs(true)
            // With HTTP/1, a request that times out closes its connection. With HTTP/2 the
            // connection would stay open, and later requests would wait in it for TCP's
            // retransmissions.
            .http1_only()
            .pool_idle_timeout(IDLE_MAX)
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .timeout(self.pace.timeout);
        if let Some(host) = &self.host {
            http = http.resolve(host, SocketAddr::from((address, 443)));
        }
        http.build().or_exit(Exit::Internal)
    }
}

async fn served(request: reqwest::RequestBuilder) -> Result<(), Failure> {
    match request.send().await {
        Err(error) => Err(Failure::Unanswered(ennead_terminal::error::chain(&error))),
        Ok(answer) => judge(answer.status()).map_err(Failure::Other),
    }
}

/// Fails for a server error, and for the statuses with which a load balancer turns a request away
/// before the application sees it. Whether the page exists is up to the application.
fn judge(status: StatusCode) -> Result<(), String> {
    if status == StatusCode::TOO_MANY_REQUESTS {
        return Err(format!(
            "status {status}; if that is the load balancers' rate limit, raise `requests_max` in \
             [components.haproxy]"
        ));
    }

    let has_failed = status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT;
    if has_failed { Err(format!("status {status}")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_is_turned_away_has_failed() {
        let is_served = |code| judge(StatusCode::from_u16(code).unwrap()).is_ok();
        assert_eq!([200, 302, 401, 404].map(is_served), [true; 4]);
        assert_eq!([408, 429, 500, 503].map(is_served), [false; 4]);
    }
}
