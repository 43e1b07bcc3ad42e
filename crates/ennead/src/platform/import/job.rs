//! The unit in which an import runs, and its files.

use std::time::Duration;

use camino::Utf8Path;
use ennead_components::postgres::{IMPORTER, SOCKET_DIRECTORY};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::ssh::Conversation;
use ennead_host::{Command, files};
use ennead_model::NodeName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Facts, Source, loader};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::database::query;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

const PAUSE: Duration = Duration::from_millis(500);
/// After this long without a line, the size of the database is shown.
const QUIET: Duration = Duration::from_secs(15);
/// Timeout for reading through a dump.
const INSPECT_MAX: Duration = Duration::from_hours(6);
/// Prints `y` and holds a lock until its standard input closes, or prints `n`. It waits a little, because the lock of a
/// command that has just ended may not be released yet. The dots make the node notice a dead connection.
const HOLD: &str = r#"exec 9>> "$1.lock"; flock -w 3 9 || { printf n; exit; }
printf y; while read -rt 10 || [ $? -gt 128 ]; do printf .; done"#;

/// What a job does: the functions of `import.sh`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Load,
    Follow,
    Finish,
}

/// The import of one database on one node.
pub(crate) struct Job<'a> {
    pub(crate) session: &'a Session,
    pub(crate) node: &'a NodeName,
    pub(crate) name: &'a str,
}

impl Job<'_> {
    fn unit(&self) -> String {
        format!("ennead-import-{}", self.name)
    }

    /// The folder for dumps. The one above it belongs to root, so the importer cannot put a link in its place.
    fn folder(&self) -> String {
        format!("/var/lib/ennead-import/{}", self.name)
    }

    /// The folder for passwords, which is in memory.
    fn secrets(&self) -> String {
        format!("/run/{}", self.unit())
    }

    /// Runs a script as root, with the unit's name, both folders and the user as `$1` to `$4`.
    async fn script(&self, script: &str, input: &str) -> Result<String, CommandError> {
        let arguments = [self.unit(), self.folder(), self.secrets(), IMPORTER.to_owned()];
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
            Some(_) => Err(CommandError::new(
                Exit::Blocked,
                format!("another command is importing {name}"),
            )
            .hint("wait until it ends; if it has lost its connection, try again in a few minutes")),
            None => Err(CommandError::new(
                Exit::ApplyFailed,
                format!("cannot lock the import of {name} on {node}"),
            )
            .hint("see `ennead status`, and run the same command again")),
        }
    }

    /// Returns whether the unit runs, or has ended well without anybody having seen it.
    pub(crate) async fn exists(&self) -> Result<bool, CommandError> {
        Ok(self.script(r#"systemctl is-active "$1" || true"#, "").await?.trim() == "active")
    }

    /// Stops the unit, and removes its files.
    pub(crate) async fn clear(&self) -> Result<(), CommandError> {
        let script = r#"systemctl stop "$1" 2> /dev/null || true; systemctl reset-failed "$1" 2> /dev/null || true
            rm -rf "$2" "$3" "$3.log""#;
        self.script(script, "").await.map(drop)
    }

    /// Creates empty folders, with the source's address if there is one.
    pub(crate) async fn begin(&self, source: Option<&Source>) -> Result<(), CommandError> {
        self.clear().await?;
        self.script(r#"install -d -m 755 "${2%/*}"; install -d -o "$4" -m 700 "$2" "$3""#, "")
            .await?;
        let Some(source) = source else { return Ok(()) };
        self.append("source", &source.connection_string()).await?;
        self.append("services", &source.service()).await
    }

    async fn append(&self, file: &str, text: &str) -> Result<(), CommandError> {
        self.script(&format!(r#"runuser -u "$4" -- tee -a "$3/{file}" > /dev/null"#), text)
            .await
            .map(drop)
    }

    pub(crate) async fn upload(&self, path: &Utf8Path) -> Result<(), CommandError> {
        let unreadable =
            |error| CommandError::new(Exit::Usage, format!("cannot read {path}: {error}"));
        let mut file = files::open_to_stream(path).await.map_err(unreadable)?;
        let host = self.session.pool().host(self.node).await.or_exit(Exit::ApplyFailed)?;
        let write =
            Command::new("runuser").args(["-u", IMPORTER, "--", "dd", "bs=1M", "status=none"]);
        let mut talk = host
            .spawn(&write.arg(format!("of={}/dump", self.folder())))
            .await
            .or_exit(Exit::ApplyFailed)?;
        let mut sent = false;
        if let Some(mut input) = talk.stdin.take() {
            let copy =
                tell_while("uploading the dump", tokio::io::copy_buf(&mut file, &mut input)).await;
            sent = copy.is_ok() && input.flush().await.is_ok();
        }
        if talk.wait().await == 0 && sent {
            return Ok(());
        }
        Err(CommandError::new(Exit::ApplyFailed, format!("{path} did not arrive on {}", self.node))
            .hint("`ennead status` shows whether its disk is full"))
    }

    /// Returns a command that runs a script in the unit's sandbox.
    fn confined(&self, options: &[String], script: &str) -> Command {
        let properties = [
            format!("User={IMPORTER}"),
            format!("Environment=PGSERVICEFILE={}/services", self.secrets()),
            format!("ReadWritePaths={}", self.folder()),
            "ProtectSystem=strict".to_owned(),
            "NoNewPrivileges=true".to_owned(),
            // The cloud's metadata service has the node's host key.
            "IPAddressDeny=link-local".to_owned(),
        ];
        let run =
            Command::new("systemd-run").args(["--quiet", "--expand-environment=no"]).args(options);
        run.args(properties.map(|it| format!("--property={it}")))
            .args(["bash", "-c", script, "import"])
    }

    pub(crate) async fn inspect(&self) -> Result<Facts, CommandError> {
        let options = ["--pipe", "--wait", "--collect"].map(str::to_owned);
        let inspect = self
            .confined(&options, include_str!("inspect.sh"))
            .arg(self.folder())
            .deadline(INSPECT_MAX);
        // `run_on` would replace the deadline with a short one.
        let seen =
            tell_while("reading the source", self.session.pool().run(self.node, &inspect)).await;
        let seen = seen.or_exit(Exit::ApplyFailed)?;
        if !seen.success() {
            let why = seen.stderr_tail().replace('\n', "; ");
            return Err(CommandError::new(
                Exit::Usage,
                format!("cannot read the source on {}: {why}", self.node),
            ));
        }
        Ok(Facts::read(&seen.stdout_text()))
    }

    /// Starts the unit. `schemas` exist already.
    pub(crate) async fn start(
        &self,
        mode: Mode,
        password: &str,
        schemas: &[&str],
    ) -> Result<(), CommandError> {
        let (name, user) = (self.name, loader(self.name));
        self.append("services", &format!("[target]\nhost={SOCKET_DIRECTORY}\ndbname={name}\nuser={user}\npassword={password}\n")).await?;
        let options = [
            format!("--unit={}", self.unit()),
            "--remain-after-exit".to_owned(),
            format!("--property=StandardOutput=append:{}.log", self.secrets()),
        ];
        let publication = format!(
            "{:.63}",
            format!("ennead_{}_{name}", self.session.spec().platform.replace('-', "_"))
        );
        let arguments = [format!("{mode:?}").to_lowercase(), self.folder(), publication];
        let start = self
            .confined(&options, include_str!("import.sh"))
            .args(arguments)
            .args(schemas.iter().copied());
        self.session.run_on(self.node, start).await.map(drop)
    }

    /// Shows the unit's output until it ends, and removes it.
    pub(crate) async fn watch(&self) -> Result<(), CommandError> {
        let (mut shown, mut quiet) = (0, Stopwatch::start());
        loop {
            let seen = self.script(r#"systemctl show --value --property SubState "$1"; cat "$3.log" 2> /dev/null || true"#, "").await;
            let seen = seen.map_err(|error| {
                error.hint("the import goes on if the node runs; run the same command again")
            })?;
            let lines: Vec<&str> =
                seen.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).collect();
            for line in lines.iter().skip(1 + shown) {
                say_with_time(&format!("{}: {line}", self.name));
                (shown, quiet) = (shown + 1, Stopwatch::start());
            }
            match lines.first().copied() {
                Some("exited") => return self.clear().await,
                Some("failed" | "dead") => {
                    self.clear().await?;
                    let message = format!(
                        "the import of {} has failed: {}",
                        self.name,
                        lines.last().unwrap_or(&"")
                    );
                    return Err(CommandError::new(Exit::ApplyFailed, message)
                        .hint("remove the cause, and run the same command again"));
                }
                _ => pause_for(PAUSE).await,
            }
            if quiet.elapsed() > QUIET {
                let sql = format!("SELECT pg_size_pretty(pg_database_size('{}'))", self.name);
                let size =
                    query(self.session, self.node, "postgres", &sql).await.unwrap_or_default();
                say_with_time(&format!("{}: {} so far", self.name, size.trim()));
                quiet = Stopwatch::start();
            }
        }
    }
}
