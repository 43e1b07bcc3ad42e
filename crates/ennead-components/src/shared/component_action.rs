//! What the components' own actions have in common.
//!
//! A component with actions has an enum of them in its `action.rs`. An order carries a variant's
//! name as `verb` and its data as `arguments`, and units pass both to `ennead node act`. They are
//! part of the order's digest, so changing one sends the order to every running platform again.

use std::net::Ipv4Addr;

use ennead_host::{Agent, Command};
use ennead_model::{ComponentName, Node, NodeAction, NodeName, Risk};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::component::ComponentError;

/// The enum of a component's actions. It must have the attribute
/// `#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]`, and its data must
/// contain no secrets.
pub trait ComponentAction: Serialize + DeserializeOwned {
    /// The component that carries the actions out.
    const COMPONENT: &'static ComponentName;

    /// Returns how many seconds the action may take in an order. A unit that runs it has its own
    /// timeout.
    fn timeout_s(&self) -> u32;

    /// Returns how the action can affect users, as a step of an operation.
    fn risk(&self) -> Risk {
        Risk::None
    }

    /// Returns the action's name, for example `hand-over-primary`.
    fn verb(&self) -> String {
        Encoded::of(self).verb
    }

    /// Returns the action as a part of an order.
    fn to_node_action(&self) -> NodeAction {
        let Encoded { verb, arguments } = Encoded::of(self);
        NodeAction::Component { verb, arguments, deadline_s: self.timeout_s() }
    }

    /// Returns the command that runs the action on a node.
    fn command(&self) -> Command {
        let Encoded { verb, arguments } = Encoded::of(self);
        let command = Agent::Act.command().args([Self::COMPONENT.as_str(), &verb]);
        if arguments.is_null() { command } else { command.arg(arguments.to_string()) }
    }

    /// Reads an action that a node has received.
    ///
    /// # Errors
    /// There is no such action, or an argument is missing or wrong.
    fn parse(verb: &str, arguments: &Value) -> Result<Self, ComponentError> {
        let action = serde_json::from_value(json!({ "verb": verb, "arguments": arguments }));
        action.map_err(|error| ComponentError::Action {
            component: Self::COMPONENT,
            verb: verb.to_owned(),
            why: error.to_string(),
        })
    }

    /// Reads a part of an order for `component`; `None` if it is not one of these actions.
    fn from_node_action(component: &ComponentName, action: &NodeAction) -> Option<Self> {
        match action {
            NodeAction::Component { verb, arguments, .. } if component == Self::COMPONENT => {
                Self::parse(verb, arguments).ok()
            }
            _ => None,
        }
    }
}

#[derive(Deserialize)]
struct Encoded {
    verb: String,
    #[serde(default)]
    arguments: Value,
}

impl Encoded {
    fn of(action: &impl Serialize) -> Self {
        serde_json::from_value(json!(action)).expect("an action is tagged with its verb")
    }
}

/// The node that a step of an operation is about.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Subject {
    pub node: NodeName,
    /// The private address of the node that carries the action out, which may be another one.
    pub address: Ipv4Addr,
}

impl Subject {
    /// Describes a node that carries the action out itself.
    pub fn of(node: &Node) -> Self {
        Self::via(node, node)
    }

    /// Describes a node for which `host` carries the action out.
    pub fn via(node: &Node, host: &Node) -> Self {
        Self { node: node.name.clone(), address: host.address }
    }
}
