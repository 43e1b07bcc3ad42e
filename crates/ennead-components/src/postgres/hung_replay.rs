//! Finds a replica whose replay hangs, and restarts it without losing a commit.
//!
//! Such a replica still receives WAL and confirms commits, so it may have the only other copy of
//! one, and Patroni may elect it. After a restart, it reports only what it has replayed, and a
//! replica without that commit could win against it. So it is restarted only if the others have all
//! its WAL, or if it holds the lock, which Patroni keeps while it replays.
//!
//! Source: Patroni 4.0, `ha.py`: `recover`, `_is_healthiest_node`, `is_failover_possible`.

use std::time::Duration;

use ennead_host::clock::{Stopwatch, pause_for, wait_until};
use ennead_host::{Command, Host, files, procfs, with_causes};
use ennead_model::{Condition, Node, OnChange};
use serde::Deserialize;
use serde_json::json;

use super::action::Watch;
use super::client::{patronictl, query};
use super::members::{self, Member, Position};
use super::plan::data_directory;
use super::strict;
use crate::action::{file, succeeds, unit};
use crate::component::ComponentError;
use crate::processes::{Activity, title};
use crate::{Context, Declaration};

const UNIT: &str = "ennead-replay.service";
/// Exists while replay hangs, and says so. systemd removes it with the unit.
const MARK_PATH: &str = "/run/ennead-replay/hangs";
const HANGS: &str = "its replay hangs; `journalctl -u ennead-replay` says what happens next\n";

const ROUND: Duration = Duration::from_secs(3);
/// Rounds until replay counts as hung. Counting them ignores the time in which the whole server
/// was frozen.
const HUNG_ROUNDS: u32 = 5;
/// Rounds until a hung replica of a live primary is restarted. Nobody waits for that one.
const RESTART_ROUNDS: u32 = 10;
/// How long another replica may take to fetch the WAL of a hung one that holds the lock.
const FETCH_MAX: Duration = Duration::from_secs(12);
/// If all replicas hang at the same record, they must not pass the lock around.
const YIELD_EVERY: Duration = Duration::from_mins(10);
const ANSWER_MAX: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(250);

pub(super) fn add(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    let data = data_directory(context.options.postgres.version);
    let watch = Watch { member: node.name.to_string(), data, login: members::login() };
    let text = include_str!("templates/ennead-replay.service");
    let path = format!("/etc/systemd/system/{UNIT}");

    to.files.push(file(&path, text.replace("WATCH", &json!(watch).to_string())));
    to.units.push(unit(UNIT, OnChange::Restart, &[path.into()]));
}

/// Returns the condition that holds unless replay hangs.
pub(super) fn replays() -> Condition {
    succeeds(&["sh", "-c", r#"! cat "$0" >&2 2> /dev/null"#, MARK_PATH])
}

/// What the instance says about its replay: the row of `hung_replay.sql`.
#[derive(Deserialize)]
struct State {
    /// Whether it waits for something that it may wait for, such as more WAL or a query.
    waits: bool,
    /// The process that receives WAL.
    receiver: Option<u32>,
    #[serde(flatten)]
    position: Position,
}

/// Watches the process that replays. Never returns.
pub(super) async fn watch(host: &dyn Host, watch: &Watch) -> Result<bool, ComponentError> {
    let (mut last, mut still, mut yielded) = (None, 0, None);
    loop {
        pause_for(ROUND).await;

        let now = startup_process(&watch.data).and_then(|id| Some((id, Activity::of(id)?)));
        if now.is_none()
            && let Err(error) = strict::begin_if_confirmed(host, &watch.data).await
        {
            tracing::warn!("the primary may still commit alone: {}", with_causes(&error));
        }

        // A process that has run at all is not hung, however large its backlog.
        still =
            if now == last && now.is_some_and(|(_, it)| !it.wants_cpu()) { still + 1 } else { 0 };
        last = now;

        let mut hung = None;
        if let Some((id, activity)) = now.filter(|_| still >= HUNG_ROUNDS) {
            // Before it accepts connections, only a stopped process is known not to wait for WAL.
            let state = state(host).await;
            if activity.is_stopped() || state.as_ref().is_some_and(|it| !it.waits) {
                hung = Some((id, state));
            } else {
                still = 0;
            }
        }

        let Some((startup, state)) = hung else {
            files::remove(MARK_PATH.into())?;
            continue;
        };
        if !files::exists(MARK_PATH.into())? {
            tracing::warn!("replay hangs in the process {startup}");
            files::write(MARK_PATH.into(), HANGS)?;
        }

        let replica = Replica { host, watch, startup };
        if let Err(error) = replica.react(state, still, &mut yielded).await {
            tracing::warn!("replay still hangs: {}", with_causes(&error));
        }
    }
}

fn startup_process(data: &str) -> Option<u32> {
    let postmaster: u32 = postmaster_file(data).lines().next()?.parse().ok()?;

    let is_startup = |id: &u32| {
        let title = title(*id);
        let words: Vec<&str> = title.split_whitespace().skip(2).take(2).collect();
        matches!(words[..], ["startup"] | ["startup", "recovering" | "waiting"])
    };
    // It is among the first. A primary has none among its many processes.
    procfs::children(postmaster).into_iter().take(4).find(is_startup)
}

fn postmaster_file(data: &str) -> String {
    let text = files::read_text(format!("{data}/postmaster.pid").as_str().into());
    text.ok().flatten().unwrap_or_default()
}

/// Returns `None` if the instance does not answer, or is no replica.
async fn state(host: &dyn Host) -> Option<State> {
    let ask = query(include_str!("hung_replay.sql")).deadline(ANSWER_MAX);
    serde_json::from_slice(&host.run_ok(&ask).await.ok()?.stdout).ok()
}

/// This node's instance, whose replay hangs.
struct Replica<'a> {
    host: &'a dyn Host,
    watch: &'a Watch,
    startup: u32,
}

impl Replica<'_> {
    async fn react(
        &self,
        state: Option<State>,
        rounds: u32,
        yielded: &mut Option<Stopwatch>,
    ) -> Result<(), ComponentError> {
        // Nobody would start it again.
        if strict::cached_settings(&self.watch.data)?["pause"] == true {
            return Ok(());
        }

        let members = members::list(self.host).await?;
        match members.iter().find(|it| it.leads()) {
            Some(leader) if leader.name == self.watch.member => self.lead(&members, yielded).await,
            Some(_) if rounds >= RESTART_ROUNDS => self.follow(&members, state).await,
            // An election needs its true position.
            _ => Ok(()),
        }
    }

    /// Takes one step while another member holds the lock.
    async fn follow(&self, members: &[Member], state: Option<State>) -> Result<(), ComponentError> {
        let is_own = |member: &Member| member.name == self.watch.member;
        let votes = members.iter().any(|it| is_own(it) && it.votes());
        let Some(State { receiver, position, .. }) = state else {
            // Its position is unknown, which matters only while an election would count on it.
            return if votes { Ok(()) } else { self.signal("-KILL", self.startup).await };
        };
        let others = members.iter().filter(|it| !it.leads() && !is_own(it));
        let others = members::positions(self.host, &self.watch.login, others).await;

        // Its position must stand still, so that the others can reach it. Meanwhile, another
        // replica has to confirm the commits, and not one that hangs at the same record.
        if let Some(receiver) = receiver {
            let works = |(member, other): &(&Member, Option<Position>)| {
                member.streams() && other.is_some_and(|it| it.replayed > position.replayed)
            };
            if others.iter().any(works) {
                tracing::warn!("it stops receiving WAL, and leaves commits to other replicas");
                self.signal("-TERM", receiver).await?;
            }
            return Ok(());
        }

        let voters: Vec<_> = others.iter().filter(|(member, _)| member.votes()).collect();
        let is_only_voter = votes && voters.is_empty();
        let has_all = |other: Option<Position>| other.is_some_and(|it| it.end() >= position.end());
        if !is_only_voter && voters.iter().all(|(_, other)| has_all(*other)) {
            tracing::warn!("restarting PostgreSQL: the other replicas have all its WAL");
            self.signal("-KILL", self.startup).await?;
        }
        Ok(())
    }

    /// Ends a promotion that hangs.
    async fn lead(
        &self,
        members: &[Member],
        yielded: &mut Option<Stopwatch>,
    ) -> Result<(), ComponentError> {
        // From here on, it cannot become the primary and take writes that a successor would lack.
        self.signal("-STOP", self.startup).await?;
        let is_primary = query("SELECT NOT pg_is_in_recovery()").deadline(ANSWER_MAX);
        if self.host.run_ok(&is_primary).await.is_ok_and(|it| it.stdout_text().trim() == "t") {
            return self.signal("-CONT", self.startup).await;
        }

        // Until it has asked for WAL since its start, it does not know how much it has.
        let position = state(self.host).await.map(|it| it.position);
        let position = position.filter(|it| it.received.is_some());
        let may_yield = yielded.as_ref().is_none_or(|it| it.elapsed() > YIELD_EVERY);

        let mut successor = None;
        if let Some(position) = position.filter(|_| may_yield) {
            successor = self.successor(members, position.end()).await;
        }

        // That may have taken long. Without the lock, an election needs its true position.
        let members = members::list(self.host).await?;
        if !members.iter().any(|it| it.leads() && it.name == self.watch.member) {
            return Ok(());
        }

        if let Some(successor) = successor {
            tracing::warn!("yielding to {successor}, which has all its WAL");
            *yielded = Some(Stopwatch::start());
            self.ask_for_failover(successor).await;
        } else {
            tracing::warn!("restarting PostgreSQL, which then replays its WAL and is promoted");
        }
        self.signal("-KILL", self.startup).await
    }

    /// Waits for a replica that has received all WAL up to `end`. They follow the lock's holder,
    /// which also sends them what it has not replayed.
    async fn successor<'m>(&self, members: &'m [Member], end: u64) -> Option<&'m str> {
        let search = wait_until(FETCH_MAX, PAUSE, || async {
            let others = members.iter().filter(|it| !it.leads() && it.may_lead());
            let mut others = members::positions(self.host, &self.watch.login, others).await;
            others.retain(|(_, position)| position.is_some_and(|it| it.end() >= end));

            let rank = |(member, position): &(&Member, Option<Position>)| {
                (position.map(Position::end), position.map(|it| it.replayed), member.is_preferred())
            };
            let best = others.into_iter().max_by_key(rank);
            best.map(|(member, _)| member.name.as_str()).ok_or_else(String::new)
        });
        search.await.ok()
    }

    /// Returns when Patroni has refused, or waits for PostgreSQL to stop. A kill before that could
    /// restart and promote this instance, with the request still pending.
    async fn ask_for_failover(&self, successor: &str) {
        let failover = patronictl().args(["failover", "--force", "--candidate", successor]);
        let stops = async {
            while !postmaster_file(&self.watch.data).contains("\nstopping") {
                pause_for(PAUSE).await;
            }
        };
        tokio::select! {
            () = stops => {}
            answer = self.host.run(&failover) => match answer {
                Ok(output) => tracing::warn!("{}", output.stdout_text().lines().last().unwrap_or_default()),
                Err(error) => tracing::warn!("Patroni was not asked: {}", with_causes(&error)),
            },
        }
    }

    async fn signal(&self, signal: &str, process: u32) -> Result<(), ComponentError> {
        self.host.run_ok(&Command::new("kill").args([signal, &process.to_string()])).await?;
        Ok(())
    }
}
