//! Calls between applications, on a worker.
//!
//! Kubernetes keeps a silent worker's pods in their services for 20 s, and never closes a
//! connection to them. So rules ahead of kube-proxy's lead new connections to other replicas, and
//! open ones are closed inside the pods: a caller that waits sends nothing that could be refused.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::kubernetes::API_PORT;
use ennead_components::leaf::CA_PATH;
use ennead_host::{Command, files};
use serde_json::Value;
use tokio::sync::watch::{self, Receiver, Sender};

use super::rules::{self, Services};
use super::{CLOSE, States, are_well, execute, silent, wait_for_change};
use crate::guard::etcd::TlsFiles;
use crate::problem::chain;

/// Where containerd keeps the pods' network namespaces.
const NAMESPACES: &str = "/run/netns";
const ANSWER_MAX: Duration = Duration::from_secs(6);
/// Shorter than the time for which a stopping replica still serves.
const OFTEN: Duration = Duration::from_secs(1);
const SELDOM: Duration = Duration::from_secs(10);
/// The kernel limits the size of a filter.
const FILTERS_MAX: usize = 100;

/// Never returns.
pub(super) async fn steer(login: &[Utf8PathBuf; 2], states: Receiver<States>) {
    // Two loops, so that no call hangs while Kubernetes does.
    let (sender, services) = watch::channel(Services::new());
    tokio::join!(follow(login, states.clone(), &sender), enforce(states, services));
}

/// Reads the services while a worker is not well.
async fn follow(login: &[Utf8PathBuf; 2], mut changes: Receiver<States>, to: &Sender<Services>) {
    loop {
        let states = changes.borrow_and_update().clone();
        let read = if are_well(&states) { Ok(Services::new()) } else { list(login).await };
        let is_idle = read.as_ref().is_ok_and(|it| rules::detours(it, &states).is_empty());

        match read {
            Ok(services) => drop(to.send_replace(services)),
            Err(why) => tracing::warn!("Kubernetes does not say where other replicas are: {why}"),
        }
        wait_for_change(&mut changes, if is_idle { SELDOM } else { OFTEN }).await;
    }
}

async fn list([cert, key]: &[Utf8PathBuf; 2]) -> Result<Services, String> {
    // The files are read each time, because certificates are renewed.
    let read =
        |path: &Utf8Path| files::read(path).map(Option::unwrap_or_default).map_err(|it| chain(&it));
    let tls = TlsFiles { ca: read(CA_PATH.into())?, cert: read(cert)?, key: read(key)? };
    let http = tls.http(ANSWER_MAX)?;

    let get = |path: &str| {
        // With this version, the API server answers from its memory.
        let request = http.get(format!("https://127.0.0.1:{API_PORT}/{path}?resourceVersion=0"));
        async move { request.send().await?.error_for_status()?.json::<Value>().await }
    };
    let both =
        tokio::try_join!(get("api/v1/services"), get("apis/discovery.k8s.io/v1/endpointslices"));
    let (services, slices) = both.map_err(|error| chain(&error))?;
    Ok(rules::services(&services, &slices))
}

async fn enforce(mut changes: Receiver<States>, mut services: Receiver<Services>) {
    let mut applied = String::new();
    loop {
        let states = changes.borrow_and_update().clone();
        let script = rules::script(&services.borrow_and_update(), &states);
        if script != applied {
            applied.clear();
            let load = Command::new("nft").args(["-f", "-"]).stdin(script.as_str());
            if execute(load).await.is_some() && close(&states).await.is_some() {
                applied = script;
            }
        }

        tokio::select! {
            Ok(()) = services.changed() => {}
            () = wait_for_change(&mut changes, OFTEN) => {}
        }
    }
}

/// Closes the connections of this node's pods to those of silent workers; `None` if that fails.
async fn close(states: &States) -> Option<()> {
    if silent(states).next().is_none() {
        return Some(());
    }

    let tracked = execute(Command::new("conntrack").args(["-L", "-p", "tcp"])).await?;
    let filters: Vec<_> = tracked.lines().filter_map(|it| rules::hanging(it, states)).collect();
    for chunk in filters.chunks(FILTERS_MAX) {
        let names = files::list(NAMESPACES.into()).inspect_err(|error| tracing::warn!(%error));
        for name in names.ok()? {
            let enter = Command::new("nsenter").arg(format!("--net={NAMESPACES}/{name}"));
            // The pod may have just ended.
            let _ = execute(enter.args(CLOSE).arg(chunk.join(" or "))).await;
        }
    }
    Some(())
}
