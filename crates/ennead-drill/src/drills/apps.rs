//! Drills of applications: a worker loses power, or versions and workers change, while users send
//! requests.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_deploy::cluster::{Cluster, Failure};
use ennead_deploy::objects::Kind;
use ennead_deploy::release::IfUnchanged;
use ennead_deploy::routes::require_routes;
use ennead_deploy::{find, image, on_node};
use ennead_host::clock::wait_until;
use ennead_model::{App, AppName, NodeName, components};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::frame::{audited, healthy, require_permission};
use crate::traffic::addresses::Addresses;
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::impact::Impact;
use crate::traffic::users::{CHANGES, Page, Users, VISITS, can_browse};
use crate::{Drill, Show, Summary};

/// First pause between two checks of the pods while their times are measured. It grows to 0.4 s.
const PODS_EVERY: Duration = Duration::from_millis(50);
/// Replicas are spread 30 s after their worker is back, and then have to start.
const SPREAD_MAX: Duration = Duration::from_mins(2);

/// The disruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// A worker loses power.
    NodeLoss,
    /// A new version is deployed and rolled back, and each worker is drained in turn.
    Changes,
}

/// Runs a drill with one application, by default the first with a route.
pub async fn run(
    global: &Global,
    drill: &Drill,
    app: Option<&AppName>,
    scenario: Scenario,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = if matches!(scenario, Scenario::Changes) {
        Session::open_to_change(global).await?
    } else {
        Session::open(global).await?
    };
    require_permission(&session)?;
    let app = app_with_users(session.spec(), app)?;

    say_with_time("waiting until the platform is healthy");
    healthy(&session).await?;
    require_routes(&session).await?;
    if scenario == Scenario::NodeLoss {
        wait_for_spread(&session, app).await?;
    }

    let addresses = Addresses::new(&session.public_addresses().await?);
    let rehearsal = Box::pin(rehearse(&session, global, drill, app, &addresses, scenario, show));
    audited(&session, drill, rehearsal).await
}

/// Returns the named application, or else the first that users can reach without a key. Fails for
/// any other: the load balancers would answer in its place, whatever happens to it.
pub(super) fn app_with_users<'s>(
    spec: &'s Spec,
    name: Option<&AppName>,
) -> Result<&'s App, CommandError> {
    if let Some(name) = name {
        let app = find(spec, name)?;
        return can_browse(app).then_some(app).ok_or_else(|| {
            CommandError::usage(format!("the drill's requests cannot reach {name}")).hint(
                "name an application with `host` or `path`, and without `internal` and `api_key`",
            )
        });
    }

    let mut apps = spec.fleet.apps.values();
    apps.find(|app| can_browse(app)).ok_or_else(|| {
        CommandError::usage("the spec has no application that users can reach without a key")
            .hint("add `host` or `path` to one of [apps]")
    })
}

/// Waits until an application's replicas are spread over several workers. After the loss of a
/// worker, they may all be on one for a while.
pub(super) async fn wait_for_spread(session: &Session, app: &App) -> Result<(), CommandError> {
    if app.replicas < 2 || session.spec().fleet.running(components::KUBELET).count() < 2 {
        return Ok(());
    }

    let cluster = Cluster::open(session).await?;
    let selector = format!("app={}", app.name);
    let check = || async {
        let pods = cluster.get(&[Kind::Pod], &selector).await.map_err(|error| error.message)?;
        let nodes: BTreeSet<&str> = pods.nodes_of_ready_pods().collect();
        let message = format!("all ready replicas of {} are on one worker", app.name);
        if nodes.len() == 1 { Err(message) } else { Ok(()) }
    };

    let waiting = wait_until(SPREAD_MAX, Duration::from_secs(1), check);
    // If they stay there, the drill shows what that costs.
    if let Err(late) = tell_while("waiting for replicas on several workers", waiting).await {
        say_with_time(&late.last_seen);
    }
    Ok(())
}

async fn rehearse(
    session: &Session,
    global: &Global,
    drill: &Drill,
    app: &App,
    addresses: &Addresses,
    scenario: Scenario,
    show: Show,
) -> Result<bool, CommandError> {
    let client = Client::start();
    let pace = if scenario == Scenario::NodeLoss { VISITS } else { CHANGES };
    let users = Users::meet(Page::of(app), addresses, pace, SERVED_MAX).await?;

    let disruption = async {
        let cluster = Cluster::open(session).await?;
        if scenario == Scenario::NodeLoss {
            return lose_worker(session, &cluster, app, &client).await.map(Some);
        }
        client.served_since(Duration::ZERO).await?;
        let image = image::make(global, session.spec(), app, Some(session.vault())).await?;
        let image = ennead_deploy::registries::push(session, app, &image).await?;
        change(session, &cluster, app, &image).await?;
        client.served_since(client.clock.elapsed()).await?;
        Ok(None)
    };

    let measured = tokio::select! {
        ended = disruption => ended?,
        error = users.visit(session, &client) => return Err(error),
    };

    let Some((impact, moved)) = measured else {
        let impact = client.impact();
        // Planned work must not fail clients that never try again either.
        let passed = impact.is_within(drill) && impact.failed_at_first == 0;
        let mut summary = Summary::of(&impact, drill, passed);
        summary.details.push(impact.of_visitors());
        summary.conclude(session, drill, show);
        return Ok(passed);
    };

    let limit = Duration::from_secs(drill.rto_limit_s.into());
    let passed = impact.is_within(drill) && moved.max(impact.longest_wait) <= limit;
    let mut summary = Summary::of(&impact, drill, passed);
    summary.details.push(impact.of_visitors());
    let (moved, limit) = (moved.as_secs_f64(), limit.as_secs());
    summary
        .details
        .push(format!("all replicas ready on other nodes after {moved:.1} s (limit {limit} s)"));
    summary.conclude(session, drill, show);

    // Wait only after the users have stopped: they would take CPU time from the booting server.
    healthy(session).await?;
    Ok(passed)
}

/// Cuts power to a worker with a replica. Returns the impact, and how long it took until all
/// replicas were ready elsewhere.
async fn lose_worker(
    session: &Session,
    cluster: &Cluster,
    app: &App,
    client: &Client,
) -> Result<(Impact, Duration), CommandError> {
    let selector = format!("app={}", app.name);
    let pods = cluster.get(&[Kind::Pod], &selector).await?;
    let mut nodes: Vec<NodeName> =
        pods.nodes_of_ready_pods().filter_map(|node| NodeName::new(node).ok()).collect();
    // Preferably a worker that does nothing else, because the drill measures the loss of a worker.
    let fleet = &session.spec().fleet;
    nodes.sort_by_key(|node| fleet.node(node.as_str()).map(|it| it.components.len()));
    nodes.truncate(1);
    let lost = nodes.first().ok_or_else(|| {
        CommandError::new(Exit::DrillFailed, format!("{} has no replica that is ready", app.name))
            .hint("run `ennead deploy` first")
    })?;

    let replicas = usize::try_from(app.replicas).unwrap_or(usize::MAX);
    let check = || async {
        // The worker may have been part of the control plane.
        let pods = if cluster.is_on(lost) {
            async { Cluster::open(session).await?.get(&[Kind::Pod], &selector).await }.await
        } else {
            cluster.get(&[Kind::Pod], &selector).await
        };
        let pods = pods.map_err(|error| error.message)?;
        let elsewhere = pods.nodes_of_ready_pods().filter(|node| *node != lost.as_str()).count();
        let message = format!("{elsewhere} of {replicas} replicas are ready elsewhere");
        if elsewhere >= replicas { Ok(client.clock.elapsed()) } else { Err(message) }
    };

    let moved = async |cut| {
        let waiting = wait_until(SERVED_MAX, PODS_EVERY, check);
        let ready = tell_while("waiting for replicas on other workers", waiting).await;
        Ok(ready.or_exit(Exit::DrillFailed)?.saturating_sub(cut))
    };
    client.lose_power(session, &nodes, moved).await
}

/// Deploys, rolls back, and drains each worker in turn.
async fn change(
    session: &Session,
    cluster: &Cluster,
    app: &App,
    image: &str,
) -> Result<(), CommandError> {
    let settled = async || {
        cluster.rolled_out(&app.name).await.map_err(|Failure { why, .. }| {
            CommandError::new(Exit::DrillFailed, format!("{} does not run: {why}", app.name))
                .hint(format!("see `ennead logs {}`", app.name))
        })
    };

    on_node::deploy_one(session, cluster, app, image, IfUnchanged::Replace).await?;
    ennead_deploy::routes::wait_for_requests(cluster, &[app]).await?;

    say_with_time("rolling back");
    cluster.kubectl(&["rollout", "undo", &format!("deployment/{}", app.name)]).await?;
    settled().await?;

    for node in session.spec().fleet.running(components::KUBELET) {
        let drained = cluster.drain(&node.name).await;
        let moved = settled().await;
        cluster.uncordon(&node.name).await?;
        drained?;
        moved?;
        settled().await?;
    }
    Ok(())
}
