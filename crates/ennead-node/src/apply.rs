//! Carries out an order.

use std::time::Duration;

use ennead_host::clock::Stopwatch;
use ennead_host::{Command, Host};
use ennead_model::order::ORDER_FORMAT_VERSION;
use ennead_model::outcome::REPORT_FORMAT_VERSION;
use ennead_model::{ActionReport, NodeAction, NodeOrder, NodeReport, Outcome};

use crate::action::{Done, Place, execute};
use crate::problem::Problem;
use crate::record::Record;
use crate::state::StateDirectory;

/// Timeout for writing what is in the page cache. A busy database may have gigabytes there.
const SYNC_MAX: Duration = Duration::from_mins(10);

/// Carries out an order's actions one after the other, and stops at the first failure.
///
/// All errors are in the report. A refused order (for another node, of an older generation or in an
/// unknown format) and state that cannot be written appear there as failed actions. An order with a
/// part to confirm is completed only by [`confirm`]. If the process is killed at any point, the
/// same order continues from there, because each action checks before it changes anything.
pub async fn apply(order: &NodeOrder, host: &dyn Host, state: &StateDirectory) -> NodeReport {
    let mut report = empty_report(order);
    let watch = Stopwatch::start();
    let component = order.component.as_str();

    let _lock = match accept(order, host, state).await {
        Ok(lock) => lock,
        Err(problem) => {
            report.actions.push(timed("accept the order", &watch, problem.into_outcome()));
            return report;
        }
    };

    let mut record = Record::begun(order);
    if order.once {
        if run_actions(order, &order.actions, host, state, &mut record, &mut report).await {
            sync(host, &mut report).await;
        }
        return report;
    }

    if let Err(problem) = state.write_record(host, component, &record).await {
        report.actions.push(timed("record the order", &watch, problem.into_outcome()));
        return report;
    }

    let is_complete = order.confirm.is_empty();
    if run_actions(order, &order.actions, host, state, &mut record, &mut report).await {
        store_record(order, is_complete, host, state, record, &mut report).await;
    }
    report
}

/// Carries out the part of an order that proves that new connections work. Call it over a
/// connection that was opened after [`apply`] ended. Only this completes the order.
///
/// Refuses the order, with a failed action in the report, unless [`apply`] of the same order was
/// the last one for its component.
pub async fn confirm(order: &NodeOrder, host: &dyn Host, state: &StateDirectory) -> NodeReport {
    let mut report = empty_report(order);
    let watch = Stopwatch::start();

    let begun = async {
        let lock = accept(order, host, state).await?;
        let record = state.read_record(host, order.component.as_str()).await?;
        let record = record.filter(|record| record.was_begun_by(order)).ok_or_else(|| {
            Problem::new("this order is not waiting for a confirmation")
                .hint("run the same command again")
        })?;
        Ok::<_, Problem>((lock, record))
    };
    let (_lock, mut record) = match begun.await {
        Ok(begun) => begun,
        Err(problem) => {
            report.actions.push(timed("accept the order", &watch, problem.into_outcome()));
            return report;
        }
    };

    if run_actions(order, &order.confirm, host, state, &mut record, &mut report).await {
        store_record(order, true, host, state, record, &mut report).await;
    }
    report
}

fn empty_report(order: &NodeOrder) -> NodeReport {
    NodeReport {
        format_version: REPORT_FORMAT_VERSION,
        node: order.node.clone(),
        component: order.component.clone(),
        generation: order.generation,
        actions: Vec::new(),
    }
}

/// Records what an order's actions left behind, and whether the order was completed.
async fn store_record(
    order: &NodeOrder,
    is_complete: bool,
    host: &dyn Host,
    state: &StateDirectory,
    mut record: Record,
    report: &mut NodeReport,
) {
    if is_complete && sync(host, report).await {
        record.applied.clone_from(&order.digest);
        record.outline.clone_from(&order.outline);
    }

    let watch = Stopwatch::start();
    if let Err(problem) = state.write_record(host, order.component.as_str(), &record).await {
        report.actions.push(timed("record what was applied", &watch, problem.into_outcome()));
    }
}

/// Carries out the actions; false if one failed.
async fn run_actions(
    order: &NodeOrder,
    actions: &[NodeAction],
    host: &dyn Host,
    state: &StateDirectory,
    record: &mut Record,
    report: &mut NodeReport,
) -> bool {
    let place = Place { host, state, component: &order.component };
    for action in actions {
        let watch = Stopwatch::start();
        let mut summary = action.summary();
        let outcome = match execute(place, action).await {
            Ok(Done::Changed) => Outcome::Changed,
            Ok(Done::Unchanged) => Outcome::Unchanged,
            Ok(Done::OutOfReach { key, why, changed }) => {
                summary = format!("{summary}: kept for the next boot; now {why}");
                record.out_of_reach.insert(key, why);
                if changed { Outcome::Changed } else { Outcome::Unchanged }
            }
            Err(problem) => problem.into_outcome(),
        };

        tracing::debug!(component = %order.component, action = %summary, ?outcome);
        let failed = matches!(outcome, Outcome::Failed { .. });
        report.actions.push(timed(&summary, &watch, outcome));
        if failed {
            return false;
        }
    }
    true
}

/// Flushes everything to the disk; false if that fails. Few of the commands in an order do that
/// themselves, so a power cut would undo work that the node has recorded and reported as done.
async fn sync(host: &dyn Host, report: &mut NodeReport) -> bool {
    let watch = Stopwatch::start();
    let sync = Command::new("sync").args(["--file-system", "/"]).deadline(SYNC_MAX);
    let Err(error) = host.run_ok(&sync).await else { return true };

    let outcome = Problem::from(error).into_outcome();
    report.actions.push(timed("write the changes to the disk", &watch, outcome));
    false
}

fn timed(action: &str, watch: &Stopwatch, outcome: Outcome) -> ActionReport {
    let took_ms = u64::try_from(watch.elapsed().as_millis()).unwrap_or(u64::MAX);
    ActionReport { action: action.to_owned(), outcome, took_ms }
}

/// Checks that the order is for this node and not outdated, and locks the component until the order
/// ends. The node is locked during the check of the generation. Otherwise, each of two concurrent
/// orders could find itself the newest.
async fn accept(
    order: &NodeOrder,
    host: &dyn Host,
    state: &StateDirectory,
) -> Result<crate::state::LockGuard, Problem> {
    if order.format_version != ORDER_FORMAT_VERSION {
        let (given, supported) = (order.format_version, ORDER_FORMAT_VERSION);
        return Err(Problem::new(format!(
            "the order has format {given}; this binary supports {supported}"
        ))
        .hint("the binary on the node has another version: run `ennead up` again"));
    }

    state.prepare(host).await?;
    let lock = state.lock(&format!("component-{}", order.component)).await?;
    let _node = state.lock("node").await?;
    state.accept(host, order).await?;
    Ok(lock)
}

#[cfg(test)]
#[path = "apply_tests.rs"]
mod tests;
