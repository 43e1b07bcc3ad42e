//! Executes the steps that move volumes, while this guard holds the lock.
//!
//! 1. **Take the lock** in etcd, and renew it before each step: one attachment takes up to 30 s.
//!    If this guard dies, the lock expires after [`LOCK_TIME`].
//! 2. **Fence** the dead worker: count the fence in etcd, request the power-off, and wait until the
//!    cloud confirms it. If the guard dies between the count and the request, no guard repeats the
//!    request until that count has expired.
//! 3. **Detach** the volume from the worker that is off. A crash after that leaves it detached, and
//!    another guard attaches it once it has been missing for [`ABANDONED_AFTER`].
//! 4. **Attach** it to another worker, whose daemon mounts it.
//!
//! The cloud is observed again before each step, and [`next_step`] chooses from that, also when to
//! switch the worker on again. So the next guard continues wherever this one has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::kubernetes::kubectl;
use ennead_components::kubernetes::pod_volumes::label;
use ennead_guard::ServerId;
use ennead_guard::message::{ActionState, ApiAnswer, ServerStatus};
use ennead_guard::move_volumes::{Step, Volume, Worker, next_step};
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::clock::{Stopwatch, timeout, wait_until};
use ennead_model::inventory::LABEL_MAINTENANCE;
use ennead_model::{NodeName, VolumeName};

use super::Watch;
use super::records::LOCK_TIME;
use crate::etcd::Renewal;
use crate::guard::cloud::status_of;
use crate::problem::chain;
use crate::world::World;

/// How long a volume must be missing before a guard attaches it. Until then, an operation may be
/// moving it.
const ABANDONED_AFTER: Duration = Duration::from_secs(40);
/// Requests end this long before the lock expires, so that none arrives after another guard's.
const LOCK_MARGIN: Duration = Duration::from_secs(10);
/// How long a worker that was off may stay silent: a boot, plus the time between two queries.
const BOOT_MAX: Duration = Duration::from_mins(3);
const CONFIRM_MAX: Duration = Duration::from_secs(30);
const CONFIRM_EVERY: Duration = Duration::from_secs(1);
const COMMAND_MAX: Duration = Duration::from_secs(5);

/// The volumes and workers, according to the cloud and the guards.
struct State {
    volumes: BTreeMap<VolumeName, Volume>,
    workers: BTreeMap<NodeName, Worker>,
}

impl Watch<'_> {
    /// Takes every step that is possible now. If one fails, returns the reason.
    pub(super) async fn rescue(&self) -> Result<(), String> {
        let client = self.client(RetryPolicy::default()).await?;
        let state = timeout(LOCK_TIME, self.observe(&client)).await;
        let Some(state) = state else { return Err("the cloud does not answer".to_owned()) };
        if self.step(&state?).is_none() {
            return Ok(());
        }

        let Some(lease) = self.lock().await.map_err(|error| chain(&error))? else { return Ok(()) };
        let mut detached = BTreeSet::new();
        loop {
            let locked = Stopwatch::start();
            let renewal = self.tasks.store.etcd.renew(lease).await;
            if renewal.map_err(|error| chain(&error))? == Renewal::Gone {
                return Err("the lock has expired".to_owned());
            }
            let left = || LOCK_TIME.saturating_sub(LOCK_MARGIN).saturating_sub(locked.elapsed());
            let taken = timeout(left(), self.take_step(&client, &mut detached, left)).await;

            // After a timeout, a request may still be on its way, so the lock has to expire.
            let taken = taken.ok_or("the cloud is slow, so the next guard continues")?;
            if taken != Ok(true) {
                self.tasks.store.revoke(lease).await;
                return taken.map(drop);
            }
        }
    }

    async fn client(&self, policy: RetryPolicy) -> Result<Client, String> {
        let (world, cloud) = (&self.tasks.world, &self.tasks.config.cloud);
        world.cloud(&cloud.endpoint, &world.cloud_token(&cloud.token).await?, policy)
    }

    /// Returns whether there was a step to take.
    async fn take_step(
        &self,
        client: &Client,
        detached: &mut BTreeSet<VolumeName>,
        left: impl Fn() -> Duration,
    ) -> Result<bool, String> {
        // A server that refuses a detach may be starting again, so its status is checked before a
        // retry.
        let once = self.client(RetryPolicy { tries_max: 1, ..RetryPolicy::default() }).await?;

        let mut state = self.observe(client).await?;
        for (name, volume) in &mut state.volumes {
            if detached.contains(name) {
                volume.is_abandoned = true;
            }
        }
        let Some(step) = self.step(&state) else { return Ok(false) };
        // A guard that was stalled must not act on outdated data.
        if left().is_zero() {
            return Err("the lock has expired".to_owned());
        }

        let server = |worker: &NodeName| state.workers[worker].server;
        match step {
            Step::Fence(worker) => self.fence(&worker, server(&worker), left).await?,
            Step::Detach(volume, worker) => {
                tracing::info!(%volume, %worker, "detaching it, because the worker is off");
                let detach = once.ensure_volume_off(state.volumes[&volume].id, server(&worker).0);
                let (result, ()) =
                    tokio::join!(detach, forget_pods(&*self.tasks.world, &worker, &volume));
                result.map_err(|error| chain(&error))?;
                detached.insert(volume);
            }
            Step::PowerOn(worker) => {
                client.ensure_running(server(&worker).0).await.map_err(|error| chain(&error))?;
                tracing::info!(%worker, "switched it on again");
            }
            Step::Attach(volume, worker) => {
                let attached =
                    client.ensure_volume_at(state.volumes[&volume].id, server(&worker).0);
                attached.await.map_err(|error| chain(&error))?;
                tracing::info!(%volume, %worker, "attached it");
            }
        }
        Ok(true)
    }

    fn step(&self, state: &State) -> Option<Step> {
        next_step(&self.volumes.groups, &state.volumes, &state.workers)
    }

    async fn observe(&self, client: &Client) -> Result<State, String> {
        let config = &self.tasks.config;
        let selector = format!("managed-by=ennead,platform={}", config.scope);
        // The order matters: a server's status must not be older than the volume's attachment.
        let volumes = client.volumes(&selector).await.map_err(|error| chain(&error))?;
        let servers = client.servers(&selector).await.map_err(|error| chain(&error))?;
        let mut state = State { volumes: BTreeMap::new(), workers: BTreeMap::new() };

        for name in self.volumes.groups.iter().flatten() {
            let cloud_name = format!("{}-{name}", config.scope);
            let Some(remote) = volumes.iter().find(|it| it.name == cloud_name) else { continue };
            let is_abandoned =
                self.heard().missing.get(name).is_some_and(|it| it.elapsed() > ABANDONED_AFTER);
            let volume = Volume {
                id: remote.id,
                location: remote.location.name.clone(),
                server: remote.attached_to().map(ServerId),
                is_abandoned,
            };
            state.volumes.insert(name.clone(), volume);
        }

        for name in config.workers.keys() {
            let Some(server) = servers.iter().find(|it| it.name == name.as_str()) else { continue };
            let status = status_of(server);
            let network = server.private_net.first().map(|it| it.network);
            let near = servers.iter().filter(|other| {
                other.location.name == server.location.name
                    && other.private_net.iter().any(|it| Some(it.network) == network)
            });
            let near: BTreeSet<String> = near.map(|it| it.name.clone()).collect();

            let (answers, is_silent, may_boot) = {
                let mut heard = self.heard();
                if status != ServerStatus::Running {
                    heard.not_running.insert(name.clone(), Stopwatch::start());
                }
                let may_boot =
                    heard.not_running.get(name).is_some_and(|it| it.elapsed() < BOOT_MAX);
                (heard.answering.contains(name), heard.silent.contains_key(name), may_boot)
            };

            let worker = Worker {
                server: ServerId(server.id),
                location: server.location.name.clone(),
                status,
                is_in_use: !server.labels.contains_key(LABEL_MAINTENANCE),
                answers,
                is_dead: is_silent && !may_boot && self.is_dead(name, &near).await?,
                is_fenced: is_silent && self.was_fenced(name).await?,
            };
            state.workers.insert(name.clone(), worker);
        }

        Ok(state)
    }

    /// Has a worker switched off, and waits until the cloud says that it is.
    async fn fence(
        &self,
        worker: &NodeName,
        server: ServerId,
        left: impl Fn() -> Duration,
    ) -> Result<(), String> {
        self.count_fence(worker).await?;
        tracing::warn!(%worker, "switching it off: it has volumes, and answers no guard");

        let cloud = &self.tasks.cloud;
        let mut answer = cloud.power_off(server, &left).await;
        if matches!(answer, ApiAnswer::Refused(_)) {
            // The first request may have met a dead connection.
            answer = cloud.power_off(server, &left).await;
        }
        let (ApiAnswer::Accepted(action) | ApiAnswer::WasOff(action) | ApiAnswer::MaybeOff(action)) =
            answer
        else {
            return Err(format!("the cloud did not accept the power-off of {worker}: {answer:?}"));
        };

        let confirmed = wait_until(CONFIRM_MAX, CONFIRM_EVERY, || async {
            let is_off = cloud.action(action).await == ActionState::Success
                && cloud.server(server).await == Some(ServerStatus::Off);
            if is_off { Ok(()) } else { Err(String::new()) }
        });
        confirmed.await.map_err(|_| format!("the cloud has not confirmed that {worker} is off"))
    }
}

/// Tells Kubernetes that a worker that is off has no volume and no pods. If this fails, the
/// worker's taint or its own daemon does the same later.
async fn forget_pods(world: &dyn World, worker: &NodeName, volume: &VolumeName) {
    let unlabel =
        kubectl().args(["label", "node", worker.as_str(), &format!("{}-", label(volume))]);
    let on_worker = format!("--field-selector=spec.nodeName={worker}");
    let delete = kubectl().args(["delete", "pods", &on_worker, "--force", "--wait=false"]);

    for command in [unlabel, delete] {
        if let Err(error) = world.run(&command.deadline(COMMAND_MAX)).await {
            tracing::warn!(%worker, %error, "Kubernetes was not told that it is off");
        }
    }
}
