//! Reads the objects that start pods: deployments, replica sets, jobs and cron jobs.

use ennead_components::kubernetes::apps::{ORIGIN, Origin, VERSION};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Container;
use serde::Serialize;

use crate::objects::{
    CronJob, Deployment, Job, Object, Objects, OrEmpty as _, ReplicaSet, Template, Texts, annotate,
    count, timestamp,
};

const REVISION: &str = "deployment.kubernetes.io/revision";

impl Objects {
    /// Returns the deployments and the cron jobs. A deployed application has one of them.
    pub fn workloads(&self) -> impl Iterator<Item = &dyn Workload> {
        let deployments = self.deployments.iter().map(|it| it as &dyn Workload);
        deployments.chain(self.cron_jobs.iter().map(|it| it as &dyn Workload))
    }

    pub fn deployment(&self, app: &str) -> Option<&Deployment> {
        self.deployments.iter().find(|it| it.app() == Some(app))
    }

    pub fn replica_sets<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a ReplicaSet> {
        self.replica_sets.iter().filter(move |it| it.app() == Some(app))
    }

    /// Returns whether a replica set has its deployment's current version.
    pub fn is_current(&self, set: &ReplicaSet) -> bool {
        let Some(deployment) = self.deployments.iter().find(|it| it.app() == set.app()) else {
            return false;
        };
        // With this strategy, a new template gets its replica set only once the old replica has
        // ended. Until then, the deployment keeps the old revision.
        let (wanted, own) = (deployment.template(), set.template());
        let is_replaced = recreates(deployment)
            && (wanted.spec != own.spec || wanted.annotations() != own.annotations());
        !is_replaced && deployment.annotation(REVISION) == set.annotation(REVISION)
    }

    /// Returns whether the deployment stops its replica before it starts the next.
    pub fn stops_first(&self) -> bool {
        self.deployments.first().is_some_and(recreates)
    }
}

fn recreates(deployment: &Deployment) -> bool {
    deployment.spec.strategy.or_empty().type_.or_empty() == "Recreate"
}

pub trait Workload: Object + Sync {
    fn template(&self) -> &Template;

    /// Returns when it was deployed; `None` if ennead did not deploy it.
    fn version(&self) -> Option<&str> {
        let of_pods = self.template().annotations().get(VERSION);
        of_pods.map(String::as_str).or(self.annotation(VERSION))
    }

    /// Returns where its version comes from; empty if an older ennead deployed it.
    fn origin(&self) -> Origin {
        Origin { ancestors: Vec::new(), ..self.lineage() }
    }

    /// Like [`Self::origin`], with the commit's ancestors.
    fn lineage(&self) -> Origin {
        let of_pods = self.template().annotations().get(ORIGIN);
        let text = of_pods.map(String::as_str).or(self.annotation(ORIGIN));
        text.and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default()
    }
}

impl Workload for Deployment {
    fn template(&self) -> &Template {
        &self.spec.template
    }
}

impl Workload for ReplicaSet {
    fn template(&self) -> &Template {
        self.spec.template.or_empty()
    }
}

impl Workload for Job {
    fn template(&self) -> &Template {
        &self.spec.or_empty().template
    }
}

impl Workload for CronJob {
    fn template(&self) -> &Template {
        &self.spec.job_template.spec.or_empty().template
    }
}

/// The numbers of replicas of a deployment or a replica set.
pub trait Replicas {
    fn wanted(&self) -> u32;
    fn ready(&self) -> u32;
    fn available(&self) -> u32;
}

macro_rules! replicas {
    ($($kind:ty),*) => {$(
        impl Replicas for $kind {
            fn wanted(&self) -> u32 {
                count(self.spec.replicas)
            }

            fn ready(&self) -> u32 {
                count(self.status.or_empty().ready_replicas)
            }

            fn available(&self) -> u32 {
                count(self.status.or_empty().available_replicas)
            }
        }
    )*};
}

replicas!(Deployment, ReplicaSet);

/// How far a job has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// Also while it waits for a worker, or for its next attempt.
    Running,
    Succeeded,
    Failed,
}

pub trait JobExt {
    fn started(&self) -> Option<Timestamp>;
    fn has_succeeded(&self) -> bool;
    /// Returns whether it has failed for good.
    fn has_failed(&self) -> bool;

    fn has_ended(&self) -> bool {
        self.has_succeeded() || self.has_failed()
    }

    fn run_state(&self) -> RunState {
        if self.has_succeeded() {
            RunState::Succeeded
        } else if self.has_failed() {
            RunState::Failed
        } else {
            RunState::Running
        }
    }
}

impl JobExt for Job {
    fn started(&self) -> Option<Timestamp> {
        self.status.or_empty().start_time.as_ref().map(timestamp)
    }

    fn has_succeeded(&self) -> bool {
        count(self.status.or_empty().succeeded) > 0
    }

    fn has_failed(&self) -> bool {
        let mut conditions = self.status.or_empty().conditions.iter().flatten();
        conditions.any(|it| it.type_ == "Failed" && it.status == "True")
    }
}

/// The pods of a workload. A rollback sends it back, at most with another Secret.
pub trait TemplateExt {
    fn annotations(&self) -> &Texts;
    fn annotate(&mut self, key: &str, value: &str);
    fn remove_label(&mut self, key: &str);
    /// Returns the container of the application.
    fn container(&self) -> Option<&Container>;
    /// Makes its pods use another Secret, if they have one.
    fn set_secret(&mut self, name: &str);

    fn image(&self) -> Option<&str> {
        self.container()?.image.as_deref()
    }

    /// Returns the name of the Secret from which its pods get their variables and files.
    fn secret(&self) -> Option<&str> {
        Some(self.container()?.env_from.as_ref()?.first()?.secret_ref.as_ref()?.name.as_str())
    }
}

impl TemplateExt for Template {
    fn annotations(&self) -> &Texts {
        self.metadata.or_empty().annotations.or_empty()
    }

    fn annotate(&mut self, key: &str, value: &str) {
        annotate(self.metadata.get_or_insert_default(), key, value);
    }

    fn remove_label(&mut self, key: &str) {
        self.metadata.get_or_insert_default().labels.get_or_insert_default().remove(key);
    }

    fn container(&self) -> Option<&Container> {
        self.spec.or_empty().containers.first()
    }

    fn set_secret(&mut self, name: &str) {
        let Some(pod) = &mut self.spec else { return };
        let source = pod.containers.first_mut().and_then(|it| it.env_from.as_mut()?.first_mut());
        let Some(secret) = source.and_then(|it| it.secret_ref.as_mut()) else { return };
        let old = Some(std::mem::replace(&mut secret.name, name.to_owned()));

        for files in pod.volumes.iter_mut().flatten().filter_map(|it| it.secret.as_mut()) {
            if files.secret_name == old {
                files.secret_name = Some(name.to_owned());
            }
        }
    }
}
