//! This machine as a [`Host`]. The binary on a node uses it.

use std::io;
use std::ops::ControlFlow;
use std::process::Stdio;
use std::time::Duration;

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{Child, Command as Process};

use crate::command::{Command, Output};
use crate::disk::{self, failed};
use crate::host::{FileFacts, FileWrite, Host, HostError};
use crate::pinned::pin;
use crate::streams::Streams;

/// How long to keep reading output after a program has ended, if a process that it started, such as
/// a daemon, still holds the output open.
const LEFT_OPEN: Duration = Duration::from_millis(300);

/// The machine on which this program runs. Root is needed only to run a command as another user, or
/// to create a file or directory for another user.
#[derive(Debug, Clone)]
pub struct LocalHost {
    name: String,
}

impl LocalHost {
    /// Creates a host. The name is used only in errors.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into() }
    }

    fn process(&self, command: &Command) -> Result<Process, HostError> {
        let mut process = match &command.user {
            Some(user) => self.process_as(user, command)?,
            None => process(&command.program, &command.args),
        };

        // Output is parsed, so it must not depend on the operator's locale.
        process.env("LC_ALL", "C.UTF-8").envs(command.env.iter().map(|(k, v)| (k, v)));
        process.stdin(if command.stdin.is_some() { Stdio::piped() } else { Stdio::null() });
        process.stdout(Stdio::piped()).stderr(Stdio::piped());
        // A separate process group, so that the timeout also kills child processes.
        process.process_group(0).kill_on_drop(true);
        Ok(process)
    }

    /// Switches the user with `setpriv`, which sets supplementary groups (unlike the standard
    /// library) and opens no PAM session (unlike `runuser`, which waits for logind).
    fn process_as(&self, user: &str, command: &Command) -> Result<Process, HostError> {
        let account = disk::account(&self.name, user)?;
        if account.uid == nix::unistd::geteuid() {
            return Ok(process(&command.program, &command.args));
        }

        let mut process = process("setpriv", &[]);
        process.arg(format!("--reuid={}", account.uid)).arg(format!("--regid={}", account.gid));
        process.args(["--init-groups", "--"]).arg(&command.program).args(&command.args);
        process.env("HOME", &account.dir).env("USER", user).env("LOGNAME", user);
        let directory = if account.dir.is_dir() { account.dir.as_path() } else { "/".as_ref() };
        process.current_dir(directory);
        Ok(process)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        verb: &'static str,
        path: &Utf8Path,
        work: impl FnOnce(Utf8PathBuf) -> io::Result<T> + Send + 'static,
    ) -> Result<T, HostError> {
        let owned = path.to_owned();
        let done = tokio::task::spawn_blocking(move || work(owned)).await;
        done.unwrap_or_else(|error| Err(io::Error::other(error)))
            .map_err(failed(&self.name, verb, path))
    }
}

#[expect(clippy::disallowed_methods, reason = "only this module starts local programs")]
pub(crate) fn process(program: &str, args: &[String]) -> Process {
    let mut process = Process::new(program);
    process.args(args);
    process
}

/// Runs a program that redraws a line of progress, and passes on each version of that line. Returns
/// the exit status. The program stays in this process's group, so that both are killed together.
pub async fn follow(
    program: &str,
    args: &[String],
    mut report: impl FnMut(&str),
) -> io::Result<i32> {
    let mut child = process(program, args).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;

    let mut lines = BufReader::new(output).split(b'\r');
    while let Some(line) = lines.next_segment().await? {
        report(&String::from_utf8_lossy(&line));
    }
    Ok(exit_status(child.wait().await?))
}

/// A longer line is passed on in parts.
pub const LINE_BYTES_MAX: u64 = 1 << 26;

/// Runs a program without input or a deadline, and passes on each line that it prints, with its
/// line break. `Break` ends the program, which counts as a success. The result has no `stdout`.
pub async fn read_lines(
    command: &Command,
    mut report: impl FnMut(&[u8]) -> ControlFlow<()>,
) -> Result<Output, HostError> {
    let host = LocalHost::new("this machine");
    let failed =
        |source| HostError::Start { host: host.name.clone(), command: command.brief(), source };
    let mut child = host.process(command)?.spawn().map_err(failed)?;
    let mut group = Group::of(&child);
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());

    let read = async {
        let mut lines = BufReader::with_capacity(1 << 16, stdout.ok_or(io::ErrorKind::BrokenPipe)?);
        let mut line = Vec::new();
        while (&mut lines).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await? > 0 {
            if report(&line).is_break() {
                return child.kill().await.map(|()| 0);
            }
            line.clear();
        }
        child.wait().await.map(exit_status)
    };

    let (pipes, mut errors) = (Streams::default(), Vec::new());
    let (status, ()) = tokio::join!(read, pipes.drain(stderr, &mut errors));
    group.leader = None;
    Ok(Output { status: status.map_err(failed)?, stdout: Vec::new(), stderr: errors })
}

/// Kills a program's process group when dropped, unless `leader` is `None`.
struct Group {
    leader: Option<Pid>,
}

impl Group {
    fn of(child: &Child) -> Self {
        Self { leader: child.id().and_then(|id| i32::try_from(id).ok()).map(Pid::from_raw) }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(leader) = self.leader {
            // An error means that the group has just ended.
            let _ = killpg(leader, Signal::SIGKILL);
        }
    }
}

/// Writes a program's input and reads its output until the program has ended. If another process
/// still holds the output open, reading stops after [`LEFT_OPEN`].
async fn communicate(mut child: Child, input: &[u8], pipes: &Streams) -> io::Result<Output> {
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (mut out, mut err) = (Vec::new(), Vec::new());

    let status = {
        let streams = async {
            tokio::join!(
                pipes.feed(stdin, input),
                pipes.drain(stdout, &mut out),
                pipes.drain(stderr, &mut err)
            )
        };
        tokio::pin!(streams);
        tokio::select! {
            _ = &mut streams => child.wait().await?,
            status = child.wait() => {
                // A timeout means that another process holds the output open.
                let _ = tokio::time::timeout(LEFT_OPEN, &mut streams).await;
                status?
            }
        }
    };
    Ok(Output { status: exit_status(status), stdout: out, stderr: err })
}

/// Returns the status as a shell reports it: 128 + n if killed by signal n.
pub(crate) fn exit_status(status: std::process::ExitStatus) -> i32 {
    use std::os::unix::process::ExitStatusExt as _;
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0))
}

#[async_trait]
impl Host for LocalHost {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_local(&self) -> bool {
        true
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        let start =
            |source| HostError::Start { host: self.name.clone(), command: command.brief(), source };
        let child = self.process(command)?.spawn().map_err(start)?;
        let mut group = Group::of(&child);

        let (pipes, input) = (Streams::default(), command.stdin_text().unwrap_or_default());
        let exchange = communicate(child, input.as_bytes(), &pipes);
        let output = pipes.in_time(&self.name, command, exchange).await?;

        // The program has ended by itself, so do not kill its group: it may have started a daemon.
        group.leader = None;
        output.map_err(start)
    }

    async fn read(&self, path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
        self.blocking("read", path, |path| {
            disk::optional(pin(&path, false).and_then(|it| it.read()))
        })
        .await
    }

    async fn write(&self, file: &FileWrite) -> Result<(), HostError> {
        let owner = disk::owner(&self.name, &file.owner, &file.group)?;
        let (content, mode) = (file.content.clone(), file.mode);
        let work = move |path: Utf8PathBuf| {
            disk::write(&pin(&path, false)?.path, &content, mode, Some(owner))
        };
        self.blocking("write", &file.path, work).await
    }

    async fn make_directory(
        &self,
        path: &Utf8Path,
        owner: &str,
        group: &str,
        mode: u32,
    ) -> Result<(), HostError> {
        let owner = disk::owner(&self.name, owner, group)?;
        let work = move |path: Utf8PathBuf| {
            disk::make_directory(&pin(&path, true)?.path, mode, Some(owner))
        };
        self.blocking("create the directory", path, work).await
    }

    async fn facts(&self, path: &Utf8Path) -> Result<Option<FileFacts>, HostError> {
        self.blocking("inspect", path, |path| disk::facts(&path)).await
    }

    async fn remove(&self, path: &Utf8Path) -> Result<bool, HostError> {
        let work = |path: Utf8PathBuf| match disk::optional(pin(&path, false))? {
            Some(pinned) => disk::remove(&pinned.path),
            None => Ok(false),
        };
        self.blocking("remove", path, work).await
    }
}
