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

/// Results. Each text names the suite and the test.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) passed: usize,
    pub(super) failed: Vec<String>,
    /// With their reasons.
    pub(super) skipped: Vec<String>,
}

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    Failed,
    Skipped,
}

impl Verdict {
    pub(super) const ALL: [Self; 3] = [Self::Passed, Self::Failed, Self::Skipped];

    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
        }
    }
}

impl Tally {
    /// Counts the results of a command that ended by itself. A command has failed if it reports
    /// nothing, or if its results do not explain its exit status.
    pub(super) fn of(suite: &str, format: Format, output: &str, succeeded: bool) -> Self {
        let mut tally = Self::read(suite, format, output);
        let is_empty = tally.passed + tally.failed.len() + tally.skipped.len() == 0;
        // For `cargo test`, skipped tests are failures.
        let is_explained =
            !tally.failed.is_empty() || (format == Format::Libtest && !tally.skipped.is_empty());

        match (succeeded, reason_not_to_run(output)) {
            (true, _) if format == Format::Status => tally.passed = 1,
            (true, _) if is_empty => tally.failed.push(format!("{suite}: it reported no result")),
            (false, Some(reason)) if is_empty => tally.skipped.push(format!("{suite}: {reason}")),
            (false, _) if !is_explained => {
                tally.failed.push(format!("{suite}: it ended with an error"));
            }
            _ => {}
        }
        tally
    }

    /// Counts the results of a command that did not finish, which is a failure.
    pub(super) fn of_aborted(suite: &str, format: Format, output: &str, cause: &str) -> Self {
        let mut tally = Self::read(suite, format, output);
        tally.failed.push(format!("{suite}: {cause}"));
        tally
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
                self.failed.push(format!("{suite}: {name}"));
            } else if let Some(name) = line.strip_prefix("ok - ") {
                match name.split_once(" # SKIP ") {
                    Some((name, reason)) => self.skipped.push(format!("{suite}: {name}: {reason}")),
                    None => self.passed += 1,
                }
            }
        }
    }

    fn read_libtest(&mut self, suite: &str, output: &str) {
        for binary in output.split("\nrunning ").skip(1) {
            let (details, result) = binary.rsplit_once("\ntest result: ").unwrap_or((binary, ""));
            let words: Vec<&str> = result.lines().next().unwrap_or("").split(' ').collect();
            let count = |what: &str| words.windows(2).find(|it| it[1] == what)?[0].parse().ok();
            let (Some(passed), Some(failed)) = (count("passed;"), count("failed;")) else {
                self.failed.push(format!("{suite}: a test program died before its result"));
                continue;
            };

            self.passed += passed;
            let mut reports = details.split("\n---- ").skip(1);
            for _ in 0..failed {
                let report = reports.next().unwrap_or("unknown");
                let name =
                    report.split(" ----").next().unwrap_or(report).trim_end_matches(" stdout");
                match reason_not_to_run(report) {
                    Some(reason) => self.skipped.push(format!("{suite}: {name}: {reason}")),
                    None => self.failed.push(format!("{suite}: {name}")),
                }
            }
        }
    }

    pub(super) fn is_pass(&self) -> bool {
        self.verdict() == Verdict::Passed
    }

    pub(super) fn verdict(&self) -> Verdict {
        if !self.failed.is_empty() {
            Verdict::Failed
        } else if !self.skipped.is_empty() {
            Verdict::Skipped
        } else {
            Verdict::Passed
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed.extend(other.failed);
        self.skipped.extend(other.skipped);
    }

    /// Returns the numbers for a line of progress, which must not look like the closing line.
    pub(super) fn counts(&self) -> String {
        let all = self.passed + self.failed.len() + self.skipped.len();
        let word = if self.failed.is_empty() { "done" } else { "FAILED" };
        format!("{word}, {} of {all} passed", self.passed)
    }
}

pub(super) fn reason_not_to_run(output: &str) -> Option<&str> {
    output.lines().find_map(|line| line.strip_prefix(NOT_RUN))
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { passed, failed, skipped } = self;
        for (word, tests) in [("skipped", skipped), ("FAILED", failed)] {
            tests.iter().try_for_each(|test| writeln!(f, "{word}: {test}"))?;
        }
        write!(f, "{passed} passed, {} failed, {} skipped", failed.len(), skipped.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
