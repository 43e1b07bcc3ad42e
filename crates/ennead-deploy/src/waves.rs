//! Decides whether new replicas start all at once.

use ennead_components::kubernetes::free_capacity;

use super::cluster::Cluster;
use super::settings::Settings;

/// In how many waves new replicas start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Waves {
    One,
    Two,
}

impl Waves {
    /// Where a deployment has its [`Self::surge`], unless its replica stops first.
    pub(super) const PATH: &str = "/spec/strategy/rollingUpdate/maxSurge";

    /// Returns one wave if new replicas of all these applications fit at once. Those that do not
    /// would start outside their home site, or take another's room.
    pub(super) async fn of(cluster: &Cluster, all: &[&Settings]) -> Self {
        let apps: Vec<_> = all.iter().map(|it| (&it.app, it.home.as_ref())).collect();
        let fit = Box::pin(free_capacity::fit(&cluster.api(), &apps)).await;
        if fit.unwrap_or(false) { Self::One } else { Self::Two }
    }

    pub(super) fn surge(self) -> &'static str {
        if self == Self::One { "100%" } else { "50%" }
    }
}
