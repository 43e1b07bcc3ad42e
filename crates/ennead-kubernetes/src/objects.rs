//! Reads Kubernetes' objects into the types of `k8s-openapi`.
//!
//! Kubernetes leaves out what is 0 or empty, so almost every field is an `Option`. The traits in
//! [`prelude`] keep that out of the code that uses them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use ennead_components::kubernetes::placement::SITE;
use jiff::Timestamp;
use k8s_openapi::Metadata;
use k8s_openapi::api::apps::v1::{DeploymentStatus, DeploymentStrategy, ReplicaSetStatus};
use k8s_openapi::api::batch::v1::{CronJobStatus, JobSpec, JobStatus};
use k8s_openapi::api::core::v1::{
    ConfigMap, ContainerState, ContainerStatus, Event, NodeSpec, NodeStatus, PodCondition, PodSpec,
    PodStatus, Secret, ServiceSpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
pub use k8s_openapi::api::batch::v1::{CronJob, Job};
pub use k8s_openapi::api::core::v1::{Node, Pod, PodTemplateSpec as Template, Service};
pub use k8s_openapi::api::discovery::v1::EndpointSlice;

pub use super::api::Kind;
pub use super::workloads::RunState;

/// The accessors of all kinds.
pub mod prelude {
    pub use super::super::workloads::{JobExt, Replicas, TemplateExt, Workload};
    pub use super::{NodeExt, Object, OrEmpty, PodExt, SecretExt, ServiceExt};
}

/// Labels, annotations, or the content of a Secret.
pub type Texts = BTreeMap<String, String>;

/// Adds an annotation, or replaces its value.
pub fn annotate(metadata: &mut ObjectMeta, key: &str, value: &str) {
    metadata.annotations.get_or_insert_default().insert(key.to_owned(), value.to_owned());
}

/// The namespace of applications.
pub(super) const NAMESPACE: &str = "default";

/// The answer to a request for several objects. The API leaves out their field `kind`.
#[derive(Deserialize)]
pub struct List {
    pub items: Vec<Value>,
}

/// Objects by their kind.
#[derive(Default)]
pub struct Objects {
    pub deployments: Vec<Deployment>,
    pub replica_sets: Vec<ReplicaSet>,
    pub jobs: Vec<Job>,
    pub cron_jobs: Vec<CronJob>,
    pub pods: Vec<Pod>,
    pub services: Vec<Service>,
    pub endpoint_slices: Vec<EndpointSlice>,
    pub secrets: Vec<Secret>,
    pub config_maps: Vec<ConfigMap>,
    pub events: Vec<Event>,
    pub nodes: Vec<Node>,
}

impl Objects {
    /// Sorts objects by their field `kind`, and leaves out the kinds that nobody reads.
    pub fn of(items: &[Value]) -> Self {
        let mut all = Self::default();
        for item in items {
            if let Ok(kind) = Kind::deserialize(&item["kind"]) {
                all.add(kind, item);
            }
        }
        all
    }

    /// Reads objects that need not name their kind.
    pub fn of_kind(kind: Kind, items: &[Value]) -> Self {
        let mut all = Self::default();
        for item in items {
            all.add(kind, item);
        }
        all
    }

    /// Parse these types nowhere else: their code is large, and would be compiled again for each
    /// crate and each source of JSON.
    fn add(&mut self, kind: Kind, item: &Value) {
        match kind {
            Kind::Deployment => self.deployments.push(parse(item)),
            Kind::ReplicaSet => self.replica_sets.push(parse(item)),
            Kind::Job => self.jobs.push(parse(item)),
            Kind::CronJob => self.cron_jobs.push(parse(item)),
            Kind::Pod => self.pods.push(parse(item)),
            Kind::Service => self.services.push(parse(item)),
            Kind::EndpointSlice => self.endpoint_slices.push(parse(item)),
            Kind::Secret => self.secrets.push(parse(item)),
            Kind::ConfigMap => self.config_maps.push(parse(item)),
            Kind::Event => self.events.push(parse(item)),
            Kind::Node => self.nodes.push(parse(item)),
            Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::PodDisruptionBudget
            | Kind::NetworkPolicy => {}
        }
    }

    pub fn secret(&self, name: &str) -> Option<&Secret> {
        self.secrets.iter().find(|it| it.name() == name)
    }

    /// Returns the node of each pod that is ready.
    pub fn nodes_of_ready_pods(&self) -> impl Iterator<Item = &str> {
        self.pods.iter().filter(|pod| pod.serves()).map(Pod::node)
    }
}

/// An object that does not fit its type keeps only its metadata. It may be from somebody's own
/// manifest, and must not keep all others from being read.
fn parse<T: DeserializeOwned + Default + Metadata<Ty = ObjectMeta>>(item: &Value) -> T {
    T::deserialize(item).unwrap_or_else(|error| {
        let mut object = T::default();
        *object.metadata_mut() = ObjectMeta::deserialize(&item["metadata"]).unwrap_or_default();
        let (kind, name) = (T::KIND, object.name());
        tracing::warn!(%error, "only the metadata of the {kind} {name} can be read");
        object
    })
}

/// Reads a number of replicas, pods or restarts.
pub fn count(number: Option<i32>) -> u32 {
    number.map_or(0, i32::unsigned_abs)
}

/// Reads a field that Kubernetes has left out as empty.
pub trait OrEmpty {
    type Field;

    fn or_empty(&self) -> &Self::Field;
}

macro_rules! or_empty {
    ($($field:ty),*) => {$(
        impl OrEmpty for Option<$field> {
            type Field = $field;

            fn or_empty(&self) -> &$field {
                static EMPTY: LazyLock<$field> = LazyLock::new(<$field>::default);
                self.as_ref().unwrap_or(&*EMPTY)
            }
        }
    )*};
}

or_empty!(String, Texts, ObjectMeta, Template, PodSpec, PodStatus, ContainerState);
or_empty!(DeploymentStatus, DeploymentStrategy, ReplicaSetStatus);
or_empty!(JobSpec, JobStatus, CronJobStatus, NodeSpec, NodeStatus, ServiceSpec);

/// An object of any kind.
pub trait Object {
    fn meta(&self) -> &ObjectMeta;

    fn name(&self) -> &str {
        self.meta().name.or_empty()
    }

    fn label(&self, key: &str) -> Option<&str> {
        self.meta().labels.or_empty().get(key).map(String::as_str)
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        self.meta().annotations.or_empty().get(key).map(String::as_str)
    }

    /// Returns the application that it belongs to.
    fn app(&self) -> Option<&str> {
        let is_elsewhere = self.meta().namespace.as_deref().is_some_and(|it| it != NAMESPACE);
        self.label("app").filter(|_| !is_elsewhere)
    }
}

impl<T: Metadata<Ty = ObjectMeta>> Object for T {
    fn meta(&self) -> &ObjectMeta {
        self.metadata()
    }
}

pub trait PodExt {
    /// Empty until it is scheduled.
    fn node(&self) -> &str;
    fn phase(&self) -> &str;
    fn statuses(&self) -> &[ContainerStatus];
    fn condition(&self, kind: &str, status: &str) -> Option<&PodCondition>;
    /// Returns the command that sends it a request; empty if it has no port.
    fn probe(&self) -> &[String];
    /// Returns when it will be killed, if it is stopping.
    fn ends(&self) -> Option<Timestamp>;

    fn is_running(&self) -> bool {
        self.phase() == "Running"
    }

    fn has_ended(&self) -> bool {
        matches!(self.phase(), "Succeeded" | "Failed")
    }

    /// Returns whether it is ready, and not stopping.
    fn serves(&self) -> bool {
        self.ends().is_none() && self.condition("Ready", "True").is_some()
    }

    /// Returns whether it takes room on a node.
    fn is_on(&self, node: &Node) -> bool {
        self.node() == node.name() && !self.has_ended()
    }

    /// Returns the seconds until it is killed; `None` unless it is stopping and has time left.
    fn seconds_to_finish(&self) -> Option<i64> {
        let left = self.ends()?.as_second() - ennead_host::clock::now().as_second();
        (left > 0 && self.is_running()).then_some(left)
    }
}

impl PodExt for Pod {
    fn node(&self) -> &str {
        self.spec.or_empty().node_name.or_empty()
    }

    fn phase(&self) -> &str {
        self.status.or_empty().phase.or_empty()
    }

    fn statuses(&self) -> &[ContainerStatus] {
        self.status.or_empty().container_statuses.as_deref().unwrap_or_default()
    }

    fn condition(&self, kind: &str, status: &str) -> Option<&PodCondition> {
        let mut conditions = self.status.or_empty().conditions.iter().flatten();
        conditions.find(|it| it.type_ == kind && it.status == status)
    }

    fn probe(&self) -> &[String] {
        let container = self.spec.or_empty().containers.first();
        let exec = container.and_then(|it| it.liveness_probe.as_ref()?.exec.as_ref());
        exec.and_then(|it| it.command.as_deref()).unwrap_or_default()
    }

    fn ends(&self) -> Option<Timestamp> {
        self.metadata.deletion_timestamp.as_ref().map(timestamp)
    }
}

pub trait NodeExt {
    fn site(&self) -> &str;
    fn is_ready(&self) -> bool;
    fn accepts_pods(&self) -> bool;
}

impl NodeExt for Node {
    fn site(&self) -> &str {
        self.label(SITE).unwrap_or_default()
    }

    fn is_ready(&self) -> bool {
        let mut conditions = self.status.or_empty().conditions.iter().flatten();
        conditions.any(|it| it.type_ == "Ready" && it.status == "True")
    }

    fn accepts_pods(&self) -> bool {
        self.spec.or_empty().taints.as_ref().is_none_or(Vec::is_empty)
    }
}

pub trait SecretExt {
    /// Returns the value of a key; `None` unless it is text.
    fn text(&self, key: &str) -> Option<&str>;
}

impl SecretExt for Secret {
    fn text(&self, key: &str) -> Option<&str> {
        std::str::from_utf8(&self.data.as_ref()?.get(key)?.0).ok()
    }
}

pub trait ServiceExt {
    fn has_route(&self) -> bool;
    /// Returns the port of the workers to which its route leads.
    fn node_port(&self) -> Option<u16>;
}

impl ServiceExt for Service {
    fn has_route(&self) -> bool {
        self.spec.or_empty().type_.or_empty() == "LoadBalancer"
    }

    fn node_port(&self) -> Option<u16> {
        u16::try_from(self.spec.or_empty().health_check_node_port? - 1).ok()
    }
}

/// Converts a time of `k8s-openapi`, which uses an older version of `jiff`.
pub fn timestamp(time: &Time) -> Timestamp {
    Timestamp::from_nanosecond(time.0.as_nanosecond()).unwrap_or(Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_strange_object_keeps_its_name_and_hides_no_other() {
        let all = Objects::of(&[
            json!({ "kind": "Pod", "metadata": { "name": "odd" }, "spec": { "volumes": 1 } }),
            json!({ "kind": "Certificate" }),
            json!({ "kind": "Pod", "metadata": { "name": "web" }, "spec": { "nodeName": "a1" } }),
        ]);

        let pods: Vec<_> = all.pods.iter().map(|pod| (pod.name(), pod.node())).collect();
        assert_eq!(pods, [("odd", ""), ("web", "a1")]);
    }
}
