//! A client for the lab's own routes, which inject faults and set up buckets.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use thiserror::Error;

use crate::admin::ROOT;
use crate::s3::Settings;

/// Timeout for one request. A response about a fault of servers arrives only after the fault has started or ended.
const REQUEST: Duration = Duration::from_secs(30);
/// The same for setting up the S3 server, which may have to be downloaded.
const S3_REQUEST: Duration = Duration::from_mins(20);

/// A client for the lab's own routes.
pub struct LabClient {
    root: String,
    token: String,
}

/// A request that the lab did not carry out.
#[derive(Debug, Error)]
pub enum AskError {
    /// The lab is not running.
    #[error("lab {0} is not running")]
    NotRunning(String),
    /// The lab refused the request.
    #[error("{message}")]
    Refused {
        /// The HTTP status.
        status: u16,
        message: String,
    },
    /// The lab did not answer.
    #[error("the lab does not answer")]
    Silent(#[from] reqwest::Error),
}

impl LabClient {
    /// Creates a client from an endpoint of the cloud's API.
    pub fn new(endpoint: &str, token: &str) -> Self {
        let root = endpoint.trim_end_matches('/').trim_end_matches("/v1");
        Self { root: format!("{root}{ROOT}"), token: token.to_owned() }
    }

    /// Sends a request, for example `DELETE` to `/faults/3`, and returns the response's JSON.
    pub async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, AskError> {
        self.ask_within(REQUEST, method, path, body).await
    }

    /// Makes the lab serve buckets, and waits until it does.
    pub async fn serve_s3(&self, settings: &Settings) -> Result<(), AskError> {
        self.ask_within(S3_REQUEST, Method::PUT, "/s3", Some(&json!(settings))).await.map(drop)
    }

    async fn ask_within(
        &self,
        timeout: Duration,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, AskError> {
        let client = reqwest::Client::builder().no_proxy().timeout(timeout).build()?;
        let mut request = client.request(method, format!("{}{path}", self.root));
        request = request.bearer_auth(&self.token);
        if let Some(body) = body {
            request = request.json(body);
        }
        let response = request.send().await?;
        let status = response.status();
        let text = response.text().await?;
        let answer: Value = serde_json::from_str(&text).unwrap_or_default();
        if status.is_success() {
            return Ok(answer);
        }
        let message = answer["error"]["message"].as_str().unwrap_or(&text).to_owned();
        Err(AskError::Refused { status: status.as_u16(), message })
    }
}
