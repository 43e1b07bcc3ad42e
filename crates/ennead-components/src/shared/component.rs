//! The interface of a component.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::{LazyLock, OnceLock};

use ennead_host::{Host, HostError};
use ennead_model::{
    Changes, ComponentName, Condition, Finding, Fleet, Inventory, Known, Node, NodeName, Notice,
    Observation,
};
use thiserror::Error;

use crate::access::openings;
use crate::declaration::{Declaration, Disruption, Port};
use crate::status::{Metrics, Observed};
use crate::{Options, Topics};

/// The input of a declaration. Pure data: no host, clock or random source.
#[derive(Debug, Clone)]
pub struct Context<'a> {
    pub fleet: &'a Fleet,
    /// The options of all components.
    pub options: &'a Options,
    /// The observed state; empty if nothing was observed. A declaration may use it only to find out
    /// whether a cluster already exists. Files must not depend on it, or a second run would change
    /// them.
    pub inventory: &'a Inventory,
    /// Computed once, because every node's firewall and routes need those of all nodes.
    ports: OnceLock<Vec<Vec<Port>>>,
}

impl<'a> Context<'a> {
    /// Returns the context of a platform that was not observed.
    pub fn new(fleet: &'a Fleet, options: &'a Options) -> Self {
        static NOTHING: LazyLock<Inventory> = LazyLock::new(Inventory::empty);
        Self::observed(fleet, options, &NOTHING)
    }

    /// Returns the context of a platform that was observed.
    pub fn observed(fleet: &'a Fleet, options: &'a Options, inventory: &'a Inventory) -> Self {
        Self { fleet, options, inventory, ports: OnceLock::new() }
    }

    /// Returns the context of another fleet, with the same options and observations.
    #[must_use]
    pub fn with_fleet(&self, fleet: &'a Fleet) -> Self {
        Self::observed(fleet, self.options, self.inventory)
    }

    /// Returns each node with its open ports.
    pub(crate) fn ports_by_node(&self) -> impl Iterator<Item = (&Node, &Vec<Port>)> {
        let nodes = self.fleet.nodes.values();
        let ports_of = |node| openings(self, node).into_iter().map(|it| it.port).collect();
        nodes.clone().zip(self.ports.get_or_init(|| nodes.map(ports_of).collect()))
    }

    /// Returns a warning if only one node lists the component. `message` says what is lost if that
    /// node fails.
    pub(crate) fn warn_if_single(&self, component: &ComponentName, message: &str) -> Vec<Finding> {
        if self.fleet.running(component).count() != 1 {
            return Vec::new();
        }

        let (code, place) = (format!("{component}-single"), format!("components.{component}"));
        let finding = Finding::warning(&code, place, message);
        vec![finding.hint(format!("list {component} on two nodes"))]
    }

    /// Returns an error for each name in an option that is not a node. `role` says what the option
    /// names.
    pub(crate) fn unknown_nodes<'n>(
        &self,
        code: &str,
        place: &str,
        role: &str,
        names: impl IntoIterator<Item = &'n NodeName>,
    ) -> Vec<Finding> {
        let nodes = &self.fleet.nodes;
        let valid = nodes.keys().map(NodeName::as_str).collect::<Vec<_>>().join(", ");

        let unknown = names.into_iter().filter(|name| !nodes.contains_key(*name));
        let message = |name| format!("the {role} {name} is not a node of this platform");
        unknown
            .map(|name| Finding::error(code, place, message(name)).hint(format!("nodes: {valid}")))
            .collect()
    }
}

/// Adds a component to the named nodes and removes it from all others. Ignores names that are not
/// nodes: [`Context::unknown_nodes`] reports them.
pub(crate) fn place_on(
    component: &ComponentName,
    names: &BTreeSet<NodeName>,
    nodes: &mut BTreeMap<NodeName, Node>,
) {
    for (name, node) in nodes {
        if names.contains(name) {
            node.components.insert(component.clone());
        } else {
            node.components.remove(component);
        }
    }
}

/// An error in a component's own action or observation on a node.
#[derive(Debug, Error)]
pub enum ComponentError {
    /// A command or a file operation on the node failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The component's service returned an error, or an unexpected answer.
    #[error("{component}: {what}")]
    Answer {
        component: &'static ComponentName,
        /// The answer or the problem.
        what: String,
    },
    /// An error with advice for the operator.
    #[error("{component}: {what}")]
    Advice {
        component: &'static ComponentName,
        /// What is wrong.
        what: String,
        /// What to do.
        hint: &'static str,
    },
    /// The component has no such action, or an argument is missing or wrong.
    #[error("{component} cannot run the action {verb:?}: {why}")]
    Action {
        component: &'static ComponentName,
        /// The requested action.
        verb: String,
        why: String,
    },
}

/// Returns what a component needs on a node.
pub type Declare = dyn Fn(&Context<'_>, &Node) -> Declaration + Sync;
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, ComponentError>> + Send + 'a>>;
type Apply = for<'a> fn(&'a dyn Host, &'a str, &'a serde_json::Value) -> Answer<'a, bool>;
type Notices = fn(&Context<'_>, &Changes) -> Vec<Notice>;

/// A component: data and functions.
pub struct Component {
    /// Its name, which is also its key in the spec and, with `_` instead of `-`, the name of its
    /// directory.
    pub name: &'static ComponentName,
    /// The components that must have converged on all nodes before this one. They are earlier in
    /// [`ALL`](crate::ALL).
    pub after: &'static [&'static ComponentName],
    pub everywhere: fn(&Context<'_>) -> bool,
    pub place: fn(&Options, &mut BTreeMap<NodeName, Node>),
    pub has_quorum: bool,
    /// Whether its instances elect a leader. Without a leader they serve no requests, so a single
    /// instance cannot become healthy alone.
    pub has_leader: bool,
    /// Whether a new instance can be the leader that broken ones are waiting for.
    pub new_instance_may_lead: bool,
    pub declare: &'static Declare,
    pub offers: &'static Declare,
    /// Returns the host name under which every node finds its instances.
    pub host_name: fn(&Context<'_>) -> Option<String>,
    pub check: fn(&Context<'_>) -> Vec<Finding>,
    /// Whether the node's disk may have data that no other instance has.
    pub holds_data: bool,
    /// What users notice while no instance runs, and what is lost with the disk of the last
    /// instance.
    pub without: &'static str,
    /// Returns what its order for a node provides, so that plans can give causes.
    pub topics: fn(&Context<'_>, &Node) -> Topics,
    /// Returns what users can notice when its order changes. With `None`, connections are cut if a
    /// unit with [`Priority::Query`](crate::Priority::Query) restarts, and nothing else is noticed.
    pub notices: Option<Notices>,
    /// Whether it can be removed from a running node, by stopping its units and deleting its files.
    pub can_leave: fn(&Inventory) -> bool,
    /// Its secrets that cannot change while it runs, each with the reason and what to do after a
    /// leak. Commands that change secrets refuse them.
    pub kept_secrets: &'static [(&'static str, &'static str)],
    /// Its secrets that change in the three phases of the CA's replacement, because instances must
    /// accept a new value before anyone uses it. `@{other-secret:NAME}` is the second value.
    pub phased_secrets: &'static [&'static str],
    pub observe: for<'a> fn(&'a dyn Host) -> Answer<'a, Observed>,
    /// Returns the warnings in the status of a node's instance.
    pub warnings: fn(&str, &Observation) -> Known<Vec<String>>,
    /// Prefixes of the metrics that keep their last values while its status is unknown, so that
    /// their alerts go on. List none whose old value could hide what another node reports.
    pub lasting_metrics: &'static [&'static str],
    /// Adds the metrics of a node that follow from the spec alone.
    pub constants: fn(&Context<'_>, &Node, &mut Metrics),
    pub apply: Option<Apply>,
}

impl Component {
    /// Creates a basic component, which runs on the nodes that list it and has no other features.
    pub const fn new(name: &'static ComponentName, declare: &'static Declare) -> Self {
        Self {
            name,
            after: &[],
            everywhere: |_| false,
            place: |_, _| {},
            has_quorum: false,
            has_leader: false,
            new_instance_may_lead: false,
            declare,
            offers: declare,
            host_name: |_| None,
            check: |_| Vec::new(),
            holds_data: false,
            without: "",
            topics: |_, _| Topics::new(),
            notices: None,
            can_leave: |_| true,
            kept_secrets: &[],
            phased_secrets: &[],
            observe: |_| Box::pin(async { Ok(Observed::default()) }),
            warnings: |_, _| Known::Known(Vec::new()),
            lasting_metrics: &[],
            constants: |_, _, _| {},
            apply: None,
        }
    }

    /// Returns whether every node runs the component automatically, for example `base`.
    pub fn everywhere(&self, context: &Context<'_>) -> bool {
        (self.everywhere)(context)
    }

    /// Adds the component to nodes, or removes it from them, as its options and the other
    /// components require. This happens after tiers and exceptions have been applied, and before
    /// [`Component::everywhere`]. Ignores names of missing nodes, which `check` reports.
    /// Idempotent.
    pub fn place(&self, options: &Options, nodes: &mut BTreeMap<NodeName, Node>) {
        (self.place)(options, nodes);
    }

    /// Returns the nodes that vote in the component's cluster; `None` if the cluster needs no
    /// quorum. If an option lists these nodes, its name is `voters`.
    pub fn quorum(&self, context: &Context<'_>) -> Option<BTreeSet<NodeName>> {
        let members = || context.fleet.running(self.name).map(|node| node.name.clone()).collect();
        self.has_quorum.then(members)
    }

    /// Returns what the component needs on a node. The same input always gives the same result.
    pub fn declare(&self, context: &Context<'_>, node: &Node) -> Declaration {
        (self.declare)(context, node)
    }

    /// Returns the part of the declaration that others read: ports, interfaces, artifacts, memory,
    /// disk, metrics, alerts and dashboards. This part must not depend on other components, to
    /// avoid an infinite recursion. So a component whose declaration depends on others has a
    /// separate function for this part, which must return the same values as
    /// [`Component::declare`].
    pub fn offers(&self, context: &Context<'_>, node: &Node) -> Declaration {
        (self.offers)(context, node)
    }

    /// Returns findings about the component's options and placement.
    pub fn check(&self, context: &Context<'_>) -> Vec<Finding> {
        (self.check)(context)
    }

    /// Returns the conditions that must hold on other nodes before the instance on `node` is
    /// changed while the cluster runs. If instances are changed one at a time, all others must be
    /// healthy; otherwise, there are no conditions.
    pub fn gates(&self, context: &Context<'_>, node: &Node) -> Vec<(NodeName, Condition)> {
        if self.declare(context, node).disruption != Disruption::OneAtATime {
            return Vec::new();
        }

        let others = context.fleet.running(self.name).filter(|other| other.name != node.name);
        let gate = |other: &Node| {
            let declaration = self.declare(context, other);
            Some((other.name.clone(), declaration.gate.or(declaration.health)?))
        };
        others.filter_map(gate).collect()
    }

    /// Observes the instance on its node. Changes nothing in it.
    ///
    /// # Errors
    /// The instance does not answer. Its status is then unknown.
    pub async fn observe(&self, host: &dyn Host) -> Result<Observed, ComponentError> {
        (self.observe)(host).await
    }

    /// Runs one of the component's own actions on the node. Idempotent. Returns whether something
    /// changed.
    ///
    /// # Errors
    /// The component has no such action, an argument is missing or wrong, or the action failed.
    pub async fn apply(
        &self,
        host: &dyn Host,
        verb: &str,
        arguments: &serde_json::Value,
    ) -> Result<bool, ComponentError> {
        match self.apply {
            Some(apply) => apply(host, verb, arguments).await,
            None => Err(ComponentError::Action {
                component: self.name,
                verb: verb.to_owned(),
                why: "it has no actions".to_owned(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_runs_only_on_the_named_nodes() {
        let mut nodes = crate::orders::everything().nodes;
        for place in ["image-1", "image-2"] {
            let names = [place, "no-node"].map(|name| name.parse().unwrap()).into();
            place_on(ennead_model::components::ETCD, &names, &mut nodes);
            let running = nodes.values().filter(|node| node.components.contains("etcd"));
            assert_eq!(running.map(|node| node.name.as_str()).collect::<Vec<_>>(), [place]);
        }
    }
}
