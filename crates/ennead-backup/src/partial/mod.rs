//! Partial restores as units on nodes, which need no connection to the operator.
//!
//! One unit makes the copy and serves it. Another, on the primary's node, pulls a table or a
//! database from it. Each keeps a [`Report`] until a command has shown its end. [`units`] has
//! their work.

pub mod order;
pub mod sandbox;
#[cfg(target_os = "linux")]
pub mod units;

use std::time::Duration;

use ennead_components::component::ComponentError;
use ennead_components::postgres;
use ennead_database::{Identifier, Text};
use ennead_host::{Agent, Command, FileWrite, Host, with_causes};
use ennead_model::{DatabaseName, Digest, NodeName};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use self::order::Order;
use crate::failure;

/// While a database is being restored, the superuser has a session on the primary whose
/// `application_name` is this and the database's name. Every role can see that.
pub const MARK: &str = "ennead restores ";

/// The unit of the sandbox that loads.
const CLIENT_UNIT: &str = "ennead-restore-client.service";
/// A unit that is stopped first deletes what it has written.
const STOP_MAX: Duration = Duration::from_mins(15);

const PROPERTIES: [&str; 8] = [
    "StandardOutput=journal",
    "StandardError=journal",
    "KillMode=mixed",
    "TimeoutStopSec=10min",
    // As for the restore test. The copy gets limits of its own once it is ready.
    "MemoryMax=25%",
    "TasksMax=512",
    "OOMPolicy=continue",
    "RuntimeMaxSec=14d",
];

/// What a node does for a restore. It may do several of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Copy,
    Load,
    /// Disconnects a replica's clients from the replaced database. It has no report.
    Disconnect,
}

impl Order {
    pub fn part(&self) -> Part {
        match self {
            Self::Copy(_) => Part::Copy,
            Self::Load(_) => Part::Load,
            Self::Disconnect(_) => Part::Disconnect,
        }
    }
}

/// What all parts of one attempt have in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// The command line that asks for it, without `ennead` and `--confirm`.
    pub command: Text,
    pub began: Timestamp,
    /// Its run in the audit log.
    pub run: Digest,
    /// How many backups were tried before.
    pub attempt: usize,
    /// The node of [`Part::Copy`].
    pub copy: NodeName,
    /// The node of [`Part::Load`]; `None` if only a copy is made.
    pub primary: Option<NodeName>,
}

/// The progress of a part. That of a backup node can lie.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    pub ticket: Ticket,
    /// What it has begun so far, for the operator.
    pub steps: Vec<Text>,
    /// How many bytes have arrived from the copy.
    pub received: u64,
    /// `None` while it runs.
    pub end: Option<End>,
}

/// How a part has ended.
pub type End = Result<Done, Failure>;

/// The result of a part that has succeeded.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Done {
    /// What the operator should know.
    pub notes: Vec<Text>,
    /// What did not come back.
    pub gaps: Vec<Text>,
    /// The tables that have left a publication of Supabase.
    pub unpublished: Vec<Text>,
    /// The database that was restored as a whole.
    pub database: Option<DatabaseName>,
    /// The new name of the database that it has replaced.
    pub replaced: Option<DatabaseName>,
}

/// Why a part has not succeeded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Failure {
    pub cause: Cause,
    pub message: Text,
    pub hints: Vec<Text>,
}

/// The kind of a [`Failure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The command asks for something impossible.
    Usage,
    NoRoom,
    /// No copy could be made of this backup. Another may do.
    BadBackup,
    /// The node has no further backup to try.
    NoBackup,
    Stopped,
    Other,
}

impl Failure {
    pub fn new(cause: Cause, message: impl std::fmt::Display) -> Self {
        Self { cause, message: Text::lossy(message), hints: Vec::new() }
    }

    /// Returns the failure of a part that was told to stop.
    pub fn stopped() -> Self {
        Self::new(Cause::Stopped, "the restore was stopped")
    }

    #[must_use]
    pub fn hint(mut self, hint: impl std::fmt::Display) -> Self {
        self.hints.push(Text::lossy(hint));
        self
    }
}

impl<E: std::error::Error + 'static> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::new(Cause::Other, with_causes(&error))
    }
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Self::Copy => "ennead-restore-copy",
            Self::Load => "ennead-restore-load",
            Self::Disconnect => "ennead-restore-disconnect",
        }
    }

    fn unit(self) -> String {
        format!("{}.service", self.name())
    }

    /// Returns the path of its order, which has secrets. The unit removes that file at once.
    pub fn order_path(self) -> String {
        format!("/run/{}.order", self.name())
    }

    /// Returns the path of its [`Report`], which outlasts a reboot.
    pub fn report_path(self) -> String {
        format!("/var/lib/ennead/{}.json", self.name())
    }

    /// Returns its report on a node; `None` if there is none. If the unit has died, the report ends
    /// with a failure that says so.
    ///
    /// # Errors
    /// The node does not answer, or its report cannot be read.
    pub async fn look(self, host: &dyn Host) -> Result<Option<Report>, ComponentError> {
        let report = self.read(host).await?;
        let is_active = Command::new("systemctl").args(["is-active", &self.unit()]);
        if report.as_ref().is_none_or(|report| report.end.is_some())
            || ["active", "activating", "deactivating"]
                .contains(&host.run(&is_active).await?.stdout_text().trim())
        {
            return Ok(report);
        }

        // It may have ended since the first read.
        let mut report = self.read(host).await?;
        if let Some(report) = &mut report {
            report.end.get_or_insert_with(|| Err(self.interrupted(host.name())));
        }
        Ok(report)
    }

    fn interrupted(self, node: &str) -> Failure {
        let mut failure =
            Failure::new(Cause::Other, format!("the restore on {node} was interrupted"));
        if self == Self::Load {
            failure = failure.hint(ALL_OR_NOTHING);
        }
        failure
            .hint(format!("`ennead ssh {node} -- journalctl --unit {}` may say why", self.unit()))
    }

    async fn read(self, host: &dyn Host) -> Result<Option<Report>, ComponentError> {
        let path = self.report_path();
        let Some(content) = host.read(path.as_str().into()).await? else { return Ok(None) };
        let report = serde_json::from_slice(&content);
        report.map(Some).map_err(|_| failure(format!("{path} is not a report of this version")))
    }

    /// Asks the unit to stop, and returns at once. Its report then says how it has ended.
    ///
    /// # Errors
    /// The node does not answer.
    pub async fn interrupt(self, host: &dyn Host) -> Result<(), ComponentError> {
        // Fails if it has ended already, which is fine.
        host.run(&Command::new("systemctl").args(["kill", "--kill-whom=main", &self.unit()]))
            .await?;
        Ok(())
    }

    /// Stops the unit, and removes its files.
    ///
    /// # Errors
    /// The node does not answer.
    pub async fn clear(self, host: &dyn Host) -> Result<(), ComponentError> {
        // Fails if it does not run, which is fine.
        host.run(&stop(&self.unit())).await?;
        let remove = Command::new("rm").args(["--force", &self.order_path(), &self.report_path()]);
        host.run_ok(&remove).await?;
        Ok(())
    }
}

/// What holds for a restore whose end nobody knows.
pub const ALL_OR_NOTHING: &str = "a table or database is either restored completely or unchanged: \
    look at it, and run the same command again if necessary";

/// Starts the unit of an order, in place of one that has ended.
///
/// # Errors
/// The node does not answer, cannot start the unit, or runs another restore.
pub async fn start(host: &dyn Host, ticket: &Ticket, order: &Order) -> Result<(), ComponentError> {
    let part = order.part();
    let write = async |path: String, content: serde_json::Value| {
        let (owner, group) = ("root".to_owned(), "root".to_owned());
        let content = content.to_string().into();
        host.write(&FileWrite { path: path.into(), content, owner, group, mode: 0o600 }).await
    };

    // The caller has looked too, but passes over a node that answers late.
    if let Ok(Some(Report { end: None, .. })) = part.look(host).await {
        return Err(failure(format!("another restore is running on {}", host.name())));
    }

    part.clear(host).await?;
    write(part.order_path(), json!(order)).await?;
    if part != Part::Disconnect {
        let report = Report { ticket: ticket.clone(), steps: Vec::new(), received: 0, end: None };
        write(part.report_path(), json!(report)).await?;
    }

    let run = Command::new("systemd-run")
        .args(["--quiet", "--collect", "--unit", &part.unit()])
        .args(PROPERTIES.map(|property| format!("--property={property}")))
        .arg(format!("--property=StandardInput=file:{}", part.order_path()));
    host.run_ok(&run.args(Agent::Restore.command().into_argv())).await?;
    Ok(())
}

/// Returns the command that runs `ennead node restore-client` in the sandbox of `psql`, under the
/// account of a role from `Request::StandIn`, or else the superuser's. It ends with [`Part::Load`].
pub fn client(order: String, role: Option<&Identifier>) -> Command {
    let client = Agent::RestoreClient.command().arg(order);
    let options =
        [format!("--unit={CLIENT_UNIT}"), format!("--property=BindsTo={}", Part::Load.unit())];
    postgres::confined_with(client, account(role), &options)
}

/// Returns the account under which [`client`] runs.
pub fn account(role: Option<&Identifier>) -> &str {
    role.map_or(postgres::USER, Identifier::as_str)
}

/// Returns the command that ends [`client`].
pub fn stop_client() -> Command {
    stop(CLIENT_UNIT)
}

fn stop(unit: &str) -> Command {
    Command::new("systemctl").args(["stop", unit]).deadline(STOP_MAX)
}

/// Describes a restore on this node that runs, or whose end no command has shown yet.
pub(crate) async fn observe(host: &dyn Host) -> Option<String> {
    for part in [Part::Load, Part::Copy] {
        // A report that cannot be read must not hide the state of the backups.
        let Ok(Some(Report { ticket, end, .. })) = part.look(host).await else { continue };
        // The primary's node reports a restore of more than the copy.
        if part == Part::Copy && ticket.primary.is_some() {
            continue;
        }

        let state = match end {
            None => "is running; the same command shows its progress",
            Some(Ok(_)) => "has finished; the same command shows its result",
            Some(Err(_)) => "has failed; the same command shows why",
        };
        return Some(format!("`ennead {}` {state}", ticket.command));
    }
    None
}
