//! Scenarios: stories of operators on platforms in the lab. `./test NAME` runs one; `list.txt` describes them.
//!
//! Each prints a line for each of its checks: `ok - NAME`, `not ok - NAME`, or `ok - NAME # SKIP REASON`.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

#[path = "../support/mod.rs"]
mod support;

mod backups;
mod changes;
mod checks;
mod console;
mod core;
mod deploy;
mod disks;
mod doors;
mod drivers;
mod examples;
mod harm;
mod home;
mod intruder;
mod lab;
mod logs;
mod migrations;
mod move_in;
mod privileges;
mod quiet;
mod recover;
mod routine;
mod secrets;
mod stock_debian;
mod story;
mod supabase;
mod switchover;
mod system;
mod team;
mod tutorial;
mod update;

use std::process::ExitCode;

type Scenario = fn() -> ExitCode;

const SCENARIOS: &[(&str, Scenario)] = &[
    ("core", core::run),
    ("story", story::run),
    ("backups", backups::run),
    ("changes", changes::run),
    ("disks", disks::run),
    ("drivers", drivers::run),
    ("examples", examples::run),
    ("harm", harm::run),
    ("home", home::run),
    ("intruder", intruder::run),
    ("move-in", move_in::run),
    ("quiet", quiet::run),
    ("routine", routine::run),
    ("supabase", supabase::run),
    ("switchover", switchover::run),
    ("team", team::run),
    ("tutorial", tutorial::run),
    ("update", update::run),
    ("stock-debian", stock_debian::run),
];

/// Runs the scenario that `--scenario=NAME` names, so a plain `cargo test` runs none.
fn main() -> ExitCode {
    let listed = include_str!("list.txt").lines().map(|line| line.split(' ').next().unwrap());
    // These have their own test programs.
    let listed = listed.filter(|name| !["lab", "model"].contains(name));
    assert!(listed.eq(SCENARIOS.iter().map(|it| it.0)), "list.txt has other scenarios");
    let name = std::env::args().find_map(|it| Some(it.strip_prefix("--scenario=")?.to_owned()));
    let Some(name) = name else { return ExitCode::SUCCESS };
    let (_, run) = SCENARIOS.iter().find(|it| it.0 == name).expect("no such scenario");
    run()
}
