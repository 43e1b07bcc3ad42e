//! Sends one request. An application's users may choose its URL, so the URL must lead to the public
//! internet.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use ennead_host::{clock, environment, files};
use ipnet::Ipv4Net;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{self, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Certificate, Client, Url};
use serde::Serialize;
use serde_json::Value;
use tokio_postgres::Row;

use crate::json::Object;

pub(super) const TIMEOUT_MAX_MS: i32 = 300_000;
const RESPONSE_BYTES_MAX: usize = 1 << 20;
const PLATFORM_CA: &str = "/etc/ennead/ca.pem";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// With these, a request could name another host than its URL, or contain a second request.
const OWN_HEADERS: [HeaderName; 3] =
    [header::HOST, header::CONTENT_LENGTH, header::TRANSFER_ENCODING];
/// Source: IANA's IPv4 Special-Purpose Address Registry. The last also covers multicast.
const NOT_GLOBAL: [&str; 13] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
];

/// A row of `net.http_request_queue`.
pub(super) struct Request {
    method: String,
    url: String,
    /// JSON objects.
    params: String,
    headers: String,
    body: Option<Vec<u8>>,
    timeout: Duration,
}

/// A row of `net._http_response`.
#[derive(Default, Serialize)]
pub(super) struct Response {
    pub(super) status_code: Option<u16>,
    content_type: Option<String>,
    headers: Option<BTreeMap<String, String>>,
    content: Option<String>,
    timed_out: bool,
    error_msg: Option<String>,
}

pub(super) struct Sender {
    for_internet: Client,
    for_private_hosts: Client,
    private_hosts: Vec<String>,
    api_host: Option<String>,
}

/// Resolves names to global addresses only. The client connects to those that were checked.
struct GlobalOnly;

impl Request {
    pub(super) fn read(row: &Row) -> anyhow::Result<Self> {
        let timeout_ms = row.try_get::<_, i32>("timeout_milliseconds")?.clamp(1, TIMEOUT_MAX_MS);
        Ok(Self {
            method: row.try_get("method")?,
            url: row.try_get("url")?,
            params: row.try_get("params")?,
            headers: row.try_get("headers")?,
            body: row.try_get("body")?,
            timeout: Duration::from_millis(timeout_ms.unsigned_abs().into()),
        })
    }

    pub(super) fn body_bytes(&self) -> usize {
        self.body.as_ref().map_or(0, Vec::len)
    }

    fn url(&self) -> anyhow::Result<Url> {
        let is_plain =
            |url: &Url| matches!(url.scheme(), "http" | "https") && url.username().is_empty();
        let url = Url::parse(&self.url).ok().filter(is_plain);
        let mut url = url.context("the URL must begin with http:// or https:// and a host")?;

        let escape = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
        let mut query = Vec::from_iter(url.query().map(str::to_owned));
        for (name, value) in pairs(&self.params)? {
            query.push(format!("{}={}", escape(&name), escape(&value)));
        }
        url.set_query((!query.is_empty()).then(|| query.join("&")).as_deref());
        Ok(url)
    }

    fn headers(&self) -> anyhow::Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        if self.body.is_some() {
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }

        for (name, value) in pairs(&self.headers)? {
            let name = HeaderName::try_from(name)?;
            if !OWN_HEADERS.contains(&name) {
                headers.try_insert(name, HeaderValue::from_bytes(value.as_bytes())?)?;
            }
        }
        Ok(headers)
    }
}

impl Response {
    pub(super) fn refusal(why: String) -> Self {
        Self { error_msg: Some(why), ..Self::default() }
    }
}

impl Sender {
    pub(super) fn from_environment() -> anyhow::Result<Self> {
        let platform_ca = files::read(PLATFORM_CA.into())?.unwrap_or_default();
        let platform_ca = Certificate::from_pem_bundle(&platform_ca)?;

        // A new connection for each request: reusing one that the server has just closed would fail
        // the request.
        let client = || {
            let client = Client::builder().no_proxy().http1_only().pool_max_idle_per_host(0);
            let client = client.redirect(reqwest::redirect::Policy::none()).user_agent("ennead");
            client.tls_certs_merge(platform_ca.clone())
        };

        Ok(Self {
            for_internet: client().dns_resolver(Arc::new(GlobalOnly)).build()?,
            for_private_hosts: client().build()?,
            private_hosts: crate::list_variable("PRIVATE_HOSTS")
                .iter()
                .flat_map(|hosts| hosts.split_whitespace().map(str::to_owned))
                .collect(),
            api_host: environment::read("API_HOST"),
        })
    }

    pub(super) async fn send(&self, request: Request) -> Response {
        let timeout = request.timeout;
        let (timed_out, error) = match clock::timeout(timeout, self.exchange(request)).await {
            Some(Ok(response)) => return response,
            Some(Err(error)) => (false, error.root_cause().to_string()),
            None => (true, format!("no response within {} s", timeout.as_secs_f32())),
        };
        Response { timed_out, error_msg: Some(as_text(error.as_bytes())), ..Response::default() }
    }

    async fn exchange(&self, request: Request) -> anyhow::Result<Response> {
        let url = request.url()?;
        let mut sending = self.client_for(&url)?.request(request.method.parse()?, url);
        sending = sending.headers(request.headers()?);
        if let Some(body) = request.body {
            sending = sending.body(body);
        }
        let mut response = sending.send().await?;

        let mut content = Vec::new();
        while content.len() < RESPONSE_BYTES_MAX
            && let Some(chunk) = response.chunk().await?
        {
            content.extend_from_slice(&chunk);
        }
        content.truncate(RESPONSE_BYTES_MAX);

        let headers = response.headers().iter();
        let headers: BTreeMap<_, _> =
            headers.map(|(name, value)| (name.to_string(), as_text(value.as_bytes()))).collect();
        Ok(Response {
            status_code: Some(response.status().as_u16()),
            content_type: headers.get("content-type").cloned(),
            headers: Some(headers),
            content: Some(as_text(&content)),
            ..Response::default()
        })
    }

    fn client_for(&self, url: &Url) -> anyhow::Result<&Client> {
        let host = url.host_str().unwrap_or_default();
        // The name of the platform's own API may lead to a private address.
        let is_api = url.scheme() == "https"
            && url.port().is_none()
            && self.api_host.as_deref() == Some(host);
        if is_api || self.private_hosts.iter().any(|private| private == host) {
            return Ok(&self.for_private_hosts);
        }

        // An IP address in the URL bypasses the resolver, so it is checked here.
        let is_address = url.domain().is_none();
        if is_address && !host.parse().is_ok_and(is_global) {
            bail!(not_on_the_internet(host));
        }
        Ok(&self.for_internet)
    }
}

impl Resolve for GlobalOnly {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let addresses = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let is_allowed = |it: &SocketAddr| matches!(it.ip(), IpAddr::V4(ip) if is_global(ip));
            let allowed: Vec<SocketAddr> = addresses.filter(is_allowed).collect();
            if allowed.is_empty() {
                return Err(not_on_the_internet(name.as_str()).into());
            }
            Ok(Box::new(allowed.into_iter()) as Addrs)
        })
    }
}

fn is_global(address: Ipv4Addr) -> bool {
    NOT_GLOBAL.iter().all(|range| range.parse().is_ok_and(|it: Ipv4Net| !it.contains(&address)))
}

fn not_on_the_internet(host: &str) -> String {
    format!("{host} is not on the internet; to allow it, add it to PRIVATE_HOSTS")
}

/// Returns the members of a JSON object that are not null, with their values as text.
fn pairs(object: &str) -> anyhow::Result<impl Iterator<Item = (String, String)>> {
    let Object(object) = serde_json::from_str(object)?;
    Ok(object.into_iter().filter_map(|(name, value)| match value {
        Value::Null => None,
        Value::String(text) => Some((name, text)),
        other => Some((name, other.to_string())),
    }))
}

/// Returns text that PostgreSQL can store.
fn as_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).replace('\0', "\u{fffd}")
}
