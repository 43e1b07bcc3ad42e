//! Runs the checks of scenarios that share a platform, and reports each. A failed check does not
//! hide those that can still run.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use super::checks::{Check, Checks};
use super::lab::{PASSED, TestLab, in_repository};

/// The result of a check, for those that depend on it.
#[derive(Clone)]
enum Outcome {
    Passed,
    /// With the name of the check that failed.
    Failed(&'static str),
    /// With what this machine lacks.
    Skipped(String),
}

/// Prints each check of these scenarios, which share a platform: its title, and the titles of the
/// checks that it needs, separated by tabs.
pub(super) fn list(scenarios: &[(&str, Checks)]) {
    let checks = merged(scenarios);
    for (title, check) in &checks {
        print!("{title}");
        for (other_title, other) in &checks {
            if check.needs.contains(&other.name) {
                print!("\t{other_title}");
            }
        }
        println!();
    }
}

/// Runs the checks with the `chosen` titles and those that they need, and returns whether none
/// failed. Uses the platform that an earlier run has kept, if there is one.
pub(super) fn run(scenarios: &[(&str, Checks)], chosen: &[String], keep: bool) -> bool {
    let checks = merged(scenarios);
    let platform = &scenarios[0].1.platform;
    let mut lab = TestLab::resume(platform).unwrap_or_else(|| TestLab::start(platform));

    let passed_before = lab.place.get(PASSED);
    let has_passed = |name: &str| passed_before.lines().any(|line| line == name);
    if !passed_before.is_empty() {
        // This also gives the nodes the binary that was just built.
        repair(&lab);
    }

    // A check needs only earlier ones, so one pass from the end finds all that are wanted.
    let mut wanted = BTreeSet::new();
    for (title, check) in checks.iter().rev() {
        if chosen.contains(title) || wanted.contains(check.name) && !has_passed(check.name) {
            wanted.insert(check.name);
            wanted.extend(check.needs.iter().filter(|name| !has_passed(name)));
        }
    }

    let mut outcomes = BTreeMap::new();
    for (title, check) in checks.iter().filter(|(_, check)| wanted.contains(check.name)) {
        let mut needed = check.needs.iter().filter_map(|name| outcomes.get(name));
        let obstacle = needed.find(|it| !matches!(it, Outcome::Passed)).cloned();
        let begun = jiff::Timestamp::now();
        let outcome = report(title, check.name, obstacle, || (check.run)(&lab));

        match outcome {
            Outcome::Passed => lab.place.put(PASSED, &(lab.place.get(PASSED) + check.name + "\n")),
            Outcome::Failed(cause) if cause == check.name => {
                if !keep {
                    repair(&lab);
                }
                // After the repair, so that servers answer that were off or cut off.
                keep_journals(&lab, title, begun);
            }
            Outcome::Failed(_) | Outcome::Skipped(_) => {}
        }
        outcomes.insert(check.name, outcome);
    }

    for (_, checks) in scenarios {
        (checks.finally)(&lab);
    }
    if keep {
        lab.keep(platform);
    } else {
        let name = "the lab leaves nothing on this machine";
        outcomes.insert(name, report(name, name, None, || lab.remove()));
    }

    !outcomes.values().any(|outcome| matches!(outcome, Outcome::Failed(_)))
}

/// Returns each check once, with its title `SCENARIO: NAME`. A check that several scenarios share
/// belongs to the first.
fn merged<'a>(scenarios: &'a [(&str, Checks)]) -> Vec<(String, &'a Check)> {
    let mut merged: Vec<(String, &Check)> = Vec::new();
    for (scenario, checks) in scenarios {
        for check in &checks.list {
            if merged.iter().all(|(_, earlier)| earlier.name != check.name) {
                merged.push((format!("{scenario}: {}", check.name), check));
            }
        }
    }
    merged
}

/// Saves what every server has logged since shortly before a failed check began, with the load of
/// this machine. A server that does not answer is only named.
fn keep_journals(lab: &TestLab, title: &str, begun: jiff::Timestamp) {
    let name = title.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let path = in_repository(&format!("target/test/journals-{name}.log"));
    let since = format!("--since=@{}", begun.as_second() - 60);
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();

    let mut text = format!("{title}\nbegun at {begun}; load now: {load}");
    let servers = catch_unwind(AssertUnwindSafe(|| lab.place.servers())).unwrap_or_default();
    for (_, node, state) in servers {
        text.extend(["\n==== ", &node, " (", &state, ")\n"]);
        if state == "running" {
            let journal = lab.on(&node, &format!("journalctl --utc -o short-iso-precise {since}"));
            text.extend([journal.out, journal.err]);
        }
    }

    let directory = in_repository("target/test");
    match std::fs::create_dir_all(directory).and_then(|()| std::fs::write(&path, text)) {
        Ok(()) => println!("The journals of all nodes are in {}", path.display()),
        Err(error) => println!("Cannot write {}: {error}", path.display()),
    }
}

/// Ends all faults and runs `up`, so that the next check has a chance.
fn repair(lab: &TestLab) {
    lab.run("lab fault clear");
    let status = lab.run("status").out;
    let up = lab.run("up --allow-older");
    println!("The platform:\n{status}\n`up` to repair it: {up:?}");
}

/// Runs a check and prints its outcome. If a check that it needs did not pass, `obstacle` is that
/// check's outcome, and this one does not run.
fn report(
    title: &str,
    name: &'static str,
    obstacle: Option<Outcome>,
    check: impl FnOnce(),
) -> Outcome {
    let begun = Instant::now();
    let outcome = obstacle.unwrap_or_else(|| attempt(name, check));

    let seconds = begun.elapsed().as_secs();
    match &outcome {
        Outcome::Passed => println!("ok - {title} ({seconds} s)"),
        Outcome::Skipped(reason) => println!("ok - {title} # SKIP {reason}"),
        Outcome::Failed(cause) if *cause == name => println!("not ok - {title} ({seconds} s)"),
        Outcome::Failed(cause) => println!("not ok - {title} (not started: it needs \"{cause}\")"),
    }
    outcome
}

fn attempt(name: &'static str, check: impl FnOnce()) -> Outcome {
    let Err(panic) = catch_unwind(AssertUnwindSafe(check)) else { return Outcome::Passed };

    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    match text.and_then(|text| text.strip_prefix("NOT RUN: ")) {
        Some(reason) => Outcome::Skipped(reason.to_owned()),
        None => Outcome::Failed(name),
    }
}
