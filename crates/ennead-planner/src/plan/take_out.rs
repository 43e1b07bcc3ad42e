//! The steps that take a node out of use and put it back. `update_and_maintenance.rs` describes
//! their order.

use ennead_components::postgres::HandOver;
use ennead_components::{Subject, keepalived, kubernetes, metrics, postgres, prometheus};
use ennead_model::{CloudAction, ComponentName, Inventory, Node, NodeAction, NodeName, components};

use super::sequence::{Added, Gates, SHORT_S, Steps};

/// Value of the maintenance label of a node that the operator took out of use.
pub const MAINTENANCE: &str = "maintenance";

/// Returns the operation for which a node is out of use.
pub(super) fn ongoing_operation<'a>(inventory: &'a Inventory, node: &NodeName) -> Option<&'a str> {
    inventory.cloud.servers.get(node.as_str())?.maintenance()
}

impl<'a> Steps<'a> {
    /// Labels the node as out of use once the gates hold, and silences its alerts. Only the silence
    /// of maintenance lasts longer than the command.
    pub(super) fn take_out(&mut self, node: &Node, operation: &str, gates: Gates) {
        self.label(node, "take-out-of-use", Some(operation)).after(gates);

        let Some(host) = self.host_of(components::PROMETHEUS, node) else { return };
        let minutes = (operation != MAINTENANCE).then_some(prometheus::LEASE_MINUTES);
        let subject = Subject::via(node, host);
        self.run_on(host, node, &prometheus::Action::SilenceAlerts { subject, minutes });

        if operation != MAINTENANCE {
            self.report(node, "silence-alerts/report", metrics::out_of_use(Some(operation)));
        }
    }

    /// Changes the metric with which a node says that it is out of use. The silence hides that
    /// alert while the command runs.
    fn report(&mut self, node: &Node, what: &str, action: NodeAction) {
        if self.has(components::METRICS, node) {
            let order = self.one_time_order(&node.name, components::METRICS, vec![action]);
            self.send(node, what, order);
        }
    }

    pub(super) fn put_back(&mut self, node: &Node) {
        if self.shares_address(node) {
            self.run(node, &keepalived::Action::OfferAddress(Subject::of(node)));
        } else {
            self.announce_addresses(node, None);
        }

        if let Some(host) = self.drained_from(node) {
            self.run_on(host, node, &kubernetes::Action::Uncordon(Subject::via(node, host)));
        }
        if let Some(host) = self.host_of(components::PROMETHEUS, node) {
            self.run_on(host, node, &prometheus::Action::HearAlerts(Subject::via(node, host)));
        }

        self.report(node, "put-back-into-use/report", metrics::out_of_use(None));
        self.label(node, "put-back-into-use", None);
    }

    /// Hands over the primary's role and the site's floating IP.
    pub(super) fn hand_over(&mut self, node: &Node) {
        self.hand_over_primary(node);
        self.withdraw_addresses(node);

        if self.shares_address(node) {
            self.run(node, &keepalived::Action::HandOverAddress(Subject::of(node)));
            self.announce_addresses(node, Some(&node.name));
        }
    }

    pub(super) fn hand_over_primary(&mut self, node: &Node) {
        let members = self.context.fleet.running(components::POSTGRES).count();
        if self.has(components::POSTGRES, node) && members > 1 {
            let hand_over = HandOver { address: Some(node.address), ..HandOver::of(node) };
            self.run(node, &postgres::Action::HandOverPrimary(hand_over));
        }
    }

    /// Moves a worker's volumes and pods to other workers.
    pub(super) fn drain(&mut self, node: &Node) {
        self.move_volumes_away(node);
        if let Some(host) = self.drained_from(node) {
            self.run_on(host, node, &kubernetes::Action::Drain(Subject::via(node, host)));
        }
    }

    /// Returns the control plane node that drains a worker; `None` if its pods have nowhere to go.
    pub(super) fn drained_from(&self, node: &Node) -> Option<&'a Node> {
        let workers = self.context.fleet.running(components::KUBELET).count();
        if node.components.contains(components::KUBELET) && workers > 1 {
            self.host_of(components::KUBERNETES, node)
        } else {
            None
        }
    }

    /// Configures whether Patroni may make the node the primary: not while `fleet.maintenance`
    /// contains it.
    pub(super) fn set_failover(&mut self, node: &Node) {
        if node.components.contains(components::POSTGRES) && self.answers(&node.name) {
            self.converge(node, "set-failover", &postgres::COMPONENT);
        }
    }

    pub(super) fn label(&mut self, node: &Node, what: &str, operation: Option<&str>) -> Added<'_> {
        let action = CloudAction::SetMaintenance {
            server: node.name.to_string(),
            operation: operation.map(str::to_owned),
        };
        self.in_cloud(node, what, action, SHORT_S)
    }

    /// Returns whether another load balancer in the site can take over the site's floating IP.
    fn shares_address(&self, node: &Node) -> bool {
        let mut balancers = self.context.fleet.running(components::KEEPALIVED);
        self.has(components::KEEPALIVED, node)
            && balancers.any(|other| {
                other.site == node.site && other.name != node.name && self.answers(&other.name)
            })
    }

    /// Returns a node that answers and runs a component; `node` itself only if there is no other.
    fn host_of(&self, component: &'static ComponentName, node: &Node) -> Option<&'a Node> {
        let hosts = self.context.fleet.running(component).filter(|host| self.has(component, host));
        hosts.min_by_key(|host| host.name == node.name)
    }
}
