//! Counts the results in the output of tests.

use std::fmt;

/// What a test prints before the reason why this machine cannot run it.
const NOT_RUN: &str = "NOT RUN: ";

/// How a command reports its results.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// It is a single test, and its exit status decides.
    Status,
    /// Lines of `ok - NAME`, `not ok - NAME` and `ok - NAME # SKIP REASON`, as in the Test Anything
    /// Protocol.
    Tap,
    /// The output of `cargo test`.
    Libtest,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Passed,
    Skipped,
    Failed,
}

/// The result of a test, or of a scenario's check.
pub(super) struct Case {
    pub(super) suite: String,
    /// With the reason, if it was skipped.
    pub(super) name: String,
    pub(super) verdict: Verdict,
    pub(super) seconds: Option<u64>,
}

#[derive(Default)]
pub(super) struct Tally {
    pub(super) cases: Vec<Case>,
}

impl Tally {
    /// Counts the results of a command that ended by itself. A command has failed if it reports
    /// nothing, or if its results do not explain its exit status.
    pub(super) fn of(suite: &str, format: Format, output: &str, succeeded: bool) -> Self {
        let mut tally = Self::read(suite, format, output);
        let is_empty = tally.cases.is_empty();
        // For `cargo test`, skipped tests are failures.
        let is_explained = tally.verdict() == Verdict::Failed
            || (format == Format::Libtest && tally.verdict() == Verdict::Skipped);

        match (succeeded, reason_not_to_run(output)) {
            (true, _) if format == Format::Status => tally.push(suite, suite, Verdict::Passed),
            (true, _) if is_empty => tally.push(suite, "it reported no result", Verdict::Failed),
            (false, Some(reason)) if is_empty => tally.push(suite, reason, Verdict::Skipped),
            (false, _) if !is_explained => {
                tally.push(suite, "it ended with an error", Verdict::Failed);
            }
            _ => {}
        }
        tally
    }

    /// Counts the results of a command that did not finish, which is a failure.
    pub(super) fn of_aborted(suite: &str, format: Format, output: &str, cause: &str) -> Self {
        let mut tally = Self::read(suite, format, output);
        tally.push(suite, cause, Verdict::Failed);
        tally
    }

    fn push(&mut self, suite: &str, name: &str, verdict: Verdict) {
        let timed = name.strip_suffix(" s)").and_then(|it| it.rsplit_once(" ("));
        let seconds = timed.and_then(|(_, seconds)| seconds.parse().ok());
        let name = timed.map_or(name, |(name, _)| name).to_owned();
        self.cases.push(Case { suite: suite.to_owned(), name, verdict, seconds });
    }

    fn read(suite: &str, format: Format, output: &str) -> Self {
        let mut tally = Self::default();
        match format {
            Format::Status => {}
            Format::Tap => tally.read_tap(suite, output),
            Format::Libtest => tally.read_libtest(suite, output),
        }
        tally
    }

    fn read_tap(&mut self, suite: &str, output: &str) {
        for line in output.lines() {
            if let Some(name) = line.strip_prefix("not ok - ") {
                self.push(suite, name, Verdict::Failed);
            } else if let Some(name) = line.strip_prefix("ok - ") {
                let verdict =
                    if name.contains(" # SKIP ") { Verdict::Skipped } else { Verdict::Passed };
                self.push(suite, &name.replace(" # SKIP ", ": "), verdict);
            }
        }
    }

    fn read_libtest(&mut self, suite: &str, output: &str) {
        for binary in output.split("\nrunning ").skip(1) {
            let (details, result) = binary.rsplit_once("\ntest result: ").unwrap_or((binary, ""));
            let words: Vec<&str> = result.lines().next().unwrap_or("").split(' ').collect();
            let count = |what: &str| words.windows(2).find(|it| it[1] == what)?[0].parse().ok();
            let (Some(passed), Some(failed)) = (count("passed;"), count("failed;")) else {
                self.push(suite, "a test program died before its result", Verdict::Failed);
                continue;
            };

            // The summary decides, because programs that a test starts can garble its line.
            let mut names =
                details.lines().filter_map(|it| it.strip_prefix("test ")?.strip_suffix(" ... ok"));
            for _ in 0..passed {
                self.push(suite, names.next().unwrap_or("unknown"), Verdict::Passed);
            }

            let mut reports = details.split("\n---- ").skip(1);
            for _ in 0..failed {
                let report = reports.next().unwrap_or("unknown");
                let name =
                    report.split(" ----").next().unwrap_or(report).trim_end_matches(" stdout");
                match reason_not_to_run(report) {
                    Some(why) => self.push(suite, &format!("{name}: {why}"), Verdict::Skipped),
                    None => self.push(suite, name, Verdict::Failed),
                }
            }
        }
    }

    /// Returns the worst of all results.
    pub(super) fn verdict(&self) -> Verdict {
        self.cases.iter().map(|case| case.verdict).max().unwrap_or(Verdict::Passed)
    }

    pub(super) fn count(&self, verdict: Verdict) -> usize {
        self.cases.iter().filter(|case| case.verdict == verdict).count()
    }

    pub(super) fn add(&mut self, other: Self) {
        self.cases.extend(other.cases);
    }

    /// Returns the numbers for a line of progress, which must not look like the closing line.
    pub(super) fn counts(&self) -> String {
        let word = if self.verdict() == Verdict::Failed { "FAILED" } else { "done" };
        format!("{word}, {} of {} passed", self.count(Verdict::Passed), self.cases.len())
    }
}

fn reason_not_to_run(output: &str) -> Option<&str> {
    output.lines().find_map(|line| line.strip_prefix(NOT_RUN))
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (word, verdict) in [("skipped", Verdict::Skipped), ("FAILED", Verdict::Failed)] {
            for case in self.cases.iter().filter(|case| case.verdict == verdict) {
                writeln!(f, "{word}: {}: {}", case.suite, case.name)?;
            }
        }
        let [passed, failed, skipped] =
            [Verdict::Passed, Verdict::Failed, Verdict::Skipped].map(|it| self.count(it));
        write!(f, "{passed} passed, {failed} failed, {skipped} skipped")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_scenario_that_ran_to_its_end_passes() {
        for (output, succeeded, expected) in [
            ("ok - a (1 s)", true, Verdict::Passed),
            ("ok - a (1 s)", false, Verdict::Failed),
            ("ok - a (1 s)\nnot ok - b (1 s)", false, Verdict::Failed),
            ("ok - a (1 s)\nok - b # SKIP no root", true, Verdict::Skipped),
            ("NOT RUN: no root", false, Verdict::Skipped),
            ("running 0 tests", true, Verdict::Failed),
        ] {
            assert_eq!(
                Tally::of("s", Format::Tap, output, succeeded).verdict(),
                expected,
                "{output}"
            );
        }
    }

    #[test]
    fn a_skipped_test_hides_neither_a_failure_nor_a_program_that_died() {
        let output = "
running 3 tests
---- a stdout ----
NOT RUN: no root
---- b stdout ----
assertion failed
test result: FAILED. 1 passed; 2 failed; 0 ignored
running 1 test
error: test failed (signal: 9)";
        let expected = "skipped: rust: a: no root
FAILED: rust: b
FAILED: rust: a test program died before its result
1 passed, 2 failed, 1 skipped";
        assert_eq!(Tally::of("rust", Format::Libtest, output, false).to_string(), expected);
    }
}
