//! Finds a service's ports. It gets a route only if the operator chooses one.

use super::Compose;
use super::long_form::text;
use super::parts::is_port_of;
use super::service::{Kind, Service};
use super::template::Text;
use crate::Table;

/// Well-known ports that do not speak plain HTTP: SSH, mail, DNS, HTTPS and RTMP.
const NOT_HTTP: [u16; 9] = [22, 25, 53, 443, 465, 587, 1935, 2222, 8443];

fn number(text: &str) -> Option<u16> {
    text.trim_end_matches("/tcp").parse().ok()
}

impl Compose<'_> {
    /// Returns the port on which a service serves HTTP to users or to its health check.
    pub(super) fn port(&self, service: &Service) -> Option<u16> {
        let published = service.list("ports").iter().filter(|port| port["protocol"] == "tcp");
        let published: Vec<u16> =
            published.filter_map(|port| number(text(&port["target"]))).collect();

        // A health check may use a port of its own.
        let of_health = service.health().map(|(port, _)| port);
        let is_chosen = self.choice(service).is_some();
        if !is_chosen && (self.exposure(service).is_none() || service.server_port().is_some()) {
            return of_health;
        }

        (service.label(".server.port").and_then(number).into_iter())
            .chain(of_health.filter(|port| published.contains(port)))
            .chain(published.iter().copied())
            .chain(service.list("expose").iter().map(text).filter_map(number))
            .chain(of_health)
            .chain(self.proxied(service).into_iter().filter_map(|(_, port)| port))
            .chain(service.variable("PORT").as_deref().and_then(number))
            .find(|port| !NOT_HTTP.contains(port) && Some(*port) != service.server_port())
    }

    /// Returns the proxies whose variables or files name a service, each with the port.
    fn proxied(&self, service: &Service) -> Vec<(&Service, Option<u16>)> {
        let mut found = Vec::new();
        for proxy in self.services.iter().filter(|it| it.is_active && it.kind() == Kind::Proxy) {
            let mounts = proxy.list("volumes").iter().filter(|mount| mount["type"] == "bind");
            let files = mounts.filter_map(|mount| self.project.text(text(&mount["source"])));
            for content in proxy.environment.values().map(Text::plain).chain(files) {
                let lines = content.lines().filter(|line| line.len() < 2000);
                let addresses = lines.flat_map(|line| self.addresses(line));
                let own = addresses.filter(|address| address.service.name == service.name);
                found.extend(own.map(|address| (proxy, address.port)));
            }
        }
        found
    }

    /// Returns the ports of a service that others use.
    fn ports(&self, service: &Service) -> Vec<u16> {
        let mut ports = Vec::from_iter(service.server_port());
        for app in self.apps() {
            if app.name != service.name {
                let mut addresses = self.addresses(&app.words().join(" "));
                addresses.retain(|address| address.service.name == service.name);
                ports.extend(addresses.iter().filter_map(|address| address.port));
            }
            for (name, value) in &app.environment {
                let mut addresses = self.addresses(&value.plain());
                addresses.retain(|address| address.service.name == service.name);
                ports.extend(addresses.iter().filter_map(|address| address.port));
                if service.host_names().any(|host| host == value.plain()) {
                    let beside = app.environment.iter().filter(|(it, _)| is_port_of(it, name));
                    ports.extend(beside.filter_map(|(_, port)| number(&port.plain())));
                }
            }
        }

        let http = self.port(service);
        let exposed = service.list("expose").iter().map(text).filter_map(number);
        ports.extend(exposed.filter(|port| Some(*port) != http));

        // Port 80 leads to `port` anyway.
        let mut seen = std::collections::BTreeSet::from_iter(http.filter(|port| *port == 80));
        ports.retain(|port| seen.insert(*port));
        ports
    }

    /// Returns the host or path that the operator chose for a service.
    fn choice(&self, service: &Service) -> Option<&str> {
        self.public.get(&service.name).map(String::as_str)
    }

    /// Returns how a service was reached from outside.
    fn exposure(&self, service: &Service) -> Option<String> {
        let mut proxies = self.services.iter().filter(|other| other.kind() == Kind::Proxy);
        let proxy = proxies.find(|proxy| proxy.depends_on(service));
        let proxy = proxy.or_else(|| self.proxied(service).first().map(|(proxy, _)| *proxy));
        let of_rule = service.label(".rule").map(|rule| format!("had the rule {rule}"));
        let of_port = service.list("ports").first().map(|_| "had a published port".to_owned());
        of_rule.or(of_port).or(proxy.map(|proxy| format!("was behind {}", proxy.name)))
    }

    pub(super) fn add_route(&self, service: &Service, table: &mut Table) {
        let (port, ports) = (self.port(service), self.ports(service));
        if let Some(port) = port {
            table.set("port", i64::from(port));
        } else if self.choice(service).is_some() {
            table.ask("the project does not say on which port it serves HTTP: set `port`");
        }

        if !ports.is_empty() {
            table.set("ports", ports.into_iter().map(i64::from).collect::<Vec<_>>());
        } else if let Some(app) =
            self.apps().find(|app| port != Some(80) && self.names(app, service))
        {
            table.ask(format!("{} calls it, but names no port: list that in `ports`", app.name));
        }
        if let Some((_, path)) = service.health().filter(|(checked, _)| Some(*checked) == port) {
            table.set("health", path);
        }

        match (self.choice(service), self.exposure(service)) {
            (Some(choice), _) => table.set(if choice.starts_with('/') { "path" } else { "host" }, choice),
            (None, Some(how)) if service.server_port().is_none() => table.ask(format!(
                "it {how}, and is private here: to publish it, set `host` or `path`, or import again with `--public {}=HOST`",
                service.name
            )),
            _ => {}
        }
        if service.label(".middlewares").is_some() {
            table.ask("Traefik's middlewares are left out: make sure that it needs no login or other rule from them");
        }

        let mut closed = Vec::new();
        for other in service.list("ports") {
            let [target, protocol] = ["target", "protocol"].map(|key| text(&other[key]));
            // The platform's proxy takes HTTPS.
            let is_served = port.is_some() && (number(target) == port || target == "443");
            if protocol != "tcp" || !is_served {
                closed.push(format!("{target}/{protocol}"));
            }
        }
        table.ask_about(&closed, |list| {
            format!(
                "it published {list}, but ennead publishes only HTTP to `port`: make sure that \
                 nobody outside the platform needs that"
            )
        });
    }
}
