//! Finds clusters that cannot elect a leader again.

use std::time::Duration;

use ennead_components::etcd::DATABASE;
use ennead_components::postgres::Late;
use ennead_host::clock::wait_sparingly;
use ennead_model::{ComponentName, Inventory, Node, NodeName, Role, components};
use ennead_terminal::error::CommandError;

use crate::session::Session;

/// Timeout for Patroni to elect another primary: its lease and a few loops.
const ELECTION_MAX: Duration = Duration::from_mins(1);

const ELECTION_PAUSE: Duration = Duration::from_secs(1);

/// Waits for an election if `leaderless` returns a node. Returns that node if there is no leader
/// afterwards either.
async fn stays_without_leader(
    session: &Session,
    state: &Inventory,
    leaderless: impl Fn(&Session, &Inventory) -> Option<NodeName>,
) -> Option<NodeName> {
    let first = leaderless(session, state)?;
    let elected = wait_sparingly(ELECTION_MAX, ELECTION_PAUSE, || async {
        match session.observe().await {
            Ok(state) => leaderless(session, &state).map_or(Ok(()), |node| Err(node.to_string())),
            Err(error) => Err(error.message),
        }
    });
    elected.await.is_err().then_some(first)
}

/// Returns the role that each answering instance of a component reports.
pub fn roles(state: &Inventory, component: &ComponentName) -> Vec<(NodeName, Role)> {
    let instances = state.nodes.keys().filter_map(|node| {
        Some((node.clone(), state.observation(node.as_str(), component)?.role.clone()?))
    });
    instances.collect()
}

/// Fails if the database cannot recover automatically: the primary's server was deleted, and
/// Patroni promotes none of the remaining replicas, because they may lack the last writes.
pub async fn require_a_primary(session: &Session, state: &Inventory) -> Result<(), CommandError> {
    let Some(first) = stays_without_leader(session, state, orphaned).await else { return Ok(()) };

    if let Some(late) = Late::find(&session.spec().fleet, &session.observe().await?) {
        return Err(CommandError::blocked(late.to_string())
            .hint(Late::HINT)
            .hint("if it is lost for good, see docs/guide/restore.md"));
    }

    let message = "the database has no primary and cannot choose one: too many of its servers are \
                   deleted, and those that are left may lack the last writes";
    Err(CommandError::blocked(message)
        .hint(format!("`ennead database promote {first}` continues with the data on {first}"))
        .hint("or see `ennead backup list` and docs/guide/restore.md"))
}

/// Returns a replica without a primary, if a database node has no server.
fn orphaned(session: &Session, state: &Inventory) -> Option<NodeName> {
    let fleet = &session.spec().fleet;
    let is_gone = |node: &&Node| !state.cloud.servers.contains_key(node.name.as_str());
    fleet.running(components::POSTGRES).find(is_gone)?;

    let roles = roles(state, components::POSTGRES);
    if roles.iter().any(|(_, role)| *role == Role::Primary) {
        return None;
    }
    roles.into_iter().next().map(|(node, _)| node)
}

/// Fails if etcd has permanently lost its majority, because new members could not join.
pub async fn require_a_majority(session: &Session, state: &Inventory) -> Result<(), CommandError> {
    let Some(survivor) = stays_without_leader(session, state, surviving_member).await else {
        return Ok(());
    };

    let message = "etcd has no leader, and most of its members' servers are deleted";
    Err(CommandError::blocked(message).hint(format!(
        "`ennead node recover-etcd {survivor}` continues with the data on {survivor}"
    )))
}

/// Returns a surviving member, if there is no leader and the members that still have a server are
/// not a majority.
fn surviving_member(session: &Session, state: &Inventory) -> Option<NodeName> {
    let members: Vec<_> = session.spec().fleet.running(DATABASE.name).collect();
    let has_server = |name: &NodeName| state.cloud.servers.contains_key(name.as_str());
    let surviving = members.iter().filter(|node| has_server(&node.name)).count();

    let roles = roles(state, DATABASE.name);
    let is_led = roles.iter().any(|(_, role)| matches!(role, Role::Leader | Role::Follower));
    if surviving > members.len() / 2 || is_led {
        return None;
    }
    roles.into_iter().next().map(|(node, _)| node)
}
