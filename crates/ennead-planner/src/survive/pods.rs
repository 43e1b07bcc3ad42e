//! Determines whether each application keeps a replica after a loss, or gets a new one.
//!
//! Load balancers find a replica that is left without Kubernetes, but other applications need the
//! control plane for that. So does a new replica, which also needs a registry for its image, and
//! room.

use ennead_components::kubelet::Room;
use ennead_components::{Context, Options, home, kubernetes};
use ennead_model::{App, AppName, Fleet, components};

use super::layout::{Layout, servers};
use super::outcome::{Outcome, Reason, Verdict};
use super::set::Servers;

/// Seconds until a lost replica runs on another worker. Kubernetes gives up a silent worker's pods
/// after 40 s, and its leading controllers may have to be replaced first, in 12 s. The rest is an
/// estimate for the start. A guard is faster, but only if the worker's server is off.
const REPLACE_S: u32 = 60;

/// The applications, and the servers that start their replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pods {
    /// The applications that always run, without those with volumes.
    pub apps: Vec<PlacedApp>,
    pub workers: Servers,
    pub control_planes: Servers,
    /// The room of each worker, in the order of [`Pods::workers`].
    pub room: Vec<Room>,
    /// The size and the number of the replicas of each application that always runs.
    pub replicas: Vec<(Room, u32, ())>,
    /// The voters of Kubernetes' store.
    pub voters: Servers,
    pub registries: Servers,
}

/// The properties of an application that matter here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedApp {
    pub name: AppName,
    /// The workers over which it is spread: those of its home site, or all.
    pub workers: Servers,
    /// Number of its replicas on these workers.
    pub replicas: usize,
    /// Whether one more replica runs on one of the other workers.
    pub has_standby: bool,
    /// Whether it has ports but no route, so that it exists to be called by other applications.
    pub is_called: bool,
}

/// What is missing to start a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lack {
    /// An API server, or the majority of its store.
    ControlPlane,
    Registry,
    Room,
}

pub(super) fn place(fleet: &Fleet, options: &Options) -> Pods {
    let place_app = |app: &App| {
        let home = home::of_app(fleet, app);
        let has_standby = home.is_some_and(|home| kubernetes::has_standby(home, app));
        let workers = fleet.running(components::KUBELET);
        let workers = workers.filter(|node| home.is_none_or(|home| home.site == node.site));
        PlacedApp {
            name: app.name.clone(),
            workers: servers(fleet, workers),
            replicas: usize::try_from(app.replicas - u32::from(has_standby)).unwrap_or(usize::MAX),
            has_standby,
            is_called: app.route.is_none() && (app.port.is_some() || !app.ports.is_empty()),
        }
    };

    let counts = |app: &&App| app.replicas > 0 && app.schedule.is_none() && app.volumes.is_empty();
    let context = Context::new(fleet, options);
    let always = fleet.apps.values().filter(|app| app.schedule.is_none());
    Pods {
        room: fleet.running(components::KUBELET).map(|it| Room::of_worker(&context, it)).collect(),
        replicas: always.map(|app| (Room::of_replica(app), app.replicas, ())).collect(),
        apps: fleet.apps.values().filter(counts).map(place_app).collect(),
        workers: servers(fleet, fleet.running(components::KUBELET)),
        control_planes: servers(fleet, fleet.running(components::KUBERNETES)),
        voters: servers(fleet, fleet.running(components::KUBERNETES_ETCD)),
        registries: servers(fleet, fleet.running(components::REGISTRY)),
    }
}

impl Pods {
    pub(super) fn name(&self, index: usize) -> &str {
        self.apps.get(index).map_or("?", |app| app.name.as_str())
    }

    /// Returns what these servers lack to start a replica on a worker that has never run it.
    pub(super) fn lack(&self, side: Servers) -> Option<Lack> {
        let has_majority = self.voters.and(side).len() * 2 > self.voters.len();
        if !has_majority || self.control_planes.and(side).is_empty() {
            Some(Lack::ControlPlane)
        } else {
            self.registries.and(side).is_empty().then_some(Lack::Registry)
        }
    }

    /// If not all replicas fit, any of them may be the one that stays out.
    fn all_fit(&self, side: Servers) -> bool {
        let left = self.workers.iter().zip(&self.room).filter(|(at, _)| side.has(*at));
        Room::first_misfit(left.map(|(_, room)| *room).collect(), self.replicas.clone()).is_none()
    }
}

/// Returns what happens to the first application that needs Kubernetes after a loss, if a worker is
/// left. `None` if none does.
pub(super) fn judge(layout: &Layout, side: Servers) -> Option<Verdict> {
    let (pods, lack) = (&layout.pods, layout.pods.lack(side));
    if let Some(at) = pods.apps.iter().position(|app| !keeps_a_replica(layout, app, side)) {
        let lack = lack.or_else(|| (!pods.all_fit(side)).then_some(Lack::Room));
        let outcome = lack.map_or(Outcome::UpAfter { seconds: REPLACE_S }, |_| Outcome::Down);
        return Some(Verdict::new(outcome, Reason::NoReplica { at, lack }));
    }

    // Calls stay in a site that has a replica, so they do not notice the loss of all other sites.
    let left = pods.workers.and(side);
    let is_unnoticed =
        left == pods.workers || layout.sites.iter().any(|(_, site)| site.and(pods.workers) == left);
    if is_unnoticed || lack != Some(Lack::ControlPlane) {
        return None;
    }
    let at = pods.apps.iter().position(|app| app.is_called)?;
    Some(Verdict::new(Outcome::Down, Reason::DeadReplica(at)))
}

/// Replicas are on as many workers and in as many sites as possible, but it is not known on which.
fn keeps_a_replica(layout: &Layout, app: &PlacedApp, side: Servers) -> bool {
    let lost = app.workers.minus(side);
    let sites_of = |servers: Servers| {
        layout.sites.iter().filter(|(_, site)| !site.and(servers).is_empty()).count()
    };

    lost.len() < app.replicas.min(app.workers.len())
        || sites_of(lost) < app.replicas.min(sites_of(app.workers))
        || (app.has_standby && layout.pods.workers.minus(app.workers).within(side))
}

/// Describes what happens to an application without replicas, in a sentence without a full stop.
pub(super) fn describe(layout: &Layout, at: usize, lack: Option<Lack>) -> String {
    let name = layout.pods.name(at);
    let then = match lack {
        None => "Kubernetes starts another",
        Some(Lack::ControlPlane) => "too little of Kubernetes is left to start another",
        Some(Lack::Registry) => "no registry is left to give another worker its image",
        Some(Lack::Room) => "the other workers may have no room for another",
    };
    format!("{name} may have no replica left, and {then}")
}
