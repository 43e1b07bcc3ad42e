//! Drills: faults, probes, checker, verdict, evidence.
//!
//! A drill proves a claim by breaking something on purpose while a client measures the effect:
//!
//! ```text
//! steady state -> probe starts -> fault -> recovery -> repair -> as healthy as before
//!                      |                                              |
//!                      +-- history of acknowledged writes --> checker + rows read back
//!                                                                |
//!                                             Measured -> Verdict -> evidence directory
//! ```
//! The plan, the checker and the verdict are pure; [`Platform`] is the interface to the real
//! platform, and `session.rs` implements it. `drills/` has what each drill does, and `traffic/` the
//! users who send requests meanwhile.

pub mod catalogue;
pub mod checker;
pub mod drills;
mod error;
pub mod evidence;
pub mod fault;
mod frame;
pub mod history;
pub mod mark;
pub mod operator;
mod partition;
pub mod plan;
pub mod platform;
pub mod platform_info;
pub mod rehearsal;
pub mod report;
mod session;
pub mod statistics;
pub mod steady;
mod summary;
#[cfg(test)]
mod testing;
pub mod traffic;
pub mod verdict;
pub mod waiting;
pub mod watch;

pub use catalogue::{
    ALL, APP_NODE_LOSS, CACHE_NODE_LOSS, CONTROL_NODE_LOSS, DEPLOY_UNDER_LOAD, Drill, GRAY_FAILURE,
    LB_LOSS, LOAD, SITE_ENTRY_LOSS, SITE_PROMOTION, SOAK, UPDATE_UNDER_LOAD, list,
};
pub use checker::{Measured, check_history};
pub use error::DrillError;
pub use fault::{Fault, LabFault, Process, Target};
pub use frame::{cancelled_by_any_signal, cancelled_during_power_cuts, healthy};
pub use history::History;
pub use mark::{Mark, MarkKind};
pub use platform::{Pipe, Platform, PlatformError};
pub use platform_info::{DrillOptions, PlatformInfo, Timing};
pub use rehearsal::{Progress, Tell, may_begin, rehearse};
pub use report::{DrillReport, RunReport};
pub use summary::{Show, Summary};
pub use verdict::Verdict;
