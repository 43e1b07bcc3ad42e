//! Scenarios: stories of operators on platforms in the lab. `./test NAME` runs one; `list.txt`
//! describes them.
//!
//! Each prints a line for each of its checks: `ok - NAME`, `not ok - NAME`, or
//! `ok - NAME # SKIP REASON`.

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
mod damage;
mod deploy;
mod disks;
mod doors;
mod drills;
mod drivers;
mod examples;
mod first_run;
mod harm;
mod home;
mod hostile_dumps;
mod intruder;
mod lab;
mod laptop;
mod logs;
mod maintenance;
mod migrations;
mod move_in;
mod pods;
mod power;
mod privileges;
mod quiet;
mod realtime;
mod recover;
mod restores;
mod routine;
mod runner;
mod secrets;
mod stock_debian;
mod story;
mod supabase;
mod switchover;
mod system;
mod team;
mod traps;
mod tutorial;
mod update;
mod visitor;
mod volume_backups;
mod volumes;

use std::process::ExitCode;

use clap::Parser;

use self::checks::Checks;

type Scenario = (&'static str, fn() -> Checks);

const SCENARIOS: &[Scenario] = &[
    ("core", core::checks),
    ("story", story::checks),
    ("home", home::checks),
    ("drills", drills::checks),
    ("quiet", quiet::checks),
    ("routine", routine::checks),
    ("intruder", intruder::checks),
    ("changes", changes::checks),
    ("backups", backups::checks),
    ("disks", disks::checks),
    ("power", power::checks),
    ("drivers", drivers::checks),
    ("examples", examples::checks),
    ("first-run", first_run::checks),
    ("harm", harm::checks),
    ("laptop", laptop::checks),
    ("move-in", move_in::checks),
    ("realtime", realtime::checks),
    ("supabase", supabase::checks),
    ("switchover", switchover::checks),
    ("team", team::checks),
    ("tutorial", tutorial::checks),
    ("update", update::checks),
    ("volumes", volumes::checks),
    ("stock-debian", stock_debian::checks),
];

/// The options that `./test` passes on.
#[derive(Parser)]
struct Options {
    /// Scenarios that share a platform
    #[arg(long)]
    scenario: Vec<String>,
    #[arg(long)]
    check: Option<String>,
    #[arg(long)]
    keep: bool,
    #[arg(long)]
    list: bool,
}

/// Runs the scenarios that `--scenario=NAME` names, so a plain `cargo test` runs none.
fn main() -> ExitCode {
    let mut scenarios: Vec<_> = SCENARIOS.iter().map(|(name, checks)| (*name, checks())).collect();
    expect_the_list_to_agree(&scenarios);
    expect_a_check_for_every_drill(&scenarios);

    if !std::env::args().any(|it| it.starts_with("--scenario=")) {
        return ExitCode::SUCCESS;
    }

    let options = Options::parse();
    scenarios.retain(|(name, _)| options.scenario.iter().any(|it| it == name));
    if options.list {
        let checks = scenarios.iter().flat_map(|(_, checks)| &checks.list);
        checks.for_each(|check| println!("{}", check.name));
        return ExitCode::SUCCESS;
    }

    let has_passed = runner::run(&scenarios, options.check.as_deref(), options.keep);
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// `./test` knows the scenarios and their platforms from `list.txt`.
fn expect_the_list_to_agree(scenarios: &[(&str, Checks)]) {
    let rows = include_str!("list.txt").lines().filter(|line| !line.starts_with('#'));
    let rows = rows.map(|line| line.split_whitespace().collect::<Vec<_>>());
    // `lab`, `macos` and `model` have their own test binaries.
    let listed: Vec<_> = rows.map(|row| (row[0], row[3])).filter(|row| row.1 != "-").collect();

    let defined: Vec<_> = scenarios.iter().map(|(name, it)| (*name, it.platform.name)).collect();
    assert_eq!(listed, defined, "list.txt has other scenarios or platforms");
}

fn expect_a_check_for_every_drill(scenarios: &[(&str, Checks)]) {
    let checks = || scenarios.iter().flat_map(|(_, checks)| &checks.list);
    for drill in ennead_drill::list() {
        let is_run = checks().any(|check| check.drill == Some(drill.name));
        assert!(is_run, "no scenario runs the drill {}: add it with `Checks::drill`", drill.name);
    }
}
