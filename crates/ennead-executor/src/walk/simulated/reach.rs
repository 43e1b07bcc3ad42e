//! The invariant that every leader can be reached by all of its clients.

use ennead_model::{ComponentName, NodeName, Role, components};

use super::State;

/// Clusters, and the components on other nodes that need their leaders.
const CLIENTS: [(&ComponentName, &[&ComponentName]); 4] = [
    (components::ETCD, &[components::ETCD, components::POSTGRES]),
    (components::POSTGRES, &[components::POSTGRES, components::HAPROXY]),
    (components::VALKEY, &[components::VALKEY, components::CACHE_PROXY]),
    (components::KUBERNETES, &[components::KUBELET]),
];

impl State {
    /// Records a violation for each working client that cannot reach a leader.
    pub(super) fn note_cut_off(&mut self) {
        let mut cut_off = Vec::new();
        for (cluster, clients) in CLIENTS {
            let leads = |node: &&NodeName| self.role(cluster, node) == Some(Role::Leader);
            let Some(leader) = self.nodes.keys().find(leads) else { continue };

            for (node, machine) in self.nodes.iter().filter(|(node, _)| *node != leader) {
                let is_client =
                    |client: &&ComponentName| clients.contains(client) && self.works(client, node);
                for client in machine.instances.keys().filter(is_client) {
                    let location = |node: &NodeName| {
                        self.cloud.servers.get(node.as_str()).map(|it| &it.location)
                    };
                    let has_tunnel = location(node) == location(leader)
                        || self.knows(node, components::WIREGUARD, leader)
                            && self.knows(leader, components::WIREGUARD, node);

                    // Members of a cluster find each other by themselves, and Patroni learns
                    // etcd's members from the one on its node.
                    let finds = client == cluster
                        || cluster == components::ETCD && machine.instances.contains_key(cluster);
                    if !has_tunnel || !(finds || self.knows(node, client, leader)) {
                        cut_off
                            .push(format!("{client} on {node} cannot reach {cluster} on {leader}"));
                    }
                }
            }
        }

        cut_off.retain(|it| !self.violations.contains(it));
        self.violations.append(&mut cut_off);
    }

    /// Returns whether an instance's files contain another node's address. An instance whose files
    /// contain no address needs none.
    fn knows(&self, node: &NodeName, component: &ComponentName, other: &NodeName) -> bool {
        let instance = self.nodes.get(node).and_then(|machine| machine.instances.get(component));
        let server = self.cloud.servers.get(other.as_str());
        let mut addresses = server.into_iter().flat_map(|server| server.private_ips.values());
        instance.is_some_and(|instance| {
            instance.addresses.is_empty() || addresses.any(|one| instance.addresses.contains(one))
        })
    }
}
