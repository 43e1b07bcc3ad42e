//! The worker's own labels and pods in Kubernetes. This logs in as the worker's kubelet, which may
//! not change those of other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::kubernetes::pod_volumes::{LABEL_PREFIX, label};
use ennead_components::volumes::Settings;
use ennead_kubernetes::client::Client;
use ennead_kubernetes::objects::prelude::*;
use ennead_kubernetes::objects::{Kind, List, Objects};
use ennead_model::VolumeName;
use reqwest::Method;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

const ANSWER_MAX: Duration = Duration::from_secs(10);
const PODS: &str = "/api/v1/namespaces/default/pods";

/// A pod on this worker that has not ended.
pub(super) struct Pod {
    pub(super) name: String,
    pub(super) volumes: BTreeSet<VolumeName>,
    /// When it will be killed, if it is stopping.
    pub(super) ends: Option<jiff::Timestamp>,
}

/// The Kubernetes API. Errors are sentences.
pub(super) struct Cluster<'a> {
    settings: &'a Settings,
}

impl<'a> Cluster<'a> {
    pub(super) fn of(settings: &'a Settings) -> Self {
        Self { settings }
    }

    /// Returns the volumes for which the worker gets pods.
    pub(super) async fn labelled(&self) -> Result<BTreeSet<VolumeName>, String> {
        let node: Value = self.send(Method::GET, &self.node_path(), None).await?;
        let nodes = Objects::of_kind(Kind::Node, &[node]).nodes;
        Ok(nodes.iter().flat_map(|node| volumes_in(node.metadata.labels.or_empty())).collect())
    }

    /// Makes the worker get the pods of exactly these volumes.
    pub(super) async fn label(&self, wanted: &BTreeSet<VolumeName>) -> Result<(), String> {
        let current = self.labelled().await?;
        let mut labels = BTreeMap::new();
        for name in current.symmetric_difference(wanted) {
            // In a merge patch, `null` removes a label.
            let value = if wanted.contains(name) { json!("") } else { Value::Null };
            labels.insert(label(name), value);
        }

        if !labels.is_empty() {
            let patch = json!({ "metadata": { "labels": labels } });
            self.send::<IgnoredAny>(Method::PATCH, &self.node_path(), Some(&patch)).await?;
        }
        Ok(())
    }

    pub(super) async fn pods(&self) -> Result<Vec<Pod>, String> {
        let node = &self.settings.node;
        let selector = format!("spec.nodeName={node},status.phase!=Succeeded,status.phase!=Failed");
        let list: List =
            self.send(Method::GET, &format!("{PODS}?fieldSelector={selector}"), None).await?;

        let pods = Objects::of_kind(Kind::Pod, &list.items).pods;
        let pods = pods.iter().map(|pod| Pod {
            name: pod.name().to_owned(),
            volumes: volumes_in(pod.spec.or_empty().node_selector.or_empty()),
            ends: pod.ends(),
        });
        Ok(pods.collect())
    }

    /// Begins to stop a pod, with its usual grace period.
    pub(super) async fn stop(&self, pod: &Pod) -> Result<(), String> {
        let path = format!("{PODS}/{}", pod.name);
        self.send::<IgnoredAny>(Method::DELETE, &path, None).await.map(drop)
    }

    fn node_path(&self) -> String {
        format!("/api/v1/nodes/{}", self.settings.node)
    }

    async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        patch: Option<&Value>,
    ) -> Result<T, String> {
        // The files are read each time, because requests are rare and certificates are renewed
        // while the daemon runs.
        let client = Client::of_worker(&self.settings.login, ANSWER_MAX);
        let client = client.map_err(|error| error.to_string())?;
        let answer = client.send(method, path, &[], patch).await;
        answer.map_err(|error| format!("Kubernetes does not answer: {error}"))
    }
}

fn volumes_in(labels: &BTreeMap<String, String>) -> BTreeSet<VolumeName> {
    labels.keys().filter_map(|label| label.strip_prefix(LABEL_PREFIX)?.parse().ok()).collect()
}
