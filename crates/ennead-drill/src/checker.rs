//! Compares what the database acknowledged with what it kept. Pure: takes a history and the ids in
//! the table, and returns measurements.
//!
//! - RTO is the longest time without an acknowledged write during the measurement. Gaps at the
//!   beginning and end count too.
//! - RPO is the number of acknowledged writes that are not in the table. A write whose answer was
//!   lost is not a loss, whether it is in the table or not.
//! - Impossible results are listed too: an id acknowledged twice, a refused id in the table, or an
//!   id in the table that was never written. Then the measurement itself cannot be trusted.

use ennead_node::drill_client::{Ack, IdRanges};
use serde::Serialize;

use crate::history::History;

/// The measurements of a run. Times are microseconds of the probe's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Measured {
    /// Longest time without an acknowledged write.
    pub rto_us: u64,
    /// The last acknowledgement before that gap, or the beginning of the measurement.
    pub gap_start_us: u64,
    /// The first acknowledgement after the gap, or the end of the measurement.
    pub gap_end_us: u64,
    /// Number of acknowledged writes.
    pub acknowledged: u64,
    /// Acknowledged writes that are gone.
    pub lost: IdRanges,
    /// Number of writes whose answer was lost.
    pub unknown: u64,
    /// How many of the writes whose answer was lost are in the table.
    pub unknown_kept: u64,
    /// Number of writes that the database refused.
    pub refused: u64,
    /// Refused writes that are in the table anyway: must be none.
    pub refused_kept: IdRanges,
    /// Ids acknowledged more than once: must be none.
    pub duplicates: IdRanges,
    /// Ids in the table that were never written: must be none.
    pub strangers: IdRanges,
    /// Writes that a former primary accepted after its successor had answered: must be none.
    pub by_former_primary: IdRanges,
    /// Number of acknowledged writes that the probe counted but did not report: must be 0.
    pub unheard: u64,
    /// Whether the probe's report is complete.
    pub whole: bool,
    /// Longest time without an answered read; 0 if nothing was read.
    pub read_gap_us: u64,
}

/// Computes the measurements from the history and the ids in the table.
pub fn check_history(history: &History, present: &IdRanges) -> Measured {
    let ack_times = history.acks.iter().map(|ack| ack.at_us);
    let (gap_start_us, gap_end_us) = longest_gap(ack_times, history.from_us, history.to_us);

    let read_times = history.reads.iter().map(|read| read.at_us);
    let (read_start_us, read_end_us) = if history.reads.is_empty() {
        (0, 0)
    } else {
        longest_gap(read_times, history.from_us, history.to_us)
    };

    let mut ids: Vec<u64> = history.acks.iter().map(|ack| ack.id).collect();
    ids.sort_unstable();
    let twice = ids.windows(2).filter(|pair| pair.first() == pair.last());
    let duplicates: IdRanges = twice.flatten().copied().collect();
    ids.dedup();
    let acknowledged = ids.len() as u64;

    let in_table = |ranges: &IdRanges| ranges.iter().filter(|id| present.contains(*id)).collect();
    let unknown_kept: IdRanges = in_table(&history.unknown);
    Measured {
        rto_us: gap_end_us - gap_start_us,
        gap_start_us,
        gap_end_us,
        acknowledged,
        lost: ids.iter().copied().filter(|id| !present.contains(*id)).collect(),
        unknown: history.unknown.len(),
        unknown_kept: unknown_kept.len(),
        refused: history.refused.len(),
        refused_kept: in_table(&history.refused),
        duplicates,
        strangers: present.iter().filter(|id| *id == 0 || *id > history.tried).collect(),
        by_former_primary: by_former_primary(history),
        unheard: history.acknowledged.saturating_sub(acknowledged),
        whole: history.whole,
        read_gap_us: read_end_us - read_start_us,
    }
}

/// Returns the first write each time that answers go back to an older timeline. An answer that was
/// merely late does not count.
fn by_former_primary(history: &History) -> IdRanges {
    let is_outdated = |ack: &&Ack, timeline: u32| {
        let sent_us = ack.at_us.saturating_sub(ack.took_us);
        history.timelines.iter().any(|(at_us, newer)| *newer > timeline && *at_us < sent_us)
    };

    let timelines = history.timelines.iter().filter(|(_, timeline)| *timeline > 0);
    let first_write = |(at_us, timeline): &(u64, u32)| {
        history
            .acks
            .iter()
            .find(|ack| ack.at_us == *at_us)
            .filter(|ack| is_outdated(ack, *timeline))
    };
    timelines.filter_map(first_write).map(|ack| ack.id).collect()
}

/// Returns the longest part of `from..to` without any of these times; the earliest one if several
/// are equally long.
pub(crate) fn longest_gap(times: impl Iterator<Item = u64>, from: u64, to: u64) -> (u64, u64) {
    let to = to.max(from);
    let mut points: Vec<u64> = times.filter(|time| (from..=to).contains(time)).collect();
    points.push(to);
    points.sort_unstable();

    let (mut longest, mut before) = ((from, from), from);
    for point in points {
        if point - before > longest.1 - longest.0 {
            longest = (before, point);
        }
        before = point;
    }
    longest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ack(id: u64, at_us: u64) -> Ack {
        Ack { id, at_us, took_us: 5, endpoint: 0 }
    }

    fn history(from_us: u64, to_us: u64, acks: &[(u64, u64)]) -> History {
        History {
            from_us,
            to_us,
            whole: true,
            tried: acks.iter().map(|(id, _)| *id).max().unwrap_or(0),
            acks: acks.iter().map(|(id, at)| ack(*id, *at)).collect(),
            acknowledged: acks.len() as u64,
            ..History::default()
        }
    }

    fn ids(ids: impl IntoIterator<Item = u64>) -> IdRanges {
        ids.into_iter().collect()
    }

    #[test]
    fn a_row_removed_by_hand_is_found() {
        let reported = history(0, 1000, &[(1, 100), (2, 200), (3, 300), (4, 400)]);
        assert!(check_history(&reported, &ids(1..=4)).lost.is_empty());
        assert_eq!(check_history(&reported, &ids([1, 2, 4])).lost, ids([3]));
        assert_eq!(check_history(&reported, &ids([])).lost, ids(1..=4));
    }

    #[test]
    fn silence_counts_in_the_middle_and_at_both_ends() {
        let gap = |from, to, acks: &[(u64, u64)]| {
            let measured = check_history(&history(from, to, acks), &ids([]));
            (measured.gap_start_us, measured.gap_end_us, measured.rto_us)
        };

        assert_eq!(gap(0, 500, &[(1, 100), (2, 400), (3, 450)]), (100, 400, 300));
        assert_eq!(gap(0, 500, &[(1, 350), (2, 400)]), (0, 350, 350));
        assert_eq!(gap(0, 900, &[(1, 100), (2, 400)]), (400, 900, 500));
        assert_eq!(gap(70, 90, &[]), (70, 90, 20));
    }

    #[test]
    fn an_unknown_write_is_never_a_loss() {
        let mut reported = history(0, 500, &[(1, 100), (4, 400)]);
        reported.unknown = ids([2, 3]);
        let measured = check_history(&reported, &ids([1, 3, 4]));
        assert!(measured.lost.is_empty());
        assert_eq!((measured.unknown, measured.unknown_kept), (2, 1));
    }

    #[test]
    fn a_second_primary_is_found_and_a_late_answer_is_not() {
        let mut reported = history(0, 500, &[(1, 100), (2, 200), (3, 202), (4, 300), (5, 400)]);
        reported.timelines = vec![(100, 1), (200, 2), (202, 1), (300, 2), (400, 1)];
        assert_eq!(check_history(&reported, &ids(1..=5)).by_former_primary, ids([5]));
    }

    #[test]
    fn impossible_results_are_listed() {
        let mut reported = history(0, 500, &[(1, 100), (1, 120), (3, 400)]);
        reported.refused = ids([2]);
        reported.acknowledged = 5;

        let measured = check_history(&reported, &ids([1, 2, 3, 9]));
        assert_eq!(measured.duplicates, ids([1]));
        assert_eq!(measured.refused_kept, ids([2]));
        assert_eq!(measured.strangers, ids([9]));
        assert_eq!(measured.unheard, 3);
    }
}
