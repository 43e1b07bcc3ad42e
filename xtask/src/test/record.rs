//! The record of results, which is committed: for each check its last result, when it ran, how
//! long it took, and a hash of the files that this result depends on.

use std::collections::BTreeMap;

use anyhow::Context as _;
use jiff::Timestamp;

use super::catalogue::{Check, with_needs};
use super::platform::Outcome;
use super::sources::Sources;
use super::tally::Verdict;

pub(super) const PATH: &str = "crates/ennead/tests/scenarios/results.txt";
const HEADER: &str = "# Written by ./test: verdict, time, seconds/pause in a drill, hash of the code, check. \
                      `./test --status` explains it.\n";

pub(super) struct Record {
    /// The last result of each check, by title.
    rows: BTreeMap<String, Row>,
    /// The hash of the checkout's code, for each scenario.
    hashes: BTreeMap<&'static str, String>,
}

pub(super) struct Row {
    pub(super) verdict: Verdict,
    pub(super) time: Timestamp,
    /// Unknown if the check did not run to its end.
    pub(super) seconds: Option<u64>,
    /// The longest pause that its drills have measured, in seconds.
    pause_s: Option<f64>,
    hash: String,
}

/// What the record says about a check, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    /// On whichever code.
    Failed,
    NeverRun,
    Skipped,
    PassedEarlier,
    Passed,
}

impl Record {
    pub(super) fn read(all: &[Check]) -> anyhow::Result<Self> {
        let sources = Sources::read()?;
        let mut hashes = BTreeMap::new();
        for check in all {
            hashes.entry(check.scenario).or_insert_with(|| sources.hash(check.scenario));
        }

        let mut record = match std::fs::read_to_string(PATH) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Self::parse("", hashes),
            text => Self::parse(&text.context(PATH)?, hashes),
        };
        record.rows.retain(|title, _| all.iter().any(|check| check.title == *title));
        Ok(record)
    }

    /// Ignores lines that are not rows, such as conflict markers. Of two rows for one check, which
    /// a merge can leave, a failure counts, or else the later one.
    pub(super) fn parse(text: &str, hashes: BTreeMap<&'static str, String>) -> Self {
        let mut rows: Vec<(String, Row)> = text.lines().filter_map(parse_row).collect();
        rows.sort_by_key(|(_, row)| (row.verdict == Verdict::Failed, row.time));
        Self { rows: rows.into_iter().collect(), hashes }
    }

    pub(super) fn write(&self) -> anyhow::Result<()> {
        let mut lines = vec![HEADER.to_owned()];
        for (title, Row { verdict, time, seconds, pause_s, hash }) in &self.rows {
            let time = time.strftime("%FT%RZ");
            let seconds = seconds.map_or("-".to_owned(), |it| it.to_string());
            let pause = pause_s.map_or_default(|it| format!("/{it:.1}"));
            lines
                .push(format!("{:<7} {time} {seconds:>4}{pause} {hash} {title}\n", verdict.word()));
        }

        // A full disk must not cut the record short.
        let draft = format!("{PATH}.new");
        std::fs::write(&draft, lines.concat()).context(PATH)?;
        std::fs::rename(draft, PATH).context(PATH)
    }

    pub(super) fn row(&self, check: &Check) -> Option<&Row> {
        self.rows.get(&check.title)
    }

    pub(super) fn state(&self, check: &Check) -> State {
        let Some(row) = self.row(check) else { return State::NeverRun };
        match row.verdict {
            Verdict::Failed => State::Failed,
            Verdict::Skipped => State::Skipped,
            Verdict::Passed if row.hash == self.hashes[check.scenario] => State::Passed,
            Verdict::Passed => State::PassedEarlier,
        }
    }

    /// Adds the outcome of a run that began when `before` was read. Returns false, and adds
    /// nothing, for a pass of code that has changed since.
    pub(super) fn add(&mut self, before: &Self, outcome: &Outcome<'_>, time: Timestamp) -> bool {
        let Outcome { check, verdict, seconds, pause_s } = *outcome;
        let hash = self.hashes[check.scenario].clone();
        if verdict != Verdict::Failed && hash != before.hashes[check.scenario] {
            return false;
        }

        match (self.state(check), verdict) {
            // Another pass would only be a change to commit, and a skip must not hide a result.
            (State::Passed, Verdict::Passed | Verdict::Skipped) => {}
            // Of a whole suite, it only means that no test failed and some could not run.
            (State::Failed, Verdict::Skipped) if check.platform.is_some() => {}
            _ => {
                self.rows
                    .insert(check.title.clone(), Row { verdict, time, seconds, pause_s, hash });
            }
        }
        true
    }

    /// Returns a line for each check whose drill pauses more than twice as long as in an earlier
    /// record. Pauses of a few seconds vary by more than that.
    pub(super) fn slower_than(&self, earlier: &Self) -> Vec<String> {
        let compare = |(title, row): (&String, &Row)| {
            let (now, then) = (row.pause_s?, earlier.rows.get(title)?.pause_s?);
            (now > 2.0 * then + 3.0).then(|| format!("SLOWER: {title}: {now} s, was {then} s"))
        };
        self.rows.iter().filter_map(compare).collect()
    }

    /// Returns how many seconds these checks will probably take.
    pub(super) fn estimate(&self, checks: &[&Check]) -> u64 {
        let mut seconds = 0;
        for check in checks {
            let pass = self.row(check).filter(|row| row.verdict == Verdict::Passed);
            seconds += pass.and_then(|row| row.seconds).unwrap_or(check.usual_s);
        }
        seconds
    }

    /// Returns the checks without a pass on this code: failed ones first, then those that have
    /// waited longest.
    pub(super) fn queue<'a>(&self, all: &'a [Check]) -> Vec<&'a Check> {
        let mut queue: Vec<&Check> =
            all.iter().filter(|check| self.state(check) != State::Passed).collect();
        queue.sort_by_key(|it| (self.state(it) != State::Failed, self.row(it).map(|row| row.time)));
        queue
    }

    /// Returns the first checks of the queue that fit into some minutes, with all that they need.
    /// A check that needs a failed one would probably not start, so it waits for the next run.
    pub(super) fn oldest<'a>(&self, all: &'a [Check], minutes: u64) -> Vec<&'a Check> {
        let mut chosen = Vec::new();
        for check in self.queue(all) {
            let needs = with_needs(all, &[check]);
            if needs.iter().any(|it| *it != check && self.state(it) == State::Failed) {
                continue;
            }

            chosen.push(check);
            if self.estimate(&with_needs(all, &chosen)) > minutes.saturating_mul(60) {
                chosen.pop();
            }
        }
        chosen
    }
}

fn parse_row(line: &str) -> Option<(String, Row)> {
    let mut words = line.split_whitespace();
    let word = words.next()?;
    let verdict = Verdict::ALL.into_iter().find(|it| it.word() == word)?;
    let time = words.next()?.parse().ok()?;
    let mut times = words.next()?.split('/');
    let (seconds, pause_s) =
        (times.next()?.parse().ok(), times.next().and_then(|it| it.parse().ok()));
    let hash = words.next()?.to_owned();
    Some((words.collect::<Vec<_>>().join(" "), Row { verdict, time, seconds, pause_s, hash }))
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::catalogue::parse;
    use super::*;

    const CHECKS: &str = "a: up\na: old\ta: up\na: older\ta: up\na: new\ta: up\n\
                          b: up\nb: bad\tb: up\nb: shy\tb: up";
    const ROWS: &str = "\
passed  2026-01-09T00:00Z   60 now  a: up
passed  2026-01-05T00:00Z   60 then a: old
passed  2026-01-02T00:00Z   60 then a: older
<<<<<<< a conflict
failed  2026-01-08T00:00Z    5 now  b: bad
=======
passed  2026-01-09T00:00Z    5 else b: bad
passed  2026-01-09T00:00Z  120 now  b: up
skipped 2026-01-08T00:00Z    - now  b: shy";

    /// Returns checks in every state. Without a recorded pass, each takes a minute.
    pub(in super::super) fn example(hash: &str) -> (Vec<Check>, Record) {
        let hashes = [("a", hash.to_owned()), ("b", hash.to_owned())].into();
        (parse("a 4 min one\nb 3 min two", CHECKS), Record::parse(ROWS, hashes))
    }

    #[test]
    fn failed_checks_run_first_then_the_oldest_and_their_needs_count_for_the_time() {
        let (all, record) = example("now");
        for (minutes, expected) in [
            (1, &[][..]),
            (2, &["a: new"]),
            (3, &["b: bad"]),
            (6, &["b: bad", "a: new", "a: older"]),
            (99, &["b: bad", "a: new", "a: older", "a: old", "b: shy"]),
        ] {
            let chosen = record.oldest(&all, minutes);
            assert_eq!(chosen.iter().map(|it| &it.title).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_drill_that_pauses_much_longer_than_at_the_release_is_named() {
        let record = |[one, two]: [&str; 2]| {
            let row = |pause, title| format!("passed 2026-01-09T00:00Z 60{pause} now {title}\n");
            Record::parse(&(row(one, "a: one") + &row(two, "a: two")), BTreeMap::new())
        };
        let now = record(["/31.5", "/4.0"]);
        assert_eq!(
            now.slower_than(&record(["/3.1", "/1.5"])),
            ["SLOWER: a: one: 31.5 s, was 3.1 s"]
        );
        assert!(now.slower_than(&record(["", ""])).is_empty());
    }

    #[test]
    fn neither_a_skip_nor_a_pass_of_other_code_clears_a_failure() {
        let (all, mut record) = example("now");
        let check = &all[5];
        for (code, verdict, expected) in [
            ("now", Verdict::Skipped, State::Failed),
            ("edited during the run", Verdict::Passed, State::Failed),
            ("now", Verdict::Passed, State::Passed),
            ("edited during the run", Verdict::Failed, State::Failed),
        ] {
            let outcome = Outcome { check, verdict, seconds: None, pause_s: None };
            record.add(&example(code).1, &outcome, Timestamp::now());
            assert_eq!(record.state(check), expected, "{code}, {verdict:?}");
        }
    }
}
