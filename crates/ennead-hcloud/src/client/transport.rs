//! Sends requests, and retries them where that is safe.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use ennead_host::clock::{Stopwatch, pause_for};
use reqwest::Method;
use reqwest::header::DATE;
use reqwest::header::HeaderMap;
use reqwest::header::HeaderValue;
use secrecy::SecretString;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::http::{Connection, Http, NoResponse, Response};
use super::pace::Budget;
use super::refusal::refusal;
use super::retry::RetryPolicy;
use crate::error::{Call, CloudError, Retry};

/// A client for the cloud's API. Cheap to clone; clones share connections and the state of the rate
/// limit.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

struct Shared {
    connection: Box<dyn Connection>,
    endpoint: String,
    policy: RetryPolicy,
    budget: Budget,
    /// The header `Date` of the last response.
    date: Mutex<Option<HeaderValue>>,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("endpoint", &self.shared.endpoint).finish_non_exhaustive()
    }
}

/// Whether it is safe to send a request again when it may already have been carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resend {
    /// The request is idempotent.
    Harmless,
    /// A retry could take effect twice.
    Harmful,
}

/// A request to be sent.
pub struct Request {
    pub method: Method,
    /// What follows the endpoint, such as `/servers/7`.
    pub path: String,
    pub query: Vec<(&'static str, String)>,
    pub body: Option<Value>,
    pub(super) resend: Resend,
}

impl Request {
    pub(super) fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path, Resend::Harmless)
    }

    /// Creates a `DELETE` request, which is idempotent.
    pub(super) fn delete(path: impl Into<String>) -> Self {
        Self::new(Method::DELETE, path, Resend::Harmless)
    }

    /// Creates a `PUT` request, which is idempotent.
    pub(super) fn put(path: impl Into<String>) -> Self {
        Self::new(Method::PUT, path, Resend::Harmless)
    }

    /// Creates a `POST` request, which is not idempotent by default.
    pub(super) fn post(path: impl Into<String>) -> Self {
        Self::new(Method::POST, path, Resend::Harmful)
    }

    fn new(method: Method, path: impl Into<String>, resend: Resend) -> Self {
        Self { method, path: path.into(), query: Vec::new(), body: None, resend }
    }

    pub(super) fn query(mut self, key: &'static str, value: impl fmt::Display) -> Self {
        self.query.push((key, value.to_string()));
        self
    }

    pub(super) fn resend(mut self, resend: Resend) -> Self {
        self.resend = resend;
        self
    }

    pub(super) fn body(mut self, body: &impl Serialize) -> Result<Self, CloudError> {
        let mut body = serde_json::to_value(body).map_err(|error| CloudError::Decode {
            at: Box::new(self.call()),
            why: format!("the request cannot be encoded: {error}"),
        })?;
        remove_absent(&mut body);
        self.body = Some(body);
        Ok(self)
    }

    fn call(&self) -> Call {
        let method = match self.method {
            Method::GET => "GET",
            Method::PUT => "PUT",
            Method::DELETE => "DELETE",
            _ => "POST",
        };
        Call { method, path: self.path.clone(), correlation: None, tries: 0 }
    }
}

/// Removes values that the cloud sends in responses but refuses in requests: null fields, and empty
/// lists of addresses in firewall rules. Source: hcloud-go, issues 405 and 412.
fn remove_absent(value: &mut Value) {
    let is_absent = |name: &str, value: &Value| {
        value.is_null()
            || matches!(name, "source_ips" | "destination_ips")
                && value.as_array().is_some_and(Vec::is_empty)
    };

    match value {
        Value::Object(fields) => {
            fields.retain(|name, value| !is_absent(name, value));
            fields.values_mut().for_each(remove_absent);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_absent),
        _ => {}
    }
}

/// A 2xx response.
pub(super) struct Answer {
    pub(super) at: Call,
    pub(super) body: Value,
}

impl Answer {
    /// Removes a field from the body and parses it. A missing field is the same as null.
    pub(super) fn part<T: DeserializeOwned>(&mut self, key: &str) -> Result<T, CloudError> {
        let part = self.body.get_mut(key).map_or_default(Value::take);
        serde_json::from_value(part).map_err(|error| self.unexpected(format!("{key}: {error}")))
    }

    /// Returns the error for a response that does not match the API's documentation.
    pub(super) fn unexpected(&self, why: String) -> CloudError {
        CloudError::Decode { at: Box::new(self.at.clone()), why }
    }
}

impl Client {
    /// Creates a client for an endpoint such as `https://api.hetzner.cloud/v1`. Plain HTTP is
    /// allowed only for the lab: on loopback, or in a lab's simulated internet. Sends no request.
    ///
    /// # Errors
    /// [`CloudError::Setup`] if the endpoint is invalid, if the token would be sent unencrypted to
    /// another machine, or if the token has characters that are not allowed in a header.
    pub fn new(
        endpoint: &str,
        token: &SecretString,
        policy: RetryPolicy,
    ) -> Result<Self, CloudError> {
        let endpoint = endpoint.trim_end_matches('/');
        Ok(Self::over(Http::new(endpoint, token, &policy)?, endpoint, policy))
    }

    /// Creates a client that uses this connection. `endpoint` only names it in errors.
    pub fn over(
        connection: impl Connection + 'static,
        endpoint: &str,
        policy: RetryPolicy,
    ) -> Self {
        let (connection, endpoint) = (Box::new(connection), endpoint.to_owned());
        Self {
            shared: Arc::new(Shared {
                connection,
                endpoint,
                policy,
                budget: Budget::new(),
                date: Mutex::default(),
            }),
        }
    }

    /// Returns the API's address.
    pub fn endpoint(&self) -> &str {
        &self.shared.endpoint
    }

    pub fn policy(&self) -> &RetryPolicy {
        &self.shared.policy
    }

    /// Returns the project's remaining number of requests, and its hourly limit, as of the last
    /// response.
    pub fn requests_left(&self) -> (u64, u64) {
        self.budget().remaining()
    }

    /// Returns the cloud's time at its last response, as HTTP writes dates.
    pub fn last_date(&self) -> Option<String> {
        let date = self.shared.date.lock().unwrap_or_else(PoisonError::into_inner);
        Some(date.as_ref()?.to_str().ok()?.to_owned())
    }

    pub(super) fn budget(&self) -> &Budget {
        &self.shared.budget
    }

    /// Sends a request. Retries it after temporary errors up to the policy's limits, unless it
    /// could take effect twice.
    pub(super) async fn send(&self, request: Request) -> Result<Answer, CloudError> {
        let policy = self.policy();
        let watch = Stopwatch::start();
        let mut pauses = policy.pauses();
        let mut call = request.call();
        loop {
            if let Some(pause) = self.budget().pause_for_reserve().filter(|_| !policy.is_urgent) {
                pause_for(pause).await;
            }

            call.tries += 1;
            let error = match self.send_once(&request, &call).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };

            let Retry::After(minimum) = error.retry() else { return Err(error) };
            if request.resend == Resend::Harmful && error.may_have_happened() {
                return Err(error);
            }

            let Some(pause) = pauses.next() else { return Err(error) };
            let pause = pause.max(minimum);
            if watch.elapsed() + pause > policy.time_for(&error) {
                return Err(error);
            }

            tracing::debug!(%error, pause_ms = pause.as_millis(), "retrying a request to the cloud");
            pause_for(pause).await;
        }
    }

    async fn send_once(&self, request: &Request, call: &Call) -> Result<Answer, CloudError> {
        let watch = Stopwatch::start();
        let mut at = call.clone();
        let Response { status, headers, body } =
            match self.shared.connection.exchange(request).await {
                Ok(response) => response,
                Err(NoResponse { why, sent }) => {
                    let endpoint = self.shared.endpoint.clone();
                    return Err(CloudError::Unreachable { at: Box::new(at), endpoint, why, sent });
                }
            };

        self.budget().learn(&headers);
        *self.shared.date.lock().unwrap_or_else(PoisonError::into_inner) =
            headers.get(DATE).cloned();
        at.correlation = correlation(&headers);
        let took_ms = watch.elapsed().as_millis();
        tracing::trace!(method = at.method, path = at.path, status, took_ms);

        if !(200..300).contains(&status) {
            return Err(refusal(at, status, &headers, &body));
        }
        if body.is_empty() {
            return Ok(Answer { at, body: Value::Null });
        }
        match serde_json::from_slice(&body) {
            Ok(body) => Ok(Answer { at, body }),
            Err(error) => {
                Err(CloudError::Decode { at: Box::new(at), why: format!("not JSON: {error}") })
            }
        }
    }
}

fn correlation(headers: &HeaderMap) -> Option<String> {
    headers.get("x-correlation-id")?.to_str().ok().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(endpoint: &str, token: &str) -> Result<Client, CloudError> {
        Client::new(endpoint, &SecretString::from(token), RetryPolicy::default())
    }

    #[test]
    fn debug_hides_the_token() {
        let shown = format!("{:?}", client("http://127.0.0.1:1/v1/", "very-secret").unwrap());
        assert_eq!(shown, r#"Client { endpoint: "http://127.0.0.1:1/v1", .. }"#);
    }

    #[test]
    fn a_token_is_never_sent_unencrypted_to_another_machine() {
        for good in ["http://127.0.0.1:1/v1", "http://[::1]:1", "http://localhost:1"] {
            assert!(client(good, "t").is_ok(), "{good}");
        }
        for bad in ["http://api.example.com/v1", "ftp://127.0.0.1", "nonsense", ""] {
            assert!(matches!(client(bad, "t"), Err(CloudError::Setup { .. })), "{bad}");
        }
    }

    #[test]
    fn a_token_with_a_line_end_is_refused_and_not_shown() {
        let error = client("http://127.0.0.1:1", "sec\nret").unwrap_err().to_string();
        assert!(!error.contains("ret\n") && !error.contains("sec\n"), "{error}");
        assert!(error.contains("a header cannot have"), "{error}");
    }
}
