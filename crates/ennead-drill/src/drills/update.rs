//! `ennead drill update-under-load`: every node is updated and reboots, while users send requests.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_audit::UPDATE;
use ennead_deploy::routes::require_routes;
use ennead_model::{App, AppName, Entry};
use ennead_planner::plan::reboot_plan;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_platform::{Global, operation};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;

use super::apps::app_with_users;
use crate::frame::{audited, healthy, require_permission};
use crate::traffic::addresses::{Addresses, resolve};
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::users::{CHANGES, Page, Users};
use crate::{Show, Summary, UPDATE_UNDER_LOAD};

/// The longest span of failed requests that one move of an address may cause, between their start
/// times. The old holder keeps new connections waiting for this long.
const MOVE_MAX: Duration = Duration::from_secs(10);

/// Runs the drill with one application, by default the first with a route.
pub async fn run(global: &Global, app: Option<&AppName>, show: Show) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    let app = app_with_users(session.spec(), app)?;

    say_with_time("waiting until the platform is healthy");
    healthy(&session).await?;
    require_routes(&session).await?;

    let address = session.public_address().await?;
    let entry = session.spec().fleet.entries.values().next();
    let entry = entry.ok_or_else(|| CommandError::usage("the spec has no entry"))?;
    let gaps_max = unavoidable_gaps(&session, entry)?;

    let rehearsal = Box::pin(rehearse(&session, app, entry, address, gaps_max, show));
    audited(&session, &UPDATE_UNDER_LOAD, rehearsal).await
}

/// Returns how often the entry's first address may move while DNS cannot steer users away from it:
/// once for each of its holders.
fn unavoidable_gaps(session: &Session, entry: &Entry) -> Result<usize, CommandError> {
    let Some(site) = entry.sites.first().filter(|_| entry.steering_dns().is_none()) else {
        return Ok(0);
    };
    let holders: Vec<_> = session.spec().fleet.holders(entry, site).collect();
    let [only] = holders.as_slice() else { return Ok(holders.len()) };
    let message = format!(
        "only {} can hold the address of {site}: that address does not answer while the node \
         reboots",
        only.name
    );
    Err(CommandError::usage(message)
        .hint(format!("let another node of site {site} run {} too", entry.component)))
}

async fn rehearse(
    session: &Session,
    app: &App,
    entry: &Entry,
    address: Ipv4Addr,
    gaps_max: usize,
    show: Show,
) -> Result<bool, CommandError> {
    let first = match entry.steering_dns() {
        Some(dns) => resolve(session, dns).await?,
        None => vec![address],
    };
    let (client, addresses) = (Client::start(), Addresses::new(&first));
    let users = Users::meet(Page::of(app), &addresses, CHANGES, SERVED_MAX).await?;

    let disruption = async {
        client.served_since(Duration::ZERO).await?;
        Box::pin(reboot_all(session)).await?;
        client.served_since(client.clock.elapsed()).await
    };
    tokio::select! {
        ended = disruption => ended?,
        error = users.visit(session, &client) => return Err(error),
    }

    let gaps = client.gaps(MOVE_MAX);
    let passed = gaps.is_some_and(|gaps| gaps <= gaps_max);
    let impact = client.impact();
    let mut summary = Summary::of(&impact, &UPDATE_UNDER_LOAD, passed);
    summary.details.push(impact.of_visitors());
    if gaps_max > 0 {
        summary.details.push(format!("DNS cannot lead users away from {address}, so connections may fail for a moment each time it moves"
        ));
        if let Some(gaps) = gaps {
            summary.details.push(format!(
                "such gaps: {gaps} (limit {gaps_max}); `ennead check` says how to avoid them"
            ));
        }
    }
    summary.conclude(session, &UPDATE_UNDER_LOAD, show);
    Ok(passed)
}

/// Updates every node as if each had to reboot.
async fn reboot_all(session: &Session) -> Result<(), CommandError> {
    let lock = session.lock("drill update-under-load", false).await?;
    let plan = session.decide(&session.observe().await?, &[], reboot_plan);
    operation::refuse_blocked(&plan)?;

    operation::announce(&plan);
    Box::pin(operation::execute(session, UPDATE, lock, &plan)).await?;
    healthy(session).await
}
