//! Options of backups.

use ennead_model::{Bucket, BucketName, Fleet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// How many days back the database can be restored. Default 14. Full backups are weekly, so a
    /// repository holds up to a week more. Effect of a change: pgBackRest restarts on the nodes
    /// that store backups, and a backup in progress starts over.
    pub retention_days: u32,
    /// Limit for WAL that waits on the primary's disk for a repository that is down, in GiB. WAL
    /// beyond it is dropped, for that repository only. Default 0: a third of the room that the
    /// database has. A nearly full disk drops it earlier. Effect of a change: none.
    pub queue_gib: u32,
    /// The name of a bucket in `[buckets]` that holds a repository. No other repository is
    /// required. Several platforms may share the bucket: each uses a directory with its name.
    /// Default none. Effect of a change: a full backup into the new bucket; the old one stays as it
    /// is.
    pub bucket: Option<BucketName>,
}

impl Options {
    /// Returns the bucket for backups.
    pub fn bucket_in<'a>(&self, fleet: &'a Fleet) -> Option<&'a Bucket> {
        fleet.buckets.get(self.bucket.as_ref()?)
    }
}

impl Default for Options {
    fn default() -> Self {
        Self { retention_days: 14, queue_gib: 0, bucket: None }
    }
}
