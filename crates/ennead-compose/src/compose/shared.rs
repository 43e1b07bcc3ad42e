//! A value that two services had in common stays the same in both, or is asked about.

use super::Compose;
use super::parts::{Part, readings, words};
use super::secrets::is_secret;
use super::service::Service;
use super::template::Text;
use crate::Table;

/// What the value of a variable has become.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome<'a> {
    Plain,
    /// A secret that only this variable has.
    Own,
    /// A reference to a secret of the project.
    Shared(&'a str),
}

/// Returns `None` if the variable is left out, or if the platform gives it its value.
fn outcome<'a>(table: &'a Table, name: &str) -> Option<Outcome<'a>> {
    match table.environment.get(name) {
        Some(value) if value.contains("@{") => Some(Outcome::Shared(value)),
        Some(value) => (!value.contains("${")).then_some(Outcome::Plain),
        None => table.secrets.contains(name).then_some(Outcome::Own),
    }
}

impl Compose<'_> {
    /// Returns whether a variable is the ID of a key, and has the name of a user, which the tables
    /// show anyway. A random ID would be unknown to that user's server.
    pub(super) fn is_user_name(&self, name: &str, value: &Text) -> bool {
        let (name, text) = (words(name).concat(), value.plain());
        let is_id = name.ends_with("keyid") || name.ends_with("accesskey");
        let is_user = |(other, value): (&String, &Text)| {
            value.shown() == text
                && !is_secret(other, &text)
                && readings(other).iter().any(|(_, part)| *part == Part::User)
        };

        is_id
            && !name.contains("secret")
            && !text.is_empty()
            && !text.contains('{')
            && self.apps().flat_map(|app| &app.environment).any(is_user)
            && !self.has_servers_password(value)
    }

    /// Asks once about each value that has become a secret in one application, and something else
    /// in another. The tables are in the order of the applications.
    pub(super) fn ask_about_split_values(&self, tables: &mut [(String, Table)]) {
        let mut asked = Vec::new();
        for (at, app) in self.apps().enumerate() {
            for (name, value) in &app.environment {
                let text = value.plain();
                let own = outcome(&tables[at].1, name).filter(|it| *it != Outcome::Plain);
                let Some(own) = own.filter(|_| !text.is_empty() && !asked.contains(&text)) else {
                    continue;
                };

                let others = self.apps().zip(tables.iter()).filter(|(it, _)| it.name != app.name);
                let places: Vec<String> = others
                    .filter_map(|(other, (_, table))| split_place(other, table, &text, own))
                    .collect();
                tables[at].1.ask_about(&places, |list| {
                    format!(
                        "{name} had the same value as {list}: if they have to agree, give them \
                         the same @{{secret:NAME}} in `environment`"
                    )
                });
                asked.extend((!places.is_empty()).then_some(text));
            }
        }
    }
}

/// Says where an application had a value, unless it gets the secret that replaces it.
fn split_place(app: &Service, table: &Table, text: &str, secret: Outcome<'_>) -> Option<String> {
    let same = app.environment.iter().filter(|(_, value)| value.plain() == text);
    let twins: Vec<_> = same.filter_map(|(name, _)| Some((name, outcome(table, name)?))).collect();
    if let Outcome::Shared(reference) = secret
        && table.environment.values().any(|value| value.contains(reference))
    {
        return None;
    }

    if let Some((twin, _)) = twins.iter().find(|(_, it)| *it != Outcome::Plain) {
        return Some(format!("{twin} of {}", app.name));
    }
    // To name a setting that the table shows would give the old secret away.
    let is_argument = app.words().iter().any(|word| word.rsplit('=').next() == Some(text));
    (is_argument || !twins.is_empty()).then(|| format!("a variable or argument of {}", app.name))
}
