//! The `[apps]` table: applications that `ennead deploy` builds and runs.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::kubernetes::apps::{DIRECT_URL, migration_role};
use ennead_components::postgres::is_reserved;
use ennead_components::supabase::may_have_key;
use ennead_components::vpn::gateways;
use ennead_model::reference::references;
use ennead_model::{
    App, AppName, AppSource, Backends, Build, DatabaseName, Finding, Fleet, Pooling, Ref, RefKind,
    Route, RouteName, components,
};
use rust_decimal::Decimal;
use rust_decimal::prelude::ToPrimitive as _;

use crate::buckets::read_bucket_name;
use crate::fleet::named;
use crate::mounts::{fault_of_path, read_mounts};
use crate::node_ports::NodePorts;
use crate::routes::{check_free, read_hosts, read_path};
use crate::text::Section;

/// Default number of replicas: two, so that losing a worker causes no downtime.
const REPLICAS: u32 = 2;
const REPLICAS_MAX: u32 = 1000;
const RETRIES_MAX: u32 = 10;
const MEMORY_MIB: u32 = 256;
/// Small, because most replicas mostly wait: twenty share a core.
const CPU_MILLIS: u32 = 50;
const DISK_GIB: u32 = 2;
const DISK_GIB_MAX: u32 = 1000;
/// The longest that a migration may run.
const LOCK_TIMEOUT_S_MAX: u32 = 1800;
const MEMORY_MIB_MAX: u32 = 1 << 20;
/// Maximum length of a role's name; PostgreSQL truncates longer ones.
const NAME_BYTES_MAX: usize = 63;

/// Reads the applications of a fleet whose routes are known. Reports mistakes as findings.
pub(crate) fn read_apps(section: &Section<'_, '_>, fleet: &Fleet) -> BTreeMap<AppName, App> {
    let mut apps: BTreeMap<AppName, App> = BTreeMap::new();

    for component in [components::REGISTRY, components::KUBERNETES, components::KUBELET] {
        if !section.is_empty() && fleet.running(component).next().is_none() {
            let message = format!("applications need the component {component}");
            let hint = "add it to the components of a tier; see docs/guide/applications.md#use-kubernetes-directly";
            section.note(Finding::error("apps-without", section.path(), message).hint(hint));
        }
    }

    let tables = section.sections();
    let mut ports = NodePorts::read(&tables, fleet);
    for (name, table) in tables {
        refuse_undecided(&table);
        let name = named(&table, AppName::new(name));
        let app = name.and_then(|name| read_app(&table, name, fleet, &mut ports));
        table.finish();
        let Some(app) = app else { continue };

        if let Some(route) = &app.route {
            let others = apps.values().filter(|other| other.internal == app.internal);
            let public_routes = fleet.routes.values().filter(|_| !app.internal);
            let others = others.filter_map(|other| other.route.as_ref());
            check_free(&table, route, public_routes.chain(others));
            if app.internal && gateways(fleet).is_empty() {
                let message = "nobody can reach it: the platform has no VPN";
                let hint = "choose its gateways; see docs/guide/security.md#vpn";
                let place = table.place("internal");
                table.note(Finding::error("internal-without-vpn", place, message).hint(hint));
            }
        }

        apps.insert(app.name.clone(), app);
    }

    apps
}

/// Reports the questions that `ennead app import` left.
fn refuse_undecided(table: &Section<'_, '_>) {
    for (place, question) in table.texts("undecided") {
        let hint = "deal with it, then remove it from `undecided`";
        table.note(Finding::error("app-undecided", place, question).hint(hint));
    }
}

fn read_app(
    table: &Section<'_, '_>,
    name: AppName,
    fleet: &Fleet,
    ports: &mut NodePorts,
) -> Option<App> {
    let source = read_source(table);
    let port = table.integer_in("port", 1..=u32::from(u16::MAX));
    let route = port.and_then(|_| read_route(table, &name, ports));
    if port.is_none() {
        for key in ["host", "path", "health", "node_port", "sticky"] {
            if table.value(key).is_some() {
                let message = "needs `port`, on which the application answers HTTP";
                table.note(Finding::error("app-without-port", table.place(key), message));
            }
        }
    }

    let (schedule, time_zone) = crate::schedule::read(table);
    if schedule.is_some() && port.is_some() {
        let message = "an application with a port runs all the time, not on a schedule";
        let hint = "remove `port`, or leave out `schedule`";
        table.note(Finding::error("app-schedule", table.place("schedule"), message).hint(hint));
    }

    let database = table.text("database").and_then(|name| read_database(table, name));
    let cache = read_cache(table, &name);
    let volumes = read_mounts(table);
    let environment = table.section("environment").map(|table| table.all_texts());
    let to_owned = |(name, text): (&str, &str)| (name.to_owned(), text.to_owned());

    let app = App {
        name,
        port: port.and_then(|port| u16::try_from(port).ok()),
        ports: read_ports(table, port),
        route,
        internal: table.boolean("internal").unwrap_or(false),
        health: table.text("health").map(str::to_owned),
        metrics: table.text("metrics").and_then(|_| read_path(table, "metrics")),
        metrics_port: read_metrics_port(table),
        replicas: read_replicas(table, fleet, !volumes.is_empty()),
        sticky: table.boolean("sticky").unwrap_or(false),
        stop_seconds: read_stop_seconds(table, !volumes.is_empty()),
        volumes,
        memory_mib: table.integer_in("memory_mib", 16..=MEMORY_MIB_MAX).unwrap_or(MEMORY_MIB),
        cpu_millis: read_cpu(table).unwrap_or(CPU_MILLIS),
        disk_gib: table.integer_in("disk_gib", 1..=DISK_GIB_MAX).unwrap_or(DISK_GIB),
        environment: environment.into_iter().flatten().map(to_owned).collect(),
        secrets: table.strings("secrets"),
        database,
        pooling: read_pooling(table),
        database_tls: table.boolean("database_tls").unwrap_or(true),
        ephemeral: table.strings("ephemeral"),
        files: read_files(table),
        extensions: table.strings("extensions"),
        collation: table.text("collation").map(str::to_owned),
        cache,
        bucket: read_bucket_name(table, &fleet.buckets),
        migrate: table.text("migrate").map(str::to_owned),
        lock_timeout_s: table.integer_in("lock_timeout_s", 0..=LOCK_TIMEOUT_S_MAX),
        command: table.text("command").map(str::to_owned),
        args: read_args(table),
        retries: read_retries(table),
        schedule,
        time_zone,
        // `source` is checked last, so that mistakes in the other keys are reported even if it is
        // missing.
        source: source?,
    };

    check_variables(table, &app);
    check_references(table, &app);
    check_database_tls(table, &app);
    Some(app)
}

fn read_metrics_port(table: &Section<'_, '_>) -> Option<u16> {
    let port = table.integer_in("metrics_port", 1..=u32::from(u16::MAX));
    let has = |key| table.value(key).is_some();

    if has("metrics") && !has("metrics_port") && !has("port") {
        let message = "needs the port on which the application serves its metrics";
        let hint = "set `metrics_port`, or `port` if it answers other requests there too";
        table.note(Finding::error("app-metrics", table.place("metrics"), message).hint(hint));
    } else if has("metrics_port") && !has("metrics") {
        let message = "needs the path of the metrics";
        let hint = "add metrics = \"/metrics\"";
        table.note(Finding::error("app-metrics", table.place("metrics_port"), message).hint(hint));
    } else if has("metrics") && has("schedule") {
        let message = "Prometheus cannot collect the metrics of scheduled runs";
        let hint = "remove `metrics` and `metrics_port`, or leave out `schedule`";
        table.note(Finding::error("app-metrics", table.place("metrics"), message).hint(hint));
    }
    port.and_then(|port| u16::try_from(port).ok())
}

/// Reads `replicas`: a number, or "workers" for as many as the fleet has workers.
fn read_replicas(table: &Section<'_, '_>, fleet: &Fleet, has_volumes: bool) -> u32 {
    let replicas = match table.value("replicas").and_then(|value| value.as_str()) {
        None => table.integer_in("replicas", 0..=REPLICAS_MAX),
        Some("workers") => u32::try_from(fleet.running(components::KUBELET).count()).ok(),
        Some(other) => {
            let message = format!("{other:.40?} is not a number of replicas");
            let hint =
                "write a number without quotes, or \"workers\" for as many as there are workers";
            table.note(Finding::error("app-replicas", table.place("replicas"), message).hint(hint));
            None
        }
    };
    let follows_workers = table.value("replicas").and_then(|it| it.as_str()) == Some("workers");
    if has_volumes && (replicas > Some(1) || follows_workers) {
        let message = "an application with volumes has only one replica";
        let hint =
            "remove `replicas`, or keep its files in a bucket; see docs/guide/storage.md#volumes";
        table.note(Finding::error("app-volume", table.place("replicas"), message).hint(hint));
    }
    replicas.unwrap_or(if has_volumes { 1 } else { REPLICAS })
}

fn read_stop_seconds(table: &Section<'_, '_>, has_volumes: bool) -> u32 {
    let seconds = table.integer_in("stop_seconds", 1..=App::STOP_SECONDS_MAX);
    let seconds = seconds.unwrap_or(App::STOP_SECONDS);
    if has_volumes && seconds > App::STOP_SECONDS {
        let message = format!(
            "with volumes, the next replica starts only when the old one has ended, so deploys \
             and updates can take the application down for {seconds} s"
        );
        let hint = "lower it, or do long work in an application without volumes";
        let place = table.place("stop_seconds");
        table.note(Finding::warning("app-slow-stop", place, message).hint(hint));
    }
    seconds
}

fn read_retries(table: &Section<'_, '_>) -> u32 {
    let retries = table.integer_in("retries", 0..=RETRIES_MAX);
    if retries.is_some() && table.value("schedule").is_none() {
        let message = "applies only to scheduled runs";
        let hint = "remove `retries`, or set `schedule`";
        table.note(Finding::error("app-schedule", table.place("retries"), message).hint(hint));
    }
    retries.unwrap_or(0)
}

fn read_source(table: &Section<'_, '_>) -> Option<AppSource> {
    let Some(image) = table.text("image") else {
        let text = |key| table.text(key).map(str::to_owned);
        let (dockerfile, target) = (text("dockerfile"), text("target"));
        let args = table.section("build_args").map_or_default(|args| args.all_texts());
        let args = args.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned()));
        let args = args.collect();
        let secrets = read_build_secrets(table);
        let dir = table.required_text("source", "services/api")?.to_owned();
        return Some(AppSource::Build(Build { dir, dockerfile, target, args, secrets }));
    };

    if table.text("source").is_some() {
        let message = "cannot be combined with `source`";
        table.note(Finding::error("app-two-images", table.place("image"), message));
    }
    if !is_image_name(image) {
        let hint =
            "write it as for `docker pull`, with the path in lower case: ghcr.io/acme/shop:1.2";
        let finding =
            Finding::error("app-image", table.place("image"), "is not the name of an image");
        table.note(finding.hint(hint));
    }
    Some(AppSource::Image(image.to_owned()))
}

/// Source: the grammar of references in the OCI distribution specification.
fn is_image_name(image: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|letter: char| letter.is_ascii_alphanumeric() || letter == '_')
            && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
    };
    // Only the registry and the tag may have capitals.
    let path = image.split_once('/').map_or(image, |(_, path)| path);
    let repository = path.split([':', '@']).next().unwrap_or_default();
    image.split(['/', ':', '@']).all(is_word) && !repository.contains(char::is_uppercase)
}

fn read_args(table: &Section<'_, '_>) -> Vec<String> {
    let args = table.texts("args");
    if !args.is_empty() && table.value("command").is_some() {
        let message = "cannot be combined with `command`, which replaces the image's ENTRYPOINT";
        let hint = "remove `command` to keep the ENTRYPOINT, or write the arguments into `command`";
        table.note(Finding::error("app-args", table.place("args"), message).hint(hint));
    }

    args.into_iter().map(|(_, word)| word.to_owned()).collect()
}

fn read_build_secrets(table: &Section<'_, '_>) -> Vec<String> {
    let read = |(place, id): (String, &str)| {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        if id.starts_with(|c: char| c.is_ascii_alphabetic()) && id.chars().all(is_plain) {
            return Some(id.to_owned());
        }

        let hint = "write the `id` of its mount, such as NPM_TOKEN: a letter, then letters, digits, _ and -";
        table.note(Finding::error("bad-name", place, "is not the ID of a secret").hint(hint));
        None
    };
    table.texts("build_secrets").into_iter().filter_map(read).collect()
}

/// Reads `ports`. `http` is the value of `port`, which other applications reach as port 80.
fn read_ports(table: &Section<'_, '_>, http: Option<u32>) -> Vec<u16> {
    let mut ports = Vec::new();
    for (place, number) in table.integers("ports") {
        let message = match u16::try_from(number) {
            Err(_) | Ok(0) => format!("{number} is not a port: write a number from 1 to 65535"),
            Ok(port) if ports.contains(&port) => format!("{port} is listed twice: remove one"),
            Ok(80) if http.is_some() => "80 leads to `port` already: remove it".to_owned(),
            Ok(_) if table.value("schedule").is_some() => {
                "an application with ports runs all the time: remove `ports` or `schedule`"
                    .to_owned()
            }
            Ok(port) => {
                ports.push(port);
                continue;
            }
        };
        table.note(Finding::error("app-ports", place, message));
    }

    ports
}

fn read_route(table: &Section<'_, '_>, name: &AppName, ports: &mut NodePorts) -> Option<Route> {
    // With neither `host` nor `path`, only other applications can reach it.
    if table.value("host").is_none() && table.text("path").is_none() {
        return None;
    }

    // Both are read before either returns, so that mistakes in both are reported.
    let path = read_path(table, "path");
    let hosts = read_hosts(table)?;
    let path = path?;

    let name = RouteName::new(name.as_str()).ok()?;
    let backends = Backends::App(ports.assign(name.as_str())?);
    let is_set = |key| table.boolean(key).unwrap_or(false);
    let [strip_path, cors, api_key] = ["strip_path", "cors", "api_key"].map(is_set);
    Some(Route { name, hosts, path, strip_path, cors, api_key, backends })
}

/// Reports environment variables with invalid names, and those that are set twice.
fn check_variables(table: &Section<'_, '_>, app: &App) {
    let is_name = |name: &str, marks: &str| {
        name.chars().all(|c| c.is_ascii_alphanumeric() || marks.contains(c))
            && name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
    };

    let mut names: BTreeSet<&str> = BTreeSet::new();
    let secrets = app.secrets.iter().map(|name| (name, "secrets"));
    for (name, key) in secrets.chain(app.environment.keys().map(|name| (name, "environment"))) {
        let message = if !is_name(name, if key == "environment" { "_.-" } else { "_" }) {
            "is not the name of an environment variable"
        } else if !is_name(name, "_") && (app.command.is_some() || app.migrate.is_some()) {
            "would be dropped by the shell of `command` or `migrate`, because of its . or -: \
             use `args`, or set it in the command with `env NAME=VALUE`"
        } else if name == DIRECT_URL && app.database.is_some() {
            "cannot be replaced, because deploys use it: replace DATABASE_URL, or choose another name"
        } else if !names.insert(name) {
            "is set twice: remove it from `secrets` or from `environment`"
        } else {
            continue;
        };

        let shown: String = name.chars().take(80).collect();
        let message = format!("{shown:?} {message}");
        table.note(Finding::error("bad-variable", table.place(key), message));
    }
}

/// Reports environment variables that refer to anything but secrets and Supabase's API keys, for
/// example to a node's private key.
fn check_references(table: &Section<'_, '_>, app: &App) {
    let is_good = |reference: &Ref| match reference.kind {
        RefKind::Secret => !reference.name.is_empty(),
        RefKind::SupabaseKey => may_have_key(app.name.as_str(), &reference.name),
        _ => false,
    };

    for (name, value) in &app.environment {
        if references(value).is_ok_and(|all| all.iter().all(is_good)) {
            continue;
        }

        let message = format!("{name} refers to something that applications do not get");
        let hint = "write @{secret:NAME} for a secret, or @{supabase-key:anon}";
        let place = table.place("environment");
        table.note(Finding::error("bad-reference", place, message).hint(hint));
    }
}

fn read_pooling(table: &Section<'_, '_>) -> Pooling {
    match table.text("pooling") {
        None | Some("none") => Pooling::None,
        Some("transaction") => Pooling::Transaction,
        Some(other) => {
            let message = format!("{other:.40} is not a kind of pooling");
            let hint = "write \"transaction\", or leave it out for ordinary sessions";
            table.note(Finding::error("app-pooling", table.place("pooling"), message).hint(hint));
            Pooling::None
        }
    }
}

fn check_database_tls(table: &Section<'_, '_>, app: &App) {
    if app.database_tls {
        return;
    }

    let (message, hint) = if table.value("database").is_none() {
        ("applies only to the platform's database", "remove `database_tls`, or set `database`")
    } else if app.pooling == Pooling::Transaction {
        ("the pooler accepts only TLS", "remove `database_tls`, or remove `pooling`")
    } else {
        return;
    };
    let place = table.place("database_tls");
    table.note(Finding::error("app-database-tls", place, message).hint(hint));
}

fn read_files(table: &Section<'_, '_>) -> BTreeMap<String, String> {
    let files = table.section("files").map_or_default(|files| files.all_texts());
    for (target, _) in &files {
        let Some(fault) = fault_of_path(target) else { continue };
        let message = format!("{target:.80} {fault}");
        let hint = "write it as \"/etc/shop.conf\" = \"conf/shop.conf\"";
        table.note(Finding::error("app-file", table.place("files"), message).hint(hint));
    }
    files.into_iter().map(|(target, source)| (target.to_owned(), source.to_owned())).collect()
}

/// Reads `cache`: `true` gives the application its own keys, and a name shares those of the named
/// application.
fn read_cache(table: &Section<'_, '_>, app: &AppName) -> Option<AppName> {
    match table.value("cache")?.as_bool() {
        Some(wanted) => wanted.then(|| app.clone()),
        None => named(table, AppName::new(table.text("cache")?)),
    }
}

/// Reads the name of a database, which must leave room for the names of its roles.
fn read_database(table: &Section<'_, '_>, name: &str) -> Option<DatabaseName> {
    let hint = match DatabaseName::new(name) {
        Err(error) => error.rule,
        Ok(_) if is_reserved(name) => {
            "it is reserved for PostgreSQL or for roles of the platform: choose another name"
        }
        Ok(name) if migration_role(&name).len() > NAME_BYTES_MAX => "choose a shorter one",
        Ok(name) => return Some(name),
    };

    let shown: String = name.chars().take(80).collect();
    let message = format!("{shown:?} cannot be a database's name");
    table.note(Finding::error("bad-name", table.place("database"), message).hint(hint));
    None
}

fn read_cpu(table: &Section<'_, '_>) -> Option<u32> {
    let cores = table.decimal("cpu")?;
    let millis =
        cores.parse::<Decimal>().ok().and_then(|cores| cores.checked_mul(1000.into())?.to_u32());
    let millis = millis.filter(|it| (10..=64_000).contains(it));
    if millis.is_none() {
        let message = format!("{cores:.40} is not from 0.01 to 64 cores");
        table.note(Finding::error("out-of-range", table.place("cpu"), message));
    }
    millis
}
