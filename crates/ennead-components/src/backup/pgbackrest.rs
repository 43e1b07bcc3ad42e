//! The `pgbackrest` command, with the paths and timeouts that its callers share.

use std::time::Duration;

use ennead_host::Command;

use crate::postgres::USER;

pub(super) const COPY_CONFIG_PATH: &str = "/etc/pgbackrest/copy.conf";
pub(super) const SPOOL_DIRECTORY: &str = "/var/spool/pgbackrest";

/// How long pgBackRest waits for a repository, in seconds. It retries a bucket for up to nine times
/// as long, which would exceed our deadlines with the default of one minute.
pub(super) const IO_TIMEOUT: &str = "--io-timeout=5";
/// Timeout for copying a backup, and for replaying the WAL after it.
pub(super) const LONG: Duration = Duration::from_secs(crate::COPY_DEADLINE_S as u64);

/// Returns `pgbackrest` for a platform's database, as the user that owns repositories and data. It
/// reports errors on standard error.
pub(super) fn pgbackrest(stanza: &str) -> Command {
    let logging = ["--log-level-console=off", "--log-level-stderr=error", "--no-log-timestamp"];
    Command::new("pgbackrest").arg(format!("--stanza={stanza}")).args(logging).user(USER)
}
