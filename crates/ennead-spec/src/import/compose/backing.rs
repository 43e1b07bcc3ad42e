//! Leads an application to the platform's database and cache, instead of the project's.

use ennead_components::postgres::is_reserved;

use super::Compose;
use super::parts::{Part, address_stems, readings};
use super::secrets::{has, is_boolean};
use super::service::{Kind, Service};
use super::template::{Piece, hidden, pieces, plain};
use crate::import::Table;

const LOGIN: &str = "${PGUSER}:${PGPASSWORD}@${PGHOST}:${PGPORT}/${PGDATABASE}";
const JDBC: &str = "jdbc:postgresql://${PGHOST}:${PGPORT}/${PGDATABASE}?user=${PGUSER}&password=${PGPASSWORD}\
    &sslmode=verify-full&sslrootcert=/etc/ennead/ca.pem";
const PAIRS: &str =
    "host=${PGHOST} port=${PGPORT} user=${PGUSER} password=${PGPASSWORD} dbname=${PGDATABASE}";

/// An application's use of a database or cache of the project.
pub(super) struct Backing<'a> {
    compose: &'a Compose<'a>,
    app: &'a Service,
    pub(super) server: &'a Service,
}

impl<'a> Compose<'a> {
    /// Returns the server of a kind that an application uses, or the first of several.
    pub(super) fn backing(&'a self, app: &'a Service, kind: Kind) -> Option<Backing<'a>> {
        let named = app.environment().flat_map(|(name, value)| self.targets(name, value));
        let of_command = self.addresses(&super::command::words(app).join(" "));
        let of_command = of_command.into_iter().map(|address| address.service);
        let awaited = self.services.iter().filter(|other| app.depends_on(other));
        let has_its_variables = app.environment().any(|(name, _)| name.starts_with("POSTGRES_"));
        let databases = self.services.iter().filter(|other| other.kind() == Kind::Database);
        let implied = databases.filter(|_| has_its_variables);
        let mut candidates = named.chain(of_command).chain(awaited).chain(implied);
        let server = candidates.find(|other| other.kind() == kind)?;
        Some(Backing { compose: self, app, server: self.called(&server.name)? })
    }
}

impl Backing<'_> {
    fn is_database(&self) -> bool {
        self.server.kind() == Kind::Database
    }

    /// An application has one cache, which stands for all of the project's.
    fn is_target(&self, name: &str, value: &str) -> bool {
        self.compose.targets(name, value).iter().any(|target| {
            target.name == self.server.name || !self.is_database() && target.kind() == Kind::Cache
        })
    }

    /// Returns which part of the server's address a variable is.
    fn part(&self, name: &str) -> Option<Part> {
        let usual = if self.is_database() {
            "db database postgres postgresql pg sql"
        } else {
            "redis valkey"
        };
        let is_ours = |stem: &String| {
            let addresses = self.app.environment().filter(|(name, value)| {
                address_stems(name).contains(stem) && !plain(value).is_empty()
            });
            let leads: Vec<bool> =
                addresses.map(|(name, value)| self.is_target(name, value)).collect();
            let is_other = |word| self.is_database() && stem.contains(word);
            let is_usual = usual.split(' ').any(|end| stem.ends_with(end))
                && !["mysql", "maria", "mongo", "redis", "influx", "clickhouse"]
                    .into_iter()
                    .any(is_other);
            leads.contains(&true) || leads.is_empty() && is_usual
        };
        readings(name).into_iter().find(|(stem, _)| is_ours(stem)).map(|(_, part)| part)
    }

    fn has_part(&self, part: Part) -> bool {
        self.app.environment().any(|(name, _)| self.part(name) == Some(part))
    }

    /// Returns the database that a variable names.
    fn database_in(&self, name: &str, value: &str) -> Option<String> {
        let text = plain(value);
        let named = match text.split_once("://") {
            Some((_, rest)) if self.is_target(name, value) => {
                rest.rsplit('@').next()?.split_once('/')?.1.split('?').next()?
            }
            None if self.part(name) == Some(Part::Name) && hidden(value).is_none() => &text,
            _ => return None,
        };
        (!named.is_empty()).then(|| named.to_owned())
    }

    fn named_database(&self) -> Option<String> {
        self.app.environment().find_map(|(name, value)| self.database_in(name, value))
    }

    /// Returns the name of the application's database on the platform.
    pub(super) fn database(&self) -> String {
        let compose = self.compose;
        let users = compose.apps().filter_map(|app| compose.backing(app, Kind::Database));
        let (same, others): (Vec<_>, Vec<_>) =
            users.partition(|user| user.server.name == self.server.name);
        let own = self.named_database().or_else(|| same.iter().find_map(Backing::named_database));
        let own =
            own.or_else(|| self.server.variable("POSTGRES_DB").map(plain)).unwrap_or_default();
        let own = if others.is_empty() { own } else { format!("{}-{own}", self.server.name) };
        let name = compose.project.prefixed(&own).replace('-', "_");
        if is_reserved(&name) { format!("app_{name}_db") } else { name }
    }

    /// Returns the value that a variable gets; `None` if it has nothing to do with the server, or cannot be converted.
    pub(super) fn convert(&self, name: &str, value: &str) -> Option<String> {
        let (text, part) = (plain(value), self.part(name));
        let [host, port, user, password] = if self.is_database() {
            ["${PGHOST}", "${PGPORT}", "${PGUSER}", "${PGPASSWORD}"]
        } else {
            ["${REDIS_HOST}", "${REDIS_PORT}", "${REDIS_USERNAME}", "${REDIS_PASSWORD}"]
        };
        if self.is_target(name, value) {
            let addresses = self.compose.addresses(&text);
            return match addresses.as_slice() {
                [] => Some(host.to_owned()),
                [only] if only.place.len() == text.len() => Some(format!("{host}:{port}")),
                [_] => self.url(name, value),
                _ => None,
            };
        }
        let is_servers_password =
            matches!(pieces(value)[..], [Piece::Secret { .. } | Piece::Unset(_)])
                && self.server.variable("POSTGRES_PASSWORD") == Some(value);
        Some(
            match part {
                Some(Part::Host) => host,
                Some(Part::Port) => port,
                Some(Part::User) => user,
                Some(Part::Password) => password,
                Some(Part::Name) if !self.is_database() && text.parse::<u32>().is_ok() => {
                    "${REDIS_DB}"
                }
                _ if !self.is_database() => return None,
                Some(Part::Url) if text.is_empty() && hidden(value).is_some() => "${DATABASE_URL}",
                Some(Part::Name) => "${PGDATABASE}",
                Some(Part::Tls) if text == "0" => "1",
                Some(Part::Tls) if text == "False" => "True",
                Some(Part::Tls) if is_boolean(&text) || text.is_empty() => "true",
                Some(Part::Tls | Part::TlsMode) => "verify-full",
                _ if is_servers_password => password,
                _ => return None,
            }
            .to_owned(),
        )
    }

    fn url(&self, name: &str, value: &str) -> Option<String> {
        let text = plain(value);
        let Some((scheme, rest)) = text.split_once("://") else {
            return (self.is_database() && text.contains("host=") && !text.contains(';'))
                .then(|| PAIRS.to_owned());
        };
        if !self.is_database() {
            return (scheme == "redis").then(|| "${REDIS_URL}".to_owned());
        }
        if self.database_in(name, value).is_some_and(|own| Some(own) != self.named_database()) {
            return None;
        }
        let query = rest.rsplit('@').next()?.split_once('?').map_or("", |(_, query)| query);
        let is_kept = |option: &&str| {
            let key = option.split('=').next().unwrap_or_default();
            !key.is_empty()
                && !key.starts_with("ssl")
                && !has("user password", key)
                && *option != "schema=public"
        };
        let options: Vec<&str> = query.split('&').filter(is_kept).collect();
        let is_plain = |text: &str| !text.contains(['{', ' ']);
        Some(match (scheme, options.join("&").as_str()) {
            (scheme, options) if !is_plain(scheme) || !is_plain(options) => return None,
            ("jdbc:postgresql", "") => JDBC.to_owned(),
            ("jdbc:postgresql", options) => format!("{JDBC}&{options}"),
            ("postgres" | "postgresql", "") => "${DATABASE_URL}".to_owned(),
            (scheme, "") => format!("{scheme}://{LOGIN}"),
            (scheme, options) => format!("{scheme}://{LOGIN}?{options}"),
        })
    }

    /// Gives the application its database or cache, and asks for what its variables do not tell.
    pub(super) fn add(&self, table: &mut Table) {
        let (server, project) = (&self.server.name, self.compose.project);
        let (key, name, url) = if self.is_database() {
            ("database", self.database(), "DATABASE_URL")
        } else {
            ("cache", project.prefixed(server), "REDIS_URL")
        };
        if project.is_taken(key, &name) {
            table.ask(format!(
                "the spec has the {key} {name} already: rename it, unless both are to share it"
            ));
        }
        table.set(key, name);
        let is_named = self.app.environment().any(|(name, value)| self.is_target(name, value));
        if !is_named && !self.has_part(Part::Host) && !self.has_part(Part::Url) {
            table.ask(format!("no variable leads to {server}, and that host does not exist here: make sure that the program reads {url}, or give it ${{{url}}} in its own variable"));
        }
        if self.is_database() {
            self.add_database(table);
        } else if self.has_part(Part::Host) {
            table.ask("the cache needs a user name, a password and the number of its database: give the program ${REDIS_URL}, or else ${REDIS_USERNAME}, ${REDIS_PASSWORD} and ${REDIS_DB}");
        }
    }

    fn add_database(&self, table: &mut Table) {
        let server = &self.server.name;
        match self.server.program() {
            "pgvector" => table.set("extensions", vec!["vector"]),
            "postgis" => table.set("extensions", vec!["postgis"]),
            "postgres" | "postgresql" | "pgautoupgrade" => {}
            _ => table
                .ask(format!("{server} is no plain PostgreSQL: list what it adds in `extensions`")),
        }
        let mut mounts =
            self.server.list("volumes").iter().filter_map(|volume| volume["target"].as_str());
        if mounts.any(|target| target.starts_with("/docker-entrypoint-initdb.d")) {
            table.ask(format!("the scripts that set up {server} do not run here: the database and its user exist; put the rest into `extensions` or `migrate`"));
        }
        if self.has_part(Part::Host) && !self.has_part(Part::TlsMode) && !self.has_part(Part::Tls) {
            table.note("the database needs TLS: if the program ignores PGSSLMODE, turn it on in its own settings");
        }
    }
}
