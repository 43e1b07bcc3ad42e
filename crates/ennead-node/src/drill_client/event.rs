//! A probe's output: one JSON line per event, on standard output.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::config::Endpoint;
use super::ranges::IdRanges;

/// Version of the JSON format of the configuration and the lines.
pub const PROBE_FORMAT_VERSION: u32 = 1;

/// A line. Times are microseconds since the probe's start, on its monotonic clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeLine {
    /// When the line was written. A reader that gets each line at once can estimate the offset
    /// between the clocks: the smallest difference to its own clock.
    pub sent_us: u64,
    /// What happened.
    pub event: ProbeEvent,
}

/// The purpose of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// Creating the table.
    Prepare,
    /// Writing a row.
    Write,
    /// Reading the newest row.
    Read,
    /// Reading all rows back.
    ReadBack,
}

/// A write that the database acknowledged. In JSON `[id, at_us, took_us, endpoint]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u64, u64, usize)", into = "(u64, u64, u64, usize)")]
pub struct Ack {
    /// Its id. Ids increase and are never reused.
    pub id: u64,
    /// When the answer arrived.
    pub at_us: u64,
    /// Time from sending the statement to the answer.
    pub took_us: u64,
    /// Index of the write endpoint, from 0.
    pub endpoint: usize,
}

impl From<(u64, u64, u64, usize)> for Ack {
    fn from((id, at_us, took_us, endpoint): (u64, u64, u64, usize)) -> Self {
        Self { id, at_us, took_us, endpoint }
    }
}

impl From<Ack> for (u64, u64, u64, usize) {
    fn from(ack: Ack) -> Self {
        (ack.id, ack.at_us, ack.took_us, ack.endpoint)
    }
}

/// A read that was answered. In JSON `[at_us, took_us, endpoint, seen, behind]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, u64, usize, u64, u64)", into = "(u64, u64, usize, u64, u64)")]
pub struct ReadAnswer {
    /// When the answer arrived.
    pub at_us: u64,
    /// Time from sending the statement to the answer.
    pub took_us: u64,
    /// Index of the read endpoint, from 0.
    pub endpoint: usize,
    /// The newest id in the answer; 0 if there was none.
    pub seen: u64,
    /// Difference between the newest id that was acknowledged before the read and `seen`; 0 if
    /// `seen` is not older.
    pub behind: u64,
}

impl From<(u64, u64, usize, u64, u64)> for ReadAnswer {
    fn from((at_us, took_us, endpoint, seen, behind): (u64, u64, usize, u64, u64)) -> Self {
        Self { at_us, took_us, endpoint, seen, behind }
    }
}

impl From<ReadAnswer> for (u64, u64, usize, u64, u64) {
    fn from(read: ReadAnswer) -> Self {
        (read.at_us, read.took_us, read.endpoint, read.seen, read.behind)
    }
}

/// A probe's final report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// When writing ended.
    pub at_us: u64,
    /// Writes that were sent.
    pub tried: u64,
    /// Writes that the database acknowledged.
    pub acknowledged: u64,
    /// Writes that the database refused. They must not be in the table.
    pub refused: IdRanges,
    /// Writes whose answer was lost. They may or may not be in the table.
    pub unknown: IdRanges,
    /// Reads that were answered.
    pub reads: u64,
}

/// What happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum ProbeEvent {
    /// The probe is running and has accepted its configuration.
    Started {
        format_version: u32,
        /// Wall-clock time at the start of the probe's clock.
        wall: Timestamp,
        run: String,
        /// Load balancers for writes. Acknowledgements refer to them by index.
        write_endpoints: Vec<Endpoint>,
        /// Load balancers for reads.
        read_endpoints: Vec<Endpoint>,
    },
    /// The table exists, and writing begins.
    Ready {
        /// When.
        at_us: u64,
    },
    /// Writes were acknowledged.
    Acks {
        /// In the order of their arrival.
        acks: Vec<Ack>,
    },
    /// Reads were answered.
    Reads {
        /// In the order of their arrival.
        reads: Vec<ReadAnswer>,
    },
    /// The timeline of the write-ahead log, reported with the first acknowledged write and whenever
    /// it changes. A change means that a replica was promoted.
    Timeline {
        /// When the first answer from this timeline arrived.
        at_us: u64,
        /// The timeline's number.
        timeline: u32,
    },
    /// Attempts failed.
    Failure {
        /// When the first of them failed.
        at_us: u64,
        purpose: Purpose,
        /// Index of the endpoint.
        endpoint: usize,
        /// The cause.
        what: String,
        /// How many failed in the same way since the last such line.
        count: u64,
    },
    /// Writing and reading have ended.
    Summary(Summary),
    /// Some of the ids in the table.
    Ids { ids: IdRanges },
    /// Reading back is complete: all ids have been reported.
    ReadBack {
        /// Their number.
        count: u64,
    },
    /// The probe could not do its work, and ends.
    Failed {
        /// The cause, with the last state.
        what: String,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_compact_and_read_back_the_same() {
        let ack = Ack { id: 7, at_us: 1_000, took_us: 300, endpoint: 2 };
        let line = ProbeLine { sent_us: 9, event: ProbeEvent::Acks { acks: vec![ack] } };
        let text = serde_json::to_string(&line).unwrap();
        assert_eq!(text, r#"{"sent_us":9,"event":{"kind":"acks","acks":[[7,1000,300,2]]}}"#);
        assert_eq!(serde_json::from_str::<ProbeLine>(&text).unwrap(), line);
    }

    #[test]
    fn a_summary_reads_back_the_same_from_json() {
        let summary = Summary { unknown: [3, 4, 9].into_iter().collect(), ..Summary::default() };
        let line = ProbeLine { sent_us: 9, event: ProbeEvent::Summary(summary) };
        let text = serde_json::to_string(&line).unwrap();
        assert!(text.contains(r#""unknown":[[3,4],[9,9]]"#), "{text}");
        assert_eq!(serde_json::from_str::<ProbeLine>(&text).unwrap(), line);
    }
}
