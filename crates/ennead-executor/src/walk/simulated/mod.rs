//! A simulated world: a cloud, nodes and quorums, for tests of plans and walks.
//!
//! It follows the rules of the real world: an address belongs to one server, an order of an older
//! generation is refused, and a member of a quorum is healthy only while a majority works. It also
//! checks the design: it records a violation if a working member is disturbed while another member
//! is down or cannot be observed, or if a leader is cut off.

mod beside;
mod cloud;
mod nodes;
mod operate;
mod reach;
mod restore;
mod upgrade;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use ennead_components::declaration::Disruption;
use ennead_components::kubernetes::minor::Minor;
use ennead_components::{Component, Context, runs_on};
use ennead_model::inventory::INVENTORY_FORMAT_VERSION;
use ennead_model::inventory::installation;
use ennead_model::{
    CloudAction, CloudInventory, ComponentName, Condition, Digest, Fingerprints, Inventory, Node,
    NodeName, NodeOrder, NodeReport, Outline, Ref, RefKind, sha256_hex,
};
use tokio_util::sync::CancellationToken;

use super::{EffectError, Effects};

/// The simulated world. It is shared by reference; all methods can be called during a walk.
#[derive(Debug, Default)]
pub struct SimulatedWorld {
    state: Mutex<State>,
    killed: CancellationToken,
}

#[derive(Debug, Default, Clone)]
struct State {
    next_id: u64,
    /// Counts the operator's builds of ennead.
    build: u32,
    /// Whether the guards were told not to fence.
    is_held: bool,
    cloud: CloudInventory,
    nodes: BTreeMap<NodeName, Machine>,
    /// Members of each component that needs a majority.
    members: BTreeMap<ComponentName, BTreeSet<NodeName>>,
    /// Effects that fail.
    failing: BTreeSet<String>,
    silent: BTreeSet<NodeName>,
    violations: Vec<String>,
    effects: usize,
    effects_max: Option<usize>,
}

/// The state of a server.
#[derive(Debug, Default, Clone)]
struct Machine {
    /// It has answered since its server was created.
    reached: bool,
    /// Which of the operator's builds it has, and which one its daemons run.
    binary: u32,
    daemons: u32,
    generation: u64,
    /// The generation of its first order.
    joined: u64,
    instances: BTreeMap<ComponentName, Instance>,
    /// Updates are available.
    updates: bool,
    /// An update requires a reboot.
    needs_reboot: bool,
    /// Its pods were moved, and it accepts no new ones.
    drained: bool,
    /// It gave up leadership of its clusters, and leads again only if no other member works.
    handed_over: bool,
    /// Its database is being restored.
    restored: Option<restore::Restored>,
}

/// A component on a machine.
#[derive(Debug, Default, Clone)]
struct Instance {
    applied: Option<Digest>,
    outline: Option<Box<Outline>>,
    health: Option<Condition>,
    /// It has been started.
    started: bool,
    /// It does not work until its order is sent again.
    broken: bool,
    restarting: bool,
    drift: Vec<String>,
    /// The addresses in its files.
    addresses: BTreeSet<Ipv4Addr>,
    /// Its version of Kubernetes, until it gets an order.
    other_minor: Option<Minor>,
}

impl Clone for SimulatedWorld {
    fn clone(&self) -> Self {
        Self { state: Mutex::new(self.state().clone()), killed: CancellationToken::new() }
    }
}

impl SimulatedWorld {
    /// Creates an empty world.
    pub fn new() -> Self {
        Self::default()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the members of each component that needs a majority of them.
    pub fn set_members(&self, context: &Context<'_>, components: &[&'static Component]) {
        for component in components {
            let runs = |node: &&Node| {
                let observed = context.inventory.observation(node.name.as_str(), component.name);
                observed.is_some() || runs_on(component, context, node)
            };
            let members: Vec<&Node> = context.fleet.nodes.values().filter(runs).collect();
            let is_exclusive = |node: &&Node| {
                component.declare(context, node).disruption == Disruption::OneAtATime
            };

            // A single member stays the majority until another has joined.
            let has_worked = |node: &&&Node| {
                context.inventory.observation(node.name.as_str(), component.name).is_some()
            };
            let old: Vec<&Node> = members.iter().filter(has_worked).copied().collect();
            let was_single =
                self.state().members.get(component.name).is_some_and(|it| it.len() == 1);
            let members = if was_single && old.len() == 1 { old } else { members };

            if members.iter().any(is_exclusive) {
                let names = members.iter().map(|node| node.name.clone()).collect();
                self.state().members.insert(component.name.clone(), names);
            }
        }
    }

    /// Lets `effects` more effects start, and kills the operator's process at the start of the next
    /// one. Effects in progress stay unfinished. See [`Self::killed`].
    #[must_use]
    pub fn kill_after(mut self, effects: usize) -> Self {
        self.killed = CancellationToken::new();
        {
            let mut state = self.state();
            state.effects_max = Some(state.effects + effects);
        }
        self
    }

    /// Waits until the operator's process was killed.
    pub async fn killed(&self) {
        self.killed.cancelled().await;
    }

    /// Restarts the operator's process, which is not killed again.
    #[must_use]
    pub fn restarted(mut self) -> Self {
        self.killed = CancellationToken::new();
        self.state().effects_max = None;
        self
    }

    /// Returns how many effects were started.
    pub fn effects(&self) -> usize {
        self.state().effects
    }

    /// Returns all events that the design forbids.
    pub fn violations(&self) -> Vec<String> {
        self.state().violations.clone()
    }

    /// Makes the effect with this name fail: `reach NODE`, `COMPONENT on NODE`, or a cloud action's
    /// summary.
    pub fn fail(&self, effect: &str) {
        self.state().failing.insert(effect.to_owned());
    }

    /// Makes an effect work again.
    pub fn mend(&self, effect: &str) {
        self.state().failing.remove(effect);
    }

    /// Makes a node stop answering the operator, while it keeps working.
    pub fn silence(&self, node: &NodeName) {
        self.state().silent.insert(node.clone());
    }

    /// Makes a silenced node answer again.
    pub fn unsilence(&self, node: &NodeName) {
        self.state().silent.remove(node);
    }

    /// Cuts power to a server.
    pub fn power_off(&self, node: &NodeName) {
        if let Some(server) = self.state().cloud.servers.get_mut(node.as_str()) {
            "off".clone_into(&mut server.status);
        }
    }

    /// Lets the cloud begin to migrate a node's server.
    pub fn migrate(&self, node: &NodeName) {
        if let Some(server) = self.state().cloud.servers.get_mut(node.as_str()) {
            "migrating".clone_into(&mut server.status);
        }
    }

    /// Breaks an instance until its order is sent again.
    pub fn break_instance(&self, node: &NodeName, component: &str) {
        self.change(node, component, |instance| instance.broken = true);
    }

    /// Changes something on a node by hand.
    pub fn drift(&self, node: &NodeName, component: &str, what: &str) {
        self.change(node, component, |instance| instance.drift.push(what.to_owned()));
    }

    fn change(&self, node: &NodeName, component: &str, change: impl FnOnce(&mut Instance)) {
        let mut state = self.state();
        let machine = state.nodes.get_mut(node);
        if let Some(instance) = machine.and_then(|m| m.instances.get_mut(component)) {
            change(instance);
        }
    }

    /// Adds somebody else's object with a wanted name to the cloud, as `kind/name`.
    pub fn add_foreign(&self, name: &str) {
        self.state().cloud.foreign.push(name.to_owned());
    }

    /// Observes everything.
    pub fn inventory(&self) -> Inventory {
        let state = self.state();
        Inventory {
            format_version: INVENTORY_FORMAT_VERSION,
            cloud: state.cloud.clone(),
            nodes: state.observe_nodes(),
        }
    }

    /// Returns the fingerprints of references. A public address has one only if its server exists.
    pub fn fingerprints(&self, references: impl IntoIterator<Item = Ref>) -> Fingerprints {
        let state = self.state();
        let pair = |reference: Ref| Some((reference.clone(), state.fingerprint(&reference)?));
        references.into_iter().filter_map(pair).collect()
    }

    /// Counts an effect, and fails or kills the process if a test requested it.
    async fn begin(&self, name: &str) -> Result<(), EffectError> {
        let dies = {
            let mut state = self.state();
            state.effects += 1;
            state.effects_max.is_some_and(|max| state.effects > max)
        };
        if dies {
            self.killed.cancel();
            std::future::pending::<()>().await;
        }

        if self.state().failing.contains(name) {
            return Err(EffectError::new(format!("{name}: it was made to fail")));
        }
        Ok(())
    }
}

impl State {
    fn fingerprint(&self, reference: &Ref) -> Option<String> {
        if matches!(reference.kind, RefKind::FloatingIp | RefKind::FloatingIpId) {
            let (entry, site) = reference.name.split_once('/')?;
            let suffix = format!("-{entry}-{site}");
            let found = self.cloud.floating_ips.iter().find(|(name, _)| name.ends_with(&suffix));
            return found.map(|(_, facts)| sha256_hex(format!("{} {}", facts.ip, facts.id)));
        }

        if reference.kind == RefKind::VolumeId {
            let suffix = format!("-{}", reference.name);
            let found = self.cloud.volumes.iter().find(|(name, _)| name.ends_with(&suffix));
            return found.map(|(_, facts)| sha256_hex(facts.id.to_string()));
        }

        if !reference.kind.is_of_server() {
            return Some(sha256_hex(reference.to_string()));
        }

        let server = self.cloud.servers.get(&reference.name)?;
        let address = server.public_ip?;
        let fact = match reference.kind {
            RefKind::ServerId => server.id.to_string(),
            RefKind::Installation => installation(server.id, &server.labels),
            _ => address.to_string(),
        };
        Some(sha256_hex(fact))
    }

    fn next_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }
}

#[async_trait]
impl Effects for SimulatedWorld {
    async fn cloud(&self, action: &CloudAction) -> Result<bool, EffectError> {
        self.begin(&action.summary()).await?;
        tokio::task::yield_now().await;
        self.state().change_cloud(action)
    }

    async fn reach(&self, node: &NodeName) -> Result<(), EffectError> {
        self.begin(&format!("reach {node}")).await?;
        tokio::task::yield_now().await;
        self.state().check_runs(node)
    }

    async fn install(&self, node: &NodeName) -> Result<bool, EffectError> {
        Ok(self.state().install(node))
    }

    async fn converge(&self, order: &NodeOrder) -> Result<NodeReport, EffectError> {
        self.begin(&format!("{} on {}", order.component, order.node)).await?;
        let report =
            if order.once { self.state().operate(order) } else { self.execute(order).await };
        self.state().note_cut_off();
        report
    }

    async fn test(&self, node: &NodeName, condition: &Condition) -> (bool, String) {
        tokio::task::yield_now().await;
        self.state().test(node, condition)
    }
}
