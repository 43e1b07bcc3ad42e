//! What comes before and after a drill.

use std::time::Duration;

use ennead_audit::{Tally, Verdict};
use ennead_components::{postgres, valkey};
use ennead_model::{Inventory, Node, Role, components};
use ennead_planner::plan::MAINTENANCE;
use ennead_platform::leaders::roles;
use ennead_platform::progress::tell_while;
use ennead_platform::session::{Session, cancelled_by_ctrl_c, nothing_yet};
use ennead_platform::status::status_of;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::steady::problems;
use crate::waiting::observe_until;
use crate::{Drill, Platform as _};

/// How long the platform may take to become healthy.
const HEALTHY_MAX: Duration = Duration::from_mins(5);

/// Shortest pause between observations.
const HEALTHY_EVERY: Duration = Duration::from_secs(1);

/// Runs a drill and records it in the audit log. `rehearsal` returns whether it passed.
pub(crate) async fn audited(
    session: &Session,
    drill: &Drill,
    rehearsal: impl Future<Output = Result<bool, CommandError>>,
) -> Result<Exit, CommandError> {
    require_all_in_use(session).await?;
    let audit = session.begin_audit(&format!("drill {}", drill.name), None).await?;
    let done = session.keeping_primaries(rehearsal).await;
    let passed = matches!(done, Ok(true));
    let verdict = if passed { Verdict::Done } else { Verdict::Failed };
    let failed = u64::from(!passed);
    audit.end(Tally { verdict, steps: 1, changed: 1, failed, ..nothing_yet() }, true).await?;
    done.map(|passed| if passed { Exit::Done } else { Exit::DrillFailed })
}

/// Returns the error of a drill that Ctrl-C has stopped.
pub(crate) fn stopped() -> CommandError {
    CommandError::new(Exit::DrillFailed, "the drill was stopped")
}

/// Returns a token that Ctrl-C, a closed terminal and `kill` cancel. The process says `first`, and
/// keeps running after these signals, so that it can undo what it has done.
pub fn cancelled_by_any_signal(first: &'static str) -> Result<CancellationToken, CommandError> {
    let kinds = [SignalKind::interrupt(), SignalKind::hangup(), SignalKind::terminate()];
    cancel_on(&kinds, CancellationToken::new(), first)
}

/// Like [`cancelled_by_any_signal`], for a drill that cuts power. A second Ctrl-C ends the process.
pub fn cancelled_during_power_cuts() -> Result<CancellationToken, CommandError> {
    let kinds = [SignalKind::hangup(), SignalKind::terminate()];
    cancel_on(&kinds, cancelled_by_ctrl_c()?, "all servers are switched on first")
}

fn cancel_on(
    kinds: &[SignalKind],
    token: CancellationToken,
    first: &'static str,
) -> Result<CancellationToken, CommandError> {
    for &kind in kinds {
        let (mut signals, token) = (signal(kind).or_exit(Exit::Internal)?, token.clone());
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                ui::say(format!("Stopping; {first}."));
                token.cancel();
            }
        });
    }
    Ok(token)
}

/// Fails if the platform does not allow drills.
pub(crate) fn require_permission(session: &Session) -> Result<(), CommandError> {
    if session.allows_drills() {
        return Ok(());
    }
    Err(CommandError::new(Exit::DrillFailed, "the spec does not allow drills here")
        .hint("if drills may disrupt the platform, set `drills = true` under [platform]"))
}

/// Fails while a node is out of use: a drill's fault would be the second one.
pub(crate) async fn require_all_in_use(session: &Session) -> Result<(), CommandError> {
    for (node, server) in &session.observe_cloud().await?.cloud.servers {
        let Some(operation) = server.maintenance() else { continue };
        let hint = if operation == MAINTENANCE {
            format!("end it with `ennead node maintenance {node} --end`")
        } else {
            "`ennead status` shows the command that finishes it".to_owned()
        };
        let message = format!("{node} is out of use for its {operation}, so no drill begins");
        return Err(CommandError::blocked(message).hint(hint));
    }
    Ok(())
}

/// Guards fence and switch over only a few times in a row. Resets their count, so that a drill
/// holds up neither its next fault nor a real one.
pub(crate) async fn reset_guards(session: &Session) -> Result<(), CommandError> {
    let Some(node) = session.spec().fleet.running(components::GUARD).next() else { return Ok(()) };
    session.reset_fence_count(&node.name).await.or_exit(Exit::DrillFailed)
}

/// Waits until the whole platform is healthy.
pub async fn healthy(session: &Session) -> Result<(), CommandError> {
    let judge = |inventory: &Inventory| {
        let status = status_of(session.spec(), session.endpoint(), inventory);
        if let Some(apps) = &status.short_of_replicas {
            return Err(format!("short of replicas: {apps}"));
        }
        if !status.healthy {
            let nodes = session.spec().fleet.nodes.values();
            let first = nodes.flat_map(|node| problems(node, inventory)).next();
            return Err(first.unwrap_or_else(|| "not everything is healthy".to_owned()));
        }

        // An old primary that has just come back also reports that it is healthy.
        let roles = roles(inventory, postgres::COMPONENT.name);
        let primaries = roles.iter().filter(|(_, role)| *role == Role::Primary).count();
        if !roles.is_empty() && primaries != 1 {
            return Err(format!("postgres has {primaries} primaries"));
        }

        let fleet = &session.spec().fleet;
        for cache in valkey::caches(fleet) {
            let observe = |node: &Node| inventory.observation(node.name.as_str(), valkey::NAME);
            let instances = fleet.running(valkey::NAME).filter_map(observe);
            // A cache that was never deployed has no primary.
            let primaries = instances.filter(|it| valkey::leads(it, &cache)).count();
            if primaries > 1 {
                return Err(format!("the cache of {} has {primaries} primaries", cache.name));
            }
        }
        Ok(())
    };

    let nodes: Vec<&Node> = session.spec().fleet.nodes.values().collect();
    let waiting = Box::pin(observe_until(session, &nodes, HEALTHY_MAX, HEALTHY_EVERY, judge));
    let waited = tell_while("waiting until the platform is healthy", waiting).await;
    waited.map_err(|late| {
        CommandError::new(Exit::DrillFailed, format!("the platform is not healthy: {late}"))
            .hint("`ennead status` shows each node")
    })
}
