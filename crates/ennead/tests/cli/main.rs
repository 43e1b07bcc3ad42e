//! Tests the commands that need no lab.

mod audit;
mod builds;
mod check;
mod general;
mod grammar;
mod import;
mod inputs;
mod monitoring;
mod people;
mod stored;
mod trust;
mod vpn;
