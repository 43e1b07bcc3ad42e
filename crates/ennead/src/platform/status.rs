//! The health of every node and component.

use std::collections::BTreeMap;

use ennead_components::base::Updates;
use ennead_components::kubernetes;
use ennead_model::{
    Finding, Health, Inventory, Known, NodeFacts, Observation, Role, ServerFacts, components,
};
use ennead_spec::Spec;
use serde::Serialize;

/// Disk usage in percent from which a node counts as unhealthy, because its services fail.
pub(crate) const DISK_FULL: u64 = 99;

/// Shown instead of a server's state if there is no server.
pub(crate) const ABSENT: &str = "absent";

/// The output of `--json`.
#[derive(Debug, Serialize)]
pub(crate) struct Status {
    pub(crate) platform: String,
    pub(crate) endpoint: String,
    /// Whether every node answers, every component is healthy, nothing has drifted, no disk is
    /// full, and every application has its replicas.
    pub(crate) healthy: bool,
    pub(crate) nodes: Vec<NodeStatus>,
    /// The applications that lack replicas, for example `web (1 of 2 ready)`; null if none does.
    pub(crate) short_of_replicas: Option<String>,
    /// A sentence for each primary outside the home site.
    pub(crate) away_from_home: Vec<String>,
    /// What anyone with Supabase's public key can use, past row-level security.
    pub(crate) open_objects: Vec<ennead_database::superuser::Open>,
    /// A sentence for each database with unlogged tables.
    pub(crate) unlogged_tables: Vec<String>,
    /// Certificates and CAs that expire soon.
    pub(crate) certificates: Vec<Finding>,
    /// The project's remaining requests to the cloud's API, as of the last response. `None` until
    /// `ennead status` sets it.
    pub(crate) api_requests_left: Option<u64>,
}

#[derive(Debug, Serialize)]
pub(crate) struct NodeStatus {
    pub(crate) name: String,
    pub(crate) site: String,
    pub(crate) tier: String,
    /// The state that the cloud reports; `absent` if there is no server.
    pub(crate) server: String,
    pub(crate) address: String,
    pub(crate) public_ip: Option<String>,
    /// The operation for which it is out of use: `maintenance` or `update`.
    pub(crate) maintenance: Option<String>,
    /// Number of packages that can be updated; null if none.
    pub(crate) updates: Option<String>,
    /// Why it needs a reboot.
    pub(crate) reboot: Option<String>,
    /// Why the node did not answer.
    pub(crate) unknown: Option<String>,
    /// Disk usage; null if unknown.
    pub(crate) disk_used_percent: Option<u64>,
    pub(crate) components: Vec<ComponentStatus>,
}

#[derive(Debug, Serialize)]
pub(crate) struct ComponentStatus {
    pub(crate) name: String,
    /// Null if unknown.
    pub(crate) healthy: Option<bool>,
    pub(crate) why: Option<String>,
    pub(crate) role: Option<Role>,
    pub(crate) drift: Vec<String>,
    pub(crate) facts: BTreeMap<String, String>,
}

/// Computes the status from the inventory.
pub(crate) fn status_of(spec: &Spec, endpoint: &str, inventory: &Inventory) -> Status {
    let mut nodes = Vec::new();
    for node in spec.fleet.nodes.values() {
        let server = inventory.cloud.servers.get(node.name.as_str());
        let answer = inventory.nodes.get(&node.name);
        let facts = answer.and_then(Known::known);
        let components = node.components.iter().map(|name| {
            component_status(name.as_str(), facts.and_then(|facts| facts.components.get(name)))
        });
        let base = facts.and_then(|facts| facts.components.get(components::BASE));
        let updates = base.map(Updates::of).unwrap_or_default();

        nodes.push(NodeStatus {
            name: node.name.to_string(),
            site: node.site.to_string(),
            tier: node.tier.to_string(),
            server: server.map_or_else(|| ABSENT.to_owned(), |server| server.status.clone()),
            address: node.address.to_string(),
            public_ip: server.and_then(|server| server.public_ip).map(|ip| ip.to_string()),
            maintenance: server.and_then(ServerFacts::maintenance).map(str::to_owned),
            updates: updates.count.filter(|count| count != "0"),
            reboot: updates.reboot,
            unknown: answer.and_then(Known::why_unknown).map(str::to_owned),
            disk_used_percent: facts.and_then(disk_used_percent),
            components: components.collect(),
        });
    }

    let healthy = nodes.iter().all(|node| {
        node.unknown.is_none()
            && node.disk_used_percent.is_none_or(|used| used < DISK_FULL)
            && node.components.iter().all(|one| one.healthy == Some(true) && one.drift.is_empty())
    });
    let short_of_replicas = kubernetes::short_of_replicas(inventory).map(str::to_owned);

    let (platform, endpoint) = (spec.platform.clone(), endpoint.to_owned());
    Status {
        platform,
        endpoint,
        healthy: healthy && short_of_replicas.is_none(),
        nodes,
        short_of_replicas,
        away_from_home: away_from_home(spec, inventory),
        open_objects: Vec::new(),
        unlogged_tables: Vec::new(),
        certificates: Vec::new(),
        api_requests_left: None,
    }
}

fn away_from_home(spec: &Spec, inventory: &Inventory) -> Vec<String> {
    let sentence = |component: &str| {
        let home = &spec.fleet.home_of(component)?.site;
        let role = |node: &str| inventory.observation(node, component)?.role.as_ref();
        let mut away = spec.fleet.running(component).filter(|node| node.site != *home);
        let primary = &away.find(|node| role(node.name.as_str()) == Some(&Role::Primary))?.name;
        Some(format!(
            "the primary of {component} is on {primary}, outside the home site {home}; it returns about a minute after all of its \
             nodes are healthy and in use"
        ))
    };
    [components::POSTGRES, components::VALKEY].into_iter().filter_map(sentence).collect()
}

fn disk_used_percent(facts: &NodeFacts) -> Option<u64> {
    let used = facts.disk_bytes.checked_sub(facts.disk_free_bytes)?;
    (used * 100).checked_div(facts.disk_bytes)
}

fn component_status(name: &str, observation: Option<&Observation>) -> ComponentStatus {
    let (healthy, why) = match observation.map(|observation| &observation.health) {
        None => (None, Some("not observed".to_owned())),
        Some(Known::Unknown { why }) => (None, Some(why.clone())),
        Some(Known::Known(Health::Healthy)) => (Some(true), None),
        Some(Known::Known(Health::Unhealthy { why })) => (Some(false), Some(why.clone())),
    };
    ComponentStatus {
        name: name.to_owned(),
        healthy,
        why,
        role: observation.and_then(|observation| observation.role.clone()),
        drift: observation.map(|observation| observation.drift.clone()).unwrap_or_default(),
        facts: observation.map(|observation| observation.facts.clone()).unwrap_or_default(),
    }
}
