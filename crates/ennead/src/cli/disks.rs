//! Arguments of `ennead node disks`.

use camino::Utf8PathBuf;
use clap::Subcommand;

/// What a node does with its disks.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum NodeDisksCommand {
    /// Mount and grow the volume, and create or unlock the encrypted folders with the recovery key on standard input
    Prepare,
    /// Wait until all folders are unlocked and mounted
    Open,
    /// Move folders to the volume or into the encrypted folder, and restart the programs that use them
    Move {
        /// Absolute paths
        folders: Vec<Utf8PathBuf>,
    },
    /// Succeed if these folders need not move
    AreMoved {
        /// Absolute paths
        folders: Vec<Utf8PathBuf>,
    },
    /// Print the state of the disks
    Observe,
}
