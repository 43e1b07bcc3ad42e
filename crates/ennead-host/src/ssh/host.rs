//! A remote machine as a [`Host`], over SSH.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use openssh::{
    Child, ChildStderr, ChildStdin, ChildStdout, Error, ForwardType, Session, Socket, Stdio,
};
use tokio::sync::Mutex;

use super::connect::{self, Identity, SshTarget};
use super::quote;
use super::timing::Timed;
use crate::causes::with_causes;
use crate::command::{Command, Output};
use crate::host::{FileFacts, FileWrite, Host, HostError};
use crate::streams::Streams;

/// Exit status of the scripts below if the path does not exist.
const ABSENT: i32 = 44;

/// Reads, writes and removes files, and creates directories.
const FILES: &str = include_str!("files.sh");
const FACTS: &str = r#"[ -e "$1" ] || exit 44; exec stat -L -c '%F|%U|%G|%a|%s|%Y' -- "$1""#;

/// How many new connections one command may need, if other programs fill them first.
const CONNECTIONS_MAX: u32 = 3;

/// A connected machine. Clones share the connection, which stays open for a while after the last
/// clone is dropped (see [`super::close`]).
#[derive(Debug, Clone)]
pub struct SshHost {
    name: String,
    session: Arc<Session>,
    /// Locked while a full connection is replaced, so that one new connection serves all that wait.
    login: Arc<Mutex<Login>>,
}

/// What another connection to the same machine needs.
#[derive(Debug)]
struct Login {
    control: Utf8PathBuf,
    target: SshTarget,
    identity: Identity,
}

/// A running remote program with open streams. It is never killed, so it must exit at the end of
/// its input.
#[derive(Debug)]
pub struct Conversation {
    child: Child<Arc<Session>>,
    timed: Option<Timed>,
    /// Its standard input.
    pub stdin: Option<ChildStdin>,
    /// Its standard output.
    pub stdout: Option<ChildStdout>,
    /// Its standard error.
    pub stderr: Option<ChildStderr>,
}

/// A port on this machine that is forwarded to a remote port or socket. It must be closed
/// explicitly, because the connection may outlive this program.
#[derive(Debug)]
pub struct Forward<Local = SocketAddr> {
    session: Arc<Session>,
    local: Local,
    remote: Socket<'static>,
}

impl Forward {
    /// Returns the port on this machine's loopback address.
    pub fn port(&self) -> u16 {
        self.local.port()
    }
}

impl Forward<PathBuf> {
    /// Returns the Unix socket on this machine.
    pub fn path(&self) -> &Path {
        &self.local
    }
}

impl<Local: Into<Socket<'static>>> Forward<Local> {
    /// Stops forwarding. Ignores errors: if the connection is broken, there is nothing to stop.
    pub async fn close(self) {
        let local = self.local.into();
        let closed =
            self.session.close_port_forward(ForwardType::Local, local.clone(), self.remote);
        let _ = closed.await;
        if let Socket::UnixSocket { path } = local {
            let _ = Utf8Path::from_path(&path).map(crate::disk::remove);
        }
    }
}

impl Conversation {
    /// Logs the time until now as the program's, because nobody waits for the rest of its life.
    pub fn has_answered(&mut self) {
        self.timed = None;
    }

    /// Closes the program's input if it is still open, waits until the program ends and returns its
    /// exit status; 255 if a signal killed it or the connection broke.
    pub async fn wait(mut self) -> i32 {
        self.stdin.take();
        exit_status(self.child.wait().await).unwrap_or(255)
    }
}

/// Returns the exit status. An error means that the connection failed.
fn exit_status(answer: Result<std::process::ExitStatus, Error>) -> Result<i32, Error> {
    match answer {
        Ok(status) => Ok(crate::local::exit_status(status)),
        // The `openssh` crate reports status 127 this way.
        Err(Error::Remote(error)) if error.kind() == io::ErrorKind::NotFound => Ok(127),
        Err(error) => Err(error),
    }
}

impl SshHost {
    /// Connects, or reuses a connection that an earlier process left open. The control socket is in
    /// this directory.
    ///
    /// # Errors
    /// [`HostError::Unreachable`], [`HostError::HostKey`], [`HostError::Start`] if `ssh` is not
    /// installed.
    pub async fn connect(
        control_directory: &Utf8Path,
        target: &SshTarget,
        identity: &Identity,
    ) -> Result<Self, HostError> {
        let session = connect::session(control_directory, target, identity).await?;
        let control = connect::control_path(control_directory, target, identity);
        let login = Login { control, target: target.clone(), identity: identity.clone() };
        let (session, login) = (Arc::new(session), Arc::new(Mutex::new(login)));
        Ok(Self { name: target.name.clone(), session, login })
    }

    /// Returns whether the connection's local process is still running. The remote machine may
    /// nevertheless be down.
    pub async fn is_open(&self) -> bool {
        self.session.check().await.is_ok()
    }

    /// Keeps the present connection open, and returns when it breaks. An idle [`Forward`] needs
    /// this, because later commands may use another connection.
    pub async fn keep_open(&self) {
        if let Ok(mut idle) = self.start("exec cat").await {
            let _input = idle.stdin.take();
            idle.wait().await;
        }
    }

    /// Returns the inode of the control socket, which changes when another connection takes over.
    fn master(&self) -> Option<u64> {
        rustix::fs::stat(self.session.control_socket()).ok().map(|it| it.st_ino)
    }

    /// Starts a program and returns its standard streams. The command's deadline is ignored.
    pub async fn spawn(&self, command: &Command) -> Result<Conversation, HostError> {
        let line = format!("exec {}", quote::bare_line(command));
        let timed = Some(Timed::begin(&self.name, command));
        Ok(Conversation { timed, ..self.start(&line).await? })
    }

    /// sshd allows ten sessions on a connection (`MaxSessions`), which all programs of this user
    /// share. If it is full, a new one takes over its socket, and the old sessions go on.
    async fn start(&self, line: &str) -> Result<Conversation, HostError> {
        let mut opened = self.open_session(line).await;
        if self.is_refused(&opened).await {
            let login = self.login.lock().await;
            opened = self.open_session(line).await;
            for _ in 0..CONNECTIONS_MAX {
                if !self.is_refused(&opened).await {
                    break;
                }
                Box::pin(connect::start_master(
                    &login.control,
                    &login.target,
                    &login.identity,
                    connect::Patience::USUAL,
                ))
                .await?;
                opened = self.open_session(line).await;
            }
        }
        opened.map_err(|error| self.broken(&error))
    }

    /// Returns whether a master that still runs has refused a session, so that nothing was started.
    async fn is_refused(&self, opened: &Result<Conversation, Error>) -> bool {
        matches!(opened, Err(Error::SshMux(_))) && self.is_open().await
    }

    async fn open_session(&self, line: &str) -> Result<Conversation, Error> {
        let mut remote = Arc::clone(&self.session).arc_raw_command(line);
        remote.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = remote.spawn().await?;

        let (stdin, stdout) = (child.stdin().take(), child.stdout().take());
        let stderr = child.stderr().take();
        Ok(Conversation { child, timed: None, stdin, stdout, stderr })
    }

    /// Forwards a free port on this machine to an address that the remote machine can reach. Uses
    /// the same local port for the same address if possible, so that a client's saved settings keep
    /// working.
    ///
    /// # Errors
    /// [`HostError::Unreachable`], also if the remote machine forbids forwarding.
    pub async fn forward(&self, address: Ipv4Addr, port: u16) -> Result<Forward, HostError> {
        // Below the ephemeral port range of Linux.
        let preferred = u16::try_from(20_000 + u32::from(address) % 12_000).unwrap_or_default();
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let free = bind(preferred).or_else(|_| bind(0)).and_then(|it| it.local_addr());
        let local = free.map_err(|error| self.broken(&Error::Connect(error)))?;
        self.open_forward(local, SocketAddr::from((address, port)).into()).await
    }

    /// Forwards a Unix socket that only this account can open to one on the remote machine.
    pub async fn forward_to_socket(&self, path: &str) -> Result<Forward<PathBuf>, HostError> {
        let name = format!("{:016x}", rand::random::<u64>());
        let local = self.session.control_socket().with_file_name(name);
        self.open_forward(local, PathBuf::from(path).into()).await
    }

    async fn open_forward<Local: Into<Socket<'static>> + Clone>(
        &self,
        local: Local,
        remote: Socket<'static>,
    ) -> Result<Forward<Local>, HostError> {
        let (from, to) = (local.clone(), remote.clone());
        let request = self.session.request_port_forward(ForwardType::Local, from, to);
        request.await.map_err(|error| self.broken(&error))?;
        Ok(Forward { session: Arc::clone(&self.session), local, remote })
    }

    fn broken(&self, error: &Error) -> HostError {
        let why = with_causes(error);
        HostError::Unreachable { host: self.name.clone(), why }
    }

    /// Runs a program with binary input.
    pub async fn run_with_bytes(
        &self,
        command: &Command,
        input: &[u8],
    ) -> Result<Output, HostError> {
        let (pipes, _timed) = (Streams::default(), Timed::begin(&self.name, command));
        let exchange = self.exchange(quote::line(command), input, &pipes);
        pipes.in_time(&self.name, command, exchange).await?
    }

    async fn exchange(
        &self,
        line: String,
        input: &[u8],
        pipes: &Streams,
    ) -> Result<Output, HostError> {
        let Conversation { child, stdin, stdout, stderr, .. } = self.start(&line).await?;
        let master = self.master();
        let (mut out, mut err) = (Vec::new(), Vec::new());
        tokio::join!(
            pipes.feed(stdin, input),
            pipes.drain(stdout, &mut out),
            pipes.drain(stderr, &mut err)
        );

        let status = match exit_status(child.wait().await) {
            Ok(status) => status,
            // Either the program was killed by a signal or the connection broke. Check the master
            // to find out.
            Err(Error::RemoteProcessTerminated)
                if self.master() == master && self.is_open().await =>
            {
                255
            }
            Err(error) => return Err(self.broken(&error)),
        };
        Ok(Output { status, stdout: out, stderr: err })
    }

    /// Runs a script with these arguments. `verb` and `path` are for errors.
    async fn script(
        &self,
        verb: &'static str,
        path: &Utf8Path,
        script: &str,
        args: &[&str],
        input: &[u8],
    ) -> Result<Option<Vec<u8>>, HostError> {
        let shell = Command::new("sh").args(["-c", script, "sh"]).args(args.iter().copied());
        let output = match self.run_with_bytes(&shell, input).await {
            // That error would quote the whole script.
            Err(HostError::Deadline { host, seconds, .. }) => {
                return Err(HostError::Deadline {
                    host,
                    command: format!("{verb} {path}"),
                    seconds,
                });
            }
            output => output?,
        };

        match output.status {
            0 => Ok(Some(output.stdout)),
            ABSENT => Ok(None),
            _ => Err(self.file_error(verb, path, &output.stderr_tail())),
        }
    }

    fn file_error(&self, verb: &'static str, path: &Utf8Path, stderr: &str) -> HostError {
        for kind in ["user", "group"] {
            // `chown: invalid user: 'etcd:etcd'`
            if let Some((_, name)) = stderr.split_once(&format!("chown: invalid {kind}: ")) {
                let name = name.trim().trim_matches(['\'', '\u{2018}', '\u{2019}']).to_owned();
                return HostError::Account { host: self.name.clone(), kind, name };
            }
        }

        let (host, path) = (self.name.clone(), Utf8PathBuf::from(path));
        HostError::File { host, verb, path, source: io::Error::other(stderr.to_owned()) }
    }
}

#[async_trait]
impl Host for SshHost {
    fn name(&self) -> &str {
        &self.name
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        self.run_with_bytes(command, command.stdin_text().unwrap_or_default().as_bytes()).await
    }

    async fn read(&self, path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
        self.script("read", path, FILES, &["read", path.as_str()], b"").await
    }

    async fn write(&self, file: &FileWrite) -> Result<(), HostError> {
        let owner = format!("{}:{}", file.owner, file.group);
        let (mode, length) = (format!("{:o}", file.mode), file.content.len().to_string());
        let args: &[&str] = &["write", file.path.as_str(), &owner, &mode, &length];
        self.script("write", &file.path, FILES, args, &file.content).await.map(drop)
    }

    async fn make_directory(
        &self,
        path: &Utf8Path,
        owner: &str,
        group: &str,
        mode: u32,
    ) -> Result<(), HostError> {
        let (owner, mode) = (format!("{owner}:{group}"), format!("{mode:o}"));
        let args: &[&str] = &["make-directory", path.as_str(), &owner, &mode];
        self.script("create the directory", path, FILES, args, b"").await.map(drop)
    }

    async fn facts(&self, path: &Utf8Path) -> Result<Option<FileFacts>, HostError> {
        let output = self.script("inspect", path, FACTS, &[path.as_str()], b"").await?;
        let Some(output) = output else { return Ok(None) };
        let output = String::from_utf8_lossy(&output).into_owned();
        let facts = parse_facts(output.trim());
        facts.map(Some).ok_or_else(|| self.file_error("inspect", path, &output))
    }

    async fn remove(&self, path: &Utf8Path) -> Result<bool, HostError> {
        Ok(self.script("remove", path, FILES, &["remove", path.as_str()], b"").await?.is_some())
    }
}

fn parse_facts(output: &str) -> Option<FileFacts> {
    let parts: Vec<&str> = output.split('|').collect();
    let [kind, owner, group, mode, len, modified] = parts.as_slice() else { return None };
    Some(FileFacts {
        is_directory: *kind == "directory",
        owner: (*owner).to_owned(),
        group: (*group).to_owned(),
        mode: u32::from_str_radix(mode, 8).ok()?,
        len: len.parse().ok()?,
        modified_s: modified.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LocalHost, files};

    #[tokio::test]
    async fn a_file_is_not_replaced_by_what_arrived_before_the_connection_broke() {
        let dir = tempfile::tempdir().unwrap();
        let dir = Utf8Path::from_path(dir.path()).unwrap();
        let path = dir.join("file");
        files::write(&path, "old").unwrap();

        let owner = nix::unistd::getuid().to_string();
        let args = ["-c", FILES, "sh", "write", path.as_str(), &owner, "600", "9"];
        let write = Command::new("sh").args(args);
        let output = LocalHost::new("node").run(&write.stdin("half")).await.unwrap();

        assert!(!output.success());
        assert_eq!(files::read_text(&path).unwrap().unwrap(), "old");
        assert_eq!(files::list(dir).unwrap(), ["file"]);
    }
}
