//! Reads and writes the objects of Kubernetes: over HTTPS on a node of the control plane, and with
//! `kubectl` over SSH from anywhere else. Either way, the API refuses an unknown field.

use ennead_components::kubernetes::kubectl;
use ennead_host::{Command, Host};
use futures::future::try_join_all;
use reqwest::{Method, StatusCode};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::client::{ApiError, Client, REQUEST_MAX};
use crate::objects::{List, NAMESPACE, Objects};

/// How often an object is read and written again if somebody has changed or created it in between.
const ATTEMPTS: u32 = 5;

/// The kinds of objects that ennead uses, named as in their field `kind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    Deployment,
    ReplicaSet,
    StatefulSet,
    DaemonSet,
    Job,
    CronJob,
    Pod,
    PodDisruptionBudget,
    NetworkPolicy,
    Service,
    EndpointSlice,
    Secret,
    ConfigMap,
    Event,
    Node,
}

impl Kind {
    /// Returns its name in paths and for `kubectl`.
    pub fn plural(self) -> String {
        format!("{self:?}s").to_lowercase().replace("ys", "ies")
    }

    /// Returns the path of these objects in one namespace, or in all.
    fn path(self, namespace: Option<&str>) -> String {
        let group = match self {
            Self::Deployment | Self::ReplicaSet | Self::StatefulSet | Self::DaemonSet => {
                "apis/apps"
            }
            Self::Job | Self::CronJob => "apis/batch",
            Self::PodDisruptionBudget => "apis/policy",
            Self::NetworkPolicy => "apis/networking.k8s.io",
            Self::EndpointSlice => "apis/discovery.k8s.io",
            Self::Pod | Self::Service | Self::Secret | Self::ConfigMap | Self::Event => "api",
            Self::Node => return "/api/v1/nodes".to_owned(),
        };
        let namespace = namespace.map_or_else(String::new, |name| format!("/namespaces/{name}"));
        format!("/{group}/v1{namespace}/{}", self.plural())
    }
}

/// Which objects a request is about. The default is all in the applications' namespace.
#[derive(Debug, Clone, Copy, Default)]
pub struct Selector<'a> {
    /// For example `app=shop`.
    pub labels: &'a str,
    /// For example `metadata.name=shop`.
    pub fields: &'a str,
    /// Whether to look in all namespaces.
    pub everywhere: bool,
}

impl<'a> Selector<'a> {
    /// All objects in all namespaces.
    pub const EVERYWHERE: Self = Self { labels: "", fields: "", everywhere: true };

    pub fn labels(labels: &'a str) -> Self {
        Self { labels, ..Self::default() }
    }

    pub fn fields(fields: &'a str) -> Self {
        Self { fields, ..Self::default() }
    }

    fn query(self) -> Vec<(&'static str, &'a str)> {
        vec![("labelSelector", self.labels), ("fieldSelector", self.fields)]
    }

    fn kubectl(self, verb: &str, kinds: &[Kind]) -> Command {
        let kinds: Vec<String> = kinds.iter().map(|kind| kind.plural()).collect();
        let option = |name, value: &str| (!value.is_empty()).then(|| format!("--{name}={value}"));
        kubectl()
            .args([verb, &kinds.join(",")])
            .args(option("selector", self.labels))
            .args(option("field-selector", self.fields))
            .args(self.everywhere.then_some("--all-namespaces"))
    }
}

/// How objects are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Write {
    /// Fails if one exists.
    Create,
    /// Fails unless they exist.
    Replace,
    /// Creates or changes them.
    Apply,
}

/// The administrator's access to the API.
#[derive(Clone)]
pub enum Api<'a> {
    Https(Client),
    /// On this node of the control plane.
    Kubectl(&'a dyn Host),
}

impl<'a> Api<'a> {
    /// Returns the access through a node of the control plane.
    pub fn of(host: &'a dyn Host) -> Result<Self, ApiError> {
        if host.is_local() {
            Client::of_control_plane().map(Self::Https)
        } else {
            Ok(Self::Kubectl(host))
        }
    }

    /// Returns the objects of some kinds.
    pub async fn get(&self, kinds: &[Kind], selector: Selector<'_>) -> Result<Objects, ApiError> {
        Ok(Objects::of(&self.list(kinds, selector).await?))
    }

    /// Like [`Self::get`], as JSON. Each has the field `kind`.
    pub async fn list(
        &self,
        kinds: &[Kind],
        selector: Selector<'_>,
    ) -> Result<Vec<Value>, ApiError> {
        match self {
            Self::Https(client) => {
                let lists: Vec<_> =
                    kinds.iter().map(|kind| list(client, *kind, selector)).collect();
                Ok(try_join_all(lists).await?.concat())
            }
            Self::Kubectl(host) => {
                let text = run(*host, selector.kubectl("get", kinds).arg("--output=json")).await?;
                Ok(serde_json::from_slice::<List>(&text).map_err(ApiError::of)?.items)
            }
        }
    }

    /// Writes an object, or the items of a `List` in their order.
    pub async fn write(&self, how: Write, objects: &Value) -> Result<(), ApiError> {
        match self {
            Self::Https(client) => {
                for object in items(objects) {
                    write(client, how, object).await?;
                }
                Ok(())
            }
            Self::Kubectl(host) => {
                // Through standard input, because they may be secret.
                let write = kubectl().args([&format!("{how:?}").to_lowercase(), "-f", "-"]);
                run(*host, write.stdin(objects.to_string())).await.map(drop)
            }
        }
    }

    /// Changes an object. A patch that is a list is a JSON Patch, any other a merge patch.
    pub async fn patch(&self, kind: Kind, name: &str, patch: &Value) -> Result<(), ApiError> {
        self.patch_in(NAMESPACE, kind, name, patch).await
    }

    pub(super) async fn patch_in(
        &self,
        namespace: &str,
        kind: Kind,
        name: &str,
        patch: &Value,
    ) -> Result<(), ApiError> {
        match self {
            Self::Https(client) => {
                let path = format!("{}/{name}", kind.path(Some(namespace)));
                client.send::<IgnoredAny>(Method::PATCH, &path, &[], Some(patch)).await.map(drop)
            }
            Self::Kubectl(host) => {
                let format = if patch.is_array() { "--type=json" } else { "--type=merge" };
                let command = kubectl().args(["patch", &kind.plural(), name, format]);
                let other = (namespace != NAMESPACE).then(|| format!("--namespace={namespace}"));
                let command = command.args(other).arg("--patch-file=/dev/stdin");
                run(*host, command.stdin(patch.to_string())).await.map(drop)
            }
        }
    }

    /// Deletes the selected objects, if there are any. Does not wait for their pods to end.
    pub async fn delete(&self, kinds: &[Kind], selector: Selector<'_>) -> Result<(), ApiError> {
        // `kubectl` refuses this too, but the API would delete them all.
        if selector.labels.is_empty() && selector.fields.is_empty() {
            return Err(ApiError::new("no objects are selected for deletion"));
        }

        match self {
            Self::Https(client) => {
                // By default, a job would leave its pods behind.
                let query = [selector.query(), vec![("propagationPolicy", "Background")]].concat();
                for kind in kinds {
                    let path = kind.path(Some(NAMESPACE));
                    client.send::<IgnoredAny>(Method::DELETE, &path, &query, None).await?;
                }
                Ok(())
            }
            Self::Kubectl(host) => {
                run(*host, selector.kubectl("delete", kinds).arg("--wait=false")).await.map(drop)
            }
        }
    }

    /// Begins to stop a pod, unless its application's disruption budget forbids that.
    pub(super) async fn evict(&self, pod: &str) -> Result<(), ApiError> {
        let path = format!("{}/{pod}/eviction", Kind::Pod.path(Some(NAMESPACE)));
        let eviction = json!({
            "apiVersion": "policy/v1", "kind": "Eviction",
            "metadata": { "name": pod, "namespace": NAMESPACE },
        });
        match self {
            Self::Https(client) => {
                client.send::<IgnoredAny>(Method::POST, &path, &[], Some(&eviction)).await.map(drop)
            }
            Self::Kubectl(host) => {
                let create = kubectl().args(["create", "--raw", &path, "--filename=-"]);
                run(*host, create.stdin(eviction.to_string())).await.map(drop)
            }
        }
    }
}

/// Returns the items of a `List`, or else the object itself.
pub fn items(objects: &Value) -> &[Value] {
    objects["items"].as_array().map_or(std::slice::from_ref(objects), Vec::as_slice)
}

async fn list(client: &Client, kind: Kind, selector: Selector<'_>) -> Result<Vec<Value>, ApiError> {
    let path = kind.path((!selector.everywhere).then_some(NAMESPACE));
    let List { mut items } =
        client.send::<List>(Method::GET, &path, &selector.query(), None).await?;
    for item in &mut items {
        item["kind"] = json!(kind);
    }
    Ok(items)
}

async fn write(client: &Client, how: Write, object: &Value) -> Result<(), ApiError> {
    let all = Kind::deserialize(&object["kind"]).map_err(ApiError::of)?.path(Some(NAMESPACE));
    let create = || client.send::<IgnoredAny>(Method::POST, &all, &[], Some(object));
    if how == Write::Create {
        return create().await.map(drop);
    }

    // A replacement also removes the fields that an earlier version or a person has added.
    let path = format!("{all}/{}", object["metadata"]["name"].as_str().unwrap_or_default());
    let mut attempt = 1;
    loop {
        let written = match client.send::<Value>(Method::GET, &path, &[], None).await {
            Err(error) if how == Write::Apply && error.status == Some(StatusCode::NOT_FOUND) => {
                create().await
            }
            live => {
                let mut object = object.clone();
                object["metadata"]["resourceVersion"] = live?["metadata"]["resourceVersion"].take();
                client.send(Method::PUT, &path, &[], Some(&object)).await
            }
        };
        match written {
            Err(error) if error.status == Some(StatusCode::CONFLICT) && attempt < ATTEMPTS => {
                attempt += 1;
            }
            written => return written.map(drop),
        }
    }
}

async fn run(host: &dyn Host, command: Command) -> Result<Vec<u8>, ApiError> {
    let output = host.run(&command.deadline(REQUEST_MAX)).await.map_err(ApiError::of)?;
    if output.success() { Ok(output.stdout) } else { Err(ApiError::new(&output.stderr_tail())) }
}
