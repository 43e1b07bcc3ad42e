//! Runs a command of `./test` with a time limit, keeps its output in a file, and shows its
//! progress.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use super::tally::{Format, Tally};

/// How often the progress of a running suite is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(25);

/// The exit status of `timeout` after the limit.
const TIMED_OUT: i32 = 124;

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
    pub(super) format: Format,
    pub(super) rights: Rights,
    pub(super) command: String,
    /// Further arguments of the command, which the shell does not interpret.
    pub(super) arguments: Vec<String>,
    pub(super) limit: Duration,
    pub(super) log: PathBuf,
}

impl Suite {
    pub(super) fn new(
        name: &str,
        format: Format,
        rights: Rights,
        command: &str,
        minutes: u64,
    ) -> Self {
        let (limit, log) = (Duration::from_mins(minutes), format!("target/test/{name}.log").into());
        let (name, command) = (name.to_owned(), command.to_owned());
        Self { name, format, rights, command, arguments: Vec::new(), limit, log }
    }

    /// Runs the command to its end, and counts its results.
    pub(super) fn run(&self) -> Tally {
        let (name, begun) = (&self.name, Instant::now());
        println!("{name}: started, output in {}", self.log.display());

        let ended = self.execute(begun);
        let output = self.output();
        let tally = match ended {
            Ok(status) if status.code() == Some(TIMED_OUT) => {
                let cause = format!("timed out after {} s", self.limit.as_secs());
                Tally::of_aborted(name, self.format, &output, &cause)
            }
            Ok(status) => Tally::of(name, self.format, &output, status.success()),
            Err(error) => {
                Tally::of_aborted(name, self.format, "", &format!("did not start: {error}"))
            }
        };

        if !tally.failed.is_empty() {
            println!("{}", excerpt(&output));
        }
        println!("{name}: {} ({})", tally.counts(), elapsed(begun));
        tally
    }

    fn execute(&self, begun: Instant) -> std::io::Result<ExitStatus> {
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
        command.args(["--pdeathsig", "TERM", "timeout", "--kill-after=30"]);
        command.arg(self.limit.as_secs().to_string());
        command
            .args(["sh", "-c", &format!(r#"{} "$@""#, self.command), "sh"])
            .args(&self.arguments);
        let mut child =
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;

        let (sender, ended) = channel();
        std::thread::spawn(move || sender.send(child.wait()));

        loop {
            match ended.recv_timeout(PROGRESS_INTERVAL) {
                Ok(status) => return status,
                Err(RecvTimeoutError::Disconnected) => return Err(std::io::ErrorKind::Other.into()),
                Err(RecvTimeoutError::Timeout) => {
                    let output = self.output();
                    let last = output.lines().rfind(|line| !line.trim().is_empty());
                    println!(
                        "  {} {}: {:.100}",
                        elapsed(begun),
                        self.name,
                        last.unwrap_or("").trim()
                    );
                }
            }
        }
    }

    /// Returns what the command has printed so far.
    pub(super) fn output(&self) -> String {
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
