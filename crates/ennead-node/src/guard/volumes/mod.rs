//! Moves the volumes of applications away from a dead worker. [`ennead_guard::move_volumes`]
//! decides.
//!
//! Every guard beside an API server asks the workers which volumes they have. The answers only
//! decide when to query the cloud, whose API is rate-limited.

mod mover;
mod records;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_components::guard::VOLUMES_PATH;
use ennead_guard::config::Volumes;
use ennead_host::clock::{Stopwatch, pause_for, timeout};
use ennead_model::{NodeName, VolumeName};
use futures::future::{join, join_all};

use super::tasks::Tasks;
use crate::world::World;

/// Interval between requests to a worker, and timeout for its answer.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long a worker must be silent before a guard votes that it is dead. A power-off ends all of
/// its pods, so this is far longer than any stall of a busy machine.
const SILENT_MIN: Duration = Duration::from_secs(15);
/// Interval between queries to the cloud while a volume is missing.
const QUERY_OFTEN: Duration = Duration::from_secs(4);
/// Interval between those queries after [`PATIENCE`].
const QUERY_SELDOM: Duration = Duration::from_mins(1);
const PATIENCE: Duration = Duration::from_secs(90);

/// A worker's answer.
enum Answer {
    Volumes(BTreeSet<VolumeName>),
    /// The worker runs, but its daemon does not.
    Refused,
    Silent,
}

/// What this guard has heard from the workers.
#[derive(Debug, Default)]
struct Heard {
    /// The workers whose daemons answer.
    answering: BTreeSet<NodeName>,
    /// How long each silent worker has been silent.
    silent: BTreeMap<NodeName, Stopwatch>,
    /// When the cloud last showed silent workers as off or changing.
    not_running: BTreeMap<NodeName, Stopwatch>,
    /// How long each missing volume has not been listed by any worker.
    missing: BTreeMap<VolumeName, Stopwatch>,
}

struct Watch<'a> {
    tasks: &'a Tasks,
    volumes: &'a Volumes,
    heard: Mutex<Heard>,
}

/// Watches the volumes, and starts over whenever their list changes. Never returns.
pub(crate) async fn watch(tasks: Arc<Tasks>) {
    let current = || serde_json::from_str::<Volumes>(&tasks.world.read(VOLUMES_PATH.into())?).ok();

    loop {
        let watched = current();
        let changed = async {
            while current() == watched {
                pause_for(INTERVAL).await;
            }
        };
        let Some(volumes) = &watched else {
            changed.await;
            continue;
        };

        let watch = Watch { tasks: &tasks, volumes, heard: Mutex::default() };
        tokio::select! {
            biased;
            () = changed => {}
            ((), ()) = join(watch.listen(), watch.rescue_missing()) => {}
        }
    }
}

impl Watch<'_> {
    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks the workers, and votes on those that are silent.
    async fn listen(&self) {
        let workers = &self.tasks.config.workers;
        let mut voted = BTreeSet::new();
        loop {
            let daemons =
                workers.values().map(|it| SocketAddrV4::new(it.address, self.volumes.port));
            let requests = join_all(daemons.map(|daemon| ask(&*self.tasks.world, daemon)));
            let (answers, ()) = tokio::join!(requests, pause_for(INTERVAL));
            let dead = self.note(workers.keys().zip(answers));

            for worker in dead.union(&voted) {
                if let Err(error) = self.vote(worker, dead.contains(worker)).await {
                    tracing::debug!(%worker, %error, "the vote on a worker was not written");
                }
            }
            voted = dead;
        }
    }

    /// Records the workers' answers. Returns the workers that have been silent for [`SILENT_MIN`].
    fn note<'n>(
        &self,
        answers: impl Iterator<Item = (&'n NodeName, Answer)>,
    ) -> BTreeSet<NodeName> {
        let mut heard = self.heard();
        let before = std::mem::take(&mut *heard);
        let mut listed = BTreeSet::new();
        let since = |watch: Option<&Stopwatch>| watch.copied().unwrap_or_else(Stopwatch::start);

        for (worker, answer) in answers {
            match answer {
                Answer::Volumes(volumes) => {
                    heard.answering.insert(worker.clone());
                    listed.extend(volumes);
                }
                Answer::Refused => {}
                Answer::Silent => {
                    if let Some(seen_off) = before.not_running.get(worker) {
                        heard.not_running.insert(worker.clone(), *seen_off);
                    }
                    heard.silent.insert(worker.clone(), since(before.silent.get(worker)));
                }
            }
        }

        for name in self.volumes.groups.iter().flatten() {
            if !listed.contains(name) {
                heard.missing.insert(name.clone(), since(before.missing.get(name)));
            }
        }

        let dead = heard.silent.iter().filter(|(_, since)| since.elapsed() >= SILENT_MIN);
        dead.map(|(worker, _)| worker.clone()).collect()
    }

    /// Queries the cloud while a volume is missing or a worker is silent. Silence is enough,
    /// because another worker may falsely list the silent one's volumes.
    async fn rescue_missing(&self) {
        let config = &self.tasks.config;
        if !config.leaders.contains(&config.node) {
            return;
        }

        let mut queried: Option<Stopwatch> = None;
        let mut reported = String::new();
        loop {
            pause_for(INTERVAL / 4).await;
            let newest = {
                let heard = self.heard();
                heard.missing.values().chain(heard.silent.values()).map(Stopwatch::elapsed).min()
            };
            let Some(newest) = newest else { continue };
            let interval = if newest > PATIENCE { QUERY_SELDOM } else { QUERY_OFTEN };
            if queried.is_some_and(|at| at.elapsed() < interval) {
                continue;
            }

            let problem = Box::pin(self.rescue()).await.err().unwrap_or_default();
            if !problem.is_empty() && problem != reported {
                tracing::warn!("volumes cannot move: {problem}");
            }
            queried = Some(Stopwatch::start());
            reported = problem;
        }
    }
}

async fn ask(world: &dyn World, daemon: SocketAddrV4) -> Answer {
    match timeout(INTERVAL, world.download(daemon)).await {
        Some(Ok(text)) => serde_json::from_slice(&text).map_or(Answer::Refused, Answer::Volumes),
        Some(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Answer::Refused,
        _ => Answer::Silent,
    }
}
