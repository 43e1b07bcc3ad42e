//! Tests the program's commands without a lab.

#[path = "../support/mod.rs"]
mod support;

mod audit;
mod builds;
mod check;
mod general;
mod import;
mod trust;
mod vpn;
