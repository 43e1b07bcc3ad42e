//! `ennead drill lb-loss` and `site-entry-loss`: load balancers lose power while this machine sends
//! HTTPS requests to the entry, like a user.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_model::entry::DNS_DELAY_S;
use ennead_model::{CloudInventory, Entry, EntryDns, NodeName, SiteName};
use ennead_planner::plan::objects::floating_ip_name;
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::frame::{audited, healthy, require_permission};
use crate::plan::survives;
use crate::traffic::addresses::{Addresses, resolve};
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::impact::Impact;
use crate::traffic::users::{OUTAGE, Page, Users};
use crate::{Drill, SITE_ENTRY_LOSS, Show, Summary};

/// How often the DNS record is read. The cloud limits the number of requests.
const RECORD_EVERY: Duration = Duration::from_millis(500);
/// The limit in seconds if a standby takes the lost site's address, so that nobody waits for DNS.
const STANDBY_LIMIT_S: u32 = 30;

/// A loss, and how users should notice it.
struct Loss<'a> {
    drill: Drill,
    nodes: Vec<NodeName>,
    /// The addresses that must keep answering.
    serving: Vec<Ipv4Addr>,
    /// The address that must be removed from the DNS record.
    leaves: Option<(Ipv4Addr, &'a EntryDns)>,
}

/// Cuts power to the load balancer that holds a site's address, or to all load balancers of the
/// site, and switches them on again.
pub async fn run(
    global: &Global,
    drill: Drill,
    site: Option<&SiteName>,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;

    say_with_time("waiting until the platform is healthy");
    healthy(&session).await?;

    let inventory = session.observe_cloud().await?;
    let loss = plan(&session, &inventory.cloud, drill, site)?;
    audited(&session, &loss.drill, Box::pin(rehearse(&session, &loss, show))).await
}

fn plan<'a>(
    session: &'a Session,
    cloud: &CloudInventory,
    drill: Drill,
    site: Option<&SiteName>,
) -> Result<Loss<'a>, CommandError> {
    let is_whole_site = drill.name == SITE_ENTRY_LOSS.name;
    let fleet = &session.spec().fleet;
    let refuse = |what: &str, hint: &str| CommandError::usage(what).hint(hint);
    let holders = |entry: &Entry, site: &SiteName| -> Vec<NodeName> {
        fleet.holders(entry, site).map(|node| node.name.clone()).collect()
    };

    let has_standby = |entry: &Entry, at: &SiteName| fleet.standbys(entry, at).next().is_some();
    let fits = |entry: &Entry, at: &SiteName| {
        site.is_none_or(|site| site == at)
            && if is_whole_site {
                entry.sites.len() > 1 || has_standby(entry, at)
            } else {
                holders(entry, at).len() > 1
            }
    };
    let places =
        fleet.entries.values().flat_map(|entry| entry.sites.iter().map(move |it| (entry, it)));
    // The DNS record can be changed only while etcd has a majority.
    let has_majority = |entry: &Entry, at: &SiteName| {
        survives(fleet, &holders(entry, at), &format!("the entry in {at}"))
    };
    let places = places.filter(|(entry, at)| fits(entry, at));
    let (entry, site) = places
        .min_by_key(|(entry, at)| is_whole_site && has_majority(entry, at).is_err())
        .ok_or_else(|| {
            let needs = if is_whole_site { "two sites" } else { "two load balancers in a site" };
            refuse(&format!("an entry with {needs} is needed"), "see [entries] in the spec")
        })?;

    let floating_ip = |site: &SiteName| {
        let name = floating_ip_name(&fleet.platform, &entry.name, site);
        let missing = || refuse(&format!("{name} does not exist"), "run `ennead up` first");
        cloud.floating_ips.get(&name).ok_or_else(missing)
    };
    let lost = floating_ip(site)?;

    if is_whole_site {
        has_majority(entry, site).map_err(|error| {
            refuse(&error.to_string(), "`ennead check --survive` shows what may be lost")
        })?;
        let nodes = holders(entry, site);
        if has_standby(entry, site) {
            let is_default = drill.rto_limit_s == SITE_ENTRY_LOSS.rto_limit_s;
            let rto_limit_s = if is_default { STANDBY_LIMIT_S } else { drill.rto_limit_s };
            let drill = Drill { rto_limit_s, ..drill };
            return Ok(Loss { drill, nodes, serving: vec![lost.ip], leaves: None });
        }

        let others = entry.sites.iter().filter(|other| *other != site);
        let serving =
            others.map(|other| Ok(floating_ip(other)?.ip)).collect::<Result<_, CommandError>>()?;
        let is_named = fleet.preferred_site(entry).is_none_or(|preferred| preferred == site);
        let leaves = entry.dns.as_ref().filter(|_| is_named).map(|dns| (lost.ip, dns));
        return Ok(Loss { drill, nodes, serving, leaves });
    }

    let holds = |node: &NodeName| {
        cloud.servers.get(node.as_str()).is_some_and(|server| Some(server.id) == lost.server)
    };
    let nodes: Vec<NodeName> = holders(entry, site).into_iter().filter(holds).collect();
    if nodes.is_empty() {
        return Err(refuse("no load balancer holds the address", "see `ennead status`"));
    }
    Ok(Loss { drill, nodes, serving: vec![lost.ip], leaves: None })
}

async fn rehearse(session: &Session, loss: &Loss<'_>, show: Show) -> Result<bool, CommandError> {
    let client = Client::start();
    let addresses = Addresses::new(&loss.serving);
    let users = Users::meet(Page::of_entry(), &addresses, OUTAGE, SERVED_MAX).await?;

    let removed = async |cut| {
        if let Some((address, dns)) = loss.leaves {
            wait_for_record(session, dns, address, false).await?;
        }
        Ok(client.clock.elapsed().saturating_sub(cut))
    };
    let disruption = async {
        let lost = client.lose_power(session, &loss.nodes, removed).await?;
        healthy(session).await?;
        if let Some((address, dns)) = loss.leaves {
            wait_for_record(session, dns, address, true).await?;
        }
        Ok(lost)
    };

    let (impact, removed_after) = tokio::select! {
        ended = disruption => ended?,
        error = users.browse(&client) => return Err(error),
    };

    let passed = judge(loss, &impact, removed_after);
    let mut summary = Summary::of(&impact, &loss.drill, passed);
    if loss.leaves.is_some() {
        let seconds = removed_after.as_secs_f64();
        summary
            .details
            .push(format!("the lost address was removed from the DNS record after {seconds:.1} s"));
    }
    summary.conclude(session, &loss.drill, show);
    Ok(passed)
}

/// Waits until an address is in a DNS record, or is removed from it.
async fn wait_for_record(
    session: &Session,
    dns: &EntryDns,
    address: Ipv4Addr,
    wanted: bool,
) -> Result<(), CommandError> {
    let check = || async {
        let addresses = resolve(session, dns).await.map_err(|error| error.message)?;
        if addresses.contains(&address) == wanted {
            Ok(())
        } else {
            let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
            Err(format!("the addresses of {} are: {}", dns.name, addresses.join(", ")))
        }
    };

    let waiting = wait_until(SERVED_MAX, RECORD_EVERY, check);
    tell_while("waiting for the DNS record", waiting).await.or_exit(Exit::DrillFailed)
}

/// Returns whether the drill passes. Name servers get a change late, and resolvers then cache
/// the old record for its TTL.
fn judge(loss: &Loss<'_>, impact: &Impact, removed_after: Duration) -> bool {
    let Some((_, dns)) = loss.leaves else { return impact.is_within(&loss.drill) };
    let forgotten = removed_after + Duration::from_secs((DNS_DELAY_S + dns.ttl_s).into());
    impact.errors.is_zero() && forgotten <= Duration::from_secs(loss.drill.rto_limit_s.into())
}
