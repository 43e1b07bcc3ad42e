//! Groups records into runs: what was done, by whom, and how it ended.

use ennead_model::Digest;
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use crate::record::{Event, Record, Tally, Verdict, Who};

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "ending", rename_all = "snake_case")]
pub enum Ending {
    /// The log has no record of the run's end: ennead is still running, or was killed.
    Unknown,
    /// It opened a shell or a console, whose end is not recorded.
    Access,
    Ended {
        at: Timestamp,
        tally: Tally,
    },
}

/// A run of ennead that changed something, or tried to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Run {
    /// Sequence number of its first record.
    pub sequence: u64,
    /// Hash of its first record.
    pub hash: Digest,
    /// When it began.
    pub at: Timestamp,
    /// Who started it.
    pub who: Who,
    /// What was requested.
    pub command: String,
    /// Digest of the spec's text.
    pub spec_sha256: Digest,
    /// Revision of the secrets file; `None` if the command sends no secrets.
    pub secrets_revision: Option<u64>,
    pub plans: Vec<Digest>,
    /// How it ended.
    pub ending: Ending,
}

impl Run {
    /// Creates the run that begins with this record, without a spec, secrets or plans.
    fn new(first: &Record, command: &str, ending: Ending) -> Self {
        Self {
            sequence: first.sequence,
            hash: first.hash.clone(),
            at: first.at,
            who: first.who.clone(),
            command: command.to_owned(),
            spec_sha256: Digest(String::new()),
            secrets_revision: None,
            plans: Vec::new(),
            ending,
        }
    }
}

/// Returns the runs of a chain, sorted by start time.
pub fn runs(records: &[Record]) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for record in records {
        match &record.event {
            Event::Began { command, spec_sha256, secrets_revision, plan_sha256, .. } => {
                runs.push(Run {
                    spec_sha256: spec_sha256.clone(),
                    secrets_revision: *secrets_revision,
                    plans: plan_sha256.iter().cloned().collect(),
                    ..Run::new(record, command, Ending::Unknown)
                });
            }
            Event::WentOn { run, plan_sha256 } => {
                if let Some(run) = runs.iter_mut().rfind(|it| it.hash == *run) {
                    run.plans.push(plan_sha256.clone());
                }
            }
            Event::Ended { run, tally } => {
                if let Some(run) = runs.iter_mut().rfind(|it| it.hash == *run) {
                    run.ending = Ending::Ended { at: record.at, tally: *tally };
                }
            }
            Event::Accessed { command } => runs.push(Run::new(record, command, Ending::Access)),
        }
    }

    runs.sort_by_key(|run| (run.at, run.sequence));
    runs
}

/// The name of the run which records that `up` has found nothing of an earlier rollout. The
/// platform was deleted without `ennead down`, for example with its lab, or it never got a server.
pub const FOUND_EMPTY: &str = "found empty";

/// Returns the runs since the platform was last deleted.
pub fn since_deletion(runs: &[Run]) -> &[Run] {
    let deletion = runs.iter().rposition(|run| ["down", FOUND_EMPTY].contains(&&*run.command));
    deletion.and_then(|at| runs.get(at + 1..)).unwrap_or(runs)
}

/// The name of a run of `ennead node update`.
pub const UPDATE: &str = "update";
/// The name of a run in which `ennead node update --unattended` updates and watches one node.
pub const UNATTENDED_UPDATE: &str = "unattended update";

/// Returns the unattended update that has not succeeded, unless a person has finished an update
/// since. It may still be running.
pub fn unfinished_update(runs: &[Run]) -> Option<&Run> {
    let mut unfinished = None;
    for run in since_deletion(runs) {
        let is_done =
            matches!(&run.ending, Ending::Ended { tally, .. } if tally.verdict == Verdict::Done);
        match run.command.as_str() {
            UNATTENDED_UPDATE if !is_done => unfinished = Some(run),
            UPDATE if is_done => unfinished = None,
            _ => {}
        }
    }
    unfinished
}

/// A drill that was killed never records its end, so it counts as running only for this long. That
/// is twice the longest `drill soak`.
pub const DRILL_MAX: SignedDuration = SignedDuration::from_hours(24);

/// Returns a drill that may still be running. The lock cannot tell, because most drills take none.
pub fn running_drill(runs: &[Run], now: Timestamp) -> Option<&Run> {
    since_deletion(runs).iter().rfind(|run| {
        let is_open = run.ending == Ending::Unknown && now.duration_since(run.at) < DRILL_MAX;
        is_open && run.command.starts_with("drill ")
    })
}

/// What the next `up` would revert, with the run that rolled out the newer version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outdated<'a> {
    /// Newer passwords and keys.
    Secrets(&'a Run),
    /// A spec that has replaced this one.
    Spec(&'a Run),
}

/// Compares a spec and secrets with what was rolled out since the platform was last deleted.
/// `has_revision` returns whether the secrets include a revision.
pub fn outdated<'a>(
    runs: &'a [Run],
    spec_sha256: &Digest,
    has_revision: impl Fn(u64) -> bool,
) -> Option<Outdated<'a>> {
    let runs = since_deletion(runs);
    let rollouts = || runs.iter().filter(|run| run.command == "up");

    let sent = runs.iter().rfind(|run| run.secrets_revision.is_some());
    if let Some(newer) = sent.filter(|run| !run.secrets_revision.is_some_and(has_revision)) {
        return Some(Outdated::Secrets(newer));
    }

    let last = rollouts().next_back()?;
    let was_replaced =
        last.spec_sha256 != *spec_sha256 && rollouts().any(|run| run.spec_sha256 == *spec_sha256);
    was_replaced.then_some(Outdated::Spec(last))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(command: &str, spec: &str, secrets: u64) -> Run {
        Run {
            sequence: 1,
            hash: Digest(String::new()),
            at: Timestamp::UNIX_EPOCH,
            who: Who { name: "anna".to_owned(), key: None },
            command: command.to_owned(),
            spec_sha256: Digest(spec.to_owned()),
            secrets_revision: Some(secrets),
            plans: Vec::new(),
            ending: Ending::Unknown,
        }
    }

    #[test]
    fn only_a_finished_update_by_a_person_clears_an_unattended_one() {
        let ended = |command, verdict| {
            let tally = Tally { verdict, steps: 1, changed: 1, failed: 0, not_started: 0 };
            let ending = Ending::Ended { at: Timestamp::UNIX_EPOCH, tally };
            Run { ending, ..run(command, "a", 1) }
        };
        assert_eq!(unfinished_update(&[ended(UNATTENDED_UPDATE, Verdict::Done)]), None);

        for stopped in [run(UNATTENDED_UPDATE, "a", 1), ended(UNATTENDED_UPDATE, Verdict::Failed)] {
            let mut runs = vec![ended(UPDATE, Verdict::Done), stopped.clone()];
            runs.extend([ended("up", Verdict::Done), ended(UPDATE, Verdict::Cancelled)]);
            assert_eq!(unfinished_update(&runs), Some(&stopped));

            runs.push(ended(UPDATE, Verdict::Done));
            assert_eq!(unfinished_update(&runs), None);
        }
    }

    #[test]
    fn a_drill_runs_until_it_ends_or_must_have_been_killed() {
        let (drill, begun) = (run("drill lb-loss", "a", 1), Timestamp::UNIX_EPOCH);
        let soon = begun + SignedDuration::from_hours(12);
        let mut runs = vec![drill.clone(), run(UPDATE, "a", 1)];
        assert_eq!(running_drill(&runs, soon), Some(&drill));
        assert_eq!(running_drill(&runs, begun + DRILL_MAX), None);
        assert_eq!(running_drill(&[drill, run("down", "a", 1)], soon), None);

        let tally =
            Tally { verdict: Verdict::Failed, steps: 1, changed: 1, failed: 1, not_started: 0 };
        runs[0].ending = Ending::Ended { at: begun, tally };
        assert_eq!(running_drill(&runs, soon), None);
    }

    #[test]
    fn older_secrets_and_replaced_specs_are_reported_until_the_platform_is_deleted() {
        let mut runs = vec![run("up", "a", 1), run("up", "b", 2), run("deploy", "b", 3)];
        let of = |runs: &[Run], spec: &str, secrets: u64| match outdated(
            runs,
            &Digest(spec.into()),
            |it| it <= secrets,
        ) {
            Some(Outdated::Secrets(run)) => format!("secrets {}", run.spec_sha256.0),
            Some(Outdated::Spec(run)) => format!("spec {}", run.spec_sha256.0),
            None => String::new(),
        };

        assert_eq!(of(&runs, "b", 3), "");
        assert_eq!(of(&runs, "new", 4), "");
        assert_eq!(of(&runs, "b", 2), "secrets b");
        assert_eq!(of(&runs, "a", 3), "spec b");

        runs.push(run("down", "b", 3));
        assert_eq!(of(&runs, "a", 1), "");
    }
}
