//! The runner behind `./test`. A test passes only if it ran and succeeded. None is tried twice.
//!
//! A test that this machine cannot run fails with a line `NOT RUN: REASON`, and is counted as
//! skipped.

pub(crate) mod gate;
mod junit;
mod suite;
mod suites;
mod tally;

use std::fs::File;
use std::process::{Command, ExitCode};
use std::sync::Mutex;
use std::time::Instant;

use anyhow::Context as _;

use suite::Suite;
use tally::{Tally, Verdict};

/// What a plain `./test` runs.
const USUAL: [&str; 2] = ["rust", "core"];

/// Most tests of the parts wait for other programs, so more suites than CPUs run at once.
const PARTS_AT_ONCE: usize = 3;

/// Removes the kept platform in `$0`, or what an interrupted removal has left of it.
const REMOVE: &str = r#"[ ! -e "$0/ennead" ] || "$0/ennead" lab down
umount "$0/labs" 2> /dev/null || true; rm -rf -- "$0""#;

/// Options of `./test`, which describes them.
#[derive(clap::Args)]
#[command(name = "./test")]
pub(crate) struct Options {
    names: Vec<String>,
    #[arg(long)]
    strict: bool,
    #[arg(long, conflicts_with_all = ["names", "all"])]
    promises: bool,
    #[arg(long, conflicts_with = "names")]
    all: bool,
    #[arg(long, exclusive = true)]
    down: bool,
    #[arg(long, requires = "names")]
    list: bool,
    #[arg(long, requires = "names", value_name = "TEXT")]
    check: Option<String>,
    #[arg(long, requires = "names")]
    keep: bool,
}

impl Options {
    /// Returns whether these choose nothing, so that [`USUAL`] runs.
    fn are_usual(&self) -> bool {
        self.names.is_empty() && !self.promises && !self.all
    }

    /// Returns the parts and scenarios to run.
    fn names(&self) -> Vec<&str> {
        if self.all {
            suites::names().filter(|name| !suites::ON_REQUEST.contains(name)).collect()
        } else if self.are_usual() {
            USUAL.to_vec()
        } else {
            self.names.iter().map(String::as_str).collect()
        }
    }

    fn suites(&self) -> anyhow::Result<Vec<Suite>> {
        if self.promises {
            return Ok(suites::of_promises());
        }

        let mut chosen = Vec::new();
        for name in self.names() {
            chosen.extend(suites::of(name, self.check.as_deref())?);
        }
        if self.keep {
            anyhow::ensure!(chosen.len() == 1, "--keep takes one scenario");
            chosen[0].variables.push(("ENNEAD_KEEP", String::new()));
        }
        Ok(chosen)
    }
}

/// Runs the tests, and prints what failed and the closing lines.
pub(crate) fn run(options: &Options) -> anyhow::Result<ExitCode> {
    let chosen = options.suites()?;
    if options.list {
        return chosen.iter().try_for_each(Suite::list).map(|()| ExitCode::SUCCESS);
    }

    let _lock = lock()?;
    let is_resumable = options.check.is_some() && chosen.len() == 1;
    remove_kept(is_resumable.then(|| chosen[0].name.as_str()))?;
    if options.down {
        return Ok(ExitCode::SUCCESS);
    }

    let (begun, commit) = (Instant::now(), gate::commit());
    let mut tally = Tally::default();
    if chosen.iter().any(|suite| suite.needs_the_lab) {
        tally = suites::preparation().run();
    }
    let (parts, scenarios): (Vec<_>, Vec<_>) = chosen.iter().partition(|it| it.is_part);
    tally.add(run_together(&parts, PARTS_AT_ONCE));
    // Two platforms do not fit on a small machine.
    tally.add(run_together(&scenarios, 1));

    junit::write(&tally)?;
    if tally.verdict() == Verdict::Passed && options.check.is_none() && !options.keep {
        let names = if options.promises { vec![gate::PROMISES] } else { options.names() };
        gate::note_passes(commit.as_deref(), &names)?;
    }

    if options.keep {
        let script = format!("target/test/kept-{}/ennead", chosen[0].name);
        println!("`{script} status` shows the platform, and `./test --down` removes it.");
    }
    println!("\ntook {}\n{tally}", suite::elapsed(begun));
    if options.are_usual() {
        if tally.verdict() == Verdict::Skipped {
            print!("This is no full pass: this machine cannot run the skipped tests above. ");
        }
        let left: Vec<&str> = suites::parts().filter(|name| !USUAL.contains(name)).collect();
        println!("Left to CI, or to you: ./test {}", left.join(" "));
    }
    Ok(if has_succeeded(&tally, options) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Only a plain `./test` forgives skips: a user's machine need not be able to run everything.
fn has_succeeded(tally: &Tally, options: &Options) -> bool {
    match tally.verdict() {
        Verdict::Passed => true,
        Verdict::Skipped => {
            options.are_usual() && !options.strict && tally.count(Verdict::Passed) > 0
        }
        Verdict::Failed => false,
    }
}

fn run_together(suites: &[&Suite], at_once: usize) -> Tally {
    let (queue, total) = (Mutex::new(suites.iter()), Mutex::new(Tally::default()));
    let next = || queue.lock().expect("a suite panicked").next();

    std::thread::scope(|scope| {
        for _ in 0..at_once {
            scope.spawn(|| {
                while let Some(suite) = next() {
                    let tally = suite.run();
                    total.lock().expect("a suite panicked").add(tally);
                }
            });
        }
    });
    total.into_inner().expect("a suite panicked")
}

/// Keeps out a second run, which would write to the same logs and remove this one's platform.
fn lock() -> anyhow::Result<File> {
    std::fs::create_dir_all("target/test")?;
    let file = File::create("target/test/lock")?;
    file.try_lock().context("another ./test is running in this checkout; wait for it")?;
    Ok(file)
}

/// Removes the platforms that `--keep` has left running, except that of one scenario.
fn remove_kept(except: Option<&str>) -> anyhow::Result<()> {
    for scenario in suites::names().filter(|name| Some(*name) != except) {
        let link = format!("target/test/kept-{scenario}");
        let Ok(directory) = std::fs::read_link(&link) else { continue };

        // A reboot may have removed the directory.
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
    use clap::{Args as _, FromArgMatches as _};

    use super::tally::Format;
    use super::*;

    #[test]
    fn only_a_plain_run_forgives_a_skip_and_none_forgives_a_failure() {
        let skipped = Tally::of("s", Format::Tap, "ok - a\nok - b # SKIP no root", true);
        let failed = Tally::of("s", Format::Tap, "ok - a\nnot ok - b", false);

        for words in ["", "--strict", "rust", "core", "--promises", "--all"] {
            let line = std::iter::once("./test").chain(words.split_whitespace());
            let matches = Options::augment_args(clap::Command::new("test")).get_matches_from(line);
            let options = Options::from_arg_matches(&matches).unwrap();

            assert_eq!(has_succeeded(&skipped, &options), words.is_empty(), "{words}");
            assert!(!has_succeeded(&failed, &options), "{words}");
        }
    }

    #[test]
    fn ci_runs_every_part_and_forgives_no_skip() {
        let ci = include_str!("../../../.ci/run");
        let workflow = include_str!("../../../.github/workflows/test.yml");

        for script in [ci, workflow] {
            let (_, rest) = script.split_once("./test --strict ").unwrap();
            let names: Vec<&str> = rest.lines().next().unwrap().split(' ').collect();
            for name in suites::parts().chain(USUAL) {
                assert!(names.contains(&name), "{name} is missing in {names:?}");
            }
        }
    }
}
