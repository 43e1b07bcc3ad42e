//! Sets up a repository for the platform's database, and starts its first backup.

use std::time::Duration;

use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host, HostError};

use super::bucket_lease;
use super::generations::{self, Generations};
use super::info::Stanza;
use crate::failure;
use crate::pgbackrest::short;

/// pgBackRest's status if a repository belongs to another database.
const OTHER_DATABASE: i32 = 28;
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(500);

/// Returns how long to wait for the database nodes, and for a bucket.
fn deadline(store: Store) -> Duration {
    match store {
        Store::Disk => Duration::from_secs(170),
        Store::S3 => Duration::from_mins(10),
    }
}

/// Sets up the current generation of a repository, and starts its first backup.
pub(crate) async fn create_stanza(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<bool, ComponentError> {
    generations::refuse_later(host, stanza, store).await?;
    if is_set_up(host, stanza, store).await? {
        return Ok(false);
    }
    // A backup with the previous passphrase holds a lock, and would wait for its WAL in vain.
    stop_backups(host, store).await?;
    if is_of_another_database(host, stanza, store).await? {
        return Ok(false);
    }

    adopt(host, stanza, store).await?;
    // Nothing can be restored without a full backup. It may take hours, so this only starts it.
    begin_full(host, store).await?;
    Ok(true)
}

/// Returns whether the backups with the last passphrase are of another database, as they are after
/// the loss of all servers. A backup of the new, empty database must not become the newest.
async fn is_of_another_database(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<bool, ComponentError> {
    for earlier in generations::passphrases(host).await?.chunks(1).skip(1) {
        let one = Generations::with(host, store.config(), None, earlier).await?;
        if !one.info(host, stanza).await?.iter().any(Stanza::may_have_backups) {
            continue;
        }

        // In a repository that exists, this only compares.
        let compare = short(host, stanza, &[one.option]).await?.arg("stanza-create");
        let compared = wait_until(deadline(store), PAUSE, || async {
            match host.run_ok(&compare).await {
                Ok(_) => Ok(false),
                Err(HostError::Status { status: OTHER_DATABASE, .. }) => Ok(true),
                Err(error) => Err(error.to_string()),
            }
        });
        return compared.await.map_err(|late| {
            failure(format!(
                "cannot compare the database with the backups of the previous passphrase: {late}; \
                 if those are damaged, `ennead backup create --full` goes on without them"
            ))
        });
    }
    Ok(false)
}

async fn is_set_up(host: &dyn Host, stanza: &str, store: Store) -> Result<bool, ComponentError> {
    // `stanza-create` writes this file last.
    Ok(backup_files(host, stanza, store).await?.lines().any(|file| file == "backup.info"))
}

async fn backup_files(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<String, ComponentError> {
    let list = short(host, stanza, &[store.option()]).await?.arg("repo-ls");
    let list = list.arg(format!("backup/{stanza}"));
    Ok(host.run_ok(&list).await?.stdout_text())
}

/// Returns the subcommand that makes a repository accept the platform's database, and removes what
/// is in its way.
pub(crate) async fn adopting(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<&'static str, ComponentError> {
    if is_set_up(host, stanza, store).await? {
        return Ok("stanza-upgrade");
    }

    if backup_files(host, stanza, store).await?.trim().is_empty() {
        // `stanza-create` cannot resume an interrupted run. Without a backup, archived WAL is
        // useless.
        let remove = short(host, stanza, &[store.option()]).await?.args(["repo-rm", "--recurse"]);
        host.run_ok(&remove.arg(format!("archive/{stanza}"))).await?;
    }
    Ok("stanza-create")
}

/// Registers the platform's database with a repository. Retries while the database nodes do not
/// answer, or while WAL is arriving in the repository.
pub(crate) async fn adopt(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<(), ComponentError> {
    let subcommand = adopting(host, stanza, store).await?;
    let command = short(host, stanza, &[store.option()]).await?.arg(subcommand);
    let registered = wait_until(deadline(store), PAUSE, || async {
        let run = host.run_ok(&command);
        // Until a repository is created, nobody else can write to it.
        let result = if store == Store::S3 && subcommand != "stanza-create" {
            let held = bucket_lease::holding(host, stanza, run)
                .await
                .map_err(|error| error.to_string())?;
            held.ok_or_else(|| "another node is writing to the bucket".to_owned())?
        } else {
            run.await
        };

        match result {
            // Not retried: a connection that was lost in a power cut does not come back.
            ended @ (Ok(_) | Err(HostError::Unreachable { .. })) => Ok(ended),
            Err(error) => Err(error.to_string()),
        }
    });

    let failed = |error| failure(format!("the repository could not be set up: {error}"));
    registered.await.map_err(failed)??;
    Ok(())
}

/// Starts full backups of a restored database and returns at once.
pub(crate) async fn begin_full_of_restored(
    host: &dyn Host,
    stanza: &str,
    stores: Vec<Store>,
) -> Result<bool, ComponentError> {
    for store in stores {
        // The repository may belong to another database: the one that `up` created after all
        // servers were lost.
        adopt(host, stanza, store).await?;
        begin_full(host, store).await?;
    }
    Ok(true)
}

pub(crate) async fn stop_backups(host: &dyn Host, store: Store) -> Result<(), ComponentError> {
    let backups = ["full", "diff"].map(|kind| store.service(kind));
    let stop = Command::new("systemctl").arg("stop").args(backups);
    // A timer that starts a backup at the same moment cancels the stop.
    if !host.run(&stop).await?.success() {
        host.run_ok(&stop).await?;
    }
    Ok(())
}

/// Starts a full backup and returns at once. The unit retries while another backup runs.
async fn begin_full(host: &dyn Host, store: Store) -> Result<(), ComponentError> {
    let start = ["start", "--no-block", &store.service("full")];
    host.run_ok(&Command::new("systemctl").args(start)).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use ennead_host::fake::FakeHost;

    use super::*;

    #[tokio::test]
    async fn archived_wal_is_removed_only_if_no_backup_could_need_it() {
        for (existing, removed) in [("", true), ("20261217-010000F\n", false)] {
            let host = FakeHost::new("n1").answer("pgbackrest", 0, existing);
            let host = host.answer("systemctl", 0, "");
            assert!(create_stanza(&host, "shop", Store::Disk).await.unwrap());
            let removes = host.lines().iter().any(|line| line.contains("repo-rm"));
            assert_eq!(removes, removed, "{existing:?}");
        }
    }
}
