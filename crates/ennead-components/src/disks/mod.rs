//! Where a node keeps its data and keys: encrypted, and on a volume. See `README.md`.

mod check;
mod moves;
mod node;
mod plan;
mod volume;

use ennead_host::{Command, Host};
use ennead_model::{ComponentName, Inventory, Notice, components};
use serde::{Deserialize, Serialize};

pub(crate) use moves::{Moves, data_stays, moves};
pub use node::{BACKINGS_PATH, Helper, PROBLEM_PATH, SETTINGS_PATH, Seen, Settings};
pub use plan::RECOVERY;
pub(crate) use plan::key_generation;
pub(crate) use volume::{database_volume, database_volume_name, volume_id};

use crate::Component;
use crate::component::{ComponentError, Facts, Observed};
use crate::notice::when;

const NAME: &ComponentName = components::DISKS;
/// The port on which `tang` helps other nodes to unlock their disks.
pub(crate) const HELPER_PORT: u16 = 7500;
const UNIT: &str = "ennead-disks.service";
/// Usage of the volume in percent from which `status` warns.
const VOLUME_WARNING: u32 = 85;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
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
    can_leave: |inventory| all_report(inventory, NO_DIRS),
    observe: |host| Box::pin(observe(host)),
    warnings,
    topics: |context, node| {
        let layout = (context.options.disks.encrypted, database_volume(context, node).is_some());
        [("the layout of the disks".to_owned(), format!("{layout:?}"))].into()
    },
    // Services stop while their data moves.
    notices: Some(|_, changes| when(!changes.changed.is_empty(), Notice::Interruption)),
    ..Component::new(NAME, &plan::declare)
};

/// Facts of a node that has moved no directory, as after a first attempt that failed.
const NO_DIRS: (&str, &str) = ("folders", "0");
const NOTHING_ENCRYPTED: (&str, &str) = ("encrypted", "");

/// Returns whether it is certain that no node needs `tang`.
pub(crate) fn encrypts_nothing(inventory: &Inventory) -> bool {
    all_report(inventory, NOTHING_ENCRYPTED)
}

fn all_report(inventory: &Inventory, (fact, value): (&str, &str)) -> bool {
    inventory.nodes.values().all(|node| {
        let Some(facts) = node.known() else { return false };
        let observed = facts.components.get(NAME);
        observed.is_none_or(|it| it.facts.get(fact).is_some_and(|actual| actual == value))
    })
}

/// Returns the arguments that run `ennead node disks`.
fn command(verb: &str, dirs: &[String]) -> Vec<String> {
    let prefix = ["/usr/local/bin/ennead", "node", NAME, verb].map(str::to_owned);
    [&prefix, dirs].concat()
}

async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    if host.facts(SETTINGS_PATH.into()).await?.is_none()
        && host.facts(BACKINGS_PATH.into()).await?.is_none()
    {
        let facts = [NO_DIRS, NOTHING_ENCRYPTED].map(|it| (it.0.to_owned(), it.1.to_owned()));
        return Ok(Observed { facts: facts.into(), ..Observed::default() });
    }

    let output = host.run_ok(&Command::from_argv(&command("observe", &[]))).await?;
    let Seen { facts, drift } = serde_json::from_slice(&output.stdout)
        .map_err(|error| ComponentError::Answer { component: NAME, what: error.to_string() })?;
    Ok(Observed { role: None, facts, drift })
}

fn warnings(node: &str, facts: &Facts) -> Vec<String> {
    let used = facts.get("volume_used_percent").and_then(|it| it.parse::<u32>().ok());
    let full = used.filter(|used| *used >= VOLUME_WARNING).map(|used| {
        format!(
            "the additional disk of {node} is {used} % full; raise `disk_gb`, then run `ennead up`"
        )
    });
    full.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use ennead_model::{Known, NodeFacts, Observation};

    use super::*;

    #[test]
    fn only_what_is_certainly_unused_can_be_removed() {
        let can_leave = |reported: &[(&str, &str)], is_one_silent: bool| {
            let facts = reported.iter().map(|it| (it.0.to_owned(), it.1.to_owned())).collect();
            let health = Known::unknown("not asked");
            let observed = Observation {
                applied: None,
                outline: None,
                drift: Vec::new(),
                health,
                role: None,
                facts,
            };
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

        assert_eq!(can_leave(&[NO_DIRS, NOTHING_ENCRYPTED], false), [true, true]);
        assert_eq!(can_leave(&[NO_DIRS, NOTHING_ENCRYPTED], true), [false, false]);
        assert_eq!(can_leave(&[("folders", "1"), NOTHING_ENCRYPTED], false), [false, true]);
        assert_eq!(can_leave(&[("folders", "1"), ("encrypted", "/data")], false), [false, false]);
        assert_eq!(can_leave(&[], false), [false, false]);
    }
}
