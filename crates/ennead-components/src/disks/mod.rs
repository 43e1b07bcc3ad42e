//! Where a node keeps its data and keys: encrypted, and on a volume. See `README.md`.

mod check;
mod moves;
mod node;
mod plan;
mod volume;

use ennead_host::{Agent, Host};
use ennead_model::{ComponentName, Inventory, Notice, components};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use moves::{Moves, data_stays, moves};
pub use node::{BACKINGS_PATH, Helper, PROBLEM_PATH, SETTINGS_PATH, Settings, Status};
pub use plan::RECOVERY;
pub(crate) use plan::key_generation;
pub(crate) use volume::{database_volume, database_volume_name, volume_id};

use crate::Component;
use crate::component::ComponentError;
use crate::notice::when;
use crate::status::{InstanceStatus as _, observed, parse, warnings};

const NAME: &ComponentName = components::DISKS;
/// The port on which `tang` helps other nodes to unlock their disks.
pub(crate) const HELPER_PORT: u16 = 7500;
const UNIT: &str = "ennead-disks.service";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Whether data, logs and keys are encrypted on every node. Default false; all presets say
    /// true. Effect of a change: each service's data is copied and the service restarts, one
    /// instance after another. Once a directory has moved, encryption cannot be switched off.
    pub encrypted: bool,
}

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::TANG],
    everywhere: |context| context.options.disks.encrypted || context.options.postgres.disk_gb > 0,
    check: check::check,
    can_leave: |inventory| all_report(inventory, |status| status.folders == 0),
    observe: |host| observed(observe(host)),
    warnings: warnings::<Status>,
    topics: |context, node| {
        let layout = (context.options.disks.encrypted, database_volume(context, node).is_some());
        [("the layout of the disks".to_owned(), format!("{layout:?}"))].into()
    },
    // Services stop while their data moves.
    notices: Some(|_, changes| when(!changes.changed.is_empty(), Notice::Interruption)),
    ..Component::new(NAME, &plan::declare)
};

/// Returns whether it is certain that no node needs `tang`.
pub(crate) fn encrypts_nothing(inventory: &Inventory) -> bool {
    all_report(inventory, |status| status.encrypted.is_empty())
}

fn all_report(inventory: &Inventory, holds: fn(&Status) -> bool) -> bool {
    inventory.nodes.values().all(|node| {
        let Some(facts) = node.known() else { return false };
        let observed = facts.components.get(NAME);
        observed.is_none_or(|it| Status::of(it).known().is_some_and(holds))
    })
}

async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    if host.facts(SETTINGS_PATH.into()).await?.is_none()
        && host.facts(BACKINGS_PATH.into()).await?.is_none()
    {
        return Ok(Status::default());
    }

    let output = host.run_ok(&Agent::DisksObserve.command()).await?;
    parse(NAME, "its status", &output.stdout)
}

#[cfg(test)]
mod tests {
    use ennead_model::{Known, NodeFacts, Observation};

    use super::*;

    #[test]
    fn only_what_is_certainly_unused_can_be_removed() {
        let moved =
            |folders, encrypted| Status { folders, encrypted, ..Status::default() }.to_known();
        let can_leave = |status, is_one_silent: bool| {
            let observed = Observation::new(Known::unknown("not asked"), status);
            let node = NodeFacts {
                generation: 1,
                ennead: String::new(),
                has_other_binary: false,
                old_daemons: Vec::new(),
                os: String::new(),
                memory_bytes: 0,
                disk_free_bytes: 0,
                disk_bytes: 0,
                components: [(NAME.parse().unwrap(), observed)].into(),
            };

            let mut inventory = Inventory::empty();
            inventory.nodes.insert("one".parse().unwrap(), Known::Known(node));
            if is_one_silent {
                inventory.nodes.insert("two".parse().unwrap(), Known::unknown("no answer"));
            }
            [&COMPONENT, &crate::tang::COMPONENT].map(|it| (it.can_leave)(&inventory))
        };

        assert_eq!(can_leave(moved(0, vec![]), false), [true, true]);
        assert_eq!(can_leave(moved(0, vec![]), true), [false, false]);
        assert_eq!(can_leave(moved(1, vec![]), false), [false, true]);
        assert_eq!(can_leave(moved(1, vec!["/data".into()]), false), [false, false]);
        assert_eq!(can_leave(Known::unknown("late"), false), [false, false]);
    }
}
