//! Copies the database again to a replica that can never follow its primary. PostgreSQL would retry
//! forever, and Patroni takes such a replica for healthy.
//!
//! A copy begins by deleting the replica's data. So it takes proof from the primary itself, twice,
//! and any doubt leaves the replica as it is.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_host::clock::{pause_for, wait_until};
use ennead_host::{Command, Host};
use ennead_model::{Node, OnChange};
use serde_json::{Value, json};

use super::SETTLED_ROLE;
use super::action::Member;
use super::apply::failure;
use super::client::{patronictl, query};
use super::plan::USER;
use super::replay::{Primary, Replay, SEGMENT_BITS, segment_number};
use crate::action::{file, script, unit};
use crate::component::ComponentError;
use crate::{Context, Declaration};

/// Script with which Patroni creates a replica.
pub(super) const COPY_PATH: &str = "/etc/patroni/copy-primary";
const SERVICE_PATH: &str = "/etc/systemd/system/ennead-rejoin.service";
const TIMER_PATH: &str = "/etc/systemd/system/ennead-rejoin.timer";

/// Time between the two looks. Patroni gets it to rewind the replica, which is cheaper.
const SECOND_LOOK: Duration = Duration::from_secs(15);
/// How long Patroni may take to stop the replica.
const STOPPED_DEADLINE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(250);

/// Returns nothing until the replica has used up its own WAL and has asked the primary for more.
const REQUESTED: &str = "SELECT pg_last_wal_receive_lsn() - '0/0'";

pub(super) fn add(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    let member = Member { scope: context.fleet.platform.clone(), member: node.name.to_string() };
    let service = include_str!("templates/ennead-rejoin.service");

    to.files.extend([
        script(COPY_PATH, include_str!("templates/copy-primary")),
        file(SERVICE_PATH, service.replace("MEMBER", &json!(member).to_string())),
        file(TIMER_PATH, include_str!("templates/ennead-rejoin.timer")),
    ]);
    to.units.push(unit("ennead-rejoin.timer", OnChange::Restart, &[TIMER_PATH.into()]));
}

/// Returns whether a new copy has begun.
pub(super) async fn rejoin(host: &dyn Host, member: &Member) -> Result<bool, ComponentError> {
    let Some(first) = look(host).await else { return Ok(false) };
    pause_for(SECOND_LOOK).await;
    if look(host).await.as_ref() != Some(&first) {
        return Ok(false);
    }

    let why = match first.0 {
        Stuck::WalIsGone => "the primary no longer has the WAL that this replica needs",
        Stuck::Diverged => "this replica is on a timeline that the primary has abandoned",
    };
    tracing::warn!("{why}, so it copies the database again");

    // Patroni refuses while there is no leader, but `patronictl` succeeds even then.
    let reinit = patronictl().args(["reinit", "--force", &member.scope, &member.member]);
    let answer = host.run_ok(&reinit).await?.stdout_text();
    let stopped = wait_until(STOPPED_DEADLINE, PAUSE, || async {
        match look(host).await {
            Some(now) if now == first => Err(answer.lines().last().unwrap_or_default().to_owned()),
            _ => Ok(()),
        }
    });
    stopped.await.map_err(|late| failure(format!("Patroni has not begun the copy: {late}")))?;
    Ok(true)
}

/// Why a replica can never follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stuck {
    WalIsGone,
    Diverged,
}

/// A timeline, and where in the WAL it begins.
type Timeline = (u32, u64);

/// The state of a replica's data. Positions in the WAL are in bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Replica {
    system: u64,
    /// Where its replay begins.
    redo: u64,
    /// The timeline and the position that it has reached, or must reach before it opens; zeros on a
    /// former primary that has replayed nothing yet.
    reached: (u32, u64),
    /// The newest timeline that it knows, and so tries to follow.
    target: Timeline,
    /// The position that it asks the primary for. `None` if it does not ask yet, or cannot say.
    requested: Option<u64>,
    /// The names in `pg_wal`.
    files: BTreeSet<String>,
}

/// Returns `None` unless this instance is a replica that can never follow.
async fn look(host: &dyn Host) -> Option<(Stuck, Replica)> {
    let replay = Replay::find(host).await?;
    if print(host, query(SETTLED_ROLE)).await.is_some_and(|role| !role.is_empty()) {
        return None;
    }

    let settings = format!("{}/patroni.dynamic.json", replay.data_directory());
    let settings = print(host, Command::new("cat").arg(settings)).await?;
    if serde_json::from_str::<Value>(&settings).ok()?["pause"] == true {
        return None;
    }

    // In this order, or the replica could know a timeline that is newer than the primary's answer.
    let replica = Replica::read(host, &replay).await?;
    let primary = replay.primary(host).await?;
    if primary.is_damaged {
        tracing::warn!("the primary has a damaged page, so this replica keeps its data");
    }
    Some((replica.stuck(&primary)?, replica))
}

/// Returns what a command prints as `postgres`; `None` if it fails.
async fn print(host: &dyn Host, command: Command) -> Option<String> {
    Some(host.run_ok(&command.user(USER)).await.ok()?.stdout_text().trim().to_owned())
}

impl Replica {
    async fn read(host: &dyn Host, replay: &Replay) -> Option<Self> {
        let requested = print(host, query(REQUESTED)).await.and_then(|it| it.parse().ok());
        if requested.is_some() {
            // Otherwise, the control file may not show how far it has replayed.
            print(host, query("CHECKPOINT")).await?;
        }

        let wal = format!("{}/pg_wal", replay.data_directory());
        let files = print(host, Command::new("ls").arg(&wal)).await?;
        let files: BTreeSet<String> = files.lines().map(str::to_owned).collect();
        let target = match files.iter().rev().find_map(|name| name.strip_suffix(".history")) {
            Some(name) => {
                let history = print(host, Command::new("cat").arg(format!("{wal}/{name}.history")));
                timelines(&history.await?, u32::from_str_radix(name, 16).ok()?)?.pop()?
            }
            None => (1, 0),
        };

        let control = print(host, replay.program("pg_controldata")).await?;
        let field = |name| control.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        // After `pg_rewind`, this is the primary's checkpoint, and the replay begins long before.
        let redo = position(field("Latest checkpoint's REDO location:")?)?;
        Some(Self {
            system: field("Database system identifier:")?.parse().ok()?,
            redo: redo.min(replay.segment << SEGMENT_BITS),
            reached: (
                field("Min recovery ending loc's timeline:")?.parse().ok()?,
                position(field("Minimum recovery ending location:")?)?,
            ),
            target,
            requested,
            files,
        })
    }

    fn stuck(&self, primary: &Primary) -> Option<Stuck> {
        // This replica's data may be the only good copy then.
        if primary.is_damaged || primary.system.cast_unsigned() != self.system {
            return None;
        }

        let timelines = timelines(&primary.history, primary.timeline)?;
        let (timeline, reached) = self.reached;
        // Not the primary's position: if a replica is ahead on the primary's own timeline, then the
        // primary has lost WAL, and the replica may have the only copy of acknowledged writes.
        let ends = timelines.iter().skip(1).map(|(_, begin)| *begin).chain([u64::MAX]);
        let is_on_the_way =
            timelines.iter().zip(ends).any(|(it, end)| it.0 == timeline && reached <= end);
        // After a restore, a timeline can have the number of an abandoned one, but not its start.
        if !timelines.contains(&self.target) || (timeline != 0 && !is_on_the_way) {
            return Some(Stuck::Diverged);
        }

        let oldest = segment_number(&primary.oldest)?;
        let is_gone = if let Some(requested) = self.requested {
            requested >> SEGMENT_BITS < oldest
        } else {
            // After `pg_rewind`, it cannot open without all WAL since the fork.
            let mut needed = (self.redo >> SEGMENT_BITS)..reached.div_ceil(1 << SEGMENT_BITS);
            needed.any(|it| it < oldest && !self.files.contains(&file_name(&timelines, it)))
        };
        is_gone.then_some(Stuck::WalIsGone)
    }
}

/// Reads a position such as `1/2A000028`.
fn position(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    Some((u64::from_str_radix(high, 16).ok()? << 32) + u64::from_str_radix(low, 16).ok()?)
}

/// Returns the timelines that lead to `last`, and itself, from its history file. Each line of that
/// has an earlier timeline and its end.
fn timelines(history: &str, last: u32) -> Option<Vec<Timeline>> {
    let (mut all, mut begin) = (Vec::new(), 0);
    for line in history.lines().filter(|line| !line.trim().is_empty()) {
        let mut words = line.split_whitespace();
        all.push((words.next()?.parse().ok()?, begin));
        begin = position(words.next()?)?;
    }

    all.push((last, begin));
    Some(all)
}

/// Returns the name of the file from which PostgreSQL replays a segment.
fn file_name(timelines: &[Timeline], segment: u64) -> String {
    let newest = timelines.iter().rfind(|(_, begin)| begin >> SEGMENT_BITS <= segment);
    let timeline = newest.map_or(1, |(timeline, _)| *timeline);
    let per_group = 1 << (32 - SEGMENT_BITS);
    format!("{timeline:08X}{:08X}{:08X}", segment / per_group, segment % per_group)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEGMENT: u64 = 1 << SEGMENT_BITS;
    /// Where timeline 3 has left timeline 1.
    const FORK: u64 = 5 * SEGMENT + 0xA0;

    /// Returns a primary in segment 32 of timeline 3, whose WAL begins with segment `oldest`.
    fn primary(oldest: u64) -> Primary {
        Primary {
            system: 7,
            position: 32 * SEGMENT,
            timeline: 3,
            history: "1\t0/50000A0\tbefore 2026-01-01 12:00:00+00\n\n".to_owned(),
            oldest: format!("0000000300000000{oldest:08X}"),
            is_damaged: false,
        }
    }

    /// Returns a replica that left in segment 4 of timeline 1.
    fn returned() -> Replica {
        Replica {
            system: 7,
            redo: 4 * SEGMENT,
            reached: (1, 4 * SEGMENT + 100),
            target: (1, 0),
            requested: Some(4 * SEGMENT),
            files: ["000000010000000000000004".to_owned()].into(),
        }
    }

    #[test]
    fn only_a_sound_primary_of_the_same_cluster_can_prove_that_wal_is_gone() {
        assert_eq!(returned().stuck(&primary(4)), None);
        assert_eq!(returned().stuck(&primary(5)), Some(Stuck::WalIsGone));

        assert_eq!(returned().stuck(&Primary { is_damaged: true, ..primary(5) }), None);
        assert_eq!(returned().stuck(&Primary { system: 8, ..primary(5) }), None);
    }

    #[test]
    fn a_replica_that_still_replays_its_own_wal_is_left_alone() {
        assert_eq!(Replica { requested: None, ..returned() }.stuck(&primary(30)), None);
    }

    #[test]
    fn a_replica_keeps_writes_that_the_primary_has_lost() {
        let (reached, requested) = ((3, 33 * SEGMENT), Some(33 * SEGMENT));
        let replica = Replica { reached, requested, target: (3, FORK), ..returned() };
        assert_eq!(replica.stuck(&primary(30)), None);
    }

    #[test]
    fn a_rewound_primary_needs_the_new_timeline_from_the_fork_on() {
        let rewound = |oldest: u64| {
            let copied = (oldest..32).map(|it| format!("0000000300000000{it:08X}"));
            let own = ["000000010000000000000004", "000000010000000000000005"].map(str::to_owned);
            let (reached, files) = ((3, 32 * SEGMENT), copied.chain(own).collect());
            Replica { reached, target: (3, FORK), requested: None, files, ..returned() }
        };

        assert_eq!(rewound(5).stuck(&primary(20)), None);
        assert_eq!(rewound(6).stuck(&primary(6)), Some(Stuck::WalIsGone));
    }

    #[test]
    fn no_replica_stays_on_an_abandoned_timeline() {
        for (reached, target) in [
            // It has replayed past the fork.
            ((1, FORK + 1), (3, FORK)),
            // It is on its way to a timeline that the restore has left out.
            ((1, 4 * SEGMENT), (2, 9 * SEGMENT)),
            // The repository lacked its timeline, so the restore has used the same number.
            ((3, 10 * SEGMENT), (3, 9 * SEGMENT)),
        ] {
            let replica = Replica { reached, target, ..returned() };
            assert_eq!(replica.stuck(&primary(0)), Some(Stuck::Diverged), "{replica:?}");
        }

        assert_eq!(Replica { reached: (1, FORK), ..returned() }.stuck(&primary(0)), None);
    }
}
