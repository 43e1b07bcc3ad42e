//! `ennead deploy`: builds or pulls the images of applications, and runs them.

use ennead_components::haproxy::entries;
use ennead_deploy::phases;
use ennead_host::clock;
use ennead_model::{App, Node};
use ennead_platform::Global;
use ennead_platform::session::Session;

use crate::cli::apps::DeployArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// Builds and runs applications.
pub(crate) async fn run(global: &Global, args: &DeployArgs) -> Result<Exit, CommandError> {
    if args.build_only {
        for app in phases::build_only(global, &args.apps).await? {
            ui::line(format!("{app} is built"));
        }
        return Ok(Exit::Done);
    }

    let options = args.options();
    let begun = clock::now();
    // This also creates passwords for new applications. A dry run does not save them.
    let session = Session::open_to_plan(global, args.dry_run).await?;
    let mut plan = phases::plan(&session, options, begun).await?;

    if args.dry_run {
        ui::line(Box::pin(phases::dry_run(global, &session, plan, options, args.json)).await?);
        ui::say(
            "Nothing was changed or built. A deploy makes further checks, and may still refuse.",
        );
        return Ok(Exit::Done);
    }

    Box::pin(phases::carry_out(global, &session, &mut plan, options)).await?;
    for app in &plan.apps {
        ui::line(format!("{} is deployed{}", app.name, address(&session, app)));
    }
    Box::pin(ennead_deploy::old_passwords::revoke(global, &session, &plan)).await?;
    Ok(Exit::Done)
}

/// Returns where users reach an application, as the end of a line; empty if that is not known.
fn address(session: &Session, app: &App) -> String {
    let Some(route) = &app.route else { return String::new() };
    let entry_name = || {
        let mut entries = session.spec().fleet.entries.values();
        entries.find_map(|entry| Some(entry.dns.as_ref()?.name.as_str()))
    };

    if app.internal && route.hosts.is_empty() {
        let fleet = &session.spec().fleet;
        let mut balancers =
            fleet.nodes.values().filter(|node| entries(fleet, node).next().is_some());
        let address = |node: &Node| format!(": https://{}{} in the VPN", node.address, route.path);
        return balancers.next().map_or_default(address);
    }

    match route.hosts.first().map(String::as_str).or_else(entry_name) {
        Some(host) => format!(": https://{host}{}", route.path),
        None => String::new(),
    }
}
