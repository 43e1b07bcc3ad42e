//! What a client needs to know about the lab, apart from the cloud's API: where the lab's files
//! are, and the lab's own routes, which inject faults and set up buckets. Unlike the lab itself,
//! this module runs on any system.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::environment;
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use thiserror::Error;

/// Why no lab runs on other systems.
pub const NEEDS: &str = "the lab needs root on Linux for x86-64, because it runs real servers";
/// The prefix of the lab's own routes.
pub const ROOT: &str = "/_lab";
/// The directory for what root builds or downloads for labs.
pub const CACHE: &str = "/var/cache/ennead";
/// Root's directory for artifacts: software that Debian does not package.
pub const ARTIFACT_CACHE: &str = "/var/cache/ennead/artifacts";
/// The file in a lab's directory with the address of its S3 server, if it has real servers.
pub const S3_ADDRESS_FILE: &str = "s3-address";
/// The variable with which an account names its artifacts when it runs the lab through sudo.
pub const CALLERS_ARTIFACTS: &str = "ENNEAD_LAB_ARTIFACTS";

/// Timeout for one request. A response about a fault of servers arrives only after the fault has
/// started or ended.
const REQUEST: Duration = Duration::from_secs(30);
/// Timeout for setting up the S3 server, which may have to be downloaded.
const S3_REQUEST: Duration = Duration::from_mins(20);

/// Returns the absolute path of a lab's directory, in `labs` or else in the user's home directory.
///
/// # Errors
/// `labs` is relative, and the current directory is unknown.
pub fn directory(name: &str, labs: Option<&Utf8Path>) -> std::io::Result<Utf8PathBuf> {
    let labs = labs.map_or_else(|| environment::state_directory().join("labs"), Utf8Path::to_owned);
    Ok(environment::current_directory()?.join(labs).join(name))
}

/// Returns this account's directory for artifacts. The servers of its labs can read them, as if
/// they were part of the image.
pub fn artifacts() -> Utf8PathBuf {
    if !environment::is_root() {
        return environment::cache_directory().join("artifacts");
    }
    environment::read(CALLERS_ARTIFACTS).unwrap_or_else(|| ARTIFACT_CACHE.to_owned()).into()
}

/// The body of `PUT /_lab/s3`. It replaces the earlier settings, but deletes no bucket.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The certificate for the server's address, in PEM.
    pub certificate: String,
    /// The certificate's key, in PEM.
    pub private_key: String,
    /// At least one.
    pub keys: Vec<Key>,
}

/// An access key and a bucket, which is created if it does not exist. As at Hetzner, the key opens
/// every bucket of its project.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Key {
    pub bucket: String,
    pub key: String,
    pub secret: String,
    /// The project's name, which can be anything. Keys without a project name share one project.
    #[serde(default)]
    pub project: String,
}

/// Shows no secrets.
impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").field("keys", &self.keys).finish_non_exhaustive()
    }
}

/// Shows no secrets.
impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Key").field("bucket", &self.bucket).finish_non_exhaustive()
    }
}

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
