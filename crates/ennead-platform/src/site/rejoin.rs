//! Brings a site back: what comes before `up`, and what comes after it.

use ennead_model::inventory::LOST;
use ennead_model::{Plan, SiteName};
use ennead_planner::plan::rejoin_site::{REJOIN, clear_plan, finish_plan, return_plan};
use ennead_terminal::confirm::require_name;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use super::{require_newest, require_site, write_lost_sites};
use crate::Global;
use crate::operation::{announce, execute_at_once, refuse, refuse_blocked};
use crate::session::{Session, not_given_up};

/// Clears the servers that have survived, and puts the site back into the spec. With `dry_run`,
/// only returns the plan.
pub async fn clear(
    global: &Global,
    site: &SiteName,
    confirm: Option<&str>,
    dry_run: bool,
) -> Result<Plan, CommandError> {
    let session = Session::open_with_lost_sites(global, dry_run).await?;
    require_site(session.spec(), site)?;
    let _lock = if dry_run { None } else { Some(session.lock("site rejoin", false).await?) };

    let inventory = session.observe().await?;
    let fleet = &session.spec().fleet;
    let mut missing = Vec::new();
    for node in fleet.nodes.values().filter(|node| node.site == *site) {
        let Some(server) = inventory.cloud.servers.get(node.name.as_str()) else {
            missing.push(node.name.as_str());
            continue;
        };
        // It may have the former database, and `up` would start it.
        if fleet.lost_sites.contains(site) && !matches!(server.maintenance(), Some(LOST | REJOIN)) {
            return Err(not_given_up(site, node.name.as_str()));
        }
    }

    let plan = session.decide(&inventory, &[], |input| clear_plan(input, site));
    if !missing.is_empty() {
        ui::say(format!("These servers are gone, and are bought again: {}.", missing.join(", ")));
    }
    ui::say(format!("It ends with an `up` that adds the nodes in {site} to all clusters."));
    if dry_run {
        return Ok(plan);
    }
    if !plan.blocked.is_empty() {
        refuse(&plan)?;
    }

    let mut lost = fleet.lost_sites.clone();
    lost.insert(site.clone());
    require_newest(&session, &lost).await?;
    announce(&plan);
    require_name(site.as_str(), confirm)?;

    let cleared = execute_at_once(&session, &format!("site rejoin {site}"), &plan).await;
    cleared.map_err(|error| {
        error.hint("if a server stays broken, delete it in the Hetzner Console, with its commits")
    })?;
    lost.remove(site);
    write_lost_sites(&session, &lost)?;
    Ok(plan)
}

/// Moves the primary to its home site, and lets visitors enter the site again.
pub async fn finish(global: &Global, site: &SiteName) -> Result<(), CommandError> {
    let session = Session::open(global).await?;
    let _lock = session.lock("site rejoin", true).await?;

    let inventory = session.observe().await?;
    for decide in [return_plan, finish_plan] {
        let plan = session.decide(&inventory, &[], |input| decide(input, site));
        refuse_blocked(&plan)?;
        if !plan.steps.is_empty() {
            execute_at_once(&session, &format!("site rejoin {site}"), &plan).await?;
        }
    }
    Ok(())
}
