//! An sshd on loopback with its own keys.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command as Process, Stdio};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::clock::Stopwatch;
use ennead_host::{Identity, files};
use secrecy::SecretString;

/// Timeout for expected events, long enough for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

/// A separate sshd. When this value is dropped, its connections are closed, sshd is stopped and its
/// files are removed.
pub(crate) struct Sshd {
    pub(crate) path: Utf8PathBuf,
    pub(crate) port: u16,
    child: Option<Child>,
    _directory: tempfile::TempDir,
}

pub(crate) fn keygen(path: &Utf8Path) {
    let args = ["-q", "-t", "ed25519", "-N", "", "-C", "test", "-f", path.as_str()];
    assert!(Process::new("ssh-keygen").args(args).status().unwrap().success());
}

impl Sshd {
    /// Creates keys and settings. sshd does not run yet.
    pub(crate) fn prepare() -> Self {
        assert!(
            Utf8Path::new("/usr/sbin/sshd").exists(),
            "NOT RUN: the package openssh-server is missing"
        );

        // When run by root, sshd requires its privilege separation directory.
        let _ = std::fs::create_dir("/run/sshd");

        let directory = tempfile::tempdir().unwrap();
        let path = Utf8PathBuf::from_path_buf(directory.path().to_path_buf()).unwrap();
        keygen(&path.join("host"));
        keygen(&path.join("id"));

        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        // Without PAM, sshd refuses an account whose password is locked, as root's is where people
        // use sudo. Only root can read this file.
        let shadow = files::read_text("/etc/shadow".into()).ok().flatten().unwrap_or_default();
        let pam = if shadow.lines().any(|line| line.starts_with("root:!")) { "yes" } else { "no" };
        let conf = format!(
            "Port {port}\nListenAddress 127.0.0.1\nHostKey {path}/host\nUsePAM {pam}\nPidFile none\n\
             AuthorizedKeysFile {path}/id.pub\nStrictModes no\nPermitRootLogin yes\n"
        );
        files::write(&path.join("conf"), conf).unwrap();
        Self { path, port, child: None, _directory: directory }
    }

    /// Starts sshd, and waits until it listens.
    pub(crate) fn serve(&mut self) {
        let mut sshd = Process::new("/usr/sbin/sshd");
        sshd.args(["-D", "-q", "-f", self.path.join("conf").as_str()]).stdin(Stdio::null());
        sshd.stdout(Stdio::null()).stderr(Stdio::null());
        let child = sshd.spawn().unwrap();
        self.child = Some(child);

        let watch = Stopwatch::start();
        while TcpStream::connect(("127.0.0.1", self.port)).is_err() {
            assert!(watch.elapsed() < PATIENCE, "sshd does not listen");
            std::thread::yield_now();
        }
    }

    pub(crate) fn text(&self, name: &str) -> String {
        files::read_text(&self.path.join(name)).unwrap().unwrap()
    }

    pub(crate) fn key(&self, name: &str) -> Identity {
        Identity::new(&SecretString::from(self.text(name)))
    }

    /// Returns the directory of the control sockets.
    pub(crate) fn control(&self) -> Utf8PathBuf {
        self.path.join("ctl")
    }

    /// Kills sshd and its sessions, which breaks all connections.
    pub(crate) fn kill(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        // Since OpenSSH 9.8, a connection belongs to a grandchild.
        let mut sessions = children(&child.id().to_string());
        let grandchildren: Vec<String> = sessions.iter().flat_map(|it| children(it)).collect();
        sessions.extend(grandchildren);

        // Any of these processes may have ended already.
        let _ = child.kill();
        let _ = child.wait();
        let mut kill = Process::new("kill");
        kill.arg("-KILL").args(sessions).stderr(Stdio::null());
        let _ = kill.status();
    }
}

fn children(process: &str) -> Vec<String> {
    let listed = std::fs::read_to_string(format!("/proc/{process}/task/{process}/children"));
    listed.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

impl Drop for Sshd {
    fn drop(&mut self) {
        for socket in files::list(&self.control()).unwrap_or_default() {
            let socket = self.control().join(socket);
            let args = ["-F", "none", "-S", socket.as_str(), "-O", "exit", "none"];
            let mut ssh = Process::new("ssh");
            // The master may have ended already.
            let _ = ssh.args(args).stdout(Stdio::null()).stderr(Stdio::null()).status();
        }
        self.kill();
    }
}
