//! Finds what in a cloud project would stop `up`, without creating anything.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use ennead_components::Options;
use ennead_hcloud::types::{Server, ServerType};
use ennead_hcloud::{Client, CloudError};
use ennead_model::{CloudInventory, Finding, Fleet, Inventory, Node};
use ennead_planner::plan::{PlanInput, blocked_in_cloud};

use super::{WantedNames, delegation, observe_cloud, outlook};

/// How many servers a new account may have. The API does not report limits. Source: Hetzner's
/// documentation, "Servers".
const NEW_ACCOUNT_SERVERS: usize = 5;

/// Returns whether a new account can surely have this many servers, `dedicated` of them with
/// dedicated CPUs. Those have a limit of their own, and reports differ on what it counts.
pub fn fits_new_account(servers: usize, dedicated: usize) -> bool {
    servers <= NEW_ACCOUNT_SERVERS && dedicated == 0
}

/// Returns findings about the token, the stock of server types, DNS zones, taken names and the
/// account's limits. `resolvers` are used to look up a domain's current records.
///
/// # Errors
/// [`CloudError`] if the project cannot be read.
pub async fn preflight(
    client: &Client,
    fleet: &Fleet,
    options: &Options,
    image: &str,
    resolvers: &[SocketAddr],
) -> Result<Vec<Finding>, CloudError> {
    let cloud = observe_cloud(client, &fleet.platform, &WantedNames::of(fleet, options)).await?;
    let inventory = &Inventory { cloud, ..Inventory::empty() };
    let (fingerprints, allow_destroy) = (&BTreeMap::new(), &BTreeSet::new());
    let input = PlanInput { fleet, options, image, inventory, fingerprints, allow_destroy };

    let blocked = blocked_in_cloud(&input).into_iter();
    let mut findings: Vec<Finding> = blocked
        .map(|blocked| Finding::error("cloud-blocks", blocked.what, blocked.why).hint(blocked.hint))
        .collect();

    findings.extend(before_buying(client, fleet, &inventory.cloud, resolvers).await?);
    findings.extend(outlook::check(client, fleet, image).await?);
    Ok(findings)
}

/// Returns those findings of [`preflight`] that a plan does not show.
///
/// # Errors
/// [`CloudError`] if the project cannot be read.
pub async fn before_buying(
    client: &Client,
    fleet: &Fleet,
    cloud: &CloudInventory,
    resolvers: &[SocketAddr],
) -> Result<Vec<Finding>, CloudError> {
    let is_new = |node: &&Node| !cloud.servers.contains_key(node.name.as_str());
    let new: Vec<&Node> = fleet.nodes.values().filter(is_new).collect();
    let mut findings = Vec::new();

    if !client.may_write().await? {
        let finding = Finding::error("token-read-only", "cloud", "the token may only read");
        findings.push(finding.hint("create a token with permission to read and write"));
    }

    let types = client.server_types().await?;
    findings.extend(sold_out(fleet, &new, &types));
    if fleet.entries.values().any(|entry| entry.dns.is_some()) {
        let zones = client.zones("").await?;
        for entry in fleet.entries.values() {
            findings.extend(delegation::check(client, entry, &zones, resolvers).await?);
        }
    }

    findings.extend(limits(fleet, &new, &client.servers("").await?, &types));
    Ok(findings)
}

/// Returns a finding for each type of these nodes that is sold out in their location.
///
/// # Errors
/// [`CloudError`] if the server types cannot be read.
pub async fn check_stock(
    client: &Client,
    fleet: &Fleet,
    nodes: &[&Node],
) -> Result<Vec<Finding>, CloudError> {
    Ok(sold_out(fleet, nodes, &client.server_types().await?))
}

fn sold_out(fleet: &Fleet, new: &[&Node], types: &[ServerType]) -> Vec<Finding> {
    let in_stock = |kind: &ServerType, location: &str| {
        kind.locations.iter().any(|at| at.name == location && at.available)
    };
    let wanted = new.iter().filter_map(|node| Some((&node.server_type, fleet.site_of(node)?)));
    let wanted: BTreeSet<_> =
        wanted.map(|(kind, site)| (kind, &site.name, &site.location)).collect();

    let mut findings = Vec::new();
    for (name, site, location) in wanted {
        let kind = types.iter().find(|kind| kind.name == *name);
        if kind.is_some_and(|kind| in_stock(kind, location)) {
            continue;
        }

        let is_enough = |other: &&ServerType| {
            kind.is_none_or(|wanted| {
                other.architecture == wanted.architecture && other.memory >= wanted.memory
            })
        };
        let others = types.iter().filter(is_enough).filter(|other| in_stock(other, location));
        let others: Vec<&str> = others.map(|other| other.name.as_str()).collect();
        let hint = match others.as_slice() {
            [] => "try again later, or choose another location; if the spec has all of a region, \
                   take a layout with fewer sites, such as the preset `starter`"
                .to_owned(),
            others => format!("try again later, or choose a type in stock: {}", others.join(", ")),
        };

        let message = format!("{name} is sold out in {location}");
        findings.push(Finding::error("sold-out", format!("sites.{site}"), message).hint(hint));
    }
    findings
}

/// Reports the limits that the account needs, counting the servers that the project already has.
fn limits(
    fleet: &Fleet,
    new: &[&Node],
    servers: &[Server],
    types: &[ServerType],
) -> Option<Finding> {
    if new.is_empty() {
        return None;
    }

    let wanted = new.iter().filter_map(|node| types.iter().find(|it| it.name == node.server_type));
    let all = wanted.chain(servers.iter().map(|server| &server.server_type));
    let dedicated: Vec<u32> =
        all.filter(|it| it.cpu_type == "dedicated").map(|it| it.cores).collect();
    let count = new.len() + servers.len();

    let message = format!(
        "the account must allow {count} servers with a primary IP each, {} of them with {} dedicated \
         CPUs in all, {} floating IPs and {} GB of volumes",
        dedicated.len(),
        dedicated.iter().sum::<u32>(),
        fleet.entries.values().map(|entry| entry.sites.len()).sum::<usize>(),
        fleet.all_volumes().map(|(_, size_gb)| size_gb).sum::<u32>(),
    );

    let is_modest = fits_new_account(count, dedicated.len());
    let finding = if is_modest { Finding::note } else { Finding::warning };
    Some(finding("account-limits", "cloud", message).hint(
        "compare with \"Limits\" in the Hetzner Console, and ask for more there: a new account \
         may have 5 servers",
    ))
}
