//! The client of a drill: it sends requests while something fails, and records their results.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_host::clock::{DeadlineError, Stopwatch, pause_for, wait_until};
use ennead_model::NodeName;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::{join_all, try_join_all};

use super::impact::{Impact, Request, require_served};
use crate::Platform as _;
use crate::frame::{cancelled_during_power_cuts, stopped};

/// How long requests may fail before the drill gives up.
pub(crate) const SERVED_MAX: Duration = Duration::from_mins(2);
/// How often results are checked.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How often a long drill says which requests have failed.
const TELL_EVERY: Duration = Duration::from_secs(5);

/// Why a request failed.
pub(crate) enum Failure {
    /// Its connection was refused, broke or timed out.
    Unanswered(String),
    Other(String),
}

/// Requests in their order, with their results, timed from the start of the client.
#[derive(Debug, Clone)]
pub struct Client {
    pub clock: Stopwatch,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Client {
    /// Starts the clock.
    pub fn start() -> Self {
        Self { clock: Stopwatch::start(), requests: Arc::default() }
    }

    /// Sends a request and records its result, which is whether it needed another address.
    pub(crate) async fn send(
        &self,
        slow: Option<Duration>,
        request: impl Future<Output = Result<bool, Failure>>,
    ) {
        let index = {
            let mut requests = self.requests();
            requests.push(Request { begun: self.clock.elapsed(), slow, ..Request::default() });
            requests.len() - 1
        };
        let result = request.await;

        let mut requests = self.requests();
        let sent = &mut requests[index];
        sent.ended = Some(self.clock.elapsed());
        sent.is_rejected = matches!(result, Err(Failure::Other(_)));
        match result {
            Ok(is_repeated) => sent.is_repeated = is_repeated,
            Err(Failure::Unanswered(why) | Failure::Other(why)) => sent.error = Some(why),
        }
    }

    /// Repeats a request, one at a time. Never returns.
    pub(crate) async fn repeat<T>(&self, request: impl AsyncFn() -> Result<(), String>) -> T {
        loop {
            let once = async { request().await.map(|()| false).map_err(Failure::Other) };
            self.send(None, once).await;
            pause_for(LOOK_EVERY).await;
        }
    }

    /// Prints how many requests fail and why, so that the log shows which step hurts. Never
    /// returns.
    pub(crate) async fn tell_failures<T>(&self) -> T {
        let mut told = Duration::ZERO;
        loop {
            pause_for(TELL_EVERY).await;
            let now = self.clock.elapsed();
            for (why, count) in self.failures(told..now) {
                say_with_time(&format!("  {count} failed: {why}"));
            }
            told = now;
        }
    }

    /// Counts the requests that have failed in this time, by their errors.
    fn failures(&self, time: Range<Duration>) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for request in self.requests().iter() {
            if let (Some(ended), Some(why)) = (request.ended, &request.error)
                && time.contains(&ended)
            {
                *counts.entry(why.clone()).or_default() += 1;
            }
        }
        counts
    }

    fn requests(&self) -> MutexGuard<'_, Vec<Request>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until requests have succeeded for a while, counted from `moment` or from the last
    /// failed or slow request, whichever is later, and until no earlier one hangs.
    pub(crate) async fn served_since(&self, moment: Duration) -> Result<(), CommandError> {
        let waiting = self.served_within(moment, SERVED_MAX);
        tell_while("waiting until requests succeed", waiting).await.or_exit(Exit::DrillFailed)
    }

    /// Like [`Self::served_since`], with another time limit and without messages.
    pub(crate) async fn served_within(
        &self,
        moment: Duration,
        limit: Duration,
    ) -> Result<(), DeadlineError> {
        let look = || async { require_served(&self.requests(), moment, self.clock.elapsed()) };
        wait_until(limit, LOOK_EVERY, look).await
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
        let cancel = cancelled_during_power_cuts()?;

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
        for request in self.requests().iter().filter(|it| it.ended.is_some()) {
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

    /// Returns how many gaps of at most this length cover all failed, slow and repeated requests.
    /// `None` if a request was answered with an error.
    pub(crate) fn gaps(&self, length: Duration) -> Option<usize> {
        let (requests, now) = (self.requests(), self.clock.elapsed());
        let failed = requests.iter().filter(|it| it.has_suffered(now) || it.is_repeated);
        let mut starts: Vec<Duration> = failed
            .map(|request| (!request.is_rejected).then_some(request.begun))
            .collect::<Option<_>>()?;

        starts.sort();
        starts.dedup_by(|later, first| later.saturating_sub(*first) <= length);
        Some(starts.len())
    }

    /// Returns the impact so far.
    pub(crate) fn impact(&self) -> Impact {
        Impact::of(&self.requests(), self.clock.elapsed())
    }

    /// Returns the impact on requests that had not ended at a moment. Its seconds cover all.
    pub(crate) fn impact_since(&self, moment: Duration) -> Impact {
        let seconds = self.impact().seconds;
        let requests = self.requests();
        let earlier =
            requests.iter().take_while(|it| it.ended.is_some_and(|it| it < moment)).count();
        Impact { seconds, ..Impact::of(&requests[earlier..], self.clock.elapsed()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_short_and_has_no_answer_with_an_error() {
        let client = Client::start();
        let fail = |second, is_unanswered: bool| {
            let (begun, error) = (Duration::from_secs(second), Some(String::new()));
            let is_rejected = !is_unanswered;
            client.requests().push(Request { begun, error, is_rejected, ..Request::default() });
            client.gaps(Duration::from_secs(10))
        };
        assert_eq!([fail(8, true), fail(1, true), fail(15, true)], [Some(1), Some(1), Some(2)]);
        assert_eq!(fail(16, false), None);
    }
}
