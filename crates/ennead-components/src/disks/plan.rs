//! What a node needs to open its disks.

use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind};
use serde_json::json;

use super::{PROGRAM, UNIT};
use crate::action::{file, script, succeeds, unit};
use crate::{Context, Declaration, SecretRequest, postgres, tang};

const SETTINGS_PATH: &str = "/etc/ennead/disks.json";
/// Prints why the unit still waits, if it does.
const NO_PROBLEM: &str = "! cat /run/ennead-disks-problem 2> /dev/null | grep . >&2";
const RECOVERY: &str = "disk-recovery";
/// How many other nodes can unlock a node: enough for the loss of any two, or of a site.
const HELPERS: usize = 4;
/// Timeout for mounting, growing and unlocking, in seconds.
const PREPARE_DEADLINE_S: u32 = 1800;
const HEALTH_DEADLINE_S: u32 = 30;

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let encrypted = context.options.disks.encrypted;
    let helpers = if encrypted { helpers(context, node) } else { Vec::new() };
    let helper = |it: &&Node| {
        let (address, generation) = (it.address, tang::generation(it));
        json!({ "name": it.name, "address": address, "port": tang::PORT, "generation": generation })
    };
    let settings = json!({
        "encrypted": encrypted,
        "has_database": node.components.contains(postgres::NAME),
        "volume_gb": postgres::volume_of(context, node).map(|volume| volume.size_gb),
        "helpers": helpers.iter().map(helper).collect::<Vec<_>>(),
    });
    let mut declaration = Declaration {
        packages: ["clevis", "e2fsprogs", "jose", "python3", "rsync"].map(str::to_owned).to_vec(),
        files: vec![
            script(PROGRAM, include_str!("templates/disks.py")),
            file("/etc/ennead/disk_keys.py", include_str!("templates/disk_keys.py")),
            file(SETTINGS_PATH, format!("{settings:#}\n")),
            file(
                &format!("/etc/systemd/system/{UNIT}"),
                include_str!("templates/ennead-disks.service"),
            ),
        ],
        prepare: vec![NodeAction::Command {
            argv: vec![PROGRAM.to_owned(), "prepare".to_owned()],
            stdin: encrypted.then(|| Ref::new(RefKind::Secret, RECOVERY).to_string()),
            user: "root".to_owned(),
            unless: None,
            deadline_s: PREPARE_DEADLINE_S,
        }],
        units: vec![unit(UNIT, OnChange::Nothing, &[])],
        health: Some(Condition::All {
            of: vec![
                succeeds(&["sh", "-c", NO_PROBLEM]),
                Condition::UnitActive { unit: UNIT.to_owned() },
            ],
        }),
        health_deadline_s: HEALTH_DEADLINE_S,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    };
    if encrypted {
        let purpose = "unlocks the disks of a node that no other node can unlock".to_owned();
        declaration.secrets.push(SecretRequest { name: RECOVERY.to_owned(), purpose });
    }
    declaration
}

/// Returns the nodes that can unlock a node: two in its own site, then two elsewhere, or more of one kind if the other
/// is scarce.
fn helpers<'a>(context: &Context<'a>, node: &Node) -> Vec<&'a Node> {
    let others = context.fleet.nodes.values().filter(|it| it.name != node.name);
    let (near, far): (Vec<&Node>, Vec<&Node>) = others.partition(|it| it.site == node.site);
    let from_near = (HELPERS / 2).max(HELPERS.saturating_sub(far.len()));
    near.into_iter().take(from_near).chain(far).take(HELPERS).collect()
}
