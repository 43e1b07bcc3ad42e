//! The sandboxed units in which `ennead node import` runs.

use std::time::Duration;

use ennead_components::postgres::{SOCKET_DIRECTORY, extensions, subscription_error};
use ennead_database::superuser::{Request, loader};
use ennead_database::{Identifier, Password, Text};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::{Agent, Command, Host as _};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::units::size;
use ennead_transfer::import::{Order, Task};
use ennead_transfer::{Event, Facts, Source};
use ennead_vault::random_password;
use serde_json::json;

use super::Job;
use crate::database::{ask, identifier};
use crate::disk_space::Disks;
use crate::progress::say_with_time;

const PAUSE: Duration = Duration::from_millis(500);
/// After this long without a line, the size of the database is shown.
const QUIET: Duration = Duration::from_secs(15);
/// Timeout for reading through a dump.
const INSPECT_MAX: Duration = Duration::from_hours(6);
/// How much of a job's output is read. A hostile job could print forever.
const OUTPUT_MAX: &str = "--bytes=8M";

const SANDBOX: [&str; 8] = [
    "ProtectSystem=strict",
    "ProtectHome=true",
    "PrivateTmp=true",
    "PrivateIPC=true",
    "NoNewPrivileges=true",
    // The cloud's metadata service has the node's host key.
    "IPAddressDeny=link-local",
    "MemoryMax=2G",
    "TasksMax=256",
];

impl Job<'_> {
    /// Returns the order for a task. `source` is `None` for a dump.
    pub fn order(
        &self,
        task: Task,
        source: Option<Source>,
        app_role: Option<Identifier>,
    ) -> Result<Order, CommandError> {
        let publication = identifier(&self.subscription())?;
        let (database, ca_path) = (self.name.clone(), self.ca_path());
        let allowed = extensions::allowed(&self.session.spec().context(), self.name.as_str());
        let extensions = allowed.into_iter().map(str::to_owned).collect();
        Ok(Order {
            task,
            database,
            app_role,
            extensions,
            source,
            ca_path,
            target: None,
            publication,
        })
    }

    /// Returns the command that starts a job in its sandbox.
    fn confined(&self, order: &Order, options: &[String]) -> Command {
        let (directory, version) = (self.directory(), self.session.spec().options.postgres.version);
        let of_job = [
            format!("User={}", self.account()),
            format!("Environment=PATH=/usr/lib/postgresql/{version}/bin:/usr/bin"),
            format!("WorkingDirectory={directory}"),
            format!("ReadWritePaths={directory}"),
            // A dump can run programs.
            format!("PrivateNetwork={}", order.source.is_none()),
        ];
        let properties = of_job.iter().map(String::as_str).chain(SANDBOX);

        Command::new("systemd-run")
            .args(["--quiet", "--expand-environment=no"])
            .args(options)
            .args(properties.map(|property| format!("--property={property}")))
            .args(Agent::Import.command().into_argv())
    }

    /// Runs a read-only task, and returns what it found.
    pub async fn inspect(&self, order: &Order) -> Result<Facts, CommandError> {
        self.create_files(order).await?;

        let options = [
            format!("--unit={}.inspect.service", self.unit()),
            "--wait".to_owned(),
            "--collect".to_owned(),
        ];
        let inspect = self.confined(order, &[&options[..], &self.streams()].concat());
        let inspect = inspect.deadline(INSPECT_MAX);
        let host = self.host().await?;
        // The job watches its disk too, but a dump can run programs that keep it from that.
        let ended = self.disk().watch(host.run(&inspect)).await?.or_exit(Exit::ApplyFailed)?;

        let cannot = |why| CommandError::usage(format!("cannot import into {}: {why}", self.name));
        match self.events().await?.pop() {
            Some(Event::Found(facts)) if ended.success() => Ok(*facts),
            Some(Event::Failed(why)) => Err(cannot(why)),
            _ => Err(self.killed(&format!("{}.inspect", self.unit()))),
        }
    }

    /// Starts a task that changes the database, with a new password for the role that loads it.
    pub async fn start(&self, mut order: Order) -> Result<(), CommandError> {
        let password = Password::new(random_password());
        let admit = Request::admit_loader(self.name.clone(), password.clone());
        ask(self.session, self.node, &admit).await?;

        let (database, role) = (self.name.as_str(), loader(self.name));
        order.target = Some(Source::local(SOCKET_DIRECTORY, database, role.as_str(), &password));

        self.create_files(&order).await?;
        let options = [format!("--unit={}", self.unit()), "--remain-after-exit".to_owned()];
        let start = self.confined(&order, &[&options[..], &self.streams()].concat());
        self.session.run_on(self.node, start).await.map(drop)
    }

    async fn create_files(&self, order: &Order) -> Result<(), CommandError> {
        self.write(self.file("order"), &json!(order).to_string(), 0o600).await?;
        self.write(self.file("log"), "", 0o600).await
    }

    /// Returns the options for the unit's standard streams. systemd opens these files, so that
    /// processes started by a dump cannot.
    fn streams(&self) -> [String; 3] {
        [
            format!("--property=StandardInput=file:{}", self.file("order")),
            format!("--property=StandardOutput=append:{}", self.file("log")),
            "--property=StandardError=journal".to_owned(),
        ]
    }

    async fn events(&self) -> Result<Vec<Event>, CommandError> {
        let read = Command::new("head").args([OUTPUT_MAX, &self.file("log")]);
        let output = self.host().await?.run_ok(&read).await.or_exit(Exit::ApplyFailed)?;
        Event::read_all(&output.stdout).map_err(|error| {
            CommandError::failed(format!("the import of {} has failed: {error}", self.name))
                .hint(format!("`ennead database drop {}` removes what it has made", self.name))
        })
    }

    fn killed(&self, unit: &str) -> CommandError {
        let Self { node, name, .. } = self;
        CommandError::failed(format!(
            "the import of {name} on {node} was killed; it may use 2 GiB of memory"
        ))
        .hint(format!("`ennead ssh {node} -- journalctl --unit {unit}.service` may say why"))
    }

    /// Like [`Self::watch`], but stops the unit if a disk of any instance gets nearly full.
    pub async fn watch_with_disks(&self) -> Result<(), CommandError> {
        let (instances, own) = (Disks::of_database(self.session), self.disk());
        match instances.watch(own.watch(Box::pin(self.watch()))).await.flatten() {
            Ok(ended) => ended,
            Err(error) => {
                self.clear().await?;
                let name = self.name;
                Err(error.hint(format!("`ennead database drop {name}` removes what has arrived")))
            }
        }
    }

    /// Shows the unit's output until it ends, and removes it.
    pub async fn watch(&self) -> Result<(), CommandError> {
        let Self { session, node, name } = *self;
        let (mut shown, mut quiet) = (0, Stopwatch::start());
        loop {
            let state = Command::new("systemctl").args(["show", "--value", "--property=SubState"]);
            let state = session.run_on(node, state.arg(self.unit())).await.map_err(|error| {
                error.hint(
                    "the import continues as long as the node is running; run the same command \
                     again",
                )
            })?;

            let mut events = self.events().await?;
            for event in events.iter().skip(shown) {
                if let Event::Said(line) = event {
                    say_with_time(&format!("{name}: {line}"));
                    quiet = Stopwatch::start();
                }
            }
            shown = events.len();

            match (state.trim(), events.pop()) {
                ("exited", _) => return self.clear().await,
                ("failed" | "dead", last) => {
                    self.clear().await?;
                    let Some(Event::Failed(why)) = last else {
                        return Err(self.killed(&self.unit()));
                    };
                    let message = format!("the import of {name} has failed: {why}");
                    return Err(self.failure(message).await);
                }
                _ => pause_for(PAUSE).await,
            }

            if quiet.elapsed() > QUIET {
                let bytes =
                    ask(session, node, &Request::size(name.clone())).await.unwrap_or_default();
                say_with_time(&format!("{name}: {} so far", size(bytes)));
                quiet = Stopwatch::start();
            }
        }
    }

    /// Returns the name of the subscription here, and of the publication at the source.
    fn subscription(&self) -> String {
        let name =
            format!("ennead_{}_{}", self.session.spec().platform.replace('-', "_"), self.name);
        format!("{name:.63}")
    }

    /// Returns the error for a job that has failed, with its subscription's error if there is one.
    async fn failure(&self, message: String) -> CommandError {
        let print = subscription_error(&self.subscription());
        let logged = self.session.run_on(self.node, print).await.unwrap_or_default();
        let causes =
            logged.lines().map(|line| format!("the subscription fails: {}", Text::lossy(line)));
        causes
            .fold(CommandError::failed(message), CommandError::hint)
            .hint("remove the cause, and run the same command again")
    }
}
