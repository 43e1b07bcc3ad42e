//! What the drill asks of the platform: where a fault hurts most, and what has reacted to it.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::Command;
use ennead_host::clock::wait_until;
use ennead_model::{Node, NodeName, Role, components};
use ennead_platform::alerts::{Alert, firing};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::try_join_all;
use jiff::Timestamp;

use super::fault::Gray;
use crate::Platform as _;
use crate::frame::healthy;
use crate::steady::{POSTGRES, steady};
use crate::traffic::client::SERVED_MAX;
use crate::waiting::observe_until;

/// How long an alert may take. Some metrics are collected only every two minutes.
const ALERT_MAX: Duration = Duration::from_secs(150);
/// First pause between two questions.
const PAUSE: Duration = Duration::from_secs(1);

/// Returns the node on which a fault hurts most. If the holder of the address in the primary's site
/// can be the primary too, it becomes that.
pub(super) async fn worst_node(session: &Session, fault: Gray) -> Result<NodeName, CommandError> {
    let fleet = &session.spec().fleet;
    let nodes: Vec<&Node> = fleet.nodes.values().collect();
    let waiting = observe_until(session, &nodes, SERVED_MAX, PAUSE, |inventory| {
        steady(fleet, inventory).map_err(|reasons| reasons.join("; "))
    });
    let state = tell_while("looking for the primary", Box::pin(waiting)).await;
    let state = state.or_exit(Exit::DrillFailed)?;

    let cloud = session.observe_cloud().await?.cloud;
    let held: Vec<u64> = session.floating_ips(&cloud).filter_map(|(_, ip)| ip.server).collect();
    let holds = |node: &&Node| {
        cloud.servers.get(node.name.as_str()).is_some_and(|server| held.contains(&server.id))
    };
    let site = fleet.nodes.get(&state.primary).map(|node| &node.site);
    let holder = fleet.nodes.values().filter(holds).min_by_key(|node| Some(&node.site) != site);
    let Some(holder) = holder else { return Ok(state.primary) };

    let is_near = Some(&holder.site) == site;
    if fault != Gray::FrozenHaproxy && is_near && state.synchronous.contains(&holder.name) {
        say_with_time(&format!("moving the primary to {}, which holds the address", holder.name));
        session.switch_over(&state.primary, Some(&holder.name)).await.or_exit(Exit::DrillFailed)?;
        healthy(session).await?;
        return Ok(holder.name.clone());
    }

    let hits_entry = matches!(fault, Gray::PublicCut | Gray::FrozenHaproxy);
    Ok(if hits_entry { holder.name.clone() } else { state.primary })
}

/// Fails if a node runs the database's primary.
pub(super) async fn require_replica(
    session: &Session,
    node: &NodeName,
) -> Result<(), CommandError> {
    let nodes: Vec<&Node> =
        session.spec().fleet.running(POSTGRES).filter(|it| it.name == *node).collect();
    if nodes.is_empty() {
        return Ok(());
    }

    let waiting = observe_until(session, &nodes, SERVED_MAX, PAUSE, |inventory| {
        let role = inventory.observation(node.as_str(), POSTGRES).and_then(|it| it.role.as_ref());
        role.map(Role::leads).ok_or_else(|| format!("{node} does not report its role"))
    });
    let leads = tell_while("looking for the primary", Box::pin(waiting)).await;
    if leads.or_exit(Exit::DrillFailed)? {
        return Err(CommandError::new(Exit::DrillFailed, format!("{node} is still the primary")));
    }
    Ok(())
}

/// Returns when each node's first process has started. The cloud may show a fenced server as off
/// for only a moment, and the lab's servers share one kernel with its uptime.
pub(super) async fn boots(session: &Session) -> Result<BTreeMap<NodeName, String>, CommandError> {
    let nodes = session.pool().names();
    let read =
        |node| session.run_on(node, Command::new("cut").args(["-d", " ", "-f22", "/proc/1/stat"]));
    let started = try_join_all(nodes.iter().map(read)).await?;
    Ok(nodes.iter().cloned().zip(started).collect())
}

/// Waits for a new alert that names a node, and returns its name.
pub(super) async fn alert(
    session: &Session,
    fault: Gray,
    node: &NodeName,
    since: Timestamp,
) -> Option<String> {
    session.spec().fleet.running(components::PROMETHEUS).next()?;
    let names_it = |alert: &Alert| {
        let mut words = alert.summary.split(|it: char| !it.is_alphanumeric() && it != '-');
        alert.node == node.as_str() || words.any(|word| word == node.as_str())
    };

    // These outlast a fault by minutes, and cannot begin again meanwhile.
    let lingers = |alert: &Alert| match fault {
        Gray::FrozenHaproxy => false,
        Gray::StalledDisk => alert.name == "DiskStalled",
        _ => ["NetworkBad", "LoadBalancerCutOff"].contains(&alert.name.as_str()),
    };
    let describe = |alert: Alert| {
        if alert.since >= since {
            return Some(alert.name);
        }
        lingers(&alert).then(|| format!("{} (still firing)", alert.name))
    };

    let look = || async {
        let alerts = firing(session).await.map_err(|error| error.message)?;
        let found = alerts.into_iter().filter(names_it).find_map(describe);
        found.ok_or_else(|| format!("no new alert names {node}"))
    };
    let found = wait_until(ALERT_MAX, PAUSE, look).await;
    found.inspect_err(|late| say_with_time(&late.last_seen)).ok()
}
