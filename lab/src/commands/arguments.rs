//! The command line of the lab. Doc comments are the help.

use clap::{Args, Subcommand, ValueEnum};

use super::fault_arguments::FaultArgs;
use crate::catalogue;
use crate::daemon::LabConfig;
use crate::distance::{self, Distances};
use crate::pace::Pace;
use crate::state::Limits;
use crate::world::cause::Cause;

/// What to do with the lab.
#[derive(Debug, Subcommand)]
pub enum LabCommand {
    /// Check whether this machine can run the lab
    Doctor {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Build the server image if it is missing
    Image {
        /// Rebuild an existing image
        #[arg(long)]
        rebuild: bool,
    },
    /// Run the lab's API in the foreground
    Serve(ServeArgs),
    /// Start the lab in the background
    Up(ServeArgs),
    /// Remove the lab and all its servers
    Down,
    /// Remove all your labs, and the images and caches of ennead; specs and keys stay
    Purge,
    /// Inject faults
    Fault(FaultArgs),
    /// Show the lab's endpoint and servers
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

/// Arguments of `lab serve` and `lab up`.
#[derive(Debug, Clone, Args)]
pub struct ServeArgs {
    /// Port on loopback; 0 picks a free one
    #[arg(long, default_value_t = 0)]
    pub port: u16,
    /// Run the API without booting servers; needs no root
    #[arg(long)]
    pub remember_only: bool,
    /// One-way delay between locations, for example fsn1:sin=30ms,jitter=2ms,loss=0.1%; `real` for
    /// the cloud's
    #[arg(long, value_name = "A:B=TIME", value_parser = Distances::parse, conflicts_with = "remember_only")]
    pub distance: Vec<Distances>,
    /// Let servers reach the internet through this machine
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", conflicts_with = "remember_only")]
    pub egress: Option<bool>,
    /// Give new servers their own disks, which can fill up and lose unsynced data; default: true
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", conflicts_with = "remember_only")]
    pub own_disks: Option<bool>,
    /// Keep all buckets in one project, so that every key opens all of them
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", conflicts_with = "remember_only")]
    pub one_project: Option<bool>,
    /// Quotas to enforce
    #[arg(long, value_enum)]
    pub limits: Option<LimitsPreset>,
    /// Speed of actions: as fast as possible, or as in the cloud
    #[arg(long, value_enum)]
    pub pace: Option<Pace>,
}

/// Quotas that belong together.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum LimitsPreset {
    /// No quotas
    None,
    /// Quotas of a new account: 5 servers
    NewAccount,
}

impl ServeArgs {
    /// Returns the configuration with the given settings changed.
    pub(crate) fn apply(&self, mut config: LabConfig) -> Result<LabConfig, Cause> {
        config.limits = match self.limits {
            None => config.limits,
            Some(LimitsPreset::None) => Limits::default(),
            Some(LimitsPreset::NewAccount) => Limits::NEW_ACCOUNT,
        };
        config.pace = self.pace.unwrap_or(config.pace);
        config.egress = self.egress.unwrap_or(config.egress);
        config.own_disks = self.own_disks.unwrap_or(config.own_disks);
        config.one_project = self.one_project.unwrap_or(config.one_project);

        for distance in self.distance.iter().flat_map(|value| &value.0) {
            let unknown = distance.between.iter().find(|name| catalogue::location(name).is_none());
            if let Some(name) = unknown {
                return Err(Cause(format!("there is no location {name:?}")));
            }
            distance::put(&mut config.distance, distance);
        }

        Ok(config)
    }
}
