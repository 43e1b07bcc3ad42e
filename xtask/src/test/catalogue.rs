//! All checks, what each of them needs, and which of them prove the README's promises.

use std::process::Stdio;

use super::parts;

/// Lines of `NAME MINUTES min PLATFORM DESCRIPTION`.
const LIST: &str = include_str!("../../../crates/ennead/tests/scenarios/list.txt");

/// Each promise, followed by its checks, which are indented.
const PROMISES: &str = include_str!("../../../crates/ennead/tests/scenarios/promises.txt");

/// Runs the tests of the packages and targets that `./test` builds, so nothing is compiled again.
pub(super) const CARGO_TEST: &str = "cargo test --locked --workspace --no-fail-fast";

/// The title of the tests without a platform that `promises.txt` names. They count as one check.
pub(super) const PROMISED_TESTS: &str = "promised-tests";

#[derive(PartialEq)]
pub(super) struct Check {
    /// `SCENARIO: NAME` or `PART: SUITE`. A scenario without a platform is a single check, with the
    /// scenario's name.
    pub(super) title: String,
    pub(super) scenario: &'static str,
    pub(super) platform: Option<&'static str>,
    /// The titles of earlier checks on its platform.
    pub(super) needs: Vec<String>,
    /// Its share of the scenario's usual time, in seconds.
    pub(super) usual_s: u64,
}

/// Returns all checks. Those of a platform are adjacent, in the order in which they run.
pub(super) fn read() -> anyhow::Result<Vec<Check>> {
    let command = format!("{CARGO_TEST} --quiet --test scenarios -- --catalogue");
    let listed =
        crate::cargo().args(command.split(' ').skip(1)).stderr(Stdio::inherit()).output()?;
    anyhow::ensure!(listed.status.success(), "cannot list the checks: `{command}` failed");

    let list = format!("{LIST}{PROMISED_TESTS} 3 min -\n").leak();
    Ok(parse(list, &String::from_utf8_lossy(&listed.stdout)))
}

/// `listed` has a line for each check on a platform: its title and its needs, separated by tabs.
pub(super) fn parse(list: &'static str, listed: &str) -> Vec<Check> {
    let mut checks = Vec::new();
    for row in list.lines().filter(|row| !row.starts_with('#')) {
        let words: Vec<&str> = row.split_whitespace().collect();
        let scenario = words[0];
        let minutes: u64 = words[1].parse().expect("list.txt lacks a duration");
        let platform = Some(words[3]).filter(|it| *it != "-");

        let is_own = |line: &&str| line.split(':').next() == Some(scenario);
        let lines: Vec<&str> = match platform {
            Some(_) => listed.lines().filter(is_own).collect(),
            None if parts::is_part(scenario) => parts::titles().filter(|it| is_own(it)).collect(),
            None => vec![scenario],
        };
        for line in &lines {
            let mut titles = line.split('\t').map(str::to_owned);
            let title = titles.next().unwrap_or_default();
            let usual_s = minutes * 60 / lines.len() as u64;
            checks.push(Check { title, scenario, platform, needs: titles.collect(), usual_s });
        }
    }
    checks
}

/// Returns the chosen checks and all that they need, in the order of `all`.
pub(super) fn with_needs<'a>(all: &'a [Check], chosen: &[&Check]) -> Vec<&'a Check> {
    let mut wanted: Vec<&Check> = Vec::new();
    // A check needs only earlier ones, so one pass from the end finds all.
    for check in all.iter().rev() {
        if chosen.contains(&check) || wanted.iter().any(|it| it.needs.contains(&check.title)) {
            wanted.push(check);
        }
    }
    wanted.reverse();
    wanted
}

/// Returns the checks that prove the README's promises, with those that they need.
///
/// # Errors
/// If `promises.txt` names a check that does not exist.
pub(super) fn promises(all: &[Check]) -> anyhow::Result<Vec<&Check>> {
    let mut checks = Vec::new();
    for line in PROMISES.lines().filter_map(|line| line.strip_prefix("  ")) {
        let title = if line.starts_with("test: ") { PROMISED_TESTS } else { line };

        // A scenario's name stands for all its checks.
        let count = checks.len();
        checks.extend(all.iter().filter(|it| it.title == title || it.scenario == title));
        anyhow::ensure!(checks.len() > count, "promises.txt names '{title}', which is no check");
    }
    Ok(with_needs(all, &checks))
}

/// Returns the full names of the tests in `promises.txt`.
pub(super) fn promised_tests() -> Vec<&'static str> {
    PROMISES.lines().filter_map(|line| line.strip_prefix("  test: ")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_promise_of_the_readme_has_a_check() {
        let readme = include_str!("../../../README.md");
        let section = readme.split("\n## ").find(|it| it.starts_with("What it does")).unwrap();

        for item in section.lines().filter_map(|line| line.strip_prefix("- **")) {
            let name = item.split("**").next().unwrap().trim_end_matches('.');
            let mut lines = PROMISES.lines().skip_while(|line| !line.starts_with(name));
            assert!(lines.nth(1).is_some_and(|it| it.starts_with("  ")), "no check for {name}");
        }
    }
}
