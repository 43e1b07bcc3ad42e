//! Archives the WAL that a former primary has left behind.
//!
//! Only a primary archives, and only its own WAL. Patroni ends a primary ten seconds after it has
//! begun to stop, whatever still waits, and as a replica it soon reuses those files. So when roles
//! change, two nodes copy WAL aside and send it to each repository, as soon as that answers:
//!
//! - the former primary copies all that it has not archived;
//! - the new primary copies the last segments that it has received, in case the other is dead.

use std::time::Duration;

use camino::Utf8Path;
use ennead_components::backup::arguments::Rescue;
use ennead_components::backup::names::RESCUE_SERVICE;
use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_database::superuser::RESCUED_WAL as DIR;
use ennead_host::clock::pause_for;
use ennead_host::{Command, FileWrite, Host};
use futures::future::join_all;

use crate::failure;
use crate::pgbackrest::{LONG, pgbackrest};

/// The name of the history file whose inherited segments have been copied.
const INHERITED_PATH: &str = "/run/ennead-archive.inherited";

/// Copies a file of the WAL into queues, unless PostgreSQL has reused it, and marks it as archived.
const SAVE: &str = include_str!("../scripts/save-wal.sh");
/// Prints the files that wait to be archived in a data directory. `pg_rewind` copies those of the
/// primary, which sends them itself, and writes its label afterwards.
const OWN: &str = r#"cd "$1" && for ready in pg_wal/archive_status/*.ready; do
    [ ! -e "$ready" ] || [ backup_label -nt "$ready" ] || [ backup_label.old -nt "$ready" ] ||
    basename "$ready" .ready; done"#;
/// How many segments a new primary copies at most. Patroni makes every replica keep eight.
const INHERITED_MAX: usize = 16;
/// The status of `archive-get` for a file that a repository lacks.
pub(super) const MISSING: i32 = 1;
/// How long a new primary lets the former one go first.
const HEAD_START: Duration = Duration::from_secs(30);

/// Who has written a file of the WAL.
#[derive(Clone, Copy)]
enum Origin {
    Own,
    Inherited,
}

impl Origin {
    fn queue(self, repository: &str) -> String {
        match self {
            Self::Own => format!("{DIR}/own/{repository}"),
            Self::Inherited => format!("{DIR}/inherited/{repository}"),
        }
    }

    /// Returns the compression, which is part of a segment's name in a repository. Two nodes that
    /// wrote to the same name at once would damage the file. Two equal copies can be restored.
    fn compression(self) -> &'static str {
        match self {
            Self::Own => "--compress-type=zst",
            Self::Inherited => "--compress-type=lz4",
        }
    }
}

/// Starts another attempt if copies are still waiting for a repository.
pub(crate) async fn retry(host: &dyn Host) -> Result<(), ComponentError> {
    if host.facts(DIR.into()).await?.is_some() {
        host.run_ok(&Command::new("systemctl").args(["start", "--no-block", RESCUE_SERVICE]))
            .await?;
    }
    Ok(())
}

/// Copies WAL that may be missing in a repository, and sends all copies.
pub(crate) async fn rescue(host: &dyn Host, order: &Rescue) -> Result<(), ComponentError> {
    let (rescuer, data) = (Rescuer { order }, Utf8Path::new(&order.data));
    let saved = if host.facts(&data.join("postmaster.pid")).await?.is_none() {
        // Its next role is unknown, and Patroni may be rewinding or replacing its files.
        Ok(())
    } else if host.facts(&data.join("standby.signal")).await?.is_some() {
        rescuer.save_own(host).await
    } else {
        rescuer.save_inherited(host).await
    };

    let sent = join_all(order.repositories.iter().map(|name| rescuer.send(host, name))).await;
    for (name, result) in order.repositories.iter().zip(sent) {
        if let Err(error) = result {
            tracing::warn!("WAL of a former primary waits for the repository {name}: {error}");
        }
    }

    if host.facts(DIR.into()).await?.is_some() {
        // After a day, a new backup serves better than this WAL.
        let useless = ["(", "-type", "f", "-mtime", "+0", "-o", "-type", "d", "-empty", ")"];
        host.run_ok(&Command::new("find").arg(DIR).args(useless).arg("-delete").user(USER)).await?;
    }
    saved
}

/// Returns the names in a directory in ascending order; none if it does not exist.
async fn names(host: &dyn Host, dir: &str) -> Result<Vec<String>, ComponentError> {
    if !host.facts(dir.into()).await?.is_some_and(|facts| facts.is_directory) {
        return Ok(Vec::new());
    }

    // Not as root, because PostgreSQL's account can put a link there.
    let output = host.run_ok(&Command::new("ls").arg(dir).user(USER)).await?.stdout_text();
    let mut names: Vec<String> = output.lines().map(str::to_owned).collect();
    names.sort_unstable();
    Ok(names)
}

fn is_history(name: &str) -> bool {
    Utf8Path::new(name).extension() == Some("history")
}

/// Returns the last complete segments of the timeline before the one with this history, the oldest
/// first. `statuses` are the names in `archive_status`, in ascending order.
fn inherited<'a>(history: &str, statuses: &'a [String]) -> Option<Vec<&'a str>> {
    let mut last = history.lines().rfind(|line| !line.trim().is_empty())?.split_whitespace();
    let timeline = format!("{:08X}", last.next()?.parse::<u32>().ok()?);
    let (high, low) = last.next()?.split_once('/')?;
    let (high, low) = (u32::from_str_radix(high, 16).ok()?, u32::from_str_radix(low, 16).ok()?);
    let end = format!("{timeline}{high:08X}{:08X}", low >> 24);

    let received = statuses.iter().filter_map(|name| name.strip_suffix(".done"));
    let is_inherited =
        |name: &&str| name.len() == end.len() && name.starts_with(&timeline) && **name < *end;
    let mut segments: Vec<&str> = received.filter(is_inherited).collect();
    Some(segments.split_off(segments.len().saturating_sub(INHERITED_MAX)))
}

/// The steps of a rescue.
struct Rescuer<'a> {
    order: &'a Rescue,
}

impl Rescuer<'_> {
    fn wal(&self) -> String {
        format!("{}/pg_wal", self.order.data)
    }

    async fn save(
        &self,
        host: &dyn Host,
        origin: Origin,
        name: &str,
    ) -> Result<(), ComponentError> {
        let save = Command::new("sh").args(["-c", SAVE, "sh", &self.wal(), DIR, name]);
        let queues = self.order.repositories.iter().map(|repository| origin.queue(repository));
        host.run_ok(&save.args(queues).user(USER)).await?;
        Ok(())
    }

    /// A replica does not mark the WAL that it receives as ready for archiving.
    async fn save_own(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let list = Command::new("sh").args(["-c", OWN, "sh", &self.order.data]).user(USER);
        let own = host.run_ok(&list).await?.stdout_text();
        for name in own.lines() {
            self.save(host, Origin::Own, name).await?;
        }
        Ok(())
    }

    async fn save_inherited(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let files = names(host, &self.wal()).await?;
        let Some(newest) = files.iter().rfind(|name| is_history(name)) else { return Ok(()) };
        if host.read(INHERITED_PATH.into()).await?.as_deref() == Some(newest.as_bytes()) {
            return Ok(());
        }

        let read = Command::new("cat").arg(format!("{}/{newest}", self.wal())).user(USER);
        let history = host.run_ok(&read).await?.stdout_text();
        let statuses = names(host, &format!("{}/archive_status", self.wal())).await?;
        let segments = inherited(&history, &statuses)
            .ok_or_else(|| failure(format!("{newest} does not say where its timeline began")))?;
        for name in segments {
            self.save(host, Origin::Inherited, name).await?;
        }

        let (path, content) = (INHERITED_PATH.into(), newest.clone().into());
        let root = || "root".to_owned();
        host.write(&FileWrite { path, content, owner: root(), group: root(), mode: 0o644 }).await?;
        pause_for(HEAD_START).await;
        Ok(())
    }

    /// Empties a repository's queues. pgBackRest skips what the repository has already.
    async fn send(&self, host: &dyn Host, repository: &str) -> Result<(), ComponentError> {
        let config = format!("--config=/etc/pgbackrest/push-{repository}.conf");
        let direct = || pgbackrest(&self.order.stanza).args([&config, "--no-archive-async"]);

        for origin in [Origin::Own, Origin::Inherited] {
            let queue = origin.queue(repository);
            let names = names(host, &queue).await?;
            if matches!(origin, Origin::Own) && !names.is_empty() {
                // pgBackRest's background process outlives PostgreSQL, and may be sending the same
                // files. This fails if there is none.
                let pattern = format!("{config} .*archive-push:async");
                // A pod can have the same user ID and arguments, but not this PID namespace.
                let wait = Command::new("pidwait").args(["--ns", "1", "--nslist", "pid"]);
                let wait = wait.args(["--euid", USER, "--full", "--", &pattern]);
                host.run(&wait.deadline(LONG)).await?;
            }

            for name in names {
                let path = format!("{queue}/{name}");
                let push = direct().arg(origin.compression());
                let get = direct().args(["archive-get", &name, "/dev/null"]);
                // pgBackRest would replace a history, and another node may have begun a timeline
                // with the same number.
                if is_history(&name) && host.run(&get).await?.status != MISSING {
                    host.run_ok(&get).await?;
                } else if let Err(error) = host.run_ok(&push.args(["archive-push", &path])).await {
                    // It also fails if the repository has the file twice, or with other content.
                    if !host.run(&get).await?.success() {
                        return Err(error.into());
                    }
                    tracing::warn!("the repository {repository} keeps its own {name}: {error}");
                }
                host.run_ok(&Command::new("rm").arg(path).user(USER)).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_segments_of_the_previous_timeline_are_inherited() {
        let history = "1\t1/FE000148\tno recovery target specified\n\n2\t2/10000A0\tthe same\n";
        let statuses = [
            "0000000100000001000000FE.done",
            "00000002.history.done",
            "0000000200000001000000FF.done",
            "000000020000000200000000.done",
            "000000020000000200000001.done",
            "000000030000000200000001.ready",
        ];
        assert_eq!(
            inherited(history, &statuses.map(str::to_owned)).unwrap(),
            ["0000000200000001000000FF", "000000020000000200000000"]
        );
    }
}
