//! Decides from all guards' votes whether a node is dead.
//!
//! An observer is a node that runs a guard. A node is dead if at least [`WITNESSES_MIN`]
//! observers in at least [`DOMAINS_MIN`] failure domains find it silent, and none finds it
//! alive or is undecided. Only observers that reach etcd's majority count, because the others
//! may be cut off themselves. The node's own vote never counts.
//!
//! There is one exception, for the loss of a whole site. If no observer in the node's own
//! failure domain belongs to the majority, all witnesses may be in one other domain, but must have
//! found the node silent for longer (`domain_patience_ms`). With two sites, the loss of one cannot
//! be detected in any other way. Witnesses in the node's own domain alone are never enough: the
//! fault may be in something that they share with it.
//!
//! Without a witness in its own site, [`crate::may_fence`] permits the fence only if the server is
//! off already, or its disk stalls.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

use crate::detect::Verdict;
use crate::timing::Timing;
use crate::words::{Domain, Watched};

/// Minimum number of witnesses of a death. Source: the platform's requirement.
pub const WITNESSES_MIN: usize = 2;

/// Minimum number of failure domains that these witnesses are in. Source: the platform's
/// requirement.
pub const DOMAINS_MIN: usize = 2;

/// What an observer writes for the others.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Vote {
    /// The observer.
    #[serde(rename = "vantage")]
    pub observer: NodeName,
    /// Increases with each vote of this observer, so that readers notice a new one.
    pub number: u64,
    /// Whether etcd's majority recently answered this observer.
    pub in_majority: bool,
    /// Its verdict on each watched node.
    pub verdicts: BTreeMap<NodeName, Verdict>,
}

/// One observer's vote about one node, as the deciding guard sees it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Ballot {
    /// The observer.
    pub observer: NodeName,
    /// Its failure domain.
    pub domain: Domain,
    /// Whether the observer belongs to the majority: see [`VoteBook`].
    pub in_majority: bool,
    pub verdict: Verdict,
}

/// Proof that a node is dead by this module's rule. Only [`is_dead`] creates it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Death {
    node: NodeName,
    witnesses: BTreeSet<NodeName>,
}

impl Death {
    /// Returns the dead node.
    pub fn node(&self) -> &NodeName {
        &self.node
    }

    /// Returns the observers that found it silent.
    pub fn witnesses(&self) -> &BTreeSet<NodeName> {
        &self.witnesses
    }
}

/// Why there is no decision yet.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Doubt {
    /// These observers missed some probes, but not enough.
    Suspected(BTreeSet<NodeName>),
    /// Too few observers of the majority find the node silent: only these.
    FewWitnesses(BTreeSet<NodeName>),
    /// All witnesses are in one failure domain, which is not enough: it is the node's own, or an
    /// observer in the node's own domain belongs to the majority but has no opinion yet.
    /// Contains the node's own domain.
    OneDomain(Domain),
    /// No observer in the node's domain can vote, and the node has not been silent for long
    /// enough.
    DomainMayReturn {
        /// Milliseconds until it has been silent for long enough.
        left_ms: u64,
    },
}

/// The result of the votes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Decision {
    /// These observers in the majority reach the node.
    Alive(BTreeSet<NodeName>),
    /// The votes are not enough for a decision.
    Undecided(Doubt),
    Dead(Death),
}

/// Applies this module's rule to all votes about one node.
pub fn is_dead(
    node: &NodeName,
    watched: &Watched,
    ballots: &[Ballot],
    timing: &Timing,
) -> Decision {
    let mut alive = BTreeSet::new();
    let mut suspected = BTreeSet::new();
    let mut witnesses = BTreeSet::new();
    let mut witness_domains = BTreeSet::new();
    let mut shortest_silence_ms = u64::MAX;
    let mut domain_can_vote = false;

    for ballot in ballots {
        if ballot.observer == *node || !ballot.in_majority {
            continue;
        }
        if ballot.domain == watched.domain {
            domain_can_vote = true;
        }

        match ballot.verdict {
            Verdict::Unknown => {}
            Verdict::Alive => {
                alive.insert(ballot.observer.clone());
            }
            Verdict::Suspect => {
                suspected.insert(ballot.observer.clone());
            }
            Verdict::Silent { for_ms } => {
                witnesses.insert(ballot.observer.clone());
                witness_domains.insert(&ballot.domain);
                shortest_silence_ms = shortest_silence_ms.min(for_ms);
            }
        }
    }

    if !alive.is_empty() {
        return Decision::Alive(alive);
    }
    if !suspected.is_empty() {
        return Decision::Undecided(Doubt::Suspected(suspected));
    }
    if witnesses.len() < WITNESSES_MIN {
        return Decision::Undecided(Doubt::FewWitnesses(witnesses));
    }

    // If all witnesses are in one domain, only the exception for a lost site can apply.
    if witness_domains.len() < DOMAINS_MIN {
        if domain_can_vote {
            return Decision::Undecided(Doubt::OneDomain(watched.domain.clone()));
        }
        let left_ms = timing.domain_patience_ms.saturating_sub(shortest_silence_ms);
        if left_ms > 0 {
            return Decision::Undecided(Doubt::DomainMayReturn { left_ms });
        }
    }

    Decision::Dead(Death { node: node.clone(), witnesses })
}

/// The last vote of each observer, with the earliest time at which it can have been written.
///
/// # Guarantees
/// Does not rely on other machines' clocks: a vote is as old as the last read that did not contain
/// it. A vote that a node is silent counts only while it is recent, so one from the first read does
/// not count until it changes. Other votes can only prevent a fence. They count while they exist,
/// which is as long as the majority renews their observer's lease. But a new leader of etcd extends
/// a dead observer's lease too. So an observer that is not heard repeats its vote, and that vote
/// must be recent as well.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct VoteBook {
    read_at_ms: Option<u64>,
    votes: BTreeMap<NodeName, (Vote, Option<u64>)>,
    /// The observers whose heartbeats do not arrive.
    pub unheard: BTreeSet<NodeName>,
}

impl VoteBook {
    /// Records the votes from a read that was requested at `asked_ms`.
    pub fn read(&mut self, asked_ms: u64, votes: Vec<Vote>) {
        let last_read_ms = self.read_at_ms;
        let mut previous = std::mem::take(&mut self.votes);

        for vote in votes {
            let born_ms = match previous.remove(&vote.observer) {
                Some((old, born_ms)) if old.number == vote.number => born_ms,
                _ => last_read_ms,
            };
            self.votes.insert(vote.observer.clone(), (vote, born_ms));
        }

        self.read_at_ms = Some(last_read_ms.unwrap_or(0).max(asked_ms));
    }

    /// Returns each observer's vote about a node, at `now_ms`.
    pub fn ballots(
        &self,
        node: &NodeName,
        now_ms: u64,
        observers: &BTreeMap<NodeName, Domain>,
        timing: &Timing,
    ) -> Vec<Ballot> {
        let mut ballots = Vec::new();
        for (vote, born_ms) in self.votes.values() {
            let Some(domain) = observers.get(&vote.observer) else { continue };
            let age_ms = born_ms.map(|at| now_ms.saturating_sub(at));
            let fresh = age_ms.is_some_and(|age| age <= timing.vote_max_age_ms);
            let verdict = vote.verdicts.get(node).copied().unwrap_or(Verdict::Unknown);
            let in_majority = if verdict.is_silent() {
                fresh && vote.in_majority
            } else {
                fresh || !self.unheard.contains(&vote.observer)
            };

            ballots.push(Ballot {
                observer: vote.observer.clone(),
                domain: domain.clone(),
                in_majority,
                verdict,
            });
        }
        ballots
    }
}

#[cfg(test)]
mod tests;
