//! A client that writes continuously and records which writes were acknowledged.
//!
//! The probe runs on a node that the fault does not affect. It writes numbered rows through the
//! load balancers and reports, line by line, which of them the database acknowledged and when. It
//! distinguishes three results, because a drill's verdict depends on them: *acknowledged* (the
//! database promised to keep the row), *refused* (it returned an error) and *unknown* (the answer
//! was lost). Only a missing row that was acknowledged counts as lost.
//!
//! ```text
//! stdin:  config line ... "stop"      writer --+
//!                                     reader --+--> reporter --> stdout: one JSON line per event
//! ```
//! Every attempt is a simple query without session state, because the connection goes through a
//! transaction pooler.

mod config;
mod event;
mod ledger;
mod load;
mod ranges;
mod readback;
mod reporter;
mod retrier;
mod run;
mod session;
mod statement;

pub use config::{Endpoint, Login, Mode, Password, ProbeConfig, ProbeConfigError};
pub use event::{Ack, PROBE_FORMAT_VERSION, ProbeEvent, ProbeLine, Purpose, ReadAnswer, Summary};
pub use ranges::IdRanges;
pub use run::{ProbeError, run};
pub(crate) use session::{tls, trusting};
