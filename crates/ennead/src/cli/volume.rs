//! The command line of the applications' volumes.

use clap::{Args, Subcommand};
use ennead_model::{NodeName, VolumeName};

/// What to do with the volumes of applications.
#[derive(Debug, Subcommand)]
pub(crate) enum VolumeCommand {
    /// List volumes with their workers, usage and last backups
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Move a volume to another worker in its location
    ///
    /// Its applications stop, and start there. Volumes that they also mount move with it. A worker
    /// that does not answer is switched off first.
    Move(MoveArgs),
}

/// Arguments of `volume move`.
#[derive(Debug, Args)]
pub(crate) struct MoveArgs {
    /// Name of the volume
    pub(crate) volume: VolumeName,
    /// Worker to move it to; default: the one with the fewest volumes
    #[arg(long, value_name = "NODE")]
    pub(crate) to: Option<NodeName>,
    /// Switch its worker off even if that answers, for example because its pods do not stop
    #[arg(long)]
    pub(crate) power_off: bool,
    /// Confirm with its name that the worker is switched off, and loses what it has not synced
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
}
