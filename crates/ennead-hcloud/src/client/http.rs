//! Carries one request to the API, and its response back.
//!
//! The token is in a header marked as sensitive, so it does not appear in errors, logs or `Debug`
//! output.

use std::time::Duration;

use async_trait::async_trait;
use ennead_host::with_causes;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::{Method, Url, redirect};
use secrecy::{ExposeSecret, SecretString};

use super::retry::RetryPolicy;
use super::transport::Request;
use crate::error::CloudError;

/// A connection to the API: HTTP, or that of a simulation. It retries nothing.
#[async_trait]
pub trait Connection: Send + Sync {
    async fn exchange(&self, request: &Request) -> Result<Response, NoResponse>;
}

/// A response with any status.
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

/// Why a request got no response.
pub struct NoResponse {
    pub why: String,
    /// False if the request has certainly not reached the API.
    pub sent: bool,
}

pub(super) struct Http {
    client: reqwest::Client,
    endpoint: String,
    answer_max: Duration,
}

impl Http {
    pub(super) fn new(
        endpoint: &str,
        token: &SecretString,
        policy: &RetryPolicy,
    ) -> Result<Self, CloudError> {
        let setup = |why: String| CloudError::Setup { endpoint: endpoint.to_owned(), why };
        let url = Url::parse(endpoint).map_err(|error| setup(error.to_string()))?;
        let is_lab = is_loopback(&url) || is_in_test_range(&url);

        let mut builder = reqwest::Client::builder()
            .user_agent(concat!("ennead/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(policy.connect_max)
            .timeout(policy.answer_max)
            .redirect(redirect::Policy::none())
            .default_headers(authorization(token).map_err(setup)?);
        builder = match url.scheme() {
            // Plain HTTP needs no certificates, so do not load the system's.
            "http" if is_lab => builder.tls_certs_only([]),
            "http" => return Err(setup("plain http is for a lab only; use https".to_owned())),
            "https" => builder,
            other => return Err(setup(format!("{other} is neither http nor https"))),
        };
        if is_lab {
            builder = builder.no_proxy();
        }

        ennead_host::tls::install_provider();
        let client = builder.build().map_err(|error| setup(with_causes(&error)))?;
        Ok(Self { client, endpoint: endpoint.to_owned(), answer_max: policy.answer_max })
    }

    fn explain(&self, error: reqwest::Error) -> NoResponse {
        let sent = !error.is_connect();
        let why = if error.is_timeout() && sent {
            format!("no answer within {} s", self.answer_max.as_secs())
        } else {
            with_causes(&error.without_url())
        };
        NoResponse { why, sent }
    }
}

#[async_trait]
impl Connection for Http {
    async fn exchange(&self, request: &Request) -> Result<Response, NoResponse> {
        let url = format!("{}{}", self.endpoint, request.path);
        let mut builder = self.client.request(request.method.clone(), url);
        if !request.query.is_empty() {
            builder = builder.query(&request.query);
        }
        if let Some(body) = &request.body {
            builder = builder.json(body);
        } else if request.method == Method::POST {
            // Some servers refuse a POST without a length. Hetzner's own client sends it too.
            builder = builder.header(reqwest::header::CONTENT_LENGTH, 0);
        }

        let response = builder.send().await.map_err(|error| self.explain(error))?;
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let body = response.bytes().await.map_err(|error| self.explain(error))?;
        Ok(Response { status, headers, body: body.into() })
    }
}

fn authorization(token: &SecretString) -> Result<HeaderMap, String> {
    let bearer = format!("Bearer {}", token.expose_secret());
    let mut value = HeaderValue::from_str(&bearer)
        .map_err(|_| "the API token has characters that a header cannot have".to_owned())?;
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(AUTHORIZATION, value)]))
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<std::net::IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

/// Returns whether the host is in 198.18.0.0/15, which is reserved for network tests and not routed
/// on the internet. The lab's simulated internet uses it. Source: RFC 2544, appendix C.2.2.
fn is_in_test_range(url: &Url) -> bool {
    let address = url.host_str().unwrap_or_default().parse::<std::net::Ipv4Addr>();
    address.is_ok_and(|address| matches!(address.octets(), [198, 18 | 19, _, _]))
}
