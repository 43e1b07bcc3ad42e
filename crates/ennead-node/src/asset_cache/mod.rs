//! `ennead node scripts`: keeps the scripts of each version of a frontend that runs on this worker,
//! because a page may ask a replica of another version for them.
//!
//! It follows the pods, so it makes no difference who has started a version, or how.

mod copy;
mod store;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddrV4;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::kubernetes::shell;
use ennead_components::scripts::{PATH_ANNOTATION, PORT, SETTINGS_PATH, STORE_PATH, Settings};
use ennead_host::clock::pause_for;
use ennead_kubernetes::client::Client;
use ennead_kubernetes::objects::prelude::*;
use ennead_kubernetes::objects::{Kind, Objects, Pod};
use ennead_model::AppName;
use reqwest::Method;
use serde_json::Value;
use store::Store;
use tokio::net::TcpSocket;

use crate::disks::read_json;
use crate::problem::chain;

/// Where containerd mounts the files of running containers.
const CONTAINERS: &str = "/run/containerd/io.containerd.runtime.v2.task/k8s.io";
/// Each watch begins with all pods, so this is also how often a running version is noted.
const WATCH_S: u64 = 60;
/// How often a replica is asked if copies fail.
const ATTEMPTS_MAX: u8 = 5;

/// A replica on this worker that serves HTTP.
struct Replica {
    app: AppName,
    version: String,
    is_ready: bool,
    address: SocketAddrV4,
    /// The host name that it expects.
    host: String,
    /// The path below which it gets requests, without a `/` at the end.
    base: String,
    /// The root of its container.
    files: Utf8PathBuf,
}

impl Replica {
    fn of(pod: &Pod) -> Option<Self> {
        let container = pod.statuses().first()?;
        let id = container.container_id.or_empty().strip_prefix("containerd://")?;
        let version = pod.label("pod-template-hash")?;
        if !is_word(id) || !is_word(version) {
            return None;
        }

        let (port, host) = shell::target(pod.probe())?;
        Some(Self {
            app: pod.app()?.parse().ok()?,
            version: version.to_owned(),
            is_ready: container.ready,
            address: SocketAddrV4::new(pod.status.or_empty().pod_ip.or_empty().parse().ok()?, port),
            host: host.to_owned(),
            base: pod.annotation(PATH_ANNOTATION).unwrap_or_default().to_owned(),
            files: Utf8Path::new(CONTAINERS).join(id).join("rootfs"),
        })
    }
}

/// Returns whether a text is safe as the name of a file.
fn is_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric())
}

/// Runs until the process is stopped.
pub async fn run() -> io::Result<()> {
    let settings = read_json::<Settings>(SETTINGS_PATH).map_err(|it| io::Error::other(it.error))?;
    let missing = || io::Error::other(format!("{SETTINGS_PATH} is missing: run `ennead up`"));
    let settings = settings.ok_or_else(missing)?;

    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    // Otherwise, the kernel keeps megabytes for each visitor who does not read.
    socket.set_send_buffer_size(32 << 10)?;
    socket.bind((settings.address, PORT).into())?;
    let store = Store::new(STORE_PATH.into());
    tokio::spawn(store.clone().serve(socket.listen(1024)?));

    let mut attempts = BTreeMap::new();
    loop {
        match Box::pin(watch(&settings, &store, &mut attempts)).await {
            // Without Kubernetes, running versions would seem to have ended.
            Ok(()) => store.sweep(store::KEPT_FOR),
            Err(why) => {
                tracing::warn!("Kubernetes does not say which replicas run here: {why}");
                pause_for(Duration::from_secs(2)).await;
            }
        }
        attempts.retain(|files, _| files.exists());
        pause_for(Duration::from_millis(50)).await;
    }
}

/// How many copies were begun, by the root of the container.
type Attempts = BTreeMap<Utf8PathBuf, u8>;

/// Follows this worker's pods for a while. It learns of a ready one when kube-proxy does.
async fn watch(settings: &Settings, store: &Store, attempts: &mut Attempts) -> Result<(), String> {
    let client = Client::of_worker(&settings.login, Duration::from_secs(WATCH_S + 10));
    let client = client.map_err(|it| chain(&it))?;
    let path = format!(
        "/api/v1/namespaces/default/pods?watch=true&resourceVersion=0\
         &timeoutSeconds={WATCH_S}&labelSelector=app&fieldSelector=spec.nodeName%3D{}",
        settings.node
    );
    let mut response = client.open(Method::GET, &path, &[], None).await.map_err(|it| chain(&it))?;

    let mut unread: Vec<u8> = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|it| chain(&it))? {
        unread.extend_from_slice(&chunk);
        while let Some(end) = unread.iter().position(|it| *it == b'\n') {
            let event: Value = serde_json::from_slice(&unread[..end]).map_err(|it| chain(&it))?;
            unread.drain(..=end);
            if event["type"] == "ERROR" {
                return Err(event["object"]["message"].to_string());
            }
            let pods = Objects::of_kind(Kind::Pod, std::slice::from_ref(&event["object"])).pods;
            if let Some(replica) = pods.first().and_then(Replica::of) {
                notice(store, replica, attempts).await;
            }
        }
    }
    Ok(())
}

/// Notes that a version still runs, and begins to copy its scripts unless that is done.
async fn notice(store: &Store, replica: Replica, attempts: &mut Attempts) {
    let version = store.version(&replica.app, &replica.version);
    if let Err(error) = store::mark_seen(&version).await {
        tracing::warn!("cannot write to {version}: {error}");
        return;
    }

    let tried = attempts.entry(replica.files.clone()).or_default();
    if !replica.is_ready || *tried >= ATTEMPTS_MAX || !store.begin(&version) {
        return;
    }
    *tried += 1;

    let store = store.clone();
    tokio::spawn(async move {
        let app = &replica.app;
        match copy::all(&replica, &version).await {
            Ok(0) => {}
            Ok(count) => tracing::info!(%app, count, "keeps the scripts of a version"),
            Err(error) => tracing::warn!(%app, "cannot copy its scripts: {}", chain(&error)),
        }
        store.end(&version);
    });
}
