//! Spreads the replicas of an application again after a worker or a site has come back.
//!
//! Kubernetes schedules only new pods. When a failed worker comes back, all replicas are still
//! together on another one, and the next failure would stop the application. So this evicts one of
//! them, and its replacement starts on the worker that has none. It also evicts replicas that had
//! to start outside their home site. Every control plane does this, and all choose the same pod.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::component::ComponentError;
use ennead_components::kubernetes::NAME;
use ennead_components::kubernetes::placement::{HOME_ANNOTATION, SKEW_ANNOTATION};
use ennead_host::Host;
use ennead_host::clock::now;
use jiff::Timestamp;

use crate::api::{Api, Kind, Selector};
use crate::objects::prelude::*;
use crate::objects::{Objects, timestamp};

/// How long to leave an application alone after its newest replica started. If the empty worker has
/// too little memory for the replica, it starts elsewhere and is evicted again, once per interval.
const SETTLED: Duration = Duration::from_mins(10);

/// The worker that was just put back into use. If there is one, pods that have just started may
/// move too.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Returned<'a> {
    None,
    /// Some worker, which is ready for pods by now.
    Unnamed,
    Worker(&'a str),
}

/// Evicts the pods that have to move.
pub(super) async fn spread(
    host: &dyn Host,
    returned: Returned<'_>,
) -> Result<bool, ComponentError> {
    let api = Api::of(host)?;
    let all = api.get(&[Kind::Node, Kind::Pod], Selector::default()).await?;
    let crowded = crowded(&all, returned, now());

    if all.pods.iter().any(|pod| pod.node().is_empty()) {
        super::slow_stops::make_room(host).await;
    }

    for pod in &crowded {
        api.evict(pod).await?;
        tracing::info!(%pod, component = %NAME, "moves to a worker or site without a replica");
    }
    Ok(!crowded.is_empty())
}

/// A pod of a deployment.
struct Pod<'a> {
    name: &'a str,
    node: &'a str,
    /// Whether it may move: ready, not being deleted and, unless a worker has just returned, not
    /// new.
    is_settled: bool,
    /// Its application's home site.
    home: Option<&'a str>,
    /// With a standby: how many more pods the scheduler allows in one site than in another.
    skew_max: Option<usize>,
}

/// Returns one pod of each application that has no replica on one worker or site, but several on
/// another.
fn crowded<'a>(all: &'a Objects, returned: Returned<'_>, now: Timestamp) -> Vec<&'a str> {
    let mut nodes = BTreeMap::new();
    for node in all.nodes.iter().filter(|it| it.is_ready()) {
        let name = node.name();
        // Kubernetes removes the taint of a returned worker only after a moment.
        if node.accepts_pods() || returned == Returned::Worker(name) {
            nodes.insert(name, node.site());
        }
    }

    let mut apps: BTreeMap<&str, Vec<Pod<'_>>> = BTreeMap::new();
    for pod in &all.pods {
        let owner = pod.metadata.owner_references.iter().flatten().next();
        let Some(owner) = owner.filter(|it| it.kind == "ReplicaSet") else { continue };

        let begun = pod.metadata.creation_timestamp.as_ref().map(timestamp);
        let age = begun.map(|begun| now.duration_since(begun));
        let is_old = age.is_some_and(|age| age.as_secs_f64() >= SETTLED.as_secs_f64());
        apps.entry(owner.uid.as_str()).or_default().push(Pod {
            name: pod.name(),
            node: pod.node(),
            is_settled: pod.serves() && (is_old || returned != Returned::None),
            home: pod.annotation(HOME_ANNOTATION),
            skew_max: pod.annotation(SKEW_ANNOTATION).and_then(|it| it.parse().ok()),
        });
    }

    let settled = apps.values().filter(|pods| pods.iter().all(|pod| pod.is_settled));
    settled.filter_map(|pods| pod_to_move(&nodes, pods)).collect()
}

/// Returns a pod to move, if any. Nothing moves while a pod is on a node that accepts no pods.
fn pod_to_move<'a>(nodes: &BTreeMap<&'a str, &'a str>, pods: &[Pod<'a>]) -> Option<&'a str> {
    let mut by_node: BTreeMap<&str, Vec<&str>> =
        nodes.keys().map(|node| (*node, Vec::new())).collect();
    let mut by_site: BTreeMap<&str, Vec<&str>> =
        nodes.values().map(|site| (*site, Vec::new())).collect();
    for pod in pods {
        by_node.get_mut(pod.node)?.push(pod.name);
        by_site.get_mut(nodes.get(pod.node)?)?.push(pod.name);
    }

    let first = pods.first()?;
    let Some((home, at_home)) = first.home.and_then(|home| by_site.remove_entry(home)) else {
        return from_fullest(&by_node).or_else(|| from_fullest(&by_site));
    };
    if let Some(pod) = misplaced(&at_home, by_site.into_values().collect(), first.skew_max) {
        return Some(pod);
    }

    by_node.retain(|node, _| nodes.get(node) == Some(&home));
    from_fullest(&by_node)
}

/// Returns a pod that belongs at home, or one that must become the standby. `away` has the pods of
/// each other site.
fn misplaced<'a>(
    at_home: &[&'a str],
    mut away: Vec<Vec<&'a str>>,
    skew_max: Option<usize>,
) -> Option<&'a str> {
    let fullest = away.iter_mut().max_by_key(|pods| pods.len())?;
    let Some(pod) = fullest.pop() else {
        return at_home
            .first()
            .copied()
            .filter(|_| skew_max.is_some_and(|skew| at_home.len() > skew));
    };

    let Some(skew_max) = skew_max else { return Some(pod) };
    let keeps_standby = away.iter().any(|pods| !pods.is_empty());
    // After `ennead app scale`, the scheduler may refuse another pod in the home site.
    let fits = at_home.len() < skew_max + away.iter().map(Vec::len).min()?;
    (at_home.is_empty() || keeps_standby && fits).then_some(pod)
}

/// Returns a pod of the place with the most pods, if it has several and another place has none.
fn from_fullest<'a>(places: &BTreeMap<&str, Vec<&'a str>>) -> Option<&'a str> {
    let most = places.values().max_by_key(|pods| pods.len())?;
    let is_one_empty = places.values().any(Vec::is_empty);
    most.iter().min().copied().filter(|_| is_one_empty && most.len() > 1)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use ennead_components::kubernetes::placement::SITE;

    /// Each has a name, a site, whether it is ready, and perhaps a taint.
    const NODES: &str = "a1 ash True, a2 ash True, h1 hil True";

    fn ready(status: &str) -> Value {
        json!({ "conditions": [{ "type": "Ready", "status": status }] })
    }

    fn cluster(nodes: &str, places: &[(&str, &str)], annotations: &Value) -> Objects {
        let mut all = Vec::new();
        for node in nodes.split(", ") {
            let words: Vec<&str> = node.split(' ').collect();
            let taints = Vec::from_iter(words.get(3).map(|it| json!({ "effect": it })));
            all.push(json!({
                "kind": "Node", "metadata": { "name": words[0], "labels": { SITE: words[1] } },
                "spec": { "taints": taints }, "status": ready(words[2]),
            }));
        }
        for (number, (node, begun)) in places.iter().enumerate() {
            let metadata = json!({
                "name": format!("web-{number}"), "annotations": annotations,
                "ownerReferences": [{ "kind": "ReplicaSet", "uid": "7" }],
                "creationTimestamp": format!("2026-01-01T{begun}Z"),
            });
            all.push(json!({
                "kind": "Pod", "metadata": metadata,
                "spec": { "nodeName": node }, "status": ready("True"),
            }));
        }
        Objects::of(&all)
    }

    fn moved(nodes: &str, places: &[(&str, &str)]) -> Vec<String> {
        moved_to(Returned::None, nodes, places)
    }

    fn moved_to(returned: Returned<'_>, nodes: &str, places: &[(&str, &str)]) -> Vec<String> {
        let now = "2026-01-01T12:00:00Z".parse().unwrap();
        let all = cluster(nodes, places, &json!({}));
        crowded(&all, returned, now).into_iter().map(str::to_owned).collect()
    }

    const OLD: &str = "11:00:00";

    #[test]
    fn one_replica_moves_to_a_worker_or_site_without_any() {
        assert_eq!(moved(NODES, &[("a1", OLD), ("a1", OLD)]), ["web-0"]);
        assert_eq!(moved(NODES, &[("a1", OLD), ("a2", OLD)]), ["web-0"], "Hillsboro has none");
        assert!(moved(NODES, &[("a1", OLD), ("h1", OLD)]).is_empty());
        assert!(moved(NODES, &[("a1", OLD)]).is_empty());
        assert!(moved(NODES, &[("a1", OLD), ("a1", OLD), ("a2", OLD), ("h1", OLD)]).is_empty());
    }

    #[test]
    fn replicas_return_home_except_for_a_standby() {
        let moved = |nodes: &str, skew: &str, places: &[&str]| {
            let places: Vec<_> = places.iter().map(|node| (*node, OLD)).collect();
            let annotations = json!({ HOME_ANNOTATION: "ash", SKEW_ANNOTATION: skew });
            let all = cluster(nodes, &places, &annotations);
            crowded(&all, Returned::None, "2026-01-01T12:00:00Z".parse().unwrap()).join(" ")
        };

        assert_eq!(moved(NODES, "", &["a1", "a2", "a1"]), "");
        assert_eq!(moved(NODES, "", &["a1", "h1"]), "web-1");
        assert_eq!(moved(NODES, "", &["a1", "a1"]), "web-0");

        assert_eq!(moved(NODES, "1", &["a1", "h1"]), "");
        assert_eq!(moved(NODES, "1", &["a1", "a2"]), "web-0", "none stands by");
        assert_eq!(moved(NODES, "1", &["h1", "h1"]), "web-1");
        assert_eq!(moved(NODES, "1", &["h1"]), "web-0", "after `ennead app scale`");
        assert_eq!(moved(NODES, "3", &["a1", "a2", "h1", "h1"]), "web-3");
        assert_eq!(moved(NODES, "1", &["a1", "a2", "h1", "h1"]), "", "it would start there again");

        assert_eq!(moved(&NODES.replace("ash True", "ash Unknown"), "", &["h1", "h1"]), "");
    }

    #[test]
    fn nothing_moves_while_something_changes_or_a_worker_takes_no_pods() {
        assert!(moved(NODES, &[("a1", OLD), ("a1", "11:55:00")]).is_empty());

        let busy = NODES.replace("hil True", "hil True NoSchedule");
        assert!(moved(&busy, &[("a1", OLD), ("a2", OLD)]).is_empty());
        let new = [("a1", "11:55:00"), ("a2", "11:55:00")];
        assert_eq!(
            moved_to(Returned::Worker("h1"), &busy, &new),
            ["web-0"],
            "its taint goes a moment later"
        );

        let lost = NODES.replace("hil True", "hil Unknown");
        assert!(moved(&lost, &[("a1", OLD), ("a2", OLD)]).is_empty());
    }
}
