//! The objects of a release: what runs it, migrates its database, and pulls its image.
//!
//! Deploys compare digests of their JSON. So any change replaces the replicas of running
//! applications, even one from `None` to an empty list.

mod container;
mod init;
pub mod manifest;
mod placement;
pub mod probes;
mod service;
#[cfg(test)]
mod snapshot_tests;
mod volumes;

use std::collections::BTreeMap;

use ennead_components::kubernetes::apps::{
    DATABASE_URL, DIRECT_URL, ORIGIN, Origin, VERSION, migration_name, migration_role,
};
use ennead_components::kubernetes::variables::{self, Piece};
use ennead_components::kubernetes::{cluster_prefix, shell};
use ennead_components::{haproxy, scripts};
use ennead_kubernetes::objects::{Texts, annotate};
use ennead_model::{App, Home, sha256_hex};
use k8s_openapi::api::apps::v1::{
    Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment,
};
use k8s_openapi::api::batch::v1::{CronJob, CronJobSpec, JobTemplateSpec};
use k8s_openapi::api::core::v1::{
    Container, ContainerPort, EnvFromSource, EnvVar, Lifecycle, LifecycleHandler, PodSpec,
    PodTemplateSpec, SecretEnvSource, SecretVolumeSource, SleepAction, Volume, VolumeMount,
};
use k8s_openapi::api::networking::v1::{
    IPBlock, NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicySpec,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::json;

use self::container::{Resources, pod};
use self::manifest::{
    Item, Manifest, app_labels, job, labelled, named, once, read_only, secret, selector, texts,
    words,
};
use self::service::PORT_NAME;

pub use self::service::service;

/// Label of the pods that pull an application's image. With `app`, they would count as replicas.
pub const PULL: &str = "ennead/pull";
const FILES_VOLUME: &str = "files";
/// Label of the pods of internal applications.
const INTERNAL: &str = "ennead/internal";
/// Timeout of a scheduled run, in seconds.
const RUN_MAX_S: i64 = 86_400;
/// Timeout of a run that is scheduled hourly or more often, in seconds.
const HOURLY_RUN_MAX_S: i64 = 3_600;
/// Timeout for pulling an image ahead of its use, in seconds.
const PULL_MAX_S: i64 = 600;
/// Nothing is reserved for a pull, so that it fits on a full worker and takes no room from
/// replicas.
const PULL_RESOURCES: Resources = Resources {
    cpu_request_millis: 0,
    memory_request_mib: 0,
    memory_limit_mib: 32,
    disk_limit_gib: 1,
};
/// How long a replica of an application without a port must run before it counts as started, in
/// seconds.
const WORKER_STEADY_S: i32 = 10;
/// Number of earlier versions that `ennead app rollback` can return to.
const VERSIONS_KEPT: i32 = 10;

/// One version of an application: its entry in the spec, and what a deploy adds.
#[derive(Debug, Clone)]
pub struct Release<'a> {
    pub app: &'a App,
    /// The image, by its digest.
    pub image: &'a str,
    /// The version's name for people: when it was deployed.
    pub version: String,
    pub origin: Origin,
    /// The host name in requests to the application, from `kubernetes::apps::host`.
    pub host: String,
    /// The site in which it runs, from `home::of_app`.
    pub home: Option<&'a Home>,
    /// A digest of the platform's CAs. Many applications read them only when they start.
    pub authorities: &'a str,
    /// Values of the environment variables that are secret, by name.
    pub secrets: BTreeMap<String, String>,
}

/// Returns the name of a version that is deployed at this time. Such names sort by age.
pub fn version_at(time: jiff::Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Returns the objects that a release needs before its deployment. A release with a schedule has no
/// deployment: these are all its objects.
pub fn manifest(release: &Release<'_>) -> Manifest {
    if let Some(schedule) = &release.app.schedule {
        return Manifest::of(vec![release_secret(release), cron_job(release, schedule)]);
    }

    let name = &release.app.name;
    let spec = PodDisruptionBudgetSpec {
        max_unavailable: Some(IntOrString::Int(1)),
        selector: Some(selector(app_labels(name))),
        ..Default::default()
    };
    let metadata = labelled(name.as_str(), app_labels(name));
    let budget = PodDisruptionBudget { metadata, spec: Some(spec), status: None };

    let mut objects = vec![release_secret(release), Item::Budget(Box::new(budget))];
    objects.extend(release.app.internal.then(internal_policy));
    Manifest::of(objects)
}

/// Blocks connections to internal applications from the pods of all applications that are not
/// internal. Nodes can still connect, because load balancers run there.
fn internal_policy() -> Item {
    let internal = Some(selector(texts(&[(INTERNAL, "true")])));
    let except = Some(vec![cluster_prefix().to_string()]);
    let nodes = Some(IPBlock { cidr: "0.0.0.0/0".into(), except });
    let peers = vec![
        NetworkPolicyPeer { pod_selector: internal.clone(), ..Default::default() },
        NetworkPolicyPeer { ip_block: nodes, ..Default::default() },
    ];

    let spec = NetworkPolicySpec {
        pod_selector: internal,
        policy_types: Some(words(&["Ingress"])),
        ingress: Some(vec![NetworkPolicyIngressRule { from: Some(peers), ports: None }]),
        egress: None,
    };
    Item::Policy(Box::new(NetworkPolicy { metadata: named("internal"), spec: Some(spec) }))
}

/// Adds the label of internal applications to a pod's labels, if the application is internal.
fn mark_internal(app: &App, mut labels: Texts) -> Texts {
    if app.internal {
        labels.insert(INTERNAL.into(), "true".into());
    }
    labels
}

/// Returns the labels and annotations of a release's replicas, or of its scheduled runs.
fn pod_metadata(release: &Release<'_>) -> ObjectMeta {
    let origin = json!(release.origin).to_string();
    ObjectMeta {
        labels: Some(mark_internal(release.app, app_labels(&release.app.name))),
        annotations: Some(texts(&[(VERSION, release.version.as_str()), (ORIGIN, origin.as_str())])),
        ..Default::default()
    }
}

/// Returns the deployment of a release that runs all the time.
pub fn deployment(release: &Release<'_>) -> Deployment {
    let app = release.app;
    let rolling = RollingUpdateDeployment {
        max_surge: Some(IntOrString::String("50%".into())),
        max_unavailable: Some(IntOrString::Int(0)),
    };
    let mut spec = DeploymentSpec {
        replicas: Some(app.replicas.cast_signed()),
        revision_history_limit: Some(VERSIONS_KEPT),
        // Without a port there is no health check, so a replica counts as started if it does not
        // exit at once.
        min_ready_seconds: Some(if app.port.is_some() { 0 } else { WORKER_STEADY_S }),
        strategy: Some(DeploymentStrategy { rolling_update: Some(rolling), type_: None }),
        selector: selector(app_labels(&app.name)),
        template: replica(release),
        ..Default::default()
    };
    volumes::one_at_a_time(&mut spec, app);

    let mut metadata = labelled(app.name.as_str(), app_labels(&app.name));
    annotate(&mut metadata, "kubernetes.io/change-cause", &release.version);
    Deployment { metadata, spec, status: None }
}

fn replica(release: &Release<'_>) -> PodTemplateSpec {
    let app = release.app;
    let mut container = release_container(release);
    // With volumes, no other replica could take the requests, and the next one waits for this one.
    let drain_s = if app.volumes.is_empty() { App::DRAIN_SECONDS } else { 0 };
    if drain_s > 0 {
        let sleep = Some(SleepAction { seconds: drain_s.into() });
        let pre_stop = Some(LifecycleHandler { sleep, ..Default::default() });
        container.lifecycle = Some(Lifecycle { pre_stop, ..Default::default() });
    }
    if let Some(port) = app.port {
        let name = Some(PORT_NAME.to_owned());
        let http = ContainerPort { name, container_port: port.into(), ..Default::default() };
        container.ports = Some(vec![http]);
        probes::add_probes(&mut container, app, port, &release.host);
    } else if let Some(port) = app.ports.first() {
        probes::add_tcp_probes(&mut container, *port);
    }
    probes::limit_restarts(&mut container, app);

    // A changed secret makes a new version.
    let mut metadata = pod_metadata(release);
    annotate(&mut metadata, "ennead/secrets", &digest(&release.secrets));
    if let Some(route) = app.route.as_ref().filter(|it| !it.strip_path && it.path != "/") {
        annotate(&mut metadata, scripts::PATH_ANNOTATION, &route.path);
    }
    if let Some((path, port)) = app.metrics.as_ref().zip(app.metrics_port.or(app.port)) {
        annotate(&mut metadata, "prometheus.io/scrape", "true");
        annotate(&mut metadata, "prometheus.io/path", path);
        annotate(&mut metadata, "prometheus.io/port", &port.to_string());
    }

    let mut pod = release_pod(release, container);
    pod.termination_grace_period_seconds = Some((drain_s + app.stop_seconds).into());
    placement::spread(&mut metadata, &mut pod, app, release.home);
    PodTemplateSpec { metadata: Some(metadata), spec: Some(pod) }
}

/// Returns the `CronJob` that runs a release on its schedule, never twice at the same time.
fn cron_job(release: &Release<'_>, schedule: &str) -> Item {
    let mut pod = release_pod(release, release_container(release));
    pod.termination_grace_period_seconds = Some(release.app.stop_seconds.into());
    let is_hourly = schedule.split_whitespace().nth(1).is_some_and(|hour| hour == "*");

    let mut run = once(Texts::new(), pod);
    run.template.metadata = Some(pod_metadata(release));
    run.backoff_limit = Some(release.app.retries.cast_signed());
    // Otherwise, an evicted run counts as failed, and is repeated, while it is still stopping.
    run.pod_replacement_policy = Some("Failed".into());
    run.active_deadline_seconds = Some(if is_hourly { HOURLY_RUN_MAX_S } else { RUN_MAX_S });

    let spec = CronJobSpec {
        schedule: schedule.to_owned(),
        time_zone: Some(release.app.time_zone.as_deref().unwrap_or("Etc/UTC").into()),
        concurrency_policy: Some("Forbid".into()),
        job_template: JobTemplateSpec { spec: Some(run), metadata: None },
        ..Default::default()
    };
    let metadata = ObjectMeta { name: Some(release.app.name.to_string()), ..pod_metadata(release) };
    Item::CronJob(Box::new(CronJob { metadata, spec, status: None }))
}

/// Returns the job that runs a release's migration; `None` if it has none.
pub fn migration(release: &Release<'_>) -> Option<Manifest> {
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
                release
                    .secrets
                    .insert(crate::replaced_variables::key(&release.secrets, name), value);
            }
        }
    }

    let release = &release;
    let mut container = release_container(release);
    container.command = Some(words(&shell::run(&verbatim(command))));
    container.args = Some(Vec::new());

    let spec = once(mark_internal(release.app, Texts::new()), release_pod(release, container));
    let metadata = named(&migration_name(&release.app.name));
    Some(Manifest::of(vec![release_secret(release), job(metadata, spec)]))
}

/// Returns jobs that make workers pull a release's image, and then remove themselves.
pub fn pull_jobs(release: &Release<'_>, workers: &[&str]) -> Manifest {
    let mut container = container::new("pull", release.image, &PULL_RESOURCES, Vec::new());
    // With links, an image can put its own binary at any path, even where ours is mounted. But `/`
    // is always a directory, so the container fails to start, and none of the image's code runs.
    container.command = Some(words(&["/"]));
    let labels = mark_internal(release.app, texts(&[(PULL, release.app.name.as_str())]));

    let on_worker = |worker: &str| {
        let pod = PodSpec { node_name: Some(worker.to_owned()), ..pod(container.clone()) };
        let mut spec = once(labels.clone(), pod);
        spec.active_deadline_seconds = Some(PULL_MAX_S);
        spec.ttl_seconds_after_finished = Some(0);
        job(ObjectMeta { generate_name: Some("pull-".into()), ..Default::default() }, spec)
    };
    Manifest::of(workers.iter().copied().map(on_worker).collect())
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

fn release_secret(release: &Release<'_>) -> Item {
    secret(&release.app.name, &secret_object_name(release), &release.secrets)
}

fn release_container(release: &Release<'_>) -> Container {
    let app = release.app;
    let variable = |name: &str, value: &str| EnvVar {
        name: name.to_owned(),
        value: Some(for_kubernetes(release, value)),
        value_from: None,
    };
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
    let variables: Vec<EnvVar> =
        plain.chain(port).chain(trusts).chain(prints).chain(hidden).collect();

    let files = app.files.keys().enumerate().map(|(index, path)| VolumeMount {
        sub_path: Some(file_key(index)),
        ..read_only(FILES_VOLUME, path)
    });
    let mounts = files.chain(volumes::mounts(app)).chain([init::mount()]);
    let mounts = mounts.chain(no_database_tls(app)).collect();
    let mut container = container::new(app.name.as_str(), release.image, &resources(app), mounts);
    container.env = Some(variables);
    let secret_ref = Some(SecretEnvSource { name: secret_object_name(release), optional: None });
    container.env_from = Some(vec![EnvFromSource { secret_ref, ..Default::default() }]);

    if let Some(command) = &app.command {
        container.command = Some(words(&shell::run(&verbatim(&stoppable(command)))));
    } else if !app.args.is_empty() {
        container.args = Some(app.args.iter().map(|word| verbatim(word)).collect());
    }
    container
}

/// Returns the mount that marks a container of an application without TLS. Only its path counts:
/// see `kubernetes/database_tls.rs` in `ennead-components`.
fn no_database_tls(app: &App) -> Option<VolumeMount> {
    (!app.database_tls).then(|| read_only("platform", "/ennead/no-database-tls"))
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
        (Piece::Variable(name), _) => {
            format!("$({})", crate::replaced_variables::key(&release.secrets, name))
        }
    };
    variables::pieces(value).into_iter().map(convert).collect()
}

/// Returns the spec of a pod with a container of a release.
fn release_pod(release: &Release<'_>, container: Container) -> PodSpec {
    let mut pod = pod(container);
    let volumes = pod.volumes.get_or_insert_default();
    volumes.push(init::volume());
    if !release.app.files.is_empty() {
        let secret = Some(SecretVolumeSource {
            secret_name: Some(secret_object_name(release)),
            // Some of them are scripts.
            default_mode: Some(0o555),
            ..Default::default()
        });
        volumes.push(Volume { name: FILES_VOLUME.into(), secret, ..Default::default() });
    }

    if let Some(home) = release.home {
        placement::prefer(&mut pod, home);
    }

    volumes::add_to(&mut pod, release.app, |mounts| {
        container::new("ennead-fill-volumes", release.image, &resources(release.app), mounts)
    });
    pod
}

/// Returns the URL with which a release's migration logs in; `None` if it has no database.
pub fn migration_url(release: &Release<'_>) -> Option<String> {
    let password_and_address = release.secrets.get(DIRECT_URL)?.splitn(3, ':').nth(2)?;
    let role = migration_role(release.app.database.as_ref()?);
    Some(format!("postgresql://{role}:{password_and_address}"))
}

/// Returns the key under which a release's secrets hold the text of one of its `files`.
pub fn file_key(index: usize) -> String {
    format!("ENNEAD_FILE_{index}")
}

/// Escapes `$`, because Kubernetes replaces `$(NAME)` and `$$`.
pub fn verbatim(text: &str) -> String {
    text.replace('$', "$$")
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
