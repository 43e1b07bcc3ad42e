//! The commands behind each part, each scenario, and the README's promises.

use super::suite::{Rights, Suite};
use super::tally::Format;

/// Lines of `NAME MINUTES min SPEC DESCRIPTION`.
const LIST: &str = include_str!("../../../crates/tests/scenarios/list.txt");

/// Each promise, followed by indented lines of `SCENARIO: CHECK` or `test: NAME`.
const PROMISES: &str = include_str!("../../../crates/tests/scenarios/promises.txt");

/// The scenarios that install a machine. `--all` leaves them out.
pub(super) const ON_REQUEST: [&str; 3] = ["stock-debian", "fresh-debian", "ordinary-machine"];

/// Runs the tests of the packages and targets that `./test` builds, so nothing is compiled again.
const CARGO_TEST: &str = "cargo test --locked --workspace --no-fail-fast";

/// Builds what would otherwise be compiled beside a running platform: the servers' image, the
/// artifacts and the scenarios' application. Root gets a copy of an ordinary account's artifacts.
const PREPARE: &str = r#"set -e
[ "$ENNEAD_NO_LAB" ] || scripts/as-root true
missing=${ENNEAD_NO_LAB:-$(target/debug/ennead lab doctor | grep -m 1 MISSING | tr -s ' ')}
if [ "$missing" ]; then echo "NOT RUN: $missing"; exit 1; fi
target/debug/ennead lab image
CGO_ENABLED=0 setpriv --no-new-privs go -C apps/visits build -buildvcs=false -o /dev/null
[ "$(id -u)" = 0 ] || scripts/as-root rsync --recursive --perms --times \
    --delay-updates "${XDG_CACHE_HOME:-$HOME/.cache}/ennead/artifacts" /var/cache/ennead"#;

/// The tests that belong to other parts than `rust`, by words in their names.
const IN_IMAGE: [&str; 2] = ["lab::image::", "lab::visitors::"];
const PLANS: &str = "run_script::";
const FAULTS: &str = "simulation::cases::matrix::";

/// Cargo runs one test binary at a time, and many tests wait. So `rust` runs the tests with these
/// words in their names beside the others.
const WITH_A_LAB: &str = "lab::";
const UNITS: &str = "tests::";

/// Returns the names of all parts and scenarios.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    LIST.lines().filter(|row| !row.starts_with('#')).filter_map(|row| row.split(' ').next())
}

/// Returns the names of the parts, whose tests need no platform.
pub(super) fn parts() -> impl Iterator<Item = &'static str> {
    names().filter(|name| !of_part(name).is_empty())
}

pub(super) fn preparation() -> Suite {
    Suite::new("image", Format::Status, Rights::Sudo, PREPARE)
}

/// Returns the suites of a part or scenario, for the checks with this text in their names.
pub(super) fn of(name: &str, check: Option<&str>) -> anyhow::Result<Vec<Suite>> {
    anyhow::ensure!(names().any(|it| it == name), "there is no '{name}'; see ./test --list");
    let text = check.unwrap_or_default();

    let mut suites = of_part(name);
    if !suites.is_empty() {
        suites.retain(|suite| suite.name.contains(text));
        anyhow::ensure!(!suites.is_empty(), "no check has '{text}' in its name; --list shows them");
        return Ok(suites);
    }

    let suite = match name {
        "lab" => {
            let command = format!(r#"{CARGO_TEST} --test real -- "$ENNEAD_CHECKS""#);
            let mut suite = Suite::new(name, Format::Libtest, Rights::Sudo, &command);
            suite.variables.push(("ENNEAD_CHECKS", text.to_owned()));
            suite
        }
        "macos-types" => Suite::new(name, Format::Status, Rights::Account, "scripts/check-macos"),
        "model" => Suite::new(name, Format::Status, Rights::Sudo, "apps/crm/test --model"),
        _ => scenario(name, text),
    };
    Ok(vec![suite])
}

/// `checks` has a text on each line.
fn scenario(name: &str, checks: &str) -> Suite {
    let test = name.replace('-', "_");
    let command =
        format!("{CARGO_TEST} --test scenarios -- -q --ignored --nocapture --exact {test}");
    let mut suite = Suite::new(name, Format::Tap, Rights::Sudo, &command);
    suite.variables.push(("ENNEAD_CHECKS", checks.to_owned()));
    suite.has_checks = true;
    suite
}

fn of_part(part: &str) -> Vec<Suite> {
    use Format::{Libtest, Status, Tap};
    use Rights::{Account, Sudo};

    // Some test programs have their own harness, which takes at most one word to select tests.
    let tests = |only: &str, except: &[&str]| {
        let skips: Vec<String> = except.iter().map(|name| format!("--skip {name}")).collect();
        format!("{CARGO_TEST} --lib --bins --tests -- {only} {}", skips.join(" "))
    };
    let servers = format!("{CARGO_TEST} --test lab -- {} --test-threads 3", IN_IMAGE.join(" "));
    let doctests = "cargo test --locked --package ennead-guard --doc";
    // `--all-targets` leaves out `real`, because `cargo test` does not run it by default.
    let clippy = |targets| format!("cargo clippy --locked --workspace {targets} -- -D warnings");
    let clippy = format!("{} && {}", clippy("--all-targets"), clippy("--test real"));

    // The longest of each part come first.
    let all = [
        ("rust-units", Libtest, Sudo, tests(UNITS, &[WITH_A_LAB, FAULTS])),
        ("rust-others", Libtest, Sudo, tests("", &[WITH_A_LAB, UNITS, PLANS])),
        ("rust-lab", Libtest, Sudo, tests(WITH_A_LAB, &IN_IMAGE)),
        // These are compiled as they run, so they must not be among the tests that may use sudo.
        ("rust-doctests", Libtest, Account, doctests.into()),
        ("programs-servers", Libtest, Sudo, servers),
        ("programs-go", Status, Account, "scripts/test-go".into()),
        ("programs-crm", Status, Sudo, "apps/crm/test".into()),
        ("programs-judges", Tap, Account, "lab/judges/run".into()),
        ("simulation-plans", Libtest, Account, tests(PLANS, &[])),
        ("simulation-faults", Libtest, Account, tests(FAULTS, &[])),
        ("lints-clippy", Status, Account, clippy),
        ("lints-rustfmt", Status, Account, "cargo fmt --all --check".into()),
        ("lints-shellcheck", Status, Account, "scripts/lint-shell".into()),
        ("lints-pyflakes", Status, Account, "scripts/lint-python".into()),
        ("lints-new-files", Status, Account, "scripts/lint-new-files".into()),
        ("licenses-crates", Status, Account, "scripts/check-dependencies".into()),
        ("site-pages", Status, Account, "target/debug/xtask site".into()),
    ];

    let mut suites = Vec::new();
    for (name, format, rights, command) in all {
        if name.split('-').next() == Some(part) {
            let mut suite = Suite::new(name, format, rights, &command);
            suite.is_part = true;
            suite.needs_the_lab = matches!(part, "rust" | "programs");
            suites.push(suite);
        }
    }
    suites
}

/// Returns the suites that prove the README's promises.
pub(super) fn of_promises() -> Vec<Suite> {
    let promised = |scenario: &str| -> Vec<&str> {
        let prefix = format!("  {scenario}: ");
        PROMISES.lines().filter_map(|line| line.strip_prefix(&prefix)).collect()
    };

    // One by one, so that a name without a test fails.
    let mut suites = Vec::new();
    for test in promised("test") {
        let command = format!("{CARGO_TEST} --test cli --test lab -- --exact {test}");
        let name = test.rsplit(':').next().unwrap_or(test);
        let mut suite = Suite::new(name, Format::Libtest, Rights::Sudo, &command);
        suite.is_part = true;
        suites.push(suite);
    }
    for name in names().filter(|name| !promised(name).is_empty()) {
        suites.push(scenario(name, &promised(name).join("\n")));
    }
    suites
}
