//! The HTTPS client with which nodes reach the API.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::component::ComponentError;
use ennead_components::kubernetes::deploy_keys::{GATEWAY_PATH, Gateway};
use ennead_components::kubernetes::{ADMIN, API_PORT, NAME};
use ennead_components::leaf::CA_PATH;
use ennead_host::{files, one_line, with_causes};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Certificate, Identity, Method, Response, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Timeout for a request, unless the caller sets another.
pub(super) const REQUEST_MAX: Duration = Duration::from_secs(30);

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct ApiError {
    /// `None` without an answer, and from `kubectl`.
    pub status: Option<StatusCode>,
    why: String,
}

impl ApiError {
    pub(super) fn new(why: &str) -> Self {
        Self { status: None, why: one_line(why) }
    }

    pub(super) fn of(error: impl std::error::Error + 'static) -> Self {
        Self::new(&with_causes(&error))
    }
}

impl From<ApiError> for ComponentError {
    fn from(error: ApiError) -> Self {
        Self::Answer { component: NAME, what: error.why }
    }
}

/// A login to one API server. It reads its certificate once, so a daemon must make a new one from
/// time to time. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    origin: String,
    deadline: Duration,
}

impl Client {
    /// Logs in as the administrator, on a node of the control plane.
    pub fn of_control_plane() -> Result<Self, ApiError> {
        let gateway = serde_json::from_slice(&read(GATEWAY_PATH.into())?);
        let Gateway { node, .. } = gateway.map_err(ApiError::of)?;
        Self::new(&node.address.to_string(), &[ADMIN.cert_path(), ADMIN.key_path()], REQUEST_MAX)
    }

    /// Logs in with a certificate and its key, through a worker's proxy of the API.
    /// `deadline` is for each request. Connecting may take only a third of it: the proxy may have
    /// chosen an API server that is dead.
    pub fn of_worker(login: &[Utf8PathBuf; 2], deadline: Duration) -> Result<Self, ApiError> {
        Self::new("127.0.0.1", login, deadline)
    }

    fn new(
        address: &str,
        [cert, key]: &[Utf8PathBuf; 2],
        deadline: Duration,
    ) -> Result<Self, ApiError> {
        ennead_host::tls::install_provider();

        let ca = Certificate::from_pem_bundle(&read(CA_PATH.into())?).map_err(ApiError::of)?;
        let identity = Identity::from_pem(&[read(cert)?, read(key)?].join(&b'\n'));
        let http = reqwest::Client::builder()
            .tls_certs_only(ca)
            .identity(identity.map_err(ApiError::of)?)
            .no_proxy()
            // With HTTP/2, a connection that hangs would hold up all later requests.
            .http1_only()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(deadline / 3);

        let (http, origin) = (http.build(), format!("https://{address}:{API_PORT}"));
        Ok(Self { http: http.map_err(ApiError::of)?, origin, deadline })
    }

    /// Sends a request, and parses its answer. See [`Self::open`].
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        query: &[(&str, &str)],
        body: Option<&Value>,
    ) -> Result<T, ApiError> {
        self.open(method, path, query, body).await?.json().await.map_err(ApiError::of)
    }

    /// Sends a request, and returns before its answer is read. The API refuses a body with a field
    /// that it does not know. A patch that is a list is a JSON Patch, any other a merge patch.
    ///
    /// # Errors
    /// There is no answer, or its status is not a success.
    pub async fn open(
        &self,
        method: Method,
        path: &str,
        query: &[(&str, &str)],
        body: Option<&Value>,
    ) -> Result<Response, ApiError> {
        let media_type = match body {
            Some(Value::Array(_)) if method == Method::PATCH => "application/json-patch+json",
            _ if method == Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let mut request = self.http.request(method, format!("{}{path}", self.origin)).query(query);
        if let Some(body) = body {
            request = request.query(&[("fieldValidation", "Strict")]);
            request = request.header(CONTENT_TYPE, media_type).body(body.to_string());
        }

        let answer = request.timeout(self.deadline).send().await;
        let answer = answer.map_err(|error| ApiError::of(error.without_url()))?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }

        let refusal: Value = answer.json().await.unwrap_or_default();
        let why = refusal["message"].as_str().map_or_else(|| status.to_string(), one_line);
        Err(ApiError { status: Some(status), why })
    }
}

fn read(path: &Utf8Path) -> Result<Vec<u8>, ApiError> {
    let content = files::read(path).map_err(ApiError::of)?;
    content.ok_or_else(|| ApiError::new(&format!("{path} is missing")))
}
