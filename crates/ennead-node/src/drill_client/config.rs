//! A probe's configuration: the first line of its standard input.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::event::PROBE_FORMAT_VERSION;

/// Milliseconds between the starts of two attempts: how precisely an outage is measured.
pub(super) const PAUSE_MS: u64 = 50;
/// Milliseconds without an answer after which another attempt starts beside the silent one.
pub(super) const HEDGE_MS: u64 = 500;
/// Timeout in milliseconds for TCP, TLS and login together, which take six round trips. A short
/// timeout might never suffice on a busy machine.
pub(super) const CONNECT_TIMEOUT_MS: u64 = 3000;
/// Timeout for one statement in milliseconds.
pub(super) const STATEMENT_TIMEOUT_MS: u64 = 2000;
/// Seconds after which an abandoned probe ends.
pub(super) const DURATION_MAX_S: u64 = 900;

/// What the probe does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// Writes and reads until told to stop.
    Load,
    /// Reports which ids of a run are in the table, and ends.
    ReadBack,
}

/// A load balancer's address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    /// Name of the node, for people.
    pub node: String,
    /// The address that it listens on.
    pub address: SocketAddr,
}

/// A password that is never printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Password(String);

impl Password {
    /// Wraps a password.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns it for the login.
    pub(super) fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(…)")
    }
}

/// Everything that a probe needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProbeConfig {
    pub format_version: u32,
    /// What to do.
    pub mode: Mode,
    /// Name of the run: 1 to 63 characters from a-z, 0-9 and '-'. Its rows contain it.
    pub run: String,
    /// Load balancers for writes. Any of them can be used.
    pub write_endpoints: Vec<Endpoint>,
    /// Load balancers for reads; empty if nothing is read.
    pub read_endpoints: Vec<Endpoint>,
    /// Name that the server's certificate must contain.
    pub server_name: String,
    /// File with the CA's certificate, on the node.
    pub ca: Utf8PathBuf,
    /// Database role.
    pub user: String,
    pub password: Password,
    pub database: String,
    /// Milliseconds between the starts of two attempts.
    pub pause_ms: u64,
    /// Milliseconds without an answer after which another attempt starts beside the silent one.
    pub hedge_ms: u64,
    /// Timeout in milliseconds for TCP, TLS and login together.
    pub connect_timeout_ms: u64,
    /// Timeout for one statement in milliseconds.
    pub statement_timeout_ms: u64,
    /// Seconds after which an abandoned probe ends.
    pub duration_s_max: u64,
}

/// An invalid config.
#[derive(Debug, Error)]
pub enum ProbeConfigError {
    /// The text is not JSON of the expected form.
    #[error("the probe's config is malformed: {why}")]
    Malformed {
        /// The problem. Never contains the text itself, which has a password in it.
        why: String,
    },
    /// The configuration comes from another version of ennead.
    #[error(
        "the probe's config has format version {found}; this binary supports {PROBE_FORMAT_VERSION}"
    )]
    Version {
        /// The version in the configuration.
        found: u32,
    },
    /// The name of the run is not safe to use in a statement.
    #[error("{run:?} is not a valid run name: use 1 to 63 characters from a-z, 0-9 and '-'")]
    Run { run: String },
    /// There is no load balancer for writes.
    #[error("the probe's config names no write endpoint")]
    NoEndpoint,
}

impl ProbeConfig {
    /// Creates a configuration for [`Mode::Load`], with the default timings.
    pub fn load(run: &str, write: Vec<Endpoint>, read: Vec<Endpoint>, login: Login) -> Self {
        Self {
            format_version: PROBE_FORMAT_VERSION,
            mode: Mode::Load,
            run: run.to_owned(),
            write_endpoints: write,
            read_endpoints: read,
            server_name: login.server_name,
            ca: login.ca,
            user: login.user,
            password: login.password,
            database: login.database,
            pause_ms: PAUSE_MS,
            hedge_ms: HEDGE_MS,
            connect_timeout_ms: CONNECT_TIMEOUT_MS,
            statement_timeout_ms: STATEMENT_TIMEOUT_MS,
            duration_s_max: DURATION_MAX_S,
        }
    }

    /// Returns the configuration of a client with one connection to one server, which waits a
    /// minute for each answer.
    #[must_use]
    pub fn patient(self, server_name: String, endpoint: Endpoint) -> Self {
        Self {
            server_name,
            write_endpoints: vec![endpoint],
            read_endpoints: Vec::new(),
            hedge_ms: 60_000,
            connect_timeout_ms: 60_000,
            statement_timeout_ms: 60_000,
            ..self
        }
    }

    /// Returns the same configuration for reading the rows back.
    #[must_use]
    pub fn for_reading_back(&self) -> Self {
        Self { mode: Mode::ReadBack, ..self.clone() }
    }

    /// Parses a configuration from a line.
    ///
    /// # Errors
    /// [`ProbeConfigError`], which never contains the password.
    pub fn parse(line: &str) -> Result<Self, ProbeConfigError> {
        let config: Self = serde_json::from_str(line).map_err(|error| {
            // serde's own message quotes values, and one of them is the password.
            let why = format!("{:?} error at column {}", error.classify(), error.column());
            ProbeConfigError::Malformed { why }
        })?;
        config.check()?;
        Ok(config)
    }

    fn check(&self) -> Result<(), ProbeConfigError> {
        if self.format_version != PROBE_FORMAT_VERSION {
            return Err(ProbeConfigError::Version { found: self.format_version });
        }

        let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if self.run.is_empty() || self.run.len() > 63 || !self.run.chars().all(allowed) {
            return Err(ProbeConfigError::Run { run: self.run.clone() });
        }
        if self.write_endpoints.is_empty() {
            return Err(ProbeConfigError::NoEndpoint);
        }
        Ok(())
    }

    pub(super) fn pause(&self) -> Duration {
        Duration::from_millis(self.pause_ms)
    }

    pub(super) fn hedge(&self) -> Duration {
        Duration::from_millis(self.hedge_ms.max(1))
    }

    pub(super) fn connect_timeout(&self) -> Duration {
        Duration::from_millis(self.connect_timeout_ms)
    }

    pub(super) fn statement_timeout(&self) -> Duration {
        Duration::from_millis(self.statement_timeout_ms)
    }
}

/// The probe's login, and the CA that it trusts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// Name that the server's certificate must contain.
    pub server_name: String,
    /// File with the CA's certificate, on the node.
    pub ca: Utf8PathBuf,
    /// Database role.
    pub user: String,
    pub password: Password,
    pub database: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> ProbeConfig {
        let login = Login {
            server_name: "db.example.internal".to_owned(),
            ca: "/etc/ennead/ca.pem".into(),
            user: "app".to_owned(),
            password: Password::new("hunter2"),
            database: "app".to_owned(),
        };
        let endpoint =
            Endpoint { node: "n1".to_owned(), address: "10.1.0.11:5000".parse().unwrap() };
        ProbeConfig::load("run-1", vec![endpoint], Vec::new(), login)
    }

    #[test]
    fn a_config_reads_back_the_same_from_json() {
        let line = serde_json::to_string(&config()).unwrap();
        assert_eq!(ProbeConfig::parse(&line).unwrap(), config());
    }

    #[test]
    fn the_password_is_in_no_error_and_no_debug_text() {
        assert!(!format!("{:?}", config()).contains("hunter2"));

        let line = serde_json::to_string(&config()).unwrap();
        for broken in [
            line.replace("\"hunter2\"", "{\"x\":\"hunter2\"}"),
            line.replace(":50,", ":\"hunter2\","),
            line.replace('}', ""),
        ] {
            let error = ProbeConfig::parse(&broken).unwrap_err();
            assert!(!format!("{error} {error:?}").contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn names_that_could_end_a_literal_are_refused() {
        for bad in ["", "a'b", "A", "a b", "a;b", &"a".repeat(64)] {
            let line = serde_json::to_string(&ProbeConfig { run: bad.to_owned(), ..config() });
            assert!(ProbeConfig::parse(&line.unwrap()).is_err(), "{bad}");
        }
    }
}
