//! Simulated users: HTTPS requests from this machine at a constant rate.

use std::collections::btree_map::{BTreeMap, Entry};
use std::convert::Infallible;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::{pause_for, timeout, wait_until};
use ennead_model::App;
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use tokio::sync::Semaphore;

use super::addresses::Addresses;
use super::answer::Answer;
use super::browser::browser;
use super::client::{Client, Failure};

/// How long an idle connection is kept. Load balancers close one after 60 s, or after 10 s if it
/// was never used, and a request that is sent just then fails without any fault.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// How long a visitor waits for an answer, as the least patient browsers do.
const VISIT_MAX: Duration = Duration::from_mins(1);
/// After this silence, a visitor gives up connecting, or tests an open connection.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// How many requests may wait at once. Each has a connection, and both this machine and the load
/// balancers limit those.
const WAITING_MAX: usize = 150;

/// Pause between requests while a drill waits for the first answer.
const FIRST_EVERY: Duration = Duration::from_millis(500);

/// What users request.
pub struct Page<'a> {
    /// The host name, if the application has one.
    pub(crate) host: Option<String>,
    pub(crate) path: &'a str,
    /// Whether an application must answer, and not the load balancer in its place.
    pub(crate) needs_route: bool,
}

/// Users who have seen a page before the fault, and expect the same answer from then on.
pub struct Users<'a> {
    page: Page<'a>,
    /// The addresses to use in turn.
    addresses: &'a Addresses,
    pace: Pace,
    expected: Answer,
}

/// How often users send requests, and how long they wait.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Time from the start of one request to the start of the next.
    interval: Duration,
    /// Timeout for a response.
    timeout: Duration,
    /// The longest wait that still counts as good service; `None` if every answer does.
    slow: Option<Duration>,
    /// How many addresses a request may try.
    addresses_max: usize,
}

/// The pace for measuring an outage: a short interval and a short timeout.
pub const OUTAGE: Pace = Pace {
    interval: Duration::from_millis(20),
    timeout: Duration::from_secs(1),
    slow: None,
    addresses_max: 1,
};
/// The pace of visitors with browsers, during a fault.
pub(crate) const VISITS: Pace = Pace {
    interval: Duration::from_millis(100),
    timeout: VISIT_MAX,
    slow: Some(Duration::from_secs(2)),
    addresses_max: usize::MAX,
};
/// Their pace during changes that take minutes, in which a switchover holds requests.
pub(crate) const CHANGES: Pace = Pace { slow: Some(Duration::from_secs(10)), ..VISITS };

/// Returns whether [`Users`] can reach an application. They have neither the VPN nor a key.
pub fn can_browse(app: &App) -> bool {
    app.is_public() && app.route.as_ref().is_some_and(|route| !route.api_key)
}

impl<'a> Page<'a> {
    /// Returns the page at an application's route.
    pub fn of(app: &'a App) -> Self {
        let route = app.route.as_ref();
        let host = route.and_then(ennead_model::Route::main_host);
        Self { host, path: route.map_or("/", |route| route.path.as_str()), needs_route: true }
    }

    /// Returns a page that shows whether a load balancer answers, with or without applications.
    pub fn of_entry() -> Self {
        Self { host: None, path: "/", needs_route: false }
    }

    /// Requests the page once.
    pub(crate) async fn ask(&self, address: Ipv4Addr) -> Result<Answer, String> {
        let browser = self.client(address).map_err(|error| error.message)?;
        let request = browser.get(self.url(address)).timeout(SILENCE_MAX);
        Answer::to(request).await.map_err(|error| chain(&error))
    }

    /// Fails if the load balancer has answered in the place of the application. It would do so
    /// whatever happens to the application.
    pub(crate) fn require_route(
        &self,
        address: Ipv4Addr,
        answer: Answer,
    ) -> Result<(), CommandError> {
        if !self.needs_route || answer != Answer::NoRoute {
            return Ok(());
        }
        let message = format!("the load balancer has no application for {}", self.url(address));
        Err(CommandError::blocked(message)
            .hint("compare it with `host` and `path` in the spec, and run `ennead deploy`"))
    }

    pub(super) fn url(&self, address: Ipv4Addr) -> String {
        let at = self.host.clone().unwrap_or_else(|| address.to_string());
        format!("https://{at}{}", self.path)
    }

    fn client(&self, address: Ipv4Addr) -> Result<reqwest::Client, CommandError> {
        let client = browser(self.host.as_deref(), address, None)
            .pool_idle_timeout(IDLE_MAX)
            .connect_timeout(SILENCE_MAX)
            .tcp_keepalive(SILENCE_MAX);
        client.build().or_exit(Exit::Internal)
    }
}

impl<'a> Users<'a> {
    /// Requests the page until it is served, for at most `patience`, and remembers the answer.
    ///
    /// # Errors
    /// The page is not served in time, or the load balancer has no route for it.
    pub async fn meet(
        page: Page<'a>,
        addresses: &'a Addresses,
        pace: Pace,
        patience: Duration,
    ) -> Result<Self, CommandError> {
        let address = addresses.at(0).first().copied().ok_or_else(no_address)?;
        let waiting = wait_until(patience, FIRST_EVERY, || async {
            let answer = page.ask(address).await?;
            answer.require_service().map(|()| answer)
        });
        let expected =
            tell_while("waiting until requests succeed", waiting).await.map_err(|late| {
                let message =
                    format!("{} is not served before the fault: {late}", page.url(address));
                CommandError::new(Exit::DrillFailed, message)
                    .hint("see `ennead status`; a new application needs `ennead deploy` first")
            })?;

        page.require_route(address, expected)?;
        Ok(Self { page, addresses, pace, expected })
    }

    /// Sends requests and records their results in `client`. Returns only if no request can be
    /// sent.
    pub async fn browse(&self, client: &Client) -> CommandError {
        let Err(error) = self.send_all(client).await;
        error
    }

    /// Like [`Users::browse`], for users who resolve the entry's name again when it expires.
    pub(crate) async fn visit(&self, session: &Session, client: &Client) -> CommandError {
        tokio::select! {
            error = self.browse(client) => error,
            never = Box::pin(self.addresses.follow::<CommandError>(session)) => never,
        }
    }

    async fn send_all(&self, client: &Client) -> Result<Infallible, CommandError> {
        let mut browsers: BTreeMap<Ipv4Addr, reqwest::Client> = BTreeMap::new();
        let seats = Arc::new(Semaphore::new(WAITING_MAX));
        let mut turn = 0;
        loop {
            let seat = Arc::clone(&seats).acquire_owned().await.or_exit(Exit::Internal)?;
            let mut attempts = Vec::new();
            for address in self.addresses.at(turn).into_iter().take(self.pace.addresses_max) {
                let browser = match browsers.entry(address) {
                    Entry::Occupied(entry) => entry.into_mut(),
                    Entry::Vacant(new) => new.insert(self.page.client(address)?),
                };
                attempts.push(browser.get(self.page.url(address)));
            }

            let (client, pace, expected) = (client.clone(), self.pace, self.expected);
            let request = Box::pin(async move {
                let result = timeout(pace.timeout, served(attempts, expected)).await;
                drop(seat);
                let late = || format!("no answer within {} s", pace.timeout.as_secs());
                result.unwrap_or_else(|| Err(Failure::Unanswered(late())))
            });
            tokio::spawn(async move { client.send(pace.slow, request).await });

            pause_for(self.pace.interval).await;
            turn += 1;
        }
    }
}

fn no_address() -> CommandError {
    CommandError::new(Exit::Internal, "there is no address to send requests to")
}

/// Requests a page from one address after the other, until one can be reached. Returns whether
/// that was not the first.
async fn served(attempts: Vec<reqwest::RequestBuilder>, expected: Answer) -> Result<bool, Failure> {
    let mut why = None;
    for request in attempts {
        match Answer::to(request).await {
            Ok(answer) => {
                return answer.require(expected).map(|()| why.is_some()).map_err(Failure::Other);
            }
            Err(error) if error.is_connect() || is_reset(&error) => why = Some(chain(&error)),
            Err(error) => return Err(Failure::Unanswered(chain(&error))),
        }
    }
    Err(Failure::Unanswered(why.unwrap_or_else(|| no_address().message)))
}

/// Returns whether a kernel has ended the connection: the server's, or ours after a silence.
fn is_reset(error: &(dyn Error + 'static)) -> bool {
    let kind = error.downcast_ref::<io::Error>().map(io::Error::kind);
    matches!(kind, Some(ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::TimedOut))
        || error.source().is_some_and(is_reset)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns a request to a server that answers with a status, or else resets the connection.
    async fn request(status: Option<u16>) -> reqwest::RequestBuilder {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let stream = listener.accept().await.unwrap().0;
            // Closing a connection with unread data resets it.
            stream.peek(&mut [0]).await.unwrap();
            let Some(status) = status else { return };

            let mut lines = BufReader::new(stream).lines();
            while !lines.next_line().await.unwrap().unwrap().is_empty() {}
            let text = format!("HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n");
            lines.get_mut().write_all(text.as_bytes()).await.unwrap();
        });
        reqwest::Client::builder().no_proxy().build().unwrap().get(url)
    }

    #[tokio::test]
    async fn a_reset_leads_to_the_next_address_and_an_error_does_not() {
        ennead_host::tls::install_provider();
        for (first, expected) in [(Some(200), Some(false)), (None, Some(true)), (Some(503), None)] {
            let attempts = vec![request(first).await, request(Some(200)).await];
            let result = served(attempts, Answer::Status(reqwest::StatusCode::OK)).await;
            assert_eq!(result.ok(), expected, "{first:?}");
        }
    }
}
