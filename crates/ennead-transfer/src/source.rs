//! The address of a PostgreSQL server, and how to log in to it.

use std::collections::BTreeMap;
use std::time::Duration;

use camino::Utf8Path;
use ennead_database::{Connection, Error, Password};
use ennead_host::{Command, files};
use percent_encoding::percent_decode_str;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::{Config, NoTls};

use crate::tls::{self, Check};

/// The options that a URL may have. Others, such as `passfile`, would name files on the node.
const OPTIONS: [&str; 4] = ["sslmode", "sslrootcert", "channel_binding", "options"];
/// The other parameters of a connection.
const ADDRESS: [&str; 6] = ["host", "port", "user", "password", "dbname", "connect_timeout"];

const LOGIN_MAX: Duration = Duration::from_secs(20);
/// After this long without an answer, TCP sends keepalive probes.
const IDLE: Duration = Duration::from_secs(30);

const UNVERIFIED: &str = "If the source has a CA of its own, add ?sslrootcert=FILE to the URL, \
                          and &sslmode=verify-ca if its certificate lacks the host's name. \
                          ?sslmode=require goes without verification, and ?sslmode=disable \
                          without TLS: anyone on the network path can then steal the password";

/// A database that a client can log in to.
#[derive(Clone, Serialize, Deserialize)]
pub struct Source {
    /// By libpq's names, with the password. It always has `sslmode`, and never `sslrootcert`.
    parameters: BTreeMap<String, String>,
    /// The CAs that verify it, as PEM; `None` for those of the system.
    ca: Option<String>,
}

impl Source {
    /// Reads a URL, and the file that its `sslrootcert` names. Errors do not show the URL.
    pub fn from_url(text: &str) -> Result<Self, Error> {
        let no_url =
            || Error::new("this is not a URL such as postgresql://USER:PASSWORD@HOST/DATABASE");
        let url = Url::parse(text.trim()).map_err(|_| no_url())?;

        let host = url.host_str().filter(|_| ["postgres", "postgresql"].contains(&url.scheme()));
        let port = url.port().unwrap_or(5432).to_string();
        let address = [
            ("host", host.ok_or_else(no_url)?.trim_matches(['[', ']'])),
            ("port", &port),
            ("user", url.username()),
            ("password", url.password().unwrap_or_default()),
            ("dbname", url.path().trim_start_matches('/')),
        ];

        if url.username().is_empty() {
            return Err(no_url());
        }

        let mut pairs = Vec::from(address);
        pairs.retain(|(_, value)| !value.is_empty());
        for option in url.query().unwrap_or_default().split('&').filter(|it| !it.is_empty()) {
            let (key, value) = option.split_once('=').unwrap_or_default();
            if !OPTIONS.contains(&key) {
                let known = OPTIONS.join(", ");
                return Err(Error::new(format!(
                    "the URL has the option {key:?}, which an import does not know; it takes {known}"
                )));
            }
            pairs.push((key, value));
        }

        let decoded = |value| percent_decode_str(value).decode_utf8_lossy().into_owned();
        let mut parameters: BTreeMap<String, String> =
            pairs.into_iter().map(|(key, value)| (key.to_owned(), decoded(value))).collect();
        let file = parameters.remove("sslrootcert").filter(|file| file != "system");
        Self::new(parameters, file.map(|file| read_ca(file.as_str().into())).transpose()?)
    }

    /// Reads the output of [`Source::for_subscription`].
    pub fn from_subscription(text: &str, ca: Option<String>) -> Result<Self, Error> {
        let pairs = text.lines().filter_map(|line| line.strip_suffix('\'')?.split_once("='"));
        let pairs = pairs.filter(|(key, _)| *key != "sslrootcert");
        let unquoted = |value: &str| value.replace("\\'", "'").replace("\\\\", "\\");
        let parameters: BTreeMap<String, String> =
            pairs.map(|(key, value)| (key.to_owned(), unquoted(value))).collect();
        Self::new(parameters, ca)
    }

    /// Describes a database on this node.
    pub fn local(socket_directory: &str, database: &str, user: &str, password: &Password) -> Self {
        let parameters = [
            ("host", socket_directory),
            ("dbname", database),
            ("user", user),
            ("password", password.expose()),
            ("sslmode", "disable"),
        ];
        let parameters = parameters.map(|(key, value)| (key.to_owned(), value.to_owned()));
        Self { parameters: parameters.into(), ca: None }
    }

    fn new(mut parameters: BTreeMap<String, String>, ca: Option<String>) -> Result<Self, Error> {
        parameters.entry("sslmode".to_owned()).or_insert_with(|| "verify-full".to_owned());
        parameters.insert("connect_timeout".to_owned(), LOGIN_MAX.as_secs().to_string());

        let is_known = |key: &String| OPTIONS.contains(&&**key) || ADDRESS.contains(&&**key);
        if !parameters.keys().all(is_known) {
            return Err(Error::new(
                "the source's address has an option that an import does not know",
            ));
        }
        if parameters.values().any(|value| value.contains(char::is_control)) {
            return Err(Error::new("the source's address has a control character"));
        }

        let source = Self { parameters, ca };
        source.config()?;
        Ok(source)
    }

    /// Returns the CAs that the URL has named, as PEM.
    pub fn ca(&self) -> Option<&str> {
        self.ca.as_deref()
    }

    /// Returns whether its certificate is verified.
    pub fn is_verified(&self) -> bool {
        self.config().is_ok_and(|(_, check)| check != Check::Nothing)
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.parameters.get(key).map(String::as_str)
    }

    fn config(&self) -> Result<(Config, Check), Error> {
        let (mode, check) = match (self.get("sslmode").unwrap_or_default(), &self.ca) {
            ("verify-full", _) => (SslMode::Require, Check::CaAndName),
            // As in libpq, `require` verifies if there is a CA.
            ("verify-ca" | "require", Some(_)) => (SslMode::Require, Check::Ca),
            ("require", None) => (SslMode::Require, Check::Nothing),
            ("prefer", None) => (SslMode::Prefer, Check::Nothing),
            ("disable", None) => (SslMode::Disable, Check::Nothing),
            // Anyone can get some certificate from a public CA.
            ("verify-ca", None) => {
                return Err(Error::new("sslmode=verify-ca needs sslrootcert=FILE"));
            }
            ("prefer" | "disable", Some(_)) => {
                return Err(Error::new(
                    "with sslrootcert, sslmode must be verify-full or verify-ca",
                ));
            }
            _ => {
                return Err(Error::new(
                    "sslmode must be verify-full, verify-ca, require, prefer or disable",
                ));
            }
        };

        let binding = match self.get("channel_binding") {
            None | Some("prefer") => ChannelBinding::Prefer,
            Some("require") => ChannelBinding::Require,
            Some("disable") => ChannelBinding::Disable,
            Some(_) => {
                return Err(Error::new("channel_binding must be require, prefer or disable"));
            }
        };

        let mut config = Config::new();
        config.ssl_mode(mode).channel_binding(binding).application_name("ennead-import");
        config.keepalives_idle(IDLE).keepalives_interval(IDLE).keepalives_retries(3);

        for (key, value) in &self.parameters {
            match key.as_str() {
                "host" => config.host(value),
                "port" => {
                    config.port(value.parse().map_err(|_| Error::new("the port is not a number"))?)
                }
                "user" => config.user(value),
                "password" => config.password(value),
                "dbname" => config.dbname(value),
                "options" => config.options(value),
                _ => &mut config,
            };
        }
        Ok((config, check))
    }

    /// Opens a session whose answers do not depend on the settings of the database or the role.
    pub async fn connect(&self) -> Result<Connection, Error> {
        let (config, check) = self.config()?;
        let binds = config.get_channel_binding() == ChannelBinding::Require;
        let connector = tls::Connector::new(check, self.ca(), binds)?;

        let open = async {
            match config.get_ssl_mode() {
                SslMode::Disable => Connection::open(&config, NoTls).await,
                _ => Connection::open(&config, connector.for_postgres()?).await,
            }
        };

        let opened = timeout(LOGIN_MAX, open).await;
        let session = match opened.map_err(|_| Error::new("it does not answer"))? {
            Err(error) if connector.has_failed() && check != Check::Nothing => {
                let message = format!("its certificate cannot be verified ({error}). {UNVERIFIED}");
                return Err(Error::new(message));
            }
            opened => opened?,
        };

        session.run(crate::SESSION_SETTINGS).await?;
        Ok(session)
    }

    /// Adds the options for this database to a command such as `pg_dump`. `ca_path` is the file
    /// with [`Source::ca`].
    pub(crate) fn pass_to(&self, command: Command, ca_path: &str) -> Command {
        let lines = self.lines(ca_path).filter(|line| !line.starts_with("password="));
        // Otherwise, the command would wait for hours for a server that has vanished.
        let idle = IDLE.as_secs();
        let probes =
            format!("keepalives_idle={idle} keepalives_interval={idle} keepalives_count=3");
        let lines: Vec<String> = [probes].into_iter().chain(lines).collect();
        let command = command.args(["--no-password", "--dbname", &lines.join(" ")]);
        let password = self.get("password").unwrap_or_default();
        command.env("PGPASSWORD", password).env("PGAPPNAME", "ennead-import")
    }

    /// Returns the parameters with the password, one on each line. `ca_path` is the file with
    /// [`Source::ca`].
    pub fn for_subscription(&self, ca_path: &str) -> String {
        self.lines(ca_path).collect::<Vec<_>>().join("\n")
    }

    fn lines<'a>(&'a self, ca_path: &'a str) -> impl Iterator<Item = String> + 'a {
        let ca = if self.ca.is_some() { ca_path } else { "system" };
        let ca = self.is_verified().then_some(("sslrootcert", ca));
        let pairs = self.parameters.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        pairs.chain(ca).map(|(key, value)| {
            format!("{key}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
        })
    }
}

fn read_ca(path: &Utf8Path) -> Result<String, Error> {
    let pem =
        files::read(path)?.ok_or_else(|| Error::new(format!("sslrootcert: there is no {path}")))?;
    tls::only_certificates(&pem).map_err(|error| error.context(format!("sslrootcert {path}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_survives_urls_and_subscriptions() {
        let url = "postgres://u:a+b%40%27%5C&c@db.example.com/shop?channel_binding=require\n";

        let stored = Source::from_url(url).unwrap().for_subscription("/ca");
        let source = Source::from_subscription(&stored, None).unwrap();

        assert!(stored.ends_with("sslmode='verify-full'\nuser='u'\nsslrootcert='system'"));
        assert_eq!(source.get("password"), Some("a+b@'\\&c"));
        let dump = source.pass_to(Command::new("pg_dump"), "/ca").to_string();
        let tls = "sslmode='verify-full' user='u' sslrootcert='system'";
        assert!(dump.contains("channel_binding='require'") && dump.ends_with(tls), "{dump}");
        assert!(!dump.contains("a+b"));
    }

    #[test]
    fn no_option_is_dropped() {
        for (ending, problem) in [
            ("?passfile=/x", "\"passfile\""),
            ("?sslmode=allow", "sslmode must be"),
            ("?sslmode=verify-ca&sslrootcert=system", "needs sslrootcert=FILE"),
            ("?channel_binding=yes", "channel_binding must be"),
            ("?sslrootcert=/nonexistent", "there is no /nonexistent"),
            ("?sslrootcert=/etc/passwd", "no certificate"),
            ("?options=a%0Apassfile=x", "control character"),
        ] {
            let refused = Source::from_url(&format!("postgres://u:p@h/d{ending}")).err().unwrap();
            assert!(refused.to_string().contains(problem), "{ending}: {refused}");
        }
        assert!(Source::from_subscription("host='h'\npassfile='/x'", None).is_err());
    }
}
