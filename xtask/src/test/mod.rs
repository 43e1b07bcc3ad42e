//! The runner behind `./test`. Whatever failed, timed out or did not start is a failure.
//!
//! A test that this machine cannot run fails with a line `NOT RUN: REASON`, and is counted as skipped.

mod suite;
mod tally;

use std::process::ExitCode;
use std::sync::Mutex;

use suite::Suite;
use tally::{Format, Tally};

/// Lines of `NAME MINUTES min DESCRIPTION`.
const SCENARIOS: &str = include_str!("../../../crates/ennead/tests/scenarios/list.txt");

/// The scenario of every run.
const CORE: &str = "core";

/// The scenario that consists of the lab's own tests with real servers.
const LAB: &str = "lab";

/// The scenario in which the CRM's agents ask a real language model. It needs no platform.
const MODEL: &str = "model";

/// The same packages and targets as in `./test`, so that nothing is compiled again.
const CARGO_TEST: &str = "cargo test --locked --workspace --no-fail-fast";

/// `--all-targets` leaves out what `cargo test` does not run by itself.
const CLIPPY: &str = "cargo clippy --locked --workspace --all-targets --test real -- -D warnings";

/// The planner's tests only compute, while most others wait. So they run beside each other.
const PLANNER: &str = "cargo test --locked --package ennead-planner --no-fail-fast";
const OTHERS: &str = "cargo test --locked --workspace --exclude ennead-planner --no-fail-fast";

/// What needs no platform, the longest first: name, format of its output, shell command.
const SUITES: [(&str, Format, &str); 10] = [
    ("rust", Format::Libtest, OTHERS),
    ("planner", Format::Libtest, PLANNER),
    ("go", Format::Status, "scripts/test-go"),
    ("crm", Format::Status, "apps/crm/test"),
    ("judges", Format::Tap, "lab/judges/run"),
    ("clippy", Format::Status, CLIPPY),
    ("dependencies", Format::Status, "scripts/check-dependencies"),
    ("shellcheck", Format::Status, "scripts/lint-shell"),
    ("pyflakes", Format::Status, "scripts/lint-python"),
    ("rustfmt", Format::Status, "cargo fmt --all --check"),
];

/// Builds the image of the lab's servers and the artifacts, which other tests use.
const IMAGE: &str = r#"missing=$(target/debug/ennead lab doctor | grep -m 1 MISSING | tr -s ' ')
if [ "$missing" ]; then echo "NOT RUN: $missing"; exit 1; fi; target/debug/ennead lab image"#;

/// Time limit in minutes for what needs no platform. With empty caches, the longest takes a quarter of it.
const SUITE_MINUTES: u64 = 40;

/// A scenario may take this many times as long as usual.
const SLOWEST: u64 = 5;

/// Options of `./test`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Scenarios to run instead of the usual tests
    names: Vec<String>,
    /// Run all scenarios after the usual tests
    #[arg(long)]
    all: bool,
}

/// Runs the tests, and prints what failed and the closing line.
pub(crate) fn run(options: &Options) -> ExitCode {
    let is_usual = options.all || options.names.is_empty();
    let mut tally = Suite::new("image", Format::Status, IMAGE, SUITE_MINUTES).run();
    if is_usual {
        tally.add(three_at_a_time());
    }
    // One at a time: a platform needs half a processor even while it waits.
    for (name, minutes) in scenarios() {
        let is_core = is_usual && name == CORE;
        if options.all || is_core || options.names.iter().any(|it| it == name) {
            let (format, command) = match name {
                LAB => (Format::Libtest, format!("{CARGO_TEST} --test real")),
                MODEL => (Format::Status, "apps/crm/test --model".to_owned()),
                _ => (Format::Tap, format!("{CARGO_TEST} --test scenarios -- --scenario={name}")),
            };
            let suite = Suite::new(name, format, &command, minutes * SLOWEST);
            let mut result = run_scenario(&suite);
            if name == CORE && std::env::var("CI").is_ok_and(|it| it == "true") {
                result.forbid_skips("with CI=true, this must run");
            }
            tally.add(result);
        }
    }
    println!("\n{tally}");
    if tally.failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns the name of each scenario, and its usual duration in minutes.
fn scenarios() -> impl Iterator<Item = (&'static str, u64)> {
    SCENARIOS.lines().map(|line| {
        let mut words = line.split_whitespace();
        let name = words.next().expect("list.txt has an empty line");
        (name, words.next().and_then(|it| it.parse().ok()).expect("list.txt lacks a duration"))
    })
}

/// Runs a scenario, and once more if it fails. If it passes then, it is named as flaky.
fn run_scenario(suite: &Suite) -> Tally {
    let first = suite.run();
    let Some(failure) = first.failed.first() else { return first };
    let mut second = suite.again().run();
    if second.passed == 0 || !second.skipped.is_empty() {
        return first;
    }
    if second.failed.is_empty() {
        second.flaky.push(failure.clone());
    }
    second
}

fn three_at_a_time() -> Tally {
    let left = Mutex::new(SUITES.iter());
    let work = || {
        let mut tally = Tally::default();
        let next = || left.lock().expect("a suite panicked").next();
        while let Some(&(name, format, command)) = next() {
            tally.add(Suite::new(name, format, command, SUITE_MINUTES).run());
        }
        tally
    };
    std::thread::scope(|scope| {
        let others = [scope.spawn(work), scope.spawn(work)];
        let mut tally = work();
        for other in others {
            tally.add(other.join().expect("a suite panicked"));
        }
        tally
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Returns the closing lines for a scenario that is this script.
    fn closing(script: &str, limit: Duration) -> String {
        let folder = tempfile::tempdir().unwrap();
        let command = format!("cd {}; {script}", folder.path().display());
        let suite = Suite::new("s", Format::Tap, &command, 0);
        let suite = Suite { limit, log: folder.path().join("s.log"), ..suite };
        run_scenario(&suite).to_string()
    }

    #[test]
    fn only_a_scenario_that_ran_to_its_end_passes() {
        let flaky = "test -e ran && echo 'ok - a' || { touch ran; echo 'not ok - a'; }";
        let then_skipped = "test -e ran && echo 'NOT RUN: x'; touch ran; exit 1";
        for (script, expected) in [
            ("echo 'ok - a'; echo 'ok - b # SKIP no root'", "1 passed, 0 failed, 1 skipped"),
            ("echo 'not ok - a'; echo 'ok - b'", "1 passed, 1 failed, 0 skipped"),
            ("echo 'ok - a'; exit 3", "1 passed, 1 failed, 0 skipped"),
            ("true", "0 passed, 1 failed, 0 skipped"),
            ("no-such-program", "0 passed, 1 failed, 0 skipped"),
            ("echo 'NOT RUN: no root'; exit 1", "0 passed, 0 failed, 1 skipped"),
            (then_skipped, "0 passed, 1 failed, 0 skipped"),
            (flaky, "flaky: s: a\n1 passed, 0 failed, 0 skipped"),
        ] {
            let closing = closing(script, Duration::from_mins(5));
            assert!(closing.ends_with(expected), "{script}: {closing}");
        }
        let closing = closing("echo 'NOT RUN: x'; sleep 600", Duration::from_secs(1));
        assert!(
            closing.ends_with("timed out after 1 s\n0 passed, 1 failed, 0 skipped"),
            "{closing}"
        );
    }
}
