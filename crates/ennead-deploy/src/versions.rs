//! The versions of an application: finds out which of them served requests, and rolls back to them.

use ennead_components::kubernetes::apps::Origin;
use ennead_host::clock;
use ennead_model::{AppName, VolumeName};
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use serde::Serialize;
use serde_json::json;

use super::cluster::{Cluster, Failure};
use super::find;
use super::objects::{Kind, Objects, Workload};
use super::rollout::TEMPLATE_HASH;

/// Annotation with the time when a version was last known to serve requests.
const SERVED: &str = "ennead/served";

/// The versions of an application that Kubernetes has.
pub struct Versions<'a> {
    cluster: &'a Cluster,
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

    /// Records which versions serve requests now. Returns the deployment and its replica sets.
    pub(super) async fn mark_serving(&self) -> Result<Objects, CommandError> {
        let objects = self.fetch().await?;
        let serving = objects.replica_sets.iter().filter(|set| set.status.available_replicas > 0);
        let names: Vec<&str> = serving.map(|set| set.metadata.name.as_str()).collect();
        if !names.is_empty() {
            let mark = format!("{SERVED}={}", clock::now());
            let annotate = ["annotate", "--overwrite", "replicaset"];
            self.cluster.kubectl(&[&annotate, names.as_slice(), &[&mark]].concat()).await?;
        }
        Ok(objects)
    }

    /// Returns the versions that Kubernetes keeps, newest first.
    pub async fn list(&self) -> Result<Vec<KeptVersion>, CommandError> {
        Ok(kept(&self.fetch().await?, self.app.as_str()))
    }

    /// Replaces the current version with the one whose time of deployment or commit starts with
    /// this text.
    async fn choose(&self, wanted: &str) -> Result<(), CommandError> {
        let objects = self.fetch().await?;
        let fits = |set: &&Workload| {
            let commit = set.origin().commit;
            let is_commit =
                !commit.is_empty() && (commit.starts_with(wanted) || wanted.starts_with(&commit));
            is_commit || set.version().is_some_and(|it| it.starts_with(wanted))
        };

        let problem = match objects.replica_sets.iter().filter(fits).collect::<Vec<_>>()[..] {
            [set] if !objects.is_current(set) => {
                self.permit(&objects, set)?;
                return self.switch_to(set).await;
            }
            [_] => format!("{} already runs version {wanted}", self.app),
            [] => format!("{} has no version {wanted:?}", self.app),
            _ => format!("{} has several versions that begin with {wanted:?}", self.app),
        };
        Err(CommandError::usage(problem)
            .hint(format!("`ennead app list {}` lists its versions", self.app)))
    }

    /// Replaces the newest version, which is faulty, with the last other one that served requests.
    /// Later rollbacks skip the faulty version. Returns false if no other version has served
    /// requests.
    pub(super) async fn roll_back(&self) -> Result<bool, CommandError> {
        let objects = self.fetch().await?;
        let (bad, others): (Vec<_>, Vec<_>) =
            objects.replica_sets.iter().partition(|set| objects.is_current(set));
        let proven = others.into_iter().filter(|set| served(set).is_some());
        let Some(good) = proven.max_by_key(|set| served(set)) else { return Ok(false) };
        self.permit(&objects, good)?;

        let unset = format!("{SERVED}-");
        for set in bad {
            self.cluster.kubectl(&["annotate", "replicaset", &set.metadata.name, &unset]).await?;
        }
        self.switch_to(good).await.map(|()| true)
    }

    /// Returns to a version, or else to the last one that served requests.
    pub(crate) async fn return_to(&self, version: Option<&str>) -> Result<(), CommandError> {
        self.mark_serving().await?;
        if let Some(version) = version {
            return self.choose(version).await;
        }
        let none = || format!("{} has no earlier version that served requests", self.app);
        self.roll_back().await?.then_some(()).ok_or_else(|| CommandError::usage(none()))
    }

    /// Waits until Kubernetes has applied a change.
    pub(crate) async fn settle(&self) -> Result<(), CommandError> {
        let app = self.app;
        self.wait_until_serving().await.map_err(|failure| {
            CommandError::failed(format!("{app} does not run: {}", failure.why))
                .hint(format!("see `ennead logs {app}`"))
        })
    }

    /// Like [`Self::settle`], for an application that may not be deployed.
    pub async fn settle_if_deployed(&self) -> Result<(), CommandError> {
        if self.fetch().await?.deployments.is_empty() {
            return Ok(());
        }
        self.settle().await
    }

    fn permit(&self, objects: &Objects, set: &Workload) -> Result<(), CommandError> {
        let settings = |workload: &Workload| {
            let mut template = workload.spec.template.clone();
            template.metadata.labels.remove(TEMPLATE_HASH);
            for image in ["/containers/0/image", "/initContainers/0/image"] {
                template.spec.pointer_mut(image).map(serde_json::Value::take);
            }
            (template.metadata.labels, template.spec)
        };

        let current = objects.deployments.first().map(settings);
        if !self.keeps_settings || current == Some(settings(set)) {
            return Ok(());
        }

        let message = format!(
            "that version of {} has other settings or secrets, which a deploy key cannot restore",
            self.app
        );
        Err(CommandError::blocked(message)
            .hint("deploy its commit again, or ask an operator to roll back"))
    }

    async fn switch_to(&self, set: &Workload) -> Result<(), CommandError> {
        let mut template = set.spec.template.clone();
        template.metadata.labels.remove(TEMPLATE_HASH);
        let patch = json!([{ "op": "replace", "path": "/spec/template", "value": template }]);
        self.cluster.patch(&format!("deployment/{}", self.app), &patch).await
    }

    /// Waits until the newest version serves requests, and records that.
    pub(super) async fn wait_until_serving(&self) -> Result<(), Failure> {
        self.cluster.rolled_out(self.app).await?;
        let marked = self.mark_serving().await.map(drop);
        marked.map_err(|error| Failure { pod: String::new(), why: error.message })
    }
}

/// Rolls an application back to a version, or else to the last one that served requests.
pub async fn roll_back(
    session: &Session,
    app: &AppName,
    version: Option<&str>,
) -> Result<(), CommandError> {
    change(session, app, "rollback", async |versions| versions.return_to(version).await).await
}

/// Changes the number of replicas until the next deploy.
pub async fn scale(session: &Session, app: &AppName, replicas: u32) -> Result<(), CommandError> {
    if replicas > 1 && !find(session.spec(), app)?.volumes.is_empty() {
        return Err(CommandError::usage(format!(
            "{app} has volumes, so it can have only one replica"
        ))
        .hint("see docs/guide/volumes.md"));
    }

    let (replicas, deployment) = (format!("--replicas={replicas}"), format!("deployment/{app}"));
    change(session, app, "scale", async |versions| {
        versions.cluster.kubectl(&["scale", &replicas, &deployment]).await.map(drop)
    })
    .await
}

/// Changes a deployment, and waits until Kubernetes has applied the change.
async fn change(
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
        let versions = Versions::of(&cluster, app);
        work(&versions).await?;
        versions.settle().await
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
}

impl KeptVersion {
    /// Says whether it is the current version, or when it last served requests.
    pub fn state(&self) -> String {
        match (&self.served, self.is_current) {
            (_, true) => "current".to_owned(),
            (Some(time), false) => format!("served until {:.16} UTC", time.replace('T', " ")),
            (None, false) => "rolled back, or never served".to_owned(),
        }
    }
}

/// Returns the versions of an application among deployments and replica sets, newest first.
pub fn kept(objects: &Objects, app: &str) -> Vec<KeptVersion> {
    let version = |set: &Workload| {
        let (version, served) = (set.version()?.clone(), served(set).cloned());
        let (origin, is_current) = (set.origin(), objects.is_current(set));
        Some(KeptVersion { version, origin, is_current, served })
    };
    let mut kept: Vec<KeptVersion> = objects.replica_sets(app).filter_map(version).collect();
    kept.sort_by(|one, other| other.version.cmp(&one.version));
    kept
}

fn served(set: &Workload) -> Option<&String> {
    set.metadata.annotations.get(SERVED)
}

/// Waits until the deployed applications of a volume run again.
pub async fn wait_for_users(session: &Session, volume: &VolumeName) -> Result<(), CommandError> {
    let cluster = Cluster::open(session).await?;
    for app in session.spec().fleet.apps.values().filter(|app| app.volumes.contains_key(volume)) {
        Versions::of(&cluster, &app.name).settle_if_deployed().await?;
    }
    Ok(())
}
