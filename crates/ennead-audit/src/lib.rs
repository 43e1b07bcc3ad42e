//! The audit log: every change that ennead makes, as a chain of records.
//!
//! ```text
//! record ──► line, sha256 ──► next record holds that hash ──► ...
//! text ────► verify.rs ──► which line was removed, altered or moved pure
//! copies ──► copies.rs ──► one chain with the records of both                  pure
//! fleet ───► keepers.rs ─► the two nodes that keep a copy                      pure
//! chain ───► runs.rs ────► what was done, by whom, and how it ended            pure
//!            log.rs ─────► the log's files, on the operator's machine and on nodes
//! ```
//!
//! Anyone who knows a later hash can detect changes to earlier records. The chain does not stop an
//! attacker who rewrites every copy and every head. The copies are on machines in different failure
//! domains, so that is more work than changing one file.

mod copies;
mod keepers;
pub mod log;
mod record;
mod runs;
pub mod verify;
pub mod wire;

pub use copies::{common_length, continued};
pub use keepers::{KEEPERS, keepers};
pub use log::{AuditLog, LogError};
pub use record::{Event, FORMAT_VERSION, GENESIS, Head, Record, Tally, Verdict, Who, head_of};
pub use runs::{
    DRILL_MAX, Ending, FOUND_EMPTY, Outdated, Run, UNATTENDED_UPDATE, UPDATE, outdated,
    running_drill, runs, since_deletion, unfinished_update,
};
pub use verify::{Problem, Wrong, read_chain};
