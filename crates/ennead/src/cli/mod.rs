//! The command line. Doc comments are its help texts.
//!
//! What operators type daily is one word. Everything else is a singular noun and a verb.

#[cfg(target_os = "linux")]
pub(crate) mod agent;
pub(crate) mod alerts;
pub(crate) mod apps;
pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod database;
pub(crate) mod drill;
pub(crate) mod groups;
pub(crate) mod guesses;
pub(crate) mod logs;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod mentions;
pub(crate) mod new_project;
pub(crate) mod nodes;
pub(crate) mod people;
pub(crate) mod period;
pub(crate) mod secrets;
pub(crate) mod site;
mod versions;
pub(crate) mod volume;
pub(crate) mod vpn;

use std::str::FromStr;

use camino::Utf8PathBuf;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Parser, Subcommand};
use ennead_model::NodeName;
use ennead_platform::operation::Survivor;
use ennead_platform::{Build, Global};

use crate::cli::alerts::AlertsArgs;
use crate::cli::apps::{AppCommand, DeployArgs, SupabaseCommand};
use crate::cli::audit::AuditCommand;
use crate::cli::backup::{BackupCommand, RestoreArgs};
use crate::cli::drill::DrillArgs;
use crate::cli::logs::LogsArgs;
use crate::cli::nodes::NodeCommand;
use crate::cli::people::PeopleCommand;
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

/// Splits the arguments after the program's name: the global options at their start, and the rest.
fn split_at_command(words: &[String]) -> (&[String], &[String]) {
    const WITH_VALUE: [&str; 5] = ["--spec", "-s", "--endpoint", "--lab", "--lab-state"];

    let mut start = 0;
    while let Some(option) = words.get(start).filter(|word| word.starts_with('-')) {
        start += if WITH_VALUE.contains(&option.as_str()) { 2 } else { 1 };
    }
    words.split_at(start.min(words.len()))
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

impl GlobalArgs {
    /// Returns what a command is told.
    pub(crate) fn for_command(self, command: &Command) -> Global {
        let Self { spec, endpoint, lab, lab_state, verbose } = self;
        let build = Build { version: VERSION, source: env!("ENNEAD_SOURCE") };
        let version_rule = command.version_rule();
        let needs_alert_rules =
            matches!(command, Command::Up(_) | Command::Deploy(_) | Command::Site(_));
        Global { spec, endpoint, lab, lab_state, verbose, build, version_rule, needs_alert_rules }
    }
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Write a commented example spec
    Init(InitArgs),
    /// Find mistakes in the spec
    Check(CheckArgs),
    /// Show what `up` would do now
    Plan(PlanArgs),
    /// Create or update the platform to match the spec
    Up(UpArgs),
    /// Show the health of every node and component
    Status(StatusArgs),
    /// Show firing alerts and what to do about them, or silence one
    Alerts(AlertsArgs),
    /// Print what a bug report needs, without secrets
    Diagnose,
    /// Open the web dashboard
    Console(ConsoleArgs),
    /// Build applications and run them on the platform
    Deploy(DeployArgs),
    /// List, roll back, restart and scale applications, or run commands in them
    #[command(subcommand)]
    App(AppCommand),
    /// Search the logs of all nodes and applications
    Logs(LogsArgs),
    /// Show what happened: changes, alerts, failovers, restarts and outages
    Events(EventsArgs),
    /// Open a shell on a node, or run a command there
    Ssh(SshArgs),
    /// Open a Valkey console, or run a Valkey command
    RedisCli(RedisCliArgs),
    /// Run kubectl as the administrator
    Kubectl(KubectlArgs),
    /// Open psql on the primary, as the owner of a database
    Psql(PsqlArgs),
    /// Manage databases for applications
    #[command(subcommand)]
    Database(database::DatabaseCommand),
    /// Show Supabase's keys, test it, or import a project
    #[command(subcommand)]
    Supabase(SupabaseCommand),
    /// List who has access, add an operator, or remove somebody who leaves
    #[command(subcommand)]
    People(PeopleCommand),
    /// Manage secrets
    #[command(subcommand)]
    Secret(SecretsCommand),
    /// Manage certificates
    #[command(subcommand)]
    Cert(CertsCommand),
    /// Rehearse failures and measure what clients notice
    Drill(DrillArgs),
    /// Create, list and test backups of databases and volumes
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Restore all databases, one database, one table or a volume from a backup
    Restore(RestoreArgs),
    /// List and move the volumes of applications
    #[command(subcommand)]
    Volume(VolumeCommand),
    /// Update, drain, reinstall and repair nodes
    #[command(subcommand)]
    Node(NodeCommand),
    /// Let one site serve alone after another is lost, or bring that one back
    #[command(subcommand)]
    Site(site::SiteCommand),
    /// Delete the platform and all its data
    Down(DownArgs),
    /// Manage VPN access to the private networks
    #[command(subcommand)]
    Vpn(VpnCommand),
    /// Show and verify the audit log, or write a report for auditors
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

impl InitArgs {
    /// A former preset, whose promise `default` now keeps.
    pub(crate) const ANY_TWO: &str = "any-two";
}

fn preset_parser() -> PossibleValuesParser {
    let value = |preset: &ennead_spec::Preset| PossibleValue::new(preset.name).help(preset.summary);
    let former = PossibleValue::new(InitArgs::ANY_TWO).hide(true);
    PossibleValuesParser::new(ennead_spec::PRESETS.iter().map(value).chain([former]))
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
    /// Also ask Hetzner what would stop `up`, without buying anything. With --cost, ask only for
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
    /// Confirm deleting this server, floating IP, disk or volume, or a node's data; repeatable
    #[arg(long = "confirm", value_name = "NAME", value_parser = NodeName::from_str)]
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
    /// Confirm deleting this server, floating IP, disk or volume, or a node's data; repeatable
    #[arg(long = "confirm", value_name = "NAME", value_parser = NodeName::from_str)]
    pub(crate) allow_destroy: Vec<NodeName>,
    /// Do not ask before buying anything, or before switching servers off to change their types
    #[arg(long)]
    pub(crate) yes: bool,
    /// Allow secrets or a spec that are older than those on the platform
    #[arg(long)]
    pub(crate) allow_older: bool,
    /// Do not test whether the applications' keys can access the backup bucket
    #[arg(long)]
    pub(crate) allow_open_backups: bool,
    /// Wait for another running `up` or `down` instead of failing
    #[arg(long)]
    pub(crate) wait: bool,
    /// Whether `node replace` has deleted a server, after the operator agreed to a new one.
    #[arg(skip)]
    pub(crate) is_replacement: bool,
    /// Whether the command that runs `up` has found the spec and the secrets to be the newest.
    #[arg(skip)]
    pub(crate) is_newest: bool,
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

/// Arguments of `events`.
#[derive(Debug, Args)]
#[command(after_help = "Without --since, it shows 24 hours.")]
pub(crate) struct EventsArgs {
    #[command(flatten)]
    pub(crate) period: period::Period,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `console`.
#[derive(Debug, Args)]
pub(crate) struct ConsoleArgs {
    /// Only write the dashboards into this directory, for a Grafana of your own
    #[arg(long, value_name = "DIR")]
    pub(crate) export_dashboards: Option<Utf8PathBuf>,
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
    /// Confirm with the node's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
}

impl SurvivorArgs {
    pub(crate) fn survivor(&self) -> Survivor<'_> {
        Survivor { node: &self.node, confirm: self.confirm.as_deref(), dry_run: self.dry_run }
    }
}

/// Arguments of `down`.
#[derive(Debug, Args)]
pub(crate) struct DownArgs {
    /// Confirm with the platform's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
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
