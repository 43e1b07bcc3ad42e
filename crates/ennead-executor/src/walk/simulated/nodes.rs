//! The simulated nodes and their quorums.

use std::collections::BTreeMap;

use ennead_components::{InstanceStatus as _, base};
use ennead_model::inventory::LOST;
use ennead_model::outcome::REPORT_FORMAT_VERSION;
use ennead_model::{
    ActionReport, ComponentName, Condition, Digest, Fingerprints, Health, Known, NodeAction,
    NodeFacts, NodeName, NodeOrder, NodeReport, Observation, Outcome, Outline, Role, ServerFacts,
    components,
};

use super::super::EffectError;
use super::restore::Restored;
use super::{Instance, SimulatedWorld, State};

/// Maximum number of times that an order yields to other tasks while it waits for its instance to
/// be healthy.
const TURNS_MAX: usize = 500;

impl SimulatedWorld {
    /// Starts the order, yields to other tasks, and ends the order when the instance is healthy.
    pub(super) async fn execute(&self, order: &NodeOrder) -> Result<NodeReport, EffectError> {
        let changed = match self.state().begin_order(order)? {
            Begun::Refused(error) => return Ok(report(order, failed(error))),
            Begun::Changes(changed) => changed,
        };

        for _ in 0..3 {
            tokio::task::yield_now().await;
        }
        self.state().start(order);

        for _ in 0..TURNS_MAX {
            tokio::task::yield_now().await;
            let mut state = self.state();
            state.check_answers(&order.node)?;
            if state.is_healthy(&order.component, &order.node) {
                state.end_order(order)?;
                let outcome = if changed { Outcome::Changed } else { Outcome::Unchanged };
                return Ok(report(order, outcome));
            }
        }
        Ok(report(order, failed(format!("{} did not become healthy", order.component))))
    }
}

/// The result of starting an order.
enum Begun {
    Refused(String),
    Changes(bool),
}

impl State {
    pub(super) fn check_answers(&self, node: &NodeName) -> Result<(), EffectError> {
        let runs = self.cloud.servers.get(node.as_str()).is_some_and(ServerFacts::is_running);
        let reached = self.nodes.get(node).is_some_and(|machine| machine.reached);
        if runs && reached && !self.silent.contains(node) {
            return Ok(());
        }
        Err(EffectError::new(format!("{node} does not answer")))
    }

    pub(super) fn check_runs(&self, node: &NodeName) -> Result<(), EffectError> {
        let server = self.cloud.servers.get(node.as_str());
        let is_ready =
            |it: &ServerFacts| !it.private_ips.is_empty() || it.maintenance() == Some(LOST);
        let runs = server.is_some_and(|it| it.is_running() && is_ready(it));
        if !runs || self.silent.contains(node) {
            return Err(EffectError::new(format!("{node} does not answer")));
        }
        Ok(())
    }

    pub(super) fn install(&mut self, node: &NodeName) -> bool {
        let machine = self.nodes.entry(node.clone()).or_default();
        let is_first = !std::mem::replace(&mut machine.reached, true);
        if is_first {
            machine.daemons = self.build;
        }
        std::mem::replace(&mut machine.binary, self.build) != self.build || is_first
    }

    /// Returns an order's digest, and the fingerprints that it covers.
    fn digest(&self, order: &NodeOrder) -> Result<(Digest, Fingerprints), EffectError> {
        let unreadable = |error| EffectError::new(format!("{}: {error}", order.component));
        let references = order.references().map_err(unreadable)?;
        let pairs = references
            .into_iter()
            .filter_map(|reference| Some((reference.clone(), self.fingerprint(&reference)?)));
        let fingerprints: Fingerprints = pairs.collect();
        let digest = order.digest_with(&fingerprints).map_err(unreadable)?;
        Ok((digest, fingerprints))
    }

    fn begin_order(&mut self, order: &NodeOrder) -> Result<Begun, EffectError> {
        self.check_answers(&order.node)?;
        let (digest, _) = self.digest(order)?;
        self.note_new_minor(order);
        if self.nodes.values().any(|it| it.reached && it.binary != self.build) {
            self.violations.push(format!("{} got an order before all had the binary", order.node));
        }

        let machine = self.nodes.entry(order.node.clone()).or_default();
        if order.generation < machine.generation {
            let refused = format!("generation {} is older", order.generation);
            return Ok(Begun::Refused(refused));
        }
        if machine.generation == 0 {
            machine.joined = order.generation;
        }
        machine.generation = order.generation;

        let instance = machine.instances.entry(order.component.clone()).or_default();
        let changes = instance.applied.as_ref() != Some(&digest) || !instance.drift.is_empty();
        let restarts = changes && instance.started;
        instance.applied = None;
        instance.outline = None;
        if restarts {
            self.note_disturbance(&order.component, &order.node);
        }

        if let Some(instance) = self.instance_mut(&order.component, &order.node) {
            instance.restarting = restarts;
            instance.health.clone_from(&order.health);
        }
        Ok(Begun::Changes(changes))
    }

    fn start(&mut self, order: &NodeOrder) {
        if let Some(members) = self.members.get_mut(&order.component) {
            members.insert(order.node.clone());
        }

        if let Some(instance) = self.instance_mut(&order.component, &order.node) {
            instance.started = true;
            instance.broken = false;
            instance.restarting = false;
            instance.other_minor = None;
            instance.drift.clear();
            let texts = order.actions.iter().flat_map(NodeAction::texts);
            let words =
                texts.flat_map(|text| text.split(|c: char| !c.is_ascii_digit() && c != '.'));
            instance.addresses = words.filter_map(|word| word.parse().ok()).collect();
        }
    }

    fn end_order(&mut self, order: &NodeOrder) -> Result<(), EffectError> {
        let (digest, fingerprints) = self.digest(order)?;
        if let Some(instance) = self.instance_mut(&order.component, &order.node) {
            instance.applied = Some(digest);
            instance.outline = Some(Box::new(Outline::of(order, &fingerprints)));
        }
        Ok(())
    }

    fn instance_mut(
        &mut self,
        component: &ComponentName,
        node: &NodeName,
    ) -> Option<&mut Instance> {
        self.nodes.get_mut(node)?.instances.get_mut(component)
    }

    fn instance(&self, component: &ComponentName, node: &NodeName) -> Option<&Instance> {
        self.nodes.get(node)?.instances.get(component)
    }

    pub(super) fn works(&self, component: &ComponentName, node: &NodeName) -> bool {
        let server = self.cloud.servers.get(node.as_str());
        // Services wait for the private address.
        let runs = server.is_some_and(|it| it.is_running() && !it.private_ips.is_empty());
        let instance = self.instance(component, node);
        runs && instance.is_some_and(|i| i.started && !i.broken && !i.restarting)
    }

    /// A member of a quorum is healthy if it works and a majority of the members works.
    fn is_healthy(&self, component: &ComponentName, node: &NodeName) -> bool {
        let majority = self.members.get(component).is_none_or(|members| {
            let working = members.iter().filter(|member| self.works(component, member)).count();
            working > members.len() / 2
        });
        (majority || component == components::KUBELET) && self.works(component, node)
    }

    /// Records a violation if a working member is disturbed while another started member is down or
    /// cannot be observed. If there is no majority, clients are not served anyway and working
    /// members look broken from outside, so only members that cannot be observed count.
    pub(super) fn note_disturbance(&mut self, component: &ComponentName, node: &NodeName) {
        let Some(members) = self.members.get(component) else { return };
        if !self.works(component, node) {
            return;
        }

        let serves = self.is_healthy(component, node);
        let mut violations = Vec::new();
        for other in members.iter().filter(|other| *other != node) {
            let begun = self.instance(component, other).is_some_and(|i| i.started);
            let unseen = self.check_answers(other).is_err();
            if begun && (unseen || (serves && !self.works(component, other))) {
                violations.push(format!("{component} on {node} was disturbed without {other}"));
            }
        }
        self.violations.append(&mut violations);
    }

    pub(super) fn test(&self, node: &NodeName, condition: &Condition) -> (bool, String) {
        if let Err(error) = self.check_answers(node) {
            return (false, error.to_string());
        }
        let Some(machine) = self.nodes.get(node) else { return (false, "no such node".to_owned()) };

        // A gate may be only a part of an instance's health.
        let is_tested = |health: &Condition| {
            health == condition || matches!(health, Condition::All { of } if of.contains(condition))
        };
        let mut instances = machine.instances.iter();
        let tested = instances.find(|(_, it)| it.health.as_ref().is_some_and(is_tested));
        match (tested, condition) {
            (None, Condition::Command { .. }) => (true, "a reboot takes no time here".to_owned()),
            (None, Condition::All { of }) => {
                let tests = of.iter().map(|condition| self.test(node, condition));
                tests.fold((true, String::new()), |all, one| if all.0 { one } else { all })
            }
            (Some((name, _)), _) if self.is_healthy(name, node) => {
                (true, format!("{name} is healthy"))
            }
            (Some((name, _)), _) => (false, format!("{name} is unhealthy")),
            (None, _) => (false, format!("nothing there is tested by {}", condition.summary())),
        }
    }

    pub(super) fn observe_nodes(&self) -> BTreeMap<NodeName, Known<NodeFacts>> {
        let observe = |node: &NodeName| {
            let facts = match self.check_answers(node) {
                Ok(()) => Known::Known(self.observe_node(node)),
                Err(_) => Known::unknown("the connection timed out"),
            };
            (node.clone(), facts)
        };
        self.nodes.keys().map(observe).collect()
    }

    fn observe_node(&self, node: &NodeName) -> NodeFacts {
        let machine = self.nodes.get(node);
        let instances = machine.map(|machine| &machine.instances);
        let components = instances.into_iter().flatten().map(|(name, instance)| {
            let health = if self.is_healthy(name, node) {
                Health::Healthy
            } else {
                Health::Unhealthy { why: "its condition does not hold".to_owned() }
            };

            let status = match machine {
                Some(machine) if name == components::BASE => {
                    let updates = Some(if machine.updates { 3 } else { 0 });
                    let reboot = machine.needs_reboot.then(|| "a newer kernel is installed".into());
                    base::Status { updates, reboot, ..base::Status::default() }.to_known()
                }
                Some(machine) if name == components::BACKUP => {
                    machine.restored.as_ref().map_or_default(Restored::status).to_known()
                }
                _ => Known::Known(serde_json::Value::Null),
            };

            let observation = Observation {
                applied: instance.applied.clone(),
                outline: instance.outline.clone(),
                drift: instance.drift.clone(),
                role: self.role(name, node),
                installed: instance.other_minor.map(|it| it.to_string()),
                ..Observation::new(Known::Known(health), status)
            };
            (name.clone(), observation)
        });

        let runs_old_code = machine.is_some_and(|it| it.daemons != it.binary);
        NodeFacts {
            generation: machine.map_or(0, |machine| machine.generation),
            ennead: "simulated".to_owned(),
            has_other_binary: machine.is_some_and(|it| it.binary != self.build),
            old_daemons: Vec::from_iter(runs_old_code.then(|| "ennead-any.service".to_owned())),
            os: "simulated".to_owned(),
            memory_bytes: 0,
            disk_free_bytes: 0,
            disk_bytes: 0,
            components: components.collect(),
        }
    }

    /// The leader is the first working member, preferably an old one that has not handed over
    /// leadership.
    pub(super) fn role(&self, component: &ComponentName, node: &NodeName) -> Option<Role> {
        if self.members.contains_key(component)
            && self.works(component, node)
            && !self.is_healthy(component, node)
        {
            return Some(Role::NoLeader);
        }

        let members = self.members.get(component)?.iter();
        let handed_over =
            |member: &&NodeName| self.nodes.get(*member).is_some_and(|it| it.handed_over);
        let working = members.filter(|member| self.works(component, member));
        let joined = |member: &NodeName| self.nodes.get(member).map(|it| it.joined);
        let leader = working.min_by_key(|member| (handed_over(member), joined(member), *member))?;
        Some(if leader == node { Role::Leader } else { Role::Follower })
    }
}

fn failed(error: String) -> Outcome {
    Outcome::Failed { error, hint: String::new() }
}

pub(super) fn report(order: &NodeOrder, outcome: Outcome) -> NodeReport {
    let action = ActionReport { action: "converge".to_owned(), outcome, took_ms: 0 };
    NodeReport {
        format_version: REPORT_FORMAT_VERSION,
        node: order.node.clone(),
        component: order.component.clone(),
        generation: order.generation,
        actions: vec![action],
    }
}
