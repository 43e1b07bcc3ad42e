//! The only access to the clock, and the only functions that wait.

use std::future::Future;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

use crate::load::CpuTicks;

/// The longest pause between tests. It is short because people are waiting for the result.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// [`wait_sparingly`] pauses this many times as long as its last test took, so that testing takes a
/// tenth of the time.
const REST_FACTOR: u32 = 9;
/// The upper limit of that pause, because a test may also be slow from waiting for a timeout.
const REST_MAX: Duration = Duration::from_secs(5);

/// How often a timeout may restart within [`patiently`]. There is a limit because a process that
/// spins also keeps a machine busy.
const RESTARTS_MAX: u32 = 4;

tokio::task_local! {
    static PATIENT: bool;
}

/// A condition that did not hold in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("timed out after {seconds} s; last seen: {last_seen}")]
pub struct DeadlineError {
    /// How long the wait lasted, in seconds.
    pub seconds: u64,
    /// What the last test observed.
    pub last_seen: String,
}

/// Returns the current time.
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// Measures elapsed time. Changes of the system clock do not affect it. It follows Tokio's clock,
/// which tests can pause.
#[derive(Debug, Clone, Copy)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// Returns the time since the start.
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Runs work that gets more time on a busy machine. Within it, a [`timeout`] or [`wait_until`] that
/// expires restarts, up to four times, if this machine's CPUs were busy: the work may just be slow.
pub async fn patiently<F: Future>(work: F) -> F::Output {
    PATIENT.scope(true, work).await
}

/// Runs work whose limits hold on a busy machine too, even within [`patiently`].
pub async fn strictly<F: Future>(work: F) -> F::Output {
    PATIENT.scope(false, work).await
}

/// Runs work until it ends, or cancels it after `limit` and returns `None`. See also [`patiently`].
pub async fn timeout<F: Future>(limit: Duration, work: F) -> Option<F::Output> {
    let is_patient = PATIENT.try_with(|is_patient| *is_patient).unwrap_or(false);
    let ticks = || is_patient.then(CpuTicks::read).flatten();
    tokio::select! {
        biased;
        output = work => Some(output),
        () = expire(limit, ticks) => None,
    }
}

/// Like [`timeout`], but restarts if `progress` has changed by the time it expires.
pub async fn while_it_advances<F: Future>(
    limit: Duration,
    progress: &AtomicUsize,
    work: F,
) -> Option<F::Output> {
    let mut work = std::pin::pin!(work);
    loop {
        let before = progress.load(Ordering::Relaxed);
        let output = timeout(limit, work.as_mut()).await;
        if output.is_some() || progress.load(Ordering::Relaxed) == before {
            return output;
        }
    }
}

async fn expire(limit: Duration, mut ticks: impl FnMut() -> Option<CpuTicks>) {
    for _ in 0..=RESTARTS_MAX {
        let before = ticks();
        pause_for(limit).await;
        if !before.zip(ticks()).is_some_and(|(before, now)| now.were_busy_since(before)) {
            return;
        }
    }
}

/// Tests a condition until it holds, with pauses that double from `pause` up to eight times
/// `pause`, but not beyond two seconds.
///
/// The test returns `Ok(value)` if the condition holds, and otherwise `Err` with what it observed.
///
/// # Errors
/// [`DeadlineError`] with the last observation if the deadline passes. A test that is still running
/// then is cancelled.
pub async fn wait_until<T, F, Fut>(
    deadline: Duration,
    pause: Duration,
    test: F,
) -> Result<T, DeadlineError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    repeat(deadline, pause, |_| Duration::ZERO, test).await
}

/// Like [`wait_until`], for a test that competes for CPU time with the work that it waits for. The
/// longer a test takes, the longer the pause after it, up to five seconds.
pub async fn wait_sparingly<T, F, Fut>(
    deadline: Duration,
    pause: Duration,
    test: F,
) -> Result<T, DeadlineError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    repeat(deadline, pause, |took| (took * REST_FACTOR).min(REST_MAX), test).await
}

/// Like [`wait_sparingly`], for a test that keeps itself cheap by asking only about what is still
/// missing. It pauses only as long as the last test took, with the same upper limit.
pub async fn wait_closely<T, F, Fut>(
    deadline: Duration,
    pause: Duration,
    test: F,
) -> Result<T, DeadlineError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    repeat(deadline, pause, |took| took.min(REST_MAX), test).await
}

/// `rest` returns the shortest pause after a test that took a given time.
async fn repeat<T, F, Fut>(
    deadline: Duration,
    pause: Duration,
    rest: fn(Duration) -> Duration,
    mut test: F,
) -> Result<T, DeadlineError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    let watch = Stopwatch::start();
    let mut last_seen = "the first check has not ended".to_owned();

    let held = timeout(deadline, async {
        let mut wait = pause;
        loop {
            let testing = Stopwatch::start();
            match test().await {
                Ok(value) => return value,
                Err(seen) => last_seen = seen,
            }

            pause_for(wait.max(rest(testing.elapsed()))).await;
            wait = (wait * 2).min(pause * 8).min(PAUSE_MAX).max(pause);
        }
    });
    let held = Box::pin(held).await;

    held.ok_or_else(|| DeadlineError {
        seconds: deadline.max(watch.elapsed()).as_secs(),
        last_seen,
    })
}

/// Waits for a fixed time. Use it only between iterations of a loop that has its own limit.
#[expect(clippy::disallowed_methods, reason = "only this module uses the clock")]
pub async fn pause_for(time: Duration) {
    tokio::time::sleep(time).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_ends_when_the_condition_holds() {
        let mut remaining = 3;
        let answer = wait_until(Duration::from_secs(5), Duration::from_millis(1), || {
            remaining -= 1;
            let done = remaining == 0;
            async move { if done { Ok(7) } else { Err("not yet".to_owned()) } }
        });
        assert_eq!(answer.await, Ok(7));
    }

    #[tokio::test]
    async fn a_limit_starts_again_while_the_machine_is_busy_but_not_forever() {
        for (busy_readings, limits) in [(0, 1), (4, 3), (u64::MAX, 5)] {
            let mut readings = 0_u64;
            let ticks = || {
                readings += 1;
                let idle = readings.saturating_sub(busy_readings) * 100;
                Some(CpuTicks { all: readings * 100, idle })
            };
            expire(Duration::ZERO, ticks).await;
            assert_eq!(readings, limits * 2, "busy for {busy_readings} readings");
        }
    }

    #[tokio::test]
    async fn a_slow_test_is_repeated_less_often() {
        let (slow, watch) = (Duration::from_millis(10), Stopwatch::start());
        let tests = AtomicUsize::new(0);

        let second_test = wait_sparingly(Duration::from_mins(5), Duration::ZERO, || async {
            if tests.fetch_add(1, Ordering::Relaxed) > 0 {
                return Ok(watch.elapsed());
            }
            pause_for(slow).await;
            Err("not yet".to_owned())
        });
        assert!(second_test.await.unwrap() >= slow * 10);
    }

    #[tokio::test]
    async fn a_timeout_reports_what_was_last_seen() {
        let answer = wait_until(Duration::from_millis(20), Duration::from_millis(1), || async {
            Err::<(), _>("a closed door".to_owned())
        });
        assert_eq!(answer.await.unwrap_err().last_seen, "a closed door");
    }
}
