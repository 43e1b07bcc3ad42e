//! The runner behind `./test`. A test passes only if it ran and succeeded. None is tried twice.
//!
//! A test that this machine cannot run fails with a line `NOT RUN: REASON`, and is counted as
//! skipped.

mod catalogue;
mod freeze;
mod parts;
mod platform;
mod record;
mod sources;
mod status;
mod suite;
mod tally;

use std::fs::File;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context as _;
use jiff::Timestamp;

use catalogue::{Check, with_needs};
use freeze::Freeze;
use platform::Outcome;
use record::{Record, State};
use suite::{Rights, Suite};
use tally::{Format, Tally, Verdict};

/// What a plain `./test` runs.
const USUAL: [&str; 2] = [parts::RUST, "core"];

/// Builds the image of the lab's servers and the artifacts, which other tests use. Those run as
/// root, which gets a copy of an ordinary account's artifacts.
const IMAGE: &str = r#"set -e
[ "$ENNEAD_NO_LAB" ] || scripts/as-root true
missing=${ENNEAD_NO_LAB:-$(target/debug/ennead lab doctor | grep -m 1 MISSING | tr -s ' ')}
if [ "$missing" ]; then echo "NOT RUN: $missing"; exit 1; fi
target/debug/ennead lab image
[ "$(id -u)" = 0 ] || scripts/as-root rsync --recursive --perms --times \
    --delay-updates "${XDG_CACHE_HOME:-$HOME/.cache}/ennead/artifacts" /var/cache/ennead"#;

/// Time limit for that. On two slow CPUs, compiling the artifacts takes a third of it.
const IMAGE_MINUTES: u64 = 60;

/// Options of `./test`, which describes them.
#[derive(clap::Args)]
#[command(name = "./test")]
pub(crate) struct Options {
    names: Vec<String>,
    #[arg(long)]
    strict: bool,
    #[arg(long, exclusive = true)]
    promises: bool,
    #[arg(long, exclusive = true, value_name = "MINUTES")]
    oldest: Option<u64>,
    #[arg(long, exclusive = true)]
    all: bool,
    #[arg(long, exclusive = true)]
    status: bool,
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
        self.names.is_empty() && !self.promises && !self.all && self.oldest.is_none()
    }
}

/// Runs the tests, and prints what failed and the closing lines.
pub(crate) fn run(options: &Options) -> anyhow::Result<ExitCode> {
    let _lock = if options.status || options.list { None } else { Some(lock()?) };
    if options.down {
        return platform::remove_kept(None).map(|()| ExitCode::SUCCESS);
    }

    let all = catalogue::read()?;
    let promises = catalogue::promises(&all)?;
    if options.status {
        return print_status(&all, &promises);
    }

    let chosen = if options.promises { promises } else { choose(&all, options)? };
    if options.list {
        let record = Record::read(&all)?;
        for check in with_needs(&all, &chosen) {
            println!("{}", status::of_check(check, &record, Timestamp::now()));
        }
        return Ok(ExitCode::SUCCESS);
    }

    let groups = by_platform(&chosen);
    anyhow::ensure!(groups.len() == 1 || !options.keep, "--keep takes scenarios of one platform");
    // Two platforms do not fit on a small machine.
    let is_resumable = options.check.is_some() && groups.len() == 1;
    platform::remove_kept(if is_resumable { chosen[0].platform } else { None })?;

    let begun = Instant::now();
    let mut tally = Tally::default();
    if chosen.iter().any(|check| !parts::WITHOUT_IMAGE.contains(&check.scenario)) {
        tally = Suite::new("image", Format::Status, Rights::Sudo, IMAGE, IMAGE_MINUTES).run();
    }

    // One platform at a time: it needs half a CPU even while it waits.
    for group in groups {
        if options.oldest.is_some_and(|minutes| begun.elapsed().as_secs() / 60 >= minutes) {
            println!("the time is up: the other checks wait for the next run");
            break;
        }
        tally.add(run_and_record(&all, &group, options));
    }

    if options.promises && tally.is_pass() {
        let record = Record::read(&all)?;
        if chosen.iter().any(|check| record.state(check) != State::Passed) {
            tally.failed.push("files changed during the run, so it proves other code".to_owned());
        }
    }

    println!("\ntook {}\n{tally}", suite::elapsed(begun));
    if options.are_usual() {
        println!("{}", what_is_left(&all, &tally));
    }
    Ok(if has_succeeded(&tally, options) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Only a plain `./test` forgives skips: a user's machine need not be able to run everything.
fn has_succeeded(tally: &Tally, options: &Options) -> bool {
    match tally.verdict() {
        Verdict::Passed => true,
        Verdict::Skipped => options.are_usual() && !options.strict && tally.passed > 0,
        Verdict::Failed => false,
    }
}

/// Returns the last line of a run of [`USUAL`].
fn what_is_left(all: &[Check], tally: &Tally) -> String {
    let mut names: Vec<&str> = all.iter().map(|check| check.scenario).collect();
    names.dedup();
    names.retain(|name| parts::is_part(name) && !USUAL.contains(name));

    let left = format!("Left to CI, or to you: ./test {}", names.join(" "));
    if tally.skipped.is_empty() {
        left
    } else {
        format!("This is no full pass: this machine cannot run the skipped tests above. {left}")
    }
}

/// Fails unless every check has passed since the freeze, and `upgrade` on this very code.
pub(crate) fn require_passes_for_release() -> anyhow::Result<()> {
    const HINT: &str = "or build packages for yourself with `--untested`";
    let all = catalogue::read()?;
    let (record, freeze) = (Record::read(&all)?, Freeze::read(&all)?);

    let open = freeze.open(&all, &record);
    let mut scenarios: Vec<&str> = open.iter().map(|check| check.scenario).collect();
    scenarios.dedup();
    anyhow::ensure!(
        open.is_empty(),
        "{} checks have not passed since the freeze at {}: run `./test {}`, {HINT}",
        open.len(),
        freeze.commit,
        scenarios.join(" ")
    );

    let mut upgrade = all.iter().filter(|check| check.scenario == "upgrade");
    anyhow::ensure!(
        upgrade.all(|check| record.state(check) == State::Passed),
        "the scenario `upgrade` has not passed on this code, so platforms may not reach this \
         release: run `./test upgrade`, {HINT}"
    );
    Ok(())
}

/// Keeps out a second run, which would write to the same logs and remove this one's platform.
fn lock() -> anyhow::Result<File> {
    std::fs::create_dir_all("target/test")?;
    let file = File::create("target/test/lock")?;
    file.try_lock().context("another ./test is running in this checkout; wait for it")?;
    Ok(file)
}

/// Succeeds if the promises have passed on this code, and no check is known to fail.
fn print_status(all: &[Check], promises: &[&Check]) -> anyhow::Result<ExitCode> {
    let record = Record::read(all)?;
    println!("{}", status::summary(all, promises, &record, Timestamp::now()).join("\n"));

    // A copy without Git's history has nothing to compare with.
    if let Ok(freeze) = Freeze::read(all) {
        let (open, commit) = (freeze.open(all, &record).len(), freeze.commit);
        println!("Release:    {open} checks need a pass since the freeze at {commit}");
    }
    let release = include_str!("../../../crates/ennead/tests/scenarios/previous-release").trim();
    let mut show = std::process::Command::new("git");
    if let Ok(shown) = show.args(["show", &format!("{release}:{}", record::PATH)]).output() {
        let released = Record::parse(&String::from_utf8_lossy(&shown.stdout), [].into());
        record.slower_than(&released).iter().for_each(|line| println!("{line}"));
    }

    let is_proven = promises.iter().all(|check| record.state(check) == State::Passed);
    let has_failure = all.iter().any(|check| record.state(check) == State::Failed);
    Ok(if is_proven && !has_failure { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the checks that the options ask for, the most urgent first.
fn choose<'a>(all: &'a [Check], options: &Options) -> anyhow::Result<Vec<&'a Check>> {
    if options.all || options.oldest.is_some() {
        let record = Record::read(all)?;
        let queue = record.queue(all);
        let chosen = match options.oldest {
            Some(minutes) => record.oldest(all, minutes),
            None => queue.clone(),
        };

        if let Some(first) = queue.first().filter(|it| !chosen.contains(it)) {
            let minutes = record.estimate(&with_needs(all, &[first])).div_ceil(60);
            let notice = format!("'{}' is next, but needs {minutes} minutes", first.title);
            anyhow::ensure!(!chosen.is_empty(), "{notice}, and no other check fits");
            println!("{notice}");
        }
        println!(
            "{} checks have no pass on this code; running {} of them in about {} minutes",
            queue.len(),
            chosen.len(),
            record.estimate(&with_needs(all, &chosen)).div_ceil(60)
        );
        return Ok(chosen);
    }

    let names =
        if options.names.is_empty() { &USUAL.map(String::from)[..] } else { &options.names };
    if let Some(name) = names.iter().find(|name| all.iter().all(|it| it.scenario != *name)) {
        anyhow::bail!("there is no part or scenario '{name}'; ./test --list shows them");
    }
    let named: Vec<&Check> =
        all.iter().filter(|check| names.iter().any(|name| name == check.scenario)).collect();
    let Some(text) = &options.check else { return Ok(named) };

    // For `lab`, the text is a filter of `cargo test`.
    let mut chosen = with_needs(all, &named);
    chosen.retain(|check| check.title == "lab" || check.title.contains(text));
    anyhow::ensure!(!chosen.is_empty(), "no check has '{text}' in its name; --list shows them");
    Ok(chosen)
}

/// Groups checks by their platform, in the order of each group's first check. The suites of all
/// parts form one group.
fn by_platform<'a>(checks: &[&'a Check]) -> Vec<Vec<&'a Check>> {
    let mut groups: Vec<Vec<&Check>> = Vec::new();
    for check in checks {
        let runs_with = |other: &Check| match check.platform {
            Some(_) => other.platform == check.platform,
            None => parts::is_part(check.scenario) && parts::is_part(other.scenario),
        };
        match groups.iter_mut().find(|group| runs_with(group[0])) {
            Some(group) => group.push(check),
            None => groups.push(vec![check]),
        }
    }
    groups
}

/// Runs the checks of one platform, and records their outcomes.
fn run_and_record(all: &[Check], group: &[&Check], options: &Options) -> Tally {
    let before = Record::read(all);

    let (tally, outcomes) = if parts::is_part(group[0].scenario) {
        parts::run(group)
    } else {
        run_platform(all, group, options)
    };

    // The tests have run, so this is no failure.
    if let Err(error) = before.and_then(|before| store(all, &before, &outcomes)) {
        println!("not recorded: {error:#}");
    }
    tally
}

fn store(all: &[Check], before: &Record, outcomes: &[Outcome<'_>]) -> anyhow::Result<()> {
    let mut record = Record::read(all)?;
    let mut left_out = 0;
    for outcome in outcomes {
        if !record.add(before, outcome, Timestamp::now()) {
            left_out += 1;
        }
    }

    record.write()?;
    anyhow::ensure!(left_out == 0, "the code of {left_out} checks changed while they ran");
    Ok(())
}

/// Returns no outcomes for a part of a check, nor for a kept platform: other code may have built
/// it, and nothing has checked its removal.
fn run_platform<'a>(
    all: &'a [Check],
    group: &[&Check],
    options: &Options,
) -> (Tally, Vec<Outcome<'a>>) {
    let mut suite = platform::suite(all, group);
    let script = format!("{}/ennead", platform::link(&suite.name));
    let is_up = || std::fs::exists(&script).unwrap_or(false);

    if let ("lab", Some(filter)) = (group[0].scenario, &options.check) {
        suite.arguments.push(filter.clone());
    } else if options.keep && group[0].platform.is_some() {
        suite.arguments.push("--keep".to_owned());
    } else if !is_up() {
        return platform::run(&with_needs(all, group), &suite);
    }

    let tally = suite.run();
    if is_up() {
        println!(
            "The platform is still up: `{script} status` shows it, `./test --down` removes it."
        );
    }
    (tally, Vec::new())
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};

    use super::*;

    #[test]
    fn only_a_plain_run_forgives_a_skip_and_none_forgives_a_failure() {
        let skipped = Tally { passed: 1, skipped: vec![String::new()], ..Tally::default() };
        let failed = Tally { passed: 1, failed: vec![String::new()], ..Tally::default() };

        for words in ["", "--strict", "rust", "core", "--promises", "--all", "--oldest=5"] {
            let line = std::iter::once("./test").chain(words.split_whitespace());
            let matches = Options::augment_args(clap::Command::new("test")).get_matches_from(line);
            let options = Options::from_arg_matches(&matches).unwrap();

            assert_eq!(has_succeeded(&skipped, &options), words.is_empty(), "{words}");
            assert!(!has_succeeded(&failed, &options), "{words}");
        }
    }
}
