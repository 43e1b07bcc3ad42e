//! The parts: tests that need no platform. Each has one or more suites, which count as its checks.

use std::sync::Mutex;

use super::catalogue::{CARGO_TEST, Check};
use super::platform::{self, Outcome};
use super::suite::{Rights, Suite};
use super::tally::{Format, Tally};

/// The part that a plain `./test` runs. It leaves the others to CI.
pub(super) const RUST: &str = "rust";

/// The parts that need no image of the lab's servers.
pub(super) const WITHOUT_IMAGE: [&str; 4] = ["simulation", "lints", "licenses", "site"];

/// Most tests wait for other programs, so more suites than CPUs run at once.
const SUITES_AT_ONCE: usize = 3;

/// Time limit for a suite. On two slow and busy CPUs, the longest takes a third of it.
const SUITE_MINUTES: u64 = 60;

/// The tests that belong to other parts, by words in their names.
const IN_IMAGE: [&str; 2] = ["lab::image::", "lab::visitors::"];
const PLANS: &str = "run_script::";
const FAULTS: &str = "simulation::cases::matrix::";

/// Cargo runs one test binary at a time, and many tests wait. So [`RUST`] runs the tests with these
/// words in their names beside the others.
const WITH_A_LAB: &str = "lab::";
const UNITS: &str = "tests::";

/// Returns all suites, the longest first. The title of each begins with its part.
fn suites() -> [(&'static str, Format, Rights, String); 16] {
    use Format::{Libtest, Status, Tap};
    use Rights::{Account, Sudo};

    // With the same packages and targets as `./test` has built, Cargo compiles nothing again.
    // Some test programs have their own harness, which takes at most one word to select tests.
    let tests = |only: &str, except: &[&str]| {
        let skips: Vec<String> = except.iter().map(|name| format!("--skip {name}")).collect();
        format!("{CARGO_TEST} --lib --bins --tests -- {only} {}", skips.join(" "))
    };
    let servers = format!("{CARGO_TEST} --test lab -- {} --test-threads 3", IN_IMAGE.join(" "));
    let doctests = "cargo test --locked --package ennead-guard --doc";
    // `--all-targets` leaves out `real`, because `cargo test` does not run it by default.
    let clippy = "cargo clippy --locked --workspace --all-targets --test real -- -D warnings";

    [
        ("programs: servers", Libtest, Sudo, servers),
        ("simulation: plans", Libtest, Account, tests(PLANS, &[])),
        ("rust: lab", Libtest, Sudo, tests(WITH_A_LAB, &IN_IMAGE)),
        ("rust: units", Libtest, Sudo, tests(UNITS, &[WITH_A_LAB, FAULTS])),
        ("rust: others", Libtest, Sudo, tests("", &[WITH_A_LAB, UNITS, PLANS])),
        // These are compiled as they run, so they must not be among the tests that may use sudo.
        ("rust: doctests", Libtest, Account, doctests.into()),
        ("lints: clippy", Status, Account, clippy.into()),
        ("simulation: faults", Libtest, Account, tests(FAULTS, &[])),
        ("programs: crm", Status, Sudo, "apps/crm/test".into()),
        ("programs: judges", Tap, Account, "lab/judges/run".into()),
        ("programs: go", Status, Account, "scripts/test-go".into()),
        ("lints: rustfmt", Status, Account, "cargo fmt --all --check".into()),
        ("lints: shellcheck", Status, Account, "scripts/lint-shell".into()),
        ("lints: pyflakes", Status, Account, "scripts/lint-python".into()),
        ("licenses: crates", Status, Account, "scripts/check-dependencies".into()),
        ("site: pages", Status, Account, "target/debug/xtask site".into()),
    ]
}

/// Returns the titles of all suites.
pub(super) fn titles() -> impl Iterator<Item = &'static str> {
    suites().into_iter().map(|(title, ..)| title)
}

/// Returns whether a name in `list.txt` is that of a part.
pub(super) fn is_part(name: &str) -> bool {
    titles().any(|title| title.split(':').next() == Some(name))
}

/// Runs the suites of these checks, several at once.
pub(super) fn run<'a>(checks: &[&'a Check]) -> (Tally, Vec<Outcome<'a>>) {
    let mut chosen = Vec::new();
    for (title, format, rights, command) in suites() {
        if let Some(check) = checks.iter().find(|check| check.title == title) {
            let name = title.replace(": ", "-");
            chosen.push((*check, Suite::new(&name, format, rights, &command, SUITE_MINUTES)));
        }
    }

    let queue = Mutex::new(chosen.iter());
    let results = Mutex::new((Tally::default(), Vec::new()));
    let next = || queue.lock().expect("a suite panicked").next();
    let work = || {
        while let Some((check, suite)) = next() {
            let (tally, outcome) = platform::run_as_one(check, suite);
            let mut results = results.lock().expect("a suite panicked");
            results.0.add(tally);
            results.1.push(outcome);
        }
    };

    std::thread::scope(|scope| {
        for _ in 0..SUITES_AT_ONCE {
            scope.spawn(work);
        }
    });
    results.into_inner().expect("a suite panicked")
}

#[cfg(test)]
mod tests {
    use super::super::USUAL;
    use super::*;

    #[test]
    fn ci_runs_every_part_and_forgives_no_skip() {
        let ci = include_str!("../../../.ci/run");
        let workflow = include_str!("../../../.github/workflows/test.yml");

        for script in [ci, workflow] {
            let (_, rest) = script.split_once("./test --strict ").unwrap();
            let names: Vec<&str> = rest.lines().next().unwrap().split(' ').collect();
            let parts = titles().map(|title| title.split(':').next().unwrap());
            for name in parts.chain(USUAL) {
                assert!(names.contains(&name), "{name} is missing in {names:?}");
            }
        }
    }
}
