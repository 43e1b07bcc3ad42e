//! Writes the host that the operator chose into the variables that hold a public address.

use super::Compose;
use super::addresses::{LOCAL_HOSTS, hosts};
use super::long_form::{entries, items, text};
use super::parts::{is_address, is_port_of, words};
use super::secrets::is_boolean;
use super::service::{Kind, Service};
use super::template::{Piece, Text};
use crate::Table;

/// Last words of variables that hold a URL.
const URL_WORDS: &[&str] =
    &["url", "uri", "origin", "origins", "baseurl", "publicurl", "rooturl", "siteurl"];
/// Last words of variables that hold a host name. `host` is often the address to listen on.
const HOST_WORDS: &[&str] = &["hostname", "domain", "domains", "fqdn"];
const OUTSIDE_WORDS: &[&str] = &["public", "external", "site", "virtual", "canonical"];
/// Words that name no other program.
#[rustfmt::skip]
const OWN_WORDS: &[&str] = &[
    "app", "application", "base", "root", "web", "webapp", "frontend", "server", "service", "local",
    "next", "trusted", "csrf", "config", "default", "webserver", "nextauth",
];
/// Prefixes of variables about other programs.
const OTHER_WORDS: &[&str] = &[
    "smtp", "mail", "email", "db", "database", "postgres", "mysql", "redis", "ldap", "oidc", "s3",
];
/// Words in the names of addresses that browsers never see.
const INSIDE_WORDS: &[&str] = &["internal", "private", "listen", "bind", "health", "healthcheck"];
/// Parts of values that the reader of a sample is meant to replace.
const PLACEHOLDERS: &[&str] = &["example.", "mydomain.", "replace", "change", "your", "<", "${"];

fn is_inside(name: &str) -> bool {
    words(name).iter().any(|word| INSIDE_WORDS.contains(&word.as_str()))
}

fn is_placeholder(host: &str) -> bool {
    let host = host.to_ascii_lowercase();
    let starts_word = |mark: &&str| {
        host.match_indices(*mark).any(|(at, _)| !host[..at].ends_with(char::is_alphanumeric))
    };
    host.is_empty() || PLACEHOLDERS.iter().any(starts_word)
}

/// Returns whether a value has a gap for the reader to fill in, as in `admin@<YOUR DOMAIN>`.
fn has_gap(value: &str) -> bool {
    let is_letter = |it: char| it.is_ascii_uppercase() || [' ', '_', '-'].contains(&it);
    let mut insides = value.split('<').skip(1).filter_map(|rest| rest.split_once('>'));
    insides.any(|(inside, _)| inside.len() > 3 && inside.chars().all(is_letter))
}

/// Asks about the variables that still have a sample's gaps after their conversion.
pub(super) fn ask_about_gaps(table: &mut Table) {
    let unfilled = table.environment.iter().filter(|(_, value)| has_gap(value));
    let names: Vec<String> = unfilled.map(|(name, _)| name.clone()).collect();
    table.ask_about(&names, |list| format!("fill in the <PLACEHOLDERS> in {list}, or remove them"));
}

/// Returns the words of a name, in which a final `HOST_NAME` is one word.
fn address_words(name: &str) -> Vec<String> {
    let mut words = words(name);
    if let [.., host, last] = words.as_mut_slice()
        && host == "host"
        && last == "name"
    {
        host.push_str(last);
        words.pop();
    }
    words
}

fn holds_host(name: &str) -> bool {
    address_words(name).last().is_some_and(|last| HOST_WORDS.contains(&last.as_str()))
}

fn holds_url(name: &str) -> bool {
    words(name).last().is_some_and(|last| URL_WORDS.contains(&last.as_str()))
}

/// Returns whether a word stands for the program in its variables. It may be an abbreviation, which
/// shows as the prefix of most of them.
fn is_program(service: &Service, word: &str) -> bool {
    let names = service.environment.keys();
    let count = names.filter(|name| words(name).first().is_some_and(|it| it == word)).count();
    service.is_named_by(word)
        || count >= 3 && count * 2 > service.environment.len() && !OTHER_WORDS.contains(&word)
}

/// Returns whether a variable's name says that it is the public address of the service itself.
fn is_own_address(service: &Service, name: &str) -> bool {
    let mut words = address_words(name);
    let last = words.pop().unwrap_or_default();
    let is_outside = |word: &String| OUTSIDE_WORDS.contains(&word.as_str());
    let is_own = |word: &String| {
        is_outside(word) || OWN_WORDS.contains(&word.as_str()) || is_program(service, word)
    };

    // Servers listen on HOSTNAME.
    let is_host = holds_host(name) && !["HOSTNAME", "HOST_NAME"].contains(&name)
        || last == "host" && words.iter().any(is_outside);
    name.ends_with("ALLOWED_HOSTS")
        || last == "siteurl"
        || (is_host || holds_url(name)) && words.iter().all(is_own)
}

/// Returns the variable that a line would set if it were no comment.
fn commented_variable(line: &str) -> Option<&str> {
    let setting = line.trim_start().strip_prefix('#')?.trim_start_matches([' ', '#', '-', '"']);
    let (name, _) = setting.split_once(['=', ':'])?;
    name.chars().all(|letter| matches!(letter, 'A'..='Z' | '0'..='9' | '_')).then_some(name)
}

impl Compose<'_> {
    fn host_of(&self, service: &Service) -> Option<&str> {
        self.public.get(&service.name).map(String::as_str).filter(|it| !it.starts_with('/'))
    }

    /// Returns the host of an application, or of one with the same image or settings.
    fn own_host(&self, app: &Service) -> Option<&str> {
        let files = app.list("env_file");
        let mut alike = self.apps().filter(|other| {
            other.has_image_of(app) || !files.is_empty() && other.list("env_file") == files
        });
        self.host_of(app).or_else(|| alike.find_map(|other| self.host_of(other)))
    }

    /// Returns the host that replaces a port of the developer's machine.
    fn host_at(&self, app: &Service, port: &str, is_own: bool) -> Option<&str> {
        let publishes = |it: &&Service| it.list("ports").iter().any(|it| it["published"] == port);
        match self.services.iter().filter(|it| it.is_active).find(publishes) {
            Some(service) if service.kind() != Kind::Proxy => self.host_of(service),
            None if !is_own => None,
            _ => {
                let mut hosts = self.apps().filter_map(|app| self.host_of(app));
                let only = hosts.next().filter(|first| hosts.all(|other| other == *first));
                only.or_else(|| self.own_host(app))
            }
        }
    }

    /// Returns a value with the public host in place of the developer's machine or of a
    /// placeholder; `None` if it stays as it is.
    pub(super) fn with_public_host(&self, app: &Service, name: &str, value: &Text) -> Option<Text> {
        if is_inside(name) || value.pieces == [Piece::Optional] {
            return None;
        }

        let (before, mut items) = (value.shown(), Vec::new());
        for item in before.split(',') {
            let item = self.public_address(app, name, item.trim()).unwrap_or(item.to_owned());
            if !items.contains(&item) {
                items.push(item);
            }
        }
        let is_changed = items.iter().any(|item| !before.split(',').any(|old| old == item));
        let after = items.join(",");
        (is_changed && !after.contains("${")).then(|| Piece::Literal(after).into())
    }

    fn public_address(&self, app: &Service, name: &str, address: &str) -> Option<String> {
        let is_own = is_own_address(app, name);
        let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
        let (server, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let usual_port = if scheme.ends_with("ps") || scheme == "wss" { "443" } else { "80" };
        let (old, port) = server.split_once(':').unwrap_or((server, usual_port));
        let scheme = match scheme {
            "http" | "https" => "https://",
            "ws" | "wss" => "wss://",
            "" if (is_own || holds_host(name) && server.contains(':'))
                && !address.starts_with('/')
                && old != "0.0.0.0" =>
            {
                if holds_url(name) {
                    "https://"
                } else {
                    ""
                }
            }
            _ => return None,
        };

        let host = if LOCAL_HOSTS.contains(&old) || old == "0.0.0.0" && holds_url(name) {
            self.host_at(app, port, is_own)
        } else {
            self.own_host(app).filter(|_| is_own && is_placeholder(old))
        };
        Some(format!("{scheme}{}{path}", host.filter(|_| !server.contains('@'))?))
    }

    /// Asks about the variables that make a public application write links with plain HTTP.
    pub(super) fn ask_about_schemes(&self, app: &Service, table: &mut Table) {
        let mut names = Vec::new();
        for (name, value) in app.environment.iter().filter(|_| self.own_host(app).is_some()) {
            let words = words(name);
            let is_scheme = |word: &String| ["scheme", "protocol", "https"].contains(&&**word);
            let is_own = words.first().is_some_and(|it| {
                is_scheme(it) || is_program(app, it) || words == ["use", "https"]
            });
            let is_plain = ["http", "ws", "false"].contains(&value.plain().as_str());
            names.extend((is_own && is_plain && words.iter().any(is_scheme)).then_some(name));
        }
        table.ask_about(&names, |list| {
            format!(
                "users reach it by HTTPS on port 443, while it serves plain HTTP: if it makes its \
                 links from {list}, change that, and any setting that adds its own port to them"
            )
        });
    }

    /// Asks about the variables that make a public application ignore `X-Forwarded-Proto`.
    pub(super) fn ask_about_trust(&self, app: &Service, table: &mut Table) {
        let ranges =
            entries(&self.whole["networks"]).flat_map(|(_, it)| items(&it["ipam"]["config"]));
        let subnets: Vec<&str> = ranges.map(|range| text(&range["subnet"])).collect();

        let mut names = Vec::new();
        for (name, value) in app.environment.iter().filter(|_| self.public.contains_key(&app.name))
        {
            let words = words(name);
            let has = |any: &[&str]| words.iter().any(|word| any.contains(&word.as_str()));
            // Other settings make a program believe a header that says who is signed in.
            let is_trust = has(&["proxy", "proxies"])
                && has(&["trust", "trusted", "behind"])
                && !has(&["auth", "user"]);
            let value = value.plain().to_ascii_lowercase();
            let is_off = ["", "false", "no", "0", "null"].contains(&value.as_str())
                || LOCAL_HOSTS.contains(&value.as_str())
                || subnets.iter().any(|subnet| !subnet.is_empty() && value.contains(subnet));
            names.extend((is_trust && is_off).then_some(name));
        }
        table.ask_about(&names, |list| {
            format!(
                "it is behind the platform's proxy, which takes HTTPS for it, but does not trust \
                 it: set {list} as its documentation says, or its links and forms may lead to \
                 http://"
            )
        });
    }

    /// Asks for a public application's own address, and removes its variables from `unset`. If
    /// another variable has the host, the empty ones only override that.
    pub(super) fn ask_for_own_address(
        &self,
        app: &Service,
        unset: &mut Vec<&str>,
        table: &mut Table,
    ) {
        let Some(host) = self.host_of(app) else { return };
        let has_host =
            |(name, value): (&String, &String)| is_own_address(app, name) && value.contains(host);
        if table.environment.iter().any(has_host) {
            return;
        }

        let files = self.files_of(app);
        let mut names: Vec<&str> =
            unset.iter().copied().filter(|it| is_own_address(app, it)).collect();
        unset.retain(|name| !is_own_address(app, name));
        if names.is_empty() && !table.environment.values().any(|value| value.contains(host)) {
            names.extend(files.iter().flat_map(|file| file.lines()).filter_map(commented_variable));
            names.retain(|name| is_own_address(app, name) && !app.environment.contains_key(*name));
            names.sort_unstable();
            names.dedup();
            if names.is_empty() {
                table.note(format!(
                    "no variable tells it that its address is https://{host}: if it makes links \
                     or checks the origin of logins, set that as its documentation says"
                ));
            }
        }

        table.ask_about(&names, |list| {
            format!(
                "its own address has no value in {list}: set https://{host} in `environment`, or \
                 only the host if the program expects that"
            )
        });
    }

    /// Returns whether a variable names a host that has no domain and is no service.
    pub(super) fn is_unknown_host(&self, name: &str, value: &Text) -> bool {
        let text = value.plain().to_ascii_lowercase();
        let is_host = matches!(
            address_words(name).as_slice(),
            [_, .., last] if last == "host" || last == "hostname"
        );
        is_host
            && text.starts_with(char::is_alphabetic)
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
            && !["localhost", "null", "none", "auto"].contains(&text.as_str())
            && !is_boolean(&text)
            && self.called(&value.plain()).is_none()
    }

    /// Returns whether a variable holds the port of a host that is now public, other than 443.
    fn is_old_public_port(&self, app: &Service, name: &str, value: &str) -> bool {
        let is_its_host = |(host, old): (&String, &Text)| {
            (is_port_of(name, host) || name.strip_suffix("_PORT") == Some(host))
                && self.with_public_host(app, host, old).is_some()
        };
        value.parse::<u16>().is_ok_and(|port| port != 443)
            && app.environment.iter().any(is_its_host)
    }

    /// Returns whether a value still has an address that was right only where Compose ran.
    pub(super) fn has_old_address(&self, app: &Service, name: &str, value: &Text) -> bool {
        let text = value.plain();
        let is_local = |host: &str| LOCAL_HOSTS.contains(&host) || host == "host.docker.internal";
        if is_inside(name) || self.public.values().any(|host| host.len() > 1 && text.contains(host))
        {
            return false;
        }

        let is_public = is_own_address(app, name)
            && !["", "*", "0.0.0.0"].contains(&text.as_str())
            && !text.starts_with('/')
            && self.targets(name, value).is_empty();
        is_public
            || self.is_old_public_port(app, name, &text)
            || is_local(&text) && (is_address(name) || holds_host(name))
            || hosts(&text).iter().any(|host| is_local(host.name))
            || self.names_published_port(app, name, &text)
    }
}
