//! What a release demands of the record: every check has passed since the product was frozen.

use anyhow::Context as _;
use jiff::Timestamp;

use super::catalogue::Check;
use super::record::{Record, State};

const PATH: &str = "crates/ennead/tests/scenarios/freeze.txt";

pub(super) struct Freeze {
    pub(super) commit: String,
    time: Timestamp,
    /// Scenarios and titles of checks that cannot run on the machine that makes the release.
    excused: Vec<String>,
}

impl Freeze {
    /// # Errors
    /// If the file is wrong, or this copy of the repository lacks the commit.
    pub(super) fn read(all: &[Check]) -> anyhow::Result<Self> {
        let (commit, excused) = parse(&std::fs::read_to_string(PATH).context(PATH)?, all)?;
        let shown = crate::git().args(["log", "-1", "--format=%cI", &commit, "--"]).output()?;
        let time = String::from_utf8_lossy(&shown.stdout).trim().parse();
        let time = time.with_context(|| format!("{PATH}: Git has no commit {commit}"))?;
        Ok(Self { commit, time, excused })
    }

    /// Returns the checks that keep the release back. An excuse does not cover a failure.
    pub(super) fn open<'a>(&self, all: &'a [Check], record: &Record) -> Vec<&'a Check> {
        let is_done = |check: &Check| match record.state(check) {
            State::Failed => false,
            State::Passed => true,
            State::PassedEarlier if record.row(check).is_some_and(|it| it.time > self.time) => true,
            _ => self.excused.iter().any(|name| is_named(check, name)),
        };
        all.iter().filter(|check| !is_done(check)).collect()
    }
}

fn is_named(check: &Check, name: &str) -> bool {
    check.title == name || check.scenario == name
}

/// Returns the commit, and the names of what is excused.
fn parse(text: &str, all: &[Check]) -> anyhow::Result<(String, Vec<String>)> {
    let mut lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let commit = lines.next().with_context(|| format!("{PATH} names no commit"))?;

    let mut excused = Vec::new();
    for line in lines {
        let (name, _reason) = line
            .split_once(" | ")
            .with_context(|| format!("{PATH}: add ` | REASON` to '{line}'"))?;
        anyhow::ensure!(
            all.iter().any(|check| is_named(check, name)),
            "{PATH}: there is no scenario or check '{name}'"
        );
        excused.push(name.to_owned());
    }
    Ok((commit.to_owned(), excused))
}

#[cfg(test)]
mod tests {
    use super::super::record::tests::example;
    use super::*;

    #[test]
    fn a_release_needs_a_pass_since_the_freeze_or_an_excuse() {
        let (all, record) = example("after a late fix");
        let open = |text: &str| {
            let (commit, excused) = parse(text, &all).unwrap();
            let freeze = Freeze { commit, time: "2026-01-04T00:00Z".parse().unwrap(), excused };
            freeze.open(&all, &record).iter().map(|it| it.title.as_str()).collect::<Vec<_>>()
        };

        assert_eq!(open("abc"), ["a: older", "a: new", "b: bad", "b: shy"]);
        assert_eq!(open("abc\na: new | no KVM\nb | no registry"), ["a: older", "b: bad"]);
        for wrong in ["", "abc\na: new", "abc\nc | no such scenario"] {
            assert!(parse(wrong, &all).is_err(), "{wrong}");
        }
    }
}
