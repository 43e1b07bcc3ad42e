//! Data for the "Platform" page, as in `ennead status`. It is updated while a page is open.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_console::view::{Model, Platform, Reserve, Server, Site, Tier, Tone};
use ennead_console::{OpenPages, Page};
use ennead_host::clock::{self, pause_for, timeout};
use ennead_model::{
    Inventory, Known, Node, NodeName, Role, ServerFacts, Site as SpecSite, SiteName, TierName,
    components,
};
use ennead_platform::session::Session;
use ennead_platform::status::{ComponentStatus, NodeStatus, Status, status_of};
use ennead_platform::survival::needed;
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use futures::StreamExt as _;

use super::data::databases;
use super::duties::duties;
use super::{POLL_PAUSE, Shown, change, changed, pause_after};

/// Pause between two checks. A check of all nodes takes seconds of their CPU time, so the next one
/// comes sooner only if the alerts change, or during a drill.
const PAUSE: Duration = Duration::from_mins(1);
const SHORT_PAUSE: Duration = Duration::from_secs(10);

/// Returns the platform in the spec, before it was observed.
pub(super) fn from_spec(spec: &Spec) -> Platform {
    let pending = spec.fleet.nodes.keys().map(NodeName::as_str).collect();
    let sites = sites(spec, &status_of(spec, "", &Inventory::empty()), &[], &pending);
    let monitor = spec.fleet.running(components::PROMETHEUS).next();
    let unread_alerts = monitor.map(|_| "Reading the alerts.".to_owned());
    Platform { name: spec.platform.clone(), sites, unread_alerts, ..Platform::default() }
}

/// Observes all servers once, and then repeatedly while a page is open. Never returns.
pub(super) async fn keep_looking(session: &Session, shown: &Shown, pages: &OpenPages) {
    let is_watched = || [Page::Platform, Page::Trial, Page::Data].iter().any(|it| pages.has(*it));
    let mut inventory = Inventory::empty();
    loop {
        let (is_trial, began) = (shown.borrow().trial.is_running(), clock::now());
        let looked = look(session, shown, &mut inventory, is_trial).await;
        change(shown, |model| {
            model.has_addresses = true;
            match looked {
                Ok(()) => model.platform.looked = Some(began),
                Err(error) => {
                    let error = format!("This may be out of date: {}", error.message);
                    model.platform.error = Some(error);
                }
            }
        });

        // The guards need the API's requests to switch off dead servers.
        let (left, hourly) = session.client().requests_left();
        let least = if left < hourly / 2 && !is_trial { PAUSE } else { SHORT_PAUSE };
        let news = |model: &Model| {
            let alerts = model.platform.alerts.iter().flatten();
            let alerts: Vec<_> = alerts.map(|it| (it.name.clone(), it.more)).collect();
            (alerts, model.platform.alerts.is_some(), model.trial.is_running())
        };
        let due = async {
            let has_alerts = shown.borrow().platform.alerts.is_some();
            if has_alerts && !is_trial {
                timeout(PAUSE, changed(shown, news)).await;
            }
        };
        tokio::join!(pause_after(began, least), due);

        // The next visitor may come much later, and must not take these states for new ones.
        if !is_watched() {
            inventory = Inventory::empty();
            change(shown, |model| model.platform = from_spec(session.spec()));
        }
        while !is_watched() {
            pause_for(POLL_PAUSE).await;
        }
    }
}

/// Updates the inventory, and shows each server as soon as it has answered.
async fn look(
    session: &Session,
    shown: &Shown,
    inventory: &mut Inventory,
    is_trial: bool,
) -> Result<(), CommandError> {
    // During a power loss, cached states would be wrong.
    let fresh = if is_trial { session.observe_cloud().await } else { session.find_nodes().await };
    inventory.cloud = fresh?.cloud;

    let (mut requests, cloud) = (Vec::new(), inventory.cloud.clone());
    for node in session.spec().fleet.nodes.keys() {
        if cloud.servers.get(node.as_str()).is_some_and(ServerFacts::is_running) {
            requests.push(async move { (node, session.pool().observe(node).await) });
        } else {
            inventory.nodes.insert(node.clone(), Known::unknown("its server does not run"));
        }
    }

    let mut answers = futures::stream::iter(requests).buffer_unordered(session.nodes_at_once());
    show(session, shown, inventory);
    while let Some((node, facts)) = answers.next().await {
        if facts.known().is_none() {
            session.forget_nodes();
        }
        inventory.nodes.insert(node.clone(), facts);
        show(session, shown, inventory);
    }
    Ok(())
}

fn show(session: &Session, shown: &Shown, inventory: &Inventory) {
    let (spec, cloud) = (session.spec(), &inventory.cloud);
    let status = &status_of(spec, session.endpoint(), inventory);
    let pending = spec.fleet.nodes.keys().filter(|node| !inventory.nodes.contains_key(*node));
    let pending: BTreeSet<&str> = pending.map(NodeName::as_str).collect();

    let is_lost = |node: &&NodeStatus| node.server != "running" || node.unknown.is_some();
    let lost = status.nodes.iter().filter(is_lost);
    let lost: Vec<&str> = lost.map(|node| node.name.as_str()).collect();
    let reserve = match needed(spec, &lost) {
        _ if !pending.is_empty() => Reserve::Unknown,
        Ok(needed) if needed.is_empty() && lost.len() < status.nodes.len() => Reserve::Any,
        Ok(needed) => Reserve::Without(needed),
        Err(_) => Reserve::Unknown,
    };

    let addresses: Vec<(String, String)> = session
        .floating_ips(cloud)
        .filter_map(|(place, facts)| {
            let (_, site) = place.split_once('/')?;
            let is_holder = |server: &ServerFacts| Some(server.id) == facts.server;
            let server = cloud.servers.iter().find(|(_, server)| is_holder(server));
            let holder = elected(status, site).or(server.map(|(name, _)| name.as_str()))?;
            Some((holder.to_owned(), facts.ip.to_string()))
        })
        .collect();

    let (sites, databases) = (sites(spec, status, &addresses, &pending), databases(status));
    let error = cloud.servers.is_empty().then(|| "Create the servers with `ennead up`.".to_owned());
    change(shown, |model| {
        (model.data.databases, model.has_addresses) = (databases, true);
        let platform = &mut model.platform;
        (platform.sites, platform.reserve, platform.error) = (sites, reserve, error);
        platform.looked.get_or_insert_with(clock::now);
    });
}

/// Returns the server that holds a site's public address, according to the load balancers. The
/// cloud's data may be older.
fn elected<'s>(status: &'s Status, site: &str) -> Option<&'s str> {
    let is_master = |node: &&NodeStatus| {
        let mut components = node.components.iter();
        components.any(|component| {
            component.name == components::KEEPALIVED.as_str()
                && component.role == Some(Role::Master)
        })
    };
    let mut here = status.nodes.iter().filter(|node| node.site == site);
    here.find(is_master).map(|node| node.name.as_str())
}

/// Arranges the platform like the picture in the README: sites next to each other, with their tiers
/// from top to bottom. `addresses` are pairs of a server and the public address that it holds. The
/// servers in `pending` have not been asked yet.
fn sites(
    spec: &Spec,
    status: &Status,
    addresses: &[(String, String)],
    pending: &BTreeSet<&str>,
) -> Vec<Site> {
    let fleet = &spec.fleet;
    // Sort tiers by address, because people usually number them from top to bottom.
    let mut tiers: Vec<&TierName> = fleet.tiers.keys().collect();
    let last_byte = |node: &Node| node.address.octets()[3];
    let nodes = || fleet.nodes.values();
    tiers.sort_by_key(|tier| nodes().filter(|it| it.tier == **tier).map(last_byte).min());
    let mut sites: Vec<_> = fleet.sites.values().collect();
    sites.sort_by_key(|site| nodes().filter(|it| it.site == site.name).map(|it| it.address).min());

    let servers = |site: &SiteName, tier: &TierName| {
        let here = status.nodes.iter();
        let here = here.filter(|node| node.site == site.as_str() && node.tier == tier.as_str());
        let shown = |node: &NodeStatus| match server(node, addresses) {
            it if pending.contains(&*node.name) => {
                Server { tone: Tone::Unknown, state: String::new(), problems: Vec::new(), ..it }
            }
            it => it,
        };
        here.map(shown).collect()
    };

    let of_site = |site: &SpecSite| Site {
        name: site.name.to_string(),
        location: site.location.clone(),
        tiers: tiers
            .iter()
            .map(|tier| Tier { name: tier.to_string(), servers: servers(&site.name, tier) })
            .collect(),
    };
    sites.into_iter().map(of_site).collect()
}

fn server(node: &NodeStatus, addresses: &[(String, String)]) -> Server {
    let is_unhealthy = |component: &&ComponentStatus| component.healthy != Some(true);
    let problem = |component: &ComponentStatus| {
        (component.name.clone(), component.why.clone().unwrap_or_default())
    };
    let problems: Vec<_> = node.components.iter().filter(is_unhealthy).map(problem).collect();

    let (tone, state) = match (node.server.as_str(), &node.unknown, &node.maintenance) {
        ("running", _, Some(operation)) => (Tone::Warn, format!("is out of use: {operation}")),
        ("running", Some(_), None) => (Tone::Bad, "does not answer".to_owned()),
        ("running", None, None) if problems.is_empty() => (Tone::Good, "runs".to_owned()),
        ("running", None, None) => (Tone::Warn, "needs attention".to_owned()),
        ("absent", ..) => (Tone::Bad, "does not exist".to_owned()),
        (status, ..) => (Tone::Bad, format!("is {status}")),
    };

    let address = addresses.iter().find(|(holder, _)| *holder == node.name);
    Server {
        name: node.name.clone(),
        duties: duties(&node.components, address.map(|(_, address)| address.clone())),
        problems: match (node.server.as_str(), &node.unknown) {
            ("running", Some(why)) => vec![("why".to_owned(), why.clone())],
            ("running", None) => problems,
            _ => Vec::new(),
        },
        tone,
        state,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{running, spec};

    #[test]
    fn a_server_is_judged_only_after_it_was_asked() {
        let spec = spec("");
        let mut inventory = Inventory { cloud: running(&spec), ..Inventory::empty() };
        inventory
            .nodes
            .extend(spec.fleet.nodes.keys().map(|node| (node.clone(), Known::unknown("timeout"))));
        inventory.cloud.servers.remove("crm-app-ash-1");
        inventory.cloud.servers.get_mut("crm-app-hil-1").unwrap().status = "off".to_owned();

        let sites =
            sites(&spec, &status_of(&spec, "", &inventory), &[], &["crm-ctrl-ash-1"].into());
        let shown = |name: &str| {
            let mut servers =
                sites.iter().flat_map(|site| &site.tiers).flat_map(|tier| &tier.servers);
            let server = servers.find(|server| server.name == name).unwrap();
            (server.tone, server.state.as_str())
        };

        assert_eq!(shown("crm-app-ash-1"), (Tone::Bad, "does not exist"));
        assert_eq!(shown("crm-app-hil-1"), (Tone::Bad, "is off"));
        assert_eq!(shown("crm-ctrl-ash-2"), (Tone::Bad, "does not answer"));
        assert_eq!(shown("crm-ctrl-ash-1"), (Tone::Unknown, ""));
    }
}
