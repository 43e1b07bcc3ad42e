//! The guard's timing, with the trade-off behind each value.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The guard's times, all in milliseconds.
///
/// # Assumptions
/// A request to the cloud takes effect within `doubt_ms` after it was sent, or not at all.
///
/// # Source
/// `probe_every_ms` and `misses` are the platform's requirement. The others are estimates, to be
/// replaced by measurements of a real cloud, except where a source is named.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Timing {
    /// Time between two probes of the primary, which is also how long a probe waits for its
    /// answer. A smaller value detects a dead node sooner, but also mistakes a shorter pause for
    /// one. Keep it above five times the round trip between the sites: 300 ms at 60 ms.
    pub probe_every_ms: u64,
    /// Consecutive unanswered probes until a node counts as silent. A pause of up to
    /// `probe_every_ms * misses` (1.2 s) is always tolerated. One more miss makes each failover
    /// `probe_every_ms` slower, and tolerates pauses that are longer by the same time.
    pub misses: u32,
    /// Time between two votes that the primary is silent, and between the leading guard's reads of
    /// the cluster. A changed vote is written at once, and any other vote is repeated only while
    /// the guards do not all hear each other.
    pub vote_every_ms: u64,
    /// Age above which a vote that a node is silent no longer counts. The same holds for any
    /// vote of a guard that sends no heartbeats; other votes count until their lease ends. At least
    /// three `vote_every_ms`, or one lost write silences a healthy observer.
    pub vote_max_age_ms: u64,
    /// While the primary answers: the time between two probes of a replica, and between two reads
    /// of the cluster by a guard that does not lead. A missed probe or a change in etcd ends that
    /// wait, so it does not delay a failover.
    pub calm_every_ms: u64,
    /// How long a node must be silent if no observer in its own failure domain can testify,
    /// because the domain is lost or cut off. A shorter time makes the failover after a site loss
    /// faster; a longer one tolerates longer interruptions between the sites. It has no effect
    /// above PostgreSQL's lease (20 s).
    pub domain_patience_ms: u64,
    /// Maximum age of the observed state of the PostgreSQL cluster when the guard decides to fence
    /// a node.
    pub cluster_max_age_ms: u64,
    /// How long the guard's lease as leader must still be valid when it fences a node. This must
    /// exceed the time between a decision and the sending of its request.
    pub lease_margin_ms: u64,
    /// How long a node must have been primary before it may be fenced: a primary that has just
    /// started needs time to become reachable.
    pub primary_settle_ms: u64,
    /// Timeout for a request to etcd.
    pub etcd_ms: u64,
    /// Timeout for a request to the cloud.
    pub api_ms: u64,
    /// Timeout for a power-off, from its request until the server is observed `off`. After that,
    /// PostgreSQL's own lease (TTL 20 s) is about to expire anyway. Source: Patroni, dynamic
    /// configuration, `ttl`, whose minimum is 20.
    pub fence_ms: u64,
    /// Time between checks of a power-off and of its server. Each check is one of the 3600 requests
    /// that the cloud allows per hour; fencing a node takes at most `fence_ms / confirm_poll_ms` of
    /// them.
    pub confirm_poll_ms: u64,
    /// Maximum age of an observed `off` on which a revocation may be based. In this window,
    /// somebody could switch the server on unnoticed; see the guard's README, "Between `off` and
    /// the revocation".
    pub sighting_max_age_ms: u64,
    /// How long to wait for a new primary before the dead node is switched on anyway. Longer than
    /// PostgreSQL's lease plus an election of etcd (20 s and 1 s).
    pub takeover_ms: u64,
    /// Time between checks of a server that is being switched on again; ten times as long after the
    /// evidence records that it did not start. The cloud allows one request per second in the long
    /// run.
    pub restore_poll_ms: u64,
    /// Timeout for a server to start again. After that, the evidence records that it did not start.
    pub restore_ms: u64,
    /// How long a request to the cloud may still take effect after it was sent.
    pub doubt_ms: u64,
    /// How often all guards together may fence a node within [`FENCES_WINDOW_MS`]. After that, a
    /// replica takes over only when PostgreSQL's own lease expires.
    pub acts_max: u32,
}

/// The period to which `acts_max` applies. Source: the platform's requirement, ten minutes.
pub const FENCES_WINDOW_MS: u64 = 600_000;

impl Default for Timing {
    fn default() -> Self {
        Self {
            probe_every_ms: 300,
            misses: 4,
            vote_every_ms: 1_000,
            vote_max_age_ms: 3_000,
            calm_every_ms: 5_000,
            domain_patience_ms: 2_000,
            cluster_max_age_ms: 1_000,
            lease_margin_ms: 500,
            primary_settle_ms: 10_000,
            etcd_ms: 1_000,
            api_ms: 3_000,
            fence_ms: 12_000,
            confirm_poll_ms: 100,
            sighting_max_age_ms: 1_500,
            takeover_ms: 30_000,
            restore_poll_ms: 1_000,
            restore_ms: 60_000,
            doubt_ms: 15_000,
            acts_max: 2,
        }
    }
}

impl Timing {
    /// Returns one sentence for each contradiction between the values; empty if they are valid.
    pub fn contradictions(&self) -> Vec<String> {
        let mut contradictions = Vec::new();
        let mut must = |holds: bool, sentence: &str| {
            if !holds {
                contradictions.push(sentence.to_owned());
            }
        };

        must(self.probe_every_ms > 0, "probe_every_ms is 0: use 300");
        must(
            self.misses >= 2,
            "misses is below 2: one lost packet would count as a dead node; use 4",
        );
        must(
            self.vote_max_age_ms >= self.vote_every_ms.saturating_mul(3),
            "vote_max_age_ms is below three vote_every_ms: a lost write would silence a healthy observer",
        );
        must(
            self.cluster_max_age_ms > self.probe_every_ms,
            "cluster_max_age_ms is not above probe_every_ms: no reading would ever be recent enough",
        );
        must(
            self.doubt_ms > self.api_ms,
            "doubt_ms is not above api_ms: a request in progress would count as finished",
        );
        must(self.confirm_poll_ms > 0, "confirm_poll_ms is 0: use 100");
        must(
            self.acts_max > 0,
            "acts_max is 0: the guard could never fence a node; to pause it, declare maintenance instead",
        );

        contradictions
    }

    /// Returns the maximum time from the death of a node until an observer reports it as
    /// silent: the node dies just after an answered probe, and the last probe waits for its full
    /// timeout.
    pub fn silent_after_ms_max(&self) -> u64 {
        self.probe_every_ms.saturating_mul(u64::from(self.misses).saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_do_not_contradict_each_other() {
        assert_eq!(Timing::default().contradictions(), Vec::<String>::new());
        assert_eq!(Timing::default().silent_after_ms_max(), 1_500);
    }

    #[test]
    fn contradictions_are_all_named() {
        let timing = Timing {
            misses: 1,
            vote_max_age_ms: 700,
            doubt_ms: 1,
            confirm_poll_ms: 0,
            acts_max: 0,
            ..Timing::default()
        };
        assert_eq!(timing.contradictions().len(), 5, "{:?}", timing.contradictions());
    }
}
