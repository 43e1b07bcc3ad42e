//! Plans the cloud's firewalls, which protect the servers' public interfaces. There is one for each
//! set of servers with the same open ports. Their rules are derived from the same declarations as
//! the rules on the nodes.
//!
//! A server is created with its firewall. On an existing server, the new firewall is applied before
//! the old one is removed. No firewall blocks the cloud's API, so another run can correct a
//! mistake.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::access::openings;
use ennead_components::firewall::PREFIXES_MAX;
use ennead_components::{Context, Options, Peers};
use ennead_model::cloud::CloudRule;
use ennead_model::{CloudAction, Fleet, Node, NodeName, Step, StepAction, StepId, sha256_hex};

use super::PlanInput;
use super::cloud::CloudPart;
use super::objects::{is_ours, platform_labels};
use super::step::{action_id, cloud_step, object_id};

/// Maximum length of a name in characters, the same as for servers. In longer names, a hash
/// replaces the ports.
const NAME_CHARS_MAX: usize = 63;
/// Every IPv4 and IPv6 address.
const WORLD: [&str; 2] = ["0.0.0.0/0", "::/0"];

/// A firewall and the nodes whose servers use it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WantedFirewall {
    pub rules: BTreeSet<CloudRule>,
    pub nodes: BTreeSet<NodeName>,
}

/// Returns the firewalls that a platform needs, by name. The name contains the ports but not the
/// allowed addresses: if the operator's address changes, only the firewall's rules change.
pub fn wanted_firewalls(fleet: &Fleet, options: &Options) -> BTreeMap<String, WantedFirewall> {
    let context = Context::new(fleet, options);
    let mut all: BTreeMap<String, WantedFirewall> = BTreeMap::new();
    for node in fleet.nodes.values() {
        let (name, rules) = of_node(&context, node);
        let wanted = all.entry(name).or_default();
        wanted.rules = rules;
        wanted.nodes.insert(node.name.clone());
    }
    all
}

fn world() -> BTreeSet<String> {
    WORLD.map(str::to_owned).into()
}

fn of_node(context: &Context<'_>, node: &Node) -> (String, BTreeSet<CloudRule>) {
    let prefixes = context.options.firewall.operator_prefixes();
    let operator = || prefixes.iter().map(ToString::to_string).collect();

    let mut rules = BTreeSet::from([CloudRule::inbound("icmp", None, world(), "ICMP")]);
    let mut ports = BTreeSet::new();
    for opening in openings(context, node) {
        let port = &opening.port;
        let (who, from) = match port.peers {
            Peers::World => ("", world()),
            Peers::Operator => ("op-", operator()),
            Peers::Fleet | Peers::Components(_) | Peers::Own => continue,
        };
        ports.insert(format!("{who}{}{}", port.protocol.name(), port.number));
        let purpose = format!("{}: {}", opening.component, port.purpose);
        rules.insert(CloudRule::inbound(port.protocol.name(), Some(port.number), from, &purpose));
    }

    (name(&context.fleet.platform, &ports), rules)
}

fn name(platform: &str, ports: &BTreeSet<String>) -> String {
    let ports: Vec<&str> = ports.iter().map(String::as_str).collect();
    let ports = ports.join("-");
    let name = format!("{platform}-{ports}");
    if name.len() <= NAME_CHARS_MAX {
        return name;
    }

    let digest: String = sha256_hex(&ports).chars().take(16).collect();
    format!("{platform}-ports-{digest}")
}

/// Plans all firewalls. New servers are created with theirs: see [`firewall_of`].
pub(super) fn plan_firewalls(input: &PlanInput<'_>, part: &mut CloudPart) {
    let wanted = wanted_firewalls(input.fleet, input.options);
    for (name, firewall) in &wanted {
        plan_rules(input, name, firewall, part);
        for node in &firewall.nodes {
            plan_applied(input, name, node, part);
        }
    }
    plan_unused(input, &wanted, part);
}

/// Returns the firewall of a node's server.
pub(super) fn firewall_of(input: &PlanInput<'_>, node: &Node) -> String {
    of_node(&input.context(), node).0
}

fn plan_rules(input: &PlanInput<'_>, name: &str, wanted: &WantedFirewall, part: &mut CloudPart) {
    let present = input.inventory.cloud.firewalls.get(name).map(|facts| &facts.rules);
    let set = |rules: &BTreeSet<CloudRule>| CloudAction::SetFirewall {
        name: name.to_owned(),
        rules: rules.clone(),
        labels: platform_labels(&input.fleet.platform),
    };

    // A node rolls back rules that lock the operator out, and the cloud does not. So addresses lose
    // their access here only after all nodes have tried that.
    let widened = present.map_or_else(|| wanted.rules.clone(), |it| widened(&wanted.rules, it));
    let id = object_id("firewall", name);
    if widened != wanted.rules {
        let after = Vec::from_iter((present != Some(&widened)).then(|| id.clone()));
        let (id, why) = (action_id("firewall", name, "narrow"), "it admits too many addresses");
        part.late.push(cloud_step(id, set(&wanted.rules), after, why));
    }

    let why = match present {
        Some(rules) if *rules == widened => return,
        Some(_) => "its rules differ from what the components declare",
        None => "the servers' public interfaces need it",
    };
    part.steps.push(cloud_step(id.clone(), set(&widened), Vec::new(), why));

    // Connections to nodes need these rules.
    let exists = |node: &&NodeName| input.inventory.cloud.servers.contains_key(node.as_str());
    part.last.extend(wanted.nodes.iter().filter(exists).map(|node| (node.clone(), id.clone())));
}

/// Returns the wanted rules, each also with the addresses that may reach its port at present.
fn widened(wanted: &BTreeSet<CloudRule>, present: &BTreeSet<CloudRule>) -> BTreeSet<CloudRule> {
    let widen = |rule: &CloudRule| {
        let mut wider = rule.clone();
        for other in present {
            if (&other.direction, &other.protocol, &other.port)
                == (&rule.direction, &rule.protocol, &rule.port)
            {
                wider.addresses.extend(other.addresses.iter().cloned());
                if rule.addresses.is_disjoint(&world()) && other.addresses.contains(WORLD[0]) {
                    wider.addresses.clone_from(&other.addresses);
                }
            }
        }
        if wider.addresses.len() <= PREFIXES_MAX { wider } else { rule.clone() }
    };
    wanted.iter().map(widen).collect()
}

fn plan_applied(input: &PlanInput<'_>, name: &str, node: &NodeName, part: &mut CloudPart) {
    let cloud = &input.inventory.cloud;
    let Some(server) = cloud.servers.get(node.as_str()) else { return };
    if !is_ours(&server.labels, &input.fleet.platform) || server.status == "deleting" {
        return;
    }

    let is_applied = |name: &str| {
        cloud.firewalls.get(name).is_some_and(|facts| facts.servers.contains(&server.id))
    };

    if !is_applied(name) {
        let action =
            CloudAction::ApplyFirewall { firewall: name.to_owned(), server: node.to_string() };
        let after = part.last.get(node).cloned().into_iter().collect();
        let id = action_id("firewall", name, &format!("apply/{node}"));
        part.steps.push(cloud_step(id.clone(), action, after, "the server does not use it yet"));
        part.last.insert(node.clone(), id);
    }

    for other in cloud.firewalls.keys().filter(|other| *other != name && is_applied(other)) {
        let action =
            CloudAction::LiftFirewall { firewall: other.clone(), server: node.to_string() };
        let after = part.last.get(node).cloned().into_iter().collect();
        let id = action_id("firewall", other, &format!("lift/{node}"));
        let why = format!("the server now uses {name}");
        part.steps.push(cloud_step(id.clone(), action, after, why));
        part.last.insert(node.clone(), id);
    }
}

/// Plans the deletion of unused firewalls. A server that is no longer in the spec keeps its
/// firewall until it is deleted.
fn plan_unused(
    input: &PlanInput<'_>,
    wanted: &BTreeMap<String, WantedFirewall>,
    part: &mut CloudPart,
) {
    let cloud = &input.inventory.cloud;
    for (name, facts) in cloud.firewalls.iter().filter(|(name, _)| !wanted.contains_key(*name)) {
        let is_lift = |step: &&Step| match &step.action {
            StepAction::Cloud { action: CloudAction::LiftFirewall { firewall, .. } } => {
                firewall == name
            }
            _ => false,
        };
        let lifts: Vec<StepId> =
            part.steps.iter().filter(is_lift).map(|it| it.id.clone()).collect();

        if lifts.len() == facts.servers.len() {
            let action = CloudAction::DeleteFirewall { name: name.clone() };
            let id = action_id("firewall", name, "delete");
            part.steps.push(cloud_step(id, action, lifts, "no server uses it"));
        }
    }
}
