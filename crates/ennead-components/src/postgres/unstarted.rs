//! Removes a copy of the primary that PostgreSQL has never started, before Patroni sees it.
//!
//! A power cut can leave one behind. Patroni 4.0 mistakes a complete copy for a crashed primary and
//! recovers it in single-user mode, after which the instance can never follow. With a partial copy,
//! Patroni waits for an operator. Neither copy has acknowledged a commit, so nothing is lost.

use std::time::Duration;

use ennead_host::{Command, Host};

use super::plan::USER;
use crate::component::ComponentError;

/// How `pg_rewind` marks its label. Patroni can start a rewound data directory.
const REWOUND: &str = "BACKUP METHOD: pg_rewind";
const REMOVAL_DEADLINE: Duration = Duration::from_mins(10);

/// Returns whether the data directory was removed.
pub(super) async fn discard(host: &dyn Host, data: &str) -> Result<bool, ComponentError> {
    let aside = format!("{data}.discarded");

    // `pg_basebackup` writes this file first, and PostgreSQL renames it when it starts.
    let read = Command::new("cat").arg(format!("{data}/backup_label"));
    let label = host.run(&read.user(USER)).await?;
    let is_unstarted = label.success() && !label.stdout_text().contains(REWOUND);

    let remove = Command::new("rm").args(["--recursive", "--force", "--", &aside]);
    let remove = remove.user(USER).deadline(REMOVAL_DEADLINE);
    host.run_ok(&remove).await?;
    if is_unstarted {
        // Renames first, because an interrupted removal could delete the label and leave the rest.
        let rename = Command::new("mv").args(["--no-target-directory", "--", data, &aside]);
        host.run_ok(&rename.user(USER)).await?;
        host.run_ok(&remove).await?;
    }
    Ok(is_unstarted)
}
