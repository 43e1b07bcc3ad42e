//! The decisions of fenced failover: which node is dead, whether the guard may fence it, and what
//! to do in which order. Pure.
//!
//! Nothing here uses a clock, the network or random numbers. [`Guard::step`] takes an event and the
//! time, and returns commands. The types enforce the most important guarantee: no lease is revoked
//! without a [`fence::RevokeOrder`], and only a [`fence::Confirmed`] can create one. A `Confirmed`
//! proves that the cloud switched the server off and then reported it as `off`, or that the server
//! no longer exists. See this crate's `README.md` and decision 0008 in `docs/design.md`.

pub mod after_fence;
pub mod config;
pub mod detect;
pub mod disk_stall;
pub mod engine;
pub mod evidence;
pub mod fence;
pub mod heartbeat;
pub mod intent;
pub mod may_fence;
pub mod message;
pub mod move_volumes;
pub mod status;
pub mod votes;
pub mod words;

#[cfg(test)]
mod model;

pub use engine::{Guard, Settings, View};
pub use ennead_model::timing::{self, Timing};
pub use evidence::Evidence;
pub use intent::{Intent, IntentId};
pub use message::{Command, Event};
pub use words::{ActionId, Domain, Holder, LeaseId, Request, ServerId, Term, Watched};
