//! Opens SSH connections: the target, the keys, and the `ssh` process that holds the connection.

use std::io::{self, IsTerminal as _};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use openssh::Session;
use rustix::fs::FileType;
use rustix::io::Errno;
use secrecy::{ExposeSecret as _, SecretString};
use tokio::sync::OnceCell;

use crate::clock::Stopwatch;
use crate::host::HostError;
use crate::private::PrivateFile;
use crate::{disk, environment, files, local};

/// How long a connection stays open while no command uses it, in seconds. It may outlive the
/// program that opened it.
pub const PERSIST_SECONDS: u32 = 60;

/// Timeout for connecting, in seconds. A machine in the same region takes well under one second. A
/// booting machine drops packets, so a new attempt is better than a longer timeout.
const CONNECT_SECONDS: u64 = 5;

/// How long a connection may take, and how long it may then be silent.
#[derive(Debug, Clone, Copy)]
pub(super) struct Patience {
    connect_s: u64,
    /// Keepalives without an answer, three seconds apart.
    keepalives: u32,
}

impl Patience {
    /// The master notices a power loss after 9 to 12 s.
    pub(super) const USUAL: Self = Self { connect_s: CONNECT_SECONDS, keepalives: 3 };
    /// For a person who needs a shell on an overloaded machine. sshd allows two minutes for a
    /// login.
    const LONG: Self = Self { connect_s: 60, keepalives: 40 };
}

/// Time between two messages while a login is slow.
const SLOW_LOGIN_NOTICE: Duration = Duration::from_secs(20);

/// Timeout for checking whether an existing connection still works, and for closing it.
const ALIVE: Duration = Duration::from_millis(2500);
/// The exit status of `ssh` for its own errors.
const SSH_FAILED: i32 = 255;

/// A machine to connect to.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SshTarget {
    /// Its name, for errors and as the host key's alias.
    pub name: String,
    pub address: String,
    pub port: u16,
    /// The user to log in as.
    pub user: String,
    /// Its OpenSSH public host key, for example `ssh-ed25519 AAAA...`; a comment is ignored. While
    /// the key is being replaced, the old one is on a second line.
    pub host_public_key: String,
}

/// The operator's private key. It is in a file only while `ssh` connects.
#[derive(Debug, Clone)]
pub struct Identity {
    /// The current key, and perhaps the previous one.
    keys: Vec<SecretString>,
    digest: String,
}

impl Identity {
    /// Creates an identity from an OpenSSH private key without a passphrase.
    pub fn new(private_key: &SecretString) -> Self {
        let digest = ennead_model::sha256_hex(private_key.expose_secret().trim_end());
        Self { keys: vec![private_key.clone()], digest }
    }

    /// Adds the previous key, for machines that do not have this one yet.
    #[must_use]
    pub fn with_former(mut self, private_key: &SecretString) -> Self {
        self.keys.push(private_key.clone());
        self
    }

    fn files(&self) -> io::Result<Vec<PrivateFile>> {
        // ssh refuses a key without a final newline.
        let line = |key: &SecretString| format!("{}\n", key.expose_secret().trim_end());
        self.keys.iter().map(|key| PrivateFile::create(line(key).as_bytes())).collect()
    }
}

/// Returns the directory of control sockets, which is private to the user and deleted at a reboot.
pub fn control_directory() -> Utf8PathBuf {
    environment::runtime_directory().join("ssh")
}

/// Returns the control socket's path. Its name is a hash of everything that identifies the
/// connection, so that a rebuilt server or another key never reuses an old connection.
pub(super) fn control_path(
    directory: &Utf8Path,
    target: &SshTarget,
    key: &Identity,
) -> Utf8PathBuf {
    let SshTarget { name, address, port, user, host_public_key } = target;
    let all = format!("{name} {address} {port} {user} {host_public_key} {}", key.digest);
    let digest = ennead_model::sha256_hex(all);
    directory.join(digest.chars().take(16).collect::<String>())
}

/// Returns a session on an existing connection that still works, or on a new one.
pub(super) async fn session(
    directory: &Utf8Path,
    target: &SshTarget,
    key: &Identity,
) -> Result<Session, HostError> {
    files::make_private_directory(directory)?;

    let control = control_path(directory, target, key);
    if let Some(session) = resume(&control).await {
        return Ok(session);
    }

    start_master(&control, target, key, Patience::USUAL).await?;
    Ok(Session::resume_mux(control.as_std_path().into(), None))
}

/// Returns a session if the connection still works. Runs a command on the machine to find out,
/// because the master process needs seconds to notice a power loss.
///
/// It never closes the connection, which may only be slow or full, and in use by other programs.
async fn resume(control: &Utf8Path) -> Option<Session> {
    disk::facts(control).ok()??;

    let session = Session::resume_mux(control.as_std_path().into(), None);
    let probe = tokio::time::timeout(ALIVE, async {
        // Inherit no stream: the input may be the next command's, and a master whose machine is
        // silent would keep this program's output open.
        let null = openssh::Stdio::null;
        session.raw_command("true").stdin(null()).stdout(null()).stderr(null()).status().await
    });
    probe.await.ok()?.ok()?.success().then_some(session)
}

/// Closes the connection to a machine, if there is one with a control socket in this directory.
/// Call it before the server is deleted or the lab ends, so that no process is left over.
pub async fn close(control_directory: &Utf8Path, target: &SshTarget, key: &Identity) {
    let control = control_path(control_directory, target, key);
    if files::exists(&control).unwrap_or(false) {
        end_master(&control).await;
    }
}

async fn end_master(control: &Utf8Path) {
    let args = ["-F", "none", "-S", control.as_str(), "-O", "exit", "none"].map(str::to_owned);
    let mut process = local::process("ssh", &args);
    process.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);

    // If nothing answers, the master has ended and only its socket is left.
    let _ = tokio::time::timeout(ALIVE, process.status()).await;
    // A master that answered has removed the socket itself.
    let _ = disk::remove(control);
}

/// Starts the master process, which holds the connection. Its socket first has a unique name, and
/// is then renamed. So if two programs connect at the same time, the last one's socket stays, and
/// the other master ends once it is unused. If both used the same name, `ssh` would keep running
/// forever without a socket.
pub(super) async fn start_master(
    control: &Utf8Path,
    target: &SshTarget,
    key: &Identity,
    patience: Patience,
) -> Result<(), HostError> {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    let local_error = |source| disk::failed("this machine", "connect over", control)(source);

    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let socket = control.with_extension(format!("{}-{number}", std::process::id()));
    let known_hosts = target.host_public_key.lines().map(|key| format!("{} {key}\n", target.name));
    let known_hosts: String = known_hosts.collect();
    let known_hosts = PrivateFile::create(known_hosts.as_bytes()).map_err(local_error)?;
    let log = PrivateFile::create(b"").map_err(local_error)?;
    let keys = key.files().map_err(local_error)?;

    let mut args = common_options(target, &keys, &known_hosts, patience).await;
    args.extend(["-M", "-S", socket.as_str(), "-f", "-N", "-T"].map(str::to_owned));
    args.extend(["-o".to_owned(), format!("ControlPersist={PERSIST_SECONDS}")]);
    args.extend(["--".to_owned(), target.address.clone()]);

    let mut process = local::process("ssh", &args);
    process.stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true);
    process.stderr(log.handle().map_err(local_error)?);
    let start =
        |source| HostError::Start { host: target.name.clone(), command: "ssh".to_owned(), source };
    let mut child = process.spawn().map_err(start)?;

    let limit = Duration::from_secs(patience.connect_s * 2);
    let Ok(status) = tokio::time::timeout(limit, child.wait()).await else {
        let why = format!("no SSH session within {} s", limit.as_secs());
        return Err(HostError::Unreachable { host: target.name.clone(), why });
    };
    if status.map_err(start)?.success() {
        return files::rename(&socket, control);
    }
    Err(connect_error(target, &log.text().map_err(local_error)?))
}

async fn common_options(
    target: &SshTarget,
    keys: &[PrivateFile],
    known_hosts: &PrivateFile,
    patience: Patience,
) -> Vec<String> {
    let options = [
        "BatchMode=yes".to_owned(),
        "StrictHostKeyChecking=yes".to_owned(),
        format!("UserKnownHostsFile=\"{}\"", known_hosts.path()),
        "GlobalKnownHostsFile=/dev/null".to_owned(),
        format!("HostKeyAlias={}", target.name),
        "UpdateHostKeys=no".to_owned(),
        "CheckHostIP=no".to_owned(),
        "IdentitiesOnly=yes".to_owned(),
        "PreferredAuthentications=publickey".to_owned(),
        format!("ConnectTimeout={}", patience.connect_s),
        "ServerAliveInterval=3".to_owned(),
        format!("ServerAliveCountMax={}", patience.keepalives),
        format!("KexAlgorithms={}", key_exchange().await),
    ];

    let mut args = vec!["-F".to_owned(), "none".to_owned()];
    args.extend(keys.iter().flat_map(|file| ["-i".to_owned(), file.path().to_string()]));
    args.extend(["-l".to_owned(), target.user.clone(), "-p".to_owned(), target.port.to_string()]);
    args.extend(options.into_iter().flat_map(|option| ["-o".to_owned(), option]));
    args
}

/// Returns the key exchange algorithms to try first. OpenSSH before version 10 prefers sntrup761,
/// which takes 75 ms of CPU time on each side. Nine connections on two CPUs took 3.8 s with it, and
/// 0.4 s with curve25519 (measured with OpenSSH 9.2). ML-KEM is fast and also safe against quantum
/// computers. Older clients reject its name, so the client's algorithms are queried first.
async fn key_exchange() -> &'static str {
    static ALGORITHMS: OnceCell<&'static str> = OnceCell::const_new();
    ALGORITHMS
        .get_or_init(|| async {
            let args = ["-Q", "kex"].map(str::to_owned);
            let answer = local::process("ssh", &args).stdin(Stdio::null()).output().await;
            let supported =
                answer.map(|answer| String::from_utf8_lossy(&answer.stdout).into_owned());
            if supported.is_ok_and(|supported| supported.contains("mlkem768x25519-sha256")) {
                "^mlkem768x25519-sha256,curve25519-sha256"
            } else {
                "^curve25519-sha256"
            }
        })
        .await
}

/// Converts the output of an `ssh` that could not connect to an error.
fn connect_error(target: &SshTarget, output: &str) -> HostError {
    let host = target.name.clone();
    let changed = ["REMOTE HOST IDENTIFICATION HAS CHANGED", "Host key verification failed"];
    if changed.iter().any(|text| output.contains(text)) {
        return HostError::HostKey { host };
    }

    let is_relevant = |line: &&str| !line.is_empty() && !line.starts_with("Warning:");
    let last = output.lines().map(str::trim).rfind(is_relevant);
    let why = last.unwrap_or("ssh gave no reason").trim_start_matches("ssh: ").to_owned();
    HostError::Unreachable { host, why }
}

/// Opens a shell on a machine, or runs a command there, connected to this process's terminal.
/// Returns the exit status.
pub async fn open_shell(
    target: &SshTarget,
    key: &Identity,
    argv: &[String],
) -> Result<i32, HostError> {
    // A person has typed the arguments, which may be secret.
    let program = crate::Command::new(argv.first().map_or("a shell", String::as_str));
    let _timed = super::timing::Timed::begin(&target.name, &program);

    let directory = control_directory();
    let control = control_path(&directory, target, key);
    let begun = Stopwatch::start();
    if let Err(error) = session(&directory, target, key).await {
        // A refusal comes at once, and a machine that is off accepts no connection.
        let has_timed_out = begun.elapsed().as_secs() >= CONNECT_SECONDS;
        if !has_timed_out || !accepts_connections(target).await {
            return Err(error);
        }
        log_in_slowly(&control, target, key).await?;
    }

    // ssh does not say that its master has gone, and a command may end with the same status.
    let status = run_attached(&control, target, argv).await?;
    if status == SSH_FAILED && resume(&control).await.is_none() {
        let why = "the connection broke, and the command may still run; the server is overloaded, \
                   restarts or has lost its network";
        return Err(HostError::Unreachable { host: target.name.clone(), why: why.to_owned() });
    }
    Ok(status)
}

async fn accepts_connections(target: &SshTarget) -> bool {
    let connect = tokio::net::TcpStream::connect((target.address.as_str(), target.port));
    matches!(tokio::time::timeout(ALIVE, connect).await, Ok(Ok(_)))
}

async fn log_in_slowly(
    control: &Utf8Path,
    target: &SshTarget,
    key: &Identity,
) -> Result<(), HostError> {
    let mut login = std::pin::pin!(start_master(control, target, key, Patience::LONG));
    loop {
        tracing::warn!("{} is overloaded or frozen; still waiting for a login", target.name);
        if let Ok(result) = tokio::time::timeout(SLOW_LOGIN_NOTICE, &mut login).await {
            return result;
        }
    }
}

async fn run_attached(
    control: &Utf8Path,
    target: &SshTarget,
    argv: &[String],
) -> Result<i32, HostError> {
    let mut args = ["-F", "none", "-q", "-S", control.as_str()].map(str::to_owned).to_vec();
    // If the master refuses, ssh would connect by itself, with the user's own keys.
    args.extend(["-o", "ProxyCommand=false"].map(str::to_owned));
    let is_terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    if argv.is_empty() || is_terminal {
        args.push("-t".to_owned());
    }
    args.extend(["--".to_owned(), target.address.clone()]);
    // The shell would take a quoted `NAME=value` for a program.
    if argv.first().is_some_and(|word| word.contains('=')) {
        args.push("env".to_owned());
    }
    args.extend(argv.iter().map(|word| super::quote::quote(word)));

    let start =
        |source| HostError::Start { host: target.name.clone(), command: "ssh".to_owned(), source };
    let mut ssh = local::process("ssh", &args);
    if !writes_to_a_file() {
        return ssh.status().await.map(local::exit_status).map_err(start);
    }

    // ssh can end with the remote status although it could not write all output.
    let mut child = ssh.stdout(Stdio::piped()).kill_on_drop(true).spawn().map_err(start)?;
    if let Some(output) = child.stdout.take() {
        let unwritten = disk::failed("this machine", "write", Utf8Path::new("standard output"));
        write_out(output).await.map_err(unwritten)?;
    }
    child.wait().await.map(local::exit_status).map_err(start)
}

/// Returns whether standard output can fill up, that is, it is not a terminal, pipe or socket.
fn writes_to_a_file() -> bool {
    let kind = rustix::fs::fstat(io::stdout()).map(|stat| FileType::from_raw_mode(stat.st_mode));
    !io::stdout().is_terminal() && !matches!(kind, Ok(FileType::Fifo | FileType::Socket))
}

async fn write_out(mut output: impl tokio::io::AsyncRead + Unpin) -> io::Result<()> {
    tokio::io::copy(&mut output, &mut tokio::io::stdout()).await?;
    // Some file systems report that they are full only now. A device has nothing to sync.
    match rustix::fs::fsync(io::stdout()) {
        Ok(()) | Err(Errno::INVAL | Errno::NODEV | Errno::NOTSUP) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target() -> SshTarget {
        SshTarget {
            name: "n1".to_owned(),
            address: "192.0.2.1".to_owned(),
            port: 22,
            user: "root".to_owned(),
            host_public_key: "ssh-ed25519 AAAA".to_owned(),
        }
    }

    #[test]
    fn the_output_of_ssh_becomes_one_line() {
        let refused = "ssh: connect to host 192.0.2.1 port 22: Connection refused\r\n";
        assert_eq!(
            connect_error(&target(), refused).to_string(),
            "n1: cannot be reached: connect to host 192.0.2.1 port 22: Connection refused"
        );
        assert!(matches!(connect_error(&target(), ""), HostError::Unreachable { .. }));
    }

    #[test]
    fn a_changed_host_key_is_a_separate_error() {
        let output = "No ED25519 host key is known for n1 and you have requested strict checking.\r\n\
                    Host key verification failed.\r\n";
        assert!(matches!(connect_error(&target(), output), HostError::HostKey { .. }));
    }

    #[test]
    fn another_host_key_is_another_connection() {
        let key = Identity::new(&SecretString::from("a key".to_owned()));
        let other = SshTarget { host_public_key: "ssh-ed25519 BBBB".to_owned(), ..target() };
        let directory = Utf8Path::new("/run");
        let path = control_path(directory, &target(), &key);
        assert_ne!(path, control_path(directory, &other, &key));
        assert_eq!(path, control_path(directory, &target(), &key.clone()));
        assert!(!format!("{key:?}").contains("a key"));
    }
}
