//! Replaces the running version of an application: migrates, starts the new one, and rolls back if
//! it fails.

use ennead_components::kubernetes::apps::{self, Origin, Release};
use ennead_model::sha256_hex;
use ennead_platform::progress::say_with_time;
use ennead_terminal::error::CommandError;

use super::cluster::Cluster;
use super::downtime::{Downtime, is_up, wait_for_image};
use super::migration::migrate;
use super::objects::{Kind, Objects, Workload};
use super::rollout::{Rollout, of_deployment};
use super::secrets::{Secrets, forget_old};
use super::settings::Settings;
use super::versions::Versions;

/// Annotation of a deployment with its [`fingerprint`].
const FINGERPRINT: &str = "ennead/fingerprint";

/// What happens to replicas that already run the release's image with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfUnchanged {
    Keep,
    Replace,
}

impl Settings {
    /// Replaces the running version with an image from the registries.
    pub(crate) async fn roll_out(
        &self,
        cluster: &Cluster,
        image: &str,
        origin: Origin,
        if_unchanged: IfUnchanged,
    ) -> Result<(), CommandError> {
        roll_out(cluster, &self.release(image, origin), if_unchanged).await
    }
}

/// Replaces the running version with a release. The migration always runs, because the database may
/// have been restored.
pub(super) async fn roll_out(
    cluster: &Cluster,
    release: &Release<'_>,
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    let (app, name) = (release.app, release.app.name.as_str());
    let prepare = async {
        if let Some(job) = apps::migration(release) {
            say_with_time(&format!("{name}: migrating the database"));
            migrate(cluster, release, &job).await?;
        }
        cluster.apply(&apps::manifest(release)).await
    };
    let (pulling, prepared) = tokio::join!(pull_everywhere(cluster, release), Box::pin(prepare));
    prepared.and(pulling)?;

    let secrets = Secrets::of(app, &release.secrets);
    if app.schedule.is_some() {
        // Kubernetes starts it on schedule.
        forget_old(cluster, &app.name, &secrets).await;
        return cluster.remove("deployment,service,pdb", name).await;
    }

    let versions = Versions::of(cluster, &app.name);
    // Listing two more kinds is much cheaper than starting `kubectl` to delete nothing.
    let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::Service, Kind::CronJob];
    let objects = cluster.get(&kinds, &format!("app={name}")).await?;
    versions.mark_serving_among(&objects).await?;

    let mut downtime = None;
    if if_unchanged == IfUnchanged::Keep && runs(&objects, release) {
        say_with_time(&format!("{name}: unchanged"));
    } else {
        downtime = Box::pin(replace(cluster, release, &objects)).await?;
    }

    // Only now do all replicas have the port that the service uses.
    match apps::service(app) {
        Some(service) => cluster.apply(&service).await?,
        None if objects.services.is_empty() => {}
        None => cluster.remove("service", name).await?,
    }
    // Not a failure: the route may have yet to move, and a deploy tests it after that.
    if let Some(downtime) = downtime
        && let Err(error) = Box::pin(versions.report(downtime)).await
    {
        say_with_time(&error.message);
    }

    if !objects.cron_jobs.is_empty() {
        cluster.remove("cronjob", name).await?;
    }
    forget_old(cluster, &app.name, &secrets).await;
    Ok(())
}

/// Makes all schedulable workers pull the image, without waiting for them. Otherwise, a replica
/// that replaces a lost one would spend most of its startup pulling.
async fn pull_everywhere(cluster: &Cluster, release: &Release<'_>) -> Result<(), CommandError> {
    if release.app.schedule.is_some() || release.app.replicas == 0 {
        return Ok(());
    }

    let columns = r#"{range .items[*]}{.metadata.name}|{.spec.taints[*].key}|{.status.images[*].names[*]}{"\n"}{end}"#;
    let workers =
        cluster.kubectl(&["get", "nodes", &format!("--output=jsonpath={columns}")]).await?;

    let untainted = workers.lines().filter_map(|line| line.split_once("||"));
    let lacking = untainted.filter(|(_, images)| !images.split(' ').any(|it| it == release.image));
    let lacking: Vec<&str> = lacking.map(|(worker, _)| worker).collect();
    if lacking.is_empty() {
        return Ok(());
    }

    cluster.create_all(&apps::pull_jobs(release, &lacking)).await
}

/// Returns a digest of a release's deployment, ignoring when and by whom it is deployed. Kubernetes
/// increments the generation with every later change, so the digest no longer matches after a
/// rollback, `scale` or a manual edit.
fn fingerprint(release: &Release<'_>, generation: u64) -> String {
    let anonymous =
        Release { version: String::new(), origin: Origin::default(), ..release.clone() };
    sha256_hex(format!("{generation} {} {}", release.authorities, apps::deployment(&anonymous)))
}

/// Returns whether all replicas are ready, and run a release that is the same as this one.
pub(super) fn runs(objects: &Objects, release: &Release<'_>) -> bool {
    let is_same = objects.deployments.first().is_some_and(|Workload { metadata, .. }| {
        metadata.annotations.get(FINGERPRINT) == Some(&fingerprint(release, metadata.generation))
    });
    is_same && of_deployment(objects) == Rollout::Done
}

/// Starts a release instead of the deployment in `objects`, and waits until only it is running.
/// Returns the downtime, if the old replica had to stop first.
async fn replace(
    cluster: &Cluster,
    release: &Release<'_>,
    objects: &Objects,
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
    let before = objects.deployments.first().map(|it| it.metadata.generation);
    let mut deployment = apps::deployment(release);
    deployment["metadata"]["annotations"][FINGERPRINT] =
        fingerprint(release, before.unwrap_or(0) + 1).into();
    let downtime = goes_down.then(Downtime::begin);
    cluster.send(if before.is_some() { "replace" } else { "create" }, &deployment).await?;

    let versions = Versions::of(cluster, name);
    let Err(failure) = versions.wait_until_serving(downtime).await else { return Ok(downtime) };
    cluster.show_log(name, &failure.pod).await;
    let error =
        CommandError::failed(format!("{name}: the new version does not run: {}", failure.why));
    let error = error.hint(super::tls_hint::of(cluster, name, &failure.pod).await);

    let restored = match Box::pin(versions.undo_deploy()).await {
        Ok(Some(secrets)) => secrets,
        Ok(None) => {
            cluster.remove("deployment,service,pdb", name.as_str()).await?;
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
