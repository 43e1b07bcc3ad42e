//! The guard's daemon: it provides [`ennead_guard::Guard`] with a clock, messages and tasks.
//!
//! ```text
//! etcd <--> store --.                                  .--> probes, votes, records
//! nodes <-> reach ---+--> daemon (owns the guard) --> tasks --> power-off, checks, power-on
//! cloud <-> cloud --'                                  '--> revocation, reactions
//! ```
//! One task owns the guard and never blocks. Each of the guard's commands runs as a separate task
//! and sends its result back to the owner. If a task dies, its answer never arrives, but the guard
//! has a timeout for each answer.
//!
//! # Guarantees
//! - A request that may have taken effect is never reported as having had no effect. A write that
//!   etcd did not answer is `Unknown`, and so is a request that was sent to the cloud but not
//!   answered.
//! - A transaction that changes something, a revocation and a power-off are repeated only if they
//!   certainly had no effect. Votes are the exception: of several copies, at most one succeeds.
//! - Data is read only from etcd members that are connected to the majority.
//! - A node counts as reached if one of its daemons answers or its kernel refuses a connection. An
//!   open connection alone is not an answer.
//!
//! # Failure modes
//! - etcd is unreachable: nothing can be read, the leadership expires, and the guard does nothing.
//! - The token is missing or readable by others: the cloud is not contacted, and the evidence says
//!   why.
//! - Certificates were replaced: they are read only at the start, so the unit must be restarted.
//! - One of its loops panics: the guard ends with an error, and systemd starts it again.
//! - SIGTERM: the guard revokes its own lease, so its vote and leadership vanish within two
//!   seconds.
//!
//! Keys below `/ennead/guard/SCOPE/`: `leader` and `votes/NODE`, attached to the guard's own lease;
//! `intent`; `acts/TERM-NUMBER` and `switched`, each with a lease of ten minutes; `maintenance` and
//! `maintenance/NODE`, written by people; `maintenance/.restart`, with a lease, while `up` restarts
//! daemons; `reactions/AT/NAME`, with a lease of a minute; `volumes/...`, for the volumes of
//! applications.

mod cache;
mod cloud;
mod cluster;
mod daemon;
mod dead_workers;
mod echo;
mod election;
mod follow_primary;
mod heartbeats;
mod heartbeats_only;
mod keys;
mod leader;
mod load;
mod reach;
mod reaction;
mod refuse;
mod run;
mod status;
mod store;
mod switchover;
mod switchover_request;
mod tasks;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod volumes;

pub use ennead_guard::status::{STATUS_PATH, Status};
pub use heartbeats_only::send_heartbeats;
pub use load::{GuardError, load};
pub use run::{hold, reset_fence_count, run};
pub(crate) use status::faults;
#[cfg(test)]
pub(crate) use {
    echo::{Port, Receive},
    heartbeats_only::send_heartbeats_in,
    reach::Probes,
    run::{Surroundings, run_in},
};
