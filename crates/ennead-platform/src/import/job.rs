//! The account and the files of an import on a node.

use std::time::Duration;

use camino::Utf8Path;
use ennead_host::ssh::Conversation;
use ennead_host::{Command, FileWrite, Host as _, SshHost, files};
use ennead_model::{DatabaseName, NodeName, components, sha256_hex};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_transfer::import::DUMP;
use futures::future::{join_all, try_join_all};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use crate::disk_space::Disks;
use crate::progress::tell_while;
use crate::session::Session;

/// The jobs' directories are below this one. It belongs to root, so no job can put a link in place
/// of its own.
const DIRECTORIES: &str = "/var/lib/ennead-import";
/// The CAs of sources. After a failover, the next primary needs them.
const CAS: &str = "/etc/patroni/sources";
/// How long to wait for a node other than the primary, since it may be gone.
const OTHER_NODE_MAX: Duration = Duration::from_secs(15);
const REMOVAL_MAX: Duration = Duration::from_mins(10);

/// Prints `y` and holds a lock until its standard input closes, or prints `n`. It waits a little,
/// because the lock of a command that has just ended may not be released yet. The dots make the
/// node notice a dead connection.
const HOLD: &str = r#"umask 077; exec 9>> "$1"; flock -w 3 9 || { printf n; exit; }
printf y; while read -rt 10 || [ $? -gt 128 ]; do printf .; done"#;

/// The import of one database on one node.
#[derive(Clone, Copy)]
pub struct Job<'a> {
    pub session: &'a Session,
    pub node: &'a NodeName,
    pub name: &'a DatabaseName,
}

impl Job<'_> {
    pub(super) fn unit(&self) -> String {
        format!("ennead-import-{}", self.name)
    }

    /// The job's own directory, for dumps.
    pub(super) fn directory(&self) -> String {
        format!("{DIRECTORIES}/{}", self.name)
    }

    /// The disk of [`Self::directory`].
    pub(super) fn disk(&self) -> Disks<'_> {
        Disks::of_directory(self.session, self.node, DIRECTORIES)
    }

    /// The system user that exists only for this import.
    pub(super) fn account(&self) -> String {
        format!("ennead-import-{:.12}", sha256_hex(self.name.as_str()))
    }

    /// A file in memory that only root can open.
    pub(super) fn file(&self, extension: &str) -> String {
        format!("/run/{}.{extension}", self.unit())
    }

    pub(super) fn ca_path(&self) -> String {
        format!("{CAS}/{}.pem", self.name)
    }

    /// Connects to the job's node.
    pub async fn host(&self) -> Result<SshHost, CommandError> {
        self.session.pool().host(self.node).await.or_exit(Exit::ApplyFailed)
    }

    /// Writes a file that belongs to root.
    pub async fn write(&self, path: String, content: &str, mode: u32) -> Result<(), CommandError> {
        let (owner, group) = ("root".to_owned(), "root".to_owned());
        let file = FileWrite { path: path.into(), content: content.into(), owner, group, mode };
        self.host().await?.write(&file).await.or_exit(Exit::ApplyFailed)
    }

    /// Returns the same import on each database node.
    fn on_all_nodes(&self) -> Vec<Self> {
        let nodes = self.session.spec().fleet.running(components::POSTGRES);
        nodes.map(|node| Self { node: &node.name, ..*self }).collect()
    }

    /// Keeps other commands from importing this database until the result is dropped.
    pub async fn lock(&self) -> Result<Conversation, CommandError> {
        let Self { node, name, .. } = *self;
        let hold = Command::new("bash").args(["-ec", HOLD, "bash"]).arg(self.file("lock"));
        let mut holder = self.host().await?.spawn(&hold).await.or_exit(Exit::ApplyFailed)?;

        let answer = match holder.stdout.as_mut() {
            Some(output) => output.read_u8().await.ok(),
            None => None,
        };
        match answer {
            Some(b'y') => Ok(holder),
            Some(_) => Err(CommandError::blocked(format!("another command is importing {name}"))
                .hint(
                    "wait until it ends; if it has lost its connection, try again in a few minutes",
                )),
            None => {
                Err(CommandError::failed(format!("cannot lock the import of {name} on {node}"))
                    .hint("see `ennead status`, and run the same command again"))
            }
        }
    }

    /// Returns whether the unit is running, or has succeeded and was not yet cleared.
    pub async fn exists(&self) -> Result<bool, CommandError> {
        let show = Command::new("systemctl").args(["show", "--value", "--property=ActiveState"]);
        Ok(self.session.run_on(self.node, show.arg(self.unit())).await?.trim() == "active")
    }

    /// Stops the unit, and removes its files and its account.
    pub async fn clear(&self) -> Result<(), CommandError> {
        let (host, unit, account) = (self.host().await?, self.unit(), self.account());
        let succeeds = async |program: &str, arguments: &[&str]| {
            let command =
                Command::new(program).args(arguments.iter().copied()).deadline(REMOVAL_MAX);
            host.run(&command).await.map(|output| output.success()).or_exit(Exit::ApplyFailed)
        };

        // These fail if there is nothing to stop.
        succeeds("systemctl", &["stop", &unit, &format!("{unit}.inspect.service")]).await?;
        succeeds("systemctl", &["reset-failed", &unit]).await?;
        if succeeds("id", &[&account]).await? {
            succeeds("pkill", &["-KILL", "--uid", &account]).await?;
            let delete = Command::new("userdel").args(["--force", &account]);
            self.session.run_on(self.node, delete).await?;
        }

        let files = [self.directory(), self.file("order"), self.file("log")];
        let remove = Command::new("rm").args(["--recursive", "--force", "--"]).args(files);
        let remove = remove.deadline(REMOVAL_MAX);
        let removed = tell_while("removing the import's files", host.run_ok(&remove)).await;
        removed.map(drop).or_exit(Exit::ApplyFailed)
    }

    /// Stops the jobs on the other nodes that answer.
    pub async fn clear_others(&self) {
        let others = self.on_all_nodes().into_iter().filter(|job| job.node != self.node);
        let stops = others.map(async |job| {
            if let Err(error) = job.clear().await {
                tracing::debug!("cannot stop the import on {}: {}", job.node, error.message);
            }
        });
        // A node that is down must not hold up the import.
        let _ = timeout(OTHER_NODE_MAX, join_all(stops)).await;
    }

    /// Creates the account and its directory, with the dump if there is one.
    pub async fn begin(&self, dump: Option<&Utf8Path>) -> Result<(), CommandError> {
        self.clear().await?;

        let (host, account) = (self.host().await?, self.account());
        let create =
            Command::new("useradd").args(["--system", "--user-group", "--home-dir=/nonexistent"]);
        let create = create.args(["--shell=/usr/sbin/nologin", &account]);
        self.session.run_on(self.node, create).await?;

        for (path, owner, mode) in
            [(DIRECTORIES, "root", 0o755), (&self.directory(), &account, 0o700)]
        {
            host.make_directory(path.into(), owner, "root", mode)
                .await
                .or_exit(Exit::ApplyFailed)?;
        }

        let Some(path) = dump else { return Ok(()) };
        // The size of a pipe is not known, and the upload reports a file that cannot be read.
        let bytes = files::facts(path).ok().flatten().map_or(0, |file| file.len);
        let disk = self.disk();
        disk.require_room(path.as_str(), bytes).await?;
        disk.watch(Box::pin(self.upload(path))).await?
    }

    /// Stores the source's CAs on this node. With `on_all`, which a subscription needs, stores them
    /// on every node that can take over.
    pub async fn store_ca(&self, ca: &str, on_all: bool) -> Result<(), CommandError> {
        let jobs = if on_all { self.on_all_nodes() } else { vec![*self] };
        let store = async |job: Self| {
            let made = job.host().await?.make_directory(CAS.into(), "root", "root", 0o755).await;
            made.or_exit(Exit::ApplyFailed)?;
            job.write(job.ca_path(), ca, 0o644).await
        };
        let stored = try_join_all(jobs.into_iter().map(store)).await;
        stored.map(drop).map_err(|error| {
            error.hint("every database node needs the source's CA; see `ennead status`")
        })
    }

    /// Removes the source's CAs from the nodes that answer. They are not secret.
    pub async fn forget_ca(&self) {
        let remove = Command::new("rm").args(["--force", "--", &self.ca_path()]);
        let removals =
            self.on_all_nodes().into_iter().map(|job| self.session.pool().run(job.node, &remove));
        let _ = timeout(OTHER_NODE_MAX, join_all(removals)).await;
    }

    async fn upload(&self, path: &Utf8Path) -> Result<(), CommandError> {
        let unreadable = |error| CommandError::usage(format!("cannot read {path}: {error}"));
        let mut file = files::open_to_stream(path).await.map_err(unreadable)?;

        let host = self.host().await?;
        let write = Command::new("runuser").args(["-u", &self.account(), "--", "dd", "bs=1M"]);
        let write = write.args(["status=none", &format!("of={}/{DUMP}", self.directory())]);
        let mut writer = host.spawn(&write).await.or_exit(Exit::ApplyFailed)?;

        let mut sent = false;
        if let Some(mut input) = writer.stdin.take() {
            let copy =
                tell_while("uploading the dump", tokio::io::copy_buf(&mut file, &mut input)).await;
            sent = copy.is_ok() && input.flush().await.is_ok();
        }

        if writer.wait().await == 0 && sent {
            return Ok(());
        }
        Err(CommandError::failed(format!("{path} did not arrive on {}", self.node))
            .hint("`ennead status` shows whether its disk is full"))
    }
}
