//! Converts a Compose project: `load` reads its files as Compose does, and the other modules fill in a table for each
//! application. What they cannot convert safely becomes a question in `undecided`.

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
use serde_json::Value;

use self::load::Loader;
use self::long_form::{entries, items, text};
use self::secrets::has;
use self::service::{Kind, Service};
use self::template::plain;
use super::{Imported, Project, Table};

/// Keys of a service that are converted, or that mean nothing here.
const HANDLED: &str = "image build command entrypoint environment env_file ports expose volumes configs secrets \
    depends_on links profiles mem_limit scale healthcheck deploy labels restart container_name networks";
const HANDLED_IN_BUILD: &str = "context dockerfile target args";
/// Keys without which a program may not work.
const NEEDED: &str = "user working_dir privileged cap_add devices gpus network_mode pid volumes_from extra_hosts \
    post_start build.dockerfile_inline build.additional_contexts build.secrets build.ssh";
/// Compose sets no limit, and few programs that were written without one fit into our default.
const MEMORY_MIB: i64 = 1024;

struct Compose<'a> {
    project: &'a Project<'a>,
    public: &'a BTreeMap<String, String>,
    services: Vec<Service>,
    configs: Value,
}

/// Converts Compose files, of which later ones override earlier ones. `public` has a host or a path for each service
/// that gets a route. The error is a sentence.
pub fn compose(
    files: &[Utf8PathBuf],
    public: &BTreeMap<String, String>,
    project: &Project<'_>,
) -> Result<Imported, String> {
    let loader = Loader::new(project);
    let variables = loader.variables()?;
    let whole = loader.load(files, ".".into(), &variables)?;
    let profiles = variables.get("COMPOSE_PROFILES").map_or("", String::as_str);
    let service = |(name, keys): (&String, &Value)| {
        let own = items(&keys["profiles"]);
        let is_chosen = |chosen: &str| chosen == "*" || own.iter().any(|own| own == chosen.trim());
        let is_active = own.is_empty() || profiles.split(',').any(is_chosen);
        Service { name: name.clone(), keys: keys.clone(), is_active }
    };
    let services = entries(&whole["services"]).map(service).collect();
    let compose = Compose { project, public, services, configs: whole["configs"].clone() };
    if let Some(name) = public.keys().find(|name| !compose.apps().any(|app| app.name == **name)) {
        let apps: Vec<&str> = compose.apps().map(|app| app.name.as_str()).collect();
        return Err(format!(
            "--public names {name}, but the applications are: {}",
            apps.join(", ")
        ));
    }
    let mut imported = Imported::default();
    for service in &compose.services {
        match compose.fate(service) {
            Some(fate) => imported.notes.push(format!("{}: {fate}", service.name)),
            None => imported.add(&project.prefixed(&service.name), compose.table(service)?),
        }
    }
    if imported.tables.is_empty() {
        return Err(["no service becomes an application".to_owned(), imported.notes.join("\n")]
            .join("\n")
            .trim()
            .to_owned());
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

    /// Returns the application whose migration a service is: one that waits for its end, and has the same image.
    fn migrated_by(&self, service: &Service) -> Option<&Service> {
        let is_same = |app: &Service| match service.keys.get("build") {
            Some(build) => app.keys["build"] == *build,
            None => app.keys["image"] == service.keys["image"],
        };
        let app = self.apps().find(|app| app.waits_for(service) && is_same(app));
        app.filter(|_| !command::words(service).is_empty())
    }

    /// Returns what becomes of a service that is no application.
    fn fate(&self, service: &Service) -> Option<String> {
        let backings = self.apps().filter_map(|app| self.backing(app, service.kind()));
        let mut backings = backings.filter(|backing| backing.server.name == service.name);
        Some(match service.kind() {
            Kind::Database | Kind::Cache => match backings.next() {
                Some(_) if service.kind() == Kind::Cache => "becomes the cache".to_owned(),
                Some(backing) => format!("becomes the database {0}; `ennead database import {0}` brings its data in", backing.database()),
                None if service.kind() == Kind::Cache => "left out: an application that uses it gets one cache for all".to_owned(),
                None => "left out, because no application gets it as `database` or `cache`".to_owned(),
            },
            _ if !service.is_active => "left out, because its profile is not in COMPOSE_PROFILES of .env".to_owned(),
            Kind::Proxy => "left out, because the platform has its own proxy; compare `path` and `host` with its rules, and put files that it served into an image".to_owned(),
            Kind::Store if service.program() == "minio" => "left out; describe a bucket under [buckets.NAME], and set `bucket`".to_owned(),
            Kind::Store => "left out, because the platform has no such server; use a hosted one".to_owned(),
            Kind::Tool => "left out, because it is a tool for developers or administrators".to_owned(),
            Kind::Application if self.is_once(service) => match self.migrated_by(service) {
                Some(app) => format!("becomes `migrate` of {}", self.project.prefixed(&app.name)),
                None => "left out, because it runs only once".to_owned(),
            },
            Kind::Application => return None,
        })
    }

    fn table(&self, service: &Service) -> Result<Table, String> {
        let mut table = Table::default();
        self.add_image(service, &mut table)?;
        if let Some(command) = self.command(service, "command", &mut table) {
            table.set("command", command);
        }
        self.add_route(service, &mut table);
        add_size(service, &mut table);
        self.add_variables(service, &mut table);
        self.add_migration(service, &mut table);
        self.add_mounts(service, &mut table);
        for other in self.services.iter().filter(|other| service.depends_on(other)) {
            let mut targets =
                service.environment().flat_map(|(name, value)| self.targets(name, value));
            if targets.any(|target| target.name == other.name) {
                continue;
            }
            if other.kind() == Kind::Store {
                table.ask(format!(
                    "it depends on {}, which is left out: lead it to what replaces that",
                    other.name
                ));
            } else if self.is_app(other) && self.port(other).is_some() {
                table.note(format!(
                    "if it calls {}, that is http://{} here",
                    other.name,
                    self.project.prefixed(&other.name)
                ));
            }
        }
        add_left_out(service, &mut table);
        Ok(table)
    }

    fn add_migration(&self, service: &Service, table: &mut Table) {
        let mut commands = Vec::new();
        for once in self.services.iter().filter(|other| service.waits_for(other)) {
            match self.migrated_by(once) {
                Some(app) if app.name == service.name => commands.extend(self.command(once, "migrate", table)),
                Some(_) => {}
                None => table.ask(format!("{} ran before it, and is left out: do its work in `migrate`, or once with `ennead run`", once.name)),
            }
        }
        if !commands.is_empty() {
            return table.set("migrate", commands.join(" && "));
        }
        // Nobody knows what a published image does when it starts, but those usually migrate.
        let is_migrated = self.services.iter().any(|other| self.migrated_by(other).is_some())
            || command::words(service).join(" ").contains("migrat");
        if table.has("database") && table.has("source") && table.has("port") && !is_migrated {
            table.ask("nothing in the files creates its tables: set `migrate`, unless the program does that when it starts");
        }
    }
}

fn add_left_out(service: &Service, table: &mut Table) {
    let own = entries(&service.keys).map(|(key, _)| key.clone());
    let own = own.filter(|key| !has(HANDLED, key) && !key.starts_with("x-"));
    let of_build = entries(&service.keys["build"]).filter(|(key, _)| !has(HANDLED_IN_BUILD, key));
    let (needed, mut others): (Vec<String>, Vec<String>) = own
        .chain(of_build.map(|(key, _)| format!("build.{key}")))
        .partition(|key| has(NEEDED, key));
    if !service.keys["healthcheck"].is_null() && !table.has("health") {
        others.push("healthcheck".to_owned());
    }
    if !needed.is_empty() {
        table.ask(format!("make sure that it can do without Compose's {}", needed.join(", ")));
    }
    if !others.is_empty() {
        table.note(format!("left out: {}", others.join(", ")));
    }
}

fn add_size(service: &Service, table: &mut Table) {
    let either = |pointer: &str, key: &str| {
        plain(text(service.keys.pointer(pointer).unwrap_or(&service.keys[key])))
    };
    // Two replicas could do their work, or their migrations, twice.
    table.set("replicas", either("/deploy/replicas", "scale").parse::<i64>().unwrap_or(1));
    let memory = mebibytes(&either("/deploy/resources/limits/memory", "mem_limit"));
    table.set("memory_mib", memory.filter(|memory| *memory > 0).unwrap_or(MEMORY_MIB));
    // Our `cpu` is what a replica is sure to get, not a limit.
    let cores = either("/deploy/resources/reservations/cpus", "").parse::<f64>();
    cores.ok().filter(|cores| *cores > 0.0).inspect(|cores| table.set("cpu", *cores));
}

fn mebibytes(size: &str) -> Option<i64> {
    let size = size.to_ascii_lowercase();
    let number = size.trim_end_matches(char::is_alphabetic);
    let shift = ["", "k", "m", "g"]
        .iter()
        .rposition(|unit| size.get(number.len()..).is_some_and(|rest| rest.starts_with(unit)))?;
    let bytes = number
        .parse::<rust_decimal::Decimal>()
        .ok()?
        .checked_mul((1_u64 << (10 * shift)).into())?;
    i64::try_from(bytes).ok().map(|bytes| bytes >> 20)
}
