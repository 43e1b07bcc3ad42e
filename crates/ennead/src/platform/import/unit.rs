//! The units in which the scripts of an import run.

use std::time::Duration;

use ennead_components::postgres::{SOCKET_DIRECTORY, subscription_error};
use ennead_host::Command;
use ennead_host::clock::{Stopwatch, pause_for};

use super::{Facts, Input, Job, loader};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::database::query;
use crate::progress::{say_with_time, tell_while};

const PAUSE: Duration = Duration::from_millis(500);
/// After this long without a line, the size of the database is shown.
const QUIET: Duration = Duration::from_secs(15);
/// Timeout for reading through a dump.
const INSPECT_MAX: Duration = Duration::from_hours(6);

/// What a job does: the functions of `import.sh`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Load,
    Follow,
    Finish,
}

impl Job<'_> {
    /// Returns a command that runs one of the scripts in a sandbox.
    fn confined(&self, input: Input<'_>, options: &[String], script: &str) -> Command {
        let (folder, secrets) = (self.folder(), self.secrets());
        let version = self.session.spec().options.postgres.version;
        let properties = [
            format!("User={}", self.account()),
            format!("Environment=PGSERVICEFILE={secrets}/services NAME={}", self.name),
            format!("Environment=PATH=/usr/lib/postgresql/{version}/bin:/usr/bin"),
            format!("WorkingDirectory={folder}"),
            format!("ReadWritePaths={folder}"),
            format!("PrivateNetwork={}", matches!(input, Input::File(_))),
            "ProtectSystem=strict".to_owned(),
            "PrivateTmp=true".to_owned(),
            "NoNewPrivileges=true".to_owned(),
            // The cloud's metadata service has the node's host key.
            "IPAddressDeny=link-local".to_owned(),
        ];
        let run =
            Command::new("systemd-run").args(["--quiet", "--expand-environment=no"]).args(options);
        run.args(properties.map(|it| format!("--property={it}")))
            .args(["bash".to_owned(), format!("{secrets}/{script}")])
    }

    /// Finds out what the input needs. Of a file, this tells only what it takes to load it at all.
    pub(crate) async fn inspect(
        &self,
        input: Input<'_>,
        facts: &mut Facts,
    ) -> Result<(), CommandError> {
        let what = if matches!(input, Input::File(_)) { "file" } else { "source" };
        tell_while("reading the source", self.run_inspection(input, what, facts)).await
    }

    /// Loads a file into a scratch instance, which then tells the rest.
    pub(crate) async fn inspect_contents(
        &self,
        input: Input<'_>,
        facts: &mut Facts,
    ) -> Result<(), CommandError> {
        facts.extensions.clear();
        let loaded = self.run_inspection(input, "scratch", facts);
        tell_while("trying the dump in a scratch instance", loaded).await
    }

    async fn run_inspection(
        &self,
        input: Input<'_>,
        what: &str,
        facts: &mut Facts,
    ) -> Result<(), CommandError> {
        let options = [
            format!("--unit={}.inspect.service", self.unit()),
            format!("--setenv=ORDER={}", facts.order),
            format!("--setenv=APP_ROLE={}", facts.app_role.as_deref().unwrap_or_default()),
        ];
        let options =
            [&options[..], &["--pipe", "--wait", "--collect"].map(str::to_owned)].concat();
        let inspect = self.confined(input, &options, "inspect.sh").arg(what).deadline(INSPECT_MAX);
        // `run_on` would replace the deadline with a short one.
        let seen = self.session.pool().run(self.node, &inspect).await.or_exit(Exit::ApplyFailed)?;
        if !seen.success() {
            let why = seen.stderr_tail().replace('\n', "; ");
            return Err(CommandError::usage(format!(
                "cannot read the source on {}: {why}",
                self.node
            )));
        }
        facts.read(&seen.stdout_text());
        Ok(())
    }

    /// Starts the unit.
    pub(crate) async fn start(
        &self,
        input: Input<'_>,
        mode: Mode,
        password: &str,
    ) -> Result<(), CommandError> {
        let (name, user) = (self.name, loader(self.name));
        self.append("services", &format!("[target]\nhost={SOCKET_DIRECTORY}\ndbname={name}\nuser={user}\npassword={password}\n")).await?;
        let publication =
            format!("ennead_{}_{name}", self.session.spec().platform.replace('-', "_"));
        let options = [
            format!("--unit={}", self.unit()),
            "--remain-after-exit".to_owned(),
            format!("--property=StandardOutput=append:{}.log", self.secrets()),
            format!("--setenv=PUBLICATION={publication:.63}"),
            "--setenv=APP_ROLE=".to_owned(),
        ];
        let start =
            self.confined(input, &options, "import.sh").arg(format!("{mode:?}").to_lowercase());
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
                say_with_time(&format!("{}: {}", self.name, line.replace(char::is_control, "?")));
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
                    let error = CommandError::failed(message);
                    let logged = self.session.run_on(self.node, subscription_error()).await;
                    let logged = logged.unwrap_or_default();
                    let causes =
                        logged.lines().map(|line| format!("the subscription fails: {line}"));
                    return Err(causes
                        .fold(error, CommandError::hint)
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
