//! Keeps the data of an instance whose site was given up. It may have commits that no other
//! instance has, which Patroni would remove as soon as the instance follows the new primary.

use std::time::Duration;

use ennead_host::{Command, Host, clock, files};

use super::patroni::UNIT;
use super::plan::USER;
use crate::component::ComponentError;

/// Has one data directory for each time. It is on the same file system as the live one.
const DIRECTORY: &str = "/var/lib/postgresql/kept";
/// Script that runs a client on a kept directory.
pub(super) const READ_PATH: &str = "/etc/patroni/read-kept";
const STOP_MAX: Duration = Duration::from_secs(130);

/// Returns whether there was data to keep.
pub(super) async fn keep_aside(host: &dyn Host, data: &str) -> Result<bool, ComponentError> {
    host.run_ok(&Command::new("systemctl").args(["stop", UNIT]).deadline(STOP_MAX)).await?;
    let has_data = host.facts(data.into()).await?.is_some();

    host.run_ok(&Command::new("mkdir").args(["--parents", DIRECTORY]).user(USER)).await?;
    if has_data {
        // After a power cut, it may name a process of the live instance.
        let unlock = Command::new("rm").args(["--force", &format!("{data}/postmaster.pid")]);
        host.run_ok(&unlock.user(USER)).await?;

        let kept = format!("{DIRECTORY}/{}", clock::now().strftime("%Y-%m-%dT%H%M%SZ"));
        let rename = Command::new("mv").args(["--no-target-directory", "--", data, &kept]);
        host.run_ok(&rename.user(USER)).await?;
    }

    // The server loses power next, and an order syncs only the server's own disk.
    host.run_ok(&Command::new("sync").args(["--file-system", DIRECTORY])).await?;
    Ok(has_data)
}

/// Returns this node's kept directories.
pub(super) fn list() -> Vec<String> {
    let names = files::list(DIRECTORY.into()).unwrap_or_default();
    names.iter().map(|name| format!("{DIRECTORY}/{name}")).collect()
}
