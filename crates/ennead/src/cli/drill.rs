//! The command line of `drill`. Doc comments are its help texts.

use std::str::FromStr;
use std::time::Duration;

use camino::Utf8PathBuf;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use ennead_drill::drills::database::Asked;
use ennead_drill::drills::gray::Gray;
use ennead_drill::evidence::DIRECTORY;
use ennead_drill::{Drill, Fault, Process, Target};
use ennead_model::{AppName, NodeName, SiteName};

use super::new_project::NewProjectArgs;

/// Arguments of `drill`.
#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    /// Do not ask
    #[arg(long, global = true)]
    pub(crate) yes: bool,
    #[command(subcommand)]
    pub(crate) command: DrillCommand,
}

/// What to rehearse.
#[derive(Debug, Subcommand)]
pub(crate) enum DrillCommand {
    /// List all drills and what each proves
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Try every promise of the spec, test a restore, and write one report
    ///
    /// It causes the worst failures of each kind, one after the other, and judges them by the times
    /// of `ennead check --survive`. It also installs updates and reboots every node. It first lists
    /// the cases, and asks. The exit code is 6 if a case has failed, and 3 if one is not proven.
    All(AllArgs),
    /// Cut power to one server or several, by default the primary's
    PowerLoss(PowerLossArgs),
    /// Cut power to a whole site, by default the primary's
    SiteLoss(SiteLossArgs),
    /// Kill PostgreSQL or Patroni on the primary's node
    ProcessKill(ProcessKillArgs),
    /// Freeze the primary's server until a replica takes over; lab only
    Freeze(RunOptions),
    /// Simulate a dead host under the primary, so that no power-off is confirmed; lab only
    DeadHost(RunOptions),
    /// Move the primary to a replica, as for maintenance
    Switchover(RunOptions),
    /// Cut the network between sites
    Partition(PartitionArgs),
    /// Cut power to the cache's primary
    CacheNodeLoss {
        /// Node to switch off; default: the primary
        #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
        target: Option<NodeName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cut power to the load balancer that holds the address of the entry (ingress)
    LbLoss {
        /// Site whose address is taken over; default: the first with two load balancers
        #[arg(long, value_parser = SiteName::from_str)]
        site: Option<SiteName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cut power to all load balancers of a site
    SiteEntryLoss {
        /// Site to cut off from users; default: the first that the platform can lose
        #[arg(long, value_parser = SiteName::from_str)]
        site: Option<SiteName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cut power to all sites but one, promote that one, and bring the others back
    ///
    /// Like a real loss of those sites, it loses their last commits, also those of applications.
    SitePromotion {
        /// Site that goes on; default: the first outside the home site
        #[arg(long, value_parser = SiteName::from_str)]
        site: Option<SiteName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cut power to a worker that runs an application
    AppNodeLoss {
        /// Application that receives the requests; default: the first with a route
        #[arg(long, value_parser = AppName::from_str)]
        app: Option<AppName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cut power to a Kubernetes control plane node
    ControlNodeLoss {
        /// Node to switch off; default: the leader of Kubernetes' etcd
        #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
        target: Option<NodeName>,
        #[command(flatten)]
        limit: LimitOption,
        #[command(flatten)]
        output: Output,
    },
    /// Cause partial failures, such as packet loss or a stalled disk; lab only
    GrayFailure(GrayArgs),
    /// Deploy, roll back and drain every worker while users send requests
    DeployUnderLoad {
        /// Application that receives the requests; default: the first with a route
        #[arg(long, value_parser = AppName::from_str)]
        app: Option<AppName>,
        #[command(flatten)]
        output: Output,
    },
    /// Update and reboot every node while users send requests
    UpdateUnderLoad {
        /// Application that receives the requests; default: the first with a route
        #[arg(long, value_parser = AppName::from_str)]
        app: Option<AppName>,
        #[command(flatten)]
        output: Output,
    },
    /// Send requests at a fixed rate, and show each component's CPU time per request
    Load(LoadArgs),
    /// Run random faults and operations, some of them overlapping
    Soak(SoakArgs),
    /// Test a Hetzner project: buy a temporary platform, test it, delete it, and write a report
    ///
    /// It needs no spec, and touches no existing platform. Give Hetzner's API with --endpoint, and
    /// the project's token in `HCLOUD_TOKEN`. Without --endpoint, it runs in the lab.
    NewProject(NewProjectArgs),
}

/// Arguments of `drill all`.
#[derive(Debug, Args)]
pub(crate) struct AllArgs {
    /// Only list the cases
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Run only the cases whose names begin like this
    #[arg(long, value_name = "CASE", value_delimiter = ',')]
    pub(crate) only: Vec<String>,
    /// Application that visitors ask for; default: the first with a route and a database
    #[arg(long, value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    /// Allow pauses of this length where the computed time is shorter; the report says so
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..=3600))]
    pub(crate) rto_limit: Option<u32>,
    /// Directory for the reports
    #[arg(long, default_value = DIRECTORY)]
    pub(crate) evidence: Utf8PathBuf,
    /// Print the report as JSON
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) json: bool,
}

/// The limit of a drill that sends requests.
#[derive(Debug, Args)]
pub(crate) struct LimitOption {
    /// Longest acceptable interruption, in seconds; default: the one in `drill list`
    #[arg(long, value_name = "SECONDS")]
    rto_limit: Option<u32>,
}

#[derive(Debug, Args)]
pub(crate) struct Output {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

impl LimitOption {
    /// Returns the drill with the limit that the operator has chosen.
    pub(crate) fn apply_to(&self, drill: Drill) -> Drill {
        Drill { rto_limit_s: self.rto_limit.unwrap_or(drill.rto_limit_s), ..drill }
    }
}

/// Arguments of `drill gray-failure`.
#[derive(Debug, Args)]
pub(crate) struct GrayArgs {
    /// Faults to cause, one after the other; default: all
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(Gray::ALL.map(Gray::name)).try_map(|it| gray(&it)))]
    pub(crate) fault: Vec<Gray>,
    /// Node that gets the faults; default: the one where each has the most impact
    #[arg(long, value_parser = NodeName::from_str)]
    pub(crate) node: Option<NodeName>,
    /// Application that receives the requests; default: the first with a route
    #[arg(long, value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    #[command(flatten)]
    pub(crate) limit: LimitOption,
    #[command(flatten)]
    pub(crate) output: Output,
}

fn gray(name: &str) -> Result<Gray, &'static str> {
    Gray::ALL.into_iter().find(|fault| fault.name() == name).ok_or("there is no such fault")
}

/// Arguments of `drill soak`.
#[derive(Debug, Args)]
pub(crate) struct SoakArgs {
    /// How long to run, such as 20m or 2h
    #[arg(long = "for", value_name = "TIME", default_value = "20m", value_parser = soak_duration)]
    pub(crate) duration: Duration,
    /// Random seed, to repeat a run; default: a new one
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Application that receives the requests and is deployed; default: the first with a route
    #[arg(long, value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    #[command(flatten)]
    pub(crate) output: Output,
}

fn soak_duration(text: &str) -> Result<Duration, &'static str> {
    let duration = text.parse::<jiff::SignedDuration>().ok().and_then(|it| it.try_into().ok());
    let allowed = Duration::from_mins(1)..=Duration::from_hours(12);
    duration.filter(|it| allowed.contains(it)).ok_or("expected a time from 1m to 12h")
}

/// Arguments of `drill load`.
#[derive(Debug, Args)]
pub(crate) struct LoadArgs {
    /// Paths that each connection requests in turn; default: the application's own
    pub(crate) paths: Vec<String>,
    /// File with a mix of requests, one on each line: `GET /path`, or `POST /path BODY`
    #[arg(long, value_name = "FILE", conflicts_with = "paths")]
    pub(crate) requests: Option<Utf8PathBuf>,
    /// File with headers to send, such as cookies, and an empty line between users; default: the
    /// text of `ENNEAD_LOAD_HEADERS`
    #[arg(long, value_name = "FILE")]
    pub(crate) headers: Option<Utf8PathBuf>,
    /// Addresses of this machine to send from, separated by commas
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    pub(crate) from: Vec<std::net::Ipv4Addr>,
    /// Application that receives the requests; default: the first with a route
    #[arg(long, value_parser = AppName::from_str)]
    pub(crate) app: Option<AppName>,
    /// Requests a minute
    #[arg(long, default_value_t = 3000, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rate: u32,
    /// Open connections, spread over the sites
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) connections: u32,
    /// How long each connection sends
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3600))]
    pub(crate) seconds: u32,
    /// Print the report as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Options of every drill.
#[derive(Debug, Args)]
pub(crate) struct RunOptions {
    /// Number of runs
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) runs: u32,
    /// Longest acceptable interruption of writes, in seconds
    #[arg(long, value_name = "SECONDS")]
    pub(crate) rto_limit: Option<f64>,
    /// Directory for the reports
    #[arg(long, default_value = DIRECTORY)]
    pub(crate) evidence: Utf8PathBuf,
    /// Print the report as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `drill power-loss`.
#[derive(Debug, Args)]
pub(crate) struct PowerLossArgs {
    /// Servers to switch off at once: `primary` or nodes' names, separated by commas
    #[arg(long, default_value = "primary", value_delimiter = ',', value_parser = parse_target)]
    pub(crate) target: Vec<Target>,
    /// Block the servers' access to Hetzner's API meanwhile; lab only
    #[arg(long)]
    pub(crate) without_api: bool,
    #[command(flatten)]
    pub(crate) options: RunOptions,
}

/// Arguments of `drill site-loss`.
#[derive(Debug, Args)]
pub(crate) struct SiteLossArgs {
    /// Site to switch off; default: the primary's
    #[arg(long, value_parser = SiteName::from_str)]
    pub(crate) site: Option<SiteName>,
    /// Block the servers' access to Hetzner's API meanwhile; lab only
    #[arg(long)]
    pub(crate) without_api: bool,
    #[command(flatten)]
    pub(crate) options: RunOptions,
}

/// Arguments of `drill process-kill`.
#[derive(Debug, Args)]
pub(crate) struct ProcessKillArgs {
    /// Process to kill
    #[arg(long, value_parser = PossibleValuesParser::new(["postgres", "patroni"]).map(|it| process(&it)))]
    pub(crate) process: Process,
    #[command(flatten)]
    pub(crate) options: RunOptions,
}

/// Arguments of `drill partition`.
#[derive(Debug, Args)]
pub(crate) struct PartitionArgs {
    /// Site to cut off; default: the primary's
    #[arg(long, value_name = "SITE", value_parser = SiteName::from_str)]
    pub(crate) from: Option<SiteName>,
    /// Site on the other side; default: all others
    #[arg(long, value_name = "SITE", requires = "from", value_parser = SiteName::from_str)]
    pub(crate) to: Option<SiteName>,
    #[command(flatten)]
    pub(crate) options: RunOptions,
}

fn process(name: &str) -> Process {
    if name == "patroni" { Process::Patroni } else { Process::Postgres }
}

fn parse_target(text: &str) -> Result<Target, String> {
    if text == "primary" {
        return Ok(Target::Primary);
    }
    NodeName::from_str(text).map(Target::Node).map_err(|error| error.to_string())
}

impl DrillCommand {
    /// Returns the requested database drill and its options; `None` for all other drills.
    pub(crate) fn asked(&self) -> Option<(Asked, &RunOptions)> {
        let (fault, without_api, options) = match self {
            Self::PowerLoss(PowerLossArgs { target, without_api, options }) => {
                (Fault::PowerLoss { targets: target.clone() }, *without_api, options)
            }
            Self::SiteLoss(SiteLossArgs { site, without_api, options }) => {
                (Fault::SiteLoss { site: site.clone() }, *without_api, options)
            }
            Self::ProcessKill(ProcessKillArgs { process, options }) => {
                (Fault::ProcessKill { process: *process }, false, options)
            }
            Self::Freeze(options) => (Fault::Freeze, false, options),
            Self::DeadHost(options) => (Fault::DeadHost, false, options),
            Self::Switchover(options) => (Fault::Switchover, false, options),
            Self::Partition(PartitionArgs { from, to, options }) => (
                Fault::Partition { sites: from.clone().map(|it| (it, to.clone())) },
                false,
                options,
            ),
            _ => return None,
        };

        let asked = Asked {
            fault,
            without_api,
            runs: options.runs,
            rto_limit: options.rto_limit,
            evidence: options.evidence.clone(),
        };
        Some((asked, options))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::cli::{Cli, Command};

    /// Parses a command line and returns the one that repeats it.
    fn repeated(words: &str) -> Result<String, clap::error::ErrorKind> {
        let cli = Cli::try_parse_from(format!("ennead drill {words}").split(' '));
        match cli.map_err(|error| error.kind())?.command {
            Command::Drill(drill) => {
                Ok(drill.command.asked().map_or_default(|(it, _)| it.repeat()))
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_command_that_repeats_a_drill_is_equivalent() {
        for words in [
            "power-loss --target db-1 --without-api --runs 3",
            "power-loss --target primary --runs 1",
            "site-loss --site west --without-api --runs 2",
            "site-loss --runs 1",
            "process-kill --process patroni --runs 1",
            "process-kill --process postgres --runs 1",
            "freeze --runs 1",
            "dead-host --runs 1",
            "switchover --runs 20",
            "partition --from west --to east --runs 1",
            "partition --from west --runs 1",
            "power-loss --target primary,app-1 --runs 1",
            "partition --runs 1",
        ] {
            assert_eq!(repeated(words).as_deref(), Ok(words));
        }

        assert_eq!(repeated("power-loss").as_deref(), Ok("power-loss --target primary --runs 1"));
        assert_eq!(repeated("list").as_deref(), Ok(""));
    }
}
