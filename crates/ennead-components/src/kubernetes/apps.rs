//! The spec's applications as Kubernetes objects.

use std::collections::BTreeMap;

use ennead_database::superuser::LOGIN_DIGITS;
use ennead_model::reference::references;
use ennead_model::{App, AppName, DatabaseName, Home, Pooling, Ref, RefKind, sha256_hex};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::container::{self, Resources, pod};
use super::service::PORT_NAME;
pub use super::service::service;
use super::variables::{self, Piece};
use super::{database_tls, init, placement, pod_volumes, shell};
use crate::leaf::{CA_PATH, database_name, sessions_name};
use crate::{Context, SecretKind, SecretRequest, bucket, haproxy, pooler, supabase, valkey};

/// Annotation with the time when a version of an application was deployed.
pub const VERSION: &str = "ennead/version";
/// Annotation with the [`Origin`] of a version, as JSON.
pub const ORIGIN: &str = "ennead/origin";
/// Drain time in seconds: a stopping replica still serves requests for this long. Load balancers
/// and workers stop sending them within one second.
pub const DRAIN_S: u32 = 3;
const FILES_VOLUME: &str = "files";
/// Label of the pods of internal applications.
const INTERNAL: &str = "ennead/internal";
/// Timeout of a scheduled run, in seconds.
const RUN_MAX_S: u32 = 86_400;
/// Timeout of a run that is scheduled hourly or more often, in seconds.
const HOURLY_RUN_MAX_S: u32 = 3_600;
/// Timeout for pulling an image ahead of its use, in seconds.
const PULL_MAX_S: u32 = 600;
/// Label of the pods that pull an application's image. With `app`, they would count as replicas.
pub const PULL: &str = "ennead/pull";
/// Nothing is reserved for a pull, so that it fits on a full worker and takes no room from
/// replicas.
const PULL_RESOURCES: Resources = Resources {
    cpu_request_millis: 0,
    memory_request_mib: 0,
    memory_limit_mib: 32,
    disk_limit_gib: 1,
};
/// URL of the application's database.
pub const DATABASE_URL: &str = "DATABASE_URL";
/// URL of the same database through the load balancers, without a pooler.
pub const DIRECT_URL: &str = "DIRECT_DATABASE_URL";
/// The parts of `DATABASE_URL`, under libpq's names.
const PARTS: [&str; 5] = ["PGHOST", "PGPORT", "PGUSER", "PGPASSWORD", "PGDATABASE"];
/// How long a replica of an application without a port must run before it counts as started, in
/// seconds.
const WORKER_STEADY_S: u32 = 10;
/// Number of earlier versions that `ennead app rollback` can return to.
const VERSIONS_KEPT: u32 = 10;

/// One version of an application: its entry in the spec, and what a deploy adds.
#[derive(Debug, Clone)]
pub struct Release<'a> {
    pub app: &'a App,
    /// The image, by its digest.
    pub image: &'a str,
    /// The version's name for people: when it was deployed.
    pub version: String,
    pub origin: Origin,
    /// The host name in requests to the application, from [`host`].
    pub host: String,
    /// The site in which it runs, from [`crate::home::of_app`].
    pub home: Option<&'a Home>,
    /// A digest of the platform's CAs. Many applications read them only when they start.
    pub authorities: &'a str,
    /// Values of the environment variables that are secret, by name.
    pub secrets: BTreeMap<String, String>,
}

/// Where a version comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The commit's abbreviated hash; empty if the source is not in Git.
    pub commit: String,
    /// The first line of its message.
    pub subject: String,
    /// Whether the source differed from the commit.
    pub has_changes: bool,
    /// The person or the deploy key.
    pub by: String,
}

impl Origin {
    /// Returns the commit for people, with a mark if the source differed from it.
    pub fn revision(&self) -> String {
        format!("{}{}", self.commit, if self.has_changes { "+changes" } else { "" })
    }
}

impl Release<'_> {
    fn annotations(&self) -> Value {
        json!({ VERSION: self.version, ORIGIN: json!(self.origin).to_string() })
    }
}

/// Returns the host name that requests to an application contain. Many frameworks reject requests
/// with other names, even health checks.
pub fn host(context: &Context<'_>, app: &App) -> String {
    let route_host = app.route.as_ref().and_then(ennead_model::Route::main_host);
    let mut entries = context.fleet.entries.values();
    let entry = || entries.find_map(|entry| Some(entry.dns.as_ref()?.name.clone()));
    route_host.or_else(entry).unwrap_or_else(|| "localhost".to_owned())
}

/// Returns the name under which the vault stores the password of a database.
pub fn database_secret(database: impl AsRef<str>) -> String {
    format!("database-{}", database.as_ref().replace('_', "-"))
}

/// Returns the secrets that applications need.
pub(super) fn secret_requests(context: &Context<'_>) -> Vec<SecretRequest> {
    let of_app = |app: &App| {
        let request = |variable: &String| SecretRequest {
            name: app.secret_name(variable),
            kind: SecretKind::Variable { app: app.name.clone(), variable: variable.clone() },
        };
        let mut requests: Vec<_> = app.all_secrets().map(request).collect();
        requests.extend(app.database.as_ref().map(|name| {
            SecretRequest::generated(
                database_secret(name),
                format!("password of the database {name}"),
            )
        }));
        requests.extend(context.fleet.bucket_of(app).map(bucket::secret_request));
        requests.extend(app.environment.values().flat_map(|it| referenced_secrets(it)));
        requests
    };

    context.fleet.apps.values().flat_map(of_app).collect()
}

/// Returns the secrets that a value in the environment refers to.
fn referenced_secrets(value: &str) -> Vec<SecretRequest> {
    let request = |secret: &Ref| {
        if secret.kind == RefKind::SupabaseKey {
            return supabase::secrets_of_key(&secret.name);
        }
        if secret.name == supabase::JWT_SECRET {
            return vec![supabase::jwt_secret()];
        }
        // As a shared value, it would survive `secret rotate --all`.
        if let Some(key) = supabase::OpaqueKey::in_secret(&secret.name) {
            return vec![key.request()];
        }

        // Inside a longer value, such as a URL, special characters could have another meaning, so
        // only those of URLs are allowed.
        let kind = if value == secret.to_string() {
            SecretKind::Shared
        } else if secret.name.starts_with(supabase::PREFIX) {
            SecretKind::Generated("password of a service of Supabase".to_owned())
        } else {
            SecretKind::Issued("in values of applications".to_owned())
        };

        vec![SecretRequest { name: secret.name.clone(), kind }]
    };
    references(value).unwrap_or_default().iter().flat_map(request).collect()
}

/// Returns the environment variables that the platform sets for an application. `secret` returns a
/// secret from the vault.
pub fn platform_variables(
    context: &Context<'_>,
    app: &App,
    secret: impl Fn(&str) -> String,
) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::new();
    if let Some(name) = &app.database {
        let password = secret(&database_secret(name));
        let (local, balancers) = (sessions_name(context), database_name(context));
        let (host, port, read_host, read_port) = match app.pooling {
            Pooling::None => {
                (local.clone(), pooler::SESSIONS_PORT, &local, pooler::READ_SESSIONS_PORT)
            }
            Pooling::Transaction => {
                (pooler::host(context), pooler::PORT, &balancers, haproxy::READ_PORT)
            }
        };

        let login = login_role(name, &password);
        let parts = [&host, &port.to_string(), &login, &password, &name.to_string()];
        variables.extend(PARTS.map(str::to_owned).into_iter().zip(parts.map(String::clone)));

        for (variable, host, port) in [
            (DATABASE_URL, &host, port),
            (DIRECT_URL, &balancers, haproxy::DIRECT_PORT),
            ("READ_DATABASE_URL", read_host, read_port),
        ] {
            let url = format!("postgresql://{login}:{password}@{host}:{port}/{name}");
            variables.insert(variable.to_owned(), url);
        }

        for (variable, value) in database_tls::variables(app) {
            variables.insert(variable.to_owned(), value.to_owned());
        }
    }

    if context.options.haproxy.acme_contact.is_none() && !context.fleet.entries.is_empty() {
        // Public names have a certificate from the platform's CA. Unlike `SSL_CERT_FILE`, these
        // variables keep the usual CAs trusted.
        let names = ["NODE_EXTRA_CA_CERTS", "DENO_CERT"];
        variables.extend(names.map(|name| (name.to_owned(), CA_PATH.to_owned())));
    }

    if let Some(bucket) = context.fleet.bucket_of(app) {
        variables.extend(bucket::variables(bucket, &secret(&bucket.secret_name())));
    }
    if let Some(name) = &app.cache {
        variables.extend(valkey::variables(context, name, &secret));
    }
    variables
}

/// Returns the objects that a release needs before its deployment. A release with a schedule has no
/// deployment: these are all its objects.
pub fn manifest(release: &Release<'_>) -> Value {
    if let Some(schedule) = &release.app.schedule {
        return list(&[secret(release), cron_job(release, schedule)]);
    }

    let name = &release.app.name;
    let labels = json!({ "app": name });
    let budget = json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": { "name": name, "labels": labels },
        "spec": { "maxUnavailable": 1, "selector": { "matchLabels": labels } },
    });

    let mut objects = vec![secret(release), budget];
    objects.extend(release.app.internal.then(internal_policy));
    list(&objects)
}

/// Blocks connections to internal applications from the pods of all applications that are not
/// internal. Nodes can still connect, because load balancers run there.
fn internal_policy() -> Value {
    let internal = json!({ "matchLabels": { INTERNAL: "true" } });
    let nodes = json!({ "cidr": "0.0.0.0/0", "except": [super::cluster_prefix().to_string()] });
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": { "name": "internal" },
        "spec": {
            "podSelector": internal, "policyTypes": ["Ingress"],
            "ingress": [{ "from": [{ "podSelector": internal }, { "ipBlock": nodes }] }],
        },
    })
}

/// Adds the label of internal applications to a pod's labels, if the application is internal.
fn mark_internal(app: &App, mut labels: Value) -> Value {
    if app.internal {
        labels[INTERNAL] = "true".into();
    }
    labels
}

/// Returns the deployment of a release that runs all the time.
pub fn deployment(release: &Release<'_>) -> Value {
    let Release { app, version, .. } = release;
    let name = app.name.as_str();
    let labels = json!({ "app": name });

    let mut container = release_container(release);
    let seconds = json!({ "sleep": { "seconds": DRAIN_S } });
    container["lifecycle"] = json!({ "preStop": seconds });
    if let Some(port) = app.port {
        container["ports"] = json!([{ "containerPort": port, "name": PORT_NAME }]);
        shell::add_probes(&mut container, app, port, &release.host);
    } else if let Some(port) = app.ports.first() {
        shell::add_tcp_probes(&mut container, *port);
    }
    shell::limit_restarts(&mut container, app);

    // A changed secret makes a new version.
    let mut annotations = release.annotations();
    annotations["ennead/secrets"] = digest(&release.secrets).into();
    if let Some(route) = app.route.as_ref().filter(|it| !it.strip_path && it.path != "/") {
        annotations[crate::scripts::PATH_ANNOTATION] = route.path.as_str().into();
    }
    if let Some((path, port)) = app.metrics.as_ref().zip(app.port) {
        annotations["prometheus.io/scrape"] = "true".into();
        annotations["prometheus.io/path"] = path.as_str().into();
        annotations["prometheus.io/port"] = port.to_string().into();
    }

    let mut pod = release_pod(release, &container);
    pod["terminationGracePeriodSeconds"] = (DRAIN_S + app.stop_seconds).into();
    let metadata =
        json!({ "labels": mark_internal(app, labels.clone()), "annotations": annotations });
    let mut template = json!({ "metadata": metadata, "spec": pod });
    placement::spread(&mut template, app, release.home);

    let mut deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {
            "name": name, "labels": labels,
            "annotations": { "kubernetes.io/change-cause": version },
        },
        "spec": {
            "replicas": app.replicas, "revisionHistoryLimit": VERSIONS_KEPT,
            // Without a port there is no health check, so a replica counts as started if it does
            // not exit at once.
            "minReadySeconds": if app.port.is_some() { 0 } else { WORKER_STEADY_S },
            "strategy": { "rollingUpdate": { "maxSurge": "50%", "maxUnavailable": 0 } },
            "selector": { "matchLabels": labels },
            "template": template,
        },
    });

    pod_volumes::one_at_a_time(&mut deployment, app);
    deployment
}

/// Returns the `CronJob` that runs a release on its schedule, never twice at the same time.
fn cron_job(release: &Release<'_>, schedule: &str) -> Value {
    let labels = mark_internal(release.app, json!({ "app": release.app.name }));
    let mut pod = release_pod(release, &release_container(release));
    pod["terminationGracePeriodSeconds"] = release.app.stop_seconds.into();
    pod["restartPolicy"] = "Never".into();

    let annotations = release.annotations();
    let metadata = json!({ "labels": labels, "annotations": annotations });
    let is_hourly = schedule.split_whitespace().nth(1).is_some_and(|hour| hour == "*");

    let job = json!({
        "backoffLimit": release.app.retries,
        // Otherwise, an evicted run counts as failed, and is repeated, while it is still stopping.
        "podReplacementPolicy": "Failed",
        "activeDeadlineSeconds": if is_hourly { HOURLY_RUN_MAX_S } else { RUN_MAX_S },
        "template": { "metadata": metadata, "spec": pod },
    });

    json!({
        "apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": { "name": release.app.name, "labels": labels, "annotations": annotations },
        "spec": {
            "schedule": schedule, "timeZone": "Etc/UTC", "concurrencyPolicy": "Forbid",
            "jobTemplate": { "spec": job },
        },
    })
}

/// Returns the name of the job that migrates an application's database.
pub fn migration_name(app: &AppName) -> String {
    format!("{app}-migrate")
}

/// Returns how the names of an application's one-off commands begin.
pub fn run_prefix(app: &AppName) -> String {
    format!("{:.40}-run-", app.as_str())
}

/// Returns the role with which applications log in. After the login, the session acts as the
/// database's owner. Each password has its own role, so that a new password does not lock out
/// replicas that still use the old one.
pub fn login_role(database: &DatabaseName, password: &str) -> String {
    format!("{database}_{:.LOGIN_DIGITS$}", sha256_hex(password.as_bytes()))
}

/// Returns the role with which migrations log in. The session acts as the database's owner. The
/// role tells a deploy which sessions to cancel if other queries queue up behind them.
pub fn migration_role(database: &DatabaseName) -> String {
    format!("{database}_migrate")
}

/// Returns the URL with which a release's migration logs in; `None` if it has no database.
pub fn migration_url(release: &Release<'_>) -> Option<String> {
    let password_and_address = release.secrets.get(DIRECT_URL)?.splitn(3, ':').nth(2)?;
    let role = migration_role(release.app.database.as_ref()?);
    Some(format!("postgresql://{role}:{password_and_address}"))
}

/// Returns the job that runs a release's migration; `None` if it has none.
pub fn migration(release: &Release<'_>) -> Option<Value> {
    let command = release.app.migrate.as_ref()?;
    let mut release = release.clone();

    if let Some((name, url)) = release.app.database.as_ref().zip(migration_url(&release)) {
        // Migrations use session-level locks and settings, which the pooler does not keep.
        let host = url.rsplit('@').next().and_then(|it| it.split(':').next());
        let direct = [
            ("PGUSER", migration_role(name)),
            ("PGHOST", host.unwrap_or_default().to_owned()),
            ("PGPORT", haproxy::DIRECT_PORT.to_string()),
            (DATABASE_URL, url.clone()),
            (DIRECT_URL, url),
        ];

        for (name, value) in direct {
            if !release.app.secrets.iter().any(|it| it == name) {
                release.secrets.insert(variables::key(&release.secrets, name), value);
            }
        }
    }

    let release = &release;
    let mut container = release_container(release);
    container["command"] = json!(shell::run(&verbatim(command)));
    container["args"] = json!([]);
    let mut pod = release_pod(release, &container);
    pod["restartPolicy"] = "Never".into();

    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job",
        "metadata": { "name": migration_name(&release.app.name) },
        "spec": {
            "backoffLimit": 0,
            "template": { "metadata": { "labels": mark_internal(release.app, json!({})) }, "spec": pod },
        },
    });
    Some(list(&[secret(release), job]))
}

/// Returns jobs that make workers pull a release's image, and then remove themselves.
pub fn pull_jobs(release: &Release<'_>, workers: &[&str]) -> Value {
    let mut container = container::new("pull", release.image, &PULL_RESOURCES, Vec::new());
    // With links, an image can put its own binary at any path, even where ours is mounted. But `/`
    // is always a directory, so the container fails to start, and none of the image's code runs.
    container["command"] = json!(["/"]);
    let labels = mark_internal(release.app, json!({ PULL: release.app.name }));

    let job = |worker: &&str| {
        let mut pod = pod(&container);
        pod["restartPolicy"] = "Never".into();
        pod["nodeName"] = (*worker).into();
        json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": { "generateName": "pull-" },
            "spec": {
                "backoffLimit": 0, "activeDeadlineSeconds": PULL_MAX_S, "ttlSecondsAfterFinished": 0,
                "template": { "metadata": { "labels": labels }, "spec": pod },
            },
        })
    };
    list(&workers.iter().map(job).collect::<Vec<_>>())
}

fn list(items: &[Value]) -> Value {
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

fn digest(secrets: &BTreeMap<String, String>) -> String {
    let lines: Vec<String> =
        secrets.iter().map(|(name, value)| format!("{name}={value}")).collect();
    sha256_hex(lines.join("\n").as_bytes()).chars().take(16).collect()
}

/// Returns the name of a release's Secret. Other values get another name, so that running replicas
/// keep theirs until the new ones are ready.
fn secret_object_name(release: &Release<'_>) -> String {
    format!("{}-{}", release.app.name, digest(&release.secrets))
}

fn secret(release: &Release<'_>) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": secret_object_name(release), "labels": { "app": release.app.name } },
        "stringData": release.secrets,
    })
}

fn release_container(release: &Release<'_>) -> Value {
    let app = release.app;
    let variable =
        |name: &str, value: &str| json!({ "name": name, "value": for_kubernetes(release, value) });
    // Values that refer to secrets are in the release's Secret instead.
    let plain = app.environment.iter().filter(|(_, value)| !value.contains("@{"));
    let plain = plain.map(|(name, value)| variable(name, value));

    let is_set = |name| app.environment.contains_key(name) || release.secrets.contains_key(name);
    // Many programs read their port from this variable, because other platforms set it.
    let port = app.port.filter(|_| !is_set("PORT"));
    let port = port.map(|port| variable("PORT", &port.to_string()));

    // Otherwise, Python's servers ignore `X-Forwarded-Proto`. The load balancers remove forged
    // headers.
    let trusts = app.port.is_some() && !is_set("FORWARDED_ALLOW_IPS");
    let trusts = trusts.then(|| variable("FORWARDED_ALLOW_IPS", "*"));

    // Otherwise, Python holds back what it prints until a buffer is full.
    let prints = (!is_set("PYTHONUNBUFFERED")).then(|| variable("PYTHONUNBUFFERED", "1"));

    // The Secret has the files too, but they do not belong in the environment.
    let hidden = (0..app.files.len()).map(|index| variable(&file_key(index), ""));
    let variables: Vec<Value> =
        plain.chain(port).chain(trusts).chain(prints).chain(hidden).collect();

    let files = app.files.keys().enumerate().map(|(index, path)| {
        json!({ "name": FILES_VOLUME, "mountPath": path, "subPath": file_key(index), "readOnly": true })
    });
    let mounts = files.chain(pod_volumes::mounts(app)).chain([init::mount()]);
    let mounts = mounts.chain(database_tls::mount(app)).collect();
    let mut container = container::new(app.name.as_str(), release.image, &resources(app), mounts);
    container["env"] = variables.into();
    container["envFrom"] = json!([{ "secretRef": { "name": secret_object_name(release) } }]);

    if let Some(command) = &app.command {
        container["command"] = json!(shell::run(&verbatim(&stoppable(command))));
    } else if !app.args.is_empty() {
        container["args"] = app.args.iter().map(|word| verbatim(word)).collect();
    }
    container
}

fn resources(app: &App) -> Resources {
    Resources {
        cpu_request_millis: app.cpu_millis,
        memory_request_mib: app.memory_mib,
        memory_limit_mib: app.memory_mib,
        disk_limit_gib: app.disk_gib,
    }
}

/// Returns a value in which Kubernetes fills in the variables, so that passwords stay in the
/// Secret.
fn for_kubernetes(release: &Release<'_>, value: &str) -> String {
    let convert = |piece| match (piece, release.app.port) {
        (Piece::Text(text), _) => verbatim(text),
        (Piece::Variable(variables::PORT), Some(port)) => port.to_string(),
        (Piece::Variable(name), _) => format!("$({})", variables::key(&release.secrets, name)),
    };
    variables::pieces(value).into_iter().map(convert).collect()
}

/// Returns the key under which a release's secrets hold the text of one of its `files`.
pub fn file_key(index: usize) -> String {
    format!("ENNEAD_FILE_{index}")
}

/// Returns the spec of a pod with a container of a release.
fn release_pod(release: &Release<'_>, container: &Value) -> Value {
    let mut pod = pod(container);
    if let Some(volumes) = pod["volumes"].as_array_mut() {
        volumes.push(init::volume());
        if !release.app.files.is_empty() {
            // Some of them are scripts.
            let secret = json!({ "secretName": secret_object_name(release), "defaultMode": 0o555 });
            volumes.push(json!({ "name": FILES_VOLUME, "secret": secret }));
        }
    }

    if let Some(home) = release.home {
        placement::prefer(&mut pod, home);
    }

    pod_volumes::add_to(&mut pod, release.app, |mounts| {
        container::new("ennead-fill-volumes", release.image, &resources(release.app), mounts)
    });
    pod
}

/// Wraps a shell command so that SIGTERM reaches its processes: a shell does not pass the signal
/// on, and the container ends as soon as the shell does.
fn stoppable(command: &str) -> String {
    let sets_variable = command.split_whitespace().next().is_some_and(|word| word.contains('='));
    if sets_variable || command.contains(['&', '|', ';', '(', '{', '\n']) {
        format!("trap 'trap \"\" TERM; kill -TERM 0; wait' TERM; ({command}\n) & wait $!")
    } else {
        format!("exec {command}")
    }
}

/// Escapes `$`, because Kubernetes replaces `$(NAME)` and `$$`.
pub fn verbatim(text: &str) -> String {
    text.replace('$', "$$")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_parts_of_a_command_run() {
        assert_eq!(stoppable("gunicorn shop:app -w 4"), "exec gunicorn shop:app -w 4");
        for command in ["./migrate && ./serve", "PORT=80 ./serve", "./serve | tee log"] {
            assert!(stoppable(command).contains(&format!("({command}\n) & wait")), "{command}");
        }
    }
}
