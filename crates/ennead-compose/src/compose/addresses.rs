//! Finds the host names of services in values, commands and files.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::Compose;
use super::long_form::{entries, text};
use super::parts::{is_address, is_port_of, words};
use super::service::Service;
use super::template::Text;

pub(super) const LOCAL_HOSTS: [&str; 2] = ["localhost", "127.0.0.1"];
/// Prefixes that mark the next word as a host name, even without a port.
const LEADS: [&str; 9] =
    ["//", "@", "/dev/tcp/", "host=", "server=", "host ", "-h ", "-z ", "host:"];

/// A word in a position where a host name could be.
pub(super) struct Host<'a> {
    pub(super) name: &'a str,
    port: Option<u16>,
    place: Range<usize>,
}

/// A [`Host`] that is a service of the project.
pub(super) struct Address<'a> {
    pub(super) service: &'a Service,
    pub(super) port: Option<u16>,
    /// The position of host and port in the text.
    pub(super) place: Range<usize>,
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_.-".contains(letter)
}

pub(super) fn hosts(text: &str) -> Vec<Host<'_>> {
    let starts = text
        .char_indices()
        .filter(|(at, letter)| is_letter(*letter) && !text[..*at].ends_with(is_letter));

    let host = |(start, _): (usize, char)| {
        let (before, rest) = text.split_at(start);
        let (word, after) =
            rest.split_at(rest.find(|letter| !is_letter(letter)).unwrap_or(rest.len()));
        let digits =
            after.strip_prefix(':').and_then(|rest| rest.split(|letter| !is_letter(letter)).next());
        let port = digits.and_then(|digits| digits.parse::<u16>().ok());

        let is_login = before.ends_with("//")
            && after.split(['/', ' ', ',', '\n']).next().is_some_and(|rest| rest.contains('@'));
        let lead = before.rsplit('\n').next().unwrap_or_default().to_ascii_lowercase();
        let lead =
            lead.replace(['"', '\''], "").replace(" =", "=").replace("= ", "=").replace(": ", ":");
        let is_host = port.is_some() || LEADS.iter().any(|prefix| lead.ends_with(prefix));

        let end = start + word.len() + port.and(digits).map_or(0, |digits| digits.len() + 1);
        (is_host && !is_login).then_some(Host { name: word, port, place: start..end })
    };
    starts.filter_map(host).collect()
}

/// The position of the service behind each host name.
pub(super) struct Hosts {
    services: BTreeMap<String, usize>,
    networks: Vec<String>,
}

impl Hosts {
    pub(super) fn of(all: &[Service], whole: &Value) -> Self {
        let mut services = BTreeMap::new();
        for (at, service) in all.iter().enumerate().rev() {
            services.extend(service.host_names().map(|name| (name.to_owned(), at)));
        }
        let links = all.iter().rev().flat_map(|service| service.list("links"));
        let links = links.filter_map(|link| text(link).split_once(':'));
        let aliases: Vec<_> = links
            .filter_map(|(name, alias)| Some((alias.to_owned(), *services.get(name)?)))
            .collect();
        services.extend(aliases);

        let networks = entries(&whole["networks"]).map(|(_, it)| text(&it["name"]).to_owned());
        Self { services, networks: networks.collect() }
    }
}

impl Compose<'_> {
    pub(super) fn called(&self, host: &str) -> Option<&Service> {
        // Compose also resolves SERVICE.NETWORK.
        let mut networks = self.hosts.networks.iter();
        let host = networks.find_map(|it| host.strip_suffix(it)?.strip_suffix('.')).unwrap_or(host);
        self.services.get(*self.hosts.services.get(host)?)
    }

    pub(super) fn position(&self, service: &Service) -> Option<usize> {
        self.services.element_offset(service)
    }

    /// Returns the services that the variables of one lead to.
    pub(super) fn named_by<'s>(&'s self, app: &'s Service) -> impl Iterator<Item = &'s Service> {
        let named = app.found.named.get_or_init(|| {
            let targets = app.environment.iter().flat_map(|(name, it)| self.targets(name, it));
            targets.filter_map(|target| self.position(target)).collect()
        });
        named.iter().map(|at| &self.services[*at])
    }

    /// Returns the addresses of services in a text.
    pub(super) fn addresses(&self, text: &str) -> Vec<Address<'_>> {
        let address = |Host { name, port, place }: Host<'_>| {
            let is_http =
                ["http://", "ws://"].iter().any(|scheme| text[..place.start].ends_with(scheme));
            let port = port.or(is_http.then_some(80));
            Some(Address { service: self.called(name)?, port, place })
        };
        hosts(text).into_iter().filter_map(address).collect()
    }

    /// Returns whether one of an application's variables leads to a service.
    pub(super) fn names(&self, app: &Service, other: &Service) -> bool {
        self.named_by(app).any(|target| target.name == other.name)
    }

    /// Returns whether a variable names a port that Compose published on its machine.
    pub(super) fn names_published_port(&self, app: &Service, name: &str, value: &str) -> bool {
        let has = |side: &str, port: u16| {
            let active = self.services.iter().filter(|it| it.is_active);
            let mut ports = active.flat_map(|it| it.list("ports"));
            ports.any(|it| text(&it[side]).parse::<u16>() == Ok(port))
        };
        let is_published = |port: u16| port != 443 && has("published", port);

        if let Ok(port) = value.parse::<u16>() {
            // Otherwise a program listens on it, or it belongs to the host in another variable.
            return words(name).last().is_some_and(|last| last == "port")
                && is_published(port)
                && !has("target", port)
                && !app.environment.keys().any(|host| is_port_of(name, host));
        }
        hosts(value).iter().any(|host| {
            host.port.is_some_and(is_published)
                && host.name != "0.0.0.0"
                && self.called(host.name).is_none()
        })
    }

    /// Returns the services that a variable leads to.
    pub(super) fn targets(&self, name: &str, value: &Text) -> Vec<&Service> {
        let value = value.plain();
        let bare = self.called(&value).filter(|_| is_address(name));
        self.addresses(&value).into_iter().map(|address| address.service).chain(bare).collect()
    }
}
