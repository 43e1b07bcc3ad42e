//! Converts a Compose project: `load` reads its files as Compose does, and the other modules fill
//! in a table for each application. Whatever they drop or do not understand becomes a question in
//! `undecided`.

mod addresses;
mod backing;
mod command;
mod load;
mod long_form;
mod mounts;
mod parts;
mod routes;
mod secrets;
mod service;
mod template;
mod variables;
mod yaml;

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use serde::Deserialize as _;
use serde_json::Value;

use self::load::Loader;
use self::long_form::{entries, items, text};
use self::service::{Kind, Service};
use self::template::{Text, Variables};
use crate::{Imported, Project, Table};

/// Keys of a service that are converted, or that mean nothing here.
#[rustfmt::skip]
const HANDLED: &[&str] = &[
    "image", "build", "command", "entrypoint", "environment", "env_file", "ports", "expose",
    "volumes", "configs", "secrets", "depends_on", "links", "profiles", "mem_limit", "scale",
    "healthcheck", "deploy", "labels", "restart", "container_name", "networks", "hostname",
    "logging", "develop", "pull_policy", "tty", "stdin_open",
];
const HANDLED_IN_BUILD: &[&str] = &["context", "dockerfile", "target", "args"];
/// Compose sets no memory limit, and few applications that were written without one fit into our
/// default.
const MEMORY_MIB: i64 = 1024;

struct Compose<'a> {
    project: &'a Project<'a>,
    public: &'a BTreeMap<String, String>,
    services: Vec<Service>,
    whole: Value,
}

/// What becomes of a service.
enum Fate {
    Application,
    /// With a note on what it has become.
    Converted(String),
    /// With the reason, and what to do.
    LeftOut(&'static str),
}

/// Converts Compose files, of which later ones override earlier ones. `public` has a host or a path
/// for each service that gets a route. The error is a sentence.
pub fn compose(
    files: &[Utf8PathBuf],
    public: &BTreeMap<String, String>,
    project: &Project<'_>,
) -> Result<Imported, String> {
    let loader = Loader::new(project);
    let variables = loader.variables()?;
    let whole = loader.load(files, ".".into(), &variables)?;

    let profiles = variables.get("COMPOSE_PROFILES").map(Text::plain).unwrap_or_default();
    let service = |(name, keys): (&String, &Value)| {
        let listed = items(&keys["profiles"]);
        let is_chosen = |chosen: &str| chosen == "*" || listed.iter().any(|it| it == chosen.trim());
        let is_active = listed.is_empty() || profiles.split(',').any(is_chosen);
        let environment = Variables::deserialize(&keys["environment"]).unwrap_or_default();
        Service { name: name.clone(), keys: keys.clone(), environment, is_active }
    };
    let services = entries(&whole["services"]).map(service).collect();
    let compose = Compose { project, public, services, whole };

    if let Some(name) = public.keys().find(|name| !compose.apps().any(|app| app.name == **name)) {
        let apps: Vec<&str> = compose.apps().map(|app| app.name.as_str()).collect();
        let apps = apps.join(", ");
        return Err(format!("--public names {name}, but the applications are: {apps}"));
    }
    if compose.apps().next().is_none() {
        return Err("no service becomes an application: the files have only databases, caches, proxies or inactive services".to_owned());
    }

    let mut imported = Imported::default();
    for service in &compose.services {
        match compose.fate(service) {
            Fate::Application => {
                imported.add(&project.prefixed(&service.name), compose.table(service)?);
            }
            Fate::Converted(how) => imported.notes.push(format!("{}: {how}", service.name)),
            Fate::LeftOut(_) => {}
        }
    }
    imported.notes.push(format!("unless the files say otherwise, each application gets one replica and {MEMORY_MIB} MiB: set `replicas = 2` where two can run at once, and lower `memory_mib` where less will do"));
    Ok(imported)
}

impl Compose<'_> {
    fn is_once(&self, service: &Service) -> bool {
        self.services.iter().any(|other| other.is_active && other.waits_for(service))
    }

    fn is_app(&self, service: &Service) -> bool {
        service.is_active && service.kind() == Kind::Application && !self.is_once(service)
    }

    fn apps(&self) -> impl Iterator<Item = &Service> {
        self.services.iter().filter(|service| self.is_app(service))
    }

    /// Returns the application that a service migrates: one that waits for the service to finish,
    /// and has the same image.
    fn migrated_by(&self, service: &Service) -> Option<&Service> {
        let app = self.apps().find(|app| app.waits_for(service) && app.has_image_of(service));
        app.filter(|_| !service.words().is_empty())
    }

    fn fate(&self, service: &Service) -> Fate {
        let backings = self.apps().filter_map(|app| self.backing(app, service.kind()));
        let mut backings = backings.filter(|backing| backing.server.name == service.name);
        match service.kind() {
            Kind::Database | Kind::Cache => match backings.next() {
                Some(_) if service.kind() == Kind::Cache => {
                    Fate::Converted("becomes the cache".to_owned())
                }
                Some(backing) => Fate::Converted(format!(
                    "becomes the database {0}; `ennead database import {0}` brings its data in. Programs that first connect to the database `postgres` cannot use it",
                    backing.database()
                )),
                None => Fate::LeftOut(
                    "no application is connected to it: set `database` or `cache` where it is \
                     needed; an application can have one of each",
                ),
            },
            _ if !service.is_active => Fate::Converted(
                "left out as in Compose, because its profile is not in COMPOSE_PROFILES of .env"
                    .to_owned(),
            ),
            Kind::Proxy => Fate::LeftOut(
                "the platform has its own proxy: compare `path` and `host` with its rules, and put files that it served into an image",
            ),
            Kind::Application if self.is_once(service) => match self.migrated_by(service) {
                Some(app) => Fate::Converted(format!(
                    "becomes `migrate` of {}",
                    self.project.prefixed(&app.name)
                )),
                None => Fate::LeftOut(
                    "it runs only once: do its work in `migrate`, or with `ennead app run`",
                ),
            },
            Kind::Application => Fate::Application,
        }
    }

    /// Says what has to be written in place of a service's host name.
    fn whereabouts(&self, service: &Service) -> String {
        let name = &service.name;
        match service.kind() {
            _ if self.is_app(service) => format!(
                "{name} is {} here, and must list the port in its `ports`",
                self.project.prefixed(name)
            ),
            Kind::Database => format!("the address of {name} is in PGHOST and PGPORT here"),
            Kind::Cache => format!("the address of {name} is in REDIS_URL here"),
            _ => format!("{name} does not exist here"),
        }
    }

    fn table(&self, service: &Service) -> Result<Table, String> {
        let mut table = Table::default();
        self.add_image(service, &mut table)?;
        self.add_command(service, &mut table);
        self.add_route(service, &mut table);
        self.add_mounts(service, &mut table);
        add_size(service, &mut table);
        self.add_variables(service, &mut table);
        self.add_migration(service, &mut table);
        self.ask_about_others(service, &mut table);

        let keys = entries(&service.keys).map(|(key, _)| key.as_str());
        let keys = keys.filter(|key| !HANDLED.contains(key) && !key.starts_with("x-"));
        let build_keys = entries(&service.keys["build"]).map(|(key, _)| key.as_str());
        let build_keys = build_keys.filter(|key| !HANDLED_IN_BUILD.contains(key));
        let mut lost: Vec<String> = keys.map(str::to_owned).collect();
        lost.extend(build_keys.map(|key| format!("build.{key}")));

        if !service.keys["healthcheck"].is_null() && table.has("port") && !table.has("health") {
            lost.push("healthcheck".to_owned());
        }

        if !lost.is_empty() {
            table.ask(format!("make sure that it can do without Compose's {}", lost.join(", ")));
        }
        Ok(table)
    }

    /// Adds questions about other services: those that the application depends on, and those that
    /// get no table. Questions about the latter go into the table of the most closely related
    /// application.
    fn ask_about_others(&self, app: &Service, table: &mut Table) {
        for other in &self.services {
            let closest = self.apps().find(|it| it.has_image_of(other) || it.depends_on(other));
            let closest = closest.or_else(|| self.apps().next());
            let (name, lost) = (&other.name, backing::lost_settings(other));

            let is_unnamed = app.depends_on(other) && !self.names(app, other);
            match self.fate(other) {
                Fate::Application if is_unnamed && !app.has_image_of(other) => {
                    table.ask(format!("it depends on {name}, but no variable leads there: if the program knows that name, change it: {}", self.whereabouts(other)));
                }
                _ if closest.is_none_or(|closest| closest.name != app.name) => {}
                Fate::LeftOut(why) => {
                    table.ask(format!("the service {name} is left out, because {why}"));
                }
                Fate::Converted(_)
                    if matches!(other.kind(), Kind::Database | Kind::Cache) && !lost.is_empty() =>
                {
                    table.ask(format!("these settings of {name} are left out: {}; if they are needed, see `extensions`, `collation`, `migrate` and [components]", lost.join(", ")));
                }
                _ => {}
            }
        }
    }

    fn add_migration(&self, app: &Service, table: &mut Table) {
        let mut commands = Vec::new();
        let is_for_app =
            |once: &&Service| self.migrated_by(once).is_some_and(|it| it.name == app.name);
        for once in self.services.iter().filter(is_for_app) {
            commands.extend(self.migration(once, table));

            if once.environment.iter().any(|(name, value)| app.environment.get(name) != Some(value))
                || once.list("volumes").iter().any(|volume| !app.list("volumes").contains(volume))
            {
                table.ask(format!(
                    "`migrate` gets this application's variables and volumes, but {} had others: \
                     check that the migration works without them",
                    once.name
                ));
            }
        }

        if !commands.is_empty() {
            return table.set("migrate", commands.join(" && "));
        }

        // We cannot see what a published image does when it starts, but such images usually
        // migrate.
        let is_migrated = self.services.iter().any(|other| self.migrated_by(other).is_some())
            || app.words().join(" ").contains("migrat");
        if table.has("database") && table.has("source") && table.has("port") && !is_migrated {
            table.ask("nothing in the files creates its tables: set `migrate`, unless the program does that when it starts");
        }
    }
}

fn add_size(service: &Service, table: &mut Table) {
    let either = |pointer: &str, key: &str| {
        text(service.keys.pointer(pointer).unwrap_or(&service.keys[key]))
    };
    // Two replicas could do their work, or their migrations, twice.
    let replicas = either("/deploy/replicas", "scale").parse::<i64>().unwrap_or(1);
    table.set("replicas", replicas);
    if replicas > 1 && !table.volumes.is_empty() {
        table.ask("an application with volumes has one replica: lower `replicas`, or keep its files in a bucket");
    }

    let memory = mebibytes(either("/deploy/resources/limits/memory", "mem_limit"));
    table.set("memory_mib", memory.filter(|memory| *memory > 0).unwrap_or(MEMORY_MIB));
    // Our `cpu` is a reservation, not a limit.
    let cores = either("/deploy/resources/reservations/cpus", "").parse::<f64>();
    cores.ok().filter(|cores| *cores > 0.0).inspect(|cores| table.set("cpu", *cores));
}

fn mebibytes(size: &str) -> Option<i64> {
    let size = size.to_ascii_lowercase();
    let number = size.trim_end_matches(char::is_alphabetic);
    let shift = ["", "k", "m", "g"]
        .iter()
        .rposition(|unit| size.get(number.len()..).is_some_and(|rest| rest.starts_with(unit)))?;
    let number: rust_decimal::Decimal = number.parse().ok()?;
    let bytes = number.checked_mul((1_u64 << (10 * shift)).into())?;
    i64::try_from(bytes).ok().map(|bytes| bytes >> 20)
}
