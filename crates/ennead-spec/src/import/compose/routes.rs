//! Finds a service's port. It gets a route only if the operator chooses one.

use super::Compose;
use super::long_form::text;
use super::service::{Kind, Service};
use super::template::plain;
use crate::import::Table;

/// Well-known ports that do not speak plain HTTP: SSH, mail, DNS and HTTPS.
const NOT_HTTP: [u16; 8] = [22, 25, 53, 443, 465, 587, 2222, 8443];

impl Compose<'_> {
    /// Returns the port on which a service serves HTTP, if the project tells.
    pub(super) fn port(&self, service: &Service) -> Option<u16> {
        let number = |text: &str| plain(text).trim_end_matches("/tcp").parse::<u16>().ok();
        let published = service.list("ports").iter().filter(|port| port["protocol"] == "tcp");
        let published: Vec<u16> =
            published.filter_map(|port| number(text(&port["target"]))).collect();
        // A health check may use a port of its own.
        let of_health = service.health().map(|(port, _)| port);
        let values = self.services.iter().flat_map(Service::environment);
        let addresses = values.flat_map(|(_, value)| self.addresses(&plain(value)));
        let of_urls =
            addresses.filter(|address| address.is_http && address.service.name == service.name);
        let others = self.apps().filter(|app| app.name != service.name);
        let variables = others.flat_map(Service::environment);
        let mut targets = variables.flat_map(|(name, value)| self.targets(name, value));
        let is_wanted = self.exposure(service).is_some()
            || self.choice(service).is_some()
            || targets.any(|target| target.name == service.name);
        let lines = self.dockerfile(service).filter(|_| is_wanted).unwrap_or_default();
        let of_dockerfile = lines
            .iter()
            .rev()
            .filter_map(|line| number(line.strip_prefix("EXPOSE ")?.split(' ').next()?));
        (service.label(".server.port").and_then(|port| number(&port)).into_iter())
            .chain(of_health.filter(|port| published.contains(port)))
            .chain(published.iter().copied())
            .chain(service.list("expose").iter().filter_map(|port| number(text(port))))
            .chain(of_health)
            .chain(of_urls.map(|address| address.port.unwrap_or(80)))
            .chain(of_dockerfile)
            .find(|port| !NOT_HTTP.contains(port))
    }

    /// Returns the host or path that the operator chose for a service.
    fn choice(&self, service: &Service) -> Option<&str> {
        self.public.get(&service.name).map(String::as_str)
    }

    pub(super) fn public_host(&self, service: &Service) -> Option<&str> {
        self.choice(service).filter(|choice| !choice.starts_with('/'))
    }

    /// Returns how a service was reached from outside.
    fn exposure(&self, service: &Service) -> Option<String> {
        let proxy = self
            .services
            .iter()
            .find(|other| other.kind() == Kind::Proxy && other.depends_on(service));
        let of_rule = service.label(".rule").map(|rule| format!("had the rule {rule}"));
        let of_port = service.list("ports").first().map(|_| "had a published port".to_owned());
        of_rule.or(of_port).or(proxy.map(|proxy| format!("was behind {}", proxy.name)))
    }

    pub(super) fn add_route(&self, service: &Service, table: &mut Table) {
        let port = self.port(service);
        if let Some(port) = port {
            table.set("port", i64::from(port));
        }
        if let Some((_, path)) = service.health().filter(|(own, _)| Some(*own) == port) {
            table.set("health", path);
        }
        match (self.choice(service), self.exposure(service)) {
            (Some(choice), _) => table.set(if choice.starts_with('/') { "path" } else { "host" }, choice),
            (None, Some(how)) if self.public.is_empty() => table.ask(format!(
                "it {how}, and is private here: to publish it, set `host` or `path`, or import again with `--public {}=HOST`",
                service.name
            )),
            (None, Some(how)) => table.note(format!("it {how}, and is private here")),
            (None, None) => {}
        }
        if port.is_none() && (self.choice(service).is_some() || self.exposure(service).is_some()) {
            table.ask("the project does not tell where it serves HTTP: set `port`");
        }
        let others = service.list("ports").iter().filter(|other| {
            other["protocol"] != "tcp" || text(&other["target"]).parse().ok() != port
        });
        let others: Vec<String> = others
            .map(|port| format!("{}/{}", text(&port["target"]), text(&port["protocol"])))
            .collect();
        if !others.is_empty() {
            table.ask(format!(
                "an application has one port, for HTTP: make sure that it can do without {}",
                others.join(", ")
            ));
        }
    }
}
