//! Converts a Compose file.

use std::collections::BTreeSet;

use ennead_components::postgres::is_reserved;
use serde_json::Value;

use super::service::{Kind, Service};
use super::variables::interpolate;
use super::{Imported, Project, Table, app_name};

const BUCKET: &str = "keep such files in a bucket: put AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY into `secrets`, and \
    AWS_ENDPOINT_URL and the bucket's name into `environment`";

pub(super) struct Compose<'a> {
    pub(super) project: &'a Project<'a>,
    pub(super) services: Vec<Service>,
}

/// Converts a Compose file. The error is a sentence.
pub fn compose(text: &str, project: &Project<'_>) -> Result<Imported, String> {
    let whole: Value = serde_saphyr::from_str(text)
        .map_err(|it| it.to_string().lines().next().unwrap_or_default().to_owned())?;
    let services = whole["services"].as_object().ok_or("it has no `services`")?;
    let services =
        services.iter().map(|(name, it)| Service::new(name, it)).collect::<Result<_, _>>()?;
    let (compose, mut imported) = (Compose { project, services }, Imported::default());
    let keys = whole.as_object().into_iter().flat_map(serde_json::Map::keys).map(String::as_str);
    let others: Vec<&str> = keys
        .filter(|it| !["services", "version", "name"].contains(it) && !it.starts_with("x-"))
        .collect();
    imported.notes.extend(
        (!others.is_empty()).then(|| format!("left out at the top: {}", others.join(", "))),
    );
    let mut routes = BTreeSet::new();
    for service in &compose.services {
        let name = app_name(&service.name);
        if let Some(fate) = compose.fate(service) {
            imported.notes.push(format!("{name}: {fate}"));
            continue;
        }
        let mut table = Table::default();
        compose.add_image(service, &mut table, &mut imported.notes)?;
        compose.add_route(service, &mut table, &mut routes, &mut imported.notes);
        add_size(service, &mut table);
        compose.add_variables(service, &mut table, &mut imported.notes);
        compose.note_secrets(service, &table, &mut imported.notes);
        let migration = compose
            .services
            .iter()
            .find(|it| compose.migrated_by(it).is_some_and(|by| by.name == service.name));
        migration.and_then(Service::command).into_iter().for_each(|it| table.set("migrate", it));
        imported.notes.extend(left_out(service).into_iter().map(|note| format!("{name}: {note}")));
        imported.tables += &table.render(&name);
    }
    Ok(imported)
}

fn left_out(service: &Service) -> Vec<String> {
    let labels = service.labels().into_keys().any(|it| !it.starts_with("traefik."));
    let health = service.read.healthcheck.is_some() && service.health().is_none();
    let more = [
        (labels, "labels"),
        (health, "healthcheck"),
        (service.published().len() > 1, "all ports but the first"),
    ];
    let keys: Vec<&str> = service
        .left_out
        .iter()
        .map(String::as_str)
        .chain(more.iter().filter(|it| it.0).map(|it| it.1))
        .collect();
    let volumes = service.volumes().map(|(source, target)| match source {
        "" | "." | "./" => {
            format!("the volume {target} is left out: the image must contain its files")
        }
        _ => {
            format!("the volume {target} is left out, and what is written there is lost; {BUCKET}")
        }
    });
    (!keys.is_empty())
        .then(|| format!("left out: {}", keys.join(", ")))
        .into_iter()
        .chain(volumes)
        .collect()
}

fn add_size(service: &Service, table: &mut Table) {
    let deploy = service.read.deploy.as_ref();
    // Two workers could do their work twice.
    let replicas = deploy.and_then(|it| it.replicas).or((!table.has("port")).then_some(1));
    replicas.inspect(|it| table.set("replicas", *it));
    let limits = deploy.and_then(|it| it.resources.as_ref()?.limits.as_ref());
    let memory = limits.and_then(|it| it.memory.as_ref()).or(service.read.mem_limit.as_ref());
    memory.and_then(|it| mebibytes(it)).inspect(|it| table.set("memory_mib", *it));
    limits.and_then(|it| it.cpus.as_ref()?.parse::<f64>().ok()).inspect(|it| table.set("cpu", *it));
}

fn mebibytes(size: &str) -> Option<i64> {
    let size = size.to_ascii_lowercase();
    let number = size.trim_end_matches(char::is_alphabetic);
    let shift = ["", "k", "m", "g"]
        .iter()
        .rposition(|unit| size.get(number.len()..).is_some_and(|it| it.starts_with(unit)))?;
    let bytes = number
        .parse::<rust_decimal::Decimal>()
        .ok()?
        .checked_mul((1_u64 << (10 * shift)).into())?;
    i64::try_from(bytes).ok().map(|it| it >> 20)
}

impl Compose<'_> {
    pub(super) fn named(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|it| it.name == name)
    }

    /// Returns the application whose migration a service is: one that waits for its end, and has the same image.
    fn migrated_by(&self, service: &Service) -> Option<&Service> {
        let is_same = |it: &Service| {
            (&it.read.build_, &it.read.image) == (&service.read.build_, &service.read.image)
        };
        service
            .command()
            .and(self.services.iter().find(|it| it.waits_for(&service.name) && is_same(it)))
    }

    /// Returns what becomes of a service that is no application.
    fn fate(&self, service: &Service) -> Option<String> {
        let profiles = &service.read.profiles;
        Some(match service.kind() {
            _ if !profiles.is_empty() => format!("left out, because it runs only in the profile {}", profiles.join(", ")),
            Kind::Database => format!("becomes the database {0}; `ennead database import {0}` brings its data in", self.database(service)),
            Kind::Cache => "becomes the cache".to_owned(),
            Kind::Proxy => "dropped, because the platform has its own; compare `path` and `host` with its rules".to_owned(),
            Kind::Store if service.program() == "minio" => format!("left out; {BUCKET}"),
            Kind::Store => "left out, because applications cannot keep files here; use a hosted service".to_owned(),
            Kind::Application if self.services.iter().any(|it| it.waits_for(&service.name)) => match self.migrated_by(service) {
                Some(app) => format!("becomes `migrate` of {}", app_name(&app.name)),
                None => "left out, because it runs only once; see `migrate` and `ennead run`".to_owned(),
            },
            Kind::Application => return None,
        })
    }

    fn database(&self, service: &Service) -> String {
        let own = service
            .environment()
            .remove("POSTGRES_DB")
            .flatten()
            .map(|it| interpolate(&it, |_| String::new()));
        let names = own
            .as_deref()
            .into_iter()
            .chain([self.project.name])
            .map(|it| app_name(it).replace('-', "_"));
        let mut names = names
            .filter(|it| it.starts_with(|it: char| it.is_ascii_lowercase()) && !is_reserved(it));
        names.next().unwrap_or_else(|| "main".to_owned())
    }

    pub(super) fn add_database(&self, service: &Service, table: &mut Table) {
        table.set("database", self.database(service));
        match service.program() {
            "pgvector" => table.set("extensions", vec!["vector"]),
            "postgis" => table.set("extensions", vec!["postgis"]),
            _ => {}
        }
    }

    fn add_image(
        &self,
        service: &Service,
        table: &mut Table,
        notes: &mut Vec<String>,
    ) -> Result<(), String> {
        let mut known = |what: &str, text: &str| {
            interpolate(text, |variable| {
                notes.push(format!(
                    "{}: write the value of {variable} into `{what}`",
                    app_name(&service.name)
                ));
                variable.to_owned()
            })
        };
        if let Some((context, [dockerfile, target], args)) = service.build() {
            table.set("source", self.project.source(context));
            dockerfile.inspect(|it| table.set("dockerfile", *it));
            target.inspect(|it| table.set("target", known("target", it)));
            let value = |name: &str, it: Option<String>| {
                it.filter(|it| !it.is_empty()).unwrap_or_else(|| format!("${name}"))
            };
            let args: toml::Table = args
                .into_iter()
                .map(|(name, it)| (name.clone(), known("build_args", &value(&name, it)).into()))
                .collect();
            if !args.is_empty() {
                table.set("build_args", args);
            }
        } else {
            let image = service
                .read
                .image
                .as_ref()
                .ok_or(format!("the service {} has neither `build` nor `image`", service.name))?;
            table.set("image", known("image", image));
        }
        let Some(command) = service.command() else { return Ok(()) };
        let name = app_name(&service.name);
        let has_own = self
            .dockerfile(service)
            .is_none_or(|it| it.lines().any(|line| line.starts_with("ENTRYPOINT")));
        if has_own && service.read.entrypoint.is_none() {
            notes.push(format!("{name}: `command` replaces the image's ENTRYPOINT too; if it has one, put that in front"));
        }
        if command.contains('$') {
            notes.push(format!(
                "{name}: variables in `command` come from its own `environment` and `secrets`"
            ));
        }
        table.set("command", command);
        Ok(())
    }

    fn dockerfile(&self, service: &Service) -> Option<String> {
        let (context, [file, _], _) = service.build()?;
        (self.project.read)(&format!("{context}/{}", file.unwrap_or("Dockerfile")))
    }

    /// Returns the port that the file or the Dockerfile names for a service.
    fn port(&self, service: &Service, is_public: bool) -> Option<u16> {
        let of_label = service
            .labels()
            .into_iter()
            .find(|it| it.0.ends_with(".server.port"))
            .and_then(|it| it.1?.parse().ok());
        let url = format!("http://{}:", service.name);
        let mut values =
            self.services.iter().flat_map(|it| it.environment().into_values().flatten());
        let of_url = values.find_map(|it| it.strip_prefix(&url)?.split('/').next()?.parse().ok());
        let of_dockerfile = || {
            let text = self.dockerfile(service).filter(|_| is_public)?;
            text.lines()
                .rev()
                .find_map(|it| it.strip_prefix("EXPOSE ")?.split([' ', '/']).next()?.parse().ok())
        };
        let exposed = service.read.expose.first().and_then(|it| it.parse().ok());
        let named = [
            of_label,
            service.published().first().copied(),
            exposed,
            service.health().map(|it| it.0),
            of_url,
        ];
        named.into_iter().flatten().next().or_else(of_dockerfile)
    }

    fn add_route(
        &self,
        service: &Service,
        table: &mut Table,
        taken: &mut BTreeSet<String>,
        notes: &mut Vec<String>,
    ) {
        let name = app_name(&service.name);
        let rule = service
            .labels()
            .into_iter()
            .find(|it| it.0.rsplit('.').next() == Some("rule"))
            .and_then(|it| it.1);
        let is_behind =
            self.services.iter().any(|it| it.kind() == Kind::Proxy && it.depends_on(&service.name));
        let is_public = is_behind || rule.is_some() || service.is_open() == Some(true);
        if !is_public && service.is_open().is_some() {
            notes.push(format!("{name}: gets no route, because its port is only on loopback; set `path` or `host` to publish it"));
        }
        let Some(port) = self.port(service, is_public) else {
            notes.extend(is_public.then(|| {
                format!("{name}: its port is not known; set `port`, and `path` or `host`")
            }));
            return;
        };
        table.set("port", i64::from(port));
        service.health().into_iter().for_each(|it| table.set("health", it.1));
        if !is_public {
            return;
        }
        let of_rule = |kind: &str| {
            Some(rule.as_ref()?.split(&format!("{kind}(`")).nth(1)?.split('`').next()?.to_owned())
        };
        let host = of_rule("Host")
            .filter(|it| it.contains('.') && !it.contains('$') && !it.ends_with("localhost"));
        let has_frontend = self
            .services
            .iter()
            .any(|it| ["frontend", "client", "ui", "web"].contains(&it.name.as_str()));
        let is_api = has_frontend && ["api", "backend", "server"].contains(&name.as_str());
        let mut path = of_rule("PathPrefix")
            .unwrap_or_else(|| if is_api && host.is_none() { "/api" } else { "/" }.to_owned());
        if !taken.insert(format!("{host:?}{path}")) {
            path = format!("/{name}");
            notes.push(format!(
                "{name}: gets the path {path}; set `host` instead if it needs a name of its own"
            ));
        }
        host.inspect(|it| table.set("host", it.as_str()));
        table.set("path", path);
    }
}
