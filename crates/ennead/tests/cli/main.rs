//! Tests the commands that need no lab.

#[path = "../support/mod.rs"]
mod support;

mod audit;
mod builds;
mod check;
mod general;
mod grammar;
mod import;
mod monitoring;
mod people;
mod trust;
mod vpn;
