//! What load balancers record of the platform's availability, and the outages that follow from it.
//!
//! A record has the answers to probes, so time in which nothing ran is down without anybody saying
//! so. It also has the times in which most visitors' requests failed all the same. Times are
//! seconds since 1970.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

/// Where a load balancer keeps its [`Record`]: one line of JSON in one file for each day.
pub const DIRECTORY: &str = "/var/lib/ennead-availability";
/// How far the files of a running recorder may be behind.
pub const DELAY_S: i64 = 20;
/// How long a new route may take from its first load balancer to the last one.
const ROLLOUT_S: i64 = 600;

/// Periods of time, each from its start until before its end. They are sorted, and do not touch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spans(Vec<(i64, i64)>);

impl Spans {
    /// Adds a period. It may be before others, because a clock can be set back.
    pub fn add(&mut self, mut from: i64, mut until: i64) {
        if from >= until {
            return;
        }
        let first = self.0.partition_point(|span| span.1 < from);
        let mut next = first;
        while let Some(span) = self.0.get(next).filter(|span| span.0 <= until) {
            (from, until) = (from.min(span.0), until.max(span.1));
            next += 1;
        }
        self.0.splice(first..next, [(from, until)]);
    }

    pub fn start(&self) -> Option<i64> {
        self.0.first().map(|span| span.0)
    }

    pub fn end(&self) -> Option<i64> {
        self.0.last().map(|span| span.1)
    }

    fn merge(&mut self, other: &Self) {
        for (from, until) in &other.0 {
            self.add(*from, *until);
        }
    }

    fn contains(&self, time: i64) -> bool {
        let index = self.0.partition_point(|span| span.1 <= time);
        self.0.get(index).is_some_and(|span| span.0 <= time)
    }
}

/// Periods for each public address.
pub type ByAddress = BTreeMap<Ipv4Addr, Spans>;

/// What one load balancer has seen, or several together.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub format_version: crate::format_version::FormatVersion<1>,
    /// When it probed.
    pub ran: Spans,
    /// When DNS named each address, including the TTL.
    pub named: ByAddress,
    /// When the application of each route answered.
    pub routes: BTreeMap<String, ByAddress>,
    /// When most real requests to each route failed, by the address that the load balancer held.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub failed: BTreeMap<String, ByAddress>,
    /// When requests to each route failed without an outage.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub uncounted: BTreeMap<String, BTreeMap<Uncounted, Spans>>,
    /// When the database committed a write.
    pub writes: Spans,
}

/// Why failed requests were no outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Uncounted {
    /// Anybody can make requests fail.
    OneAddress,
    MostSucceeded,
}

/// A time in which at least one address that counted gave no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outage {
    pub from: i64,
    pub until: i64,
    /// Its length for the average user: half of it, if one of two addresses answered.
    pub lost_ms: i64,
}

/// What users had in a period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The start of the period, or the first answer if that is later. Earlier times are unknown.
    pub from: i64,
    pub outages: Vec<Outage>,
}

impl Record {
    pub fn merge(&mut self, other: &Self) {
        let merge_all = |own: &mut ByAddress, other: &ByAddress| {
            for (address, spans) in other {
                own.entry(*address).or_default().merge(spans);
            }
        };
        self.ran.merge(&other.ran);
        self.writes.merge(&other.writes);
        merge_all(&mut self.named, &other.named);
        for (route, answers) in &other.routes {
            merge_all(self.routes.entry(route.clone()).or_default(), answers);
        }
        for (route, failed) in &other.failed {
            merge_all(self.failed.entry(route.clone()).or_default(), failed);
        }
        for (route, reasons) in &other.uncounted {
            for (reason, spans) in reasons {
                let own = self.uncounted.entry(route.clone()).or_default();
                own.entry(*reason).or_default().merge(spans);
            }
        }
    }

    /// Returns the times after `from` in which a route's requests failed, apart from its outages.
    pub fn uncounted(
        &self,
        route: &str,
        from: i64,
        outages: &[Outage],
    ) -> Vec<(i64, i64, Uncounted)> {
        let mut found = Vec::new();
        for (reason, spans) in self.uncounted.get(route).into_iter().flatten() {
            for &(start, end) in spans.0.iter().filter(|span| span.1 > from) {
                if !outages.iter().any(|it| it.from <= start && end <= it.until) {
                    found.push((start, end, *reason));
                }
            }
        }
        found
    }

    /// Returns `None` if the route has not answered before `until`.
    pub fn of_route(&self, route: &str, from: i64, until: i64) -> Option<History> {
        let answers = self.routes.get(route)?;
        let starts = || answers.values().filter_map(Spans::start);
        let first = starts().min()?;
        let rolled_out = starts().filter(|start| start.saturating_sub(first) <= ROLLOUT_S).max()?;
        let failed = self.failed.get(route).cloned().unwrap_or_default();
        history(answers, &failed, &self.named, from.max(rolled_out), until)
    }

    /// Returns `None` if the database has not taken a write before `until`.
    pub fn of_writes(&self, from: i64, until: i64) -> Option<History> {
        // Clients try one load balancer after another, so all are like one address.
        let answers = [(Ipv4Addr::LOCALHOST, self.writes.clone())].into();
        let none = ByAddress::new();
        history(&answers, &none, &none, from.max(self.writes.start()?), until)
    }
}

fn history(
    answers: &ByAddress,
    failed: &ByAddress,
    named: &ByAddress,
    from: i64,
    until: i64,
) -> Option<History> {
    if from >= until {
        return None;
    }

    // Nothing changes between two of these.
    let mut edges = BTreeSet::from([from, until]);
    for spans in answers.values().chain(failed.values()).chain(named.values()) {
        edges.extend(spans.0.iter().flat_map(|span| [span.0, span.1]));
    }

    let mut counted: Vec<&Ipv4Addr> = answers.keys().collect();
    let mut outages: Vec<Outage> = Vec::new();
    for (&start, &end) in edges.iter().zip(edges.range(..=until).skip(1)) {
        // While no load balancer hears from DNS, its last answer holds.
        let in_dns: Vec<_> =
            named.iter().filter_map(|(it, spans)| spans.contains(start).then_some(it)).collect();
        if !in_dns.is_empty() {
            counted = in_dns;
        }

        let (mut all, mut silent) = (0, 0);
        for address in &counted {
            all += 1;
            let has = |spans: &ByAddress| spans.get(*address).is_some_and(|it| it.contains(start));
            silent += i64::from(!has(answers) || has(failed));
        }
        if start < from || silent == 0 {
            continue;
        }

        let lost_ms = (end - start) * 1000 * silent / all;
        match outages.last_mut() {
            Some(last) if last.until == start => {
                last.until = end;
                last.lost_ms += lost_ms;
            }
            _ => outages.push(Outage { from: start, until: end, lost_ms }),
        }
    }
    Some(History { from, outages })
}
