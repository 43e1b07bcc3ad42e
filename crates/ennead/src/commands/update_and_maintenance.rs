//! `ennead node maintenance` and `ennead node update`.

use std::time::Duration;

use ennead_audit::unfinished_update;
use ennead_components::base;
use ennead_deploy::routes;
use ennead_host::clock::wait_until;
use ennead_model::{Inventory, Known, NodeName};
use ennead_planner::cost::buys;
use ennead_planner::plan::{PlanInput, UPDATE, maintenance_plan, replace_plan, update_plan};
use ennead_platform::operation::{announce, execute, update_nodes};
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_platform::{Global, purchase};
use ennead_terminal::confirm::require_name;
use futures::StreamExt as _;

use crate::cli::nodes::{MaintenanceArgs, ReplaceArgs, UpdateArgs};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::{ui, unattended};

/// Timeout for a node whose update was interrupted: it may be rebooting.
const REBOOT_MAX: Duration = Duration::from_mins(10);
const PAUSE: Duration = Duration::from_secs(1);

/// Takes a node out of use, or puts it back.
pub(crate) async fn maintenance(
    global: &Global,
    args: &MaintenanceArgs,
) -> Result<Exit, CommandError> {
    let session = Session::open_to_plan(global, args.dry_run).await?;
    let MaintenanceArgs { node, end, dry_run } = args;
    session.require_node(node)?;

    let decide = |input: &PlanInput<'_>| maintenance_plan(input, node, *end);
    if *dry_run {
        return print_plan(&session.decide(&session.observe().await?, &[], decide), false);
    }

    let lock = session.lock("maintenance", false).await?;
    let plan = session.decide(&session.observe().await?, &[], decide);
    if !plan.blocked.is_empty() {
        return print_plan(&plan, false);
    }
    if !plan.steps.is_empty() {
        session.require_newest().await?;
    }

    announce(&plan);
    execute(&session, "maintenance", lock, &plan).await?;
    ui::say(if *end {
        format!("{node} is in use.")
    } else {
        format!("{node} is out of use until `ennead node maintenance {node} --end`.")
    });
    Ok(Exit::Done)
}

/// Makes a node hand over its roles, then rebuilds or deletes its server. Returns whether `up` must
/// do the rest.
pub(crate) async fn clear_for_replacement(
    global: &Global,
    args: &ReplaceArgs,
) -> Result<bool, CommandError> {
    let ReplaceArgs { node, confirm, yes, dry_run } = args;
    let session = Session::open_to_plan(global, *dry_run).await?;
    session.require_node(node)?;
    let lock = if *dry_run { None } else { Some(session.lock("replace", false).await?) };

    let inventory = session.observe().await?;
    let mut plan = session.decide(&inventory, &[], |input| replace_plan(input, node));
    // Refuse now if `up` is blocked, because nothing must stop it once the server is gone.
    let next = session.plan(&inventory, &[]);
    plan.blocked.extend(next.blocked.iter().cloned());
    let Some(lock) = lock.filter(|_| plan.blocked.is_empty()) else {
        return print_plan(&plan, false).map(|_| false);
    };

    session.require_newest().await?;
    routes::require_all_apps(&session, &inventory, &next).await?;
    purchase::require_stock(&session, &inventory, &plan).await?;

    let differs = |wanted: &ennead_model::Node| {
        let server = inventory.cloud.servers.get(wanted.name.as_str());
        server.is_none_or(|server| server.server_type != wanted.server_type)
    };
    if !session.is_lab() && (buys(&next) || session.spec().fleet.nodes.values().any(differs)) {
        // `up` also buys whatever else the spec has gained.
        purchase::approve(global, &session, &inventory.cloud, *yes).await?;
    }
    session.make_artifacts().await?;

    announce(&plan);
    if !plan.steps.is_empty() {
        require_name(node.as_str(), confirm.as_deref())?;
    }
    execute(&session, &format!("replace {node}"), lock, &plan).await?;
    Ok(true)
}

/// Installs Debian's updates on one node after another.
pub(crate) async fn update(global: &Global, args: &UpdateArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    if args.dry_run {
        refresh(&session).await?;
        return print_plan(&session.decide(&session.observe().await?, &[], update_plan), false);
    }

    if args.unattended {
        let watch = Duration::from_secs(args.watch_seconds.into());
        return Box::pin(unattended::run(&session, watch, refresh(&session))).await;
    }

    let lock = session.lock("update", false).await?;
    let answers = wait_until(REBOOT_MAX, PAUSE, || async {
        let inventory = session.observe().await.map_err(|error| error.message)?;
        silent_update(&inventory).map_or(Ok(()), |node| Err(format!("{node} does not answer")))
    });
    // Ignore a timeout: a node that does not answer blocks the plan, which tells the operator what
    // to do.
    let _ = tell_while("waiting for a node whose update was interrupted", answers).await;

    refresh(&session).await?;
    let updated = update_nodes(&session, lock).await?;
    if updated == Exit::Done {
        // An update with nothing to do has no record of its own.
        if unfinished_update(&session.audited_runs().await?).is_some() {
            session.audited(ennead_audit::UPDATE, 0, async { Ok(()) }).await?;
        }
        ui::say("Every node is up to date.");
    }
    Ok(updated)
}

/// Returns a node with an unfinished update that does not answer.
fn silent_update(inventory: &Inventory) -> Option<&NodeName> {
    let is_updated = |node: &NodeName| {
        let server = inventory.cloud.servers.get(node.as_str());
        server.is_some_and(|server| server.maintenance() == Some(UPDATE))
    };
    let silent = |(node, facts): (_, &Known<_>)| facts.known().is_none().then_some(node);
    inventory.nodes.iter().filter_map(silent).find(|node| is_updated(node))
}

/// Makes every node check Debian's mirrors for updates. The plan reports nodes that do not answer.
async fn refresh(session: &Session) -> Result<(), CommandError> {
    session.observe_cloud().await?;
    let refresh = &base::refresh();
    let refreshes = session.pool().names().into_iter().map(|node| async move {
        match session.pool().run(&node, refresh).await {
            Ok(output) if !output.success() => Err(format!("{node}: {}", output.stderr_tail())),
            Ok(output) if !output.stdout.is_empty() => {
                let warning = ui::paint("warning", ui::Tone::Warn);
                ui::say(format!("{warning}: {node}: {}", output.stdout_text().trim()));
                Ok(())
            }
            _ => Ok(()),
        }
    });
    let refreshes = futures::stream::iter(refreshes).buffer_unordered(session.nodes_at_once());
    let results = tell_while("checking for updates", refreshes.collect::<Vec<_>>()).await;

    let failed = |why| {
        let message = format!("cannot check for updates: {why}");
        CommandError::failed(message)
            .hint("nothing was changed; run `ennead up` with this version, and make sure that `apt-get update` works on the node")
    };
    results.into_iter().collect::<Result<(), String>>().map_err(failed)
}
