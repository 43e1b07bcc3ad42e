//! The command line with which operators look after nodes. What runs on them is in `agent.rs`.

use std::str::FromStr;

use clap::{Args, Subcommand};
use ennead_model::NodeName;

use super::SurvivorArgs;

/// What to do with nodes.
#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Install Debian's updates, one node at a time, and reboot where needed
    Update(UpdateArgs),
    /// Drain a node for maintenance, or return it to service
    Maintenance(MaintenanceArgs),
    /// Drain a node and reinstall its server, which erases the server's own disk
    Replace(ReplaceArgs),
    /// Check from every node which ports of the others are open
    CheckNetwork {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Rebuild etcd from one member's data after a majority is permanently lost
    RecoverEtcd(SurvivorArgs),
}

/// Arguments of `node replace`.
#[derive(Debug, Args)]
pub(crate) struct ReplaceArgs {
    /// The node
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Confirm with the node's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
    /// Do not ask before buying anything
    #[arg(long)]
    pub(crate) yes: bool,
}

/// Arguments of `node update`.
#[derive(Debug, Args)]
pub(crate) struct UpdateArgs {
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// For a timer: start only if all is well, and stop if visitors or alerts report a failure
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) unattended: bool,
    /// How long to watch visitors and alerts after each node
    #[arg(long, value_name = "SECONDS", default_value_t = 300, requires = "unattended")]
    #[arg(value_parser = clap::value_parser!(u32).range(..=1800))]
    pub(crate) watch_seconds: u32,
}

/// Arguments of `node maintenance`.
#[derive(Debug, Args)]
pub(crate) struct MaintenanceArgs {
    /// The node
    #[arg(value_parser = NodeName::from_str)]
    pub(crate) node: NodeName,
    /// End the maintenance, and return the node to service
    #[arg(long)]
    pub(crate) end: bool,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
}
