//! The memory and the CPUs that pods have not reserved on the workers.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ennead_model::{App, Home};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::api::{Api, Kind, Selector};
use super::client::ApiError;
use super::objects::prelude::*;
use super::objects::{Node, Objects, Pod};

/// Returns whether one more full set of replicas of all these applications fits beside the pods
/// that run now. An application with a home must fit there. One with a schedule or volumes needs
/// nothing, because its versions never overlap.
pub async fn fit(api: &Api<'_>, apps: &[(&App, Option<&Home>)]) -> Result<bool, ApiError> {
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

/// Returns the workers that accept pods, and what is free on each. `all` has pods and nodes.
pub(super) fn of_workers(all: &Objects) -> Vec<(&Node, Room)> {
    let mut workers = Vec::new();
    for node in all.nodes.iter().filter(|it| it.accepts_pods()) {
        let pods = all.pods.iter().filter(|pod| pod.is_on(node));
        let taken = pods.fold(Room::default(), |sum, pod| sum.plus(Room::of_pod(pod)));
        workers.push((node, Room::of(node.status.or_empty().allocatable.as_ref()).minus(taken)));
    }
    workers
}

/// Thousandths of bytes and of cores.
#[derive(Clone, Copy, Default)]
pub(super) struct Room {
    memory: i128,
    cpu: i128,
}

impl Room {
    fn of(amounts: Option<&BTreeMap<String, Quantity>>) -> Self {
        let amount = |name: &str| amounts.and_then(|it| it.get(name)).map_or(0, thousandths);
        Self { memory: amount("memory"), cpu: amount("cpu") }
    }

    pub(super) fn of_pod(pod: &Pod) -> Self {
        let resources =
            pod.spec.or_empty().containers.iter().filter_map(|it| it.resources.as_ref());
        let requests = resources.map(|it| Self::of(it.requests.as_ref()));
        requests.fold(Self::default(), Self::plus)
    }

    fn of_replica(app: &App) -> Self {
        Self { memory: i128::from(app.memory_mib) * (1000 << 20), cpu: i128::from(app.cpu_millis) }
    }

    pub(super) fn is_lacking(self) -> bool {
        self.memory < 0 || self.cpu < 0
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self { memory: self.memory + other.memory, cpu: self.cpu + other.cpu }
    }

    pub(super) fn minus(self, other: Self) -> Self {
        Self { memory: self.memory - other.memory, cpu: self.cpu - other.cpu }
    }
}

/// Reads a quantity as the API writes it, such as `50m` or `2Gi`.
fn thousandths(Quantity(quantity): &Quantity) -> i128 {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let factor: i128 = match quantity.trim_start_matches(char::is_numeric) {
        "m" => 1,
        "k" => 1_000_000,
        "M" => 1_000_000_000,
        "G" => 1_000_000_000_000,
        "Ki" => 1000 << 10,
        "Mi" => 1000 << 20,
        "Gi" => 1000 << 30,
        "Ti" => 1000 << 40,
        _ => 1000,
    };
    i128::from(number.parse::<i64>().unwrap_or(0)) * factor
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;
    use serde_json::{Value, json};

    use super::super::placement::SITE;
    use super::*;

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
