//! How many connections each database and each pod may have. `../memory.rs` computes their total.

pub(super) mod before_login;
pub(super) mod lowered;
pub(super) mod per_database;
