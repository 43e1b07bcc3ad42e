//! Runs a command of `./test`, keeps its output in a file, and shows its progress.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use super::tally::{Format, Tally, Verdict};

/// How often the progress of a running suite is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(25);

/// A suite that prints nothing for this long hangs. One that is only slow has no limit.
const SILENCE_MAX: Duration = Duration::from_hours(1);

/// The number of output lines to show after each panic, or from the end if there was none.
const EXCERPT_LINES: usize = 25;

/// The variable that names the program through which Cargo runs tests.
const RUNNER: &str = "CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER";

/// Returns whether `./test` has found that this account is root, or can use sudo.
fn has_root() -> bool {
    std::env::var("ENNEAD_HAS_ROOT").is_ok_and(|answer| answer == "yes")
}

/// Whether a suite may become root.
#[derive(Clone, Copy)]
pub(super) enum Rights {
    /// Nothing that it starts can use sudo, not even a dependency's build script.
    Account,
    /// It may use sudo, and Cargo starts its tests as root. Cargo must find them compiled.
    Sudo,
}

/// A shell command that runs tests.
pub(super) struct Suite {
    pub(super) name: String,
    format: Format,
    rights: Rights,
    command: String,
    pub(super) variables: Vec<(&'static str, String)>,
    /// Whether it may run beside others.
    pub(super) is_part: bool,
    pub(super) needs_the_lab: bool,
    /// Whether it is a scenario that can list its checks.
    pub(super) has_checks: bool,
    silence_max: Duration,
    log: PathBuf,
}

impl Suite {
    pub(super) fn new(name: &str, format: Format, rights: Rights, command: &str) -> Self {
        Self {
            name: name.to_owned(),
            format,
            rights,
            command: command.to_owned(),
            variables: Vec::new(),
            is_part: false,
            needs_the_lab: true,
            has_checks: false,
            silence_max: SILENCE_MAX,
            log: format!("target/test/{name}.log").into(),
        }
    }

    /// Prints its name, and those of its checks.
    pub(super) fn list(&self) -> anyhow::Result<()> {
        println!("{}", self.name);
        if self.has_checks {
            let mut shell = crate::without_package_variables("sh");
            shell.args(["-c", &self.command]).envs(self.variables.clone()).env("ENNEAD_LIST", "");
            let listed = crate::output(&mut shell)?;
            listed.lines().filter(|it| it.starts_with("- ")).for_each(|it| println!("{it}"));
        }
        Ok(())
    }

    /// Runs the command to its end, and counts its results.
    pub(super) fn run(&self) -> Tally {
        let (name, begun) = (&self.name, Instant::now());
        println!("{name}: started, output in {}", self.log.display());

        let ended = self.execute(begun);
        let output = self.output();
        let tally = match ended {
            Ok(Some(status)) => Tally::of(name, self.format, &output, status.success()),
            Ok(None) => {
                let cause = format!("it printed nothing for {} s", self.silence_max.as_secs());
                Tally::of_aborted(name, self.format, &output, &cause)
            }
            Err(error) => {
                Tally::of_aborted(name, self.format, "", &format!("did not start: {error}"))
            }
        };

        if tally.verdict() == Verdict::Failed {
            println!("{}", excerpt(&output));
        }
        println!("{name}: {} ({})", tally.counts(), elapsed(begun));
        tally
    }

    /// Returns no status if the command hung.
    fn execute(&self, begun: Instant) -> std::io::Result<Option<ExitStatus>> {
        std::fs::create_dir_all(self.log.parent().unwrap_or(&self.log))?;
        let log = File::create(&self.log)?;

        // `timeout` kills a whole process group, which Ctrl-C does not reach. So `setpriv` makes
        // `timeout` get a signal when this process ends.
        let mut command = Command::new("setpriv");
        match self.rights {
            Rights::Account => {
                command.arg("--no-new-privs");
            }
            // Cargo splits this at spaces, so it must not contain the checkout's path.
            Rights::Sudo if has_root() => {
                command.env(RUNNER, "scripts/as-root");
            }
            Rights::Sudo => {}
        }
        command.args(["--pdeathsig", "TERM", "timeout", "--kill-after=30", "0"]);
        command.args(["sh", "-c", &self.command]).envs(self.variables.clone());
        let mut child =
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;

        let (process, (sender, ended)) = (child.id(), channel());
        std::thread::spawn(move || sender.send(child.wait()));

        let mut has_hung = false;
        loop {
            match ended.recv_timeout(PROGRESS_INTERVAL.min(self.silence_max)) {
                Ok(status) => return status.map(|status| (!has_hung).then_some(status)),
                Err(RecvTimeoutError::Disconnected) => return Err(std::io::ErrorKind::Other.into()),
                Err(RecvTimeoutError::Timeout) => {}
            }

            let output = self.output();
            let last = output.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("");
            println!("  {} {}: {:.100}", elapsed(begun), self.name, last.trim());

            let silence = self.log.metadata()?.modified()?.elapsed().unwrap_or(Duration::ZERO);
            if silence >= self.silence_max && !has_hung {
                has_hung = true;
                Command::new("sh").args(["-c", &format!("kill {process}")]).status()?;
            }
        }
    }

    /// Returns what the command has printed so far.
    fn output(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }
}

/// Returns the time since `begun` as `MINUTES:SECONDS`.
pub(super) fn elapsed(begun: Instant) -> String {
    let seconds = begun.elapsed().as_secs();
    format!("{}:{:02}", seconds / 60, seconds % 60)
}

/// Returns the parts of a failed suite's output that most likely explain it.
fn excerpt(output: &str) -> String {
    let lines: Vec<&str> = output.lines().collect();
    let panics = lines.iter().enumerate().filter(|(_, line)| line.contains("panicked at"));
    let mut starts: Vec<usize> = panics.map(|(at, _)| at).take(5).collect();
    if starts.is_empty() {
        starts.push(lines.len().saturating_sub(EXCERPT_LINES));
    }

    let parts = starts.iter().flat_map(|&at| lines.iter().skip(at).take(EXCERPT_LINES));
    parts.map(|line| format!("  | {line:.300}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suite_that_hangs_fails_and_a_slow_one_does_not() {
        let directory = tempfile::tempdir().unwrap();
        let verdict = |command| {
            let suite = Suite::new("s", Format::Status, Rights::Account, command);
            let (silence_max, log) = (Duration::from_secs(3), directory.path().join("s.log"));
            Suite { silence_max, log, ..suite }.run().verdict()
        };

        assert_eq!(verdict("for _ in $(seq 70); do echo .; sleep 0.1; done"), Verdict::Passed);
        assert_eq!(verdict("echo 'NOT RUN: x'; sleep 600"), Verdict::Failed);
    }
}
