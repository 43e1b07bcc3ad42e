//! Runs each of the guard's commands as a separate task that reports its result.

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::haproxy::PUBLIC_SOCKET;
use ennead_guard::after_fence::ReactionKind;
use ennead_guard::config::Config;
use ennead_guard::fence::ReactionOrder;
use ennead_guard::heartbeat::Heartbeats;
use ennead_guard::{Event, LeaseId, Request};
use ennead_model::NodeName;
use tokio::sync::mpsc::UnboundedSender;

use super::cloud::Cloud;
use super::cluster::{Elected, Reading};
use super::heartbeats::Monitor;
use super::reach::Prober;
use super::reaction;
use super::refuse;
use super::store::{Store, Voting};
use crate::etcd::Renewal;
use crate::haproxy::Haproxy;
use crate::world::World;

/// An event for the task that owns the guard.
#[derive(Debug)]
pub(crate) enum TaskEvent {
    /// An event for the guard itself.
    Guard(Event),
    /// The result of reading the cluster, or why it failed.
    Cluster(Request, Result<Box<Reading>, String>),
    /// The result of writing a vote.
    Voted(Voting),
    /// The answer to a grant that was sent at this time; `None` if there was none.
    Granted(u64, Option<(LeaseId, u64)>),
    /// The answer to a renewal that was sent at this time; `None` if there was none.
    Renewed(u64, LeaseId, Option<Renewal>),
    /// The result of a campaign: the election key at a revision; `None` if there was no answer.
    Campaigned(Option<(u64, Option<Elected>)>),
}

/// Everything that the tasks share.
#[derive(Debug)]
pub(crate) struct Tasks {
    pub(crate) world: Arc<dyn World>,
    pub(crate) config: Config,
    pub(crate) store: Arc<Store>,
    pub(crate) cloud: Cloud,
    pub(crate) prober: Prober,
    pub(crate) sender: UnboundedSender<TaskEvent>,
    pub(crate) monitor: Arc<Monitor>,
}

impl Tasks {
    pub(crate) fn heartbeats(&self) -> MutexGuard<'_, Heartbeats> {
        self.monitor.heartbeats()
    }

    /// Returns the time of this process's monotonic clock in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        self.monitor.now_ms()
    }

    /// Returns the time left until a moment on this process's clock.
    pub(crate) fn left(&self, until_ms: u64) -> Duration {
        Duration::from_millis(until_ms.saturating_sub(self.now_ms()))
    }

    /// Makes the guard read the cluster soon.
    pub(crate) fn report_change(&self) {
        // The receiver is gone when the guard ends.
        let _ = self.sender.send(TaskEvent::Guard(Event::Changed));
    }

    /// Runs a task and reports its result.
    pub(crate) fn start<F>(self: &Arc<Self>, task: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = TaskEvent> + Send + 'static,
    {
        let sender = self.sender.clone();
        let task = task(Arc::clone(self));
        tokio::spawn(async move {
            // The receiver is gone when the guard ends.
            let _ = sender.send(task.await);
        });
    }

    /// Carries out a reaction if it is for this node; otherwise leaves it for the other node's
    /// guard.
    pub(crate) fn react(self: &Arc<Self>, order: &ReactionOrder) {
        if *order.at() == self.config.node {
            return self.execute(order.doing(), order.dead().clone());
        }

        let at = order.at().clone();
        let stored = reaction::stored(order);
        let tasks = Arc::clone(self);
        tokio::spawn(async move {
            let Some((name, value)) = stored else { return };
            if let Err(error) = tasks.store.store_reaction(&at, &name, value).await {
                tracing::warn!(%at, %error, "a reaction was not stored for the node's guard");
            }
        });
    }

    /// Runs a reaction on this node, in the background.
    pub(crate) fn execute(self: &Arc<Self>, doing: ReactionKind, dead: NodeName) {
        let tasks = Arc::clone(self);
        tokio::spawn(async move {
            match doing {
                ReactionKind::MarkDown => tasks.mark_down(&dead).await,
                ReactionKind::Refuse => tasks.refuse(&dead).await,
            }
        });
    }

    /// Marks a dead node's servers as down in this node's load balancers.
    async fn mark_down(&self, dead: &NodeName) {
        let Some(socket) = &self.config.balancer_socket else {
            return tracing::warn!(%dead, "no load balancer is configured here");
        };
        self.mark_down_at(socket, dead).await;

        // Only the nodes of an entry have this one.
        let public = Utf8Path::new(PUBLIC_SOCKET);
        if self.world.exists(public) {
            self.mark_down_at(public, dead).await;
        }
    }

    async fn mark_down_at(&self, socket: &Utf8Path, dead: &NodeName) {
        let haproxy = Haproxy::at(&*self.world, socket);
        match haproxy.mark_down(dead).await {
            Ok(servers) => tracing::info!(%dead, ?servers, "marked down at the load balancer"),
            Err(error) => {
                return tracing::warn!(%dead, %error, "could not mark its servers as down");
            }
        }

        if !self.config.refuses {
            return;
        }

        let disconnected = async {
            let clients = haproxy.clients_of(dead).await.map_err(|it| it.to_string())?;
            refuse::disconnect(&*self.world, &clients).await.map_err(|it| it.to_string())
        };
        if let Err(error) = disconnected.await {
            tracing::warn!(%dead, %error, "clients that were connecting to it have to wait");
        }
    }

    /// Makes this node's kernel refuse connections to a dead node.
    async fn refuse(&self, dead: &NodeName) {
        if !self.config.refuses {
            return;
        }
        let Some(database) = self.config.databases.get(dead) else {
            return tracing::warn!(%dead, "its address is not known here");
        };

        match refuse::refuse(&*self.world, database.address).await {
            Ok(()) => tracing::info!(%dead, "connections to it are refused for a moment"),
            Err(error) => tracing::warn!(%dead, %error, "connections to it are not refused"),
        }
    }
}
