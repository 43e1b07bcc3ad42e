//! Judges applications by their visitors' requests, which can fail while a health path answers.
//!
//! HAProxy sends a copy of each failed request's log line to a socket, and counts all requests.
//! Anybody can make requests fail, so those of the worst address are left out. They count only
//! while queries in the application's database wait for a lock, which shows that it has trouble.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

use ennead_components::status::Metrics;
use ennead_model::availability::Uncounted;
use serde::Deserialize;

/// A minute.
const ROUNDS: usize = 12;
/// Fewer failures are no outage, even if there was no other request.
const FAILURES_MIN: u64 = 3;
/// A visitor who leaves sooner has only changed their mind, in milliseconds.
const PATIENCE_MS: i64 = 3000;
/// Further addresses of a round count as one.
const ADDRESSES_MAX: usize = 1000;

/// The fields of a log line that matter here.
#[derive(Deserialize)]
struct Line {
    /// HAProxy's backend.
    route: String,
    client: IpAddr,
    /// `None` if no response was begun.
    status: Option<i64>,
    duration_ms: i64,
    /// HAProxy's termination state. Source: its manual, "Stream state at disconnection".
    ended: String,
}

/// The requests of one route in a few seconds.
#[derive(Default)]
struct Round {
    span: (i64, i64),
    /// Failures by the network of their client; `None` for those that count in any case.
    failed: BTreeMap<Option<IpAddr>, u64>,
    served: u64,
}

#[derive(Default)]
struct Route {
    current: Round,
    past: VecDeque<Round>,
    /// HAProxy's count of all requests.
    total: Option<u64>,
    abandoned: u64,
}

/// The last minute of each route, by its name.
#[derive(Default)]
pub(super) struct Visitors(BTreeMap<String, Route>);

impl Visitors {
    /// Takes a log line. Ignores it unless its request has failed.
    pub(super) fn read(&mut self, line: &[u8]) {
        let Ok(line) = serde_json::from_slice::<Line>(line) else { return };
        let name = line.route.strip_prefix("route_").unwrap_or_default();
        let Some(route) = self.0.get_mut(name) else { return };

        // The client left while it waited: in the queue, for a connection, or for the headers.
        let has_left = ["CQ", "CC", "CH"].iter().any(|it| line.ended.starts_with(it))
            || line.status == Some(499);
        if has_left && line.duration_ms >= PATIENCE_MS {
            route.abandoned += 1;
        } else if has_left || line.status < Some(500) {
            return;
        }

        let failed = &mut route.current.failed;
        let network = Some(network(line.client));
        let network =
            network.filter(|_| failed.len() < ADDRESSES_MAX || failed.contains_key(&network));
        *failed.entry(network).or_default() += 1;
    }

    /// Returns whether a request has failed since the last round.
    pub(super) fn has_failures(&self) -> bool {
        self.0.values().any(|route| !route.current.failed.is_empty())
    }

    /// Ends a round. `totals` has HAProxy's count of requests for each route that is watched.
    pub(super) fn end_round(
        &mut self,
        span: (i64, i64),
        totals: &BTreeMap<String, u64>,
        is_blocked: impl Fn(&str) -> bool,
    ) {
        self.0.retain(|name, _| totals.contains_key(name));
        for (name, &total) in totals {
            let route = self.0.entry(name.clone()).or_default();
            // A reload starts the count again.
            let all =
                total.checked_sub(route.total.replace(total).unwrap_or(total)).unwrap_or(total);

            let mut failed = std::mem::take(&mut route.current).failed;
            let count = failed.values().sum();
            if is_blocked(name) {
                failed = [(None, count)].into();
            }
            route.past.push_back(Round { span, failed, served: all.saturating_sub(count) });
            if route.past.len() > ROUNDS {
                route.past.pop_front();
            }
        }
    }

    /// Returns the routes of which most requests have failed in the last minute, with the time in
    /// which they did.
    pub(super) fn outages(&self) -> impl Iterator<Item = (&String, (i64, i64))> {
        self.0.iter().filter_map(|(name, route)| Some((name, route.outage()?)))
    }

    /// Returns the routes of which requests have failed in the last round without an outage.
    pub(super) fn uncounted(&self) -> impl Iterator<Item = (&String, Uncounted)> {
        self.0.iter().filter_map(|(name, route)| Some((name, route.uncounted()?)))
    }

    pub(super) fn metrics(&self) -> Metrics {
        let mut metrics = Metrics::default();
        for (name, route) in &self.0 {
            let proxy = format!("route_{name}");
            let labels = [("proxy", proxy.as_str())];
            metrics.add("ennead_route_abandoned_total", &labels, route.abandoned);
            metrics.add("ennead_route_fails", &labels, u8::from(route.outage().is_some()));
        }
        metrics
    }
}

impl Route {
    /// Returns the failures of the last minute: all, and those of the worst address.
    fn failures(&self) -> (u64, u64) {
        let mut by_network = BTreeMap::<_, u64>::new();
        for (network, count) in self.past.iter().flat_map(|round| &round.failed) {
            *by_network.entry(network).or_default() += count;
        }
        let known = by_network.iter().filter(|(network, _)| network.is_some());
        (by_network.values().sum(), known.map(|(_, count)| *count).max().unwrap_or(0))
    }

    fn uncounted(&self) -> Option<Uncounted> {
        let (all, worst) = self.failures();
        if all < FAILURES_MIN || self.past.back()?.failed.is_empty() || self.outage().is_some() {
            return None;
        }
        let is_one_address = worst > 1 && all - worst < FAILURES_MIN;
        Some(if is_one_address { Uncounted::OneAddress } else { Uncounted::MostSucceeded })
    }

    fn outage(&self) -> Option<(i64, i64)> {
        let (all, worst) = self.failures();
        let failed = all - worst;
        let served: u64 = self.past.iter().map(|round| round.served).sum();
        if failed < FAILURES_MIN || failed <= served {
            return None;
        }

        let mut bad = self.past.iter().filter(|it| it.failed.values().sum::<u64>() > it.served);
        let first = bad.next()?.span;
        Some((first.0, bad.next_back().map_or(first.1, |last| last.span.1)))
    }
}

/// An IPv6 client usually has a whole /64 network.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the outage after a minute in which each round has these failures, each with a client
    /// and how it ends, and this many other requests.
    fn minute(failures: &[(&str, &str)], served: u64, is_blocked: bool) -> Option<(i64, i64)> {
        after_a_minute(failures, served, is_blocked).outages().next().map(|(_, span)| span)
    }

    fn after_a_minute(failures: &[(&str, &str)], served: u64, is_blocked: bool) -> Visitors {
        let (mut visitors, mut total) = (Visitors::default(), 0);
        for round in 0..=12 {
            for (client, end) in failures {
                let line = format!(r#"{{"route": "route_shop", "client": "{client}", {end}}}"#);
                visitors.read(line.as_bytes());
            }
            total += served + failures.len() as u64;
            let totals = [("shop".to_owned(), total)].into();
            visitors.end_round((round * 5, round * 5 + 5), &totals, |_| is_blocked);
        }
        visitors
    }

    const ERROR: &str = r#""status": 500, "duration_ms": 3, "ended": "----""#;
    const GAVE_UP: &str = r#""status": 400, "duration_ms": 10000, "ended": "CH--""#;
    const MOVED_ON: &str = r#""status": 400, "duration_ms": 80, "ended": "CH--""#;

    #[test]
    fn a_minute_is_an_outage_if_most_visitors_get_errors_or_give_up() {
        let three = |end| [("10.0.0.1", end), ("10.0.0.2", end), ("10.0.0.3", end)];
        assert_eq!(minute(&three(ERROR), 1, false), Some((5, 65)));
        assert_eq!(minute(&three(GAVE_UP), 0, false), Some((5, 65)));
        assert_eq!(minute(&three(MOVED_ON), 0, false), None);
        assert_eq!(minute(&three(ERROR), 4, false), None);
    }

    #[test]
    fn failures_that_are_no_outage_have_their_reason() {
        let reason = |failures: &[_], served| {
            after_a_minute(failures, served, false).uncounted().next().map(|(_, reason)| reason)
        };
        let three = [("10.0.0.1", ERROR), ("10.0.0.2", ERROR), ("10.0.0.3", ERROR)];
        assert_eq!(reason(&three[..1], 0), Some(Uncounted::OneAddress));
        assert_eq!(reason(&three, 4), Some(Uncounted::MostSucceeded));
        assert_eq!([reason(&three, 0), reason(&[], 4)], [None, None]);
    }

    #[test]
    fn one_address_causes_none_unless_queries_wait_for_a_lock() {
        assert_eq!(minute(&[("10.0.0.1", GAVE_UP); 500], 0, false), None);
        assert_eq!(minute(&[("2001:db8::1", ERROR), ("2001:db8::2", ERROR)], 0, false), None);
        assert_eq!(minute(&[("10.0.0.1", GAVE_UP)], 0, true), Some((5, 65)));
    }
}
