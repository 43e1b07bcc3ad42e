//! Computes which losses the platform survives, from its layout. Pure.
//!
//! ```text
//! fleet, options -> layout -> loss, sequence -> outcomes -> promises -> report
//!                    settings -> times
//! ```
//!
//! The services are etcd, PostgreSQL under Patroni with quorum commit, the load balancers, the
//! entries, applications, their cache, and Kubernetes' control plane. The primary may be on any
//! node when something fails, so the worst case is reported, with the primary's node.
//!
//! **Assumptions.** Everything is healthy before the first loss and every replica streams. Servers
//! are lost instantly and do not come back. A partition separates sites, in both directions. etcd
//! elects a leader within Patroni's `retry_timeout`. Each application's replicas are spread as
//! its placement asks, and a new one finds room. The cloud's API answers.

mod entries;
mod layout;
mod loss;
mod matrix;
mod outcome;
mod pods;
mod promises;
mod report;
mod sequence;
mod services;
mod set;
mod times;

pub use entries::{Address, PlacedEntry, Users};
pub use layout::{Layout, Settings};
pub use loss::{lose, part};
pub use matrix::{Matrix, MatrixRow, matrix};
pub use outcome::{Outcome, Outcomes, Reason, SERVICES, Verdict};
pub use pods::{Lack, PlacedApp, Pods};
pub use promises::{Kept, judge, judge_all, subsets};
pub use report::{Entry, Survival, survive};
pub use sequence::{Event, follow, maintain};
pub use services::{Needs, PlacedService};
pub use set::{SERVERS_MAX, Servers};
pub use times::{Formula, Term, explain};

#[cfg(test)]
mod tests;
