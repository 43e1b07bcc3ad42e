//! Says which databases of a running platform get fewer connections from the spec.

use std::collections::BTreeMap;

use ennead_model::{DatabaseName, Finding, Inventory, Known, Pooling, Role};
use serde::{Deserialize, Serialize};

use super::per_database::{Shares, available, least};
use crate::postgres::{NAME, Status};
use crate::{Context, InstanceStatus as _};

/// A database's connections on a running platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningShare {
    /// How many each of its logins may have.
    pub limit: u32,
    /// How many its busiest login has on one instance; 0 if that is not known.
    pub open: u32,
}

/// Returns the shares by database; `None` unless the primary has reported them.
pub fn running_shares(inventory: &Inventory) -> Option<BTreeMap<String, RunningShare>> {
    let (mut of_primary, mut of_replicas) = (None, Vec::new());
    for node in inventory.nodes.keys() {
        let Some(instance) = inventory.observation(node.as_str(), NAME) else { continue };
        let Known::Known(Status { shares, .. }) = Status::of(instance) else { continue };
        if instance.role == Some(Role::Primary) {
            of_primary = Some(shares);
        } else {
            of_replicas.extend(shares);
        }
    }

    let mut shares = of_primary?;
    for (database, on_replica) in of_replicas {
        shares.entry(database).and_modify(|it| it.open = it.open.max(on_replica.open));
    }
    Some(shares)
}

/// Returns a finding for each database whose share the spec lowers. `running` has today's shares,
/// by database. A database that the spec does not name counts only while it has connections.
pub fn falling_shares(
    context: &Context<'_>,
    running: &BTreeMap<String, RunningShare>,
) -> Vec<Finding> {
    let shares = Shares::of(context);
    let mut findings = Vec::new();

    for (database, &RunningShare { limit, open }) in running {
        let is_used = open > 0 && DatabaseName::new(database.as_str()).is_ok();
        let named = shares.named.get(database.as_str()).copied();
        let Some(new) = named.or(is_used.then_some(shares.others)) else { continue };
        if new >= limit {
            continue;
        }

        let place = format!("components.postgres.connections.{database}");
        let fall = format!("the share of {database} falls from {limit} to {new} connections");
        let hint = how_to_keep(context, &shares, database, limit);
        findings.push(if open > new {
            let effect = effect(context, database);
            let message = format!("{fall}, but it has {open} open now: {effect}");
            Finding::warning("database-share-exceeded", place, message).hint(hint)
        } else if context.options.postgres.connections.contains_key(database) {
            Finding::note("database-share-falls", place, fall)
        } else {
            Finding::warning("database-share-falls", place, fall).hint(hint)
        });
    }
    findings
}

/// Says what happens to a database that has more connections than its share.
fn effect(context: &Context<'_>, database: &str) -> &'static str {
    let apps = context.fleet.apps.values().filter(|app| app.database_name() == Some(database));
    let poolings: Vec<Pooling> = apps.map(|app| app.pooling).collect();
    if poolings.is_empty() || poolings.contains(&Pooling::None) {
        "they stay open, but PostgreSQL refuses new ones until it is below its share, also those \
         of a new version"
    } else {
        "the poolers close those that become idle, so transactions may wait longer"
    }
}

fn how_to_keep(context: &Context<'_>, shares: &Shares<'_>, database: &str, limit: u32) -> String {
    let fixed = &context.options.postgres.connections;
    let others = shares.named.keys().filter(|name| **name != database);
    let needed = others.map(|name| fixed.get(*name).copied().unwrap_or_else(|| least(context)));
    let most = needed.fold(available(context), u32::saturating_sub);

    let key = format!("connections.{database}");
    if limit <= most {
        return format!(
            "to keep it, set `{key} = {limit}` in [components.postgres]; other databases then get \
             less"
        );
    }
    format!(
        "set `{key}` in [components.postgres] to what it needs, at most {most}; for more, raise \
         `connections_max` too, which restarts PostgreSQL"
    )
}
