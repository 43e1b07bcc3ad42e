//! The parts of drills that commands and the console share.

pub(crate) mod addresses;
pub(crate) mod client;
pub(crate) mod cost;
pub(crate) mod database;
pub(crate) mod frame;
pub(crate) mod load;
pub(crate) mod operator;
pub(crate) mod users;
