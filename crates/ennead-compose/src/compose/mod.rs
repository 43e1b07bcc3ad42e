//! Converts a Compose project: `load` reads its files as Compose does, and the other modules fill
//! in a table for each application. Whatever they drop or do not understand becomes a question in
//! `undecided`.

mod addresses;
mod backing;
mod command;
mod limits;
mod links;
mod load;
mod long_form;
mod mounts;
mod one_off;
mod pairs;
mod parts;
mod public;
mod routes;
mod secrets;
mod servers;
mod service;
mod shared;
mod template;
#[cfg(test)]
mod tests;
mod variables;
mod yaml;

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use serde::Deserialize as _;
use serde_json::Value;

use self::addresses::Hosts;
use self::load::Loader;
use self::long_form::{entries, items};
use self::one_off::only_sets_owners;
use self::service::{Found, Kind, Service};
use self::template::{Text, Variables};
use crate::{Imported, Project, Table};

/// Keys of a service that are converted, or that mean nothing here.
#[rustfmt::skip]
const HANDLED: &[&str] = &[
    "image", "build", "command", "entrypoint", "environment", "env_file", "ports", "expose",
    "volumes", "configs", "secrets", "depends_on", "links", "profiles", "mem_limit", "scale",
    "healthcheck", "deploy", "labels", "restart", "container_name", "networks", "hostname",
    "logging", "develop", "pull_policy", "tty", "stdin_open", "volumes_from", "init", "tmpfs",
    "mem_reservation", "stop_grace_period",
];
/// Keys without which a program still runs: they restrict it, tune it, or say how it is stopped.
#[rustfmt::skip]
const DISPENSABLE: &[&str] = &[
    "cap_drop", "read_only", "security_opt", "ulimits", "cpus", "cpu_shares", "memswap_limit",
    "pids_limit", "stop_signal", "platform",
];
/// Keys that applications cannot have, and what that means.
#[rustfmt::skip]
const IMPOSSIBLE: &[(&[&str], &str)] = &[
    (&["user", "group_add"], "it runs as the image's own user, who can write to its volumes"),
    (&["working_dir"], "it starts in the image's own directory, unless `command` begins with `cd`"),
    (&["privileged", "cap_add", "devices", "sysctls", "pid"], "it gets no access to the server"),
    (&["network_mode"], "it has a network of its own, and reaches other applications by name"),
];
const SERVICES_MAX: usize = 1000;
const HANDLED_IN_BUILD: &[&str] = &["context", "dockerfile", "target", "args"];

struct Compose<'a> {
    project: &'a Project<'a>,
    files: &'a [Utf8PathBuf],
    public: &'a BTreeMap<String, String>,
    services: Vec<Service>,
    hosts: Hosts,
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
    let whole = loader.load(files, ".".into(), &variables, 0)?;

    let profiles = variables.get("COMPOSE_PROFILES").map_or_default(Text::plain);
    let service = |(name, keys): (&String, &Value)| {
        let listed = items(&keys["profiles"]);
        let is_chosen = |chosen: &str| chosen == "*" || listed.iter().any(|it| it == chosen.trim());
        let is_active = listed.is_empty() || profiles.split(',').any(is_chosen);
        let environment = Variables::deserialize(&keys["environment"]).unwrap_or_default();
        Service {
            name: name.clone(),
            keys: keys.clone(),
            environment,
            is_active,
            ends: false,
            is_proxy: false,
            found: Found::default(),
        }
    };
    let services: Vec<Service> = entries(&whole["services"]).map(service).collect();
    let hosts = Hosts::of(&services, &whole);
    let mut compose = Compose { project, files, public, services, hosts, whole };
    compose.require_services()?;
    compose.link();
    compose.require_apps()?;

    let (mut imported, mut tables) = (Imported::default(), Vec::new());
    for service in &compose.services {
        match compose.fate(service) {
            Fate::Application => {
                tables.push((project.prefixed(&service.name), compose.table(service)?));
            }
            Fate::Converted(how) => imported.notes.push(format!("{}: {how}", service.name)),
            Fate::LeftOut(_) => {}
        }
    }
    compose.ask_about_split_values(&mut tables);
    imported.add(tables);
    let note = "unless the files say otherwise, each application gets one replica: set \
                `replicas = 2` where two can run at once";
    imported.notes.push(note.to_owned());
    Ok(imported)
}

impl Compose<'_> {
    fn apps(&self) -> impl Iterator<Item = &Service> {
        self.services.iter().filter(|service| service.is_app())
    }

    fn require_services(&self) -> Result<(), String> {
        let file = self.files.first().map_or("", |file| file.as_str());
        match self.services.len() {
            0 if entries(&self.whole).next().is_none() => Err(format!("{file} is empty")),
            0 => Err(format!("{file} has no `services`: the services belong below that key")),
            count if count > SERVICES_MAX => {
                Err(format!("the project has {count} services, and the limit is {SERVICES_MAX}"))
            }
            _ => Ok(()),
        }
    }

    fn require_apps(&self) -> Result<(), String> {
        let mut names = BTreeMap::new();
        for app in self.apps() {
            let name = self.project.prefixed(&app.name);
            if let Some(other) = names.insert(name.clone(), &app.name) {
                return Err(format!("{other} and {} would both be {name}: rename one", app.name));
            }
        }

        let is_wanted = |it: &&Service| names.is_empty() || self.public.contains_key(&it.name);
        let mut proxies = self.services.iter().filter(|it| it.kind() == Kind::Proxy);
        if let Some(proxy) = proxies.find(is_wanted) {
            return Err(format!(
                "{} was taken for a proxy, and the platform has its own: publish the service \
                 behind it. If it serves files, copy them into an image with a Dockerfile, and \
                 replace its `image` with `build`",
                proxy.name
            ));
        }
        if names.is_empty() {
            return Err("no service becomes an application: the files have only databases, caches or inactive services".to_owned());
        }
        if let Some(name) = self.public.keys().find(|name| !names.values().any(|it| it == name)) {
            let apps: Vec<&str> = self.apps().map(|app| app.name.as_str()).collect();
            let apps = apps.join(", ");
            return Err(format!("--public names {name}, but the applications are: {apps}"));
        }
        Ok(())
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
                    "becomes the database {0}; `ennead database import {0}` brings its data in",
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
            Kind::Application if service.ends && only_sets_owners(service) => Fate::Converted(
                "left out, because it only sets the owner of files: here, an image's own user can \
                 write to its volumes"
                    .to_owned(),
            ),
            Kind::Application if service.ends && self.is_template(service) => Fate::Converted(
                "left out, because it only holds the keys that other services share".to_owned(),
            ),
            Kind::Application if service.ends => match self.migrated_by(service) {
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
            _ if service.is_app() && service.server_port().is_some() => {
                format!("{name} is {} here", self.project.prefixed(name))
            }
            _ if service.is_app() => format!(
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
        limits::add_size(service, &mut table);
        limits::add_stop_time(service, &mut table);
        self.add_variables(service, &mut table);
        self.ask_about_copied_settings(service, &mut table);
        self.ask_about_forms(service, &mut table);
        self.ask_about_schemes(service, &mut table);
        self.ask_about_trust(service, &mut table);
        public::ask_about_gaps(&mut table);
        self.add_migration(service, &mut table);
        self.ask_about_others(service, &mut table);
        self.ask_who_calls(service, &mut table);
        self.ask_whether_it_ends(service, &mut table);
        report_other_keys(service, &mut table);
        Ok(table)
    }

    /// Adds a question if the files connect an application with no other: it is probably a server
    /// that they know by its name.
    fn ask_who_calls(&self, app: &Service, table: &mut Table) {
        let is_related = |other: &Service| {
            other.has_image_of(app)
                || other.depends_on(app)
                || app.depends_on(other)
                || self.names(other, app)
                || self.names(app, other)
        };
        let mut others = self.services.iter().filter(|other| other.name != app.name);
        if self.apps().count() > 1
            && !table.has("port")
            && !table.has("ports")
            && !table.volumes.is_empty()
            && !others.any(is_related)
        {
            table.ask(format!(
                "nothing in the files leads to it: if other programs know its name, change that: \
                 {}",
                self.whereabouts(app)
            ));
        }
    }

    /// Adds questions about other services: those that the application depends on, and those that
    /// get no table. Questions about the latter go into the table of the most closely related
    /// application.
    fn ask_about_others(&self, app: &Service, table: &mut Table) {
        // A name in its command has a question of its own.
        let in_command = self.addresses(&app.words().join(" "));
        for other in &self.services {
            let name = &other.name;
            let fate = self.fate(other);
            if let Fate::Application = fate {
                let is_unnamed = app.depends_on(other)
                    && !self.names(app, other)
                    && !in_command.iter().any(|address| address.service.name == other.name);
                // A worker only waits for the web service, but a web service may pass requests on.
                let may_call = || {
                    !app.has_image_of(other)
                        || self.public.contains_key(&app.name) && self.port(other).is_some()
                };
                if is_unnamed && may_call() {
                    table.ask(format!("it depends on {name}, but no variable leads there: if the program knows that name, change it: {}", self.whereabouts(other)));
                }
                continue;
            }

            let closest = self.apps().find(|it| it.has_image_of(other) || it.depends_on(other));
            let is_behind =
                |it: &&Service| other.kind() == Kind::Proxy && self.public.contains_key(&it.name);
            let closest = closest.or_else(|| self.apps().find(is_behind));
            let closest = closest.or_else(|| self.apps().next());
            let lost = servers::lost_settings(other);
            match fate {
                _ if closest.is_none_or(|closest| closest.name != app.name) => {}
                Fate::LeftOut(why) => {
                    table.ask(format!("the service {name} is left out, because {why}"));
                }
                Fate::Converted(_)
                    if matches!(other.kind(), Kind::Database | Kind::Cache) && !lost.is_empty() =>
                {
                    table.ask_about(&lost, |list| {
                        format!(
                            "these settings of {name} are left out: {list}; the platform creates \
                             the login, and one database or cache. If the program needs more, see \
                             `extensions`, `collation`, `migrate` and [components]"
                        )
                    });
                }
                _ => {}
            }
        }
    }
}

/// Says which keys of a service are not converted.
fn report_other_keys(service: &Service, table: &mut Table) {
    let (mut dropped, mut lost) = (Vec::new(), Vec::new());
    for key in entries(&service.keys).map(|(key, _)| key.as_str()) {
        if DISPENSABLE.contains(&key) {
            dropped.push(key);
        } else if let Some((_, instead)) = IMPOSSIBLE.iter().find(|(keys, _)| keys.contains(&key)) {
            table.ask(format!(
                "Compose's {key} is left out, so {instead}: make sure that it works like that"
            ));
        } else if !HANDLED.contains(&key) && !key.starts_with("x-") {
            lost.push(key.to_owned());
        }
    }
    let build_keys = entries(&service.keys["build"]).map(|(key, _)| key.as_str());
    let build_keys = build_keys.filter(|key| !HANDLED_IN_BUILD.contains(key));
    lost.extend(build_keys.map(|key| format!("build.{key}")));

    table.ask_about(&lost, |list| format!("make sure that it can do without Compose's {list}"));
    if !dropped.is_empty() {
        table.note(format!("left out: Compose's {}", dropped.join(", ")));
    }
    if !service.keys["healthcheck"].is_null() && table.has("port") && !table.has("health") {
        table.note(
            "its healthcheck is left out: set `health`, unless / answers with a status below 500",
        );
    }
}
