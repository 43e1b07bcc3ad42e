//! Scenarios: stories of operators on platforms in the lab. `./test NAME` runs one; `list.txt`
//! describes them.
//!
//! A scenario is one test, and its steps are named checks. Each prints `ok - NAME (N s)`,
//! `not ok - NAME (N s)`, or `ok - NAME # SKIP REASON`. `./test` sets these variables:
//! - `ENNEAD_CHECKS`: run only the checks with one of its lines in their names, and what they need;
//! - `ENNEAD_KEEP`: leave the platform up;
//! - `ENNEAD_LIST`: only list the checks.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

mod acceptance;
mod apps;
mod availability;
mod backups;
mod bucket;
mod catalogue;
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
mod far;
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
mod tenants;
mod traps;
mod tutorial;
mod unattended;
mod update;
mod updates;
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

/// Makes a test of the `checks()` of each of these modules, and lists them in `all()`.
macro_rules! scenarios {
    ($($name:ident),* $(,)?) => {
        fn all() -> Vec<(String, checks::Checks)> {
            vec![$((stringify!($name).replace('_', "-"), $name::checks())),*]
        }

        $(#[test]
        #[ignore = "it builds a platform as root: `./test NAME` runs it"]
        fn $name() {
            runner::run(&stringify!($name).replace('_', "-"), &$name::checks());
        })*
    };
}

scenarios! {
    core, disks, power, move_in, team, upgrade, tenants, laptop, apps, monitoring, on_call, harm,
    backups, bucket, first_day, first_run, tutorial, volumes, supabase, story, updates, europe, far,
    nine, stock_debian, fresh_debian, ordinary_machine,
}
