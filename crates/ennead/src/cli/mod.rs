//! The command line. Doc comments are its help texts.

pub(crate) mod apps;
pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod database;
pub(crate) mod drill;
pub(crate) mod first_run;
pub(crate) mod groups;
pub(crate) mod logs;
#[cfg(target_os = "linux")]
pub(crate) mod node;
pub(crate) mod secrets;
pub(crate) mod volume;
pub(crate) mod vpn;

use std::str::FromStr;

use camino::Utf8PathBuf;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Parser, Subcommand};
use ennead_model::NodeName;
use ennead_platform::operation::Survivor;
use ennead_platform::{Build, Global};

use crate::cli::apps::{AppsArgs, DeployArgs, ExecArgs, RollbackArgs, ScaleArgs, SupabaseCommand};
use crate::cli::audit::AuditCommand;
use crate::cli::backup::{BackupArgs, RestoreArgs};
use crate::cli::drill::DrillCommand;
use crate::cli::logs::LogsArgs;
use crate::cli::secrets::{CertsCommand, SecretsCommand};
use crate::cli::volume::VolumeCommand;
use crate::cli::vpn::VpnCommand;
use crate::exit_code::Exit;

/// The version, with a digest of the code. Every build of this code contains this text.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (source ", env!("ENNEAD_SOURCE"), ")");

/// Build, run and test a business platform on Hetzner Cloud
///
/// Try everything in the lab first: it runs a Hetzner Cloud on this machine.
#[derive(Debug, Parser)]
#[command(name = "ennead", version = VERSION, after_help = Exit::help(), disable_help_subcommand = true)]
pub(crate) struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    /// What to do.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Builds the root command. Its help groups the commands by task, and is the only one that lists
/// the global options.
pub(crate) fn command_line(mut root: clap::Command) -> clap::Command {
    root.build();
    let global: Vec<clap::Id> = root.get_arguments().map(|it| it.get_id().clone()).collect();
    root.get_subcommands_mut().for_each(|command| hide_options(command, &global));
    let template = groups::help_template(&root);
    root.help_template(template)
}

fn hide_options(command: &mut clap::Command, global: &[clap::Id]) {
    let is_global = |arg: &clap::Arg| arg.is_global_set() && global.contains(arg.get_id());
    let hidden = |arg: clap::Arg| if is_global(&arg) { arg.hide(true) } else { arg };
    *command = std::mem::take(command)
        .mut_args(hidden)
        .after_help("`ennead --help` lists the options that every command has.");
    command.get_subcommands_mut().for_each(|command| hide_options(command, global));
}

/// Options of every command.
#[derive(Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Spec file that describes the platform
    #[arg(long, short, global = true, env = "ENNEAD_SPEC", default_value = "ennead.toml")]
    pub(crate) spec: Utf8PathBuf,
    /// Hetzner Cloud API endpoint; overrides the spec
    #[arg(long, global = true, env = "HCLOUD_ENDPOINT")]
    pub(crate) endpoint: Option<String>,
    /// Lab to use if the spec has `endpoint = "lab"`
    #[arg(long, global = true, env = "ENNEAD_LAB", default_value = "default")]
    pub(crate) lab: String,
    /// Directory for the labs' state
    #[arg(long, global = true, env = "ENNEAD_LAB_STATE", hide_env_values = true)]
    pub(crate) lab_state: Option<Utf8PathBuf>,
    /// Print more to standard error; repeat for even more
    #[arg(long, short, global = true, action = clap::ArgAction::Count)]
    pub(crate) verbose: u8,
}

impl From<GlobalArgs> for Global {
    fn from(GlobalArgs { spec, endpoint, lab, lab_state, verbose }: GlobalArgs) -> Self {
        let build = Build { version: VERSION, source: env!("ENNEAD_SOURCE") };
        Self { spec, endpoint, lab, lab_state, verbose, build }
    }
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Write a commented example spec
    Init(InitArgs),
    /// Try a cloud project: build a platform, test it, delete it, and write a report
    ///
    /// Give the cloud with --endpoint, and the project's token in `HCLOUD_TOKEN`. Without
    /// --endpoint, it runs in the lab.
    FirstRun(first_run::FirstRunArgs),
    /// Find mistakes in the spec
    Check(CheckArgs),
    /// Show what `up` would do now
    Plan(PlanArgs),
    /// Create or update the platform to match the spec
    Up(UpArgs),
    /// Show the health of every node and component
    Status(StatusArgs),
    /// Show firing alerts and what to do about them
    Alerts(AlertsArgs),
    /// Write a page for a manager or an auditor: availability, drills, changes, access
    Report(ReportArgs),
    /// Print what a bug report needs, without secrets
    Diagnose,
    /// Show the platform on a web page, and cut power to a server there
    Console,
    /// Build applications and run them on the platform
    Deploy(DeployArgs),
    /// List applications: version, replicas and where they run
    Apps(AppsArgs),
    /// Search the logs of all nodes and applications
    Logs(LogsArgs),
    /// Open a shell in an application's container, or run a command there
    Exec(ExecArgs),
    /// Run a command in a new container of an application, or a scheduled application now
    Run(apps::RunArgs),
    /// Roll an application back to its previous version
    Rollback(RollbackArgs),
    /// Change how many replicas of an application run
    Scale(ScaleArgs),
    /// Print the applications of a Compose file or a Procfile, as tables for the spec
    ImportCompose(apps::ImportArgs),
    /// Manage keys with which CI deploys, without the vault
    #[command(subcommand)]
    DeployKeys(apps::DeployKeysCommand),
    /// Open a shell on a node, or run a command there
    Ssh(SshArgs),
    /// Open a Valkey console, or run a Valkey command
    RedisCli(RedisCliArgs),
    /// Run kubectl as the administrator
    Kubectl(KubectlArgs),
    /// Print a kubeconfig for other tools; they reach the cluster through the VPN
    Kubeconfig,
    /// Open psql on the primary, as the owner of a database
    Psql(PsqlArgs),
    /// Manage databases for applications
    #[command(subcommand)]
    Database(database::DatabaseCommand),
    /// Use Supabase
    #[command(subcommand)]
    Supabase(SupabaseCommand),
    /// Repair etcd after most of its members are lost
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Manage secrets and who can read them
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// Manage certificates
    #[command(subcommand)]
    Certs(CertsCommand),
    /// Test the network between the nodes
    #[command(subcommand)]
    Net(NetCommand),
    /// Rehearse failures and measure what clients notice
    #[command(subcommand)]
    Drill(DrillCommand),
    /// Back up the database, or list and verify backups
    Backup(BackupArgs),
    /// Restore all databases, one database or one table to an earlier time
    Restore(RestoreArgs),
    /// List, move, back up and restore the volumes of applications
    #[command(subcommand)]
    Volume(VolumeCommand),
    /// Install Debian's updates, one node at a time, and reboot where needed
    Update(UpdateArgs),
    /// Take a node out of use, or put it back
    Maintenance(MaintenanceArgs),
    /// Give a node a fresh server: it hands over, and its server is rebuilt
    Replace(ReplaceArgs),
    /// Delete the platform and all its data
    Down(DownArgs),
    /// Manage VPN access to the private networks
    #[command(subcommand)]
    Vpn(VpnCommand),
    /// Show and verify the audit log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Run a Hetzner Cloud on this machine
    #[cfg(target_os = "linux")]
    #[command(subcommand)]
    Lab(ennead_lab::commands::LabCommand),
    /// Run a Hetzner Cloud on this machine (Linux only)
    #[cfg(not(target_os = "linux"))]
    Lab {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        ignored: Vec<String>,
    },
    /// Print a shell completion script
    Completions(CompletionsArgs),
    /// Write the manual pages
    #[command(hide = true)]
    Manual {
        /// Where to write them
        dir: Utf8PathBuf,
    },
    /// Fill a directory with the artifacts of a release
    #[command(hide = true)]
    Artifacts { directory: Utf8PathBuf },
    /// Commands that ennead runs on nodes over SSH
    #[cfg(target_os = "linux")]
    #[command(subcommand, hide = true)]
    Node(node::NodeCommand),
}

/// Arguments of `init`.
#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// Example to start from. Without it, writes `default` and compares all presets
    #[arg(long, value_parser = preset_parser())]
    pub(crate) preset: Option<String>,
    /// Overwrite an existing file
    #[arg(long)]
    pub(crate) force: bool,
    /// Write only the JSON Schema for editors, beside the spec
    #[arg(long, conflicts_with_all = ["preset", "force"])]
    pub(crate) schema: bool,
}

fn preset_parser() -> PossibleValuesParser {
    let value = |preset: &ennead_spec::Preset| PossibleValue::new(preset.name).help(preset.summary);
    PossibleValuesParser::new(ennead_spec::PRESETS.iter().map(value).collect::<Vec<_>>())
}

/// Arguments of `check`.
#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Show which failures each service survives
    #[arg(long, conflicts_with = "cost")]
    pub(crate) survive: bool,
    /// Show the monthly cost
    #[arg(long)]
    pub(crate) cost: bool,
    /// Also ask the cloud what would stop `up`, without buying anything. With --cost, ask only for
    /// its current prices
    #[arg(long, conflicts_with = "survive")]
    pub(crate) live: bool,
}

/// Arguments of `plan`.
#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Allow deleting this server, floating IP or volume; repeatable
    #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
    pub(crate) allow_destroy: Vec<NodeName>,
}

/// Arguments of `up`.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct UpArgs {
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// After all servers were lost: restore the newest backup into the new, empty database
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) restore: bool,
    /// Print a summary as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Allow deleting this server, floating IP or volume; repeatable
    #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
    pub(crate) allow_destroy: Vec<NodeName>,
    /// Do not ask before buying anything, or before switching servers off to change their types
    #[arg(long)]
    pub(crate) yes: bool,
    /// Allow secrets or a spec that are older than those on the platform
    #[arg(long)]
    pub(crate) allow_older: bool,
    /// Do not test whether the applications' keys open the bucket with the backups
    #[arg(long)]
    pub(crate) allow_open_backups: bool,
    /// Wait for another running `up` or `down` instead of failing
    #[arg(long)]
    pub(crate) wait: bool,
    /// Whether `replace` has deleted a server, after the operator agreed to a new one.
    #[arg(skip)]
    pub(crate) is_replacement: bool,
}

/// Arguments of `status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Refresh every two seconds
    #[arg(long, short)]
    pub(crate) watch: bool,
}

/// Arguments of `alerts`.
#[derive(Debug, Args)]
pub(crate) struct AlertsArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `report`.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// How many days it covers
    #[arg(long, value_name = "DAYS", default_value = "90d", value_parser = days)]
    pub(crate) since: u16,
    /// The HTML file to write
    #[arg(long, value_name = "FILE", default_value = "report.html")]
    pub(crate) out: Utf8PathBuf,
}

fn days(text: &str) -> Result<u16, &'static str> {
    let days = text.trim_end_matches('d').parse().ok().filter(|days| *days > 0);
    days.ok_or("expected a number of days, for example 90d")
}

/// Arguments of `ssh`.
#[derive(Debug, Args)]
pub(crate) struct SshArgs {
    /// Node to connect to
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// Command to run instead of a shell
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

/// Arguments of `redis-cli`.
#[derive(Debug, Args)]
pub(crate) struct RedisCliArgs {
    /// The cache to open, if there are several
    #[arg(long, value_name = "NAME")]
    pub(crate) cache: Option<String>,
    /// Arguments for valkey-cli, for example `GET key` or `--stat`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGS")]
    pub(crate) arguments: Vec<String>,
}

/// Arguments of `kubectl`.
#[derive(Debug, Args)]
pub(crate) struct KubectlArgs {
    /// Arguments for kubectl, for example `get pods` or `apply -f app.yaml`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGS")]
    pub(crate) arguments: Vec<String>,
}

/// Arguments of `psql`.
#[derive(Debug, Args)]
pub(crate) struct PsqlArgs {
    /// Connect to the copy from `ennead restore --into-copy`
    #[arg(long)]
    pub(crate) copy: bool,
    /// Database to connect to
    #[arg(long, short, value_name = "NAME", default_value = "postgres")]
    pub(crate) database: String,
    /// Log in as the superuser, which also runs the functions and triggers of applications with all
    /// rights
    #[arg(long)]
    pub(crate) superuser: bool,
    /// Arguments for psql
    #[arg(last = true)]
    pub(crate) arguments: Vec<String>,
}

/// Arguments of commands that continue with one node's data.
#[derive(Debug, Args)]
pub(crate) struct SurvivorArgs {
    /// The node whose data is kept
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

impl SurvivorArgs {
    pub(crate) fn survivor(&self) -> Survivor<'_> {
        Survivor { node: &self.node, yes: self.yes, dry_run: self.dry_run }
    }
}

/// Arguments of `replace`.
#[derive(Debug, Args)]
pub(crate) struct ReplaceArgs {
    /// The node
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

/// Arguments of `update`.
#[derive(Debug, Args)]
pub(crate) struct UpdateArgs {
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Arguments of `maintenance`.
#[derive(Debug, Args)]
pub(crate) struct MaintenanceArgs {
    /// The node
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// Put it back into use
    #[arg(long)]
    pub(crate) end: bool,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// What to do with etcd.
#[derive(Debug, Subcommand)]
pub(crate) enum EtcdCommand {
    /// Rebuild etcd from one member's data after a majority is permanently lost
    Recover(SurvivorArgs),
}

/// What to test of the network.
#[derive(Debug, Subcommand)]
pub(crate) enum NetCommand {
    /// Check from every node which ports of the others are open
    Check {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

/// Arguments of `down`.
#[derive(Debug, Args)]
pub(crate) struct DownArgs {
    /// Confirm with the platform's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) yes: Option<String>,
    /// Wait for another running `up` or `down` instead of failing
    #[arg(long)]
    pub(crate) wait: bool,
}

/// Arguments of `completions`.
#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// Shell to complete for
    #[arg(value_enum)]
    pub(crate) shell: clap_complete::Shell,
}
