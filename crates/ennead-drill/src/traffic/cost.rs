//! Measures the CPU time of the platform's parts, from the kernel's accounting for each systemd
//! unit.

use std::collections::BTreeMap;

use ennead_host::Command;
use ennead_host::clock::Stopwatch;
use ennead_model::{Fleet, NodeName};
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use futures::future::try_join_all;
use serde::Serialize;

/// In a lab on a machine with both cgroup versions, version 2 is in `unified`.
const READ: &str = "cd /sys/fs/cgroup; cd unified 2> /dev/null; grep -s usage_usec system.slice/*.service/cpu.stat kubepods*/cpu.stat; true";
const POOLER: &str = "pooler";
/// The parts, each with the prefixes of its units' names.
const PARTS: [(&str, &[&str]); 5] = [
    ("entry", &["haproxy"]),
    ("application", &["kubepods"]),
    (POOLER, &["ennead-pooler", "pgbouncer"]),
    ("PostgreSQL", &["patroni"]),
    ("logs", &["systemd-journal", "ennead-journal", "ennead-containers", "ennead-logs"]),
];

/// CPU seconds of each part on each node.
type Seconds = BTreeMap<(NodeName, &'static str), f64>;

/// The CPU time so far.
pub(crate) struct Reading {
    seconds: Seconds,
    at_s: f64,
}

impl Reading {
    pub(crate) async fn take(session: &Session, clock: &Stopwatch) -> Result<Self, CommandError> {
        let nodes = session.pool().names();
        let read = |node| session.run_on(node, Command::new("sh").args(["-c", READ]));

        let mut seconds = Seconds::new();
        for (node, text) in nodes.iter().zip(try_join_all(nodes.iter().map(read)).await?) {
            for (path, used) in text.lines().filter_map(|line| line.split_once(' ')) {
                let unit = path.trim_start_matches("system.slice/");
                let matches = |units: &[&str]| units.iter().any(|it| unit.starts_with(it));
                let part = PARTS.iter().find(|(_, units)| matches(units));
                let part = part.map_or("others", |(name, _)| *name);
                *seconds.entry((node.clone(), part)).or_default() +=
                    used.parse::<f64>().unwrap_or_default() / 1e6;
            }
        }
        Ok(Self { seconds, at_s: clock.elapsed().as_secs_f64() })
    }
}

/// What requests cost beyond the idle platform.
#[derive(Debug, Serialize)]
pub struct Cost {
    /// CPU time for one request, in microseconds.
    pub parts_us: Vec<(&'static str, f64)>,
    /// What runs out of CPU time first, if the cost stays the same, and at how many requests a
    /// minute.
    pub full_first: Option<(String, f64)>,
}

/// Computes the cost from readings before a quiet time, before the requests and after them.
pub(crate) fn cost(fleet: &Fleet, [quiet, before, after]: &[Reading; 3], requests: u32) -> Cost {
    let used = |from: &Reading, to: &Reading, key| {
        from.seconds.get(key).zip(to.seconds.get(key)).map_or(0.0, |(from, to)| to - from)
    };

    let mut per_request = Seconds::new();
    for key in after.seconds.keys() {
        let idle = used(quiet, before, key) / (before.at_s - quiet.at_s);
        let more = used(before, after, key) - idle * (after.at_s - before.at_s);
        per_request.insert(key.clone(), more.max(0.0) / f64::from(requests.max(1)));
    }

    let mut limits = Vec::new();
    for node in fleet.nodes.values() {
        let local = || per_request.iter().filter(|((name, _), _)| *name == node.name);
        if let Some(((_, part), _)) = local().max_by(|(_, one), (_, other)| one.total_cmp(other)) {
            let what = format!("{} ({}), mostly with {part}", node.name, node.server_type);
            let whole: f64 = local().map(|(_, cost)| cost).sum();
            limits.push((what, f64::from(node.cores) / whole));
        }
        if let Some(pooler) = per_request.get(&(node.name.clone(), POOLER)) {
            let what = format!("the pooler on {}, which uses one core", node.name);
            limits.push((what, 1.0 / pooler));
        }
    }
    limits.retain(|(_, limit)| limit.is_finite());
    let first = limits.into_iter().min_by(|(_, one), (_, other)| one.total_cmp(other));

    let of = |part| {
        let costs = per_request.iter().filter(|((_, other), _)| *other == part);
        costs.fold(0.0, |sum, (_, cost)| sum + cost)
    };
    let parts = PARTS.iter().map(|(name, _)| *name).chain(["others"]);
    Cost {
        parts_us: parts.map(|part| (part, of(part) * 1e6)).collect(),
        full_first: first.map(|(what, each_second)| (what, each_second * 60.0)),
    }
}
