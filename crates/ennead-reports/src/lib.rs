//! Collects what people read about a running platform: the console's pages, the timeline of events,
//! availability, and the slowest queries.

pub mod availability;
pub mod console;
pub mod events;
pub mod queries;
#[cfg(test)]
mod testing;
