//! Writes a run's records to the audit log: one before the first change, one for each further plan,
//! and one at the end.

use std::sync::Arc;
use std::time::Duration;

use ennead_audit::{
    AuditLog, Ending, Event, FOUND_EMPTY, LogError, Outdated, Run, Tally, Verdict, Who, keepers,
    outdated, runs, since_deletion,
};
use ennead_executor::audit::{Recorder, Seen};
use ennead_executor::walk::WalkReport;
use ennead_host::{Command, clock, environment};
use ennead_model::{Digest, NodeName, Plan, sha256_hex};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_terminal::units::minute;
use ennead_vault::VaultFiles;
use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::{Purpose, Session};
use crate::{Global, paths};

const JOURNAL_MAX: Duration = Duration::from_secs(5);
/// How long a shell waits until the nodes have its record. Otherwise, they get it with the next
/// run.
const ACCESS_MAX: Duration = Duration::from_secs(2);

/// A run in progress.
pub struct AuditRun<'a> {
    session: &'a Session,
    recorder: Recorder,
    command: String,
    begun: Digest,
    /// The node whose journal has its beginning.
    witness: Option<NodeName>,
}

impl Session {
    /// Records the beginning of a run. Must be called before its first change.
    ///
    /// `command` names the operation, such as `update` or `rollback shop`. All versions of ennead
    /// read these names, so they stay when a command is renamed.
    ///
    /// # Errors
    /// The log on this machine cannot be written, or is damaged; the platform has newer secrets
    /// than those that the run would send. Nodes that do not answer are not an error.
    pub async fn begin_audit(
        &self,
        command: &str,
        plan: Option<&Plan>,
    ) -> Result<AuditRun<'_>, CommandError> {
        let (recorder, pool, nodes) = (self.recorder()?, self.pool.as_ref(), self.pool.names());
        let seen = recorder.fetch(pool, &nodes).await.map_err(|error| nothing_changed(&error))?;

        let sends_secrets = self.purpose == Purpose::Change;
        if sends_secrets && self.is_newest.get().is_none() {
            self.refuse_older(&recorder, &seen, false)?;
        }

        let revision = self.raised_revision.get().copied().unwrap_or_else(|| self.vault.revision());
        let make = |copies_seen| Event::Began {
            command: command.to_owned(),
            spec_sha256: Digest(self.spec_sha256.clone()),
            secrets_revision: sends_secrets.then_some(revision),
            plan_sha256: plan.map(digest),
            copies_seen,
        };
        let begun = recorder.record_after(seen, pool, &nodes, clock::now(), make);
        let begun = begun.await.map_err(|error| nothing_changed(&error))?;
        begun.notes.iter().for_each(|note| ui::say(format!("audit: {note}")));

        let hash = begun.hash.unwrap_or_else(|| Digest(String::new()));
        let (command, witness) = (command.to_owned(), begun.copied.into_iter().next());
        let run = AuditRun { session: self, recorder, command, begun: hash, witness };
        // The change need not wait for this.
        tokio::spawn(run.journal(json!({ "run": "began" })));
        Ok(run)
    }

    /// Returns a run that an earlier command has begun, to record its end. Returns `None` if it has
    /// an end already, or if the log has no run of this `command` with this [`AuditRun::hash`].
    ///
    /// # Errors
    /// The log on this machine cannot be read.
    pub async fn resume_audit(
        &self,
        hash: &Digest,
        command: &str,
    ) -> Result<Option<AuditRun<'_>>, CommandError> {
        let is_open = |run: &Run| {
            run.hash == *hash && run.command == command && run.ending == Ending::Unknown
        };
        if !self.audited_runs().await?.iter().any(is_open) {
            return Ok(None);
        }
        let (recorder, command) = (self.recorder()?, command.to_owned());
        let (begun, witness) = (hash.clone(), recorder.keepers.first().cloned());
        Ok(Some(AuditRun { session: self, recorder, command, begun, witness }))
    }

    /// Runs a change of `steps` parts between two records of the audit log.
    ///
    /// # Errors
    /// The change's error, or that of [`Session::begin_audit`].
    pub async fn audited<T>(
        &self,
        command: &str,
        steps: usize,
        change: impl Future<Output = Result<T, CommandError>>,
    ) -> Result<T, CommandError> {
        self.audited_with(command, steps, async |_| change.await).await
    }

    /// Like [`Session::audited`], for a change that records plans on its way.
    pub async fn audited_with<T>(
        &self,
        command: &str,
        steps: usize,
        change: impl AsyncFnOnce(&AuditRun<'_>) -> Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        let audit = self.begin_audit(command, None).await?;
        let done = Box::pin(change(&audit)).await;

        let (steps, failed) = (u64::try_from(steps).unwrap_or(u64::MAX), u64::from(done.is_err()));
        let verdict = if done.is_ok() { Verdict::Done } else { Verdict::Failed };
        let tally =
            Tally { verdict, steps, changed: steps.saturating_sub(failed), failed, not_started: 0 };
        let ended = audit.end(tally, true).await;
        done.and_then(|value| ended.map(|()| value))
    }

    /// Records that the operator opens a shell or a console. Neither a broken log nor a silent node
    /// may block that access, because the operator may need it to repair them.
    pub async fn note_access(&self, command: &str) {
        let noted = async {
            let (recorder, pool, at) = (self.recorder()?, self.pool.as_ref(), clock::now());
            let event = |_| Event::Accessed { command: command.to_owned() };
            self.find_nodes().await?;
            let copied =
                clock::timeout(ACCESS_MAX, recorder.record(pool, &recorder.keepers, at, event));
            if let Some(copied) = Box::pin(copied).await {
                return copied.map(drop).or_exit(Exit::Internal);
            }

            if recorder.log.examine().or_exit(Exit::Internal)?.0.iter().all(|it| it.at != at) {
                recorder.record(pool, &[], at, event).await.or_exit(Exit::Internal)?;
            }
            Ok(())
        };
        if let Err(CommandError { message, .. }) = Box::pin(noted).await {
            ui::say(format!("audit: this is not recorded: {message}"));
        }
    }

    /// Refuses secrets or a spec that are older than those on the platform, unless the operator
    /// agrees.
    ///
    /// # Errors
    /// The operator does not agree, or the errors of [`Session::begin_audit`].
    pub async fn require_newest(&self) -> Result<(), CommandError> {
        self.refuse_revoked_keys()?;
        let recorder = self.recorder()?;
        let seen = recorder.fetch(self.pool.as_ref(), &self.pool.names()).await;
        self.refuse_older(&recorder, &seen.map_err(|error| nothing_changed(&error))?, true)?;
        self.allow_older();
        Ok(())
    }

    /// Returns the runs of all operators.
    pub async fn audited_runs(&self) -> Result<Vec<Run>, CommandError> {
        let recorder = self.recorder()?;
        let records = recorder.catch_up(self.pool.as_ref(), &recorder.keepers, clock::now()).await;
        Ok(runs(&records.or_exit(Exit::Internal)?))
    }

    /// Records that the cloud is empty, if this machine's log still has rollouts. Otherwise, their
    /// specs would count as older ones of the next platform.
    ///
    /// # Errors
    /// Fails in the same cases as [`Session::begin_audit`].
    pub async fn note_empty_cloud(&self) -> Result<(), CommandError> {
        let log = self.recorder()?.log.examine().map_err(|error| nothing_changed(&error))?;
        if since_deletion(&runs(&log.0)).iter().all(|run| run.command != "up") {
            return Ok(());
        }
        let run = self.begin_audit(FOUND_EMPTY, None).await?;
        run.end(Tally { verdict: Verdict::Done, ..nothing_yet() }, false).await
    }

    /// Lets the session send secrets that are older than those on the platform.
    pub fn allow_older(&self) {
        self.is_newest.get_or_init(|| ());
    }

    fn refuse_older(
        &self,
        recorder: &Recorder,
        seen: &Seen,
        spec_too: bool,
    ) -> Result<(), CommandError> {
        let records = recorder.merge(seen, clock::now());
        let runs = runs(&records.map_err(|error| nothing_changed(&error))?);

        let spec = Digest(self.spec_sha256.clone());
        let has_revision = |revision| self.vault.descends_from(revision);
        let (what, newer, hint) = match outdated(&runs, &spec, has_revision) {
            Some(Outdated::Spec(_)) if !spec_too => return Ok(()),
            None => return Ok(()),
            Some(Outdated::Secrets(newer)) => {
                let vault = self.operator_vault.path();
                let what = format!("{vault} is older than the secrets that the platform runs");
                (what, newer, format!("copy {vault} from {}", newer.who.name))
            }
            Some(Outdated::Spec(newer)) => {
                let what =
                    format!("{} was rolled out before, and replaced since", self.global.spec);
                (what, newer, format!("copy the newer spec from {}", newer.who.name))
            }
        };

        let time = minute(newer.at);
        let message = format!("{what}: {} rolled out a newer one on {time}", newer.who.name);
        let platform = &self.spec.platform;
        if ui::can_ask() {
            ui::say(format!("{message}."));
            let question = format!("Type {platform} to go back to the older one:");
            if ui::prompt(&question).as_ref() == Some(platform) {
                return Ok(());
            }
        }

        Err(CommandError::blocked(message)
            .hint(hint)
            .hint("or go back to the older one with `ennead up --allow-older`"))
    }

    /// Returns what writes this operator's records to the audit log and its copies.
    pub fn recorder(&self) -> Result<Recorder, CommandError> {
        Ok(Recorder {
            log: AuditLog::new(paths::audit_log(&self.global, &self.spec)),
            platform: self.spec.platform.clone(),
            who: who(&self.global)?,
            keepers: keepers(&self.spec.fleet),
        })
    }
}

impl AuditRun<'_> {
    /// Returns the hash of its first record.
    pub fn hash(&self) -> Digest {
        self.begun.clone()
    }

    /// Records that the run continues with another plan. Must be called before that plan's first
    /// change.
    ///
    /// # Errors
    /// Fails in the same cases as [`Session::begin_audit`].
    pub async fn go_on(&self, plan: &Plan) -> Result<(), CommandError> {
        let event = |_| Event::WentOn { run: self.begun.clone(), plan_sha256: digest(plan) };
        // The record must be on this machine's disk before the plan changes anything. Nodes receive
        // it at the end of the run.
        let pool = self.session.pool.as_ref();
        let written = self.recorder.record(pool, &[], clock::now(), event).await;
        written.map(drop).map_err(|error| nothing_changed(&error))
    }

    /// Records the result of the run, and sends all new records to the nodes that keep copies.
    /// `nodes` is false if they were just deleted.
    ///
    /// # Errors
    /// The log on this machine cannot be written.
    pub async fn end(self, tally: Tally, nodes: bool) -> Result<(), CommandError> {
        let keepers: &[NodeName] = if nodes { &self.recorder.keepers } else { &[] };
        let event = |_| Event::Ended { run: self.begun.clone(), tally };
        let pool = self.session.pool.as_ref();
        let (run, changed, failed) = (tally.verdict, tally.changed, tally.failed);
        let end = json!({ "run": run, "changed": changed, "failed": failed });
        let journal = async {
            if nodes {
                self.journal(end).await;
            }
        };

        let write = self.recorder.record(pool, keepers, clock::now(), event);
        let (written, ()) = tokio::join!(write, journal);
        let written = written.map_err(|error| {
            let what = format!("the run ended, but its result is not in the audit log: {error}");
            CommandError::new(Exit::Internal, what).hint("see `ennead audit verify`")
        })?;

        written.notes.iter().for_each(|note| ui::say(format!("audit: {note}")));
        Ok(())
    }

    /// Writes to the systemd journal of a node, so that `ennead logs` finds the change. The audit
    /// log does not depend on this.
    fn journal(&self, mut what: Value) -> BoxFuture<'static, ()> {
        what["who"] = self.recorder.who.name.as_str().into();
        what["command"] = self.command.as_str().into();
        let write = Command::new("logger").args(["--tag", "ennead-audit"]);
        let write = write.stdin(what.to_string()).deadline(JOURNAL_MAX);

        let (pool, node) = (Arc::clone(&self.session.pool), self.witness.clone());
        Box::pin(async move {
            if let Some(node) = node
                && let Err(error) = pool.run(&node, &write).await
            {
                tracing::debug!(%node, %error, "could not write the change to the journal");
            }
        })
    }
}

fn digest(plan: &Plan) -> Digest {
    // Serializing a plan cannot fail.
    Digest(sha256_hex(serde_json::to_string(plan).unwrap_or_default()))
}

fn who(global: &Global) -> Result<Who, CommandError> {
    let files = VaultFiles::beside(&global.spec, &paths::config_home());
    Ok(Who { name: environment::person(), key: files.recipient().or_exit(Exit::Usage)? })
}

fn nothing_changed(error: &LogError) -> CommandError {
    let hint = match error {
        LogError::Damaged { path, .. } | LogError::Head { path, .. } => {
            let path = path.as_str().trim_end_matches(".head");
            format!(
                "see `ennead audit verify`; when the reason is known, move {path} and {path}.head \
                 away together: the next run continues from the nodes' copies"
            )
        }
        _ => "ennead records every change in the audit log first; make the log writable".to_owned(),
    };
    let what = format!("nothing was changed: {}", ennead_terminal::error::chain(error));
    CommandError::new(Exit::Internal, what).hint(hint)
}

/// Adds the result of a plan to those of earlier plans.
pub fn add_walk(tally: &mut Tally, report: &WalkReport) {
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    tally.steps += number(report.steps.len());
    tally.changed += number(report.changed());
    tally.failed += number(report.failed().count());
    tally.not_started += number(report.not_started().count());
    tally.verdict = match (report.cancelled, report.is_done()) {
        (_, true) => Verdict::Done,
        (true, false) => Verdict::Cancelled,
        (false, false) => Verdict::Failed,
    };
}

/// Returns the tally of a run that has done nothing yet. It counts as failed until it is updated.
pub fn nothing_yet() -> Tally {
    Tally { verdict: Verdict::Failed, steps: 0, changed: 0, failed: 0, not_started: 0 }
}
