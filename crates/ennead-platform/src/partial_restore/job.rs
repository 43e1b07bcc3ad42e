//! Watches the units of a partial restore, stops them, and cleans up after them.

use std::time::Duration;

use ennead_audit::{Tally, Verdict};
use ennead_backup::partial::{ALL_OR_NOTHING, Cause, Done, End, Failure, Part, Report, Ticket};
use ennead_database::Text;
use ennead_database::superuser::Request;
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_model::{DatabaseName, NodeName, components};
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_terminal::units::size;
use futures::future::join_all;

use crate::database::{ask, primary};
use crate::disk_space::Disks;
use crate::progress::{TELL_EVERY, say_with_time, tell_while};
use crate::session::Session;
use crate::supabase;

/// The pause between two looks: at first, and at most.
const PAUSE: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(3));
/// How long one look at a node may take.
const LOOK_MAX: Duration = Duration::from_secs(12);
/// How long a command waits for a node that does not answer.
const SILENCE_MAX: Duration = Duration::from_mins(1);

/// One attempt of a restore.
pub struct Job<'a> {
    pub(super) session: &'a Session,
    pub ticket: Ticket,
}

/// What a look at one part has found.
enum Seen {
    Running,
    Ended(Box<End>),
    /// Why its node cannot be asked.
    Silent(String),
}

/// What the operator has been told.
struct Shown {
    /// How many steps of the copy's part, and of the primary's.
    steps: [usize; 2],
    doing: String,
    received: u64,
    has_failure: bool,
}

/// Returns a part's report on a node, or why it cannot be read.
pub(super) async fn look(
    session: &Session,
    node: &NodeName,
    part: Part,
) -> Result<Option<Report>, String> {
    let host = session.host(node);
    let report = clock::timeout(LOOK_MAX, Box::pin(part.look(&host))).await;
    report.ok_or_else(|| format!("{node} does not answer"))?.map_err(|error| chain(&error))
}

/// Records the end of a restore in the audit log, unless that has one already.
///
/// # Errors
/// The audit log cannot be written.
pub async fn record(session: &Session, ticket: &Ticket, end: &End) -> Result<(), CommandError> {
    let verdict = match end {
        Ok(_) => Verdict::Done,
        Err(Failure { cause: Cause::Stopped, .. }) => Verdict::Cancelled,
        Err(_) => Verdict::Failed,
    };
    let (changed, failed) = (u64::from(end.is_ok()), u64::from(verdict == Verdict::Failed));
    let tally = Tally { verdict, steps: 1, changed, failed, not_started: 0 };

    // A backup node can name any run, but the command must be a restore, and that run's.
    let command = ticket.command.as_str();
    match session.resume_audit(&ticket.run, command).await? {
        Some(run) if command.starts_with("restore ") => run.end(tally, true).await,
        _ => Ok(()),
    }
}

impl Job<'_> {
    /// Returns its parts with their nodes, the primary's first.
    fn parts(&self) -> impl Iterator<Item = (Part, &NodeName)> {
        let load = self.ticket.primary.as_ref().map(|node| (Part::Load, node));
        load.into_iter().chain([(Part::Copy, &self.ticket.copy)])
    }

    /// Asks its units to stop. [`Self::follow`] then tells how they have ended.
    pub async fn interrupt(&self) {
        for (part, node) in self.parts() {
            self.interrupt_part(part, node).await;
        }
    }

    async fn interrupt_part(&self, part: Part, node: &NodeName) {
        let host = self.session.host(node);
        let why = match clock::timeout(LOOK_MAX, Box::pin(part.interrupt(&host))).await {
            Some(Ok(())) => return,
            Some(Err(error)) => chain(&error),
            None => "it does not answer".to_owned(),
        };
        ui::say(format!("cannot stop the restore on {node}: {why}"));
    }

    /// Shows its progress until it ends. Stops it if a disk of any instance gets nearly full; by
    /// itself, it watches only the primary's.
    ///
    /// # Errors
    /// Its end is not known, because a node does not answer.
    pub async fn follow(&self) -> Result<End, CommandError> {
        let doing = "preparing".to_owned();
        let mut shown = Shown { steps: [0; 2], doing, received: 0, has_failure: false };
        let Some(node) = &self.ticket.primary else { return self.until_end(&mut shown).await };

        let disks = Disks::of_database(self.session);
        let full = match disks.watch(Box::pin(self.until_end(&mut shown))).await {
            Ok(end) => return end,
            Err(full) => full,
        };
        self.interrupt_part(Part::Load, node).await;

        let explain = |failure: Failure| {
            if failure.cause != Cause::Stopped {
                return failure;
            }
            let hints = full.hints.iter().map(Text::lossy).chain(failure.hints).collect();
            Failure { hints, ..Failure::new(Cause::Other, &full.message) }
        };
        Ok(self.until_end(&mut shown).await?.map_err(explain))
    }

    async fn until_end(&self, shown: &mut Shown) -> Result<End, CommandError> {
        let (mut pause, mut answered) = (PAUSE.0, Stopwatch::start());
        let mut quiet = (Stopwatch::start(), shown.steps);
        loop {
            let (copy, load) = self.see(shown).await;
            match (copy, load) {
                (_, Some(Seen::Ended(end))) if end.is_ok() => return Ok(*end),
                // It would wait for a copy that will never come.
                (Seen::Ended(end), Some(Seen::Running)) if end.is_err() => {
                    if let Some(node) = &self.ticket.primary {
                        self.interrupt_part(Part::Load, node).await;
                    }
                }
                (Seen::Ended(copy), Some(Seen::Ended(load))) => {
                    let hint = "the copy stays for a day: a restore without --to uses it";
                    return Ok(copy.and_then(|_| load.map_err(|failure| failure.hint(hint))));
                }
                // The copy may have taken hours, so it goes on.
                (Seen::Running, Some(Seen::Ended(end))) => {
                    if let (Err(failure), false) = (*end, shown.has_failure) {
                        say_with_time(&format!("{}; waiting for the copy", failure.message));
                        shown.has_failure = true;
                    }
                }
                (Seen::Ended(end), None) | (_, Some(Seen::Ended(end))) => return Ok(*end),
                (Seen::Running, _) | (_, Some(Seen::Running)) => answered = Stopwatch::start(),
                (Seen::Silent(why), None) | (_, Some(Seen::Silent(why))) => {
                    if let Some(failure) = self.failover().await {
                        return Ok(Err(failure));
                    }
                    if answered.elapsed() > SILENCE_MAX {
                        return Err(CommandError::failed(format!(
                            "cannot watch the restore: {why}"
                        ))
                        .hint("it goes on as long as its nodes run; run the same command again"));
                    }
                }
            }

            if quiet.1 != shown.steps {
                (quiet, pause) = ((Stopwatch::start(), shown.steps), PAUSE.0);
            } else if quiet.0.elapsed() + PAUSE.1 > TELL_EVERY {
                let received =
                    (shown.received > 0).then(|| format!("; {} received", size(shown.received)));
                say_with_time(&format!("still {}{}", shown.doing, received.unwrap_or_default()));
                quiet.0 = Stopwatch::start();
            }
            pause_for(pause).await;
            pause = (pause * 9 / 8).min(PAUSE.1);
        }
    }

    /// Looks at the copy's part and the primary's, and shows their new steps.
    async fn see(&self, shown: &mut Shown) -> (Seen, Option<Seen>) {
        let Self { session, ticket } = self;
        // In this order, no step of the copy is shown after one that has followed it.
        let load = match &ticket.primary {
            Some(node) => Some((node, look(session, node, Part::Load).await)),
            None => None,
        };
        let copy = look(session, &ticket.copy, Part::Copy).await;

        let copy = self.show(&ticket.copy, copy, shown, 0);
        (copy, load.map(|(node, report)| self.show(node, report, shown, 1)))
    }

    fn show(
        &self,
        node: &NodeName,
        report: Result<Option<Report>, String>,
        shown: &mut Shown,
        index: usize,
    ) -> Seen {
        let report = match report {
            Ok(Some(report)) if report.ticket == self.ticket => report,
            Ok(_) => {
                let message = format!("{node} has no record of the restore");
                let hint = "it did not start there, or another command has shown its result: see `ennead audit show`";
                return Seen::Ended(Box::new(Err(Failure::new(Cause::Other, message).hint(hint))));
            }
            Err(why) => return Seen::Silent(why),
        };

        for step in report.steps.iter().skip(shown.steps[index]) {
            say_with_time(step.as_str());
            shown.steps[index] += 1;
            shown.doing = step.to_string();
        }
        shown.received = shown.received.max(report.received);
        report.end.map_or(Seen::Running, |end| Seen::Ended(Box::new(end)))
    }

    /// Returns a failure if another node has become the primary.
    async fn failover(&self) -> Option<Failure> {
        let former = self.ticket.primary.as_ref()?;
        let now = primary(self.session).await.ok().filter(|now| now != former)?;
        let message =
            format!("the restore ran on {former}, which does not answer; {now} is the primary now");
        Some(Failure::new(Cause::Other, message).hint(ALL_OR_NOTHING))
    }

    /// Finishes a restore that has ended, records its end in the audit log, and removes it from the
    /// nodes.
    ///
    /// # Errors
    /// The audit log cannot be written.
    pub async fn conclude(&self, end: &mut End) -> Result<(), CommandError> {
        if let Ok(done) = end {
            self.finish(done).await;
        }
        record(self.session, &self.ticket, end).await?;
        self.clear().await;
        Ok(())
    }

    /// Does what the units on replicas may not have done yet, and what only this binary can.
    async fn finish(&self, done: &mut Done) {
        let Some(node) = &self.ticket.primary else { return };
        if let Some(replaced) = &done.replaced {
            let failures = self.disconnect_replicas(node, replaced).await;
            done.gaps.extend(failures);
        }

        if done.database == Some(supabase::database())
            && let Err(error) = supabase::renew_schemas(self.session).await
        {
            let why = error.message;
            done.gaps.push(Text::lossy(format!("Supabase may need `ennead deploy`: {why}")));
        }
    }

    /// Returns a warning for each replica whose clients could not be disconnected.
    async fn disconnect_replicas(&self, primary: &NodeName, replaced: &DatabaseName) -> Vec<Text> {
        let session = self.session;
        // By now, the operator may have dropped it.
        if !ask(session, primary, &Request::exists(replaced.clone())).await.unwrap_or(true) {
            return Vec::new();
        }

        let request = &Request::disconnect(replaced.clone());
        let replicas =
            session.spec().fleet.running(components::POSTGRES).filter(|node| node.name != *primary);
        let failures = join_all(replicas.map(async |node| {
            let why = ask(session, &node.name, request).await.err()?.message;
            Some(Text::lossy(format!(
                "clients of {} may read {replaced} until they connect again: {why}",
                node.name
            )))
        }));
        failures.await.into_iter().flatten().collect()
    }

    /// Stops its units, and removes their files from the nodes that answer. The others keep them
    /// for the next restore to find.
    pub async fn clear(&self) {
        let session = self.session;
        let clear = async |part: Part, node: &NodeName| {
            let report = look(session, node, part).await;
            // Another restore may have begun since.
            if report.is_ok_and(|report| report.is_some_and(|it| it.ticket == self.ticket)) {
                part.clear(&session.host(node)).await.or_exit(Exit::ApplyFailed)?;
            }
            Ok::<_, CommandError>(())
        };

        let replicas = session.spec().fleet.running(components::POSTGRES);
        let replicas = replicas.filter(|_| self.ticket.primary.is_some()).map(async |node| {
            let host = session.host(&node.name);
            // Such a unit does no harm, and ends by itself.
            let _ = clock::timeout(LOOK_MAX, Box::pin(Part::Disconnect.clear(&host))).await;
        });
        join_all(replicas).await;

        let parts = join_all(self.parts().map(|(part, node)| clear(part, node)));
        for error in tell_while("cleaning up", parts).await.into_iter().filter_map(Result::err) {
            ui::say(format!("cannot clean up after the restore: {}", error.message));
        }
    }
}
