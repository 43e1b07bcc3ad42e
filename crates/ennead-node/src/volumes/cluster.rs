//! The worker's own labels and pods in Kubernetes. This logs in as the worker's kubelet, which may
//! not change those of other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::kubernetes::pod_volumes::{LABEL_PREFIX, label};
use ennead_components::leaf::CA_PATH;
use ennead_components::volumes::Settings;
use ennead_host::files;
use ennead_model::VolumeName;
use reqwest::Method;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

use crate::guard::etcd::TlsFiles;
use crate::problem::chain;

const ANSWER_MAX: Duration = Duration::from_secs(10);
const PODS: &str = "/api/v1/namespaces/default/pods";

type Labels = BTreeMap<String, String>;

#[derive(Deserialize)]
struct Object {
    metadata: Metadata,
    #[serde(default)]
    spec: Spec,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    #[serde(default)]
    labels: Labels,
    deletion_timestamp: Option<jiff::Timestamp>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    #[serde(default)]
    node_selector: Labels,
}

#[derive(Deserialize)]
struct List {
    items: Vec<Object>,
}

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
        let node: Object = self.send(Method::GET, &self.node_path(), None).await?;
        Ok(volumes_in(&node.metadata.labels))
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
            self.send::<IgnoredAny>(Method::PATCH, &self.node_path(), Some(patch)).await?;
        }
        Ok(())
    }

    pub(super) async fn pods(&self) -> Result<Vec<Pod>, String> {
        let node = &self.settings.node;
        let selector = format!("spec.nodeName={node},status.phase!=Succeeded,status.phase!=Failed");
        let list: List =
            self.send(Method::GET, &format!("{PODS}?fieldSelector={selector}"), None).await?;

        let pods = list.items.into_iter().map(|Object { metadata, spec }| Pod {
            name: metadata.name,
            volumes: volumes_in(&spec.node_selector),
            ends: metadata.deletion_timestamp,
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
        patch: Option<Value>,
    ) -> Result<T, String> {
        // The files are read each time, because requests are rare and certificates are renewed
        // while the daemon runs.
        let read = |path: &Utf8Path| {
            let content = files::read(path).map_err(|error| chain(&error))?;
            content.ok_or_else(|| format!("{path} is missing"))
        };
        let [cert, key] = &self.settings.login;
        let tls = TlsFiles { ca: read(CA_PATH.into())?, cert: read(cert)?, key: read(key)? };

        let mut request =
            tls.http(ANSWER_MAX)?.request(method, format!("{}{path}", self.settings.api));
        if let Some(patch) = patch {
            request = request
                .header("Content-Type", "application/merge-patch+json")
                .body(patch.to_string());
        }

        let answer = async { request.send().await?.error_for_status()?.json().await };
        answer.await.map_err(|error| format!("Kubernetes does not answer: {}", chain(&error)))
    }
}

fn volumes_in(labels: &Labels) -> BTreeSet<VolumeName> {
    labels.keys().filter_map(|label| label.strip_prefix(LABEL_PREFIX)?.parse().ok()).collect()
}
