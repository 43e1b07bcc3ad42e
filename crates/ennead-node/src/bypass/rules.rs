//! Decides where pods' calls go. Only parsed addresses and ports become part of a rule.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use ennead_components::bypass::TABLE;
use ennead_kubernetes::objects::prelude::*;
use ennead_kubernetes::objects::{EndpointSlice, Service};

use super::{State, States, unreachable};

/// The ready replicas behind each TCP port of a service.
pub(super) type Services = BTreeMap<SocketAddrV4, BTreeSet<SocketAddrV4>>;

fn socket(address: &str, port: i32) -> Option<SocketAddrV4> {
    Some(SocketAddrV4::new(address.parse().ok()?, port.try_into().ok()?))
}

/// Reads Kubernetes' lists of services and of their endpoints.
pub(super) fn services(services: &[Service], slices: &[EndpointSlice]) -> Services {
    let mut found = Services::new();
    for slice in slices {
        let name = slice.label("kubernetes.io/service-name");
        let owner = services.iter().find(|it| {
            it.metadata.namespace == slice.metadata.namespace && Some(it.name()) == name
        });
        let Some(spec) = owner.and_then(|it| it.spec.as_ref()) else { continue };

        for port in slice.ports.iter().flatten().filter(|it| it.protocol.or_empty() == "TCP") {
            // Without a name, the service leaves it out, but the slice has an empty one.
            let outer =
                spec.ports.iter().flatten().find(|it| it.name.or_empty() == port.name.or_empty());
            let service = outer.and_then(|it| socket(spec.cluster_ip.or_empty(), it.port));
            let Some(service) = service else { continue };
            let endpoints = slice.endpoints.iter().flatten();
            let ready = endpoints
                .filter(|it| it.conditions.as_ref().and_then(|it| it.ready).unwrap_or(true));
            let replicas = ready.filter_map(|it| socket(it.addresses.first()?, port.port?));
            found.entry(service).or_default().extend(replicas);
        }
    }
    found
}

/// Returns the state of a pod's worker, and whether it is far. This node's own pods are healthy.
fn rank(pod: Ipv4Addr, states: &States) -> (State, bool) {
    let found = states.iter().find(|(worker, _)| worker.pods.is_some_and(|it| it.contains(pod)));
    found.map_or((State::Healthy, false), |(worker, state)| (*state, worker.is_far))
}

/// Returns the best replicas of each service that also has some on a worse worker.
pub(super) fn detours(services: &Services, states: &States) -> Services {
    let rank_of = |replica: &SocketAddrV4| rank(*replica.ip(), states);
    let mut detours = services.clone();
    detours.retain(|_, replicas| {
        let Some(best) = replicas.iter().map(rank_of).min() else { return false };
        let has_worse = replicas.iter().any(|it| rank_of(it).0 > best.0);
        replicas.retain(|it| rank_of(it) == best);
        has_worse
    });
    detours
}

/// Returns one transaction of nftables that replaces all rules.
pub(super) fn script(detours: &Services, states: &States) -> String {
    let mut lines = vec![format!(
        "table {TABLE} {{}}
delete table {TABLE}
table {TABLE} {{
  chain detour {{ type nat hook prerouting priority -110; }}
  chain hairpin {{ type nat hook postrouting priority 90; }}
  chain refuse {{ type filter hook forward priority -10; }}
}}"
    )];
    let mut add = |rule: String| lines.push(format!("add rule {TABLE} {rule}"));

    for (service, replicas) in detours {
        let calls = format!("ip daddr {} tcp dport {}", service.ip(), service.port());
        for (index, replica) in replicas.iter().enumerate() {
            let (left, pod) = (replicas.len() - index, replica.ip());
            add(format!("detour {calls} numgen random mod {left} 0 dnat to {replica}"));
            // A replica may call its own service.
            add(format!("hairpin ip saddr {pod} ip daddr {pod} masquerade"));
        }
    }
    for pods in unreachable(states).filter_map(|worker| worker.pods) {
        add(format!("refuse ip daddr {pods} meta l4proto tcp reject with tcp reset"));
    }
    lines.join("\n") + "\n"
}

/// Returns a filter for `ss`, if a line of `conntrack` is an open call that may never end.
pub(super) fn hanging(line: &str, states: &States, detours: &Services) -> Option<String> {
    let values: Vec<&str> = line.split(' ').filter_map(|it| Some(it.split_once('=')?.1)).collect();
    let [from, to, from_port, to_port, ..] = values[..] else { return None };
    // The caller knows only the service's address. The replica is the source of the answers.
    let replica = line.rsplit_once("src=")?.1.split(' ').next()?.parse().ok()?;

    let hangs = match rank(replica, states).0 {
        _ if line.contains("TIME_WAIT") => false,
        State::Unreachable => true,
        State::Partitioned => {
            let better = detours.get(&format!("{to}:{to_port}").parse().ok()?)?;
            better.iter().all(|it| *it.ip() != replica)
        }
        State::Healthy | State::Lossy => false,
    };
    hangs.then(|| format!("( src {from}:{from_port} and dst {to}:{to_port} )"))
}

#[cfg(test)]
mod tests {
    use ennead_components::bypass::Worker;
    use ennead_kubernetes::objects::{Kind, Objects};
    use ennead_model::fleet::Prefix;
    use serde_json::json;

    use super::*;

    /// Worker N has the pods 100.64.N.0/24. The third one is far.
    fn states(of: [State; 3]) -> States {
        let worker = |number: u8| Worker {
            name: format!("w{number}").parse().unwrap(),
            address: Ipv4Addr::new(10, 0, 0, number),
            is_far: number == 3,
            pods: Some(Prefix { address: Ipv4Addr::new(100, 64, number, 0), bits: 24 }),
        };
        (1..=3).map(worker).zip(of).collect()
    }

    #[test]
    fn calls_go_to_the_nearest_ready_replica_on_the_best_workers() {
        use State::{Healthy, Lossy, Unreachable};

        let endpoints = ["1.2", "2.2", "2.9", "3.2"].map(|end| {
            json!({ "addresses": [format!("100.64.{end}")], "conditions": { "ready": end != "2.9" } })
        });
        let service = json!({
            "metadata": { "name": "shop" },
            "spec": { "clusterIP": "100.127.0.5", "ports": [{ "port": 80 }] },
        });
        let list = Objects::of_kind(Kind::Service, &[service]).services;
        let metadata = json!({ "labels": { "kubernetes.io/service-name": "shop" } });
        let ports = json!([{ "name": "", "port": 8000, "protocol": "TCP" }]);
        let slices = [
            json!({ "metadata": metadata, "ports": ports, "endpoints": endpoints }),
            json!({ "metadata": metadata, "ports": null, "endpoints": null }),
        ];
        let slices = Objects::of_kind(Kind::EndpointSlice, &slices).endpoint_slices;

        for (of, expected) in [
            ([Healthy, Healthy, Healthy], "{}"),
            ([Lossy, Lossy, Lossy], "{}"),
            ([Unreachable, Healthy, Healthy], "{100.127.0.5:80: {100.64.2.2:8000}}"),
            ([Unreachable, Lossy, Healthy], "{100.127.0.5:80: {100.64.3.2:8000}}"),
            ([Unreachable, Lossy, Unreachable], "{100.127.0.5:80: {100.64.2.2:8000}}"),
        ] {
            assert_eq!(format!("{:?}", detours(&services(&list, &slices), &states(of))), expected);
        }
    }

    #[test]
    fn calls_are_closed_if_a_worker_is_unreachable_or_partitioned_and_replaceable() {
        let line = "tcp      6 431998 ESTABLISHED src=100.64.9.2 dst=100.127.0.5 sport=33682 \
                    dport=80 src=100.64.2.2 dst=100.64.9.2 sport=8000 dport=33682 [ASSURED] use=1";
        let filter = |second, better: &str| {
            let detour = ("100.127.0.5:80".parse().unwrap(), [better.parse().unwrap()].into());
            hanging(line, &states([State::Unreachable, second, State::Healthy]), &[detour].into())
        };
        assert_eq!(filter(State::Lossy, "100.64.3.2:8000"), None);
        assert_eq!(filter(State::Partitioned, "100.64.2.2:8000"), None);
        assert!(filter(State::Partitioned, "100.64.3.2:8000").is_some());
        assert_eq!(
            filter(State::Unreachable, "100.64.2.2:8000").unwrap(),
            "( src 100.64.9.2:33682 and dst 100.127.0.5:80 )"
        );
    }
}
