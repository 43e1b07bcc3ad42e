//! Converts the variables of a service. Those that lead to its database or cache get the platform's values.

use super::compose::Compose;
use super::service::{Kind, Service};
use super::{Table, app_name, read_env, shared_secret};

/// The platform sets these itself.
const OURS: [&str; 8] =
    ["DATABASE_URL", "REDIS_URL", "PORT", "PGHOST", "PGPORT", "PGUSER", "PGPASSWORD", "PGDATABASE"];
/// How the names of a database's variables end, and the platform's variable for each.
const PARTS: [(&str, &str); 8] = [
    ("HOST", "PGHOST"),
    ("PORT", "PGPORT"),
    ("USER", "PGUSER"),
    ("USERNAME", "PGUSER"),
    ("PASSWORD", "PGPASSWORD"),
    ("NAME", "PGDATABASE"),
    ("DB", "PGDATABASE"),
    ("DATABASE", "PGDATABASE"),
];

/// Replaces `${NAME:-DEFAULT}` with the default, and other variables with what `replace` returns.
pub(super) fn interpolate(text: &str, mut replace: impl FnMut(&str) -> String) -> String {
    let (mut done, mut rest) = (String::new(), text);
    let is_letter = |it: char| it.is_ascii_alphanumeric() || it == '_';
    while let Some((before, after)) = rest.split_once('$') {
        let (inside, after) =
            after.strip_prefix('{').and_then(|it| it.split_once('}')).unwrap_or_else(|| {
                after.split_at(after.find(|it| !is_letter(it)).unwrap_or(after.len()))
            });
        let (name, modifier) =
            inside.split_at(inside.find(|it| !is_letter(it)).unwrap_or(inside.len()));
        let default = modifier.trim_start_matches(':').strip_prefix('-');
        let value = if name.is_empty() {
            "$".to_owned()
        } else {
            default.map_or_else(|| replace(name), str::to_owned)
        };
        done = done + before + &value;
        rest = if name.is_empty() { after.strip_prefix('$').unwrap_or(after) } else { after };
    }
    done + rest
}

fn part_of_database(key: &str) -> Option<&'static (&'static str, &'static str)> {
    let prefixes = ["DB_", "DATABASE_", "POSTGRES_", "SQL_"];
    PARTS
        .iter()
        .find(|it| prefixes.iter().any(|prefix| key.ends_with(&format!("{prefix}{}", it.0))))
}

/// Returns the host of a URL, or else the whole value.
fn host(value: &str) -> &str {
    let rest = value.split_once("://").map_or(value, |it| it.1);
    rest.rsplit('@').next().and_then(|it| it.split([':', '/']).next()).unwrap_or_default()
}

/// Returns the database's URL in a scheme, or else its host.
fn database_address(scheme: Option<&str>) -> String {
    match scheme {
        None => "${PGHOST}".to_owned(),
        Some("jdbc:postgresql") => "jdbc:postgresql://${PGHOST}:${PGPORT}/${PGDATABASE}?user=${PGUSER}&password=${PGPASSWORD}\
                                    &sslmode=verify-full&sslrootcert=/etc/ennead/ca.pem".to_owned(),
        Some(scheme) => scheme.to_owned() + "://${PGUSER}:${PGPASSWORD}@${PGHOST}:${PGPORT}/${PGDATABASE}",
    }
}

impl Compose<'_> {
    /// Returns whether a value is a single variable. Its default counts only if it cannot be one for development.
    fn is_secret(&self, key: &str, value: &str) -> bool {
        let Some((variable, _)) = value
            .strip_prefix("${")
            .filter(|_| value.ends_with('}'))
            .and_then(|it| it.split_once([':', '-']))
        else {
            return interpolate(value, |_| "\0".to_owned()) == "\0";
        };
        let is_set = (self.project.read)(".env")
            .and_then(|it| read_env(&it).ok())
            .is_some_and(|it| it.contains_key(variable));
        is_set
            || ["SECRET", "PASS", "TOKEN", "KEY"].iter().any(|it| key.contains(it))
            || interpolate(value, |_| "\0".to_owned()) == "\0"
    }

    pub(super) fn add_variables(
        &self,
        service: &Service,
        table: &mut Table,
        notes: &mut Vec<String>,
    ) {
        let (name, all) = (app_name(&service.name), self.variables(service, notes));
        let named = |value: &Option<String>| self.named(host(value.as_deref()?));
        let uses = |other: &&Service| {
            service.depends_on(&other.name)
                || all.iter().any(|it| named(&it.1).is_some_and(|it| it.name == other.name))
        };
        let of_kind = |kind| self.services.iter().filter(uses).find(|it| it.kind() == kind);
        let (database, cache) = (of_kind(Kind::Database), of_kind(Kind::Cache));
        database.inspect(|it| self.add_database(it, table));
        cache.inspect(|it| table.set("cache", app_name(&it.name)));
        for (key, value, is_secret) in &all {
            let is_url = value.as_ref().is_some_and(|it| it.contains("://"));
            let part = part_of_database(key);
            let is_set =
                key == "PORT" || if key == "REDIS_URL" { cache } else { database }.is_some();
            let scheme = value.as_ref().and_then(|it| Some(it.split_once("://")?.0));
            if let Some(scheme) = scheme
                .filter(|it| key == "DATABASE_URL" && it.contains(['+', ':']) && database.is_some())
            {
                notes.push(format!("{name}: DATABASE_URL begins with postgresql:// here; the program has to make that {scheme}://"));
            }
            let converted =
                match (named(value).map(Service::kind), part.filter(|_| database.is_some()), value)
                {
                    _ if OURS.contains(&key.as_str()) && is_set => continue,
                    (Some(Kind::Database), ..) if is_url || key.ends_with("SERVER") => {
                        database_address(scheme)
                    }
                    (Some(Kind::Cache), ..) if is_url => "${REDIS_URL}".to_owned(),
                    (Some(Kind::Cache), ..) if key.ends_with("HOST") => {
                        notes.push(format!(
                            "{name}: {key} is left out; the cache needs a login, so read REDIS_URL"
                        ));
                        continue;
                    }
                    (_, Some((_, ours)), _) => format!("${{{ours}}}"),
                    (.., Some(value)) if !is_secret && !self.is_secret(key, value) => self
                        .with_addresses(&interpolate(value, |it| {
                            format!("@{{secret:{}}}", shared_secret(it))
                        })),
                    _ => {
                        table.secrets.insert(key.clone());
                        continue;
                    }
                };
            table.environment.insert(key.clone(), converted);
        }
    }

    /// Says how to set an application's secrets, if it has any.
    pub(super) fn note_secrets(&self, service: &Service, table: &Table, notes: &mut Vec<String>) {
        let name = app_name(&service.name);
        if !table.secrets.is_empty() || table.environment.values().any(|it| it.contains("@{")) {
            let file = service.env_files().first().map_or(".env", String::as_str);
            notes.push(format!(
                "{name}: set its secrets with `ennead secrets import {name} < {}`",
                self.project.source(file)
            ));
        }
    }

    /// Returns the name and value of each variable, and whether it is from an `env_file`.
    fn variables(
        &self,
        service: &Service,
        notes: &mut Vec<String>,
    ) -> Vec<(String, Option<String>, bool)> {
        let (name, mut all) = (app_name(&service.name), Vec::new());
        for path in service.env_files() {
            match (self.project.read)(path).map(|text| read_env(&text)) {
                Some(Ok(variables)) => {
                    all.extend(variables.into_iter().map(|(key, it)| (key, Some(it), true)));
                }
                _ => notes.push(format!(
                    "{name}: {path} cannot be read; list its variables in `secrets`"
                )),
            }
        }
        let own = service.environment();
        all.retain(|it| !own.contains_key(&it.0));
        all.extend(own.into_iter().map(|(key, value)| (key, value, false)));
        all
    }

    /// Applications reach each other by name, on port 80.
    fn with_addresses(&self, value: &str) -> String {
        let Some(other) = self.named(host(value)).filter(|_| value.starts_with("http://")) else {
            return value.to_owned();
        };
        let path = value.splitn(4, '/').nth(3).map(|it| format!("/{it}"));
        format!("http://{}{}", app_name(&other.name), path.unwrap_or_default())
    }
}
