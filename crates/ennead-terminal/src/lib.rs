//! The command line interface that ennead's binaries share: output, errors with hints, exit codes.

pub mod confirm;
pub mod error;
pub mod exit_code;
pub mod pages;
pub mod ui;
pub mod units;
pub mod waiting;
