//! The parts of Kubernetes objects that ennead reads. Missing fields get their default values.

use std::collections::BTreeMap;

use ennead_components::kubernetes::apps::{ORIGIN, Origin, VERSION};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Declares structs that are read from Kubernetes' JSON.
macro_rules! objects {
    ($($name:ident { $($field:ident: $type:ty),* })*) => {$(
        #[derive(Debug, Clone, Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        pub struct $name { $(pub $field: $type),* }
    )*};
}

type Texts = BTreeMap<String, String>;

/// Where the spec of a pod names its Secret.
const SECRET: &str = "/containers/0/envFrom/0/secretRef/name";

objects! {
    Metadata { name: String, uid: String, generation: u64, labels: Texts, annotations: Texts, deletion_timestamp: Option<jiff::Timestamp> }
    // A deployment, a replica set, a job or a cron job.
    Workload { metadata: Metadata, spec: WorkloadSpec, status: WorkloadStatus }
    WorkloadSpec {
        replicas: u64, backoff_limit: u64, strategy: Strategy, template: Template,
        job_template: JobTemplate
    }
    Strategy { r#type: String }
    JobTemplate { spec: JobSpec }
    JobSpec { template: Template }
    WorkloadStatus {
        observed_generation: u64, replicas: u64, updated_replicas: u64, ready_replicas: u64, available_replicas: u64,
        succeeded: u64, failed: u64, start_time: Option<String>, last_successful_time: Option<String>,
        conditions: Vec<Condition>
    }
    Pod { metadata: Metadata, spec: PodSpec, status: PodStatus }
    PodSpec { node_name: String, containers: Vec<Container> }
    Container { liveness_probe: Probe }
    Probe { exec: Exec }
    Exec { command: Vec<String> }
    PodStatus {
        phase: Phase, conditions: Vec<Condition>,
        container_statuses: Vec<ContainerStatus>, init_container_statuses: Vec<ContainerStatus>
    }
    Condition { r#type: String, status: String, message: String }
    ContainerStatus { restart_count: u64, state: ContainerState, last_state: ContainerState }
    ContainerState { running: Option<Value>, waiting: Option<Cause>, terminated: Option<Cause> }
    Cause { reason: String, message: String, exit_code: i64 }
    Service { metadata: Metadata, spec: ServiceSpec }
    ServiceSpec { r#type: String, health_check_node_port: u16 }
    // Or a config map.
    Secret { metadata: Metadata, data: Texts }
    Event { last_timestamp: Option<String>, reason: String, message: String }
}

/// The pods of a workload. A rollback sends it back, at most with another Secret.
#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Template {
    pub(crate) metadata: TemplateMetadata,
    pub spec: Value,
}

#[derive(Debug, Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct TemplateMetadata {
    pub(crate) labels: Texts,
    pub(crate) annotations: Texts,
}

/// The phase of a pod.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub enum Phase {
    Running,
    Succeeded,
    Failed,
    #[default]
    #[serde(other)]
    Other,
}

/// How far a job has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// Also while it waits for a worker, or for its next attempt.
    Running,
    Succeeded,
    Failed,
}

/// The kinds of objects that can be listed.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    Deployment,
    ReplicaSet,
    Job,
    CronJob,
    Pod,
    Service,
    Secret,
    ConfigMap,
    Event,
}

/// Lists of objects.
#[derive(Debug, Default)]
pub struct Objects {
    pub(crate) deployments: Vec<Workload>,
    pub(crate) replica_sets: Vec<Workload>,
    pub jobs: Vec<Workload>,
    pub(crate) cron_jobs: Vec<Workload>,
    pub(crate) pods: Vec<Pod>,
    pub(crate) services: Vec<Service>,
    pub(crate) secrets: Vec<Secret>,
    pub(crate) config_maps: Vec<Secret>,
    pub(crate) events: Vec<Event>,
}

impl Kind {
    /// Returns the path of its list in the API.
    pub(super) fn path(self) -> String {
        let api = match self {
            Self::Deployment | Self::ReplicaSet => "apis/apps/v1",
            Self::Job | Self::CronJob => "apis/batch/v1",
            _ => "api/v1",
        };
        format!("/{api}/namespaces/default/{self:?}s").to_lowercase()
    }
}

impl Objects {
    /// Reads the API's answers, one for each kind.
    pub(super) fn read(kinds: &[Kind], answers: &str) -> serde_json::Result<Self> {
        let lists = serde_json::Deserializer::from_str(answers).into_iter::<Value>();
        let mut all = Self::default();
        for (kind, list) in kinds.iter().zip(lists) {
            let items = list?["items"].take();
            match kind {
                Kind::Deployment => all.deployments = serde_json::from_value(items)?,
                Kind::ReplicaSet => all.replica_sets = serde_json::from_value(items)?,
                Kind::Job => all.jobs = serde_json::from_value(items)?,
                Kind::CronJob => all.cron_jobs = serde_json::from_value(items)?,
                Kind::Pod => all.pods = serde_json::from_value(items)?,
                Kind::Service => all.services = serde_json::from_value(items)?,
                Kind::Secret => all.secrets = serde_json::from_value(items)?,
                Kind::ConfigMap => all.config_maps = serde_json::from_value(items)?,
                Kind::Event => all.events = serde_json::from_value(items)?,
            }
        }
        Ok(all)
    }

    pub(super) fn deployment(&self, app: &str) -> Option<&Workload> {
        self.deployments.iter().find(|it| it.metadata.app() == app)
    }

    pub(super) fn replica_sets<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a Workload> {
        self.replica_sets.iter().filter(move |it| it.metadata.app() == app)
    }

    /// Returns whether a replica set has its deployment's current version.
    pub(super) fn is_current(&self, set: &Workload) -> bool {
        let Some(deployment) = self.deployment(set.metadata.app()) else { return false };
        // With this strategy, a new template gets its replica set only once the old replica has
        // ended. Until then, the deployment keeps the old revision.
        let (wanted, own) = (&deployment.spec.template, &set.spec.template);
        let is_replaced = deployment.spec.strategy.r#type == "Recreate"
            && (wanted.spec != own.spec || wanted.metadata.annotations != own.metadata.annotations);
        !is_replaced && deployment.metadata.revision() == set.metadata.revision()
    }

    /// Returns whether the deployment stops its replica before it starts the next.
    pub(super) fn stops_first(&self) -> bool {
        self.deployments.first().is_some_and(|it| it.spec.strategy.r#type == "Recreate")
    }

    /// Returns the node of each pod that is ready.
    pub fn nodes_of_ready_pods(&self) -> impl Iterator<Item = &str> {
        let is_ready = |pod: &&Pod| {
            pod.metadata.deletion_timestamp.is_none() && pod.condition("Ready", "True").is_some()
        };
        self.pods.iter().filter(is_ready).map(|pod| pod.spec.node_name.as_str())
    }
}

impl Metadata {
    /// Returns the object's application; empty if it has none.
    pub(crate) fn app(&self) -> &str {
        self.labels.get("app").map_or("", String::as_str)
    }

    fn revision(&self) -> Option<&String> {
        self.annotations.get("deployment.kubernetes.io/revision")
    }
}

impl Template {
    /// Returns the name of the Secret from which its pods get their variables and files.
    pub(super) fn secret(&self) -> Option<&str> {
        self.spec.pointer(SECRET)?.as_str()
    }

    /// Makes its pods use another Secret, if they have one.
    pub(super) fn set_secret(&mut self, name: &str) {
        let Some(secret) = self.spec.pointer_mut(SECRET) else { return };
        let old = std::mem::replace(secret, name.into());

        for volume in self.spec["volumes"].as_array_mut().into_iter().flatten() {
            if volume["secret"]["secretName"] == old {
                volume["secret"]["secretName"] = name.into();
            }
        }
    }
}

impl Workload {
    /// Returns the state of a job.
    pub fn run_state(&self) -> RunState {
        let has_failed = |it: &Condition| it.r#type == "Failed" && it.status == "True";
        if self.status.succeeded > 0 {
            RunState::Succeeded
        } else if self.status.conditions.iter().any(has_failed) {
            RunState::Failed
        } else {
            RunState::Running
        }
    }

    /// Returns whether a job has succeeded, or has failed for good.
    pub(super) fn has_ended(&self) -> bool {
        self.run_state() != RunState::Running
    }

    /// Returns when it was deployed; `None` if ennead did not deploy it.
    pub(super) fn version(&self) -> Option<&String> {
        let of_pods = self.spec.template.metadata.annotations.get(VERSION);
        of_pods.or(self.metadata.annotations.get(VERSION))
    }

    /// Returns where its version comes from; empty if an older ennead deployed it.
    pub(super) fn origin(&self) -> Origin {
        let text = self.spec.template.metadata.annotations.get(ORIGIN);
        let text = text.or(self.metadata.annotations.get(ORIGIN));
        text.and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default()
    }
}

impl Pod {
    /// Returns the seconds until it is killed; `None` unless it is stopping and has time left.
    pub(super) fn seconds_to_finish(&self) -> Option<i64> {
        let end = self.metadata.deletion_timestamp?;
        let left = end.as_second() - ennead_host::clock::now().as_second();
        (left > 0 && self.status.phase == Phase::Running).then_some(left)
    }

    pub(super) fn condition(&self, kind: &str, status: &str) -> Option<&Condition> {
        let mut conditions = self.status.conditions.iter();
        conditions.find(|condition| condition.r#type == kind && condition.status == status)
    }
}
