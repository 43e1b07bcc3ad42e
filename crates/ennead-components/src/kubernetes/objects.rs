//! The parts of Kubernetes' objects that the observer reads. Kubernetes leaves out what is 0 or
//! empty. Source: the API reference of `core/v1`, `apps/v1` and `batch/v1`.

use std::collections::BTreeMap;

use ennead_host::Host;
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{NAME, kubectl};
use crate::component::ComponentError;
use crate::status::parse;

/// Runs `kubectl get` for all namespaces.
pub(super) async fn list(host: &dyn Host, what: &[&str]) -> Result<Vec<Object>, ComponentError> {
    #[derive(Deserialize)]
    struct List {
        items: Vec<Object>,
    }

    let get = kubectl().args(["get", "--all-namespaces", "--output=json"]).args(what.to_vec());
    let output = host.run(&get).await?;
    if !output.success() {
        let what = format!("cannot list {}: {}", what[0], output.stderr_tail());
        return Err(ComponentError::Answer { component: NAME, what });
    }
    Ok(parse::<List>(NAME, "the answer of kubectl", &output.stdout)?.items)
}

/// A node, a pod, a deployment, a job, a cron job or an event.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Object {
    pub kind: String,
    pub metadata: Metadata,
    pub spec: Spec,
    pub status: State,
    #[serde(rename = "involvedObject")]
    pub about: Metadata,
    pub last_timestamp: Option<Timestamp>,
}

impl Object {
    /// Returns the application that it belongs to.
    pub(super) fn app(&self) -> Option<&String> {
        self.metadata.labels.get("app").filter(|_| self.metadata.namespace == "default")
    }

    /// Returns whether it is a pod that takes room on a node.
    pub(super) fn is_on(&self, node: &Self) -> bool {
        self.spec.node_name == node.metadata.name
            && !matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
    }

    /// Returns whether a node has the labels that this pod asks for, such as those of its volumes.
    pub(super) fn selects(&self, node: &Self) -> bool {
        self.spec.node_selector.iter().all(|(key, it)| node.metadata.labels.get(key) == Some(it))
    }

    pub(super) fn is_unschedulable(&self) -> bool {
        self.status.conditions.iter().any(|it| it.reason == "Unschedulable")
    }

    pub(super) fn is_failed_job(&self) -> bool {
        self.kind == "Job" && self.status.conditions.iter().any(|it| it.r#type == "Failed")
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub namespace: String,
    pub name: String,
    labels: BTreeMap<String, String>,
    /// When a pod that is stopping will be killed.
    pub deletion_timestamp: Option<Timestamp>,
    pub deletion_grace_period_seconds: u32,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    pub replicas: u32,
    pub node_name: String,
    node_selector: BTreeMap<String, String>,
    pub containers: Vec<ContainerSpec>,
    pub taints: Vec<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ContainerSpec {
    pub resources: Resources,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Resources {
    pub requests: Amounts,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Amounts {
    pub memory: String,
    pub cpu: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct State {
    pub phase: String,
    pub allocatable: Amounts,
    pub reason: String,
    pub container_statuses: Vec<Container>,
    pub ready_replicas: u32,
    pub available_replicas: u32,
    pub succeeded: u32,
    pub start_time: Option<Timestamp>,
    pub last_successful_time: Option<Timestamp>,
    conditions: Vec<Condition>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Container {
    #[serde(rename = "containerID")]
    pub id: String,
    pub ready: bool,
    pub restart_count: u32,
    /// Has one key, such as `terminated`.
    pub last_state: BTreeMap<String, Condition>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Condition {
    r#type: String,
    pub reason: String,
}
