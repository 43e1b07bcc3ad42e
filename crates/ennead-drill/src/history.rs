//! What a probe reported during one run.

use ennead_node::drill_client::{Ack, IdRanges, Purpose, ReadAnswer};
use serde::Serialize;

/// The checker's input. Times are microseconds of the probe's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// When the measurement begins: the probe writes from then on.
    pub from_us: u64,
    /// When the measurement ends: the probe was asked to stop.
    pub to_us: u64,
    /// Whether the probe's report is complete, including its summary.
    pub whole: bool,
    /// How many writes were sent: their ids are 1 to this number.
    pub tried: u64,
    /// Acknowledged writes, in the order of arrival.
    pub acks: Vec<Ack>,
    /// Answered reads, in the order of arrival.
    pub reads: Vec<ReadAnswer>,
    /// Ids that the database refused.
    pub refused: IdRanges,
    /// Ids whose answer was lost.
    pub unknown: IdRanges,
    /// Number of acknowledged writes by the probe's own count.
    pub acknowledged: u64,
    /// Timelines of the WAL: the time of the first answer from each, and its number.
    pub timelines: Vec<(u64, u32)>,
    /// Failed attempts.
    pub failures: Vec<Failure>,
}

/// Attempts that failed in the same way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// When the first of them failed.
    pub at_us: u64,
    pub purpose: Purpose,
    /// The load balancer's node.
    pub endpoint: String,
    /// The cause.
    pub what: String,
    /// Their number.
    pub count: u64,
}
