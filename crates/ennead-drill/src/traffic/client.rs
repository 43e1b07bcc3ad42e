//! The client of a drill: it sends requests while something fails, and records their results.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_host::clock::{Stopwatch, pause_for, wait_until};
use ennead_model::NodeName;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::{join_all, try_join_all};

use crate::frame::stopped;
use crate::{Drill, Platform as _};

/// How long requests may fail before the drill gives up.
pub(crate) const SERVED_MAX: Duration = Duration::from_mins(2);
/// How long requests must succeed before the service counts as recovered, because some faults show
/// late.
const STEADY: Duration = Duration::from_secs(5);
/// How often results are checked.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A finished request.
struct Request {
    begun: Duration,
    error: Option<String>,
    is_unanswered: bool,
}

/// Why a request failed.
pub(crate) enum Failure {
    /// Its connection was refused, broke or timed out.
    Unanswered(String),
    Other(String),
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Other(why)
    }
}

/// Requests and their results, timed from the start of the client.
#[derive(Clone)]
pub struct Client {
    pub clock: Stopwatch,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Client {
    /// Starts the clock.
    pub fn start() -> Self {
        Self { clock: Stopwatch::start(), requests: Arc::default() }
    }

    /// Sends a request and records its result.
    pub(crate) async fn send(&self, request: impl Future<Output = Result<(), impl Into<Failure>>>) {
        let begun = self.clock.elapsed();
        let (error, is_unanswered) = match request.await.map_err(Into::into) {
            Ok(()) => (None, false),
            Err(Failure::Unanswered(why)) => (Some(why), true),
            Err(Failure::Other(why)) => (Some(why), false),
        };
        self.requests().push(Request { begun, error, is_unanswered });
    }

    /// Repeats a request, one at a time. Never returns.
    pub(crate) async fn repeat<T>(&self, request: impl AsyncFn() -> Result<(), String>) -> T {
        loop {
            self.send(request()).await;
            pause_for(LOOK_EVERY).await;
        }
    }

    fn requests(&self) -> MutexGuard<'_, Vec<Request>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until requests have succeeded for [`STEADY`], counted from `moment` or from the last
    /// failed request, whichever is later.
    pub(crate) async fn served_since(&self, moment: Duration) -> Result<(), CommandError> {
        let look = || async {
            let requests = self.requests();
            let failed = requests.iter().filter(|it| it.error.is_some());
            let last = failed.max_by_key(|it| it.begun);
            let since = last.map_or(moment, |it| it.begun.max(moment)) + STEADY;
            if requests.iter().any(|it| it.begun >= since) {
                return Ok(());
            }
            Err(last.and_then(|it| it.error.clone()).unwrap_or_else(|| "no answer yet".to_owned()))
        };

        let waiting = wait_until(SERVED_MAX, LOOK_EVERY, look);
        tell_while("waiting until requests succeed", waiting).await.or_exit(Exit::DrillFailed)
    }

    /// Cuts power to nodes, waits until requests succeed again and `meanwhile` has ended, and
    /// switches the nodes on again, even after a failure or Ctrl-C. `meanwhile` gets the time of
    /// the power cut. Returns the impact before the nodes are switched on: in the lab, starting
    /// servers takes CPU time from all others.
    pub(crate) async fn lose_power<T>(
        &self,
        session: &Session,
        nodes: &[NodeName],
        meanwhile: impl AsyncFnOnce(Duration) -> Result<T, CommandError>,
    ) -> Result<(Impact, T), CommandError> {
        self.served_since(Duration::ZERO).await?;
        let cancel = cancelled_by_ctrl_c()?;

        let names = nodes.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ");
        say_with_time(&format!("cutting power to {names}"));
        let cut = self.clock.elapsed();
        let lose = async {
            let cuts = nodes.iter().map(|node| session.power_off(node));
            try_join_all(cuts).await.or_exit(Exit::DrillFailed)?;
            let done = meanwhile(cut).await?;
            self.served_since(cut).await?;
            Ok(done)
        };
        let done = cancel.run_until_cancelled(lose).await;
        let impact = self.impact();

        say_with_time(&format!("switching {names} on again"));
        // All of them are tried, even if one fails.
        let switched_on = join_all(nodes.iter().map(|node| session.power_on(node))).await;
        switched_on.into_iter().try_for_each(|it| it.map(drop)).or_exit(Exit::DrillFailed)?;
        Ok((impact, done.ok_or_else(stopped)??))
    }

    /// Returns for each second since a moment how many requests succeeded and how many failed.
    pub fn seconds(&self, since: Duration) -> Vec<(u64, u64)> {
        let mut seconds = Vec::new();
        for request in self.requests().iter() {
            let Some(after) = request.begun.checked_sub(since) else { continue };
            let second = usize::try_from(after.as_secs()).unwrap_or_default();

            if seconds.len() <= second {
                seconds.resize(second + 1, (0, 0));
            }
            match request.error {
                None => seconds[second].0 += 1,
                Some(_) => seconds[second].1 += 1,
            }
        }
        seconds
    }

    /// Returns how many gaps of at most this length cover all failed requests. `None` if a request
    /// was answered with an error.
    pub(crate) fn gaps(&self, length: Duration) -> Option<usize> {
        let requests = self.requests();
        let failed = requests.iter().filter(|it| it.error.is_some());
        let mut starts: Vec<Duration> = failed
            .map(|request| request.is_unanswered.then_some(request.begun))
            .collect::<Option<_>>()?;

        starts.sort();
        starts.dedup_by(|later, first| later.saturating_sub(*first) <= length);
        Some(starts.len())
    }

    /// Returns the impact so far.
    pub(crate) fn impact(&self) -> Impact {
        let requests = self.requests();
        let failed = || requests.iter().filter(|it| it.error.is_some());
        let first = failed().min_by_key(|it| it.begun);
        let last = failed().map(|it| it.begun).max();
        let errors = first.zip(last).map_or(Duration::ZERO, |(first, last)| {
            // A failed request counts until the next one begins.
            let next = requests.iter().map(|it| it.begun).filter(|begun| *begun > last).min();
            next.unwrap_or_else(|| self.clock.elapsed()).saturating_sub(first.begun)
        });

        let error = first.and_then(|it| it.error.clone());
        Impact { errors, failed: failed().count(), sent: requests.len(), error }
    }
}

/// The impact of a fault on the client.
pub(crate) struct Impact {
    /// The time from the first failed request to the first one after the last failure; zero if none
    /// failed.
    pub(crate) errors: Duration,
    pub(crate) failed: usize,
    pub(crate) sent: usize,
    /// The first error.
    pub(crate) error: Option<String>,
}

impl Impact {
    /// Returns whether errors ended within the drill's limit.
    pub(crate) fn is_within(&self, drill: &Drill) -> bool {
        self.errors <= Duration::from_secs(drill.rto_limit_s.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_short_and_has_no_answer_with_an_error() {
        let client = Client::start();
        let fail = |second, is_unanswered| {
            let (begun, error) = (Duration::from_secs(second), Some(String::new()));
            client.requests().push(Request { begun, error, is_unanswered });
            client.gaps(Duration::from_secs(10))
        };
        assert_eq!([fail(8, true), fail(1, true), fail(15, true)], [Some(1), Some(1), Some(2)]);
        assert_eq!(fail(16, false), None);
    }
}
