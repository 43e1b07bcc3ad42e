//! Runs drills: injects a fault while a client measures the effect.
//!
//! The fault is repaired before the drill ends, even if a step fails or the operator interrupts.
//! The report covers everything up to that point.

mod breaking;
mod course;
mod ending;
#[cfg(test)]
mod tests;

use course::Rehearsal;
use ennead_host::clock::{DeadlineError, now};
use ennead_model::{NodeName, components};
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use crate::error::DrillError;
use crate::mark::MarkKind;
use crate::platform::{Platform, PlatformError};
use crate::platform_info::{DrillOptions, PlatformInfo};
use crate::report::DrillReport;
use crate::steady::{POSTGRES, Steady};
use crate::verdict::Verdict;
use crate::watch::WatchError;

/// Why a run was not completed. Becomes a reason of its verdict.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum RunError {
    #[error("interrupted by the operator")]
    Interrupted,
    #[error("{what} within {seconds} s; last seen: {last_seen}")]
    Late { what: &'static str, seconds: u64, last_seen: String },
    #[error("the run has no {0}")]
    Nothing(&'static str),
    #[error(transparent)]
    Refused(#[from] DrillError),
    #[error(transparent)]
    Platform(#[from] PlatformError),
    #[error(transparent)]
    Watch(#[from] WatchError),
}

impl RunError {
    /// Returns a function that converts a timeout to an error. `what` says what did not happen in
    /// time.
    fn late(what: &'static str) -> impl Fn(DeadlineError) -> Self {
        move |late| Self::Late { what, seconds: late.seconds, last_seen: late.last_seen }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    pub run: u32,
    /// The number of requested runs.
    pub runs: u32,
    /// The current step, as a fragment of a sentence.
    pub text: String,
    /// The moment that the report will contain, if any.
    pub mark: Option<MarkKind>,
}

/// A callback for progress.
pub type Tell<'a> = &'a (dyn Fn(Progress) + Send + Sync);

/// Runs a drill. A failed run is in the report, with the reasons in its verdict. If `cancel` is
/// triggered, everything is repaired and the report ends there.
///
/// # Errors
/// [`DrillError`] if nothing was started.
pub async fn rehearse(
    platform: &dyn Platform,
    info: &PlatformInfo,
    options: &DrillOptions,
    on_progress: Tell<'_>,
    cancel: &CancellationToken,
) -> Result<DrillReport, DrillError> {
    may_begin(platform, info, options)?;

    let mut report = DrillReport {
        drill: options.fault.name().to_owned(),
        without_api: options.without_api,
        started: now(),
        runs_asked: options.runs,
        runs: Vec::new(),
        rto_us: None,
        acknowledged: 0,
        lost: 0,
        rejoin_us: None,
        versions: std::collections::BTreeMap::new(),
        verdict: Verdict::of(Vec::new()),
    };

    for number in 1..=options.runs {
        let rehearsal = Rehearsal::new(platform, info, options, number, on_progress);
        let (run, versions, may_continue) = rehearsal.run(cancel).await;
        report.versions.extend(versions);
        report.runs.push(run);
        if !may_continue {
            break;
        }
    }

    Ok(report.summed_up())
}

/// Checks whether a drill makes sense on this platform, without contacting the platform.
///
/// # Errors
/// [`DrillError`]: everything that [`rehearse`] would refuse before it changes anything.
pub fn may_begin(
    platform: &dyn Platform,
    info: &PlatformInfo,
    options: &DrillOptions,
) -> Result<(), DrillError> {
    let fleet = &info.fleet;
    if !info.drills {
        return Err(DrillError::NotAllowed { platform: fleet.platform.clone() });
    }
    if !platform.is_lab() {
        if let Some(why) = options.fault.only_in_lab() {
            return Err(DrillError::OnlyInLab { what: options.fault.name(), why });
        }
        if options.without_api {
            let why = "Hetzner cannot block its servers' access to the API";
            return Err(DrillError::OnlyInLab { what: "--without-api", why });
        }
    }
    if fleet.running(components::HAPROXY).next().is_none() {
        return Err(DrillError::NoBalancer);
    }

    // Any database node may be the primary. Refuse the drill only if it is impossible with each of
    // them as primary.
    let databases: Vec<&NodeName> = fleet.running(POSTGRES).map(|node| &node.name).collect();
    let with_primary = |primary: &&NodeName| {
        let others = databases.iter().filter(|other| *other != primary);
        let steady = Steady {
            primary: (*primary).clone(),
            replicas: databases.len() - 1,
            synchronous: others.map(|other| (*other).clone()).collect(),
            leaders: std::collections::BTreeMap::new(),
        };
        options.fault.plan(&steady, fleet).map(|_| ())
    };

    let plans: Vec<Result<(), DrillError>> = databases.iter().map(with_primary).collect();
    if plans.iter().any(Result::is_ok) {
        return Ok(());
    }
    plans.into_iter().next().unwrap_or(Ok(()))
}
