//! The health of every node and component.

use ennead_components::{InstanceStatus as _, base, kubernetes};
use ennead_model::{
    ComponentName, Finding, Health, Inventory, Known, NodeFacts, Observation, Role, ServerFacts,
    components,
};
use ennead_planner::plan::objects::volume_name;
use ennead_planner::version::Versions;
use ennead_spec::Spec;
use serde::Serialize;

/// Disk usage in percent from which a node counts as unhealthy, because its services fail.
pub const DISK_FULL: u64 = 99;

/// Shown instead of a server's state if there is no server.
pub const ABSENT: &str = "absent";

/// The output of `--json`.
#[derive(Debug, Serialize)]
pub struct Status {
    pub platform: String,
    pub endpoint: String,
    /// Whether every node answers, every component is known to be healthy, nothing has drifted, no
    /// disk is full, and every application has its replicas.
    pub healthy: bool,
    /// The critical alerts that fire, and are not silenced. They do not count for `healthy`,
    /// because they outlast their cause. Empty until `ennead status` sets it.
    pub critical_alerts: Vec<crate::alerts::Alert>,
    /// Why it is unknown which alerts fire, although the platform has monitoring.
    pub alerts_unknown: Option<String>,
    pub nodes: Vec<NodeStatus>,
    /// The applications that lack replicas, for example `web (1 of 2 ready)`; null if none does.
    pub short_of_replicas: Option<String>,
    /// How the platform's version of ennead differs from this one, and what to do; null if it is
    /// the same.
    pub other_version: Option<String>,
    /// Sentences about the sites that were given up, and the promises that do not hold.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_sites: Vec<String>,
    /// A sentence for each primary outside the home site.
    pub away_from_home: Vec<String>,
    /// A sentence for each volume that exists, but is no longer in the spec.
    pub unused_volumes: Vec<String>,
    /// What anyone with Supabase's public key can use, past row-level security.
    pub open_objects: Vec<ennead_database::superuser::Open>,
    /// A sentence for each database with unlogged tables.
    pub unlogged_tables: Vec<String>,
    /// A sentence for each application whose migration runs, or is missing.
    pub migrations: Vec<String>,
    /// A sentence about a removal of people or a change of all secrets that is unfinished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unfinished_lockout: Option<String>,
    /// Certificates and CAs that expire soon.
    pub certificates: Vec<Finding>,
    /// The project's remaining requests to the cloud's API, as of the last response. `None` until
    /// `ennead status` sets it.
    pub api_requests_left: Option<u64>,
}

impl Status {
    /// Returns whether it is healthy, and no critical alert fires or may fire.
    pub fn is_well(&self) -> bool {
        self.healthy && self.critical_alerts.is_empty() && self.alerts_unknown.is_none()
    }

    /// Returns the first reason why it is not healthy.
    pub fn first_problem(&self) -> Option<String> {
        let short = self.short_of_replicas.as_ref().map(|it| format!("replicas are missing: {it}"));
        self.nodes.iter().find_map(NodeStatus::problem).or(short)
    }
}

/// The state of a node and of its components.
#[derive(Debug, Serialize)]
pub struct NodeStatus {
    pub name: String,
    pub site: String,
    pub tier: String,
    /// The state that the cloud reports; `absent` if there is no server.
    pub server: String,
    pub address: String,
    pub public_ip: Option<String>,
    /// The operation for which it is out of use: `maintenance` or `update`.
    pub maintenance: Option<String>,
    /// Number of packages that can be updated; null if none.
    pub updates: Option<String>,
    /// Why it needs a reboot.
    pub reboot: Option<String>,
    /// Why the node did not answer.
    pub unknown: Option<String>,
    /// Disk usage; null if unknown.
    pub disk_used_percent: Option<u64>,
    pub components: Vec<ComponentStatus>,
}

impl NodeStatus {
    fn problem(&self) -> Option<String> {
        let node = &self.name;
        if let Some(why) = &self.unknown {
            return Some(format!("{node} does not answer: {why}"));
        }
        if self.disk_used_percent.is_some_and(|used| used >= DISK_FULL) {
            return Some(format!("the disk of {node} is full"));
        }

        for ComponentStatus { name, healthy, why, drift, .. } in &self.components {
            if *healthy != Some(true) {
                let why = why.as_deref().unwrap_or_default();
                return Some(format!("{name} on {node} is not healthy: {why}"));
            }
            if let Some(drift) = drift.first() {
                return Some(format!("{name} on {node} has drifted: {drift}"));
            }
        }
        None
    }
}

/// The state of a component on one node.
#[derive(Debug, Serialize)]
pub struct ComponentStatus {
    pub name: String,
    /// Null if unknown.
    pub healthy: Option<bool>,
    pub why: Option<String>,
    pub role: Option<Role>,
    pub drift: Vec<String>,
    /// The component's own status; empty if it has none, or if that is unknown.
    pub facts: serde_json::Map<String, serde_json::Value>,
    /// Problems that do not make it unhealthy, each with what to do.
    pub warnings: Vec<String>,
}

/// Computes the status from the inventory.
pub fn status_of(spec: &Spec, endpoint: &str, inventory: &Inventory) -> Status {
    let mut nodes = Vec::new();
    for node in spec.fleet.nodes.values() {
        let server = inventory.cloud.servers.get(node.name.as_str());
        let answer = inventory.nodes.get(&node.name);
        let facts = answer.and_then(Known::known);
        let components = node.components.iter().map(|name| {
            component_status(
                node.name.as_str(),
                name.as_str(),
                facts.and_then(|facts| facts.components.get(name)),
            )
        });
        let base = facts.and_then(|facts| facts.components.get(components::BASE));
        let base = base.and_then(|it| base::Status::of(it).into_known()).unwrap_or_default();
        let updates = base.updates.filter(|count| *count > 0).map(|count| count.to_string());

        nodes.push(NodeStatus {
            name: node.name.to_string(),
            site: node.site.to_string(),
            tier: node.tier.to_string(),
            server: server.map_or_else(|| ABSENT.to_owned(), |server| server.status.clone()),
            address: node.address.to_string(),
            public_ip: server.and_then(|server| server.public_ip).map(|ip| ip.to_string()),
            maintenance: server.and_then(ServerFacts::maintenance).map(str::to_owned),
            updates: if base.cannot_count { Some("unknown".to_owned()) } else { updates },
            reboot: base.reboot,
            unknown: answer.and_then(Known::why_unknown).map(str::to_owned),
            disk_used_percent: facts.and_then(disk_used_percent),
            components: components.collect(),
        });
    }

    let healthy = nodes.iter().all(|node| node.problem().is_none());
    let short_of_replicas = kubernetes::short_of_replicas(inventory);

    let (platform, endpoint) = (spec.platform.clone(), endpoint.to_owned());
    Status {
        platform,
        endpoint,
        healthy: healthy && short_of_replicas.is_none(),
        critical_alerts: Vec::new(),
        alerts_unknown: None,
        nodes,
        short_of_replicas,
        other_version: other_version(spec, inventory),
        lost_sites: crate::site::warnings(spec, inventory),
        away_from_home: away_from_home(spec, inventory),
        unused_volumes: unused_volumes(spec, inventory),
        open_objects: Vec::new(),
        unlogged_tables: Vec::new(),
        migrations: Vec::new(),
        unfinished_lockout: None,
        certificates: Vec::new(),
        api_requests_left: None,
    }
}

fn other_version(spec: &Spec, inventory: &Inventory) -> Option<String> {
    let mismatch = Versions::of(inventory)?.mismatch()?;
    Some(format!("{} {}. To change it, {}", spec.platform, mismatch.what, mismatch.hint))
}

fn away_from_home(spec: &Spec, inventory: &Inventory) -> Vec<String> {
    let sentence = |component: &ComponentName| {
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

fn unused_volumes(spec: &Spec, inventory: &Inventory) -> Vec<String> {
    let wanted: Vec<String> =
        spec.fleet.all_volumes().map(|(name, _)| volume_name(&spec.platform, name)).collect();

    let mut sentences = Vec::new();
    for (name, volume) in &inventory.cloud.volumes {
        if !wanted.contains(name) {
            sentences.push(format!(
                "the volume {name} ({} GB in {}) is no longer in the spec, and still costs money; \
                 put it or its node back, or delete it and its data with \
                 `ennead up --confirm {name}`",
                volume.size_gb, volume.location
            ));
        }
    }
    sentences
}

fn disk_used_percent(facts: &NodeFacts) -> Option<u64> {
    let used = facts.disk_bytes.checked_sub(facts.disk_free_bytes)?;
    (used * 100).checked_div(facts.disk_bytes)
}

fn component_status(node: &str, name: &str, observation: Option<&Observation>) -> ComponentStatus {
    let absent = Observation::new(Known::unknown("not observed"), Known::unknown("not observed"));
    let mut instance = observation.cloned().unwrap_or(absent);

    let mut warnings = Vec::new();
    match ennead_components::find(name).map(|it| (it.warnings)(node, &instance)) {
        Some(Known::Known(own)) => warnings.extend(own),
        // Also if the node has reported a status that this version cannot read.
        Some(Known::Unknown { why }) => instance.status = Known::Unknown { why },
        None => {}
    }

    let (healthy, why) = match instance.verdict() {
        Known::Unknown { why } => (None, Some(why)),
        Known::Known(Health::Healthy) => (Some(true), None),
        Known::Known(Health::Unhealthy { why }) => (Some(false), Some(why)),
    };
    let facts = instance.status.known().and_then(|it| it.as_object().cloned()).unwrap_or_default();
    let Observation { role, drift, .. } = instance;
    ComponentStatus { name: name.to_owned(), healthy, why, role, drift, facts, warnings }
}

#[cfg(test)]
mod tests {
    use ennead_model::{Catalogue, VolumeFacts};
    use ennead_spec::{parse_spec, preset};

    use super::*;

    #[test]
    fn the_volume_of_a_departed_node_is_named() {
        let disk = "[disks.kept]\nnode = \"seed-1\"\nsize_gb = 10\n";
        let text = [preset("seed").unwrap().text, disk].concat();
        let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();

        let mut inventory = Inventory::empty();
        let facts = VolumeFacts { id: 1, size_gb: 4000, location: "fsn1".to_owned(), server: None };
        for name in ["seed-kept", "seed-old-data"] {
            inventory.cloud.volumes.insert(name.to_owned(), facts.clone());
        }

        let sentences = status_of(&spec, "", &inventory).unused_volumes;
        assert_eq!(sentences.len(), 1, "{sentences:?}");
        assert!(sentences[0].starts_with("the volume seed-old-data (4000 GB in fsn1)"));
        assert!(sentences[0].ends_with("`ennead up --confirm seed-old-data`"));
    }
}
