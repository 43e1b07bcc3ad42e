//! Checks that every node can be unlocked.

use ennead_model::Finding;

use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.disks.encrypted";
    let finding = match context.fleet.nodes.len() {
        _ if !context.options.disks.encrypted => return Vec::new(),
        1 => Finding::error("disks-alone", place, "no other node could unlock this one"),
        2 => Finding::warning("disks-few", place, "a node starts only while the other one runs"),
        _ => return Vec::new(),
    };
    vec![finding.hint("use at least three nodes")]
}
