//! Converts the variables of a service.

use super::Compose;
use super::backing::Backing;
use super::parts::{is_address, words};
use super::secrets::{has_password, is_own_key, is_secret};
use super::service::{Kind, Service};
use super::template::{Piece, Text};
use crate::{Table, joined, slug};

/// Suffixes of variables whose values match a service's name only by chance, as in
/// `DB_TYPE=postgres`.
#[rustfmt::skip]
const CHOICES: &[&str] = &[
    "type", "driver", "engine", "client", "connection", "adapter", "dialect", "backend", "provider",
    "vendor", "store", "storage", "mode", "role", "db", "database", "name", "user", "scheme",
    "protocol",
];

impl Compose<'_> {
    pub(super) fn add_variables(&self, service: &Service, table: &mut Table) {
        let backings = [Kind::Database, Kind::Cache].map(|kind| self.backing(service, kind));
        let backings: Vec<Backing<'_>> = backings.into_iter().flatten().collect();
        for backing in &backings {
            backing.add(table);
        }

        let (mut unset, mut filled, mut old) = (Vec::new(), Vec::new(), Vec::new());
        let mut unknown = Vec::new();
        for (name, value) in &service.environment {
            if let Some(value) = backings.iter().find_map(|backing| backing.convert(name, value)) {
                // The platform sets these itself.
                let is_set = ["DIRECT_DATABASE_URL", "PGSSLMODE"].contains(&name.as_str());
                if !is_set && value != format!("${{{name}}}") {
                    table.variable(name, value);
                }
                continue;
            }

            let public = self.with_public_host(service, name, value);
            filled.extend(public.is_some().then_some(name.as_str()));
            let value = public.as_ref().unwrap_or(value);
            let is_empty = value.plain().is_empty() && value.secret().is_none();
            if is_empty && is_own_key(service, name) {
                self.add_secret(name, value, table);
            } else if is_empty && (!value.pieces.is_empty() || is_secret(name, "unknown")) {
                unset.push(name.as_str());
            } else if self.is_user_name(name, value) {
                table.variable(name, value.plain());
            } else {
                self.add_variable(service, name, value, table);
                let is_kept = table.environment.contains_key(name);
                if is_kept && self.has_old_address(service, name, value) {
                    old.push(name);
                } else if is_kept && self.is_unknown_host(name, value) {
                    unknown.push(name);
                }
            }
        }

        if !filled.is_empty() {
            table.note(format!("the public host is now in {}", filled.join(", ")));
        }
        table.ask_about(&old, |list| {
            format!(
                "the address in {list} was for the machine on which Compose ran: unless it means \
                 this replica, write the one that it has here, in the same form"
            )
        });
        table.ask_about(&unknown, |list| {
            format!("the host in {list} is no service of the project: write one that exists here")
        });
        self.ask_for_own_address(service, &mut unset, table);
        report_unset(service, &unset, table);
        for file in service.list("env_file").iter().filter(|file| file["is_missing"] == true) {
            table.ask(format!("{} is not a file in the project's directory: write it and import again, or add its variables here", file["path"]));
        }

        if !table.secrets.is_empty() || table.environment.values().any(|it| it.contains("@{")) {
            table.note(
                "secrets are not copied, and are 32 random characters until you set them. Set \
                 those that you must know, that come from elsewhere, that protect existing data, \
                 or that need another length or form: `ennead secret import APP < FILE` reads \
                 lines of NAME=VALUE",
            );
        }
    }

    /// Asks about a `.env` that reaches the program in its image, and not through Compose.
    pub(super) fn ask_about_copied_settings(&self, service: &Service, table: &mut Table) {
        let Some(dockerfile) = self.dockerfile(service) else { return };
        let context = service.keys["build"]["context"].as_str().unwrap_or(".");
        let read = |name| self.project.text(joined(context.into(), name).as_str());

        let copies_all = |line: &str| {
            let mut words = line.split_whitespace().filter(|word| !word.starts_with("--"));
            matches!((words.next(), words.next()), (Some("COPY" | "ADD"), Some("." | "./")))
        };
        let ignores = |line: &str| {
            let pattern = line.trim().trim_start_matches(['*', '/']);
            [".env", ".env*", ".*"].contains(&pattern) || line.trim() == "*"
        };
        if dockerfile.lines().any(copies_all)
            && read(".env").is_some()
            && service.list("env_file").is_empty()
            && !read(".dockerignore").unwrap_or_default().lines().any(ignores)
        {
            table.ask(
                "its Dockerfile copies .env into the image, and import has not converted that \
                 file: if the program reads it, name it in the service's `env_file` and import \
                 again. Add it to .dockerignore, so that its passwords stay out of the image",
            );
        }
    }

    fn add_variable(&self, service: &Service, name: &str, value: &Text, table: &mut Table) {
        let (text, targets) = (value.plain(), self.targets(name, value));
        if let Some(removed) = targets.iter().find(|target| !target.is_app()) {
            let instead = match removed.kind() {
                Kind::Database => {
                    "write it with ${PGHOST}, ${PGPORT}, ${PGUSER}, ${PGPASSWORD} and ${PGDATABASE}; an application has one database"
                }
                Kind::Cache => "write it with ${REDIS_URL} or its parts",
                _ => "set it to what replaces that service",
            };
            return table.ask(format!("{name} is left out, because it leads to {} in a form that ennead does not convert: {instead}", removed.name));
        }

        let mut written = String::new();
        for piece in &value.pieces {
            match piece {
                Piece::Literal(text) => written += &text.replace("${", "$${"),
                Piece::Optional => {}
                Piece::Unset(variable) if !is_secret(variable, "unknown") => {
                    return table.ask(format!("{name} is left out, because {variable} has no value: set it here, or in .env and import again"));
                }
                Piece::Secret(variable, _) | Piece::Unset(variable) => {
                    written += &self.share(variable, table);
                }
            }
        }

        // `@{` would refer to a secret of the platform. Empty variables could join `@` and `{`.
        let references = value.hidden().count();
        let is_hidden = has_password(&value.shown())
            || written.matches("@{").count() > references
            || references == 0 && is_secret(name, &text);
        if value.secret().is_some() || is_hidden {
            for target in targets {
                let host = self.project.prefixed(&target.name);
                table.ask(format!("the secret {name} leads to {}: write {host} in its value, with that server's password", target.name));
            }
            return self.add_secret(name, value, table);
        }
        if self.has_servers_password(value) {
            return table.ask(format!("{name} is left out, because it contains the database's password: write it with ${{PGPASSWORD}}"));
        }

        let is_choice = CHOICES.iter().any(|end| name.to_ascii_lowercase().ends_with(end));
        let other = self.called(&text).filter(|other| other.name != service.name);
        if let Some(other) = other.filter(|_| targets.is_empty() && !is_choice) {
            let whereabouts = self.whereabouts(other);
            table
                .ask(format!("{name} is {text}: if that is a host name, change it: {whereabouts}"));
        }

        table.variable(name, self.with_new_names(name, written));
    }

    /// Applications that had the same value from the same variable, or none, get the same secret.
    fn add_secret(&self, name: &str, value: &Text, table: &mut Table) {
        let (source, text) = (value.secret().unwrap_or(name), value.plain());
        let all = || self.apps().flat_map(|app| &app.environment);

        let of_source = all().filter(|(name, value)| value.secret().unwrap_or(name) == source);
        let agrees = |other: String| other == text || other.is_empty() || text.is_empty();
        let (same, different): (Vec<_>, Vec<_>) =
            of_source.partition(|(_, other)| agrees(other.plain()));
        let is_embedded =
            all().any(|(_, it)| it.secret().is_none() && it.hidden().any(|it| it == source));
        if (same.len() > 1 || source != name) && different.is_empty() || is_embedded {
            let reference = self.share(source, table);
            return table.variable(name, reference);
        }

        table.secrets.insert(name.to_owned());
    }

    /// Returns a reference to the project's secret for a variable.
    fn share(&self, variable: &str, table: &mut Table) -> String {
        let reference = format!("@{{secret:{}-{}}}", self.project.name, slug(variable));
        if self.project.spec.contains(&reference) {
            table.ask(format!(
                "the spec has {reference} already: rename it, unless both are to share it"
            ));
        }
        reference
    }

    /// Replaces the names of services by those of their applications. Ports stay as they are.
    fn with_new_names(&self, name: &str, mut value: String) -> String {
        if let Some(other) = self.called(&value).filter(|_| is_address(name)) {
            return self.project.prefixed(&other.name);
        }

        for address in self.addresses(&value).into_iter().rev() {
            let start = address.place.start;
            let end =
                value[address.place.clone()].find(':').map_or(address.place.end, |at| start + at);
            value.replace_range(start..end, &self.project.prefixed(&address.service.name));
        }
        value
    }
}

/// Asks about the variables without a value that the program may need, and counts the others.
fn report_unset(service: &Service, unset: &[&str], table: &mut Table) {
    let is_needed = |name: &&str| {
        service.environment.get(*name).is_some_and(|value| value.hidden().count() > 0)
            || is_secret(name, "unknown") && !is_for_feature(service, name)
    };

    let (needed, optional): (Vec<&str>, Vec<&str>) = unset.iter().copied().partition(is_needed);
    table.ask_about(&needed, |list| {
        format!(
            "left unset, because they have no value: {list}; add those that the program needs to \
             `secrets` or `environment`"
        )
    });
    if let Some(first) = optional.first() {
        table.note(format!(
            "optional variables without a value stay unset, such as {first} ({} in all)",
            optional.len()
        ));
    }
}

/// Returns whether an empty secret belongs to a feature that is off: it is for another company's
/// service, or the settings beside it are empty too, as SMTP_USER is beside SMTP_PASSWORD.
fn is_for_feature(service: &Service, name: &str) -> bool {
    let group = |name: &str| {
        let mut words = words(name).into_iter().filter(|word| !service.is_named_by(word));
        words.next().unwrap_or_default()
    };
    // A `*_SECRET` is the program's own, unless it is a client's or comes with an account.
    let needs_account = name.ends_with("_SECRET") && !name.contains("CLIENT");
    let is_account = |other: &str| {
        ["_ID", "_USER", "_USERNAME", "_DOMAIN", "_ENDPOINT"].iter().any(|end| other.ends_with(end))
    };
    let is_off = |(other, value): (&String, &Text)| {
        value.plain().is_empty()
            && group(other) == group(name)
            && (!is_secret(other, "unknown") || other.ends_with("_ID"))
            && (!needs_account || is_account(other))
    };

    ["_API_KEY", "_DSN", "_ID", "_WEBHOOK"].iter().any(|end| name.ends_with(end))
        || group(name) != "admin" && service.environment.iter().any(is_off)
}
