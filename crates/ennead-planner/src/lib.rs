//! The pure part of ennead: `check` returns findings about a spec, `survive` the losses that a
//! layout survives, `cost` its price, `net` the allowed connections, and `plan` the steps to take.

pub mod check;
pub mod cost;
pub mod net;
pub mod plan;
pub mod survive;
pub mod version;
