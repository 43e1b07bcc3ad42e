//! Lets a node hand over before its server is deleted.
//!
//! A node that the spec no longer has stays in the fleet while it answers and runs anything, so
//! that it and all others keep reaching each other, and its successors join first. When nothing
//! else is left to do, it hands over its roles and its components are removed. The next plan shuts
//! the empty node out and deletes its server: see `delete_servers.rs`.
//!
//! If its successor needs its name, address or volume, it hands over and is deleted before the
//! successor is created. A successor of the same name and type gets the same server, rebuilt: that
//! needs no stock.

use std::collections::BTreeSet;

use ennead_components::{ALL, Component, base, find, kubernetes, order_for};
use ennead_model::inventory::{LABEL_REBUILDS, with_maintenance};
use ennead_model::{
    Blocked, Catalogue, CloudAction, ComponentName, Fleet, Health, Inventory, Known, Node,
    NodeName, Observation, Plan, ServerFacts, Site, Step, StepAction, components,
};

use super::PlanInput;
use super::objects::{floating_ip_name, is_ours, network_name, volume_name};
use super::price::replacement_cost;
use super::sequence::{Gates, Steps};
use super::update_and_maintenance::current_fleet;
use super::user_data::user_data_for_rebuild;

/// Value of the maintenance label of a node that is being retired.
pub const RETIREMENT: &str = "retirement";
/// Components that cannot start again without their data.
const IRREPLACEABLE: [&ComponentName; 2] = [components::ETCD, components::POSTGRES];
/// Timeout in seconds for deleting a server.
const DELETE_S: u32 = 120;
/// Timeout in seconds for rebuilding a server.
const REBUILD_S: u32 = 900;

/// Returns the platform's servers that are not in the spec.
pub(super) fn dropped<'a>(
    fleet: &'a Fleet,
    inventory: &'a Inventory,
) -> impl Iterator<Item = (&'a String, &'a ServerFacts)> {
    inventory.cloud.servers.iter().filter(|(name, server)| {
        fleet.node(name).is_none()
            && is_ours(&server.labels, &fleet.platform)
            && server.status != "deleting"
    })
}

/// Returns the spec's fleet with the nodes that have yet to hand over, and their sites.
pub fn with_departing(spec: &Fleet, inventory: &Inventory) -> Fleet {
    let mut fleet = spec.clone();
    for (name, server) in dropped(spec, inventory) {
        let Some((node, site)) = departing(spec, inventory, name, server) else { continue };

        for entry in fleet.entries.values_mut() {
            let address = floating_ip_name(&spec.platform, &entry.name, &site.name);
            if inventory.cloud.floating_ips.contains_key(&address) {
                entry.sites.insert(site.name.clone());
            }
        }

        fleet.sites.entry(site.name.clone()).or_insert(site);
        fleet.nodes.insert(node.name.clone(), node);
    }
    fleet
}

/// Describes a server as a node; `None` if it has nothing to hand over, or does not answer.
fn departing(
    spec: &Fleet,
    inventory: &Inventory,
    name: &str,
    server: &ServerFacts,
) -> Option<(Node, Site)> {
    let instances = &inventory.nodes.get(name)?.known()?.components;
    if !instances.keys().any(has_a_role) {
        return None;
    }

    // etcd accepts no new member while one is broken, so leave out broken members of a quorum. Keep
    // all other instances, because their health check may merely have timed out.
    let is_in_the_way = |component: &ComponentName, instance: &Observation| {
        let is_healthy = |node: &NodeName| {
            inventory.observation(node.as_str(), component).is_some_and(Observation::is_healthy)
        };
        find(component).is_some_and(|it| it.has_quorum)
            && matches!(instance.health, Known::Known(Health::Unhealthy { .. }))
            && inventory.nodes.keys().any(is_healthy)
    };
    let working = instances.iter().filter(|(it, instance)| !is_in_the_way(it, instance));

    let site = server.labels.get("site")?.parse().ok()?;
    let network = inventory.cloud.networks.get(&network_name(&spec.platform, &site))?;

    // A server whose type is newer than the catalogue must hand over too. Assume that it has the
    // size of the most similar node.
    let similarity = |node: &&Node| {
        let tier = server.labels.get("tier").map(String::as_str);
        (node.server_type == server.server_type, tier == Some(node.tier.as_str()))
    };
    let (memory_bytes, cores) = match Catalogue::embedded().server_type(&server.server_type) {
        Some(listed) => (listed.memory_bytes(), listed.cores),
        None => spec.nodes.values().max_by_key(similarity).map(|it| (it.memory_bytes, it.cores))?,
    };

    let node = Node {
        name: name.parse().ok()?,
        site: site.clone(),
        tier: server.labels.get("tier")?.parse().ok()?,
        server_type: server.server_type.clone(),
        address: *server.private_ips.get(&network.id)?,
        memory_bytes,
        cores,
        components: working.map(|(component, _)| component.clone()).collect(),
        backups: server.backups,
    };

    let (network_zone, prefix) = network.subnets.first()?.clone();
    let (location, private_prefix) = (server.location.clone(), prefix.parse().ok()?);
    Some((node, Site { name: site, location, network_zone, private_prefix }))
}

/// Returns whether a component serves other nodes. The rest serve only their own node, and
/// disappear with its server.
pub(super) fn has_a_role(component: &ComponentName) -> bool {
    ![
        components::BASE,
        components::FIREWALL,
        components::WIREGUARD,
        components::MESH,
        components::JOURNAL,
        components::ELASTICSEARCH,
        components::METRICS,
    ]
    .contains(&component)
}

/// Returns whether a server runs but does not answer. It may hold any role.
pub(super) fn is_silent(inventory: &Inventory, name: &str, server: &ServerFacts) -> bool {
    server.is_running() && inventory.nodes.get(name).and_then(Known::known).is_none()
}

pub(super) fn refuse_silent(name: &str) -> Blocked {
    let why = "it runs but does not answer, so it cannot hand over";
    let hint = "run the same command again when it answers; if it is lost, switch it off in the \
                Hetzner Console first";
    Blocked::new(format!("server/{name}"), why, hint)
}

/// Returns the node of the spec that needs this server's address or volume, and so cannot be
/// completed while the server exists.
pub(super) fn heir<'a>(input: &PlanInput<'a>, server: &ServerFacts) -> Option<&'a Node> {
    let (fleet, cloud) = (input.fleet, &input.inventory.cloud);
    let has_volume = |node: &Node| {
        let volumes = fleet.volumes.values().filter(|volume| volume.node == node.name);
        let mut volumes = volumes
            .filter_map(|volume| cloud.volumes.get(&volume_name(&fleet.platform, &volume.name)));
        volumes.any(|volume| volume.server == Some(server.id))
    };
    let has_address = |node: &Node| server.private_ips.values().any(|it| *it == node.address);
    fleet.nodes.values().find(|node| has_address(node) || has_volume(node))
}

/// Gives a node a fresh server: plans the deletion or rebuild of the old one. `up` does the rest.
pub fn replace_plan(input: &PlanInput<'_>, node: &NodeName) -> Plan {
    retire_plan(input, ALL, node)
}

/// Plans how a node hands over. If it has an heir, also the deletion or rebuild of its server.
pub(super) fn retire_plan(
    input: &PlanInput<'_>,
    components: &[&'static Component],
    name: &NodeName,
) -> Plan {
    let servers = &input.inventory.cloud.servers;
    let mut fleet = current_fleet(input, components);
    let server = servers.get(name.as_str());
    let heir = server.and_then(|server| heir(input, server));
    if heir.is_some() {
        fleet.nodes.retain(|name, _| servers.contains_key(name.as_str()));
    }

    let mut steps = Steps::new(input, &fleet);
    let Some((node, server)) = fleet.nodes.get(name).zip(server) else { return steps.plan() };
    let others = || fleet.nodes.values().filter(|other| other.name != *name);

    "its server is deleted next".clone_into(&mut steps.why);
    if let Some(heir) = heir {
        others().for_each(|other| steps.require_in_use(other));
        steps.blocked.extend(
            is_silent(input.inventory, name.as_str(), server).then(|| refuse_silent(name.as_str())),
        );

        let cost = if can_rebuild(heir, name, server) {
            "the server stays, with its addresses and its price".to_owned()
        } else {
            replacement_cost(server, &heir.server_type)
        };
        steps.why = why_first(&mut steps, node, &cost);
    }

    if steps.answers(name) {
        steps.take_out(node, RETIREMENT, Gates::default());
        steps.hand_over(node);
        if steps.has(components::KUBELET, node) {
            steps.drain(node);
            steps.release_remaining_volumes(node);
        }
    }

    if heir.is_some() {
        forget_address(&mut steps, input, node);
    }

    for component in components.iter().rev().filter(|it| has_a_role(it.name)) {
        if input.inventory.observation(name.as_str(), component.name).is_some() {
            steps.remove(component, node, &BTreeSet::new());
        }
    }

    if let Some(heir) = heir {
        forget_worker(&mut steps, node);
        if can_rebuild(heir, name, server) {
            let action = rebuild(input, heir, server);
            steps.in_cloud(node, "rebuild-server", action, REBUILD_S);
        } else {
            let action = CloudAction::DeleteServer { name: name.to_string() };
            steps.in_cloud(node, "delete-server", action, DELETE_S);
        }
    }

    // Which step comes first depends on whether the node answers.
    let gates = steps.partners_are_healthy(node, components);
    if let Some(mut first) = steps.first() {
        first.after(gates);
    }

    steps.plan()
}

/// Returns whether the server with this name can be rebuilt for its heir. The location is not
/// compared, because a different one blocks `up` anyway.
fn can_rebuild(heir: &Node, name: &NodeName, server: &ServerFacts) -> bool {
    heir.name == *name && heir.server_type == server.server_type
}

fn rebuild(input: &PlanInput<'_>, node: &Node, server: &ServerFacts) -> CloudAction {
    let mut labels = with_maintenance(&server.labels, None);
    let before: u64 = labels.get(LABEL_REBUILDS).and_then(|it| it.parse().ok()).unwrap_or(0);
    labels.insert(LABEL_REBUILDS.to_owned(), before.saturating_add(1).to_string());

    CloudAction::RebuildServer {
        name: node.name.to_string(),
        image: input.image.to_owned(),
        labels,
        user_data: user_data_for_rebuild(node),
    }
}

/// Returns the nodes whose server a plan deletes or resizes, so that it depends on the cloud having
/// the wanted type in stock.
pub fn needs_stock<'a>(input: &PlanInput<'a>, plan: &Plan) -> Vec<&'a Node> {
    let node = |step: &Step| match &step.action {
        StepAction::Cloud { action: CloudAction::DeleteServer { name } } => {
            heir(input, input.inventory.cloud.servers.get(name)?)
        }
        StepAction::Cloud { action: CloudAction::SetServerType { server, .. } } => {
            let current = &input.inventory.cloud.servers.get(server)?.server_type;
            input.fleet.node(server).filter(|node| node.server_type != *current)
        }
        _ => None,
    };
    plan.steps.iter().filter_map(node).collect()
}

/// Describes what is interrupted because a node is removed before its successor exists. Blocks the
/// plan if the database would be lost, or if applications would stop.
fn why_first(steps: &mut Steps<'_>, node: &Node, price: &str) -> String {
    let fleet = steps.context.fleet;
    let is_only = |component: &&&Component| {
        let peers = |other: &&Node| {
            other.name != node.name
                && (component.name != components::BACKUP
                    || !other.components.contains(components::POSTGRES))
        };
        node.components.contains(component.name)
            && fleet.running(component.name).find(peers).is_none()
    };

    // A store that is broken or gone has nothing left to lose.
    let store = steps.input.inventory.observation(node.name.as_str(), components::KUBERNETES_ETCD);
    let runs_apps = !fleet.apps.is_empty() && store.is_some_and(Observation::is_healthy);

    let mut why = steps
        .with_pause_of_writes(node, format!("it goes before its successor comes, and {price}"));
    for component in ALL.iter().filter(is_only) {
        let name = component.name;
        if IRREPLACEABLE.contains(&name) || name == components::KUBERNETES_ETCD && runs_apps {
            let why = if IRREPLACEABLE.contains(&name) {
                "no other node runs it, so its data would be lost"
            } else {
                "no other node runs it, so applications would stop, and lose their earlier versions and deploy keys"
            };
            let hint = "give the node a new name and a new address in the spec: then its successor joins first";
            steps.blocked.push(Blocked::new(format!("{name} on {}", node.name), why, hint));
        } else if !component.without.is_empty() {
            why = format!("{why}; it has the only {name}, so {}", component.without);
        }
    }
    why
}

/// Removes the node from the other nodes' host names. Otherwise, clients would wait for an address
/// that has no server.
fn forget_address(steps: &mut Steps<'_>, input: &PlanInput<'_>, node: &Node) {
    if !node.components.contains(components::HAPROXY) {
        return;
    }

    let mut fleet = steps.context.fleet.clone();
    fleet.nodes.remove(&node.name);

    for other in fleet.nodes.values() {
        let mut order = order_for(&base::COMPONENT, &steps.context.with_fleet(&fleet), other);
        order.digest = order.digest_with(input.fingerprints).ok();
        order.generation = steps.generation;
        let what = format!("leave-host-names/{}", other.name);
        steps.send(node, &what, order);
    }
}

/// Removes a worker from Kubernetes, where a successor of the same name would otherwise stay
/// drained.
fn forget_worker(steps: &mut Steps<'_>, node: &Node) {
    let Some(host) = steps.drained_from(node).filter(|host| host.name != node.name) else { return };
    let workers =
        steps.context.fleet.running(components::KUBELET).filter(|it| it.name != node.name);
    let workers = workers.map(|it| it.name.clone()).collect();
    steps.run_on(host, node, &kubernetes::Action::Forget(workers));
}
