//! Lets one node at a time change the backups in the bucket.
//!
//! pgBackRest's locks on the database nodes end before it has registered a backup and removed old
//! ones, and backup nodes cannot use etcd. So the lease is in the bucket: a writer creates a file,
//! and goes on only if it then sees no other. Of two that try at once, at least one sees the other.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_host::clock::{Stopwatch, now, pause_for, timeout};
use ennead_host::{Command, Host};
use serde::Deserialize;

use crate::failure;
use crate::pgbackrest::short;

/// The directory of the writers' files, in the repository.
const DIR: &str = "writers";
/// Pause between two renewals.
const RENEW: Duration = Duration::from_secs(30);
/// A writer stops this long after its last successful renewal began, plus at most one pause.
const HELD: Duration = Duration::from_mins(3);
/// Age in seconds at which a file belongs to a writer that has stopped or died.
const EXPIRED_S: i64 = 240;

#[derive(Deserialize)]
struct Listed {
    /// When it was written, in seconds since 1970; directories have none.
    time: Option<i64>,
}

/// When each writer has renewed its file, in seconds since 1970, by the file's name.
type Writers = BTreeMap<String, i64>;

struct Lease<'a> {
    host: &'a dyn Host,
    name: String,
    /// pgBackRest with the bucket's settings.
    command: Command,
}

/// Does work that changes the backups in the bucket. Returns `None` without beginning it while
/// another writer is active.
///
/// # Errors
/// The bucket does not answer. If the work has begun, it is dropped, which kills its programs.
pub(crate) async fn holding<T>(
    host: &dyn Host,
    stanza: &str,
    work: impl Future<Output = T>,
) -> Result<Option<T>, ComponentError> {
    let command = short(host, stanza, &[Store::S3.option()]).await?;
    let lease = Lease { host, name: now().as_nanosecond().to_string(), command };
    // A bucket with versioning keeps each write, so do not write while waiting.
    if is_any_active(&lease.writers().await?, now().as_second()) {
        return Ok(None);
    }

    let renewed = Stopwatch::start();
    lease.renew().await?;
    if renewed.elapsed() > HELD {
        return Err(failure("the bucket took too long to store a lease".to_owned()));
    }

    let alone = async { Ok(if lease.has_rival().await? { None } else { Some(work.await) }) };
    let result = tokio::select! {
        result = Box::pin(alone) => result,
        lost = Box::pin(lease.until_lost(renewed)) => Err(lost),
    };
    lease.remove(&lease.name).await;
    result
}

fn is_any_active(writers: &Writers, time: i64) -> bool {
    writers.values().any(|renewed| renewed + EXPIRED_S > time)
}

impl Lease<'_> {
    fn command(&self) -> Command {
        self.command.clone()
    }

    async fn renew(&self) -> Result<(), ComponentError> {
        let put = self.command().args(["--raw", "repo-put", &format!("{DIR}/{}", self.name)]);
        self.host.run_ok(&put.stdin(self.host.name())).await?;
        Ok(())
    }

    /// Renews the lease until that has failed for too long. `renewed` runs since the last renewal.
    async fn until_lost(&self, mut renewed: Stopwatch) -> ComponentError {
        let mut why = "no answer".to_owned();
        loop {
            pause_for(RENEW).await;
            let attempt = Stopwatch::start();
            match timeout(HELD.saturating_sub(renewed.elapsed()), self.renew()).await {
                Some(Ok(())) => renewed = attempt,
                Some(Err(error)) if renewed.elapsed() < HELD => why = error.to_string(),
                _ => return failure(format!("the bucket has stopped answering: {why}")),
            }
        }
    }

    /// Returns when each writer's file was written, by the bucket's clock.
    async fn writers(&self) -> Result<Writers, ComponentError> {
        let list = self.command().args(["--output=json", "--filter=^[0-9]+$", "repo-ls", DIR]);
        let output = self.host.run_ok(&list).await?;
        let files: BTreeMap<String, Listed> = serde_json::from_slice(&output.stdout)
            .map_err(|error| failure(format!("`{}` answered {error}", list.brief())))?;
        Ok(files.into_iter().filter_map(|(name, file)| Some((name, file.time?))).collect())
    }

    /// Returns whether another writer is active. If not, removes the files of dead ones.
    async fn has_rival(&self) -> Result<bool, ComponentError> {
        let mut writers = self.writers().await?;
        // Its own file tells the bucket's time: this node's clock may be wrong.
        let Some(time) = writers.remove(&self.name) else {
            return Err(failure(format!("the bucket does not list a new file in `{DIR}`")));
        };
        if is_any_active(&writers, time) {
            return Ok(true);
        }

        for name in writers.keys() {
            self.remove(name).await;
        }
        Ok(false)
    }

    async fn remove(&self, name: &str) {
        let remove = self.command().args(["repo-rm", &format!("{DIR}/{name}")]);
        if let Err(error) = self.host.run_ok(&remove).await {
            tracing::warn!("a lease stays in the bucket until it expires: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    /// Returns whether the writer `1` has a rival if the bucket lists these files.
    async fn has_rival(files: &str) -> Option<bool> {
        let host = FakeHost::new("n1").answer("pgbackrest", 0, files);
        let lease =
            Lease { host: &host, name: "1".to_owned(), command: Command::new("pgbackrest") };
        lease.has_rival().await.ok()
    }

    #[tokio::test]
    async fn only_the_clock_of_the_bucket_decides_that_a_writer_is_dead() {
        assert_eq!(has_rival(r#"{"1":{"time":900},"2":{"time":800}}"#).await, Some(true));
        assert_eq!(has_rival(r#"{"1":{"time":900},"2":{"time":600}}"#).await, Some(false));
        assert_eq!(has_rival("{}").await, None, "a list without its own file proves nothing");
    }
}
