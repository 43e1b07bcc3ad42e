//! `ennead node heartbeats`: the daemon of a node without a guard. It reaches neither etcd nor the
//! cloud, and writes the same status file for the node's other daemons.

use std::sync::Arc;

use ennead_guard::View;
use ennead_guard::config::HeartbeatConfig;
use ennead_guard::status::{STATUS_PATH, Status};
use ennead_host::clock::pause_for;
use sd_notify::NotifyState;

use super::echo::Port;
use super::heartbeats::Monitor;
use super::load::GuardError;
use super::run::{STATUS_EVERY, listen};
use super::status::Recent;
use crate::disks::read_json;
use crate::notify;
use crate::world::{RealWorld, World};

/// Runs until the process is stopped. `path` is the file with the [`HeartbeatConfig`].
///
/// # Errors
/// [`GuardError`] if it cannot start.
pub async fn send_heartbeats(path: &str) -> Result<(), GuardError> {
    let config = read_json::<HeartbeatConfig>(path)
        .map_err(|problem| GuardError::Malformed { path: path.to_owned(), why: problem.error })?
        .ok_or_else(|| GuardError::Missing { path: path.to_owned() })?;
    let port = listen(config.address).await?;
    send_heartbeats_in(Arc::new(RealWorld), Box::new(port), config).await;
    Ok(())
}

/// Like [`send_heartbeats`], in any world. Never returns.
pub(crate) async fn send_heartbeats_in(
    world: Arc<dyn World>,
    port: Box<dyn Port>,
    config: HeartbeatConfig,
) {
    let monitor = Arc::new(Monitor::new(Arc::clone(&world), config));
    notify(NotifyState::Ready);

    let report = async {
        let mut recent = Recent::default();
        loop {
            notify(NotifyState::Watchdog);
            let (node, faults) = (&monitor.config.node, recent.faults(&monitor));
            let status = Status::new(world.now(), node, View::default(), faults);
            let status = Status { is_without_guard: true, ..status };
            world.write_in_background(STATUS_PATH.into(), status.text());
            pause_for(STATUS_EVERY).await;
        }
    };
    tokio::join!(Arc::clone(&monitor).run(port), report);
}
