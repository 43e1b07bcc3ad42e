//! IDs and timeouts of steps.

use ennead_model::{CloudAction, ComponentName, NodeName, Notice, Risk, Step, StepAction, StepId};

/// Timeout in seconds for creating, changing or deleting a small object. The cloud takes a second
/// or two; the rest allows for rate limits and locks.
const SMALL_OBJECT_S: u32 = 120;
/// Timeout in seconds for creating or starting a server, or attaching something to it. Users of the
/// cloud report that each can take minutes.
pub(super) const SERVER_S: u32 = 600;
/// Timeout in seconds for a node to answer over SSH. This includes booting and cloud-init's first
/// run.
pub(super) const REACH_S: u32 = 300;
/// Timeout in seconds for gates. The member that was changed last may have to catch up.
pub(super) const GATES_S: u32 = 600;

/// Returns the ID of a step that changes a cloud object.
pub(super) fn object_id(kind: &str, name: &str) -> StepId {
    StepId(format!("cloud/{kind}/{name}"))
}

/// Returns the ID of one of several steps that can change a cloud object.
pub(super) fn action_id(kind: &str, name: &str, verb: &str) -> StepId {
    StepId(format!("cloud/{kind}/{name}/{verb}"))
}

/// Returns the ID of a step that changes a server.
pub(super) fn server_id(name: &str, verb: &str) -> StepId {
    action_id("server", name, verb)
}

/// Returns the ID of the step that connects to a node.
pub(super) fn reach_id(node: &NodeName) -> StepId {
    StepId(format!("node/{node}/reach"))
}

pub(super) fn converge_id(node: &NodeName, component: &ComponentName) -> StepId {
    StepId(format!("node/{node}/{component}"))
}

/// Creates a step that changes the cloud.
pub(super) fn cloud_step(
    id: StepId,
    action: CloudAction,
    after: Vec<StepId>,
    why: impl Into<String>,
) -> Step {
    let destroys = action.destroys();
    let takes_away = matches!(
        action,
        CloudAction::DeleteServer { .. }
            | CloudAction::RebuildServer { .. }
            | CloudAction::DeleteFloatingIp { .. }
            | CloudAction::DeleteVolume { .. }
            | CloudAction::DeleteRecords { .. }
            | CloudAction::DeleteAlias { .. }
            | CloudAction::DeleteZone { .. }
    );
    let deadline_s = match action {
        CloudAction::CreateServer { .. }
        | CloudAction::AttachNetwork { .. }
        | CloudAction::AttachVolume { .. }
        | CloudAction::DetachVolume { .. }
        | CloudAction::PowerOn { .. }
        | CloudAction::AwaitMigration { .. } => SERVER_S,
        _ => SMALL_OBJECT_S,
    };

    Step {
        id,
        action: StepAction::Cloud { action },
        task: None,
        after,
        gates: Vec::new(),
        risk: if destroys { Risk::Destroys } else { Risk::None },
        notices: if takes_away { vec![Notice::Interruption] } else { Vec::new() },
        deadline_s,
        why: why.into(),
    }
}

/// Creates the step that connects to a node.
pub(super) fn reach_step(node: &NodeName, after: Vec<StepId>, why: impl Into<String>) -> Step {
    Step {
        id: reach_id(node),
        action: StepAction::Reach { node: node.clone() },
        task: None,
        after,
        gates: Vec::new(),
        risk: Risk::None,
        notices: Vec::new(),
        deadline_s: REACH_S,
        why: why.into(),
    }
}
