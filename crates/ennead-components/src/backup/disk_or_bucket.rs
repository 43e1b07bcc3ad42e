//! Where a repository's data is stored. On the node that makes backups for both its disk and the
//! bucket, each has its own settings and timers, so that an unavailable bucket does not affect the
//! backups on the disk.

use serde::{Deserialize, Serialize};

/// Where a repository's data is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Store {
    /// The disk or volume of the node that makes the backups.
    Disk,
    /// A bucket of S3 or a compatible service.
    S3,
}

impl Store {
    /// Returns the path of pgBackRest's settings on the node that makes the backups.
    pub fn config(self) -> &'static str {
        match self {
            Self::Disk => "/etc/pgbackrest/pgbackrest.conf",
            Self::S3 => "/etc/pgbackrest/s3.conf",
        }
    }

    /// Returns the path of these settings without the database nodes that do not answer.
    pub fn reachable_config(self) -> &'static str {
        match self {
            Self::Disk => "/run/ennead-backup.conf",
            Self::S3 => "/run/ennead-backup-s3.conf",
        }
    }

    /// Returns the pgBackRest option that selects these settings.
    pub fn option(self) -> String {
        format!("--config={}", self.config())
    }

    /// Returns the prefix of the names of this store's units.
    pub(crate) fn units(self) -> &'static str {
        match self {
            Self::Disk => "ennead-backup",
            Self::S3 => "ennead-backup-s3",
        }
    }

    /// Returns the file that contains `1` while WAL since the newest backup is missing.
    pub fn gap_path(self) -> &'static str {
        match self {
            Self::Disk => "/run/ennead-backup-gap",
            Self::S3 => "/run/ennead-backup-s3-gap",
        }
    }

    /// Returns the unit that makes a backup: a `full` or a `diff` one.
    pub fn service(self, kind: &str) -> String {
        format!("{}@{kind}.service", self.units())
    }
}
