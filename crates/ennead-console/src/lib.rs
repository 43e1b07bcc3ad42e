//! The web pages of a platform: their content, and access control.
//!
//! ```text
//! ennead -> Model -> pages -> browser
//! ennead <- Order <------------ browser
//! ```
//! This crate never connects to a platform. It renders plain data, and passes on the actions that
//! people start on a page.

mod access;
pub mod audit_report;
pub mod board;
mod chart;
mod pages;
mod server;
mod units;
pub mod view;

pub use access::Access;
pub use board::RANGES;
pub use pages::Page;
pub use server::{Console, OpenPages, Order, OrderHandler, Question, guarded, router};
