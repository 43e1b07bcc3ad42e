//! What other versions of ennead have left in the simulated world.

use ennead_components::kubernetes::minor::Minor;
use ennead_model::inventory::LABEL_VERSION;
use ennead_model::{Digest, NodeOrder, components};

use super::{SimulatedWorld, State};

impl SimulatedWorld {
    /// Sets or removes the label with a server's version of ennead.
    pub fn label_version(&self, server: &str, version: Option<&str>) {
        if let Some(server) = self.state().cloud.servers.get_mut(server) {
            server.labels.remove(LABEL_VERSION);
            server.labels.extend(version.map(|it| (LABEL_VERSION.to_owned(), it.to_owned())));
        }
    }

    /// Gives all control planes and workers another version of Kubernetes.
    pub fn install_kubernetes(&self, minor: Minor) {
        for machine in self.state().nodes.values_mut() {
            for name in [components::KUBERNETES, components::KUBELET] {
                if let Some(instance) = machine.instances.get_mut(name) {
                    instance.other_minor = Some(minor);
                    instance.applied = Some(Digest(minor.to_string()));
                    instance.outline = None;
                }
            }
        }
    }
}

impl State {
    /// Records a violation if an order gives a worker another version of Kubernetes before the
    /// control plane, or while it runs pods.
    pub(super) fn note_new_minor(&mut self, order: &NodeOrder) {
        let Some(machine) = self.nodes.get(&order.node) else { return };
        let worker = machine.instances.get(components::KUBELET);
        if order.component != *components::KUBELET
            || worker.is_none_or(|it| it.other_minor.is_none())
        {
            return;
        }

        if !machine.drained && self.works(components::KUBELET, &order.node) {
            self.violations.push(format!("{} was upgraded without a drain", order.node));
        }
        let mut planes =
            self.nodes.values().filter_map(|it| it.instances.get(components::KUBERNETES));
        if planes.any(|plane| plane.other_minor.is_some()) {
            self.violations.push(format!("{} was upgraded before the control plane", order.node));
        }
    }
}
