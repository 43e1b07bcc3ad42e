//! Sends requests at a fixed rate, and sums up their answers.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::{Stopwatch, pause_for, timeout};
use ennead_host::environment;
use ennead_host::tls;
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use rustls::client::Resumption;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use serde::Serialize;
use tokio::task::JoinSet;

use super::browser::browser;
use super::requests::Request;

/// New connections a second, at most. Each costs a TLS handshake, and real users do not arrive at
/// once.
const ARRIVALS_MAX: f64 = 250.0;
/// How long the last answers may take, in seconds.
const GRACE_S: f64 = 30.0;

/// What to send.
pub(crate) struct Load<'a> {
    pub(crate) addresses: &'a [Ipv4Addr],
    /// This machine's addresses to send from; if empty, the system chooses.
    pub(crate) sources: &'a [Ipv4Addr],
    pub(crate) host: &'a str,
    /// At least one.
    pub(crate) requests: &'a [Request],
    /// The headers of each user. Connections take them in turn.
    pub(crate) users: &'a [HeaderMap],
    /// The certificates of the platform's own CAs, as PEM.
    pub(crate) authorities: &'a str,
    /// Requests a minute.
    pub(crate) rate: u32,
    pub(crate) connections: u32,
    pub(crate) seconds: u32,
}

/// What came back.
#[derive(Debug, Default, Serialize)]
pub struct Answers {
    pub sent: u32,
    /// Requests without an answer, or with a status of 400 or more.
    pub failed: u32,
    /// The status of the first of them that had one.
    pub status: Option<u16>,
    /// Answers with a status of 300 to 399, as from a page that asks to sign in.
    pub redirected: u32,
    /// Why the first request without an answer got none.
    pub error: Option<String>,
    /// Requests a minute, while all connections were open.
    pub rate: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub longest_ms: f64,
}

impl Answers {
    /// Returns a line about the rate and the times, and one about failures.
    pub fn describe(&self, wanted: u32) -> [String; 2] {
        let Self { sent, failed, status, redirected, error, rate, p50_ms, p99_ms, longest_ms } =
            self;
        let status = status.map(|it| format!(", the first with status {it}"));
        let status = status.or(error.as_ref().map(|it| format!(": {it}"))).unwrap_or_default();
        let others = (*redirected > 0).then(|| format!("; {redirected} were redirected"));
        let times = format!("p50 {p50_ms:.1} ms, p99 {p99_ms:.1} ms, longest {longest_ms:.1} ms");
        [
            format!("{rate:.0} of {wanted} requests a minute; {times}"),
            format!("{failed} of {sent} requests failed{status}{}", others.unwrap_or_default()),
        ]
    }
}

/// A request that was sent. Times are in seconds, from the beginning of the load.
struct Sample {
    start_s: f64,
    took_s: f64,
    /// Its status, or why it has none.
    result: Result<u16, String>,
}

/// One connection, which sends one request at a time.
struct Connection {
    client: reqwest::Client,
    mix: Arc<[(reqwest::Url, Request)]>,
    /// Where in the mix it begins.
    first: usize,
    start_s: f64,
    interval_s: f64,
    requests: u32,
}

impl Load<'_> {
    /// Sends the requests. Each connection keeps its own steady pace, and they start one after
    /// another, so that their requests do not arrive in bursts.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small counts")]
    pub(crate) async fn send(&self) -> Result<Answers, CommandError> {
        let all = f64::from(self.connections);
        let interval_s = all * 60.0 / f64::from(self.rate);
        let ramp_s = (all / ARRIVALS_MAX / interval_s).ceil() * interval_s;
        let requests = ((ramp_s + f64::from(self.seconds)) / interval_s).ceil() as u32 + 1;

        let mut mix = Vec::new();
        for request in self.requests {
            let url = format!("https://{}{}", self.host, request.path);
            mix.push((url.parse().or_exit(Exit::Usage)?, request.clone()));
        }
        let mix: Arc<[_]> = mix.into();

        // Each connection is an open file.
        environment::allow_most_open_files().or_exit(Exit::Internal)?;
        let (trusted, mut connections) = (self.trusted(), Vec::new());
        for index in 0..self.connections {
            connections.push(Connection {
                client: self.client(index as usize, trusted.as_ref())?,
                mix: Arc::clone(&mix),
                first: index as usize * requests as usize,
                start_s: ramp_s * f64::from(index) / all,
                interval_s,
                requests,
            });
        }

        // Dropping the set, as after Ctrl-C, ends all connections.
        let clock = Stopwatch::start();
        let sending: JoinSet<_> = connections.into_iter().map(|it| it.send(clock)).collect();
        let samples = sending.join_all().await.into_iter().flatten().collect();
        Ok(sum_up(samples, self.connections.saturating_mul(requests), ramp_s, self.seconds.into()))
    }

    /// Returns the CAs of this machine and of the platform. Returns none if no request says more
    /// than its path, so that a certificate from a staging CA will do.
    fn trusted(&self) -> Option<ClientConfig> {
        if self.users.is_empty() && self.requests.iter().all(|it| it.body.is_empty()) {
            return None;
        }

        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots.add_parsable_certificates(
            CertificateDer::pem_slice_iter(self.authorities.as_bytes()).flatten(),
        );
        let mut config = tls::client().with_root_certificates(roots).with_no_client_auth();
        // Connections share these settings, but each is another visitor.
        config.resumption = Resumption::disabled();
        Some(config)
    }

    fn client(
        &self,
        index: usize,
        trusted: Option<&ClientConfig>,
    ) -> Result<reqwest::Client, CommandError> {
        let sites = self.addresses.len();
        let address = self.addresses[index % sites];
        // Each source sends to all sites, which count its requests separately.
        let source = (index / sites).checked_rem(self.sources.len()).map(|it| self.sources[it]);

        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.extend(
            index.checked_rem(self.users.len()).map_or_default(|it| self.users[it].clone()),
        );

        let client = browser(Some(self.host), address, trusted)
            .local_address(source.map(IpAddr::V4))
            .default_headers(headers);
        client.build().or_exit(Exit::Internal)
    }
}

impl Connection {
    /// Returns the requests that have ended in time.
    async fn send(self, clock: Stopwatch) -> Vec<Sample> {
        let mut samples = Vec::new();
        let all = async {
            let mix = self.mix.iter().cycle().skip(self.first % self.mix.len());
            for (turn, (url, request)) in (0..self.requests).zip(mix) {
                let due = Duration::from_secs_f64(self.start_s + f64::from(turn) * self.interval_s);
                if let Some(early) = due.checked_sub(clock.elapsed()) {
                    pause_for(early).await;
                }

                let start_s = clock.elapsed().as_secs_f64();
                let result = self.ask(url, request).await.map_err(|error| chain(&error));
                let took_s = clock.elapsed().as_secs_f64() - start_s;
                samples.push(Sample { start_s, took_s, result });
            }
        };

        let life_s = self.start_s + f64::from(self.requests) * self.interval_s + GRACE_S;
        timeout(Duration::from_secs_f64(life_s), Box::pin(all)).await;
        samples
    }

    /// Sends a request, and reads its whole answer.
    async fn ask(&self, url: &reqwest::Url, request: &Request) -> reqwest::Result<u16> {
        let mut sent = self.client.request(request.method.clone(), url.clone());
        if !request.body.is_empty() {
            sent = sent.body(request.body.clone());
        }

        let mut response = sent.send().await?;
        while response.chunk().await?.is_some() {}
        Ok(response.status().as_u16())
    }
}

/// Rates and percentiles are those of the `seconds` after all connections have started.
fn sum_up(mut samples: Vec<Sample>, sent: u32, ramp_s: f64, seconds: f64) -> Answers {
    samples.sort_by(|one, other| one.start_s.total_cmp(&other.start_s));
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);

    let is_steady = |it: &&Sample| (ramp_s..ramp_s + seconds).contains(&it.start_s);
    let steady = samples.iter().filter(|it| it.result.is_ok()).filter(is_steady);
    let mut times: Vec<f64> = steady.map(|it| it.took_s * 1000.0).collect();
    times.sort_by(f64::total_cmp);
    let percentile = |percent| times.get(times.len() * percent / 100).copied().unwrap_or_default();

    let is_good = |status: &u16| (200..400).contains(status);
    let statuses = || samples.iter().filter_map(|it| it.result.as_ref().ok().copied());
    Answers {
        sent,
        failed: sent.saturating_sub(count(statuses().filter(is_good).count())),
        status: statuses().find(|it| !is_good(it)),
        redirected: count(statuses().filter(|it| (300..400).contains(it)).count()),
        error: samples.iter().find_map(|it| it.result.clone().err()),
        rate: f64::from(count(times.len())) * 60.0 / seconds,
        p50_ms: percentile(50),
        p99_ms: percentile(99),
        longest_ms: samples.iter().map(|it| it.took_s * 1000.0).fold(0.0, f64::max),
    }
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::PrivateKeyDer;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_cookie_goes_only_to_a_server_with_a_trusted_certificate() {
        tls::install_provider();
        let own = rcgen::generate_simple_self_signed(["shop.test".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(own.signing_key.serialize_der().into());
        let chain = vec![own.cert.der().clone()];
        let server = tls::server().with_no_client_auth().with_single_cert(chain, key).unwrap();
        let server = tokio_rustls::TlsAcceptor::from(Arc::new(server));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://shop.test:{}", listener.local_addr().unwrap().port());

        let (user, pem) = ([HeaderMap::new()], own.cert.pem());
        for (users, authorities, connects) in
            [(&user[..], "", false), (&user[..], &pem, true), (&[], "", true)]
        {
            let load = Load {
                addresses: &[Ipv4Addr::LOCALHOST],
                sources: &[],
                host: "shop.test",
                requests: &[],
                users,
                authorities,
                rate: 1,
                connections: 1,
                seconds: 1,
            };
            let request = load.client(0, load.trusted().as_ref()).unwrap().get(&url).send();
            let accept = async { server.accept(listener.accept().await.unwrap().0).await.is_ok() };
            assert_eq!(tokio::join!(request, accept).1, connects);
        }
    }

    #[test]
    fn requests_that_never_ended_have_failed() {
        let sample = |start_s, took_s, result| Sample { start_s, took_s, result };
        let samples = vec![
            sample(0.0, 0.009, Ok(200)),
            sample(1.0, 0.002, Ok(200)),
            sample(1.5, 0.004, Ok(503)),
            sample(1.6, 0.001, Err("refused".to_owned())),
        ];

        let answers = sum_up(samples, 6, 1.0, 1.0);
        assert_eq!((answers.failed, answers.status), (4, Some(503)));
        assert_eq!(format!("{} {}", answers.rate, answers.p99_ms), "120 4");
    }
}
