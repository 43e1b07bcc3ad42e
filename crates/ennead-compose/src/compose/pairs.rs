//! Gives a server and its clients one secret for the password that they had in common.

use super::Compose;
use super::parts::{Part, address_stems, readings};
use super::secrets::is_secret;
use super::service::Service;
use super::template::{Piece, Text};

/// A new value for a variable of a service.
pub(super) struct Change {
    pub(super) service: String,
    pub(super) variable: String,
    pub(super) value: Text,
}

/// Returns the variable that a value comes from, if it is secret or missing.
fn source(value: &Text) -> Option<&str> {
    value.hidden().next().filter(|_| value.pieces.len() == 1)
}

impl Compose<'_> {
    /// Returns the changes after which a password comes from the same variable on both sides.
    pub(super) fn paired_passwords(&self) -> Vec<Change> {
        let mut changes = Vec::new();
        for server in self.apps() {
            let uses_it = |app: &&Service| {
                !app.has_image_of(server) && (app.depends_on(server) || self.names(app, server))
            };
            let clients: Vec<&Service> = self.apps().filter(uses_it).collect();

            let mut seen = Vec::new();
            for (name, password) in &server.environment {
                let is_set = is_secret(name, &password.plain())
                    || source(password).is_some() && is_secret(name, "unknown");
                if is_set && !seen.contains(&password) {
                    seen.push(password);
                    changes.extend(self.pair(server, name, password, &clients));
                }
            }
        }
        changes
    }

    fn pair(
        &self,
        server: &Service,
        name: &str,
        password: &Text,
        clients: &[&Service],
    ) -> Vec<Change> {
        let plain = password.plain();
        let has_other = |app: &Service| app.variable(name).is_some_and(|other| other != plain);
        let variable = match source(password) {
            Some(variable) => variable.to_owned(),
            None if self.apps().any(has_other) => format!("{}_{name}", server.name),
            None => name.to_owned(),
        };
        let secret = Piece::Secret(variable, plain.clone());

        let mut changes = Vec::new();
        let mut change = |service: &Service, variable: &str, value: Text| {
            changes.push(Change {
                service: service.name.clone(),
                variable: variable.into(),
                value,
            });
        };
        let is_same = |name: &str, value: &Text| {
            value == password || is_secret(name, &plain) && value.plain() == plain
        };

        for client in clients {
            let leads_there = |name: &str, value: &Text| {
                self.targets(name, value).iter().any(|target| target.name == server.name)
            };
            let addresses = client.environment.iter().filter(|(name, it)| leads_there(name, it));
            let stems: Vec<String> = addresses.flat_map(|(name, _)| address_stems(name)).collect();
            let is_login = |name: &str| {
                stems.iter().any(|stem| readings(name).contains(&(stem.clone(), Part::Password)))
            };

            // Samples often have `changeme` for unrelated passwords too.
            let mut has_login = client.environment.keys().any(|name| is_login(name));
            for (name, value) in
                client.environment.iter().filter(|(name, it)| leads_there(name, it))
            {
                if let Some(value) = with_password(value, password, &secret) {
                    has_login = true;
                    change(client, name, value);
                }
            }
            for (name, value) in &client.environment {
                if is_same(name, value)
                    && is_secret(name, "unknown")
                    && (is_login(name) || !has_login)
                {
                    change(client, name, secret.clone().into());
                }
            }
        }

        if !changes.is_empty() {
            let same = server.environment.iter().filter(|(name, value)| is_same(name, value));
            for (name, _) in same.filter(|(name, _)| is_secret(name, "unknown")) {
                let (service, variable) = (server.name.clone(), name.clone());
                changes.push(Change { service, variable, value: secret.clone().into() });
            }
        }
        changes
    }
}

/// Returns a URL with `secret` in place of its password; `None` if it has another one.
fn with_password(url: &Text, password: &Text, secret: &Piece) -> Option<Text> {
    if source(password).is_some_and(|variable| url.hidden().any(|other| other == variable)) {
        return Some(url.clone());
    }

    let [Piece::Literal(url)] = url.pieces.as_slice() else { return None };
    let (before, after) = url.split_once(&format!(":{}@", password.plain()))?;
    let (before, after) = (format!("{before}:"), format!("@{after}"));
    Some(Text { pieces: vec![Piece::Literal(before), secret.clone(), Piece::Literal(after)] })
}
