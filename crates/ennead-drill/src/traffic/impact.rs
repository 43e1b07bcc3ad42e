//! Judges the requests of a drill. Pure.

use std::time::Duration;

use crate::Drill;

/// How long requests must succeed before the service counts as recovered, because some faults show
/// late.
const STEADY: Duration = Duration::from_secs(5);

/// A request, from the moment at which it is sent.
#[derive(Debug, Default)]
pub(super) struct Request {
    pub(super) begun: Duration,
    /// `None` while it waits.
    pub(super) ended: Option<Duration>,
    /// A visitor suffers if it takes longer. Other clients give up instead.
    pub(super) slow: Option<Duration>,
    pub(super) error: Option<String>,
    /// Whether it was answered with an error.
    pub(super) is_rejected: bool,
    /// Whether it went on to another address.
    pub(super) is_repeated: bool,
}

impl Request {
    fn wait(&self, now: Duration) -> Duration {
        self.ended.unwrap_or(now).saturating_sub(self.begun)
    }

    fn is_slow(&self, now: Duration) -> bool {
        self.slow.is_some_and(|slow| self.wait(now) > slow)
    }

    pub(super) fn has_suffered(&self, now: Duration) -> bool {
        self.error.is_some() || self.is_slow(now)
    }
}

/// Fails until requests have gone well for [`STEADY`] since `moment`, and no earlier one waits.
pub(super) fn require_served(
    requests: &[Request],
    moment: Duration,
    now: Duration,
) -> Result<(), String> {
    let last = requests.iter().rfind(|it| it.has_suffered(now));
    let since = last.map_or(moment, |it| it.begun.max(moment)) + STEADY;
    if requests.iter().take_while(|it| it.ended.is_some()).any(|it| it.begun >= since) {
        return Ok(());
    }

    let Some(last) = last else { return Err("no answer yet".to_owned()) };
    let slow = || format!("a request has waited for {:.1} s", last.wait(now).as_secs_f64());
    Err(last.error.clone().unwrap_or_else(slow))
}

/// The impact of a fault on the client.
#[derive(Debug, Clone)]
pub struct Impact {
    /// The time from the first failed or slow request to the first one after the last; zero if
    /// there is none.
    pub(crate) errors: Duration,
    /// That time, without the stretches in which users were served steadily.
    pub outage: Duration,
    /// The longest of its stretches.
    pub(crate) longest_outage: Duration,
    /// For each second since the client's start, how many requests went well and how many did not.
    pub(crate) seconds: Vec<[u32; 2]>,
    /// Includes requests that still hang.
    pub failed: usize,
    /// How many would have failed for a client that never tries another address.
    pub failed_at_first: usize,
    pub sent: usize,
    pub longest_wait: Duration,
    /// The first error.
    pub error: Option<String>,
}

impl Impact {
    /// Sums up requests, which are in the order of their starts.
    pub(super) fn of(requests: &[Request], now: Duration) -> Self {
        let mut spans: Vec<(Duration, Duration)> = Vec::new();
        for (index, request) in requests.iter().enumerate().filter(|it| it.1.has_suffered(now)) {
            // A request counts until the next one begins.
            let until = requests.get(index + 1).map_or(now, |next| next.begun);
            match spans.last_mut() {
                Some((_, end)) if request.begun < *end + STEADY => *end = until,
                _ => spans.push((request.begun, until)),
            }
        }

        let mut seconds: Vec<[u32; 2]> = Vec::new();
        for request in requests {
            let second = usize::try_from(request.begun.as_secs()).unwrap_or_default();
            seconds.resize(seconds.len().max(second + 1), [0; 2]);
            seconds[second][usize::from(request.has_suffered(now))] += 1;
        }

        let lengths = || spans.iter().map(|(start, end)| end.saturating_sub(*start));
        let whole = spans.first().zip(spans.last());
        let hangs = |it: &Request| it.ended.is_none() && it.is_slow(now);
        let failed = requests.iter().filter(|it| it.error.is_some() || hangs(it)).count();
        Self {
            errors: whole.map_or(Duration::ZERO, |(first, last)| last.1.saturating_sub(first.0)),
            outage: lengths().sum(),
            longest_outage: lengths().max().unwrap_or_default(),
            seconds,
            failed,
            failed_at_first: failed + requests.iter().filter(|it| it.is_repeated).count(),
            sent: requests.len(),
            longest_wait: requests.iter().map(|it| it.wait(now)).max().unwrap_or_default(),
            error: requests.iter().find_map(|it| it.error.clone()),
        }
    }

    /// Returns whether errors ended within the drill's limit.
    pub(crate) fn is_within(&self, drill: &Drill) -> bool {
        self.errors <= Duration::from_secs(drill.rto_limit_s.into())
    }

    /// Describes what a count of visitors' failures hides.
    pub(crate) fn of_visitors(&self) -> String {
        format!(
            "longest wait {:.1} s; {} would have failed for clients that never try again",
            self.longest_wait.as_secs_f64(),
            self.failed_at_first
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_is_suffering_and_another_address_is_not() {
        // One request a second: served, failed, repeated, slow or hanging.
        for (story, expected) in [
            ("..r.....", (0, 0, 1, true)),
            ("f.f.......s......", (4, 2, 2, true)),
            ("......s....", (1, 0, 0, false)),
            (".h........", (1, 1, 1, false)),
        ] {
            let at = Duration::from_secs;
            let request = |(kind, second): (char, u64)| Request {
                begun: at(second),
                ended: (kind != 'h').then(|| at(second + 3 * u64::from(kind == 's'))),
                slow: Some(at(2)),
                error: (kind == 'f').then(String::new),
                is_rejected: false,
                is_repeated: kind == 'r',
            };
            let requests: Vec<Request> = story.chars().zip(0..).map(request).collect();

            let Impact { outage, failed, failed_at_first, .. } = Impact::of(&requests, at(20));
            let is_served = require_served(&requests, at(0), at(20)).is_ok();
            assert_eq!((outage.as_secs(), failed, failed_at_first, is_served), expected, "{story}");
        }
    }
}
