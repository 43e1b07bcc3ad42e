//! Runs the checks of a scenario. A failed check does not hide those that can still run.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::checks::{Check, Checks};
use super::lab::{PASSED, TestLab, in_repository};

/// Two platforms do not fit on a small machine.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// The result of a check, for those that depend on it.
#[derive(Clone)]
enum Outcome {
    Passed,
    /// With the name of the check that failed.
    Failed(&'static str),
    /// With what this machine lacks.
    Skipped(String),
}

/// Runs a scenario, on the platform that an earlier run has kept if there is one.
pub(super) fn run(scenario: &str, checks: &Checks) {
    let chosen = choose(checks, &std::env::var("ENNEAD_CHECKS").unwrap_or_default());
    if std::env::var_os("ENNEAD_LIST").is_some() {
        return with_needs(checks, chosen, "").iter().for_each(|it| println!("- {}", it.name));
    }

    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let keep = std::env::var_os("ENNEAD_KEEP").is_some();
    let mut lab =
        TestLab::resume(scenario).unwrap_or_else(|| TestLab::start(scenario, &checks.platform));
    let passed_before = lab.place.get(PASSED);
    if !passed_before.is_empty() {
        // This also gives the nodes the binary that was just built.
        repair(&lab);
    }

    let mut outcomes = BTreeMap::new();
    for check in with_needs(checks, chosen, &passed_before) {
        let mut needed = check.needs.iter().filter_map(|name| outcomes.get(name));
        let obstacle = needed.find(|it| !matches!(it, Outcome::Passed)).cloned();
        let begun = jiff::Timestamp::now();
        let outcome = report(check.name, obstacle, || (check.run)(&lab));

        match outcome {
            Outcome::Passed => lab.place.put(PASSED, &(lab.place.get(PASSED) + check.name + "\n")),
            Outcome::Failed(cause) if cause == check.name => {
                if !keep {
                    repair(&lab);
                }
                // After the repair, so that servers answer that were off or cut off.
                keep_journals(&lab, &format!("{scenario}: {}", check.name), begun);
            }
            Outcome::Failed(_) | Outcome::Skipped(_) => {}
        }
        outcomes.insert(check.name, outcome);
    }

    (checks.finally)(&lab);
    if keep {
        lab.keep(scenario);
    } else {
        let name = "the lab leaves nothing on this machine";
        outcomes.insert(name, report(name, None, || lab.remove()));
    }

    outcomes.retain(|_, outcome| matches!(outcome, Outcome::Failed(_)));
    assert!(outcomes.is_empty(), "these checks have failed: {:#?}", outcomes.keys());
}

/// Returns the names of the checks that contain a line of `texts`, or without any line all.
fn choose(checks: &Checks, texts: &str) -> BTreeSet<&'static str> {
    if texts.is_empty() {
        return checks.list.iter().filter(|it| !it.is_shortcut).map(|it| it.name).collect();
    }

    let mut chosen = BTreeSet::new();
    for text in texts.lines() {
        let names = || checks.list.iter().map(|it| it.name).filter(|name| name.contains(text));
        assert!(names().next().is_some(), "no check has '{text}' in its name; --list shows them");
        chosen.extend(names());
    }
    chosen
}

/// Returns the chosen checks in their order, with those that they need and that are no line of
/// `passed`.
fn with_needs<'a>(
    checks: &'a Checks,
    mut wanted: BTreeSet<&'a str>,
    passed: &str,
) -> Vec<&'a Check> {
    // A check needs only earlier ones, so one pass from the end finds all.
    for check in checks.list.iter().rev() {
        if wanted.contains(check.name) {
            wanted.extend(check.needs.iter().filter(|name| passed.lines().all(|it| it != **name)));
        }
    }
    checks.list.iter().filter(|check| wanted.contains(check.name)).collect()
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
fn report(name: &'static str, obstacle: Option<Outcome>, check: impl FnOnce()) -> Outcome {
    let begun = Instant::now();
    let outcome = obstacle.unwrap_or_else(|| attempt(name, check));

    let seconds = begun.elapsed().as_secs();
    match &outcome {
        Outcome::Passed => println!("ok - {name} ({seconds} s)"),
        Outcome::Skipped(reason) => println!("ok - {name} # SKIP {reason}"),
        Outcome::Failed(cause) if *cause == name => println!("not ok - {name} ({seconds} s)"),
        Outcome::Failed(cause) => println!("not ok - {name} (not started: it needs \"{cause}\")"),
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
