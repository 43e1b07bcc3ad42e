//! Replaces the running version of an application: migrates, starts the new one, and rolls back if
//! it fails.

use ennead_components::kubernetes::apps::Origin;
use ennead_kubernetes::api::Write;
use ennead_kubernetes::objects::annotate;
use ennead_model::sha256_hex;
use ennead_platform::progress::say_with_time;
use ennead_terminal::error::CommandError;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::app_objects::manifest::Item;
use super::app_objects::{self, Release};
use super::cluster::Cluster;
use super::migration::migrate;
use super::objects::prelude::*;
use super::objects::{Kind, Objects};
use super::rollout::{Rollout, of_deployment};
use super::secrets::{Secrets, forget_old};
use super::settings::Settings;
use super::versions::Versions;
use super::volume_downtime::{Downtime, is_up, wait_for_image};
use super::waves::Waves;

/// Annotation of a deployment with its [`fingerprint`].
const FINGERPRINT: &str = "ennead/fingerprint";

/// What an application without a schedule has, besides its Secrets.
const RUNNING: &[Kind] = &[Kind::Deployment, Kind::Service, Kind::PodDisruptionBudget];
/// A worker reports at most this many images. Source: `nodeStatusMaxImages` of kubelet.
const REPORTED_IMAGES_MAX: usize = 50;

/// What happens if the release's image already runs with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfUnchanged {
    Keep,
    /// Its migration runs again.
    Migrate,
    /// Also, its replicas are replaced.
    Replace,
}

/// What the operator allows one deploy.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Permits {
    /// To leave migrations out.
    pub no_migration: bool,
    /// To let queries wait for a migration.
    pub blocking: bool,
    /// To replace a descendant of its commit.
    pub older: bool,
}

/// A version that is to run.
#[derive(Clone, Serialize, Deserialize)]
pub struct Version {
    pub(crate) settings: Settings,
    /// Its name in the registries; empty until that is known.
    pub(crate) image: String,
    pub(crate) origin: Origin,
    pub(crate) permits: Permits,
}

impl Version {
    pub(crate) fn release(&self) -> Release<'_> {
        self.settings.release(&self.image, self.origin.clone())
    }
}

/// Replaces the running version with a release.
pub(super) async fn roll_out(
    cluster: &Cluster,
    release: &Release<'_>,
    if_unchanged: IfUnchanged,
    waves: Waves,
) -> Result<(), CommandError> {
    let (app, name) = (release.app, release.app.name.as_str());
    let migrating = Box::pin(migrate(cluster, release, if_unchanged != IfUnchanged::Keep));
    let (pulling, migrated) = tokio::join!(pull_everywhere(cluster, release), migrating);
    migrated.and(pulling)?;

    let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::Service, Kind::CronJob];
    let objects = cluster.get(&kinds, &format!("app={name}")).await?;
    let mut manifest = app_objects::manifest(release);
    for item in &mut manifest.items {
        if let Item::CronJob(cron_job) = item {
            set_fingerprint(&mut cron_job.metadata, release, objects.cron_jobs.first());
        }
    }
    cluster.apply(&json!(manifest)).await?;

    let secrets = Secrets::of(app, &release.secrets);
    if app.schedule.is_some() {
        // Kubernetes starts it on schedule.
        forget_old(cluster, &app.name, &secrets).await;
        return cluster.remove(RUNNING, name).await;
    }

    let versions = Versions::of(cluster, &app.name);
    versions.mark_serving_among(&objects).await?;

    let mut downtime = None;
    if if_unchanged != IfUnchanged::Replace && runs(&objects, release) {
        say_with_time(&format!("{name}: unchanged"));
    } else {
        downtime = Box::pin(replace(cluster, release, &objects, waves)).await?;
    }

    // Only now do all replicas have the port that the service uses.
    let service = app_objects::service(app).map(|service| json!(service));
    match service {
        Some(service) => cluster.apply(&service).await?,
        None if objects.services.is_empty() => {}
        None => cluster.remove(&[Kind::Service], name).await?,
    }
    // Not a failure: the route may have yet to move, and a deploy tests it after that.
    if let Some(downtime) = downtime
        && let Err(error) = Box::pin(versions.report(downtime)).await
    {
        say_with_time(&error.message);
    }

    if !objects.cron_jobs.is_empty() {
        cluster.remove(&[Kind::CronJob], name).await?;
    }
    forget_old(cluster, &app.name, &secrets).await;
    Ok(())
}

/// Makes all schedulable workers pull the image, without waiting for them. Otherwise, a replica
/// that replaces a lost one would spend most of its startup pulling.
async fn pull_everywhere(cluster: &Cluster, release: &Release<'_>) -> Result<(), CommandError> {
    let objects = cluster.get(&[Kind::Node], "").await?;
    let workers = workers_without_image(&objects, release);
    if workers.is_empty() {
        return Ok(());
    }
    cluster.write(Write::Create, &json!(app_objects::pull_jobs(release, &workers))).await
}

/// Returns the schedulable workers among `objects` that should pull a release's image.
pub(super) fn workers_without_image<'a>(
    objects: &'a Objects,
    release: &Release<'_>,
) -> Vec<&'a str> {
    let mut workers = Vec::new();
    for node in objects.nodes.iter().filter(|node| node.accepts_pods()) {
        let images = node.status.or_empty().images.iter().flatten();
        let mut names = images.flat_map(|image| image.names.iter().flatten());
        let has_replicas = release.app.schedule.is_none() && release.app.replicas > 0;
        if has_replicas && !names.any(|name| name == release.image) {
            workers.push(node.name());
        }
    }
    workers
}

/// Returns whether all workers among `objects` report all their images.
pub(super) fn are_images_known(objects: &Objects) -> bool {
    let mut lists = objects.nodes.iter().filter_map(|node| node.status.or_empty().images.as_ref());
    lists.all(|images| images.len() < REPORTED_IMAGES_MAX)
}

/// Returns a digest of a release's deployment or cron job, without its time and its author.
/// Kubernetes increments the generation with every later change, so the digest no longer matches
/// after a rollback, `scale` or a manual edit.
fn fingerprint(release: &Release<'_>, generation: i64) -> String {
    let anonymous =
        Release { version: String::new(), origin: Origin::default(), ..release.clone() };
    // As a `Value`, it has sorted keys, whatever the order of its type's fields.
    let object = if release.app.schedule.is_some() {
        json!(app_objects::manifest(&anonymous))
    } else {
        json!(app_objects::deployment(&anonymous))
    };
    sha256_hex(format!("{generation} {} {object}", release.authorities))
}

/// Adds the fingerprint to an object that is about to replace `live`.
fn set_fingerprint(object: &mut ObjectMeta, release: &Release<'_>, live: Option<&impl Object>) {
    let generation = live.and_then(|it| it.meta().generation).unwrap_or(0) + 1;
    annotate(object, FINGERPRINT, &fingerprint(release, generation));
}

/// Returns the deployment that replaces the one in `objects`, as it is sent.
fn next_deployment(release: &Release<'_>, objects: &Objects, waves: Waves) -> Value {
    let mut deployment = app_objects::deployment(release);
    set_fingerprint(&mut deployment.metadata, release, objects.deployments.first());

    // Not part of the fingerprint: room on the workers is no reason to replace replicas.
    let strategy = deployment.spec.strategy.as_mut();
    if let Some(rolling) = strategy.and_then(|it| it.rolling_update.as_mut()) {
        rolling.max_surge = Some(IntOrString::String(waves.surge().to_owned()));
    }
    json!(deployment)
}

/// Returns whether a release that is the same as this one is scheduled, or runs with all replicas
/// ready.
pub(super) fn runs(objects: &Objects, release: &Release<'_>) -> bool {
    if release.app.schedule.is_some() {
        return objects.cron_jobs.first().is_some_and(|it| is_same(it, release));
    }
    let is_deployed = objects.deployments.first().is_some_and(|it| is_same(it, release));
    is_deployed && of_deployment(objects) == Rollout::Done
}

fn is_same(live: &impl Object, release: &Release<'_>) -> bool {
    let generation = live.meta().generation.unwrap_or(0);
    live.annotation(FINGERPRINT) == Some(fingerprint(release, generation).as_str())
}

/// Starts a release instead of the deployment in `objects`, and waits until only it is running.
/// Returns the downtime, if the old replica had to stop first.
async fn replace(
    cluster: &Cluster,
    release: &Release<'_>,
    objects: &Objects,
    waves: Waves,
) -> Result<Option<Downtime>, CommandError> {
    let (app, was_up) = (release.app, is_up(objects));
    let name = &app.name;

    let goes_down = was_up && !app.volumes.is_empty() && app.replicas > 0;
    if goes_down {
        let pulled = Box::pin(wait_for_image(cluster, release));
        cluster.cancel.run_until_cancelled(pulled).await.transpose()?;
        if cluster.cancel.is_cancelled() {
            return Err(CommandError::failed(format!("stopped before {name} was replaced"))
                .hint("run the same command again to continue"));
        }
        say_with_time(&format!("{name}: starting; the old version stops first"));
    } else {
        say_with_time(&format!("{name}: starting"));
    }

    cluster.limit_finishing(app).await;
    let how = if objects.deployments.is_empty() { Write::Create } else { Write::Replace };
    let downtime = goes_down.then(Downtime::begin);
    cluster.write(how, &next_deployment(release, objects, waves)).await?;

    let versions = Versions::of(cluster, name);
    let Err(failure) = versions.wait_until_serving(downtime).await else { return Ok(downtime) };
    cluster.show_log(name, &failure.pod).await;
    let error =
        CommandError::failed(format!("{name}: the new version does not run: {}", failure.why));
    let error = error.hint(super::tls_hint::of(cluster, name, &failure.pod).await);

    let restored = match Box::pin(versions.undo_deploy()).await {
        Ok(Some(secrets)) => secrets,
        Ok(None) => {
            cluster.remove(RUNNING, name.as_str()).await?;
            let hint = "it was removed, because no earlier version has served requests";
            return Err(error.hint(hint));
        }
        Err(cause) => return Err(versions.did_not_return(error, &cause)),
    };

    let error = error.hint(match downtime {
        Some(downtime) => format!("the previous version runs again; {name} {}", downtime.text()),
        None if was_up && app.volumes.is_empty() => "the previous version still runs".to_owned(),
        None => "the previous version was restored".to_owned(),
    });
    let outdated = Secrets::of(app, &release.secrets).variables_that_differ(&restored);
    if outdated.is_empty() {
        return Err(error);
    }
    Err(error.hint(format!(
        "it keeps the old values of: {}; check the new ones, and deploy again",
        outdated.join(", ")
    )))
}
