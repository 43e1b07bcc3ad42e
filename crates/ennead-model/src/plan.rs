//! The plan: its steps with their dependencies, and what it refuses to do.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::cloud::CloudAction;
use crate::names::{ComponentName, NodeName};
use crate::order::{Condition, NodeOrder};

/// Version of the plan's JSON.
pub const PLAN_FORMAT_VERSION: u32 = 1;

/// Stable name of a step, for example `node/db-1/etcd`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct StepId(pub String);

impl fmt::Display for StepId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// What a step can do to the platform. It decides what may run, so it does not depend on which
/// parts of an order change. [`Notice`] says what users can notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Risk {
    /// Nothing in use is affected.
    None,
    /// A running instance may be restarted; its cluster keeps running.
    Restart,
    /// Data is destroyed.
    Destroys,
}

/// What the platform's users can notice of a step. The texts are names, such as `the cache shop`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", content = "of", rename_all = "snake_case")]
pub enum Notice {
    /// Requests to it wait for a moment.
    Wait(String),
    /// Its connections are cut, and clients must connect again.
    Cut(String),
    /// This application restarts.
    Restart(String),
    /// The plan cannot rule out that a service is interrupted.
    Interruption,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wait(what) => write!(f, "a short wait for {what}"),
            Self::Cut(what) => write!(f, "connections to {what} are cut"),
            Self::Restart(app) => write!(f, "the application {app} restarts"),
            Self::Interruption => f.write_str("an interruption cannot be ruled out"),
        }
    }
}

/// What a step does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum StepAction {
    /// Changes the cloud.
    Cloud {
        /// The change.
        action: CloudAction,
    },
    /// Waits until the node answers over SSH with its host key, and installs the ennead binary
    /// there.
    Reach { node: NodeName },
    /// Sends an order to its node.
    Converge {
        /// The order, with unresolved references.
        order: NodeOrder,
    },
}

/// A condition on a node that must hold before a step starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gate {
    /// The node that tests it.
    pub node: NodeName,
    pub condition: Condition,
    /// The reason, as a sentence.
    pub why: String,
}

/// What a step of an operation does, and for which node. Another node may carry it out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub node: NodeName,
    /// For example `hand-over-primary`.
    pub name: String,
}

/// One step of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Its name, unique in the plan.
    pub id: StepId,
    pub action: StepAction,
    /// Its part in an operation on single nodes, such as an update, a restore or the removal of a
    /// component.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<Task>,
    /// Steps that must have succeeded first. They come earlier in the plan.
    pub after: Vec<StepId>,
    /// Conditions that must hold before it starts.
    pub gates: Vec<Gate>,
    /// What it can do to the platform.
    pub risk: Risk,
    /// What users can notice; empty if nothing.
    #[serde(default)]
    pub notices: Vec<Notice>,
    /// Timeout in seconds for its gates, and then for a cloud action or for a node to answer. It
    /// does not apply to uploads and orders, which continue as long as they make progress.
    pub deadline_s: u32,
    /// Why it is needed, as a sentence.
    pub why: String,
}

/// Something that the plan refuses to do. Any of these stops the whole plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocked {
    /// The node or cloud object.
    pub what: String,
    /// The reason, including what would be lost.
    pub why: String,
    /// What the operator can do.
    pub hint: String,
    /// The name to pass to `--confirm` to permit the step: a server, floating IP or volume.
    /// `None` if permission alone does not help.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destroys: Option<String>,
}

impl Blocked {
    /// Creates a refusal that `--confirm` cannot lift.
    pub fn new(what: impl Into<String>, why: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { what: what.into(), why: why.into(), hint: hint.into(), destroys: None }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub format_version: u32,
    /// The platform's name.
    pub platform: String,
    /// The generation of its orders: one more than the highest that any node has accepted.
    pub generation: u64,
    /// The steps. Each comes after those that it waits for.
    pub steps: Vec<Step>,
    /// What the plan refuses to do.
    pub blocked: Vec<Blocked>,
}

impl Plan {
    /// Returns whether there is nothing to do and nothing is blocked.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.blocked.is_empty()
    }
}

impl Step {
    /// Returns the node of a step that connects to one.
    pub fn node(&self) -> Option<&NodeName> {
        match &self.action {
            StepAction::Cloud { .. } => None,
            StepAction::Reach { node } => Some(node),
            StepAction::Converge { order } => Some(&order.node),
        }
    }

    /// Returns the component of a step that sends an order.
    pub fn component(&self) -> Option<&ComponentName> {
        match &self.action {
            StepAction::Converge { order } => Some(&order.component),
            _ => None,
        }
    }

    /// Returns a short description of the step.
    pub fn summary(&self) -> String {
        if let Some(Task { node, name }) = &self.task {
            return format!("{node}: {}", name.replace('-', " "));
        }

        match &self.action {
            StepAction::Cloud { action } => action.summary(),
            StepAction::Reach { node } => format!("reach {node} over SSH"),
            StepAction::Converge { order } => {
                format!("converge {} on {}", order.component, order.node)
            }
        }
    }
}
