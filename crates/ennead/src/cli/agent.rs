//! The agent: the commands that run on nodes and in pods.
//!
//! They begin with `node`, like the operator's commands for nodes, but have a parser of their own.
//! So they appear in no help, completion or suggestion. Units on running platforms call them: do
//! not rename them.

use camino::Utf8PathBuf;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Parser, Subcommand};
use ennead_components::volume_backup::Task;
use ennead_model::{AppName, VolumeName};

use super::{GlobalArgs, split_at_command};

/// The agent's command line.
#[derive(Debug, Parser)]
#[command(name = "ennead", disable_help_subcommand = true)]
pub(crate) struct AgentCli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) noun: AgentNoun,
}

/// The first word of every command of the agent.
#[derive(Debug, Subcommand)]
pub(crate) enum AgentNoun {
    /// Commands that ennead runs on nodes
    #[command(subcommand)]
    Node(AgentCommand),
}

/// Returns whether the arguments after the program's name call the agent.
pub(crate) fn is_called(words: &[String]) -> bool {
    let (_, command) = split_at_command(words);
    matches!(command, [noun, verb, ..] if noun == "node" && AgentCommand::has_subcommand(verb))
}

/// What runs on a node.
#[derive(Debug, Subcommand)]
pub(crate) enum AgentCommand {
    /// Apply the order on standard input
    Apply,
    /// Confirm an applied order over a new connection
    Confirm,
    /// Print this node's state
    Observe,
    /// Write the health and status of all components, as metrics for Prometheus
    #[command(hide = true)]
    Metrics {
        /// The certificates whose ends to add
        certificates: Vec<camino::Utf8PathBuf>,
        /// Print the metrics of this component instead
        #[arg(long, value_name = "COMPONENT")]
        of: Option<String>,
    },
    /// Test the condition on standard input
    Test,
    /// Run an action of a component
    Act {
        /// Component name
        component: String,
        /// Action name
        verb: String,
        /// Arguments as JSON
        #[arg(default_value = "null", value_parser = |text: &str| serde_json::from_str::<serde_json::Value>(text))]
        arguments: serde_json::Value,
    },
    /// Read or extend this node's copy of the audit log
    #[command(subcommand)]
    Audit(NodeAuditCommand),
    /// Unlock, mount and move the directories that are encrypted or on a volume
    #[command(subcommand)]
    Disks(NodeDisksCommand),
    /// Mount, back up and restore the volumes of applications
    #[command(subcommand)]
    Volumes(NodeVolumesCommand),
    /// Print the line of authorized_keys for a deploy key
    AuthorizeKey {
        /// The account that it wants to log in to
        user: String,
        /// The public key, in base64
        key: String,
    },
    /// Execute the request of a deploy key
    ServeKey {
        /// The key's ID
        id: String,
    },
    /// Try the ports on standard input and print the results
    Reach,
    /// Compare the versions on standard input with the platform
    Survey,
    /// Deploy or roll back, as standard input orders
    RollOut,
    /// Manage the database of a migration, as requested on standard input
    Migration,
    /// Apply the migration of a Supabase project on standard input, in the sandbox of its owner
    MigrateProject {
        /// The options with which psql connects
        #[arg(last = true)]
        login: Vec<String>,
    },
    /// Print how much the processes that standard input describes have worked
    Processes,
    /// Cancel an application's migration if queries queue up behind it
    WatchMigration {
        /// Application
        app: AppName,
        /// How long a query may wait, in seconds
        lock_timeout_s: u32,
    },
    /// Execute the request on standard input as PostgreSQL's superuser
    Database {
        /// The directory with the instance's socket
        socket_directory: String,
    },
    /// Connect standard input and output to a Unix socket
    Relay {
        /// The socket's path
        socket: String,
    },
    /// Renew a PgBouncer's pools whenever the settings of databases or roles change
    Pools {
        /// Connection string of PostgreSQL
        database: String,
        /// Connection string of PgBouncer's console
        console: String,
        /// Certificate for PostgreSQL
        #[arg(long, value_name = "FILE", requires = "key")]
        certificate: Option<Utf8PathBuf>,
        /// Key of the certificate
        #[arg(long, value_name = "FILE", requires = "certificate")]
        key: Option<Utf8PathBuf>,
    },
    /// Run the database import that standard input describes
    Import,
    /// Do this node's part of the partial restore that standard input describes
    Restore,
    /// Load a table or a database from the copy, in the sandbox of a restore
    RestoreClient {
        /// What to load, as JSON
        order: String,
    },
    /// Run a userspace WireGuard interface in the foreground
    Tunnel {
        /// Interface, for example wg0
        interface: String,
    },
    /// Run Supabase's Realtime, in a pod
    Realtime,
    /// Send the webhooks of Supabase's database, in a pod
    Webhooks,
    /// Record when applications and the database answer
    Availability,
    /// Resolve the incidents of alerts that have ended
    Incidents,
    /// Restart services that have stopped answering
    Liveness,
    /// Keep the scripts of frontends for pages of other versions
    Scripts,
    /// Keep traffic away from workers that are dead or have a bad network
    Bypass {
        /// Configuration file
        config: String,
    },
    /// Write the lines of containers on standard input to the journal
    Containers,
    /// Send the journal to Elasticsearch or OpenSearch
    Elasticsearch,
    /// Run the test client of a drill
    Probe,
    /// Maintain the floating IP, DNS record and certificate of the entry (ingress)
    Entry {
        /// Configuration file
        #[arg(long, value_name = "FILE", default_value = "/etc/ennead/entry.toml")]
        config: Utf8PathBuf,
        /// Print whether the daemon on this node works
        #[arg(long, conflicts_with = "config")]
        status: bool,
        /// Replace the ACME account, so that all public certificates are ordered again
        #[arg(long, conflicts_with = "status")]
        replace_account: bool,
    },
    /// Exchange heartbeats with the guards, on a node that has none
    Heartbeats {
        /// Configuration file
        config: String,
    },
    /// Run the guard, which fences a dead primary
    Guard {
        /// Configuration file
        #[arg(long, value_name = "FILE", default_value = "/etc/ennead/guard.toml")]
        config: Utf8PathBuf,
        /// Print the state of this node's guard
        #[arg(long, conflicts_with = "config")]
        status: bool,
        /// Reset the guards' count of fenced nodes; they fence at most two in ten minutes
        #[arg(long, conflicts_with = "status")]
        forget_acts: bool,
        /// Keep all guards from fencing for this long; 0 ends that
        #[arg(long, value_name = "SECONDS", conflicts_with_all = ["status", "forget_acts"])]
        hold: Option<u32>,
    },
}

impl AgentCommand {
    /// Returns whether it runs unattended, and so logs what it does.
    pub(crate) fn is_daemon(&self) -> bool {
        matches!(
            self,
            Self::Guard { .. }
                | Self::Heartbeats { .. }
                | Self::Entry { .. }
                | Self::Availability
                | Self::Liveness
                | Self::Scripts
                | Self::Bypass { .. }
                | Self::Metrics { .. }
                | Self::Pools { .. }
                | Self::Containers
                | Self::Elasticsearch
                | Self::Restore
                | Self::Realtime
                | Self::Webhooks
                | Self::Volumes(
                    NodeVolumesCommand::Run
                        | NodeVolumesCommand::Flush
                        | NodeVolumesCommand::BackUp { .. }
                )
        )
    }

    /// Returns whether it handles many small events, which would cost more to pass between threads.
    pub(crate) fn needs_one_thread(&self) -> bool {
        matches!(
            self,
            Self::Guard { .. }
                | Self::Heartbeats { .. }
                | Self::Entry { .. }
                | Self::Availability
                | Self::Liveness
                | Self::Scripts
                | Self::Bypass { .. }
                | Self::Metrics { .. }
                | Self::Pools { .. }
                | Self::Containers
                | Self::Elasticsearch
                | Self::Processes
                | Self::Observe
                | Self::Volumes(NodeVolumesCommand::Flush)
        )
    }
}

/// What a node does with the volumes of applications.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum NodeVolumesCommand {
    /// Keep the attached volumes mounted and backed up
    Run,
    /// Flush the mounted volumes twice a second
    Flush,
    /// Print the attached volumes as JSON
    Status,
    /// Fail while the mounts differ from the spec
    Check,
    /// Make the volume in the request on standard input usable
    Prepare,
    /// Wait until volumes are mounted
    Mount { volumes: Vec<VolumeName> },
    /// Stop the applications of volumes, and unmount them
    Release { volumes: Vec<VolumeName> },
    /// Back up a volume
    BackUp { volume: VolumeName },
    /// Resume writes to a volume after a backup
    Thaw { volume: VolumeName },
    /// Print the backups of a volume as JSON
    Backups { volume: VolumeName },
    /// Execute the restore on standard input
    Restore,
    /// Maintain the repositories on this node
    Repository {
        #[arg(value_parser = task())]
        task: Task,
    },
}

fn task() -> impl TypedValueParser<Value = Task> {
    let find =
        |name: String| Task::ALL.into_iter().find(|task| task.name() == name).ok_or("no task");
    PossibleValuesParser::new(Task::ALL.map(Task::name)).try_map(find)
}

/// What a node does with its copy of the audit log.
#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum NodeAuditCommand {
    /// Print the records requested on standard input
    Read,
    /// Append the records on standard input
    Append,
}

/// What a node does with its disks.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum NodeDisksCommand {
    /// Print a volume's device, if that has the volume's serial number
    Device {
        /// The volume's ID in the cloud
        id: String,
    },
    /// Mount and grow the volume, and create or unlock the encrypted directories with the recovery
    /// key on standard input
    Prepare,
    /// Wait until all directories are unlocked and mounted
    Open,
    /// Move directories to the volume or into the encrypted directory, and restart the services
    /// that use them
    Move {
        /// Absolute paths
        dirs: Vec<Utf8PathBuf>,
    },
    /// Succeed if these directories need not move
    AreMoved {
        /// Absolute paths
        dirs: Vec<Utf8PathBuf>,
    },
    /// Mount an empty directory for a restore test or a copy, encrypted with a new key
    OpenScratch { dir: Utf8PathBuf },
    /// Remove that directory and its key
    CloseScratch { dir: Utf8PathBuf },
    /// Print the state of the disks
    Observe,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_that_ennead_calls_exists() {
        let root = AgentCli::command();
        for agent in ennead_host::Agent::ALL {
            let mut command = root.find_subcommand("node").unwrap();
            for word in agent.words().split(' ') {
                if let Some(option) = word.strip_prefix("--") {
                    assert!(
                        command.get_arguments().any(|it| it.get_long() == Some(option)),
                        "{agent}"
                    );
                } else {
                    command = command.find_subcommand(word).unwrap_or_else(|| panic!("{agent}"));
                }
            }
        }
    }

    #[test]
    fn no_verb_of_the_operator_calls_the_agent() {
        AgentCli::command().debug_assert();
        for verb in Cli::command().find_subcommand("node").unwrap().get_subcommands() {
            assert!(!AgentCommand::has_subcommand(verb.get_name()), "{verb}");
        }
    }
}
