//! The fence as types: each state can only be created from the previous one.
//!
//! ```text
//! Suspected --permit--> Permitted --accepted--> PowerOffAsked --succeeded--> PowerOffDone
//!                                                        PowerOffDone --seen off--> Confirmed
//! Permitted --the server does not exist--> Confirmed
//! Confirmed --lease read again, the same--> RevokeOrder         Confirmed --> ReactionOrder
//! ```
//!
//! A revocation needs a [`RevokeOrder`], which only [`Confirmed::revoke`] creates. Only this
//! crate's engine can take the steps up to `Confirmed`. The steps after it are open to every
//! component's reaction.
//!
//! # Caveats
//! A proof holds for the moment at which it was created. Somebody may switch the server on between
//! the check that found it `off` and the revocation. That is safe, because the revoked lease's id
//! belongs to one run of one process. See the README.

use std::collections::BTreeSet;

use ennead_model::{ComponentName, NodeName};

use crate::after_fence::ReactionKind;
use crate::may_fence::{Checks, Refusal, refusals};
use crate::message::{ActionState, ServerStatus};
use crate::timing::Timing;
use crate::votes::Death;
use crate::words::{ActionId, Holder, LeaseId, ServerId};

/// A death that the votes agree on. Nothing has been requested yet.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct Suspected {
    death: Death,
    server: ServerId,
}

/// A dead node that the guard may fence: nothing in [`crate::may_fence`] forbids it.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct Permitted {
    node: NodeName,
    witnesses: BTreeSet<NodeName>,
    server: ServerId,
    lease: LeaseId,
    fences: u32,
}

/// A power-off that the cloud accepted. The server may be on or off.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct PowerOffAsked {
    permitted: Permitted,
    action: ActionId,
    since_ms: u64,
}

/// A power-off whose action succeeded. The server has not been checked yet.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct PowerOffDone {
    asked: PowerOffAsked,
    succeeded_ms: u64,
}

/// A node that is certainly off: the action succeeded, *and* a check requested after that found the
/// server `off`. A server that no longer exists counts as off too.
///
/// A `Confirmed` cannot be created directly. This compiles:
///
/// ```
/// fn dead(proof: &ennead_guard::fence::Confirmed) -> String {
///     proof.node().to_string()
/// }
/// ```
///
/// This does not, because the fields are private. Other crates cannot take the steps that lead here
/// either: the functions are private to this crate, and only its engine calls them.
///
/// ```compile_fail,E0451
/// fn forge(done: ennead_guard::fence::PowerOffDone) -> ennead_guard::fence::Confirmed {
///     ennead_guard::fence::Confirmed { done, looked_ms: 0 }
/// }
/// ```
///
/// A revocation cannot be ordered without a confirmed fence either:
///
/// ```compile_fail,E0451
/// fn forge(lease_id: ennead_guard::LeaseId) -> ennead_guard::fence::RevokeOrder {
///     ennead_guard::fence::RevokeOrder { lease_id }
/// }
/// ```
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct Confirmed {
    done: PowerOffDone,
    looked_ms: u64,
}

/// The order to revoke one lease. Only [`Confirmed::revoke`] creates it.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct RevokeOrder {
    lease_id: LeaseId,
}

/// What a component does about a node that is certainly off. Only [`Confirmed::order`] creates it.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub struct ReactionOrder {
    component: ComponentName,
    at: NodeName,
    dead: NodeName,
    doing: ReactionKind,
}

/// Why no revocation follows a confirmed death.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum NotRevoked {
    /// Nobody holds the leader key anymore: its lease has expired or was already revoked.
    NobodyHolds,
    /// Another node holds the leader key, or the dead node runs again and holds it with a new
    /// lease.
    OtherHolder(Holder),
    /// The check that found the server `off` is too old.
    TooLate,
    /// The leader key could not be read again.
    Unread,
}

impl Suspected {
    /// Starts with a death that the votes agree on, and the node's server.
    pub(crate) fn new(death: Death, server: ServerId) -> Self {
        Self { death, server }
    }

    /// Checks whether the guard may fence.
    ///
    /// # Errors
    /// Everything that forbids it.
    pub(crate) fn permit(self, checks: &Checks<'_>) -> Result<Permitted, Vec<Refusal>> {
        let node = self.death.node().clone();
        let reasons = refusals(&node, checks);
        if !reasons.is_empty() {
            return Err(reasons);
        }

        // `refusals` has checked both already.
        let Some(seen) = checks.seen else { return Err(vec![Refusal::StateUnknown]) };
        let Some(holder) = &seen.leader else { return Err(vec![Refusal::StateUnknown]) };

        let witnesses = self.death.witnesses().clone();
        Ok(Permitted {
            node,
            witnesses,
            server: self.server,
            lease: holder.lease,
            fences: seen.recent_fences,
        })
    }
}

impl Permitted {
    pub fn node(&self) -> &NodeName {
        &self.node
    }

    /// Returns the guards that found the node silent.
    pub fn witnesses(&self) -> &BTreeSet<NodeName> {
        &self.witnesses
    }

    pub fn server(&self) -> ServerId {
        self.server
    }

    /// Returns the lease of the leader key that the node holds.
    pub fn lease(&self) -> LeaseId {
        self.lease
    }

    /// Returns the number of fences in the last ten minutes when this one was permitted.
    pub fn fences(&self) -> u32 {
        self.fences
    }

    /// Takes the cloud's answer, requested at `asked_ms`, that the server does not exist. That is
    /// as good a proof as the status `off`.
    pub(crate) fn gone(self, asked_ms: u64) -> Confirmed {
        let asked = self.accepted(ActionId(0), asked_ms);
        Confirmed { done: PowerOffDone { asked, succeeded_ms: asked_ms }, looked_ms: asked_ms }
    }

    /// Takes the cloud's acceptance of a power-off that was requested at `since_ms`.
    pub(crate) fn accepted(self, action: ActionId, since_ms: u64) -> PowerOffAsked {
        PowerOffAsked { permitted: self, action, since_ms }
    }
}

impl PowerOffAsked {
    pub fn action(&self) -> ActionId {
        self.action
    }

    pub fn node(&self) -> &NodeName {
        &self.permitted.node
    }

    /// Returns when the power-off was requested.
    pub fn since_ms(&self) -> u64 {
        self.since_ms
    }

    /// Takes the state of an action.
    ///
    /// # Errors
    /// Returns `self` unchanged unless *this* action succeeded.
    pub(crate) fn looked(
        self,
        action: ActionId,
        state: &ActionState,
        now_ms: u64,
    ) -> Result<PowerOffDone, Self> {
        if action == self.action && *state == ActionState::Success {
            Ok(PowerOffDone { asked: self, succeeded_ms: now_ms })
        } else {
            Err(self)
        }
    }
}

impl PowerOffDone {
    pub fn server(&self) -> ServerId {
        self.asked.permitted.server
    }

    pub fn node(&self) -> &NodeName {
        &self.asked.permitted.node
    }

    /// Returns when the power-off was requested.
    pub fn since_ms(&self) -> u64 {
        self.asked.since_ms
    }

    /// Takes the state of the server, requested at `asked_ms` and answered at `now_ms`.
    ///
    /// # Errors
    /// Returns `self` unchanged unless a recent check, requested after the action succeeded, found
    /// this server `off`.
    pub(crate) fn seen(
        self,
        server: ServerId,
        status: ServerStatus,
        asked_ms: u64,
        now_ms: u64,
        timing: &Timing,
    ) -> Result<Confirmed, Self> {
        let recent = now_ms.saturating_sub(asked_ms) <= timing.sighting_max_age_ms;
        let after = asked_ms >= self.succeeded_ms;
        if server == self.server() && status == ServerStatus::Off && after && recent {
            Ok(Confirmed { done: self, looked_ms: asked_ms })
        } else {
            Err(self)
        }
    }
}

impl Confirmed {
    /// Returns the node that is off.
    pub fn node(&self) -> &NodeName {
        self.done.node()
    }

    pub fn server(&self) -> ServerId {
        self.done.server()
    }

    /// Returns the order to revoke the dead member's lease.
    ///
    /// # Errors
    /// [`NotRevoked`], unless the check is recent and the leader key, read again after the
    /// confirmation, still belongs to the dead node with the same lease.
    pub fn revoke(
        &self,
        reread: Option<&Holder>,
        now_ms: u64,
        timing: &Timing,
    ) -> Result<RevokeOrder, NotRevoked> {
        let permitted = &self.done.asked.permitted;
        let holder = reread.ok_or(NotRevoked::NobodyHolds)?;
        if holder.member != permitted.node || holder.lease != permitted.lease {
            return Err(NotRevoked::OtherHolder(holder.clone()));
        }

        if now_ms.saturating_sub(self.looked_ms) > timing.sighting_max_age_ms {
            return Err(NotRevoked::TooLate);
        }

        Ok(RevokeOrder { lease_id: permitted.lease })
    }

    /// Returns a component's order about this death, to be carried out on the node `at`.
    pub fn order(
        &self,
        component: ComponentName,
        at: NodeName,
        doing: ReactionKind,
    ) -> ReactionOrder {
        ReactionOrder { component, at, dead: self.node().clone(), doing }
    }

    /// Creates a `Confirmed` without proof, for tests.
    #[cfg(test)]
    pub(crate) fn forged(node: NodeName, server: ServerId, lease: LeaseId, now_ms: u64) -> Self {
        let permitted = Permitted { node, witnesses: BTreeSet::new(), server, lease, fences: 0 };
        let asked = permitted.accepted(ActionId(0), now_ms);
        Self { done: PowerOffDone { asked, succeeded_ms: now_ms }, looked_ms: now_ms }
    }
}

impl RevokeOrder {
    pub fn lease_id(&self) -> LeaseId {
        self.lease_id
    }
}

impl ReactionOrder {
    /// Returns the component that the order comes from.
    pub fn component(&self) -> &ComponentName {
        &self.component
    }

    /// Returns the node that carries it out.
    pub fn at(&self) -> &NodeName {
        &self.at
    }

    /// Returns the node that is off.
    pub fn dead(&self) -> &NodeName {
        &self.dead
    }

    /// Returns what to do.
    pub fn doing(&self) -> ReactionKind {
        self.doing
    }
}

#[cfg(test)]
mod tests;
