//! The only access to the clock, and the only functions that wait.

use std::future::Future;
use std::time::{Duration, Instant};

use jiff::Timestamp;

/// Pauses between tests stop growing here: people wait for the result.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A condition that did not hold in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("timed out after {seconds} s; last seen: {last_seen}")]
pub struct DeadlineError {
    /// The timeout in seconds.
    pub seconds: u64,
    /// What the last test observed.
    pub last_seen: String,
}

/// Returns the current time.
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// Measures elapsed time. Changes of the system clock do not affect it.
#[derive(Debug, Clone, Copy)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    #[expect(clippy::disallowed_methods, reason = "only this module uses the clock")]
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// Returns the time since the start.
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Tests a condition until it holds, with pauses that double from `pause` up to eight times `pause`, but
/// not beyond two seconds.
///
/// The test returns `Ok(value)` if the condition holds, and otherwise `Err` with what it observed.
///
/// # Errors
/// [`DeadlineError`] with the last observation if the deadline passes, or would pass during the next pause. A test that
/// is still running at the deadline is cancelled.
pub async fn wait_until<T, F, Fut>(
    deadline: Duration,
    pause: Duration,
    mut test: F,
) -> Result<T, DeadlineError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, String>>,
{
    let watch = Stopwatch::start();
    let mut last_seen = "nothing yet".to_owned();
    let mut wait = pause;
    loop {
        let left = deadline.saturating_sub(watch.elapsed());
        match tokio::time::timeout(left, test()).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(seen)) => last_seen = seen,
            Err(_) => return Err(DeadlineError { seconds: deadline.as_secs(), last_seen }),
        }
        if watch.elapsed() + wait >= deadline {
            return Err(DeadlineError { seconds: deadline.as_secs(), last_seen });
        }
        pause_for(wait).await;
        wait = (wait * 2).min(pause * 8).min(PAUSE_MAX).max(pause);
    }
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
        let mut left = 3;
        let answer = wait_until(Duration::from_secs(5), Duration::from_millis(1), || {
            left -= 1;
            let done = left == 0;
            async move { if done { Ok(7) } else { Err("not yet".to_owned()) } }
        });
        assert_eq!(answer.await, Ok(7));
    }

    #[tokio::test]
    async fn a_timeout_reports_what_was_last_seen() {
        let answer = wait_until(Duration::from_millis(20), Duration::from_millis(1), || async {
            Err::<(), _>("a closed door".to_owned())
        });
        assert_eq!(answer.await.unwrap_err().last_seen, "a closed door");
    }
}
