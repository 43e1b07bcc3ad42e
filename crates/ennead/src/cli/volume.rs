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
    /// Back up volumes now
    Backup {
        /// Volumes to back up; default: all
        volumes: Vec<VolumeName>,
    },
    /// List the backups of a volume
    Backups {
        /// Name of the volume
        volume: VolumeName,
        /// Also list the first pass of each backup
        #[arg(long)]
        all: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Restore a volume, or one path of it, to an earlier time
    ///
    /// Its applications stop meanwhile. What the restore replaces is backed up first.
    Restore(RestoreArgs),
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
    /// Switch the worker off without asking
    #[arg(long)]
    pub(crate) yes: bool,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Arguments of `volume restore`.
#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// Name of the volume
    pub(crate) volume: VolumeName,
    /// Use the last backup up to this time, for example "2026-12-17 14:05" (UTC); default: the
    /// newest
    #[arg(long, value_name = "TIME")]
    pub(crate) to: Option<String>,
    /// Use the backup with this ID, as `volume backups` lists it
    #[arg(long, conflicts_with = "to")]
    pub(crate) id: Option<String>,
    /// Restore only this file or directory, as an application sees it or relative to the volume
    #[arg(long)]
    pub(crate) path: Option<String>,
    /// Restore nothing, and let applications start on a new volume that waits for its restore
    #[arg(long, conflicts_with_all = ["to", "id", "path", "yes"])]
    pub(crate) skip: bool,
    /// Confirm with the name of the volume instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) yes: Option<String>,
}
