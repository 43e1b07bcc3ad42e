//! What a node needs to open its disks.

use ennead_host::Agent;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind, components};

use super::{
    HELPER_PORT, Helper, PROBLEM_PATH, SETTINGS_PATH, Settings, UNIT, database_volume, volume_id,
};
use crate::action::{file, succeeds, unit};
use crate::{Context, Declaration, SecretRequest};

/// The secret that unlocks a node's disks if no other node can.
pub const RECOVERY: &str = "disk-recovery";
/// How many other nodes can unlock a node: enough for the loss of any two, or of a site.
const HELPERS: usize = 4;
/// Timeout for mounting, growing and unlocking, in seconds.
const PREPARE_DEADLINE_S: u32 = 1800;
const HEALTH_DEADLINE_S: u32 = 30;

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let encrypted = context.options.disks.encrypted;
    let helpers = if encrypted { helpers(context, node) } else { Vec::new() };
    let helper = |other: &Node| Helper {
        address: other.address,
        generation: key_generation(other),
        name: other.name.to_string(),
        port: HELPER_PORT,
    };

    let volume = database_volume(context, node);
    let settings = Settings {
        encrypted,
        has_database: node.components.contains(components::POSTGRES),
        helpers: helpers.into_iter().map(helper).collect(),
        volume_gb: volume.map(|volume| volume.size_gb),
        volume_id: volume.map(volume_id),
    };

    // Prints why the unit still waits, if it does.
    let no_problem = format!("! cat {PROBLEM_PATH} 2> /dev/null | grep . >&2");
    let mut declaration = Declaration {
        packages: ["clevis", "e2fsprogs", "jose", "rsync"].map(str::to_owned).to_vec(),
        files: vec![
            file(SETTINGS_PATH, format!("{:#}\n", serde_json::json!(settings))),
            file(
                &format!("/etc/systemd/system/{UNIT}"),
                include_str!("templates/ennead-disks.service"),
            ),
        ],
        prepare: vec![NodeAction::Command {
            argv: Agent::DisksPrepare.command().into_argv(),
            stdin: encrypted.then(|| Ref::new(RefKind::Secret, RECOVERY).to_string()),
            user: "root".to_owned(),
            unless: None,
            deadline_s: PREPARE_DEADLINE_S,
        }],
        units: vec![unit(UNIT, OnChange::Nothing, &[])],
        health: Some(Condition::All {
            of: vec![
                succeeds(&["sh", "-c", &no_problem]),
                Condition::UnitActive { unit: UNIT.to_owned() },
            ],
        }),
        health_deadline_s: HEALTH_DEADLINE_S,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    };

    if encrypted {
        let purpose = "unlocks the disks of a node that no other node can unlock";
        declaration.secrets.push(SecretRequest::generated(RECOVERY, purpose));
    }
    declaration
}

/// Returns the nodes that can unlock a node: two in its own site, then two elsewhere, or more of
/// one kind if the other is scarce.
fn helpers<'a>(context: &Context<'a>, node: &Node) -> Vec<&'a Node> {
    let others = context.fleet.nodes.values().filter(|it| it.name != node.name);
    let (near, far): (Vec<&Node>, Vec<&Node>) = others.partition(|it| it.site == node.site);
    let from_near = (HELPERS / 2).max(HELPERS.saturating_sub(far.len()));
    near.into_iter().take(from_near).chain(far).take(HELPERS).collect()
}

/// Returns a text that changes whenever a node's `tang` gets new keys: with an empty disk, and
/// with `secret rotate --all`.
pub(crate) fn key_generation(node: &Node) -> String {
    let of_node = |kind| Ref::new(kind, &node.name);
    format!("{} {}", of_node(RefKind::Installation), of_node(RefKind::HostPublicKey))
}
