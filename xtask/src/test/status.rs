//! What `./test --status` and `./test NAME --list` print.

use jiff::Timestamp;

use super::catalogue::Check;
use super::record::{Record, State};

/// How many failed checks are named, so that the status fits on one screen.
const FAILURES_SHOWN: usize = 3;

const STATES: [State; 5] =
    [State::Passed, State::PassedEarlier, State::Skipped, State::NeverRun, State::Failed];

/// Returns the most urgent state of each scenario in two columns, then failures and totals.
pub(super) fn summary(
    all: &[Check],
    promises: &[&Check],
    record: &Record,
    now: Timestamp,
) -> Vec<String> {
    let mut cells = Vec::new();
    for checks in all.chunk_by(|one, next| one.scenario == next.scenario) {
        cells.push(format!("{:<14} {}", checks[0].scenario, of_scenario(checks, record, now)));
    }

    let mut lines = Vec::new();
    let (left, right) = cells.split_at(cells.len().div_ceil(2));
    for (index, cell) in left.iter().enumerate() {
        let beside = right.get(index).map_or("", String::as_str);
        lines.push(format!("{cell:<49} {beside}").trim_end().to_owned());
    }
    lines.push(String::new());

    let failed = all.iter().filter(|check| record.state(check) == State::Failed);
    for check in failed.take(FAILURES_SHOWN) {
        lines.push(format!("FAILED: {:.92}", check.title));
    }

    lines.push(format!("Promises:   {}", totals(promises, record)));
    lines.push(format!("All checks: {}", totals(&all.iter().collect::<Vec<_>>(), record)));
    lines
        .push("\"Earlier\" is a pass on other code. `./test NAME --list` shows each check.".into());
    lines
}

/// Returns a line with the last result of a check.
pub(super) fn of_check(check: &Check, record: &Record, now: Timestamp) -> String {
    let mut result = word(record.state(check)).to_owned();
    let mut seconds = String::new();
    if let Some(row) = record.row(check) {
        result = format!("{result}, {}", ago(row.time, now));
        seconds = row.seconds.map_or_default(|it| format!("{it} s"));
    }
    format!("{result:<26} {seconds:>6}  {}", check.title)
}

fn of_scenario(checks: &[Check], record: &Record, now: Timestamp) -> String {
    let worst = checks.iter().map(|check| record.state(check)).min().unwrap_or(State::NeverRun);
    let concerned: Vec<&Check> = checks.iter().filter(|it| record.state(it) == worst).collect();

    let mut text = word(worst).to_owned();
    if concerned.len() < checks.len() {
        text = format!("{}/{} {text}", concerned.len(), checks.len());
    }
    match concerned.iter().filter_map(|check| record.row(check)).map(|row| row.time).min() {
        Some(oldest) => format!("{text}, {}", ago(oldest, now)),
        None => text,
    }
}

fn totals(checks: &[&Check], record: &Record) -> String {
    let mut parts = Vec::new();
    for state in STATES {
        let count = checks.iter().filter(|check| record.state(check) == state).count();
        if state == State::Passed {
            parts.push(format!("{count} of {} passed on this code", checks.len()));
        } else if count > 0 {
            parts.push(format!("{count} {}", word(state)));
        }
    }
    parts.join(", ")
}

fn word(state: State) -> &'static str {
    match state {
        State::Failed => "FAILED",
        State::NeverRun => "never run",
        State::Skipped => "skipped",
        State::PassedEarlier => "passed earlier",
        State::Passed => "passed",
    }
}

fn ago(time: Timestamp, now: Timestamp) -> String {
    match now.duration_since(time).as_mins().max(0) {
        minutes @ ..120 => format!("{minutes} min ago"),
        minutes @ ..2880 => format!("{} h ago", minutes / 60),
        minutes => format!("{} days ago", minutes / 1440),
    }
}

#[cfg(test)]
mod tests {
    use super::super::record::tests::example;
    use super::*;

    #[test]
    fn the_status_tells_failed_from_never_run_and_from_passed_on_earlier_code() {
        let (all, record) = example("now");
        let now = "2026-01-09T00:30Z".parse().unwrap();

        let expected = [
            "a              1/4 never run                      b              1/3 FAILED, 24 h ago",
            "",
            "FAILED: b: bad",
            "Promises:   1 of 2 passed on this code, 1 passed earlier",
            "All checks: 2 of 7 passed on this code, 2 passed earlier, 1 skipped, 1 never run, \
             1 FAILED",
        ];
        assert_eq!(summary(&all, &[&all[0], &all[1]], &record, now)[..5], expected);
        assert_eq!(of_scenario(&all[..3], &record, now), "2/3 passed earlier, 7 days ago");
    }
}
