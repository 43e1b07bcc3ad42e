//! Turns probes into a verdict: a node counts as silent after several unanswered probes in a row.
//!
//! A probe checks whether the *node* answers at all: an echo reply, a service's response or even a
//! refused connection counts. If a service dies on a living node, systemd or Patroni restarts it,
//! not the guard.

use serde::{Deserialize, Serialize};

use crate::timing::Timing;

/// What one probe found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reach {
    /// The node answered in some way.
    Reached,
    /// No answer arrived in time.
    Silent,
}

/// One observer's verdict on one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The observer has no opinion. Either the node has not answered since the observer started, so
    /// the observer itself may be cut off, or the observer was late while it waited for answers.
    Unknown,
    /// The node answered the last probe.
    Alive,
    /// The node missed some probes, but not enough to count as silent.
    Suspect,
    /// The node missed enough probes in a row.
    Silent {
        /// Time since the last answered probe was sent, in milliseconds of the observer's
        /// clock. A duration, so no clocks of different machines are compared.
        for_ms: u64,
    },
}

impl Verdict {
    pub fn is_silent(self) -> bool {
        matches!(self, Self::Silent { .. })
    }
}

/// One observer's view of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Detector {
    reached_at_ms: Option<u64>,
    misses: u32,
    /// Those of the misses that the observer's own lateness may have caused.
    excused: u32,
}

impl Detector {
    /// Takes the result of a probe that was sent at `sent_ms`. `is_late` says that the observer
    /// itself has not been running on time.
    ///
    /// # Guarantees
    /// A probe whose result was lost does not count. Silence is measured from the time at which the
    /// last answered probe was *sent*, so a late answer does not make it look shorter.
    pub fn probed(&mut self, sent_ms: u64, reach: Reach, is_late: bool) {
        match reach {
            Reach::Reached => {
                (self.misses, self.excused) = (0, 0);
                self.reached_at_ms = Some(self.reached_at_ms.unwrap_or(0).max(sent_ms));
            }
            Reach::Silent => {
                self.misses = self.misses.saturating_add(1);
                self.excused = self.excused.saturating_add(u32::from(is_late));
            }
        }
    }

    pub fn verdict(&self, now_ms: u64, timing: &Timing) -> Verdict {
        match self.reached_at_ms {
            None => Verdict::Unknown,
            Some(at) if self.misses - self.excused >= timing.misses => {
                Verdict::Silent { for_ms: now_ms.saturating_sub(at) }
            }
            // A suspicion would keep punctual observers from deciding.
            Some(_) if self.misses >= timing.misses => Verdict::Unknown,
            Some(_) if self.misses > 0 => Verdict::Suspect,
            Some(_) => Verdict::Alive,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(probes: &[Reach]) -> Verdict {
        let mut detector = Detector::default();
        let mut now = 0;
        for probe in probes {
            detector.probed(now, *probe, false);
            now += 300;
        }

        detector.verdict(now, &Timing::default())
    }

    #[test]
    fn four_misses_in_a_row_are_silence() {
        use Reach::{Reached, Silent};
        assert_eq!(after(&[Reached]), Verdict::Alive);
        assert_eq!(after(&[Reached, Silent]), Verdict::Suspect);
        assert_eq!(after(&[Reached, Silent, Silent, Silent]), Verdict::Suspect);
        let silent = after(&[Reached, Silent, Silent, Silent, Silent]);
        assert_eq!(silent, Verdict::Silent { for_ms: 1_500 });
    }

    #[test]
    fn one_answer_starts_the_count_again() {
        use Reach::{Reached, Silent};
        let probes = [Reached, Silent, Silent, Silent, Reached, Silent];
        assert_eq!(after(&probes), Verdict::Suspect);
    }

    #[test]
    fn a_node_never_reached_is_unknown_and_not_silent() {
        assert_eq!(after(&[Reach::Silent; 20]), Verdict::Unknown);
        assert_eq!(after(&[]), Verdict::Unknown);
    }
}
