//! The command line of backups and of restoring them.

use clap::{ArgGroup, Args, Subcommand};
use ennead_model::{DatabaseName, VolumeName};

/// The options of `restore` that apply only to databases. Every option for volumes conflicts with
/// them itself, because clap waives `requires = "volume"` if `--volume` would be a conflict.
const FOR_DATABASES: [&str; 6] =
    ["database", "new_name", "table", "superuser", "dry_run", "into_copy"];

/// What to do with backups.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Back up all databases now, or with --volume or --all-volumes, volumes instead
    Create(CreateArgs),
    /// List the backups of the databases or of a volume, and the times you can restore to
    List(ListArgs),
    /// Check every backup of the databases against its checksums
    Verify {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Test-restore the databases, and read every backup of the volumes
    ///
    /// Restores the newest backup of each repository to a copy, checks every table, and removes the
    /// copy. The platform does this automatically every Sunday.
    Test {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Repair deleted or damaged backups of the databases. Restores no data: `restore` does that
    ///
    /// Nodes with backups also keep earlier states of their repositories, which no other node can
    /// change. This returns the repositories to such a state, and keeps the present one too.
    Repair {
        /// Use the repositories' state at this time, for example "2026-12-17 14:05" (UTC); default:
        /// the newest readable state
        #[arg(long, value_name = "TIME")]
        to: Option<String>,
    },
    /// Remove the temporary copy of the databases that `restore` made; all backups stay
    RemoveCopy,
}

/// Arguments of `backup create`.
#[derive(Debug, Args)]
pub(crate) struct CreateArgs {
    /// Back up the databases in full, not only the changes since the last full backup
    #[arg(long, conflicts_with_all = ["volumes", "all_volumes"])]
    pub(crate) full: bool,
    /// Back up these volumes instead of the databases
    #[arg(long = "volume", value_name = "NAME", num_args = 1..)]
    pub(crate) volumes: Vec<VolumeName>,
    /// Back up all volumes instead of the databases
    #[arg(long, conflicts_with = "volumes")]
    pub(crate) all_volumes: bool,
}

/// Arguments of `backup list`.
#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// List the backups of this volume instead of the databases'
    #[arg(long, value_name = "NAME")]
    pub(crate) volume: Option<VolumeName>,
    /// Also list the first pass of each of the volume's backups
    #[arg(long, requires = "volume")]
    pub(crate) all: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `restore`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("part").args(["database", "table"]))]
pub(crate) struct RestoreArgs {
    /// Time to restore, for example "2026-12-17 14:05" (UTC); default: the newest backed-up state
    #[arg(long, value_name = "TIME")]
    pub(crate) to: Option<String>,
    /// Restore only this database; without --to, from the existing copy
    #[arg(long, value_name = "NAME")]
    pub(crate) database: Option<DatabaseName>,
    /// Restore it under this name, and keep the database as it is
    #[arg(long = "as", value_name = "NAME", requires = "database")]
    #[arg(conflicts_with_all = ["table", "dry_run", "into_copy"])]
    pub(crate) new_name: Option<DatabaseName>,
    /// Restore only this table; without --to, from the existing copy
    #[arg(long, value_name = "[DATABASE.]SCHEMA.TABLE")]
    pub(crate) table: Option<String>,
    /// Load it as the superuser, which also runs its functions with all rights
    #[arg(long, requires = "part")]
    pub(crate) superuser: bool,
    /// Show the plan without changing anything
    #[arg(long, conflicts_with_all = ["into_copy", "part"])]
    pub(crate) dry_run: bool,
    /// Confirm with the name of the platform, database, table or volume instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
    /// Restore into a separate copy, which `ennead psql --copy` opens, and keep the database as it
    /// is
    #[arg(long, conflicts_with = "part")]
    pub(crate) into_copy: bool,
    /// Stop the running restore of a table, a database or a copy
    #[arg(long, conflicts_with_all = ["to", "confirm", "volume", "id", "path", "skip"])]
    #[arg(conflicts_with_all = FOR_DATABASES)]
    pub(crate) stop: bool,
    /// Restore this volume, and no database
    ///
    /// Its applications stop meanwhile. What the restore replaces is backed up first.
    #[arg(long, value_name = "NAME", conflicts_with_all = FOR_DATABASES)]
    pub(crate) volume: Option<VolumeName>,
    /// Use the volume's backup with this ID, from `ennead backup list --volume NAME`
    #[arg(long, requires = "volume", conflicts_with = "to", conflicts_with_all = FOR_DATABASES)]
    pub(crate) id: Option<String>,
    /// Restore only this file or directory, as an application sees it or relative to the volume
    #[arg(long, requires = "volume", conflicts_with_all = FOR_DATABASES)]
    pub(crate) path: Option<String>,
    /// Restore nothing, and let applications start on a new volume that waits for its restore
    #[arg(long, requires = "volume", conflicts_with_all = FOR_DATABASES)]
    #[arg(conflicts_with_all = ["to", "id", "path", "confirm"])]
    pub(crate) skip: bool,
}
