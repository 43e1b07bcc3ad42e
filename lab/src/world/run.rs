//! Runs long-running programs for the lab.
//!
//! `ennead_host::LocalHost` runs short programs. It does not suit the image build, whose progress
//! is shown, or containers, which outlive this process.

use std::collections::VecDeque;
use std::fs::File;
use std::process::Stdio;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, HostError};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command as Process};

/// How many of a program's last lines an error contains.
const LAST_LINES: usize = 8;

/// The result of a program whose output was forwarded.
#[derive(Debug)]
pub(crate) struct Finished {
    /// Exit status; 128 if a signal ended it.
    pub(crate) status: i32,
    /// The last lines that it wrote.
    pub(crate) last_lines: Vec<String>,
}

/// Runs a program to its end and forwards each line of its standard error. There is no timeout, but
/// dropping the future kills the program.
pub(crate) async fn follow(
    command: &Command,
    mut forward: impl FnMut(&str),
) -> Result<Finished, HostError> {
    let failed = |source| not_started(command, source);
    let mut process = process(command);
    process.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = process.spawn().map_err(failed)?;

    let mut last_lines = VecDeque::new();
    if let Some(stderr) = child.stderr.take() {
        let mut lines = BufReader::new(stderr).lines();
        while let Some(line) = lines.next_line().await.map_err(failed)? {
            forward(&line);
            last_lines.push_back(line);
            if last_lines.len() > LAST_LINES {
                last_lines.pop_front();
            }
        }
    }

    let status = child.wait().await.map_err(failed)?.code().unwrap_or(128);
    Ok(Finished { status, last_lines: last_lines.into() })
}

/// Starts a program that outlives this process, and writes its output to a file. Returns its
/// process id.
pub(crate) fn detached(command: &Command, log: &Utf8Path) -> Result<i32, HostError> {
    // Dropping the handle does not end the program. The runtime reaps it when it ends.
    let child = logged(command, log)?.spawn().map_err(|source| not_started(command, source))?;
    let id = child.id().and_then(|id| i32::try_from(id).ok());
    id.ok_or_else(|| not_started(command, std::io::Error::other("it ended at once")))
}

/// Starts a program that is killed when its handle is dropped, and writes its output to a file.
/// It leads a process group of its own.
pub(crate) fn attached(command: &Command, log: &Utf8Path) -> Result<Child, HostError> {
    let mut process = logged(command, log)?;
    process
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|source| not_started(command, source))
}

fn logged(command: &Command, log: &Utf8Path) -> Result<Process, HostError> {
    let output = open_log(log)?;
    let errors = output.try_clone().map_err(|source| not_started(command, source))?;
    let mut process = process(command);
    process.stdin(Stdio::null()).stdout(output).stderr(errors);
    Ok(process)
}

fn not_started(command: &Command, source: std::io::Error) -> HostError {
    HostError::Start { host: HOST.to_owned(), command: command.brief(), source }
}

/// Renames a file or directory within a file system.
#[expect(clippy::disallowed_methods, reason = "a directory is put in place, not a file")]
pub(crate) fn rename(from: &Utf8Path, to: &Utf8Path) -> Result<(), HostError> {
    std::fs::rename(from, to).map_err(|source| file_error("rename", from, source))
}

fn open_log(log: &Utf8Path) -> Result<File, HostError> {
    let mut options = File::options();
    options.create(true).append(true);
    options.open(log).map_err(|source| file_error("open", log, source))
}

pub(crate) fn file_error(verb: &'static str, path: &Utf8Path, source: std::io::Error) -> HostError {
    HostError::File { host: HOST.to_owned(), verb, path: Utf8PathBuf::from(path), source }
}

const HOST: &str = "lab";

#[expect(clippy::disallowed_methods, reason = "the lab starts all long-running programs here")]
fn process(command: &Command) -> Process {
    let mut process = Process::new(&command.program);
    process.args(&command.args).env("LC_ALL", "C.UTF-8");
    process.envs(command.env.iter().map(|(key, value)| (key, value)));
    process
}
