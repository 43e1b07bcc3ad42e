//! Asks applications, DNS and the database, each the way its users do.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_components::haproxy::{PROBE_PASSWORD_PATH, PUBLIC_STATUS_PORT, WRITE_PORT};
use ennead_components::leaf::CA_PATH;
use ennead_components::postgres::APP;
use ennead_database::{Connection, Error};
use ennead_host::clock::{Stopwatch, timeout};
use ennead_host::{dns, files};
use hickory_proto::op::Message;
use hickory_proto::rr::{RData, RecordType};
use reqwest::{Client, StatusCode};
use tokio_postgres::SimpleQueryMessage;
use tokio_postgres::config::{Config, SslMode};
use tokio_postgres_rustls::MakeRustlsConnect;

/// A later answer counts as none.
const ANSWER_MAX: Duration = Duration::from_secs(4);
/// A login costs much more than a write. But it must work too, and an endless session would keep
/// a reloaded HAProxy's old process alive.
const SESSION_MAX: Duration = Duration::from_mins(1);
/// A commit that replicas confirm, without a table. One that waits for them outlives its client, so
/// no other joins it.
const WRITE: &str = "DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'
        AND query = current_query() AND query_start < now() - interval '3 s')
    THEN RAISE 'commits wait for a replica'; END IF;
    PERFORM pg_logical_emit_message(true, 'ennead', ''); END $$";

/// Some programs wait for an advisory lock all their life.
const BLOCKED: &str = "SELECT DISTINCT datname FROM pg_catalog.pg_locks \
    JOIN pg_catalog.pg_stat_activity USING (pid) \
    WHERE waitstart < now() - interval '3 s' AND locktype <> 'advisory'";

pub(super) fn client() -> Result<Client, reqwest::Error> {
    Client::builder()
        // No certificate names an address, and no secrets are sent.
        .tls_danger_accept_invalid_certs(true)
        // Each probe has a new connection, like a new visitor.
        .pool_max_idle_per_host(0)
        .http1_only()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .timeout(ANSWER_MAX)
        .build()
}

/// Returns whether a route's application answers at a public address.
pub(super) async fn answers(client: &Client, route: &str, address: Ipv4Addr) -> bool {
    let Some(address) = crate::entry::way_to(address) else { return false };
    let request = client.get(format!("https://{address}/.well-known/ennead"));
    let answer = request.header("Ennead-Probe", route).send().await;
    // HAProxy's own answer on this path is 200.
    answer.is_ok_and(|it| it.status() == StatusCode::NO_CONTENT)
}

/// Returns how many requests this node's HAProxy has had for each route since it was loaded.
pub(super) async fn totals(client: &Client, routes: &[String]) -> Option<BTreeMap<String, u64>> {
    let metric = "haproxy_backend_http_responses_total";
    let url = format!("http://127.0.0.1:{PUBLIC_STATUS_PORT}/metrics?metrics={metric}");
    let text = client.get(url).send().await.ok()?.text().await.ok()?;

    let mut totals = BTreeMap::new();
    for route in routes {
        let start = format!("{metric}{{proxy=\"route_{route}\",");
        let lines = text.lines().filter(|line| line.starts_with(&start));
        let counts = lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
        totals.insert(route.clone(), counts.sum());
    }
    Some(totals)
}

/// Returns those of an entry's addresses that users get, each with its TTL; none if DNS fails.
pub(super) async fn named(name: Option<&str>, addresses: &[Ipv4Addr]) -> Vec<(Ipv4Addr, u32)> {
    let mut named = Vec::new();
    if let Some(name) = name.filter(|_| addresses.len() > 1) {
        let Some(answer) = timeout(ANSWER_MAX, resolve(name)).await.flatten() else { return named };
        for record in &answer.answers {
            if let RData::A(address) = &record.data
                && addresses.contains(&address.0)
            {
                named.push((address.0, record.ttl));
            }
        }
    }

    // Users do not come by this name, so they may use any address.
    if named.is_empty() {
        named.extend(addresses.iter().map(|address| (*address, 0)));
    }
    named
}

async fn resolve(name: &str) -> Option<Message> {
    let query = dns::query(name, RecordType::A).ok()?;
    dns::send(&dns::resolvers(), &query).await.filter(dns::is_conclusive)
}

/// Writes to the database through this node's load balancer.
#[derive(Default)]
pub(super) struct Writer {
    session: Option<(Connection, Stopwatch)>,
    last_problem: Option<String>,
}

impl Writer {
    pub(super) async fn writes(&mut self) -> bool {
        let result = timeout(ANSWER_MAX, self.write()).await;
        let result = result.unwrap_or_else(|| Err(Error::new("no answer in time")));
        let problem = result.err().map(|error| error.to_string());
        if let Some(problem) = problem.as_ref().filter(|_| problem != self.last_problem) {
            tracing::info!(problem, "this node records no writes to the database");
        }
        self.last_problem = problem;
        self.last_problem.is_none()
    }

    /// Returns the databases in which a query has waited for a lock for some seconds; none if that
    /// is unknown.
    pub(super) async fn blocked_databases(&self) -> Vec<String> {
        let Some((session, _)) = &self.session else { return Vec::new() };
        let answer = timeout(ANSWER_MAX, session.client().simple_query(BLOCKED)).await;

        let mut databases = Vec::new();
        for message in answer.into_iter().flatten().flatten() {
            if let SimpleQueryMessage::Row(row) = message {
                databases.extend(row.get(0).map(str::to_owned));
            }
        }
        databases
    }

    async fn write(&mut self) -> Result<(), Error> {
        // After an error or a timeout, the session is gone.
        let (session, age) = match self.session.take() {
            Some((open, age)) if age.elapsed() < SESSION_MAX && !open.client().is_closed() => {
                (open, age)
            }
            _ => (log_in().await?, Stopwatch::start()),
        };
        session.run(WRITE).await?;
        self.session = Some((session, age));
        Ok(())
    }
}

async fn log_in() -> Result<Connection, Error> {
    let Some(password) = files::read_text(PROBE_PASSWORD_PATH.into())? else {
        return Err(Error::new("it has no password, and leaves that to other load balancers"));
    };
    let mut config = Config::new();
    config.host("127.0.0.1").port(WRITE_PORT).ssl_mode(SslMode::Require);
    config.user(APP).dbname(APP).password(password.trim_end_matches('\n'));

    let ca = files::read(CA_PATH.into())?.unwrap_or_default();
    let tls = crate::drill_client::trusting(&ca).map_err(Error::new)?.with_no_client_auth();
    Connection::open(&config, MakeRustlsConnect::new(tls)).await
}
