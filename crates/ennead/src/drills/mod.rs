//! The parts of drills that commands and the console share.

pub(crate) mod client;
pub(crate) mod database;
pub(crate) mod frame;
pub(crate) mod users;
