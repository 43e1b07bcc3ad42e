//! What the firewall needs on a node.

use askama::Template;
use ennead_model::{Condition, Node, OnChange};

use super::action::Action;
use super::rules::rules;
use crate::action::{boot_script, directory, file, script, succeeds, unit, unit_off};
use crate::render::render;
use crate::{ComponentAction as _, Context, Declaration};

/// The wanted rules.
pub(super) const WANTED_PATH: &str = "/etc/ennead/firewall.nft";
/// The last confirmed rules. The node loads them at boot, and to roll back.
pub(super) const CONFIRMED_PATH: &str = "/var/lib/ennead/firewall/confirmed.nft";
/// Digest of the confirmed rules as `nft` lists them, for `sha256sum --check`.
pub(super) const LISTING_PATH: &str = "/var/lib/ennead/firewall/listing.sha256";
/// Digest of the rules on trial, in the format of [`LISTING_PATH`].
pub(super) const TRIAL_PATH: &str = "/var/lib/ennead/firewall/trial.sha256";
/// The timer that restores the last confirmed rules, unless the new ones are confirmed in time.
pub(super) const TIMER_NAME: &str = "ennead-firewall-rollback.timer";

const UNIT_NAME: &str = "ennead-firewall.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-firewall.service";
const ROLLBACK_PATH: &str = "/etc/systemd/system/ennead-firewall-rollback.service";
const TIMER_PATH: &str = "/etc/systemd/system/ennead-firewall-rollback.timer";

const CHECK_PATH: &str = "/etc/ennead/check-firewall";
const HEALTH_DEADLINE_S: u32 = 15;

#[derive(Template)]
#[template(path = "firewall/templates/ennead-firewall.service", escape = "none")]
struct BootUnit<'a> {
    confirmed: &'a str,
}

#[derive(Template)]
#[template(path = "firewall/templates/ennead-firewall-rollback.service", escape = "none")]
struct RollbackUnit<'a> {
    confirmed: &'a str,
}

#[derive(Template)]
#[template(path = "firewall/templates/tracked-connections", escape = "none")]
struct TrackedConnections {
    entries: u64,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let confirmed = CONFIRMED_PATH;
    let mut declaration = Declaration {
        packages: vec!["nftables".to_owned()],
        directories: vec![directory("/var/lib/ennead/firewall", "root", "root", 0o700)],
        files: vec![
            file(WANTED_PATH, rules(context, node)),
            file(UNIT_PATH, render(&BootUnit { confirmed })),
            file(ROLLBACK_PATH, render(&RollbackUnit { confirmed })),
            script(CHECK_PATH, include_str!("templates/check-firewall")),
            file(TIMER_PATH, include_str!("templates/ennead-firewall-rollback.timer")),
        ],
        prepare: vec![Action::Prepare {}.to_node_action()],
        units: vec![
            // The package's own unit empties every table when it starts and when it stops.
            unit_off("nftables.service"),
            unit(UNIT_NAME, OnChange::Nothing, &[UNIT_PATH.into()]),
        ],
        finish: vec![Action::Try {}.to_node_action()],
        confirm: vec![Action::Confirm {}.to_node_action()],
        health: Some(health()),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..Declaration::default()
    };

    // 65,536 for each GiB, which take 2 % of it when all are used. The kernel's default is 65,536
    // up to 4 GiB, and 262,144 above. Source: Linux, `nf_conntrack_init_start`.
    let entries = (node.memory_bytes >> 14).clamp(1 << 16, 1 << 20);
    let script = render(&TrackedConnections { entries });
    boot_script(&mut declaration, "tracked-connections", &script, None);
    declaration
}

/// Healthy if the wanted rules are confirmed, and the kernel's rules have not changed since.
fn health() -> Condition {
    Condition::All {
        of: vec![
            Condition::UnitActive { unit: UNIT_NAME.to_owned() },
            succeeds(&[CHECK_PATH, WANTED_PATH, CONFIRMED_PATH, LISTING_PATH]),
        ],
    }
}
