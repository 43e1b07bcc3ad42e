//! Runs `ennead` in the background, so that a test can watch, interrupt or kill it.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use super::Answer;

/// How long to wait for an expected line, or for the process to exit.
const TIMEOUT: Duration = Duration::from_mins(10);

/// A running process. It is killed when this is dropped.
pub struct Running {
    child: Child,
    lines: Receiver<String>,
    stderr_lines: Vec<String>,
    out: std::thread::JoinHandle<String>,
}

impl Running {
    pub(super) fn start(mut command: Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();

        let (sender, lines) = channel();
        let err = BufReader::new(child.stderr.take().unwrap());
        std::thread::spawn(move || {
            // Stop reading once the receiver is gone.
            err.lines().map_while(Result::ok).all(|line| sender.send(line).is_ok())
        });

        let mut stdout = child.stdout.take().unwrap();
        let out = std::thread::spawn(move || {
            let mut text = String::new();
            stdout.read_to_string(&mut text).unwrap();
            text
        });

        Self { child, lines, stderr_lines: Vec::new(), out }
    }

    /// Waits for a line on standard error that contains the text.
    #[track_caller]
    pub fn wait_for(&mut self, text: &str) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let remaining = deadline.saturating_duration_since(Instant::now());
            let Ok(line) = self.lines.recv_timeout(remaining) else {
                panic!("no {text:?} in:\n{}", self.stderr_lines.join("\n"));
            };

            let is_match = line.contains(text);
            self.stderr_lines.push(line);
            if is_match {
                return;
            }
        }
    }

    /// Kills the process without warning, like a power cut, and waits until it has exited.
    pub fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends SIGINT, like Ctrl-C.
    pub fn interrupt(&self) {
        signal("-INT", self.child.id());
    }

    /// Waits until the process exits.
    #[track_caller]
    pub fn end(mut self) -> Answer {
        let deadline = Instant::now() + TIMEOUT;
        while let Ok(line) =
            self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now()))
        {
            self.stderr_lines.push(line);
        }
        assert!(
            Instant::now() < deadline,
            "the program does not end; its output:\n{}",
            self.stderr_lines.join("\n")
        );

        let code = self.child.wait().unwrap().code().unwrap_or(-1);
        let out = std::mem::replace(&mut self.out, std::thread::spawn(String::new));
        Answer { code, out: out.join().unwrap(), err: self.stderr_lines.join("\n") }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // An error means that the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Kills a process that is not a child of the test, and waits until it has ended or is a zombie.
pub(super) fn kill(process: i32) {
    signal("-KILL", u32::try_from(process).unwrap());
    let deadline = Instant::now() + TIMEOUT;
    while is_alive(process) {
        assert!(Instant::now() < deadline, "process {process} does not end");
        std::thread::yield_now();
    }
}

fn is_alive(process: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit(") ").next().is_some_and(|rest| !rest.is_empty() && !rest.starts_with(['Z', 'X']))
}

fn signal(which: &str, process: u32) {
    // The shell's own, because a small system may have no other.
    let sent =
        Command::new("sh").args(["-c", &format!("kill {which} {process}")]).status().unwrap();
    assert!(sent.success(), "kill {which} {process}");
}
