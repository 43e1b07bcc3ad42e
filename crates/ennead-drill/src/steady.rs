//! Checks whether the platform is in its steady state, and which node has which role. Pure.

use std::collections::BTreeMap;

use ennead_components::kubernetes::short_of_replicas;
use ennead_components::postgres::{self, Late};
use ennead_components::{InstanceStatus as _, guard};
use ennead_model::{
    ComponentName, Fleet, Health, Inventory, Known, Node, NodeName, Observation, Role, components,
};

pub(crate) const POSTGRES: &ComponentName = components::POSTGRES;
/// The node of the probe should run none of these, because their recovery could delay the probe.
const DATABASE_TIER: [&ComponentName; 4] =
    [components::POSTGRES, components::PGBOUNCER, components::HAPROXY, components::ETCD];
/// The component that watches the primary and fences it.
pub(crate) const GUARD: &ComponentName = components::GUARD;

/// A platform in its steady state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Steady {
    pub primary: NodeName,
    /// Number of replicas that stream from the primary, as the primary reports; 0 if it reports no
    /// number.
    pub replicas: usize,
    /// Synchronous replicas: the primary waits for one of them before it acknowledges a write.
    pub synchronous: Vec<NodeName>,
    /// The leaders by component, as instances report them.
    pub leaders: BTreeMap<String, NodeName>,
}

/// Returns the steady state, or one line for each problem.
pub fn steady(fleet: &Fleet, inventory: &Inventory) -> Result<Steady, Vec<String>> {
    let mut reasons: Vec<String> =
        fleet.nodes.values().flat_map(|node| problems(node, inventory)).collect();

    let primaries = primaries(fleet, inventory);
    let [primary] = primaries.as_slice() else {
        let names: Vec<&str> = primaries.iter().map(NodeName::as_str).collect();
        reasons.push(match names.as_slice() {
            [] => Late::find(fleet, inventory)
                .map_or("no PostgreSQL instance is primary".to_owned(), |late| late.to_string()),
            names => {
                format!("{} PostgreSQL instances are primary: {}", names.len(), names.join(", "))
            }
        });
        return Err(reasons);
    };

    for node in fleet.running(POSTGRES).filter(|node| node.name != *primary) {
        if !is_streaming(inventory, &node.name) {
            reasons.push(format!("{}: PostgreSQL does not stream", node.name));
        }
    }
    reasons.extend(why_guard_would_not_fence(fleet, inventory));
    reasons.extend(short_of_replicas(inventory).map(|apps| format!("short of replicas: {apps}")));
    if !reasons.is_empty() {
        return Err(reasons);
    }

    let Some(status) = database(inventory, primary) else {
        return Err(vec![format!("{primary}: the status of PostgreSQL cannot be read")]);
    };
    Ok(Steady {
        primary: primary.clone(),
        replicas: status.replicas.unwrap_or(0),
        synchronous: status.synchronous.iter().filter_map(|name| name.parse().ok()).collect(),
        leaders: leaders(fleet, inventory),
    })
}

/// Returns the status of a node's PostgreSQL, if it is known.
fn database(inventory: &Inventory, node: &NodeName) -> Option<postgres::Status> {
    postgres::Status::of(inventory.observation(node.as_str(), POSTGRES)?).into_known()
}

/// Returns why the guard would not fence a dead primary, if the platform has guards. Without
/// fencing, the drill would not measure what it claims to.
fn why_guard_would_not_fence(fleet: &Fleet, inventory: &Inventory) -> Option<String> {
    fleet.running(GUARD).next()?;
    let leaders = leaders(fleet, inventory);
    let Some(leader) = leaders.get(GUARD.as_str()) else {
        return Some("the guards have no leader".to_owned());
    };

    let why = held_back(inventory, leader)?;
    Some(format!("the guard would not fence a dead primary: {why}"))
}

/// Returns why the guard on a node would not fence. Only the leading one reports that.
pub(crate) fn held_back(inventory: &Inventory, node: &NodeName) -> Option<String> {
    let guard = inventory.observation(node.as_str(), GUARD)?;
    guard::Status::of(guard).into_known()?.held_back.filter(|why| !why.is_empty())
}

fn leaders(fleet: &Fleet, inventory: &Inventory) -> BTreeMap<String, NodeName> {
    let of_node = |node: &NodeName| {
        let facts = inventory.nodes.get(node).and_then(|facts| facts.known());
        let instances = facts.into_iter().flat_map(|facts| &facts.components);
        let leads = instances.filter(|(_, instance)| instance.role == Some(Role::Leader));
        leads.map(|(component, _)| (component.to_string(), node.clone())).collect::<Vec<_>>()
    };
    fleet.nodes.keys().flat_map(of_node).collect()
}

/// Returns the steady state if it is as good as before, or a line for each thing that is worse.
pub fn as_before(
    before: &Steady,
    fleet: &Fleet,
    inventory: &Inventory,
) -> Result<Steady, Vec<String>> {
    let now = steady(fleet, inventory)?;

    if now.replicas < before.replicas {
        return Err(vec![format!(
            "{} streams to {} replicas instead of {}",
            now.primary, now.replicas, before.replicas
        )]);
    }
    if !before.synchronous.is_empty() && now.synchronous.is_empty() {
        return Err(vec![format!("{} has no synchronous replica yet", now.primary)]);
    }
    Ok(now)
}

/// Returns a line for each component of a node that is not known to be healthy, or one for a node
/// that is silent.
pub(crate) fn problems(node: &Node, inventory: &Inventory) -> Vec<String> {
    let problem = |component: &ComponentName| {
        let instance = inventory.observation(node.name.as_str(), component);
        let (state, why) = match instance.map(Observation::verdict) {
            Some(Known::Known(Health::Healthy)) => return None,
            Some(Known::Known(Health::Unhealthy { why })) => ("is not healthy", why),
            Some(Known::Unknown { why }) => ("is unknown", why),
            None => ("is missing", "`ennead up` installs it".to_owned()),
        };
        Some(format!("{}: {component} {state} ({})", node.name, why.lines().next().unwrap_or("")))
    };

    match inventory.nodes.get(&node.name) {
        Some(Known::Known(_)) => node.components.iter().filter_map(problem).collect(),
        Some(Known::Unknown { why }) => vec![format!("{} is unknown: {why}", node.name)],
        None => vec![format!("{} has no server", node.name)],
    }
}

/// Returns the nodes whose PostgreSQL reports that it is primary.
pub fn primaries(fleet: &Fleet, inventory: &Inventory) -> Vec<NodeName> {
    let is_primary = |node: &&Node| {
        let postgres = inventory.observation(node.name.as_str(), POSTGRES);
        postgres.is_some_and(|postgres| postgres.role == Some(Role::Primary))
    };
    fleet.running(POSTGRES).filter(is_primary).map(|node| node.name.clone()).collect()
}

/// Returns whether a node's PostgreSQL is a healthy replica that streams from the primary.
pub fn is_streaming(inventory: &Inventory, node: &NodeName) -> bool {
    inventory.observation(node.as_str(), POSTGRES).is_some_and(|postgres| {
        postgres.is_healthy()
            && postgres.role == Some(Role::Replica)
            && database(inventory, node).is_some_and(|it| it.streaming == Some(true))
    })
}

/// Returns whether a node has recovered: all its components are healthy, and its PostgreSQL, if it
/// has one, is the primary or a streaming replica.
pub fn has_rejoined(fleet: &Fleet, inventory: &Inventory, name: &NodeName) -> bool {
    let Some(node) = fleet.node(name.as_str()) else { return false };

    let is_healthy = problems(node, inventory).is_empty();
    let runs_postgres = node.components.contains(POSTGRES);
    is_healthy
        && (!runs_postgres
            || is_streaming(inventory, name)
            || primaries(fleet, inventory).contains(name))
}

/// Returns the node for the probe: the first by name that is outside the database's tier and not
/// affected by the fault, preferably in a different site from the first affected node. `None` if
/// there is none.
pub fn probe_node(fleet: &Fleet, touched: &[NodeName]) -> Option<NodeName> {
    let site = touched.first().and_then(|node| fleet.nodes.get(node)).map(|node| &node.site);
    let mut outside: Vec<&Node> = fleet
        .nodes
        .values()
        .filter(|node| !touched.contains(&node.name))
        .filter(|node| !DATABASE_TIER.iter().any(|name| node.components.contains(*name)))
        .collect();

    outside.sort_by_key(|node| (Some(&node.site) == site, &node.name));
    outside.first().map(|node| node.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{fleet, healthy, name};

    #[test]
    fn a_healthy_platform_is_steady() {
        let (fleet, inventory) = (fleet(), healthy("db-1"));
        let steady = steady(&fleet, &inventory).unwrap();
        assert_eq!(
            steady,
            Steady {
                primary: name("db-1"),
                replicas: 2,
                synchronous: vec![name("db-2"), name("db-3")],
                leaders: BTreeMap::new()
            }
        );
        assert!(as_before(&steady, &fleet, &inventory).is_ok());
    }

    #[test]
    fn all_problems_are_reported() {
        let fleet = fleet();
        let mut inventory = healthy("db-1");
        inventory.nodes.insert(name("db-2"), Known::unknown("no answer"));
        inventory.nodes.remove(&name("app-1"));
        let Some(Known::Known(facts)) = inventory.nodes.get_mut("db-3") else { panic!() };
        facts.components.get_mut("haproxy").unwrap().health = Known::unknown("too slow");

        let reasons = steady(&fleet, &inventory).unwrap_err();
        assert_eq!(
            reasons,
            [
                "app-1 has no server",
                "db-2 is unknown: no answer",
                "db-3: haproxy is unknown (too slow)",
                "db-2: PostgreSQL does not stream",
            ]
        );
        assert!(steady(&fleet, &Inventory::empty()).is_err());
    }

    #[test]
    fn an_application_that_lacks_replicas_is_no_steady_state() {
        let (fleet, mut inventory) = (fleet(), healthy("db-1"));
        let Some(Known::Known(facts)) = inventory.nodes.get_mut("db-2") else { panic!() };
        let mut instance = facts.components["haproxy"].clone();
        instance.status =
            Known::Known(serde_json::json!({ "short_of_replicas": ["web (1 of 2 ready)"] }));
        facts.components.insert("kubernetes".parse().unwrap(), instance);

        let reasons = steady(&fleet, &inventory).unwrap_err();
        assert_eq!(reasons, ["short of replicas: web (1 of 2 ready)"]);
    }

    #[test]
    fn a_primary_that_answers_too_late_is_not_called_missing() {
        let unhealthy = Known::Known(Health::Unhealthy { why: "it is stopped".to_owned() });
        let late = "the database on db-1 did not answer in time";
        for (health, expected) in [
            (Known::Known(Health::Healthy), late),
            (Known::unknown("it is busy"), late),
            (unhealthy, "no PostgreSQL instance is primary"),
        ] {
            let mut inventory = healthy("db-1");
            let Some(Known::Known(facts)) = inventory.nodes.get_mut("db-1") else { panic!() };
            let instance = facts.components.get_mut("postgres").unwrap();
            (instance.role, instance.health) = (None, health);

            assert_eq!(steady(&fleet(), &inventory).unwrap_err().last().unwrap(), expected);
        }
    }

    #[test]
    fn two_primaries_are_no_steady_state() {
        let (fleet, mut inventory) = (fleet(), healthy("db-1"));
        let other = healthy("db-2").nodes[&name("db-2")].clone();
        inventory.nodes.insert(name("db-2"), other);

        let reasons = steady(&fleet, &inventory).unwrap_err();
        assert_eq!(reasons, ["2 PostgreSQL instances are primary: db-1, db-2"]);
    }

    #[test]
    fn a_replica_that_does_not_stream_has_not_rejoined() {
        let (fleet, mut inventory) = (fleet(), healthy("db-1"));
        assert!(has_rejoined(&fleet, &inventory, &name("db-2")));

        let Some(Known::Known(facts)) = inventory.nodes.get_mut("db-2") else { panic!() };
        let instance = facts.components.get_mut("postgres").unwrap();
        instance.status = Known::Known(serde_json::json!({ "streaming": false }));

        assert!(!has_rejoined(&fleet, &inventory, &name("db-2")));
        assert_eq!(steady(&fleet, &inventory).unwrap_err(), ["db-2: PostgreSQL does not stream"]);
    }

    #[test]
    fn the_probe_runs_outside_the_database_and_in_another_site() {
        let fleet = fleet();
        // db-1 and app-1 are in one site, the others in another.
        assert_eq!(probe_node(&fleet, &[name("db-1")]), Some(name("app-2")));
        assert_eq!(probe_node(&fleet, &[name("db-2")]), Some(name("app-1")));
        assert_eq!(probe_node(&fleet, &[name("app-2")]), Some(name("app-1")));

        let mut small = fleet.clone();
        small.nodes.retain(|name, _| name.as_str().starts_with("db"));
        assert_eq!(probe_node(&small, &[name("db-1")]), None);
    }
}
