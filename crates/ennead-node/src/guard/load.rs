//! Reads the configuration.

use camino::Utf8Path;
use ennead_guard::config::{CONFIG_VERSION, Config};
use ennead_host::{HostError, files};
use thiserror::Error;

/// Why a guard cannot start, or go on.
#[derive(Debug, Error)]
pub enum GuardError {
    /// A file cannot be read.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A file is missing.
    #[error("{path} does not exist: run `ennead up`, which writes it")]
    Missing {
        /// The file.
        path: String,
    },
    /// The configuration is malformed.
    #[error("{path} is malformed: {why}")]
    Malformed {
        /// The file.
        path: String,
        /// The problem, with its line.
        why: String,
    },
    /// The client for etcd or the probes cannot be created.
    #[error("cannot prepare TLS: {why}")]
    Tls {
        /// The problem.
        why: String,
    },
    /// A request to etcd failed.
    #[error("etcd: {why}")]
    Etcd {
        /// The cause.
        why: String,
    },
    /// A socket cannot be opened.
    #[error("cannot listen for echo requests and heartbeats on {address}")]
    Listen {
        address: String,
        /// The cause.
        source: std::io::Error,
    },
    /// One of the guard's loops has panicked. systemd starts the guard again.
    #[error("a task of the guard has failed: {why}")]
    Task {
        /// The panic's message.
        why: String,
    },
    /// The process could not handle signals.
    #[error("cannot {what}")]
    Process {
        /// The operation.
        what: &'static str,
        /// The cause.
        source: std::io::Error,
    },
}

/// Reads the configuration.
pub fn load(path: &Utf8Path) -> Result<Config, GuardError> {
    let missing = || GuardError::Missing { path: path.to_string() };
    let text = files::read_text(path)?.ok_or_else(missing)?;

    let malformed = |why| GuardError::Malformed { path: path.to_string(), why };
    let config: Config =
        toml::from_str(&text).map_err(|error| malformed(error.to_string().trim().to_owned()))?;

    if config.format_version != CONFIG_VERSION {
        return Err(malformed(format!(
            "its format version is {}; this program supports only {CONFIG_VERSION}",
            config.format_version
        )));
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::super::testing;
    use super::*;

    #[test]
    fn a_written_configuration_reads_back_the_same_and_an_unknown_key_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("guard.toml")).unwrap();
        assert!(matches!(load(&path), Err(GuardError::Missing { .. })));

        let config = testing::config(&[("n1", 1)], &["n1"], 1, 1);
        let text = toml::to_string(&config).unwrap();
        files::write(&path, &text).unwrap();
        assert_eq!(load(&path).unwrap(), config);

        files::write(&path, format!("tokn = 1\n{text}")).unwrap();
        let error = load(&path).unwrap_err().to_string();
        assert!(error.contains("tokn"), "{error}");
    }
}
