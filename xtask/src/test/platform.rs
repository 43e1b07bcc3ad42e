//! Runs checks on one platform, and finds the outcome of each.

use std::process::Command;

use anyhow::Context as _;

use super::catalogue::{CARGO_TEST, Check, PROMISED_TESTS, promised_tests, with_needs};
use super::suite::{Rights, Suite};
use super::tally::{Format, Tally, Verdict, reason_not_to_run};

/// A platform's checks may take this many times as long as usual.
const SLOWEST: u64 = 5;

/// Removes the kept platform in `$0`, or what an interrupted removal has left of it.
const REMOVE: &str = r#"[ ! -e "$0/ennead" ] || "$0/ennead" lab down
umount "$0/labs" 2> /dev/null || true; rm -rf -- "$0""#;

#[derive(Clone, Copy)]
pub(super) struct Outcome<'a> {
    pub(super) check: &'a Check,
    pub(super) verdict: Verdict,
    pub(super) seconds: Option<u64>,
    /// The longest pause that its drills have measured, in seconds.
    pub(super) pause_s: Option<f64>,
}

/// Returns the suite that runs checks of one platform, or a scenario that has none.
pub(super) fn suite(all: &[Check], chosen: &[&Check]) -> Suite {
    // A single check can take most of its scenario's time, so whole scenarios count.
    let wanted = with_needs(all, chosen);
    let related = all.iter().filter(|check| wanted.iter().any(|it| it.scenario == check.scenario));
    let minutes = related.map(|check| check.usual_s).sum::<u64>() * SLOWEST / 60;

    let Check { scenario, platform, .. } = chosen[0];
    let (format, command) = match (*scenario, platform) {
        (_, Some(name)) => {
            (Format::Tap, format!("{CARGO_TEST} --test scenarios -- --platform={name}"))
        }
        ("lab", None) => (Format::Libtest, format!("{CARGO_TEST} --test real --")),
        (PROMISED_TESTS, None) => {
            let names = promised_tests().join(" ");
            (Format::Libtest, format!("{CARGO_TEST} --test cli --test lab -- --exact {names}"))
        }
        ("macos-types", None) => (Format::Status, "scripts/check-macos".to_owned()),
        ("model", None) => (Format::Status, "apps/crm/test --model".to_owned()),
        _ => unreachable!("list.txt has neither a platform nor a command for {scenario}"),
    };

    let rights = if *scenario == "macos-types" { Rights::Account } else { Rights::Sudo };
    let mut suite = Suite::new(platform.unwrap_or(scenario), format, rights, &command, minutes);
    if platform.is_some() {
        suite.arguments = chosen.iter().map(|check| format!("--check={}", check.title)).collect();
    }
    suite
}

/// Runs a suite that counts as a single check.
pub(super) fn run_as_one<'a>(check: &'a Check, suite: &Suite) -> (Tally, Outcome<'a>) {
    let begun = std::time::Instant::now();
    let mut tally = suite.run();
    if suite.name == PROMISED_TESTS && tally.is_pass() && tally.passed != promised_tests().len() {
        tally.failed.push("promises.txt names a test that does not exist".to_owned());
    }

    let seconds = Some(begun.elapsed().as_secs());
    let outcome = Outcome { check, verdict: tally.verdict(), seconds, pause_s: None };
    (tally, outcome)
}

/// Runs a suite of the `wanted` checks. A check that did not start has no outcome.
pub(super) fn run<'a>(wanted: &[&'a Check], suite: &Suite) -> (Tally, Vec<Outcome<'a>>) {
    if suite.format != Format::Tap {
        let (tally, outcome) = run_as_one(wanted[0], suite);
        return (tally, vec![outcome]);
    }

    let mut tally = suite.run();
    let outcomes = outcomes(wanted, &suite.output(), &tally);
    if tally.failed.is_empty() && outcomes.iter().any(|it| it.verdict == Verdict::Failed) {
        tally.failed.push(format!("{}: it ended before its last check", suite.name));
    }
    (tally, outcomes)
}

fn outcomes<'a>(wanted: &[&'a Check], output: &str, tally: &Tally) -> Vec<Outcome<'a>> {
    let mut outcomes = Vec::new();
    let mut failures = 0;

    for check in wanted {
        let Some((is_ok, remark)) = reported(output, &check.title) else {
            if tally.failed.is_empty() && reason_not_to_run(output).is_some() {
                outcomes.push(Outcome {
                    check,
                    verdict: Verdict::Skipped,
                    seconds: None,
                    pause_s: None,
                });
                continue;
            }
            // The program died or hung in this check.
            outcomes.push(Outcome {
                check,
                verdict: Verdict::Failed,
                seconds: None,
                pause_s: None,
            });
            return outcomes;
        };

        let seconds = remark.trim_start_matches('(').trim_end_matches(" s)").parse().ok();
        failures += usize::from(!is_ok);
        let verdict = match (is_ok, seconds) {
            (true, Some(_)) => Verdict::Passed,
            (true, None) => Verdict::Skipped,
            (false, Some(_)) => Verdict::Failed,
            // A check that it needs has failed.
            (false, None) => continue,
        };
        outcomes.push(Outcome { check, verdict, seconds, pause_s: pause_s(output, &check.title) });
    }

    // The lab was not removed cleanly, and any check may be the cause.
    if tally.failed.len() > failures {
        for outcome in &mut outcomes {
            outcome.verdict = Verdict::Failed;
        }
    }
    outcomes
}

/// Finds a check's line. Returns whether it says `ok`, and what follows the title.
fn reported<'a>(output: &'a str, title: &str) -> Option<(bool, &'a str)> {
    for line in output.lines() {
        for (start, is_ok) in [("ok", true), ("not ok", false)] {
            if let Some(remark) = line.strip_prefix(&format!("{start} - {title} "))
                && remark.starts_with(['(', '#'])
            {
                return Some((is_ok, remark));
            }
        }
    }
    None
}

/// Returns the longest pause that drills have printed during a check that has passed.
fn pause_s(output: &str, title: &str) -> Option<f64> {
    let (before, _) = output.split_once(&format!("\nok - {title} ("))?;
    let own = before
        .lines()
        .rev()
        .take_while(|it| !it.starts_with("ok - ") && !it.starts_with("not ok - "));
    own.filter_map(|it| it.strip_prefix("longest pause: ")?.parse().ok()).reduce(f64::max)
}

/// Returns the path of the link to a platform that `--keep` has left running.
pub(super) fn link(platform: &str) -> String {
    format!("target/test/kept-{platform}")
}

/// Removes the platforms that `--keep` has left running, except one.
pub(super) fn remove_kept(except: Option<&str>) -> anyhow::Result<()> {
    let Ok(entries) = std::fs::read_dir("target/test") else { return Ok(()) };
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let Some(platform) = name.strip_prefix("kept-") else { continue };
        if Some(platform) == except {
            continue;
        }

        // A reboot may have removed the directory.
        let link = link(platform);
        let directory = std::fs::read_link(&link).with_context(|| format!("read {link}"))?;
        if directory.exists() {
            println!("removing the platform in {link}");
            crate::run(Command::new("scripts/as-root").args(["sh", "-ec", REMOVE]).arg(directory))?;
        }
        std::fs::remove_file(&link).with_context(|| format!("remove {link}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::catalogue::parse;
    use super::*;

    /// Returns the verdicts of the checks `s: a` and `s: a b`, for which this script reports.
    fn judge(script: &str, limit: Duration) -> Vec<Verdict> {
        let directory = tempfile::tempdir().unwrap();
        let functions =
            r#"ok() { echo "ok - s: $* (1 s)"; }; no() { echo "not ok - s: $* (1 s)"; }"#;
        let command = format!("{functions}; ({script})\nexit");
        let suite = Suite::new("s", Format::Tap, Rights::Account, &command, 0);
        let suite = Suite { limit, log: directory.path().join("s.log"), ..suite };
        let all = parse("s 1 min shared", "s: a\ns: a b\ts: a");

        let (tally, outcomes) = run(&[&all[0], &all[1]], &suite);

        let verdicts: Vec<Verdict> = outcomes.iter().map(|it| it.verdict).collect();
        assert_eq!(tally.is_pass(), verdicts == [Verdict::Passed; 2], "{script}");
        verdicts
    }

    #[test]
    fn only_a_check_that_ran_to_its_end_passes() {
        use Verdict::{Failed, Passed, Skipped};
        for (script, expected) in [
            ("ok a; ok a b", &[Passed, Passed][..]),
            ("ok a; no a b; exit 1", &[Passed, Failed]),
            ("ok a; echo 'ok - s: a b # SKIP no root'", &[Passed, Skipped]),
            ("no a; echo 'not ok - s: a b (not started)'; exit 1", &[Failed]),
            ("ok a; exit 137", &[Passed, Failed]),
            ("ok a", &[Passed, Failed]),
            ("ok a; ok a b; echo 'not ok - the lab leaves nothing'; exit 1", &[Failed, Failed]),
            ("ok a; ok a b; exit 3", &[Failed, Failed]),
            ("no-such-program", &[Failed]),
            ("echo 'NOT RUN: no root'; exit 1", &[Skipped, Skipped]),
        ] {
            assert_eq!(judge(script, Duration::from_mins(5)), expected, "{script}");
        }

        assert_eq!(judge("echo 'NOT RUN: x'; sleep 600", Duration::from_secs(1)), [Failed]);
    }
}
