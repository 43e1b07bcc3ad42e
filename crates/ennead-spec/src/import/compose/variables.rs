//! Converts the variables of a service.

use std::fmt::Write as _;

use super::Compose;
use super::addresses::hosts;
use super::backing::Backing;
use super::long_form::text;
use super::parts::{Part, address_stems, is_address, readings};
use super::secrets::{has, has_password, is_secret};
use super::service::{Kind, Service};
use super::template::{Piece, pieces, plain};
use crate::import::Table;

/// What the platform sets for an application with a database, and with a cache.
const OURS: [(&str, &str); 2] = [
    (
        "database",
        "DATABASE_URL DIRECT_DATABASE_URL READ_DATABASE_URL PGHOST PGPORT PGUSER PGPASSWORD PGDATABASE PGSSLMODE",
    ),
    ("cache", "REDIS_URL REDIS_HOST REDIS_PORT REDIS_USERNAME REDIS_PASSWORD REDIS_DB"),
];
/// Last words of variables whose values only happen to be names of services: `DB_TYPE=postgres`.
const CHOICES: &str = "type driver engine client connection adapter dialect backend provider vendor store storage \
    mode role db database name user username scheme protocol";

impl Compose<'_> {
    pub(super) fn add_variables(&self, service: &Service, table: &mut Table) {
        let backings = [Kind::Database, Kind::Cache].map(|kind| self.backing(service, kind));
        let backings: Vec<Backing<'_>> = backings.into_iter().flatten().collect();
        for backing in &backings {
            backing.add(table);
        }
        let mut unset = Vec::new();
        for (name, value) in service.environment() {
            let converted = backings.iter().find_map(|backing| backing.convert(name, value));
            let is_ours = OURS.iter().any(|(key, names)| table.has(key) && has(names, name));
            let is_unset = matches!(pieces(value)[..], [Piece::Optional(_) | Piece::Unset(_)]);
            match converted {
                Some(value) if is_ours && name.ends_with("URL") && value.contains("://") => table.ask(format!(
                    "{name} is a plain postgresql:// here: if the program needs {value}, give it that in another variable"
                )),
                None if is_ours && !plain(value).is_empty() => {
                    table.ask(format!("{name} is the platform's here: give the program the file's value in another variable"));
                }
                _ if is_ours => {}
                Some(value) => table.variable(name, value),
                None if is_unset => unset.push(name),
                None => self.add_variable(service, name, value, table),
            }
        }
        if !unset.is_empty() {
            table.note(format!("left unset, because .env has no value: {}", unset.join(", ")));
        }
        for file in service.list("env_file").iter().filter(|file| file["is_missing"] == true) {
            table.ask(format!("{} is not a file in the project's folder: write it and import again, or add its variables here", text(&file["path"])));
        }
        if !table.secrets.is_empty() || table.environment.values().any(|value| value.contains("@{"))
        {
            let name = self.project.prefixed(&service.name);
            table.note(format!("its secrets are not copied, and are random or missing until you set them: `ennead secrets import {name} < FILE` reads lines of NAME=VALUE"));
        }
    }

    fn add_variable(&self, service: &Service, name: &str, value: &str, table: &mut Table) {
        let (text, parts) = (plain(value), pieces(value));
        let targets = self.targets(name, value);
        if let Some(gone) = targets.iter().find(|target| !self.is_app(target)) {
            let instead = match gone.kind() {
                Kind::Database => {
                    "write it with ${PGHOST}, ${PGPORT}, ${PGUSER}, ${PGPASSWORD} and ${PGDATABASE}; an application has one database"
                }
                Kind::Cache => "write it with ${REDIS_URL} or its parts",
                _ => "set it to what replaces that service",
            };
            return table
                .ask(format!("{name} is left out, because it leads to {}: {instead}", gone.name));
        }
        let missing = parts.iter().find_map(|piece| match piece {
            Piece::Unset(variable) | Piece::Required(variable) => Some(variable),
            _ => None,
        });
        if let Some(variable) = missing.filter(|variable| !is_secret(variable, "unknown")) {
            return table.ask(format!("{name} is left out, because {variable} has no value: set it here, or in .env and import again"));
        }
        let whole = match parts[..] {
            [Piece::Secret { name, .. }] => Some(name),
            _ => None,
        };
        let is_literal = |piece: &Piece<'_>| matches!(piece, Piece::Text(_));
        // `@{` would refer to a secret of the platform.
        let is_hidden = has_password(value)
            || text.contains("@{")
            || is_secret(name, &text) && parts.iter().all(is_literal);
        if whole.is_some() || is_hidden {
            if !targets.is_empty() {
                table.ask(format!("the secret {name} leads to another service: use that application's name, and port 80"));
            }
            return self.add_secret(name, whole.unwrap_or(name), &text, table);
        }
        let last = name.rsplit('_').next().unwrap_or_default().to_ascii_lowercase();
        if self.called(&text).is_some_and(|other| !self.is_app(other)) && !has(CHOICES, &last) {
            table.ask(format!("{name} is {text}: change it if that is a host name, because the service is left out"));
        }
        let value = self.with_addresses(service, name, value, table);
        let mut written = String::new();
        for piece in pieces(&value) {
            match piece {
                Piece::Text(text) => written += &text.replace("${", "$${"),
                Piece::Secret { name, .. } | Piece::Unset(name) => {
                    written += &self.shared_secret(name, table);
                }
                Piece::Optional(_) | Piece::Required(_) => {}
            }
        }
        // Empty variables could join `@` and `{`, or `$` and `{`.
        let is_reference =
            |piece: &&Piece<'_>| matches!(piece, Piece::Secret { .. } | Piece::Unset(_));
        if written.matches("@{").count() > parts.iter().filter(is_reference).count() {
            return self.add_secret(name, name, &text, table);
        }
        table.variable(name, written);
    }

    /// Applications that had the same value get the same secret. `source` is the variable in `.env` that it came from.
    fn add_secret(&self, name: &str, source: &str, value: &str, table: &mut Table) {
        let all: Vec<(&str, &str)> = self.apps().flat_map(Service::environment).collect();
        let origin = |(name, value): &(&str, &str)| match pieces(value)[..] {
            [Piece::Secret { name, .. }] => name.to_owned(),
            _ => (*name).to_owned(),
        };
        let of_source = all.iter().copied().filter(|pair| origin(pair) == source);
        let (same, different): (Vec<_>, Vec<_>) =
            of_source.partition(|(_, other)| plain(other) == value);
        if (same.len() > 1 || source != name) && different.is_empty() {
            let reference = self.shared_secret(source, table);
            table.variable(name, reference);
            return;
        }
        table.secrets.insert(name.to_owned());
        let is_twin = |(other, own): &&(&str, &str)| {
            *other != name && !value.is_empty() && plain(own) == value && is_secret(other, value)
        };
        if let Some((twin, _)) = all.iter().find(is_twin) {
            table.note(format!(
                "{name} had the same value as {twin}: set both if they have to agree"
            ));
        }
    }

    /// Returns a reference to the project's secret for a variable.
    fn shared_secret(&self, variable: &str, table: &mut Table) -> String {
        let name = format!("{}-{}", self.project.name, crate::import::slug(variable));
        let reference = format!("@{{secret:{name}}}");
        if self.project.spec.contains(&reference) {
            table.ask(format!(
                "the spec has the secret {name} already: rename it, unless both are to share it"
            ));
        }
        reference
    }

    /// Applications reach each other by name, on port 80, and users reach them by their host.
    fn with_addresses(
        &self,
        service: &Service,
        name: &str,
        value: &str,
        table: &mut Table,
    ) -> String {
        let mut check = |other: &Service, port: Option<u16>| {
            let own = self.port(other);
            if own.is_none() || port.is_some_and(|port| Some(port) != own) {
                let port = port.map_or("a port".to_owned(), |port| format!("port {port}"));
                let has = own.map_or("none".to_owned(), |own| own.to_string());
                table.ask(format!("{name} leads to {port} of {}, but an application has one port, for HTTP, and its own is {has}: others reach that as port 80", other.name));
            }
            self.project.prefixed(&other.name)
        };
        let port_of = |host: &str| {
            let stems = address_stems(host);
            let is_port =
                |(stem, part): &(String, Part)| *part == Part::Port && stems.contains(stem);
            service.environment().find(|(other, _)| readings(other).iter().any(is_port))
        };
        if let Some(other) = self.called(value).filter(|_| is_address(name)) {
            let port = port_of(name).and_then(|(_, port)| port.parse().ok());
            let host = check(other, port);
            if port.is_none() && self.port(other) != Some(80) {
                table.ask(format!(
                    "{name} leads to {host}: make sure that the program uses port 80 there"
                ));
            }
            return host;
        }
        let is_port_of_app = service.environment().any(|(host, value)| {
            port_of(host).is_some_and(|(port, _)| port == name)
                && self.called(value).is_some_and(|other| self.is_app(other))
        });
        if is_port_of_app {
            return "80".to_owned();
        }
        let mut done = value.to_owned();
        for address in self.addresses(value).into_iter().rev() {
            let mut host = check(address.service, address.port.or(address.is_http.then_some(80)));
            if address.port.is_some() && !address.is_http {
                write!(host, ":80").unwrap_or_default();
            }
            done.replace_range(address.place, &host);
        }
        self.with_public_host(service, name, done, table)
    }

    /// Replaces the address that an application had on the developer's machine.
    fn with_public_host(
        &self,
        service: &Service,
        name: &str,
        mut value: String,
        table: &mut Table,
    ) -> String {
        if name.ends_with("ALLOWED_HOSTS") && value != "*" && self.port(service).is_some() {
            match self.public_host(service) {
                Some(host) => return format!("{host},{value}").trim_end_matches(',').to_owned(),
                None => table.ask(format!("add its host name to {name}")),
            }
        }
        let text = value.clone();
        for (host, port, place) in hosts(&text).into_iter().rev() {
            let scheme = ["http://", "https://"]
                .into_iter()
                .find(|scheme| text[..place.start].ends_with(scheme));
            let Some(scheme) = scheme.filter(|_| has("localhost 127.0.0.1", host)) else {
                continue;
            };
            let port = port.unwrap_or(80).to_string();
            let app = self
                .apps()
                .find(|app| app.list("ports").iter().any(|own| own["published"] == port));
            match app.and_then(|app| self.public_host(app)) {
                Some(host) => value.replace_range(
                    place.start - scheme.len()..place.end,
                    &format!("https://{host}"),
                ),
                None => table
                    .ask(format!("{name} leads to {host}: write the address that users will open")),
            }
        }
        value
    }
}
