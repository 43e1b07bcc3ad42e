//! Plans how one site goes on alone after the others are lost.
//!
//! 1. [`fence_plan`] switches the other servers off, and takes them out of their networks. If one
//!    starts again, all its services wait for the private address. `up` can still undo this.
//! 2. The spec gets `lost_sites`, and [`label_plan`] labels those servers, so that no `up` starts
//!    them. There is no way back from here but `rejoin_site.rs`.
//! 3. [`take_over_plan`] does what visitors need: DNS, both etcd clusters, the database, caches.
//! 4. `up` does the rest, for a fleet and an inventory without those sites: see [`hide_lost`].
//!
//! Each plan has only what is still missing, so the same command finishes an interrupted one.

use std::collections::BTreeSet;

use ennead_components::InstanceStatus as _;
use ennead_components::{
    ComponentAction as _, Options, Subject, backup, cache_proxy, etcd, postgres, valkey,
};
use ennead_model::cloud::NamedAddress;
use ennead_model::inventory::LOST;
use ennead_model::{
    Blocked, CloudAction, CloudInventory, ComponentName, Fleet, Node, NodeName, Observation, Plan,
    ServerFacts, SiteName, components,
};

use super::PlanInput;
use super::objects::{floating_ip_name, network_name, volume_name};
use super::sequence::{SHORT_S, Steps};

/// Timeout in seconds for switching a server off, and for detaching it. It is short, because the
/// platform is down meanwhile, and a lost location never answers.
const FENCE_S: u32 = 30;

/// A site can go on alone only if it has each of these that the platform has.
const ESSENTIAL: [&ComponentName; 9] = [
    components::ETCD,
    components::POSTGRES,
    components::PGBOUNCER,
    components::HAPROXY,
    components::VALKEY,
    components::REGISTRY,
    components::KUBERNETES,
    components::KUBERNETES_ETCD,
    components::KUBELET,
];

/// The replica that becomes the primary.
#[derive(Debug, Clone, Copy)]
pub struct Successor<'a> {
    pub node: &'a NodeName,
    /// Whether WAL with later commits was fetched from the backups.
    pub has_fetched: bool,
}

/// Returns what a site lacks to go on alone.
pub fn lacks(fleet: &Fleet, options: &Options, site: &SiteName) -> Vec<String> {
    let alone = fleet.without(&fleet.sites_except(site));
    let has = |fleet: &Fleet, component| fleet.running(component).next().is_some();

    let missing = ESSENTIAL.into_iter().filter(|it| has(fleet, it) && !has(&alone, it));
    let mut missing: Vec<String> = missing.map(ToString::to_string).collect();
    if has(fleet, components::BACKUP) && backup::repositories(&alone, &options.backup).is_empty() {
        missing.push("backups".to_owned());
    }
    for entry in alone.entries.values().filter(|entry| entry.sites.is_empty()) {
        missing.push(format!("an address of the entry {}", entry.name));
    }
    missing
}

/// Returns what shows that another site still serves.
pub fn still_serves(input: &PlanInput<'_>, site: &SiteName) -> Option<Blocked> {
    let steps = Steps::new(input, input.fleet);
    let is_given_up =
        |node: &Node| server(input, node).and_then(ServerFacts::maintenance) == Some(LOST);

    // A replica looks healthy for some seconds after its primary has lost power.
    let mut others = input.fleet.nodes.values().filter(|node| node.site != *site);
    if others.all(|node| server(input, node).is_none_or(|it| it.status == "off")) {
        return None;
    }

    for component in [components::POSTGRES, components::ETCD] {
        let mut own = input.fleet.running(component).filter(|node| node.site == *site);
        let has_leader = own.any(|node| steps.leads(component, node));

        for node in input.fleet.running(component).filter(|node| !is_given_up(node)) {
            // A healthy member has a leader, and a healthy replica receives WAL.
            if is_healthy(&steps, component, node) && (node.site != *site || !has_leader) {
                let why = format!("it works, so a site other than {site} still serves");
                let hint = "see `ennead status`; to give that site up anyway, switch its servers \
                            off in the Hetzner Console first";
                return Some(Blocked::new(format!("{component} on {}", node.name), why, hint));
            }
        }
    }
    None
}

fn server<'a>(input: &PlanInput<'a>, node: &Node) -> Option<&'a ServerFacts> {
    input.inventory.cloud.servers.get(node.name.as_str())
}

pub(super) fn is_healthy(steps: &Steps<'_>, component: &ComponentName, node: &Node) -> bool {
    let instance = steps.input.inventory.observation(node.name.as_str(), component);
    instance.is_some_and(Observation::is_healthy)
}

/// Switches off the servers of all other sites, and detaches them from their networks.
pub fn fence_plan(input: &PlanInput<'_>, site: &SiteName) -> Plan {
    let mut steps = Steps::new(input, input.fleet);
    "it must not return with the former database".clone_into(&mut steps.why);

    for node in input.fleet.nodes.values().filter(|node| node.site != *site) {
        steps.branch();
        fence(&mut steps, node);
    }
    steps.plan()
}

pub(super) fn fence(steps: &mut Steps<'_>, node: &Node) {
    let Some(facts) = server(steps.input, node) else { return };
    let server = node.name.to_string();
    let network = network_name(&steps.input.fleet.platform, &node.site);
    let id = steps.input.inventory.cloud.networks.get(&network).map(|it| it.id);
    let is_attached = id.is_some_and(|id| facts.private_ips.contains_key(&id));

    if facts.status != "off" || is_attached {
        // Even one that is off: it may start before it is detached.
        let action = CloudAction::PowerOff { server: server.clone() };
        steps.in_cloud(node, "switch-off/first", action, FENCE_S);
    }
    if is_attached {
        let action = CloudAction::DetachNetwork { server, network };
        steps.in_cloud(node, "detach-network", action, FENCE_S);
    }
}

/// Labels the servers of all other sites as lost.
pub fn label_plan(input: &PlanInput<'_>, site: &SiteName) -> Plan {
    let mut steps = Steps::new(input, input.fleet);
    "only `ennead site rejoin` may start it".clone_into(&mut steps.why);

    for node in input.fleet.nodes.values().filter(|node| node.site != *site) {
        if server(input, node).is_some_and(|it| it.maintenance() != Some(LOST)) {
            steps.branch();
            steps.label(node, "label-as-lost", Some(LOST));
        }
    }
    steps.plan()
}

/// Makes a site serve alone. `successor` is `None` if it has the primary, or there is no database.
pub fn take_over_plan(
    input: &PlanInput<'_>,
    site: &SiteName,
    successor: Option<Successor<'_>>,
) -> Plan {
    let alone = input.fleet.without(&input.fleet.sites_except(site));
    let mut steps = Steps::new(input, &alone);
    // For a preview, because the site's members still have a majority then.
    let is_forced = still_serves(input, site).is_some();
    steps.why = format!("{site} goes on alone");

    continue_etcd(&mut steps, components::ETCD, is_forced);
    promote(&mut steps, successor);

    steps.branch();
    point_dns(&mut steps, site);

    steps.branch();
    continue_etcd(&mut steps, components::KUBERNETES_ETCD, is_forced);

    // With settings for fewer nodes, an instance starts as the primary and needs fewer replicas.
    steps.branch();
    for component in [&valkey::COMPONENT, &cache_proxy::COMPONENT] {
        for node in alone.running(component.name).filter(|it| input.inventory.answers(&it.name)) {
            steps.converge(node, &format!("reconfigure-{}", component.name), component);
        }
    }
    steps.plan()
}

/// Returns the nodes of the site that run a component and answer. Blocks the plan if another one
/// may be running, because it could lead too.
fn members<'a>(steps: &mut Steps<'a>, component: &'static ComponentName) -> Vec<&'a Node> {
    let (answering, silent): (Vec<&Node>, Vec<&Node>) =
        steps.context.fleet.running(component).partition(|node| steps.answers(&node.name));

    for node in silent {
        let server = server(steps.input, node);
        if answering.is_empty() && server.is_none() {
            let hint = "`ennead up` builds a new platform; to bring one back from its backups, see \
                        docs/guide/restore.md#all-servers-are-gone";
            steps.blocked.push(Blocked::new(node.name.as_str(), "it has no server", hint));
        } else if answering.is_empty() || server.is_some_and(ServerFacts::is_running) {
            let hint = "see `ennead status`; repair it, or switch its server off if the site has \
                        another";
            let what = format!("{component} on {}", node.name);
            steps.blocked.push(Blocked::new(what, "it does not answer", hint));
        }
    }
    answering
}

fn continue_etcd(steps: &mut Steps<'_>, component: &'static ComponentName, is_forced: bool) {
    let members = members(steps, component);
    let leads = |node: &&Node| steps.leads(component, node) && is_healthy(steps, component, node);
    if members.is_empty() || (members.iter().any(leads) && !is_forced) {
        return;
    }

    let has_data = |node: &&&Node| {
        let instance = steps.input.inventory.observation(node.name.as_str(), component);
        instance.is_some_and(|it| it.role.is_some())
    };
    let Some(first) = members.iter().find(has_data) else {
        let why = "no member answers in this site";
        return steps.blocked.push(Blocked::new(component.as_str(), why, "see `ennead status`"));
    };

    let mut send = |node: &Node, what: String, action: etcd::Action| {
        let order = steps.one_time_order(&node.name, component, vec![action.to_node_action()]);
        steps.send(node, &what, order);
    };
    for other in members.iter().filter(|it| it.name != first.name) {
        send(other, format!("stop-{component}"), etcd::Action::SetAside(Subject::of(other)));
    }
    send(first, format!("rebuild-{component}"), etcd::Action::ContinueAlone(Subject::of(first)));
}

fn promote(steps: &mut Steps<'_>, successor: Option<Successor<'_>>) {
    let instances = members(steps, components::POSTGRES);
    if let Some(Successor { node, has_fetched }) = successor
        && let Some(node) = steps.context.fleet.nodes.get(node)
    {
        if has_fetched {
            let data = postgres::data_directory(steps.context.options.postgres.version);
            steps.run(node, &backup::Action::ReplayFetchedWal(data));
        }
        steps.run(node, &postgres::Action::Promote(Subject::of(node)));
    }

    if let [only] = instances[..] {
        let instance = steps.input.inventory.observation(only.name.as_str(), components::POSTGRES);
        let status = instance.and_then(|it| postgres::Status::of(it).into_known());
        if successor.is_some() || status.is_some_and(|it| it.alone == Some(postgres::Alone::Waits))
        {
            steps.run(only, &postgres::Action::WriteAlone);
        }
    }
}

/// The load balancers would do this too, but later, and not once they know only their own site.
fn point_dns(steps: &mut Steps<'_>, site: &SiteName) {
    let (fleet, cloud) = (steps.context.fleet, &steps.input.inventory.cloud);
    for entry in fleet.entries.values() {
        let floating_ip = floating_ip_name(&fleet.platform, &entry.name, site);
        let own = cloud.floating_ips.get(&floating_ip).map(|it| it.ip.to_string());
        let (Some(dns), Some(own), Some(holder)) =
            (&entry.dns, own, fleet.holders(entry, site).next())
        else {
            continue;
        };

        for (zone, facts) in &cloud.zones {
            if let Some(name) = dns.relative_to(zone)
                && facts.records.get(name).is_some_and(|it| it.ours && it.addresses != [&*own])
            {
                let (floating_ip, zone, name) =
                    (floating_ip.clone(), zone.clone(), name.to_owned());
                let address = NamedAddress { floating_ip, zone, name };
                let what = format!("point-DNS-here/{}", entry.name);
                steps.in_cloud(holder, &what, CloudAction::SetOnlyAddress { address }, 2 * SHORT_S);
            }
        }
    }
}

/// Returns the lost site of a server, if it is in one.
pub fn lost_site_of<'a>(
    lost: &'a BTreeSet<SiteName>,
    server: &ServerFacts,
) -> Option<&'a SiteName> {
    lost.get(server.labels.get("site")?.as_str())
}

/// Removes the servers, addresses and disks of lost sites from an inventory, so that nothing waits
/// for them, and `up` does not delete them. `whole` is the fleet with those sites.
pub fn hide_lost(whole: &Fleet, cloud: &mut CloudInventory) {
    let (platform, lost) = (&whole.platform, &whole.lost_sites);
    cloud.servers.retain(|_, server| lost_site_of(lost, server).is_none());

    for (entry, site) in whole.entries.keys().flat_map(|it| lost.iter().map(move |site| (it, site)))
    {
        cloud.floating_ips.remove(&floating_ip_name(platform, entry, site));
    }
    for volume in whole.node_volumes() {
        if whole.nodes.get(&volume.node).is_some_and(|node| lost.contains(&node.site)) {
            cloud.volumes.remove(&volume_name(platform, &volume.name));
        }
    }
}
