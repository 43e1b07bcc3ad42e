//! The web pages of a platform: their content, and access control.
//!
//! ```text
//! ennead -> Model -> pages -> browser
//! ennead <- Order <------------ browser
//! ```
//! This crate never connects to a platform. It renders plain data, and passes on the actions that people start on a
//! page.

mod access;
mod chart;
mod pages;
mod server;
pub mod view;

pub use access::Access;
pub use server::{Console, Order, OrderHandler, guarded, router};
