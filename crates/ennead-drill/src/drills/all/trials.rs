//! Runs one case of `drill all`, while a client writes and visitors send requests.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use ennead_audit::unfinished_update;
use ennead_model::{App, NodeName};
use ennead_planner::plan::{node_by_node, reboot_plan};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_platform::{Global, operation};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use tokio_util::sync::CancellationToken;

use super::{Choice, Trial};
use crate::drills::apps::wait_for_spread;
use crate::drills::database::ground;
use crate::drills::writer::Writer;
use crate::evidence::{Case, Limit, PAUSE_MIN_S};
use crate::frame::{healthy, stopped};
use crate::steady::probe_node;
use crate::traffic::addresses::{Addresses, resolve};
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::users::{CHANGES, Page, Users, VISITS};
use crate::verdict::judge;
use crate::{DrillOptions, Fault, MarkKind, Progress, Timing, may_begin, operator, rehearse};

/// How long the servers of a case may take to rejoin. Several may boot and catch up at once.
const REJOIN_MAX: Duration = Duration::from_mins(10);
/// The client of a rolling reboot stops by itself after this time.
const REBOOT_MAX: Duration = Duration::from_hours(6);

pub(super) struct Trials<'a> {
    pub(super) global: &'a Global,
    pub(super) session: &'a Session,
    pub(super) app: Option<&'a App>,
    pub(super) allowed_s: Option<u32>,
    pub(super) cancel: CancellationToken,
    /// Writes the report with what a killed run would leave broken; `None` once that is repaired.
    pub(super) note_broken: &'a (dyn Fn(Option<String>) + Sync),
}

impl Trials<'_> {
    /// Returns the result, and whether the next case may begin. Adds what the nodes run to
    /// `versions`.
    pub(super) async fn take(
        &self,
        choice: &Choice,
        versions: &mut BTreeMap<String, String>,
    ) -> (Case, bool) {
        let mut case = Case::new(choice.name.clone(), choice.title.clone());
        let taken = match &choice.trial {
            Trial::Impossible(why) => {
                case.leave_unproven(why);
                Ok(())
            }
            Trial::RestoreTest => self.test_a_restore(&mut case).await,
            Trial::Reboot { .. } | Trial::Fault(_) => {
                Box::pin(self.with_visitors(choice, &mut case, versions)).await
            }
        };
        match &taken {
            Ok(()) => {}
            Err(_) if self.cancel.is_cancelled() => case.leave_unproven(stopped().message),
            Err(error) => case.fail(&error.message),
        }

        let has_lost = case.writes.as_ref().is_some_and(|it| it.lost > 0);
        (case, taken.is_ok() && !has_lost)
    }

    /// Waits for a step that is safe to abandon.
    async fn unless_stopped<T>(
        &self,
        step: impl Future<Output = Result<T, CommandError>>,
    ) -> Result<T, CommandError> {
        self.cancel.run_until_cancelled(Box::pin(step)).await.ok_or_else(stopped)?
    }

    fn limit(&self, computed_s: u32) -> (Limit, Duration) {
        let seconds = computed_s.max(PAUSE_MIN_S).max(self.allowed_s.unwrap_or(0));
        let limit = Limit { computed_s: Some(computed_s), limit_s: Some(seconds.into()) };
        (limit, Duration::from_secs(seconds.into()))
    }

    async fn test_a_restore(&self, case: &mut Case) -> Result<(), CommandError> {
        if ennead_components::wal_archive::repository_nodes(&self.session.spec().fleet).is_empty()
            && self.session.spec().options.backup.bucket.is_none()
        {
            case.fail("the platform keeps no backups: list `backup` on a node");
            return Ok(());
        }

        self.unless_stopped(healthy(self.session)).await?;
        let test = async {
            let ran = operator::ennead(self.global, &["backup", "test"]).await;
            ran.map_err(|why| CommandError::new(Exit::DrillFailed, why))
        };
        let output = self.unless_stopped(test).await?;
        case.details = output.stdout_text().lines().map(|it| it.trim().to_owned()).collect();
        if !output.success() {
            case.fail(format!("`ennead backup test` has failed: {}", output.stderr_tail()));
        }
        Ok(())
    }

    /// Causes the failure while visitors ask for a page, and judges what they have noticed.
    async fn with_visitors(
        &self,
        choice: &Choice,
        case: &mut Case,
        versions: &mut BTreeMap<String, String>,
    ) -> Result<(), CommandError> {
        let session = self.session;
        self.unless_stopped(healthy(session)).await?;
        if let Some(app) = self.app {
            self.unless_stopped(wait_for_spread(session, app)).await?;
        }

        let (client, fault_at) = (Client::start(), OnceLock::new());
        let Some(entry) = session.spec().fleet.entries.values().next() else {
            case.details
                .push("the platform has no public address, so it has no visitors".to_owned());
            return self.cause(choice, case, versions, None, &fault_at).await;
        };
        let addresses = Addresses::new(&match entry.steering_dns() {
            Some(dns) => resolve(session, dns).await?,
            None => vec![session.public_address().await?],
        });
        // Planned work may hold requests for a moment, but must not fail them.
        let pace = if matches!(choice.trial, Trial::Reboot { .. }) { CHANGES } else { VISITS };
        let page = self.app.map_or_else(Page::of_entry, Page::of);
        let users = self.unless_stopped(Users::meet(page, &addresses, pace, SERVED_MAX)).await?;

        // If the visitors fail, the case must go on, or its servers would stay off.
        let visits = async {
            tracing::warn!(
                "the visitors have stopped: {}",
                users.visit(session, &client).await.message
            );
            std::future::pending().await
        };
        let caused = tokio::select! {
            caused = Box::pin(self.cause(choice, case, versions, Some(&client), &fault_at)) => caused,
            never = visits => never,
        };

        // A switchover may have prepared the fault.
        let Some(&fault_at) = fault_at.get() else { return caused };
        let (impact, (limit, longest)) =
            (client.impact_since(fault_at), self.limit(choice.visitors_s));
        case.add_visitors(&impact, fault_at, limit);
        if impact.longest_outage > longest {
            let (pause, limit) = (impact.longest_outage.as_secs_f64(), longest.as_secs());
            case.fail(format!(
                "visitors were not served well for {pause:.1} s, the limit is {limit} s"
            ));
        }
        case.details.extend(impact.error.map(|it| format!("the first error of a visitor: {it}")));
        caused
    }

    /// Fails if the platform has not recovered. Sets `fault_at` by the visitors' clock.
    async fn cause(
        &self,
        choice: &Choice,
        case: &mut Case,
        versions: &mut BTreeMap<String, String>,
        visitors: Option<&Client>,
        fault_at: &OnceLock<Duration>,
    ) -> Result<(), CommandError> {
        let note_the_fault = || {
            if let Some(client) = visitors {
                fault_at.get_or_init(|| client.clock.elapsed());
            }
        };
        let Trial::Fault(fault) = &choice.trial else {
            note_the_fault();
            return Box::pin(self.reboot(choice, case)).await;
        };

        let (info, options) = (ground(self.session)?, self.options(choice, fault, visitors));
        if let Err(why) = may_begin(self.session, &info, &options) {
            case.leave_unproven(why.to_string());
            return Ok(());
        }
        let tell = |progress: Progress| {
            match progress.mark {
                Some(MarkKind::FaultAsked) => {
                    (self.note_broken)(Some(left_by(fault, &progress.text)));
                    note_the_fault();
                }
                Some(MarkKind::MendConfirmed) => (self.note_broken)(None),
                _ => {}
            }
            say_with_time(&format!("  {}", progress.text));
        };
        let rehearsal = Box::pin(rehearse(self.session, &info, &options, &tell, &self.cancel));
        let report = tell_while(&choice.name, rehearsal).await.or_exit(Exit::DrillFailed)?;
        versions.extend(report.versions);

        let mut has_recovered = false;
        for run in report.runs {
            case.caused += usize::from(run.at_us(MarkKind::FaultConfirmed).is_some());
            if self.cancel.is_cancelled() && run.measured.is_none() {
                for reason in run.unrepaired {
                    case.fail(reason);
                }
                return Err(stopped());
            }
            has_recovered = run.at_us(MarkKind::Healthy).is_some();
            case.add_run(run, self.limit(choice.writes_s).0);
        }
        let unhealthy = || CommandError::new(Exit::DrillFailed, "the platform is not healthy");
        has_recovered.then_some(()).ok_or_else(unhealthy)
    }

    fn options(&self, choice: &Choice, fault: &Fault, visitors: Option<&Client>) -> DrillOptions {
        let (usual, rto_limit) = (DrillOptions::of(fault.clone()), self.limit(choice.writes_s).1);
        // Past its limit, a case has failed. It still waits a while, to measure by how much.
        let patience = self.limit(choice.visitors_s).1 + usual.timing.writes_deadline;
        let timing = Timing {
            steady_deadline: usual.timing.healthy_deadline,
            writes_deadline: usual.timing.writes_deadline.max(rto_limit),
            healthy_deadline: REJOIN_MAX,
            ..usual.timing
        };
        let visitors = visitors.map(|client| (client.clone(), patience));
        DrillOptions { rto_limit, timing, visitors, hits_primary: true, ..usual }
    }

    /// Updates every node as if each had to reboot.
    async fn reboot(&self, choice: &Choice, case: &mut Case) -> Result<(), CommandError> {
        const COMMAND: &str = "drill all";
        let session = self.session;
        let mut lock = Some(session.lock(COMMAND, false).await?);
        // This would install the harmful package on more nodes, and count as a person's all-clear.
        if unfinished_update(&session.audited_runs().await?).is_some() {
            let why = "an unattended update has stopped: run `ennead node update` by hand first";
            case.leave_unproven(why.to_owned());
            return Ok(());
        }

        let plan = session.decide(&session.observe().await?, &[], reboot_plan);
        operation::refuse_blocked(&plan)?;

        // The client's own node reboots too. So it writes elsewhere at first, and then on the node
        // that has rebooted first.
        let (parts, fleet) = (node_by_node(&plan), &session.spec().fleet);
        let nothing =
            || CommandError::new(Exit::DrillFailed, "no node is left for the client that writes");
        let first: NodeName = plan
            .steps
            .iter()
            .find_map(|it| Some(it.task.as_ref()?.node.clone()))
            .ok_or_else(nothing)?;
        let other = probe_node(fleet, std::slice::from_ref(&first));
        let other = other.or_else(|| fleet.nodes.keys().find(|it| **it != first).cloned());

        for (node, parts) in [(&other.ok_or_else(nothing)?, &parts[..1]), (&first, &parts[1..])] {
            let writer = Writer::start(session, node, REBOOT_MAX).await?;
            let rebooted = async {
                writer.written().await?;
                for part in parts {
                    if self.cancel.is_cancelled() {
                        return Err(stopped());
                    }
                    let lock = match lock.take() {
                        Some(lock) => lock,
                        None => session.lock(COMMAND, false).await?,
                    };
                    let task = part.steps.iter().find_map(|it| it.task.as_ref());
                    (self.note_broken)(task.map(|it| {
                        format!("{} is out of use; `ennead node update` puts it back", it.node)
                    }));
                    // An interrupt waits until this node is in use again.
                    operation::execute_until(
                        session,
                        "update",
                        lock,
                        part,
                        &CancellationToken::new(),
                    )
                    .await?;
                    (self.note_broken)(None);
                    case.caused += 1;
                }
                self.unless_stopped(healthy(session)).await
            };
            let rebooted = Box::pin(rebooted).await;

            let (limit, longest) = self.limit(choice.writes_s);
            let (measured, history) = writer.check().await.map_err(CommandError::failed)?;
            case.add_writes(&measured, history, limit);
            for reason in judge(&measured, longest) {
                case.fail(reason);
            }
            rebooted.inspect_err(|_| {
                say_with_time("`ennead node update` puts a node that is left out of use back");
            })?;
        }
        Ok(())
    }
}

/// Describes what a fault leaves broken, given the text of the step that caused it.
fn left_by(fault: &Fault, step: &str) -> String {
    let what = step.split_once(": ").map_or(step, |(_, what)| what);
    match fault {
        Fault::PowerLoss { .. } | Fault::SiteLoss { .. } => {
            format!("these servers are off: {what}; `ennead up` switches them on")
        }
        _ => format!("its fault is not repaired: {what}; see `ennead status`"),
    }
}
