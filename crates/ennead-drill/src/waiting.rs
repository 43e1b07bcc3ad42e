//! Waits for nodes to become healthy, without using up the CPU time that they need to recover.
//!
//! Observing all components of all nodes takes seconds of CPU time, so it happens only once at the
//! start and once to confirm the end. In between, one node is asked about what is unhealthy there.
//! On a busy machine, the complete observation can itself make checks time out, so those checks are
//! repeated one at a time.

use std::time::Duration;

use ennead_components::kubernetes;
use ennead_host::clock::{DeadlineError, wait_closely};
use ennead_model::inventory::Scope;
use ennead_model::{ComponentName, Inventory, Known, Node, NodeName, Observation, components};
use tokio::sync::{Mutex, watch};

use crate::platform::Platform;
use crate::steady::{GUARD, POSTGRES, held_back};

/// Components whose healthy instances may still have to agree on their roles.
const WITH_ROLES: [&ComponentName; 3] = [POSTGRES, GUARD, components::VALKEY];

/// Observes nodes until `judge` accepts a complete, fresh observation of them. `judge` must refuse
/// as long as a node does not answer or a component is unhealthy.
///
/// # Errors
/// [`DeadlineError`] with the last reason that `judge` gave.
pub async fn observe_until<T>(
    platform: &dyn Platform,
    nodes: &[&Node],
    deadline: Duration,
    pause: Duration,
    judge: impl Fn(&Inventory) -> Result<T, String>,
) -> Result<T, DeadlineError> {
    let names: Vec<NodeName> = nodes.iter().map(|node| node.name.clone()).collect();
    let last: Mutex<Option<Inventory>> = Mutex::default();
    // On a busy platform, the deadline can come before the first round of questions has ended.
    let reason = watch::Sender::new("the servers have not answered in that time".to_owned());
    let judge = |state: &Inventory| {
        judge(state).inspect_err(|why| {
            tracing::debug!(%why, "the nodes are not ready");
            reason.send_replace(why.clone());
        })
    };

    let test = || async {
        let mut last = last.lock().await;
        if let Some(state) = last.as_mut() {
            follow_up(platform, nodes, state, |state| judge(state).is_ok()).await;
            judge(state)?;
        }

        let observed = platform.observe(&names).await.map_err(|error| error.to_string());
        let state =
            last.insert(observed.inspect_err(|why| drop(reason.send_replace(why.clone())))?);
        if let Ok(accepted) = judge(state) {
            return Ok(accepted);
        }

        if ask_again(platform, nodes, state, false).await {
            ask_the_guard_again(platform, nodes, state).await;
        }
        judge(state)
    };

    let waited = wait_closely(deadline, pause, test).await;
    waited.map_err(|late| DeadlineError { last_seen: reason.borrow().clone(), ..late })
}

/// Asks again about silent nodes and late checks, and with `also_failed` about failed checks. Stops
/// at the first component that is still not healthy. Returns whether all are healthy.
async fn ask_again(
    platform: &dyn Platform,
    nodes: &[&Node],
    state: &mut Inventory,
    also_failed: bool,
) -> bool {
    for node in nodes {
        let was_silent = !state.answers(&node.name);
        if was_silent {
            let facts = platform.observe_node(&node.name, &Scope::ALL).await;
            state.nodes.insert(node.name.clone(), facts);
            if !state.answers(&node.name) {
                return false;
            }
        }

        // These have answered in time, so they can share a question. After a boot, most of them
        // become healthy long before the slowest.
        let name = node.name.as_str();
        let components = || node.components.iter();
        let has_failed = |it: &Observation| it.health.known().is_some() && !it.is_healthy();
        let failed: Vec<_> =
            components().filter(|it| state.observation(name, it).is_some_and(has_failed)).collect();
        if also_failed && !was_silent && !failed.is_empty() {
            update(platform, &node.name, &Scope::only(failed), state).await;
        }

        for component in components() {
            if state.observation(name, component).is_none_or(|it| it.verdict().known().is_none()) {
                update(platform, &node.name, &Scope::only([component]), state).await;
            }
            if !state.observation(name, component).is_some_and(Observation::is_healthy) {
                return false;
            }
        }
    }
    true
}

/// Asks the leading guard again if it would not fence. It needs an answer from etcd every second,
/// which the complete observation can delay like any other check.
async fn ask_the_guard_again(platform: &dyn Platform, nodes: &[&Node], state: &mut Inventory) {
    for node in nodes {
        if held_back(state, &node.name).is_some() {
            update(platform, &node.name, &Scope::only([GUARD]), state).await;
        }
    }
}

/// Asks again about what was unhealthy. Once everything is healthy, also refreshes roles, replicas
/// and drift, until the state `is_enough` to try a complete observation.
async fn follow_up(
    platform: &dyn Platform,
    nodes: &[&Node],
    state: &mut Inventory,
    is_enough: impl Fn(&Inventory) -> bool,
) {
    if !ask_again(platform, nodes, state, true).await {
        return;
    }

    for node in nodes {
        if is_enough(state) {
            return;
        }

        let may_change = |component: &&ComponentName| {
            let instance = state.observation(node.name.as_str(), component);
            WITH_ROLES.contains(component)
                || (*component == kubernetes::NAME
                    && kubernetes::short_of_replicas(state).is_some())
                || instance.is_some_and(|it| !it.drift.is_empty())
        };
        let unsettled: Vec<_> = node.components.iter().filter(may_change).collect();
        if !unsettled.is_empty() {
            update(platform, &node.name, &Scope::only(unsettled), state).await;
        }
    }
}

/// Observes some components of a node, and keeps what is known about the other components.
async fn update(platform: &dyn Platform, node: &NodeName, scope: &Scope, state: &mut Inventory) {
    let mut answer = platform.observe_node(node, scope).await;
    if let (Known::Known(now), Some(Known::Known(before))) = (&mut answer, state.nodes.remove(node))
    {
        let others = before.components.into_iter().filter(|(name, _)| !scope.contains(name));
        now.components.extend(others);
    }
    state.nodes.insert(node.clone(), answer);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steady::steady;
    use crate::testing::{FakePlatform, fleet, name};

    #[tokio::test]
    async fn only_the_component_that_is_waited_for_is_asked() {
        let (platform, fleet) = (FakePlatform::start(Duration::ZERO).await, fleet());
        platform.world.lock().unwrap().starting = Some((name("db-2"), "haproxy", 3));
        let nodes: Vec<&Node> = fleet.nodes.values().collect();
        let judge = |state: &Inventory| steady(&fleet, state).map_err(|wrong| wrong.join(", "));

        observe_until(&platform, &nodes, Duration::from_mins(5), Duration::ZERO, judge)
            .await
            .unwrap();

        let observed = platform.world.lock().unwrap().observed.clone();
        assert_eq!(observed, ["all", "db-2 haproxy", "db-2 haproxy", "db-2 haproxy", "all"]);
    }

    #[tokio::test]
    async fn a_check_that_the_complete_observation_delays_is_repeated_alone() {
        let (platform, fleet) = (FakePlatform::start(Duration::ZERO).await, fleet());
        platform.world.lock().unwrap().slow = Some((name("db-2"), "haproxy"));
        let nodes: Vec<&Node> = fleet.nodes.values().collect();
        let rounds = std::cell::Cell::new(0);
        let judge = |state: &Inventory| {
            assert!(rounds.replace(rounds.get() + 1) < 10, "the wait never ends");
            steady(&fleet, state).map_err(|wrong| wrong.join(", "))
        };

        observe_until(&platform, &nodes, Duration::from_mins(5), Duration::ZERO, judge)
            .await
            .unwrap();

        assert_eq!(platform.world.lock().unwrap().observed, ["all", "db-2 haproxy"]);
    }

    #[tokio::test]
    async fn a_guard_that_the_complete_observation_delays_is_asked_alone() {
        let (platform, fleet) = (FakePlatform::start(Duration::ZERO).await, fleet());
        platform.world.lock().unwrap().slow_guard = Some(name("db-2"));
        let nodes: Vec<&Node> = fleet.nodes.values().collect();
        let rounds = std::cell::Cell::new(0);
        let judge = |state: &Inventory| {
            assert!(rounds.replace(rounds.get() + 1) < 10, "the wait never ends");
            held_back(state, &name("db-2")).map_or(Ok(()), Err)
        };

        observe_until(&platform, &nodes, Duration::from_mins(5), Duration::ZERO, judge)
            .await
            .unwrap();

        assert_eq!(platform.world.lock().unwrap().observed, ["all", "db-2 guard"]);
    }
}
