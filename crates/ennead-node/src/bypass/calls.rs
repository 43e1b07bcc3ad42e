//! Calls between applications, on a worker.
//!
//! Kubernetes keeps a silent worker's pods in their services for 20 s, and never closes a
//! connection to them. So rules ahead of kube-proxy's lead new connections to other replicas, and
//! open ones are closed inside the pods: a caller that waits sends nothing that could be refused.

use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::Command;
use ennead_kubernetes::client::ApiError;
use tokio::sync::watch::{self, Receiver, Sender};

use super::rules::{self, Services};
use super::{CLOSE, State, States, are_healthy, execute, wait_for_change};
use crate::world::World;

/// Where containerd keeps the pods' network namespaces.
const NAMESPACES: &str = "/run/netns";
/// Shorter than the time for which a stopping replica still serves.
const OFTEN: Duration = Duration::from_secs(1);
const SELDOM: Duration = Duration::from_secs(10);
/// The kernel limits the size of a filter.
const FILTERS_MAX: usize = 100;

/// Never returns.
pub(super) async fn steer(world: &dyn World, login: &[Utf8PathBuf; 2], states: Receiver<States>) {
    // Two loops, so that no call hangs while Kubernetes does.
    let (sender, services) = watch::channel(Services::new());
    tokio::join!(follow(world, login, states.clone(), &sender), enforce(world, states, services));
}

/// Reads the services while a worker is not healthy.
async fn follow(
    world: &dyn World,
    login: &[Utf8PathBuf; 2],
    mut changes: Receiver<States>,
    to: &Sender<Services>,
) {
    loop {
        let states = changes.borrow_and_update().clone();
        let read =
            if are_healthy(&states) { Ok(Services::new()) } else { list(world, login).await };
        let is_idle = read.as_ref().is_ok_and(|it| rules::detours(it, &states).is_empty());

        match read {
            Ok(services) => drop(to.send_replace(services)),
            Err(why) => tracing::warn!("Kubernetes does not say where other replicas are: {why}"),
        }
        wait_for_change(&mut changes, if is_idle { SELDOM } else { OFTEN }).await;
    }
}

async fn list(world: &dyn World, login: &[Utf8PathBuf; 2]) -> Result<Services, ApiError> {
    let listed = world.list_services(login).await?;
    Ok(rules::services(&listed.services, &listed.endpoint_slices))
}

async fn enforce(
    world: &dyn World,
    mut changes: Receiver<States>,
    mut services: Receiver<Services>,
) {
    let mut applied = None;
    loop {
        let states = changes.borrow_and_update().clone();
        let detours = rules::detours(&services.borrow_and_update(), &states);
        let wanted = Some((detours.clone(), states.clone()));
        if wanted != applied {
            applied = None;
            let load =
                Command::new("nft").args(["-f", "-"]).stdin(rules::script(&detours, &states));
            if execute(world, load).await.is_some()
                && close(world, &states, &detours).await.is_some()
            {
                applied = wanted;
            }
        }

        tokio::select! {
            Ok(()) = services.changed() => {}
            () = wait_for_change(&mut changes, OFTEN) => {}
        }
    }
}

/// Closes the connections of this node's pods that may never end; `None` if that fails.
async fn close(world: &dyn World, states: &States, detours: &Services) -> Option<()> {
    if states.iter().all(|(_, state)| *state < State::Partitioned) {
        return Some(());
    }

    let tracked = execute(world, Command::new("conntrack").args(["-L", "-p", "tcp"])).await?;
    let filters: Vec<_> =
        tracked.lines().filter_map(|it| rules::hanging(it, states, detours)).collect();
    for chunk in filters.chunks(FILTERS_MAX) {
        let names = world.list(NAMESPACES.into()).inspect_err(|error| tracing::warn!(%error));
        for name in names.ok()? {
            let enter = Command::new("nsenter").arg(format!("--net={NAMESPACES}/{name}"));
            // The pod may have just ended.
            let _ = execute(world, enter.args(CLOSE).arg(chunk.join(" or "))).await;
        }
    }
    Some(())
}
