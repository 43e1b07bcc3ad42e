//! The account and the files of an import on a node.

use camino::Utf8Path;
use ennead_host::ssh::Conversation;
use ennead_host::{Command, files};
use ennead_model::{DatabaseName, NodeName, sha256_hex};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::Source;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::tell_while;
use crate::session::Session;

/// Prints `y` and holds a lock until its standard input closes, or prints `n`. It waits a little, because the lock of a
/// command that has just ended may not be released yet. The dots make the node notice a dead connection.
const HOLD: &str = r#"exec 9>> "$1.lock"; flock -w 3 9 || { printf n; exit; }
printf y; while read -rt 10 || [ $? -gt 128 ]; do printf .; done"#;

macro_rules! scripts {
    ($($name:literal),*) => { [$(($name, include_str!(concat!("scripts/", $name)))),*] };
}

/// The files that a job runs, with their names.
const SCRIPTS: [(&str, &str); 13] = scripts![
    "apply-rules.sql",
    "close-source.sql",
    "common.sh",
    "compare.sql",
    "describe-rows.sql",
    "describe-schema.sql",
    "describe-sequences.sql",
    "import.sh",
    "inspect.sh",
    "inspect.sql",
    "open-source.sql",
    "read-rules.sql",
    "session.sql"
];

/// Where the data comes from.
#[derive(Clone, Copy)]
pub(crate) enum Input<'a> {
    /// A dump. Its job has no network, because a dump can run programs.
    File(&'a Utf8Path),
    Server(&'a Source),
}

/// The import of one database on one node.
pub(crate) struct Job<'a> {
    pub(crate) session: &'a Session,
    pub(crate) node: &'a NodeName,
    pub(crate) name: &'a DatabaseName,
}

impl Job<'_> {
    pub(super) fn unit(&self) -> String {
        format!("ennead-import-{}", self.name)
    }

    /// The folder for dumps. The one above it belongs to root, so the importer cannot put a link in its place.
    pub(super) fn folder(&self) -> String {
        format!("/var/lib/ennead-import/{}", self.name)
    }

    /// The system's user that exists for this import alone.
    pub(super) fn account(&self) -> String {
        format!("ennead-import-{:.12}", sha256_hex(self.name.as_str()))
    }

    /// The folder for scripts and passwords, which is in memory. The account can only read it.
    pub(super) fn secrets(&self) -> String {
        format!("/run/{}", self.unit())
    }

    /// Runs a script as root, with the unit's name, both folders and the user as `$1` to `$4`.
    pub(super) async fn script(&self, script: &str, input: &str) -> Result<String, CommandError> {
        let arguments = [self.unit(), self.folder(), self.secrets(), self.account()];
        let command = Command::new("sh").args(["-ec", script, "sh"]).args(arguments);
        self.session.run_on(self.node, command.stdin(input)).await
    }

    /// Keeps other commands from importing this database until the result is dropped.
    pub(crate) async fn lock(&self) -> Result<Conversation, CommandError> {
        let Self { session, node, name } = *self;
        let host = session.pool().host(node).await.or_exit(Exit::ApplyFailed)?;
        let hold = Command::new("bash").args(["-ec", HOLD, "bash"]).arg(self.secrets());
        let mut talk = host.spawn(&hold).await.or_exit(Exit::ApplyFailed)?;
        let answer = match talk.stdout.as_mut() {
            Some(output) => output.read_u8().await.ok(),
            None => None,
        };
        match answer {
            Some(b'y') => Ok(talk),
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

    /// Returns whether the unit runs, or has ended well without anybody having seen it.
    pub(crate) async fn exists(&self) -> Result<bool, CommandError> {
        Ok(self.script(r#"systemctl is-active "$1" || true"#, "").await?.trim() == "active")
    }

    /// Stops the unit, and removes its files and its account.
    pub(crate) async fn clear(&self) -> Result<(), CommandError> {
        let script = r#"systemctl stop "$1" "$1.inspect.service" 2> /dev/null || true; systemctl reset-failed "$1" 2> /dev/null || true
            rm -rf "$2" "$3" "$3.log"
            ! id "$4" > /dev/null 2>&1 || { pkill -KILL -u "$4" || true; userdel --force "$4"; }"#;
        self.script(script, "").await.map(drop)
    }

    /// Creates the account and the folders, with the scripts and the input.
    pub(crate) async fn begin(&self, input: Input<'_>) -> Result<(), CommandError> {
        self.clear().await?;
        let create = r#"useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin "$4"
            install -d -m 755 "${2%/*}"; install -d -o "$4" -m 700 "$2"; install -d -g "$4" -m 750 "$3""#;
        self.script(create, "").await?;
        for (name, text) in SCRIPTS {
            self.append(name, text).await?;
        }
        match input {
            Input::File(path) => {
                let scratch = format!("[source]\nhost={}\nuser=postgres\n", self.folder());
                self.append("services", &scratch).await?;
                self.upload(path).await
            }
            Input::Server(source) => {
                self.append("source", &source.connection_string()).await?;
                self.append("services", &source.service()).await
            }
        }
    }

    pub(super) async fn append(&self, file: &str, text: &str) -> Result<(), CommandError> {
        self.script(&format!(r#"umask 022; cat >> "$3/{file}""#), text).await.map(drop)
    }

    async fn upload(&self, path: &Utf8Path) -> Result<(), CommandError> {
        let unreadable = |error| CommandError::usage(format!("cannot read {path}: {error}"));
        let mut file = files::open_to_stream(path).await.map_err(unreadable)?;
        let host = self.session.pool().host(self.node).await.or_exit(Exit::ApplyFailed)?;
        let write = Command::new("runuser").args(["-u", &self.account(), "--", "dd", "bs=1M"]);
        let write = write.args(["status=none", &format!("of={}/dump", self.folder())]);
        let mut talk = host.spawn(&write).await.or_exit(Exit::ApplyFailed)?;
        let mut sent = false;
        if let Some(mut input) = talk.stdin.take() {
            let copy =
                tell_while("uploading the dump", tokio::io::copy_buf(&mut file, &mut input)).await;
            sent = copy.is_ok() && input.flush().await.is_ok();
        }
        if talk.wait().await == 0 && sent {
            return Ok(());
        }
        Err(CommandError::failed(format!("{path} did not arrive on {}", self.node))
            .hint("`ennead status` shows whether its disk is full"))
    }
}
