//! Connects an application to the platform's database and cache, instead of the project's.

use ennead_components::postgres::is_reserved;

use super::Compose;
use super::addresses::{LOCAL_HOSTS, hosts};
use super::parts::{Part, address_stems, readings};
use super::secrets::{is_boolean, is_secret};
use super::servers::{eviction, report_version, sorts_by_bytes, streams_changes};
use super::service::{Kind, Service};
use super::template::{Piece, Text};
use crate::Table;

const SERVER: &str = "${PGHOST}:${PGPORT}";

/// An application's use of a database or cache of the project.
pub(super) struct Backing<'a> {
    compose: &'a Compose<'a>,
    app: &'a Service,
    pub(super) server: &'a Service,
}

impl<'a> Compose<'a> {
    /// Returns the server of a kind that an application uses, or the first of several.
    pub(super) fn backing(&'a self, app: &'a Service, kind: Kind) -> Option<Backing<'a>> {
        let slot = match kind {
            Kind::Database => 0,
            Kind::Cache => 1,
            Kind::Application | Kind::Proxy => return None,
        };
        let used_by = |user: &'a Service| {
            *user.found.used[slot].get_or_init(|| {
                let awaited = self.services.iter().filter(|other| user.depends_on(other));
                self.position(self.named_by(user).chain(awaited).find(|it| it.kind() == kind)?)
            })
        };
        let backing = |server| Backing { compose: self, app, server };

        let server = app.found.backing[slot].get_or_init(|| {
            // A worker often depends only on the web service, and finds the servers by default
            // names.
            let mut alike = self.services.iter().filter(|it| it.is_active && it.has_image_of(app));
            let servers = self.services.iter().filter(|other| other.kind() == kind);
            let has_login = |it: &Backing<'_>| it.knows_password() && !it.is_bystander();
            let server = used_by(app).or_else(|| alike.find_map(used_by));
            server.or_else(|| self.position(servers.map(backing).find(has_login)?.server))
        });
        Some(backing(&self.services[(*server)?]))
    }
}

impl Backing<'_> {
    fn is_database(&self) -> bool {
        self.server.kind() == Kind::Database
    }

    /// Returns whether the application looks like another server, such as one for searches, that
    /// has the password only because the whole project shares one `env_file`.
    fn is_bystander(&self) -> bool {
        let (app, files) = (self.app, self.app.list("env_file"));
        !files.is_empty()
            && files == self.server.list("env_file")
            && app.keys["build"].is_null()
            && app.list("ports").is_empty()
            && !app.list("volumes").is_empty()
            && !self.compose.public.contains_key(&app.name)
            && self.compose.apps().any(|it| it.depends_on(app) && it.depends_on(self.server))
    }

    fn knows_password(&self) -> bool {
        let password = self.server.environment.get("POSTGRES_PASSWORD");
        let mut variables = self.app.environment.iter();
        variables.any(|(name, it)| Some(it) == password && self.part(name) == Some(Part::Password))
    }

    /// Returns whether variables with this stem are usually about this kind of server.
    fn is_usual(&self, stem: &str) -> bool {
        let usual: &[&str] = if self.is_database() {
            &["db", "database", "postgres", "postgresql", "pg", "sql"]
        } else {
            &["redis", "valkey"]
        };
        let others = ["mysql", "maria", "mongo", "redis", "influx", "clickhouse"];
        let is_other = self.is_database() && others.iter().any(|word| stem.contains(word));
        usual.iter().any(|end| stem.ends_with(end)) && !is_other
    }

    fn is_target(&self, name: &str, value: &Text) -> bool {
        // Samples of `.env` are often written for a machine without containers.
        let text = value.plain();
        let is_local = LOCAL_HOSTS.contains(&text.as_str())
            || text.starts_with("/var/run/")
            || hosts(&text).iter().any(|host| LOCAL_HOSTS.contains(&host.name));
        let scheme = if self.is_database() { "postgres" } else { "redis" };
        let is_for_it = match text.split_once("://") {
            Some((other, _)) => other.contains(scheme),
            None => address_stems(name).iter().any(|stem| self.is_usual(stem)),
        };

        is_local && is_for_it
            || self.compose.targets(name, value).iter().any(|it| it.name == self.server.name)
    }

    /// Returns which part of the server's address a variable is.
    fn part(&self, name: &str) -> Option<Part> {
        let is_ours = |stem: &String| {
            let addresses = self.app.environment.iter().filter(|(name, value)| {
                address_stems(name).contains(stem) && !value.plain().is_empty()
            });
            let leads: Vec<bool> =
                addresses.map(|(name, value)| self.is_target(name, value)).collect();
            leads.contains(&true) || leads.is_empty() && self.is_usual(stem)
        };

        readings(name).into_iter().find(|(stem, _)| is_ours(stem)).map(|(_, part)| part)
    }

    fn has_part(&self, part: Part) -> bool {
        self.app.environment.iter().any(|(name, _)| self.part(name) == Some(part))
    }

    /// Returns the database that a variable names.
    fn database_in(&self, name: &str, value: &Text) -> Option<String> {
        let text = value.shown();
        let named = match text.split_once("://") {
            Some((_, rest)) if self.is_target(name, value) => {
                rest.rsplit('@').next()?.split_once('/')?.1.split('?').next()?
            }
            None if self.part(name) == Some(Part::Name) => &text,
            _ => return None,
        };
        (!named.is_empty() && !named.contains('$')).then(|| named.to_owned())
    }

    /// Returns the application's main database: of those that it names, the server's or the first.
    fn named_database(&self) -> Option<String> {
        let named = self.app.environment.iter().filter_map(|(name, it)| self.database_in(name, it));
        let created = self.server.variable("POSTGRES_DB");
        named.min_by_key(|name| Some(name) != created.as_ref())
    }

    /// Returns whether a variable names another database than the application's main one.
    fn is_second_database(&self, name: &str, value: &Text) -> bool {
        self.database_in(name, value).is_some_and(|db| Some(db) != self.named_database())
    }

    /// Returns the name of the application's database on the platform.
    pub(super) fn database(&self) -> String {
        let compose = self.compose;
        let users = compose.apps().filter_map(|app| compose.backing(app, Kind::Database));
        let (same, others): (Vec<_>, Vec<_>) =
            users.partition(|user| user.server.name == self.server.name);

        let name = self.named_database().or_else(|| same.iter().find_map(Backing::named_database));
        let name = name.or_else(|| self.server.variable("POSTGRES_DB")).unwrap_or_default();
        let name = if others.is_empty() { name } else { format!("{}-{name}", self.server.name) };
        let name = compose.project.prefixed(&name).replace('-', "_");
        if is_reserved(&name) { format!("app_{name}_db") } else { name }
    }

    /// Returns the value that a variable gets; `None` if it has nothing to do with the server, or
    /// cannot be converted.
    pub(super) fn convert(&self, name: &str, value: &Text) -> Option<String> {
        let (text, part) = (value.plain(), self.part(name));
        let pick = |pg: &'static str, redis| if self.is_database() { pg } else { redis };
        let (host, port) = (pick("${PGHOST}", "${REDIS_HOST}"), pick("${PGPORT}", "${REDIS_PORT}"));

        if self.is_target(name, value) {
            return match hosts(&text).as_slice() {
                [] if !text.contains("://") => Some(host.to_owned()),
                [only] if text.starts_with(only.name) && !text.contains(['/', ',', ' ']) => {
                    Some(format!("{host}:{port}"))
                }
                _ if self.compose.addresses(&text).len() > 1 => None,
                _ => self.url(name, value),
            };
        }

        let is_servers_password = value.hidden().count() > 0
            && self.server.environment.get("POSTGRES_PASSWORD") == Some(value);
        let converted = match part {
            Some(Part::Host) => host,
            Some(Part::Port) => port,
            Some(Part::User) => pick("${PGUSER}", "${REDIS_USERNAME}"),
            Some(Part::Password) => pick("${PGPASSWORD}", "${REDIS_PASSWORD}"),
            Some(Part::Url)
                if text.is_empty()
                    && (value.hidden().count() > 0 || name == self.url_variable()) =>
            {
                pick("${DATABASE_URL}", "${REDIS_URL}")
            }
            _ if !self.is_database() => return None,
            Some(Part::Name) if self.is_second_database(name, value) => return None,
            Some(Part::Name) => "${PGDATABASE}",
            Some(Part::Tls) if text == "0" || text == "1" => "0",
            Some(Part::Tls) if text == "False" || text == "True" => "False",
            Some(Part::Tls) if is_boolean(&text) => "false",
            Some(Part::Tls | Part::TlsMode) if !text.is_empty() => "disable",
            _ if is_servers_password => "${PGPASSWORD}",
            _ => return None,
        };
        Some(converted.to_owned())
    }

    fn url_variable(&self) -> &'static str {
        if self.is_database() { "DATABASE_URL" } else { "REDIS_URL" }
    }

    /// Returns the part of the login that an option of a URL has, such as `u=shop`.
    fn login_in(&self, key: &str, value: &str) -> Option<&'static str> {
        let user = self.server.variable("POSTGRES_USER").unwrap_or("postgres".to_owned());
        let (known, part) = match key.chars().next()? {
            'u' => (user, "${PGUSER}"),
            'p' => (self.server.variable("POSTGRES_PASSWORD")?, "${PGPASSWORD}"),
            'd' => (self.server.variable("POSTGRES_DB").unwrap_or(user), "${PGDATABASE}"),
            _ => return None,
        };
        (known == value || ["user", "password"].contains(&key)).then_some(part)
    }

    /// Returns the options of a database's URL as they must be here; `None` if one is unknown.
    fn options(&self, query: &str, has_login: bool) -> Option<Vec<String>> {
        let mut options = Vec::new();
        for option in query.split('&').filter(|it| !["", "schema=public"].contains(it)) {
            let (key, value) = option.split_once('=')?;
            let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.=".contains(letter);
            if !key.chars().all(is_plain) {
                return None;
            } else if key.starts_with("ssl") {
                options.extend(["disable", "false"].contains(&value).then(|| option.to_owned()));
            } else if let Some(part) = self.login_in(key, value) {
                options.push(format!("{key}={part}"));
            } else if has_login
                && value.chars().all(is_plain)
                && !is_secret(key, value)
                && key != "host"
            {
                options.push(option.to_owned());
            } else {
                // It could be a part of the login.
                return None;
            }
        }
        Some(options)
    }

    fn url(&self, name: &str, value: &Text) -> Option<String> {
        let text = value.plain();
        let (scheme, rest) = text.split_once("://")?;
        let address = rest.rsplit('@').next()?;
        let (address, query) = address.split_once('?').unwrap_or((address, ""));
        let mut options = self.options(query, rest.contains('@'))?;
        let is_hidden = |option: &String| {
            !option.contains("${")
                && (!value.shown().contains(option)
                    || self.compose.has_servers_password(&Piece::Literal(option.clone()).into()))
        };
        if scheme.contains(['{', ' ']) || options.iter().any(is_hidden) {
            return None;
        }

        if !self.is_database() {
            let path = address.find('/').map_or("", |at| &address[at..]);
            let is_plain = scheme == "redis" && path.chars().skip(1).all(|it| it.is_ascii_digit());
            return (is_plain && options.is_empty()).then(|| format!("${{REDIS_URL}}{path}"));
        }

        if self.is_second_database(name, value) {
            return None;
        }

        let has = |options: &[String], part| options.iter().any(|it| it.ends_with(part));
        if scheme.starts_with("jdbc:") && !has(&options, "${PGUSER}") {
            options.extend(["user=${PGUSER}", "password=${PGPASSWORD}"].map(str::to_owned));
        }
        if scheme == "postgresql" && options.is_empty() {
            return Some("${DATABASE_URL}".to_owned());
        }

        // Some applications choose their driver by the scheme, and even distinguish `postgres` from
        // `postgresql`.
        let login = if has(&options, "${PGPASSWORD}") && has(&options, "${PGUSER}") {
            ""
        } else {
            "${PGUSER}:${PGPASSWORD}@"
        };
        let path = if has(&options, "${PGDATABASE}") { "" } else { "/${PGDATABASE}" };
        let mark = if options.is_empty() { "" } else { "?" };
        Some(format!("{scheme}://{login}{SERVER}{path}{mark}{}", options.join("&")))
    }

    /// Gives the application its database or cache, and adds questions about what its variables
    /// leave open.
    pub(super) fn add(&self, table: &mut Table) {
        let (server, project) = (&self.server.name, self.compose.project);
        let (key, name) = if self.is_database() {
            ("database", self.database())
        } else {
            ("cache", project.prefixed(server))
        };
        project.refuse_taken(key, &name, table);
        if let Some(policy) = eviction(self.server) {
            table.ask(format!("{server} evicts keys when it is full, and here its writes would fail: add `eviction = {{ {name} = \"{policy}\" }}` to [components.valkey]"));
        }
        table.set(key, name);

        self.ask_about_missing_parts(table);
        report_version(self.server, table);

        if self.is_database() {
            // The project's server had no TLS, and many programs use it only if they are told to.
            table.set("database_tls", false);
            self.ask_about_rights(table);
            self.ask_about_second_databases(table);
            match self.server.program() {
                "pgvector" => table.set("extensions", vec!["vector"]),
                "postgis" => table.set("extensions", vec!["postgis"]),
                _ => {}
            }
            if sorts_by_bytes(self.server) {
                table.set("collation", "C");
            }
        }
    }

    /// Asks about the names of other databases. Their URLs are left out, with their own question.
    fn ask_about_second_databases(&self, table: &mut Table) {
        let mut names = Vec::new();
        for (name, value) in &self.app.environment {
            let is_second = !self.is_target(name, value) && self.is_second_database(name, value);
            names.extend(is_second.then_some(name));
        }
        table.ask_about(&names, |list| {
            format!(
                "the database in {list} is a second one, and an application has only one: write \
                 ${{PGDATABASE}} if the program can keep all its tables there, or turn off what \
                 needs it"
            )
        });
    }

    /// Says what the project's logins could do, and the platform's login cannot.
    fn ask_about_rights(&self, table: &mut Table) {
        let server = &self.server.name;
        table.note(
            "its login is no superuser here: list the extensions that it creates in `extensions`. \
             A migration that alters or drops such an extension fails",
        );
        if streams_changes(self.server) {
            table.ask(format!(
                "{server} had wal_level=logical, but an application's login cannot read changes \
                 here: the program that does needs a slot, a role and a publication, as \
                 docs/guide/database.md#change-data-capture shows for Debezium"
            ));
        }

        let user_in = |(name, value): (&String, &Text)| {
            let text = value.plain();
            let (login, _) = text.split_once("://")?.1.rsplit_once('@')?;
            let user = login.split(':').next()?.to_owned();
            self.is_target(name, value).then(|| (name.clone(), user))
        };
        let (names, users): (Vec<_>, Vec<_>) =
            self.app.environment.iter().filter_map(user_in).unzip();
        if users.iter().any(|user| *user != users[0]) {
            table.ask_about(&names, |list| {
                format!(
                    "{list} had different logins to {server}, and have the same one here: if the \
                     program keeps them apart, create the other role and write its URL"
                )
            });
        }
    }

    /// Returns whether the application can know the server only from settings on a volume: it has
    /// no variables, while a service with its image and volumes needs one to find the server.
    fn shares_settings(&self) -> bool {
        let (app, volumes) = (self.app, self.app.list("volumes"));
        let is_twin = |other: &Service| {
            other.has_image_of(app)
                && other.list("volumes") == volumes
                && other.environment.iter().any(|(name, value)| self.is_target(name, value))
        };
        app.environment.is_empty() && !volumes.is_empty() && self.compose.apps().any(is_twin)
    }

    /// Returns a sentence for a program whose variables for its database are unknown, if the
    /// platform sets PORT for it. Its workers get it too, so that they share the question.
    fn port_warning(&self) -> &'static str {
        let gets_port = |app: &Service| {
            app.has_image_of(self.app)
                && self.compose.port(app).is_some()
                && !app.environment.contains_key("PORT")
        };
        if self.is_database() && self.compose.apps().any(gets_port) {
            ". The platform sets PORT to `port`: if the program takes that for the database's, \
             set it to ${PGPORT}"
        } else {
            ""
        }
    }

    /// Asks for the parts of the address and the login for which the program has used its defaults.
    fn ask_about_missing_parts(&self, table: &mut Table) {
        let (server, variables) = (&self.server.name, &self.app.environment);
        let is_url = |(name, value): (&String, &Text)| {
            self.is_target(name, value) && value.plain().contains("://")
                || self.part(name) == Some(Part::Url) && value.hidden().count() > 0
        };
        if variables.iter().any(is_url) {
            return;
        }

        let is_host = |(name, value): &(&String, &Text)| {
            self.is_target(name, value) || self.part(name) == Some(Part::Host)
        };
        let Some((host, value)) = variables.iter().find(is_host) else {
            if !self.has_part(Part::Url) && !self.shares_settings() {
                table.ask(format!(
                    "no variable leads to {server}, and that host does not exist here: make sure \
                     that the program reads {}, or give it the address in its own variables, or \
                     as @{{env:NAME}} in `files`{}",
                    self.url_variable(),
                    self.port_warning()
                ));
            }
            return;
        };

        let has_port = value.plain().contains(':') || self.has_part(Part::Port);
        if host == "HOST" && !has_port {
            // Otherwise, the program would take its own port for the server's.
            table.variable(
                "PORT",
                if self.is_database() { "${PGPORT}" } else { "${REDIS_PORT}" }.to_owned(),
            );
        }

        let parts: &[(Part, &str)] = if self.is_database() {
            &[
                (Part::User, "${PGUSER}"),
                (Part::Password, "${PGPASSWORD}"),
                (Part::Name, "${PGDATABASE}"),
            ]
        } else {
            &[(Part::Port, "${REDIS_PORT}"), (Part::Password, "${REDIS_PASSWORD}")]
        };
        let is_given = |part| if part == Part::Port { has_port } else { self.has_part(part) };
        let missing: Vec<&str> = parts.iter().filter(|it| !is_given(it.0)).map(|it| it.1).collect();
        let why = if self.is_database() {
            "its defaults do not exist here, and it cannot create databases"
        } else {
            "the cache has a password, and its port is not 6379"
        };
        table.ask_about(&missing, |list| {
            format!(
                "{host} leads to {server}, but no variable gives the program {list}; {why}: \
                 unless it reads these names, set its own variables or options to them"
            )
        });
    }
}
