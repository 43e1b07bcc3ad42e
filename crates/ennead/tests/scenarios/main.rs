//! Scenarios: stories of operators on platforms in the lab. `./test NAME` runs one; `list.txt`
//! describes them.
//!
//! Each check prints one line: `ok - TITLE (N s)`, `not ok - TITLE (N s)`, or
//! `ok - TITLE # SKIP REASON`. Its title is `SCENARIO: NAME`.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

#[path = "../support/mod.rs"]
mod support;

mod acceptance;
mod availability;
mod backups;
mod bucket;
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
mod europe;
mod examples;
mod first_day;
mod first_run;
mod flood;
mod fresh_debian;
mod gray;
mod harm;
mod home;
mod hostile_dumps;
mod intruder;
mod lab;
mod laptop;
mod logs;
mod maintenance;
mod migrations;
mod monitoring;
mod move_in;
mod neighbours;
mod nine;
mod old_keys;
mod on_call;
mod operator;
mod ordinary_machine;
mod people;
mod pod_limits;
mod pods;
mod power;
mod previous;
mod privileges;
mod quick_deploys;
mod quiet;
mod realtime;
mod recover;
mod restores;
mod routine;
mod runner;
mod secrets;
mod size;
mod stock_debian;
mod story;
mod supabase;
mod switchover;
mod system;
mod team;
mod traps;
mod tutorial;
mod unattended;
mod update;
mod upgrade;
mod users_machine;
mod visitor;
mod volume_backups;
mod volume_deploys;
mod volumes;
mod vpn;
mod web;
mod without_tls;
mod worst_day;

use std::process::ExitCode;

use clap::Parser;

use self::checks::Checks;

type Scenario = (&'static str, fn() -> Checks);

const SCENARIOS: &[Scenario] = &[
    ("core", core::checks),
    ("story", story::checks),
    ("quiet", quiet::checks),
    ("routine", routine::checks),
    ("unattended", unattended::checks),
    ("intruder", intruder::checks),
    ("changes", changes::checks),
    ("flood", flood::checks),
    ("backups", backups::checks),
    ("bucket", bucket::checks),
    ("size", size::checks),
    ("disks", disks::checks),
    ("console", console::checks),
    ("switchover", switchover::checks),
    ("power", power::checks),
    ("drivers", drivers::checks),
    ("examples", examples::checks),
    ("web", web::checks),
    ("monitoring", monitoring::checks),
    ("on-call", on_call::checks),
    ("acceptance", acceptance::checks),
    ("first-run", first_run::checks),
    ("first-day", first_day::checks),
    ("worst-day", worst_day::checks),
    ("harm", harm::checks),
    ("laptop", laptop::checks),
    ("move-in", move_in::checks),
    ("supabase", supabase::checks),
    ("team", team::checks),
    ("people", people::checks),
    ("tutorial", tutorial::checks),
    ("update", update::checks),
    ("upgrade", upgrade::checks),
    ("volumes", volumes::checks),
    ("realtime", realtime::checks),
    ("europe", europe::checks),
    ("home", home::checks),
    ("operator", operator::checks),
    ("gray", gray::checks),
    ("drills", drills::checks),
    ("nine", nine::checks),
    ("stock-debian", stock_debian::checks),
    ("fresh-debian", fresh_debian::checks),
    ("ordinary-machine", ordinary_machine::checks),
];

/// The options that `./test` passes on.
#[derive(Parser)]
struct Options {
    /// Lists the checks of all platforms
    #[arg(long)]
    catalogue: bool,
    #[arg(long)]
    platform: Option<String>,
    /// The title of a check on that platform
    #[arg(long)]
    check: Vec<String>,
    #[arg(long)]
    keep: bool,
}

/// Runs the checks that the options name, so a plain `cargo test` runs none.
fn main() -> ExitCode {
    let mut scenarios: Vec<_> = SCENARIOS.iter().map(|(name, checks)| (*name, checks())).collect();
    expect_the_list_to_agree(&scenarios);
    expect_a_check_for_every_drill(&scenarios);
    expect_the_plan_to_name_real_checks(&scenarios);

    if !std::env::args().any(|it| it == "--catalogue" || it.starts_with("--platform=")) {
        return ExitCode::SUCCESS;
    }

    let options = Options::parse();
    if options.catalogue {
        for sharing in scenarios.chunk_by(|one, next| one.1.platform.name == next.1.platform.name) {
            runner::list(sharing);
        }
        return ExitCode::SUCCESS;
    }

    scenarios.retain(|(_, checks)| options.platform.as_deref() == Some(checks.platform.name));
    let has_passed = runner::run(&scenarios, &options.check, options.keep);
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// `./test` knows the scenarios and their platforms from `list.txt`.
fn expect_the_list_to_agree(scenarios: &[(&str, Checks)]) {
    let rows = include_str!("list.txt").lines().filter(|line| !line.starts_with('#'));
    let rows = rows.map(|line| line.split_whitespace().collect::<Vec<_>>());
    // Scenarios without a platform have their own commands.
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

/// `plan.md` writes `` `SCENARIO: NAME` on SERVERS ``, with the scenario's first number of servers.
fn expect_the_plan_to_name_real_checks(scenarios: &[(&str, Checks)]) {
    let pieces: Vec<&str> = include_str!("../../../../docs/reference/plan.md").split('`').collect();
    let (mut named, mut wrong) = (0, Vec::new());

    for pair in pieces[1..].chunks(2) {
        let Some((scenario, name)) = pair[0].split_once(": ") else { continue };
        let checks = scenarios.iter().find(|(it, _)| *it == scenario).map(|(_, checks)| checks);
        named += 1;
        match checks.filter(|it| it.list.iter().any(|check| check.name == name)) {
            None => wrong.push(format!("there is no check `{}`", pair[0])),
            Some(checks) => {
                let servers = checks.platform.servers();
                if !pair[1].starts_with(&format!(" on {servers}")) {
                    wrong.push(format!("`{}` runs on {servers} servers", pair[0]));
                }
            }
        }
    }
    assert!(named > 0 && wrong.is_empty(), "docs/reference/plan.md: {wrong:#?}");
}
