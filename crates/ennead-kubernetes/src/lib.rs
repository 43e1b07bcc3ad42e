//! The client for Kubernetes, and what control planes do with it: observe applications, drain
//! workers, and spread replicas.

pub mod api;
mod apply;
pub mod client;
pub mod free_capacity;
mod keys;
mod killed;
pub mod objects;
mod observe;
pub mod slow_stops;
mod spread;
mod workloads;

pub use apply::{apply, drain, uncordon};
pub use observe::observe;
