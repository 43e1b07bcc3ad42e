//! The versions of an application: finds out which of them served requests, and rolls back to them.

mod restart;
mod rollback;

use std::cmp::Reverse;

use ennead_components::kubernetes::apps::Origin;
use ennead_host::clock;
use ennead_model::{AppName, VolumeName};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use serde::Serialize;

use super::cluster::{Cluster, Failure};
use super::find;
use super::objects::prelude::*;
use super::objects::{Kind, Objects, ReplicaSet};
use super::volume_downtime::Downtime;

/// Annotation with the time when a version was last known to serve requests.
const SERVED: &str = "ennead/served";
/// Replaces that annotation after a rollback, so that later ones skip the version.
const ROLLED_BACK: &str = "ennead/rolled-back";

/// Annotation of pods that makes them start again. `kubectl rollout restart` sets the same.
const RESTARTED: &str = "kubectl.kubernetes.io/restartedAt";

/// The versions of an application that Kubernetes has.
pub struct Versions<'a> {
    pub(crate) cluster: &'a Cluster,
    app: &'a AppName,
    /// Whether a rollback may change only the image.
    keeps_settings: bool,
}

impl<'a> Versions<'a> {
    /// Returns the versions of an application, without reading them yet.
    pub fn of(cluster: &'a Cluster, app: &'a AppName) -> Self {
        Self { cluster, app, keeps_settings: false }
    }

    pub(crate) fn keeping_settings(self) -> Self {
        Self { keeps_settings: true, ..self }
    }

    async fn fetch(&self) -> Result<Objects, CommandError> {
        self.cluster.get(&[Kind::Deployment, Kind::ReplicaSet], &format!("app={}", self.app)).await
    }

    /// Records which versions serve requests now.
    pub(super) async fn mark_serving(&self) -> Result<(), CommandError> {
        self.mark_serving_among(&self.fetch().await?).await
    }

    /// Like [`Self::mark_serving`], with replica sets that were just read.
    pub(super) async fn mark_serving_among(&self, objects: &Objects) -> Result<(), CommandError> {
        let serving = objects.replica_sets.iter().filter(|set| set.available() > 0);
        let now = clock::now().to_string();
        for set in serving {
            self.cluster.annotate(Kind::ReplicaSet, set.name(), (SERVED, Some(&now))).await?;
        }
        Ok(())
    }

    /// Returns the versions that Kubernetes keeps, newest first.
    pub async fn list(&self) -> Result<Vec<KeptVersion>, CommandError> {
        Ok(kept(&self.fetch().await?, self.app.as_str()))
    }

    /// Waits until Kubernetes has applied a change, and requests reach the application.
    pub(crate) async fn settle(&self) -> Result<(), CommandError> {
        let app = self.app;
        self.wait_until_serving(None).await.map_err(|failure| {
            CommandError::failed(format!("{app} does not run: {}", failure.why))
                .hint(format!("see `ennead logs {app}`"))
        })?;
        Box::pin(self.wait_until_reached()).await
    }

    /// Waits until load balancers have found the replica, if they had none in between.
    async fn wait_until_reached(&self) -> Result<(), CommandError> {
        let selector = format!("app={}", self.app);
        let objects = self.cluster.get(&[Kind::Deployment, Kind::Service], &selector).await?;
        let has_route = objects.services.iter().any(ServiceExt::has_route);
        let has_replica = objects.deployments.iter().any(|it| it.wanted() > 0);
        if has_route && has_replica && objects.stops_first() {
            self.cluster.wait_for_requests(&[self.app]).await?;
        }
        Ok(())
    }

    /// Waits until requests reach the new replica, and says how long the application was down.
    pub(super) async fn report(&self, downtime: Downtime) -> Result<(), CommandError> {
        self.wait_until_reached().await?;
        say_with_time(&format!("{}: {}", self.app, downtime.text()));
        Ok(())
    }

    /// Like [`Self::settle`], for an application that may not be deployed.
    pub async fn settle_if_deployed(&self) -> Result<(), CommandError> {
        if self.fetch().await?.deployments.is_empty() {
            return Ok(());
        }
        self.settle().await
    }

    /// Waits until the newest version serves requests, and records that. During a downtime, it is
    /// given up sooner.
    pub(super) async fn wait_until_serving(
        &self,
        downtime: Option<Downtime>,
    ) -> Result<(), Failure> {
        if downtime.is_some() {
            Box::pin(self.cluster.rolled_out_urgently(self.app)).await?;
        } else {
            Box::pin(self.cluster.rolled_out(self.app)).await?;
        }
        let marked = self.mark_serving().await;
        marked.map_err(|error| Failure { pod: String::new(), why: error.message })
    }
}

/// Replaces an application's replicas with new ones of the same version, as a deploy would.
pub async fn restart(session: &Session, app: &AppName) -> Result<(), CommandError> {
    let work = async |versions: &Versions<'_>| {
        let objects = versions.fetch().await?;
        let Some(running) = objects.deployments.first().filter(|it| it.wanted() > 0) else {
            return Err(CommandError::usage(format!("{app} has no replicas to restart"))
                .hint(format!("start it with `ennead deploy {app}`")));
        };
        versions.mark_serving_among(&objects).await?;
        versions.cluster.limit_finishing(find(session.spec(), app)?).await;

        let mut template = Box::new(running.template().clone());
        template.annotate(RESTARTED, &clock::now().to_string());
        Box::pin(versions.restart_with(&template)).await
    };
    Box::pin(change(session, app, "restart", work)).await
}

/// Changes the number of replicas until the next deploy. With 0, waits until all have ended.
pub async fn scale(session: &Session, app: &AppName, replicas: u32) -> Result<(), CommandError> {
    if replicas > 1 && !find(session.spec(), app)?.volumes.is_empty() {
        return Err(CommandError::usage(format!(
            "{app} has volumes, so it can have only one replica"
        ))
        .hint("see docs/guide/storage.md#volumes"));
    }

    let (option, deployment) = (format!("--replicas={replicas}"), format!("deployment/{app}"));
    change(session, app, "scale", async |versions| {
        versions.cluster.kubectl(&["scale", &option, &deployment]).await?;
        versions.settle().await?;
        if replicas == 0 {
            Box::pin(versions.cluster.stopped(app)).await?;
        }
        Ok(())
    })
    .await
}

/// Changes a deployment under the platform's lock, and records that.
pub(crate) async fn change(
    session: &Session,
    app: &AppName,
    what: &str,
    work: impl AsyncFnOnce(&Versions<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    if find(session.spec(), app)?.schedule.is_some() {
        let message = format!("{app} runs on a schedule and has no replicas to change");
        return Err(
            CommandError::usage(message).hint("change it in the spec, then run `ennead deploy`")
        );
    }

    let _lock = session.lock(what, false).await?;
    let change = async {
        let cluster = Cluster::open(session).await?;
        work(&Versions::of(&cluster, app)).await
    };
    session.audited(&format!("{what} {app}"), 1, change).await
}

/// A version to which an application can return.
#[derive(Debug, Serialize)]
pub struct KeptVersion {
    /// When it was deployed, for example `2026-12-21 14:05:00 UTC`.
    pub version: String,
    #[serde(flatten)]
    pub origin: Origin,
    pub is_current: bool,
    /// When it was last known to serve requests; null if it never did.
    pub served: Option<String>,
    /// When a rollback has replaced it; null if none has.
    pub rolled_back: Option<String>,
}

impl KeptVersion {
    /// Says whether it is the current version, or when it last served requests.
    pub fn state(&self) -> String {
        match (&self.served, self.is_current) {
            (_, true) => "current".to_owned(),
            (Some(time), false) => format!("served until {:.16} UTC", time.replace('T', " ")),
            (None, false) => self.rolled_back.as_ref().map_or_else(
                || "never served".to_owned(),
                |time| format!("served until its rollback at {:.16} UTC", time.replace('T', " ")),
            ),
        }
    }
}

/// Returns the versions of an application among deployments and replica sets, newest first.
pub fn kept(objects: &Objects, app: &str) -> Vec<KeptVersion> {
    let version = |set: &ReplicaSet| {
        let (version, served) = (set.version()?.to_owned(), served(set).map(str::to_owned));
        let (origin, is_current) = (set.origin(), objects.is_current(set));
        let rolled_back = set.annotation(ROLLED_BACK).map(str::to_owned);
        Some(KeptVersion { version, origin, is_current, served, rolled_back })
    };
    distinct(objects, objects.replica_sets(app)).into_iter().filter_map(version).collect()
}

/// Returns one replica set for each version, newest first. A version has several after a restart,
/// or after it got new secrets.
fn distinct<'o>(
    objects: &Objects,
    sets: impl Iterator<Item = &'o ReplicaSet>,
) -> Vec<&'o ReplicaSet> {
    let mut sets: Vec<&ReplicaSet> = sets.collect();
    sets.sort_by_key(|&set| Reverse((set.version(), objects.is_current(set), served(set))));
    sets.dedup_by(|one, other| one.version() == other.version());
    sets
}

fn served(set: &ReplicaSet) -> Option<&str> {
    set.annotation(SERVED)
}

/// Waits until the deployed applications of a volume run again.
pub async fn wait_for_users(session: &Session, volume: &VolumeName) -> Result<(), CommandError> {
    let cluster = Cluster::open(session).await?;
    for app in session.spec().fleet.apps.values().filter(|app| app.volumes.contains_key(volume)) {
        Versions::of(&cluster, &app.name).settle_if_deployed().await?;
    }
    Ok(())
}
