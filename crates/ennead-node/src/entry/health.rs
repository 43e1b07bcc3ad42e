//! Decides how well this load balancer can serve, whether it yields to another one, and whether it
//! closes. Pure.
//!
//! Each load balancer judges only itself. While it hears another one, it gives up only for one that
//! says it can serve. So a fault that hits all changes nothing. Applications alone never count.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Rounds for which a fault must last, and then again the advantage of another load balancer: a
/// fault that hits all is not noticed by all at once.
const SURE_AFTER: u32 = 3;
/// Rounds without a fault after which a load balancer is trusted again.
const TRUSTED_AFTER: u32 = 30;
/// The same after more than [`FLAPS_MAX`] faults, as in a flood that follows the address.
const FORGIVEN_AFTER: u32 = 600;
const FLAPS_MAX: u32 = 6;

/// How long an answer counts. It outlasts a lost probe.
pub(super) const HEARD_FOR: Duration = Duration::from_secs(5);
/// The same for an answer from before an election. Keepalived takes about as long to miss a master.
const HEARD_BEFORE_ELECTION_FOR: Duration = Duration::from_millis(1500);

/// How well a load balancer can serve.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Health {
    Good,
    /// It had a fault a short time ago.
    Recovering,
    /// Its network is bad, but it reaches etcd's majority or a primary.
    Impaired,
    /// It reaches neither, or not the primary that others in its network zone reach.
    Isolated,
    /// It reaches no other load balancer, no application and no primary.
    Alone,
    /// It reaches nothing through its public interface.
    Offline,
    /// It does not say, or is out of use.
    #[default]
    Unknown,
}

impl Health {
    pub(super) fn serves(self) -> bool {
        matches!(self, Self::Good | Self::Recovering | Self::Impaired)
    }

    pub(super) fn yields_to(self, other: Self) -> bool {
        match self {
            Self::Impaired => other == Self::Good,
            Self::Isolated | Self::Alone | Self::Offline => other.serves(),
            Self::Good | Self::Recovering | Self::Unknown => false,
        }
    }

    pub(super) fn fault(self) -> Option<&'static str> {
        match self {
            Self::Impaired => Some("its network loses packets, or is partly cut"),
            Self::Isolated => Some("it is cut off from the database's primary"),
            Self::Alone => Some("it reaches no application and no other load balancer"),
            Self::Offline => Some("it reaches nothing through its public interface"),
            Self::Good | Self::Recovering | Self::Unknown => None,
        }
    }
}

/// What a load balancer tells the others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Report {
    #[serde(rename = "fitness")]
    pub(super) health: Health,
    /// Whether it is Keepalived's master, and wants to keep the addresses.
    pub(super) claims: bool,
    /// Whether it resets its users' connections.
    pub(super) is_closed: bool,
}

impl Report {
    /// Returns whether a report of this age keeps a master from taking the sender's addresses.
    pub(super) fn opposes(self, age: Duration, master_for: Duration) -> bool {
        let predates_election = age >= master_for;
        let max_age = if predates_election { HEARD_BEFORE_ELECTION_FOR } else { HEARD_FOR };
        self.claims && age < max_age
    }
}

/// A load balancer's opinion of itself. It counts rounds of about a second instead of time, so that
/// a pause of this process proves nothing.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct HealthTracker {
    pub(super) health: Health,
    faulty: u32,
    sound: u32,
    flaps: u32,
    outdone: u32,
    rounds_without_peers: u32,
    replaceable: u32,
}

impl HealthTracker {
    /// Counts a round, with what this node has `found` about itself and what its `peers` report.
    pub(super) fn round(
        &mut self,
        found: Health,
        peers: &[Health],
        other_site_serves: bool,
        is_elected: bool,
    ) {
        count(&mut self.faulty, found.fault().is_some());
        // A fault that flickers is still one fault.
        let is_new = self.flaps == 0 || self.sound >= TRUSTED_AFTER;
        self.flaps += u32::from(self.faulty == SURE_AFTER && is_new);
        count(&mut self.sound, self.faulty < SURE_AFTER);
        if self.sound >= FORGIVEN_AFTER {
            self.flaps = 0;
        }

        let is_trusted =
            self.flaps == 0 || (self.flaps <= FLAPS_MAX && self.sound >= TRUSTED_AFTER);
        let own = if self.faulty >= SURE_AFTER || found == Health::Unknown {
            found
        } else if is_trusted {
            Health::Good
        } else {
            Health::Recovering
        };

        self.health = own;
        // One that is offline serves nobody, and may hear no peer although they hear it.
        let is_outdone = own == Health::Offline || peers.iter().any(|peer| own.yields_to(*peer));
        count(&mut self.outdone, is_outdone);

        // The peers may still hear a master that hears none of them. If they are dead instead,
        // nobody takes the address from it, so it gets elected and takes the address first.
        let hears_no_peer = !peers.is_empty() && peers.iter().all(|it| *it == Health::Unknown);
        let is_without_peers = hears_no_peer && matches!(own, Health::Isolated | Health::Alone);
        let was_elected = is_elected || self.rounds_without_peers > 0;
        count(&mut self.rounds_without_peers, is_without_peers && was_elected);

        // One that is alone need not wait for others to notice the same fault: it hears none.
        let is_cut_off = own == Health::Isolated || found == Health::Alone;
        count(&mut self.replaceable, is_cut_off && other_site_serves);
    }

    /// Returns whether this node stays out of Keepalived's election.
    pub(super) fn yields(&self) -> bool {
        self.outdone >= SURE_AFTER || self.rounds_without_peers >= SURE_AFTER
    }

    pub(super) fn report(&self, is_elected: bool) -> Report {
        Report {
            health: self.health,
            claims: is_elected && !self.yields() && self.health != Health::Unknown,
            is_closed: self.replaceable >= SURE_AFTER,
        }
    }
}

/// Counts for how many rounds in a row something holds.
pub(super) fn count(rounds: &mut u32, holds: bool) {
    *rounds = if holds { rounds.saturating_add(1) } else { 0 };
}

#[cfg(test)]
mod tests;
