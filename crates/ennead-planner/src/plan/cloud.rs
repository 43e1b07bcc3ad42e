//! Plans the cloud objects that nodes need before they can be reached: an SSH key, networks,
//! firewalls, placement groups and servers.
//!
//! Existing objects are never replaced: a server's disk contains data, and a new server of the same
//! type may cost several times as much. If only a replacement could fix a difference, the plan is
//! blocked, with a hint for the operator.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::inventory::LOST;
use ennead_model::{
    Blocked, Catalogue, CloudAction, Node, NodeName, Ref, RefKind, ServerFacts, Site, Step, StepId,
};

use super::PlanInput;
use super::firewalls::{firewall_of, plan_firewalls};
use super::ips_dns_and_volumes::{plan_backups, plan_other_objects};
use super::objects::{is_ours, network_name, platform_labels, server_labels, ssh_key_name};
use super::placement::place_new_servers;
use super::step::{action_id, cloud_step, object_id, server_id};
use super::user_data::user_data;

/// The cloud's part of a plan.
#[derive(Debug, Default)]
pub(super) struct CloudPart {
    /// The steps in order.
    pub(super) steps: Vec<Step>,
    /// What is blocked.
    pub(super) blocked: Vec<Blocked>,
    /// For each node with cloud steps, the last one that its orders wait for.
    pub(super) last: BTreeMap<NodeName, StepId>,
    /// For each node without a server, the step that creates it.
    pub(super) created: BTreeMap<NodeName, StepId>,
    /// For each node, the last step for its floating IPs, volumes and backups. These steps run one
    /// after another, because the cloud locks a server during an action.
    pub(super) holding: BTreeMap<NodeName, StepId>,
    /// Nodes whose server is not attached to its network yet.
    pub(super) attached: BTreeSet<NodeName>,
    /// Steps that run when every node has converged.
    pub(super) late: Vec<Step>,
    /// For each missing floating IP, by `ENTRY/SITE`, the step that creates it.
    pub(super) floating_ips: BTreeMap<String, StepId>,
    /// For each missing volume, by its name in the spec, the step that creates it.
    pub(super) volumes: BTreeMap<String, StepId>,
}

/// Plans all changes to the cloud, except for deleting the servers, floating IPs and volumes that
/// are no longer in the spec.
pub(super) fn plan_cloud(input: &PlanInput<'_>) -> CloudPart {
    let mut part = CloudPart::default();
    for foreign in &input.inventory.cloud.foreign {
        let why = format!("this name is taken in the cloud, by {}", owner(input, foreign));
        let hint = "choose another name in the spec, or use another Hetzner project";
        part.blocked.push(Blocked::new(foreign, why, hint));
    }

    plan_ssh_key(input, &mut part);
    for site in input.fleet.sites.values() {
        plan_network(input, site, &mut part);
    }
    plan_firewalls(input, &mut part);

    let groups = place_new_servers(input.fleet, &input.inventory.cloud);
    let wanted: BTreeSet<&String> = groups.values().collect();
    for name in wanted {
        plan_placement_group(input, name, &mut part);
    }

    for node in input.fleet.nodes.values() {
        plan_server(input, node, groups.get(&node.name), &mut part);
    }

    plan_other_objects(input, &mut part);
    part
}

/// Describes the owner of an object that does not belong to the platform. `object` is `kind/name`.
pub(super) fn owner(input: &PlanInput<'_>, object: &str) -> String {
    let platform = input.inventory.cloud.owners.get(object);
    platform.map_or_else(
        || "something that ennead did not create".to_owned(),
        |it| format!("the platform {it}"),
    )
}

fn plan_ssh_key(input: &PlanInput<'_>, part: &mut CloudPart) {
    let platform = &input.fleet.platform;
    let name = ssh_key_name(platform);
    let id = object_id("ssh-key", &name);
    let mut after = Vec::new();
    match input.inventory.cloud.ssh_keys.get(&name) {
        Some((_, key)) if key.is_empty() => {
            let delete = action_id("ssh-key", &name, "delete");
            let action = CloudAction::DeleteSshKey { name: name.clone() };
            let why = "the operator has a new key";
            part.steps.push(cloud_step(delete.clone(), action, Vec::new(), why));
            after.push(delete);
        }
        None => {}
        _ => return,
    }

    let action = CloudAction::CreateSshKey {
        name: name.clone(),
        public_key: Ref::new(RefKind::OperatorPublicKey, "platform").to_string(),
        labels: platform_labels(platform),
    };
    let why = "new servers accept the operator's key";
    part.steps.push(cloud_step(id, action, after, why));
}

fn plan_network(input: &PlanInput<'_>, site: &Site, part: &mut CloudPart) {
    let platform = &input.fleet.platform;
    let name = network_name(platform, &site.name);
    let wanted = site.private_prefix.to_string();
    let Some(facts) = input.inventory.cloud.networks.get(&name) else {
        let action = CloudAction::CreateNetwork {
            name: name.clone(),
            ip_range: wanted,
            network_zone: site.network_zone.clone(),
            labels: platform_labels(platform),
        };
        let why = format!("site {} has no network", site.name);
        part.steps.push(cloud_step(object_id("network", &name), action, Vec::new(), why));
        return;
    };

    let subnet = (site.network_zone.clone(), wanted.clone());
    if facts.ip_range == wanted && facts.subnets.contains(&subnet) {
        return;
    }

    let zones: Vec<String> =
        facts.subnets.iter().map(|(zone, range)| format!("{range} in {zone}")).collect();
    part.blocked.push(Blocked {
        what: format!("network/{name}"),
        why: format!(
            "it has {} with subnets [{}], but the spec wants {wanted} in {}; every server in it would \
             lose its address",
            facts.ip_range,
            zones.join(", "),
            site.network_zone
        ),
        hint: format!("set the prefix of site {} back, or move its nodes to a new site", site.name),
        destroys: None,
    });
}

fn plan_placement_group(input: &PlanInput<'_>, name: &str, part: &mut CloudPart) {
    if input.inventory.cloud.placement_groups.contains_key(name) {
        return;
    }
    let action = CloudAction::CreatePlacementGroup {
        name: name.to_owned(),
        labels: platform_labels(&input.fleet.platform),
    };
    let why = "servers of one tier run on different machines";
    part.steps.push(cloud_step(object_id("placement-group", name), action, Vec::new(), why));
}

fn plan_server(input: &PlanInput<'_>, node: &Node, group: Option<&String>, part: &mut CloudPart) {
    let Some(site) = input.fleet.site_of(node) else {
        let why = format!("its site {} is not in the spec", node.site);
        part.blocked.push(Blocked::new(node.name.as_str(), why, "run `ennead check`"));
        return;
    };
    match input.inventory.cloud.servers.get(node.name.as_str()) {
        None => plan_new_server(input, node, site, group, part),
        Some(facts) => plan_existing_server(input, node, site, facts, part),
    }
}

fn plan_new_server(
    input: &PlanInput<'_>,
    node: &Node,
    site: &Site,
    group: Option<&String>,
    part: &mut CloudPart,
) {
    let platform = &input.fleet.platform;
    let key = ssh_key_name(platform);
    let mut needs = vec![object_id("ssh-key", &key)];
    needs.extend(group.map(|group| object_id("placement-group", group)));
    let firewall = firewall_of(input, node);
    needs.push(object_id("firewall", &firewall));

    let action = CloudAction::CreateServer {
        name: node.name.to_string(),
        server_type: node.server_type.clone(),
        image: input.image.to_owned(),
        location: site.location.clone(),
        ssh_keys: vec![key],
        placement_group: group.cloned(),
        firewalls: vec![firewall],
        labels: server_labels(input.fleet, node),
        user_data: user_data(node),
    };

    let id = server_id(node.name.as_str(), "create");
    let after = part.planned(needs);
    part.steps.push(cloud_step(id.clone(), action, after, "the server does not exist"));
    part.created.insert(node.name.clone(), id.clone());
    part.last.insert(node.name.clone(), id);

    plan_attach(input, node, site, part);
    plan_power_on(node, "a new server is started when it has its addresses", part);
    plan_backups(input, node, None, part);
}

fn plan_existing_server(
    input: &PlanInput<'_>,
    node: &Node,
    site: &Site,
    facts: &ServerFacts,
    part: &mut CloudPart,
) {
    if let Some(blocked) = refuse_server(&input.fleet.platform, node, site, facts) {
        part.blocked.push(blocked);
        return;
    }

    let network = network_name(&input.fleet.platform, &site.name);
    let network_id = input.inventory.cloud.networks.get(&network).map(|network| network.id);
    match network_id.and_then(|id| facts.private_ips.get(&id)) {
        Some(address) if *address == node.address => {}
        Some(address) => part.blocked.push(Blocked {
            what: format!("server/{}", node.name),
            why: format!(
                "its address in {network} is {address}, but the spec wants {}; the other nodes \
                 know it by the old address",
                node.address
            ),
            hint: format!("set nodes.{}.address back to {address}", node.name),
            destroys: None,
        }),
        None => plan_attach(input, node, site, part),
    }

    // If an interrupted run was still creating the server, it will be off when that is done. The
    // step first waits until the server is either running or off, so it can be planned in any
    // state.
    if facts.status == "migrating" {
        let action = CloudAction::AwaitMigration { server: node.name.to_string() };
        plan_running(node, action, "the server is migrating", part);
    } else if !facts.is_running() {
        plan_power_on(node, &format!("the server is {}", facts.status), part);
    }

    plan_backups(input, node, Some(facts), part);
}

/// Returns why an existing server cannot be the node's, if there is a reason.
fn refuse_server(platform: &str, node: &Node, site: &Site, facts: &ServerFacts) -> Option<Blocked> {
    let what = format!("server/{}", node.name);
    let name = &node.name;

    if !is_ours(&facts.labels, platform) {
        let why = "a server of this name belongs to somebody else: its labels are not this \
                   platform's";
        return Some(Blocked::new(what, why, "rename the node in the spec"));
    }

    if facts.maintenance() == Some(LOST) {
        let why = "its site was given up, and it would start with the former database";
        let hint = format!(
            "copy the spec with `lost_sites` from a colleague; `ennead site rejoin {}` brings the \
             site back",
            node.site
        );
        return Some(Blocked::new(what, why, hint));
    }

    if facts.status == "deleting" {
        let hint = "run the same command again when it is gone";
        return Some(Blocked::new(what, "the cloud is deleting it", hint));
    }

    if facts.location != site.location {
        let why = format!(
            "it is in {}, but the spec wants {}; a server cannot move",
            facts.location, site.location
        );
        let hint = format!(
            "set nodes.{name}.site back, or give the node at the new site another name and drop \
             {name} once the new one is healthy"
        );
        return Some(Blocked::new(what, why, hint));
    }

    let disk_gb = |name| Catalogue::embedded().server_type(name).map(|it| it.disk_gb);
    let (current, wanted) = (&facts.server_type, &node.server_type);
    let (has, gets) = disk_gb(current).zip(disk_gb(wanted)).filter(|(has, gets)| gets < has)?;
    let why = format!("its disk has {has} GB, but {wanted} has {gets}; a disk cannot shrink");
    let hint = format!(
        "set nodes.{name}.server_type back to {current}, or replace the node with one of another name"
    );
    Some(Blocked::new(what, why, hint))
}

fn plan_attach(input: &PlanInput<'_>, node: &Node, site: &Site, part: &mut CloudPart) {
    let network = network_name(&input.fleet.platform, &site.name);
    let action = CloudAction::AttachNetwork {
        server: node.name.to_string(),
        network: network.clone(),
        ip: node.address,
    };

    let mut after: Vec<StepId> = part.last.get(&node.name).cloned().into_iter().collect();
    after.extend(part.planned(vec![object_id("network", &network)]));
    let id = server_id(node.name.as_str(), "attach");
    let why = format!("the server has no address in {network}");

    part.steps.push(cloud_step(id.clone(), action, after, why));
    part.attached.insert(node.name.clone());
    part.last.insert(node.name.clone(), id);
}

fn plan_power_on(node: &Node, why: &str, part: &mut CloudPart) {
    plan_running(node, CloudAction::PowerOn { server: node.name.to_string() }, why, part);
}

/// Plans the step that leaves a server running.
fn plan_running(node: &Node, action: CloudAction, why: &str, part: &mut CloudPart) {
    let after = part.last.get(&node.name).cloned().into_iter().collect();
    let id = server_id(node.name.as_str(), "power-on");
    part.steps.push(cloud_step(id.clone(), action, after, why));
    part.last.insert(node.name.clone(), id);
}

impl CloudPart {
    /// Returns the step that the next one on a node's server has to wait for.
    pub(super) fn last_step(&self, node: &NodeName) -> Option<StepId> {
        self.holding.get(node).or_else(|| self.last.get(node)).cloned()
    }

    /// Filters the IDs down to those that are steps of this plan.
    pub(super) fn planned(&self, ids: Vec<StepId>) -> Vec<StepId> {
        ids.into_iter().filter(|id| self.steps.iter().any(|step| step.id == *id)).collect()
    }
}
