//! Simulates one-time operations, such as updates and reboots.

use ennead_components::{ComponentAction as _, backup, base, etcd, guard, kubernetes, postgres};
use ennead_model::{
    ComponentName, NodeAction, NodeName, NodeOrder, NodeReport, Outcome, Role, components,
};

use super::super::EffectError;
use super::nodes::report;
use super::{SimulatedWorld, State};

impl SimulatedWorld {
    /// Makes updates available on all nodes. They need a reboot.
    pub fn publish_updates(&self) {
        self.state().nodes.values_mut().for_each(|machine| machine.updates = true);
    }

    /// Gives the operator another build of ennead.
    pub fn rebuild_ennead(&self) {
        self.state().build += 1;
    }
}

impl State {
    /// Carries out the task of an order, and records violations such as a reboot of a node in use.
    pub(super) fn operate(&mut self, order: &NodeOrder) -> Result<NodeReport, EffectError> {
        self.check_answers(&order.node)?;

        let mut changed = false;
        for action in &order.actions {
            changed |= self.act(&order.component, &order.node, action);
        }

        let outcome = if changed { Outcome::Changed } else { Outcome::Unchanged };
        Ok(report(order, outcome))
    }

    /// Carries out an action on the node `host`. Returns whether something changed.
    fn act(&mut self, component: &ComponentName, host: &NodeName, action: &NodeAction) -> bool {
        if *action == NodeAction::Removed {
            return self.remove(component, host);
        }
        if let NodeAction::Command { argv, .. } = action {
            if component == components::GUARD {
                self.is_held = *action != guard::hold(0);
            } else if argv.iter().any(|word| word == "try-restart") {
                return self.restart_daemons(host);
            }
        }
        if let Some(action) = backup::Action::from_node_action(component, action) {
            return self.restore(host, &action);
        }
        if let Some(action) = base::Action::from_node_action(component, action) {
            return self.update(host, &action);
        }

        match kubernetes::Action::from_node_action(component, action) {
            Some(kubernetes::Action::Drain(worker)) => return self.set_drained(&worker.node, true),
            Some(kubernetes::Action::Uncordon(worker)) => {
                return self.set_drained(&worker.node, false);
            }
            _ => {}
        }

        match postgres::Action::from_node_action(component, action) {
            Some(postgres::Action::HandOverPrimary(from)) => {
                return self.hand_over_primary(&from.node);
            }
            Some(postgres::Action::Promote(replica)) => {
                self.continue_with(component, &replica.node);
            }
            _ => {}
        }

        // Both clusters have the same actions.
        if let Some(etcd::Action::ContinueAlone(_)) =
            etcd::Action::from_node_action(components::ETCD, action)
        {
            self.continue_with(component, host);
        }
        false
    }

    fn restart_daemons(&mut self, node: &NodeName) -> bool {
        let has_guards = self.nodes.keys().any(|it| self.works(components::GUARD, it));
        if has_guards && !self.is_held {
            self.violations
                .push(format!("{node} could have been fenced while its tunnels restarted"));
        }

        let Some(machine) = self.nodes.get_mut(node) else { return false };
        std::mem::replace(&mut machine.daemons, machine.binary) != machine.binary
    }

    fn update(&mut self, node: &NodeName, action: &base::Action) -> bool {
        let Some(machine) = self.nodes.get_mut(node) else { return false };
        match action {
            base::Action::InstallUpdates(_) => {
                machine.needs_reboot |= machine.updates;
                std::mem::take(&mut machine.updates)
            }
            base::Action::RebootIfNeeded(_) | base::Action::Reboot(_) => {
                let is_forced = matches!(action, base::Action::Reboot(_));
                let reboots = std::mem::take(&mut machine.needs_reboot) || is_forced;
                if reboots {
                    self.note_reboot(node);
                }
                reboots
            }
        }
    }

    fn set_drained(&mut self, worker: &NodeName, drained: bool) -> bool {
        let Some(machine) = self.nodes.get_mut(worker) else { return false };
        std::mem::replace(&mut machine.drained, drained) != drained
    }

    fn hand_over_primary(&mut self, node: &NodeName) -> bool {
        let Some(machine) = self.nodes.get(node) else { return false };
        let changed = !machine.handed_over;
        for (name, machine) in &mut self.nodes {
            machine.handed_over = name == node;
        }
        changed
    }

    /// Makes an instance continue alone. It is a violation if another one is still running
    /// unobserved.
    fn continue_with(&mut self, component: &ComponentName, node: &NodeName) {
        let others = self.members.get(component).into_iter().flatten().filter(|it| *it != node);
        let unseen =
            others.filter(|other| self.works(component, other) && self.silent.contains(*other));
        let unseen =
            unseen.map(|other| format!("{component} may continue with other data on {other}"));
        self.violations.extend(unseen.collect::<Vec<_>>());

        self.members.insert(component.clone(), [node.clone()].into());
        let machine = self.nodes.get_mut(node);
        if let Some(instance) = machine.and_then(|it| it.instances.get_mut(component)) {
            instance.broken = false;
        }
    }

    /// Removes an instance, also from its quorum. Returns whether it existed.
    fn remove(&mut self, component: &ComponentName, node: &NodeName) -> bool {
        if self.members.get(component).is_some_and(|members| members.len() > 1) {
            self.note_primary(component, node, "removed");
        }
        self.note_disturbance(component, node);

        if let Some(members) = self.members.get_mut(component) {
            members.remove(node);
        }
        let machine = self.nodes.get_mut(node);
        machine.is_some_and(|machine| machine.instances.remove(component).is_some())
    }

    fn note_primary(&mut self, component: &ComponentName, node: &NodeName, what: &str) {
        let leads = self.role(component, node) == Some(Role::Leader);
        if component == components::POSTGRES && leads {
            self.violations.push(format!("{node} was {what} as the primary"));
        }
    }

    /// Records a violation if the node is the database's primary, runs pods, or is rebooted while
    /// other members are down.
    pub(super) fn note_reboot(&mut self, node: &NodeName) {
        let Some(machine) = self.nodes.get(node) else { return };
        let components: Vec<ComponentName> = machine.instances.keys().cloned().collect();

        if !machine.drained && components.iter().any(|it| it == components::KUBELET) {
            self.violations.push(format!("{node} was rebooted with its pods"));
        }
        for component in &components {
            self.note_primary(component, node, "rebooted");
            self.note_disturbance(component, node);
        }
    }
}
