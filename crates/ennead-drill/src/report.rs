//! What the runs of a drill of the database have measured.

use std::collections::BTreeMap;

use ennead_model::NodeName;
use jiff::Timestamp;
use serde::Serialize;

use crate::checker::Measured;
use crate::history::{Failure, History};
use crate::mark::{Mark, MarkKind};
use crate::statistics::Spread;
use crate::verdict::Verdict;

/// One run of a drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RunReport {
    pub number: u32,
    /// Name of the run in the probe's table.
    pub run: String,
    /// When it began.
    pub started: Timestamp,
    /// A description of the fault, for example `site west (db-1, app-1)`.
    pub fault: String,
    /// The affected node. If there are several and the primary is one of them, the primary.
    pub target: Option<NodeName>,
    /// All nodes that the fault affected.
    pub touched: Vec<NodeName>,
    /// The primary before the fault.
    pub primary_before: Option<NodeName>,
    /// The leaders before the fault, by component: recovery takes longer if a leader fails together
    /// with the primary.
    pub leaders_before: BTreeMap<String, NodeName>,
    pub primary_after: Option<NodeName>,
    /// Where the probe ran.
    pub probe_node: Option<NodeName>,
    /// Moments in chronological order.
    pub marks: Vec<Mark>,
    /// The measurements; `None` if nothing could be read back.
    pub measured: Option<Measured>,
    /// The measurements of a client on the other side of a partition.
    pub beyond: Option<Measured>,
    /// Timelines of the WAL: the time of the first answer from each, in microseconds, and its
    /// number.
    pub timelines: Vec<(u64, u32)>,
    /// Failed attempts.
    pub failures: Vec<Failure>,
    /// What the repair has left broken. These are among the verdict's reasons.
    pub unrepaired: Vec<String>,
    /// Pass or fail.
    pub verdict: Verdict,
    /// The probe's complete data, which is stored beside the report.
    #[serde(skip)]
    pub history: History,
}

impl RunReport {
    /// Returns the time of an event on the probe's clock.
    pub fn at_us(&self, kind: MarkKind) -> Option<u64> {
        self.marks.iter().find(|mark| mark.kind == kind).map(|mark| mark.at_us)
    }

    /// Returns when the fault was requested, on the probe's clock.
    pub fn broken_us(&self) -> Option<u64> {
        self.at_us(MarkKind::FaultAsked)
    }

    /// Returns when the end of the fault was requested, on the probe's clock; `None` if nothing had
    /// to be repaired.
    pub fn repaired_us(&self) -> Option<u64> {
        self.at_us(MarkKind::MendAsked)
    }

    /// Returns the time until all affected nodes have rejoined, in microseconds. It starts with the
    /// repair, or with the fault if nothing is repaired.
    pub fn rejoin_us(&self) -> Option<u64> {
        self.at_us(MarkKind::Rejoined)?.checked_sub(self.repaired_us().or(self.broken_us())?)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillReport {
    pub drill: String,
    /// Whether the servers' access to the cloud's API was blocked.
    pub without_api: bool,
    /// When it began.
    pub started: Timestamp,
    /// How many runs were requested.
    pub runs_asked: u32,
    /// The runs that were started.
    pub runs: Vec<RunReport>,
    /// Time without acknowledged writes over all runs, in microseconds.
    pub rto_us: Option<Spread>,
    /// Acknowledged writes over all runs.
    pub acknowledged: u64,
    /// Acknowledged writes that are lost, over all runs and clients.
    pub lost: u64,
    /// Time until all affected nodes had rejoined, over all runs, in microseconds. See
    /// [`RunReport::rejoin_us`].
    pub rejoin_us: Option<Spread>,
    /// The versions of the nodes' software, by name.
    pub versions: BTreeMap<String, String>,
    /// Pass or fail over all runs.
    pub verdict: Verdict,
}

impl DrillReport {
    /// Computes the totals of all runs.
    #[must_use]
    pub fn summed_up(mut self) -> Self {
        let measured = || self.runs.iter().filter_map(|run| run.measured.as_ref());
        self.rto_us = Spread::of(measured().map(|measured| measured.rto_us));
        self.acknowledged = measured().map(|measured| measured.acknowledged).sum();
        let beyond = self.runs.iter().filter_map(|run| run.beyond.as_ref());
        self.lost = measured().chain(beyond).map(|measured| measured.lost.len()).sum();
        self.rejoin_us = Spread::of(self.runs.iter().filter_map(RunReport::rejoin_us));

        let failed = self.runs.iter().flat_map(|run| {
            run.verdict.reasons.iter().map(|reason| format!("run {}: {reason}", run.number))
        });
        let mut reasons: Vec<String> = failed.collect();
        if self.runs.len() < self.runs_asked as usize {
            let asked = self.runs_asked;
            reasons.push(format!("only {} of {asked} runs were started", self.runs.len()));
        }
        self.verdict = Verdict::of(reasons);
        self
    }
}
