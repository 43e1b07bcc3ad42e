//! The files, units and accounts that the component declares, and `ennead-backup` uses.

pub const COPY_CONFIG_PATH: &str = "/etc/pgbackrest/copy.conf";
pub const SPOOL_DIRECTORY: &str = "/var/spool/pgbackrest";
/// Contains the list of passphrases.
pub const PASSPHRASES_PATH: &str = "/etc/pgbackrest/passphrases";
/// Contains the [`Duties`](super::arguments::Duties), as JSON.
pub const DUTIES_PATH: &str = "/etc/ennead/backup-duties.json";
/// The unit that links new files into the newest state.
pub const KEEP_SERVICE: &str = "ennead-backup-keep.service";
pub const RESCUE_SERVICE: &str = "ennead-archive-rescue.service";
/// The unit that creates the restored database.
pub const RESTORE_UNIT: &str = "ennead-restore.service";
/// The unit that tests the repository each week.
pub const TEST_SERVICE: &str = "ennead-backup-prove.service";
/// The timer that starts the test again after it has made way for a copy.
pub const TEST_LATER: &str = "ennead-backup-prove-later.timer";
/// The unit that removes the copy, and the timer that starts it after a day.
pub const COPY_END: &str = "ennead-copy-end.service";
pub const COPY_END_LATER: &str = "ennead-copy-end.timer";
/// The port on which a node serves its copy, only while a restore uses it.
pub const COPY_PORT: u16 = 8434;
/// The account that runs restored databases while they are read. It has no access to the
/// repositories or their keys.
pub const SCRATCH_ACCOUNT: &str = "ennead-scratch";
/// The parent directory of those databases. It belongs to root.
pub const SCRATCH_HOME: &str = "/var/lib/ennead-scratch";
/// The settings of the scratch space, as JSON. Only nodes that run restore tests have it.
pub const SCRATCH_SETTINGS_PATH: &str = "/etc/ennead/scratch.json";
/// The directory of the copy.
pub const COPY_DIR: &str = "/var/lib/ennead-scratch/copy";
/// Where a backup is restored for its test.
pub const TEST_DIR: &str = "/var/lib/ennead-scratch/proof";
/// Where both are stored on a node without a scratch volume.
pub const SCRATCH_ON_OWN_DISK: &str = "/var/lib/ennead-disk/scratch";
