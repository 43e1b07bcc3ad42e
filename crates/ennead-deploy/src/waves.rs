//! Decides whether new replicas start all at once.

use std::cmp::Reverse;

use ennead_kubernetes::api::{Api, Kind, Selector};
use ennead_kubernetes::client::ApiError;
use ennead_kubernetes::free_capacity::{Room, of_workers};
use ennead_kubernetes::objects::prelude::*;
use ennead_model::{App, Home};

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
        let fit = Box::pin(fit(&cluster.api(), &apps)).await;
        if fit.unwrap_or(false) { Self::One } else { Self::Two }
    }

    pub(super) fn surge(self) -> &'static str {
        if self == Self::One { "100%" } else { "50%" }
    }
}

/// Returns whether one more full set of replicas of all these applications fits beside the pods
/// that run now. An application with a home must fit there. One with a schedule or volumes needs
/// nothing, because its versions never overlap.
async fn fit(api: &Api<'_>, apps: &[(&App, Option<&Home>)]) -> Result<bool, ApiError> {
    let all = api.get(&[Kind::Pod, Kind::Node], Selector::EVERYWHERE).await?;
    let mut workers = of_workers(&all);

    // Those with the fewest choices come first.
    let mut apps = apps.to_vec();
    apps.retain(|(app, _)| app.schedule.is_none() && app.volumes.is_empty());
    apps.sort_by_key(|(app, home)| (home.is_none(), Reverse(app.memory_mib)));

    for (app, home) in apps {
        let needed = Room::of_replica(app);
        for _ in 0..app.replicas {
            let options = workers.iter_mut().filter(|(node, free)| {
                home.is_none_or(|home| home.site.as_str() == node.site())
                    && !free.minus(needed).is_lacking()
            });
            // The scheduler spreads replicas too, so a tighter packing would promise too much.
            let emptiest = options.max_by_key(|(_, free)| free.memory);
            let Some((_, free)) = emptiest else { return Ok(false) };
            *free = free.minus(needed);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;
    use serde_json::{Value, json};

    use super::*;
    use ennead_components::kubernetes::placement::SITE;

    fn node(name: &str, site: &str, taints: &[Value]) -> Value {
        json!({
            "kind": "Node", "metadata": { "name": name, "labels": { SITE: site } },
            "spec": { "taints": taints },
            "status": { "allocatable": { "memory": "2Gi", "cpu": "2" } },
        })
    }

    fn app(replicas: u32, memory_mib: u32, cpu_millis: u32) -> App {
        let app = json!({
            "name": "shop", "source": { "Image": "shop" }, "environment": {}, "secrets": [],
            "replicas": replicas, "memory_mib": memory_mib, "cpu_millis": cpu_millis, "disk_gib": 1,
        });
        serde_json::from_value(app).unwrap()
    }

    #[tokio::test]
    async fn replicas_fit_only_into_what_is_free_on_the_workers_that_they_may_use() {
        let container = json!({ "resources": { "requests": { "memory": "1Gi" } } });
        let pod = json!({ "kind": "Pod", "spec": { "nodeName": "a1", "containers": [container] } });
        let drained = node("a2", "ash", &[json!({ "effect": "NoSchedule" })]);
        let all =
            json!({ "items": [node("a1", "ash", &[]), drained, node("h1", "hil", &[]), pod] });
        let host = FakeHost::new("n1").answer("sh", 0, &all.to_string());
        let api = Api::of(&host).unwrap();

        let home = Home { site: "ash".parse().unwrap(), needs_standby: false };
        let (one, two) = (app(1, 1024, 50), app(2, 1024, 50));
        assert!(fit(&api, &[(&two, None), (&one, Some(&home))]).await.unwrap());
        assert!(!fit(&api, &[(&two, None), (&two, None)]).await.unwrap(), "3 GiB are free");
        assert!(!fit(&api, &[(&two, Some(&home))]).await.unwrap(), "1 GiB is free at home");
        assert!(!fit(&api, &[(&app(2, 1536, 50), None)]).await.unwrap(), "each needs one worker");
        assert!(!fit(&api, &[(&app(3, 64, 1500), None)]).await.unwrap(), "CPUs count too");

        let scheduled = App { schedule: Some("0 * * * *".to_owned()), ..app(1, 8192, 50) };
        assert!(fit(&api, &[(&scheduled, None)]).await.unwrap());
    }
}
