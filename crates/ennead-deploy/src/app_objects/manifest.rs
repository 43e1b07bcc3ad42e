//! Constructors for what the objects that ennead writes have in common.

use ennead_kubernetes::objects::Texts;
use ennead_model::AppName;
use k8s_openapi::api::batch::v1::{CronJob, Job, JobSpec};
use k8s_openapi::api::core::v1::{
    ConfigMap, HostPathVolumeSource, PodSpec, PodTemplateSpec, Secret, Volume, VolumeMount,
};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use serde::Serialize;

/// Objects that are written together, in their order.
#[derive(Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    api_version: &'static str,
    kind: &'static str,
    pub items: Vec<Item>,
}

/// An object in a [`Manifest`].
#[derive(Clone, Serialize)]
#[serde(untagged)]
pub enum Item {
    Secret(Box<Secret>),
    Budget(Box<PodDisruptionBudget>),
    Policy(Box<NetworkPolicy>),
    Job(Box<Job>),
    CronJob(Box<CronJob>),
}

impl Manifest {
    pub fn of(items: Vec<Item>) -> Self {
        Self { api_version: "v1", kind: "List", items }
    }
}

pub(super) fn texts(pairs: &[(&str, &str)]) -> Texts {
    pairs.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect()
}

pub fn words(words: &[&str]) -> Vec<String> {
    words.iter().copied().map(str::to_owned).collect()
}

/// Returns the labels of an application's objects.
pub fn app_labels(app: &AppName) -> Texts {
    texts(&[("app", app.as_str())])
}

pub fn named(name: &str) -> ObjectMeta {
    ObjectMeta { name: Some(name.to_owned()), ..Default::default() }
}

pub fn labelled(name: &str, labels: Texts) -> ObjectMeta {
    ObjectMeta { labels: Some(labels), ..named(name) }
}

pub(super) fn selector(labels: Texts) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), match_expressions: None }
}

pub fn secret(app: &AppName, name: &str, values: &Texts) -> Item {
    let (metadata, string_data) = (labelled(name, app_labels(app)), Some(values.clone()));
    Item::Secret(Box::new(Secret { metadata, string_data, ..Default::default() }))
}

/// Returns a ConfigMap with one label and one entry.
pub fn config_map(name: &str, label: (&str, &str), entry: (&str, &str)) -> ConfigMap {
    let (metadata, data) = (labelled(name, texts(&[label])), Some(texts(&[entry])));
    ConfigMap { metadata, data, ..Default::default() }
}

/// Returns the spec of a job that starts a pod with these labels, and does not repeat it.
pub fn once(labels: Texts, mut pod: PodSpec) -> JobSpec {
    pod.restart_policy = Some("Never".into());
    let metadata = ObjectMeta { labels: Some(labels), ..Default::default() };
    let template = PodTemplateSpec { metadata: Some(metadata), spec: Some(pod) };
    JobSpec { backoff_limit: Some(0), template, ..Default::default() }
}

pub fn job(metadata: ObjectMeta, spec: JobSpec) -> Item {
    Item::Job(Box::new(Job { metadata, spec: Some(spec), status: None }))
}

/// Returns a volume with a `File` or a `Directory` of the worker.
pub(super) fn host_volume(name: &str, kind: &str, path: &str) -> Volume {
    let source = HostPathVolumeSource { path: path.to_owned(), type_: Some(kind.to_owned()) };
    Volume { name: name.to_owned(), host_path: Some(source), ..Default::default() }
}

pub(super) fn writable(volume: &str, path: &str) -> VolumeMount {
    VolumeMount { name: volume.to_owned(), mount_path: path.to_owned(), ..Default::default() }
}

pub(super) fn read_only(volume: &str, path: &str) -> VolumeMount {
    VolumeMount { read_only: Some(true), ..writable(volume, path) }
}
