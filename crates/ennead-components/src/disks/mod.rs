//! Where a node keeps its data and keys: encrypted, and on a volume. See `README.md`.

mod check;
mod homes;
mod plan;

use ennead_host::{Command, Host};
use ennead_model::Inventory;
use serde::{Deserialize, Serialize};

pub(crate) use homes::{Moves, data_stays, moves};

use crate::Component;
use crate::component::{ComponentError, Facts, Observed};

const NAME: &str = "disks";
const PROGRAM: &str = "/etc/ennead/disks";
const UNIT: &str = "ennead-disks.service";
/// Usage of the volume in percent from which `status` warns.
const VOLUME_WARNING: u32 = 85;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Whether data, logs and keys are encrypted on every node. Default false; all presets say true. Effect of a change:
    /// each program's data is copied and the program restarts, one instance after another. It cannot be switched off.
    pub encrypted: bool,
}

pub static COMPONENT: Component = Component {
    after: &["base", "wireguard", "tang"],
    everywhere: |context| context.options.disks.encrypted || context.options.postgres.volume_gb > 0,
    check: check::check,
    can_leave: is_unused,
    observe: |host| Box::pin(observe(host)),
    warnings,
    ..Component::new(NAME, &plan::declare)
};

/// Returns whether every node says that it has moved no folder yet, as after a first attempt that failed.
pub(crate) fn is_unused(inventory: &Inventory) -> bool {
    inventory.nodes.values().all(|node| {
        let Some(facts) = node.known() else { return false };
        let seen = facts.components.get(NAME);
        seen.is_none_or(|it| it.facts.get("folders").is_some_and(|count| count == "0"))
    })
}

/// What `disks observe` prints.
#[derive(Deserialize)]
struct Seen {
    facts: Facts,
    drift: Vec<String>,
}

async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let output = host.run_ok(&Command::new(PROGRAM).arg("observe")).await?;
    let Seen { facts, drift } = serde_json::from_slice(&output.stdout)
        .map_err(|error| ComponentError::Answer { component: NAME, what: error.to_string() })?;
    Ok(Observed { role: None, facts, drift })
}

fn warnings(node: &str, facts: &Facts) -> Vec<String> {
    let used = facts.get("volume_used_percent").and_then(|it| it.parse::<u32>().ok());
    let full = used.filter(|used| *used >= VOLUME_WARNING).map(|used| {
        format!("the volume of {node} is {used} % full; raise `volume_gb`, then run `ennead up`")
    });
    full.into_iter().collect()
}
