//! A thin client for the part of the API that ennead needs, with the retries that the API's
//! documentation recommends.
//!
//! `transport` sends requests over `http`, and retries them where that is safe. `refusal` converts
//! error responses to [`crate::CloudError`]. `paging` reads whole lists. `actions` waits.
//! `ensure`, `ensure_server` and `remove` create and delete objects idempotently. `retry`,
//! `attempts`, `polls` and `pace` limit how often requests are sent. The other files have the
//! methods for each kind of object.

mod actions;
mod attempts;
mod catalogue;
mod ensure;
mod ensure_server;
mod firewalls;
mod floating_ips;
mod http;
mod networks;
mod pace;
mod paging;
mod placement_groups;
mod polls;
mod refusal;
mod remove;
mod resource;
mod retry;
mod servers;
mod ssh_keys;
mod transport;
mod volumes;
mod zones;

pub use ensure::{Ensured, Owner};
pub use http::{Connection, NoResponse, Response};
pub use retry::RetryPolicy;
pub use transport::{Client, Request};
pub use zones::Change;

#[cfg(test)]
mod tests;
