//! Observes a node's current state. Changes nothing, and runs slow queries concurrently. A
//! component's health or role is unknown if there is no answer within [`LIMIT`].

mod daemons;
mod drift;
mod machine;

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::component::Observed;
use ennead_components::kubernetes::minor;
use ennead_components::postgres::UNKNOWN_ROLE;
use ennead_host::Host;
use ennead_host::clock::wait_sparingly;
use ennead_model::inventory::Scope;
use ennead_model::{ComponentName, Health, Known, NodeFacts, Observation, components};
use futures::future::join_all;

use crate::action::Units;
use crate::condition::test_cached;
use crate::problem::Problem;
use crate::record::Record;
use crate::state::StateDirectory;

/// Timeout for observing the health or role of a component. It usually takes tenths of a second,
/// but longer on a busy node.
const LIMIT: Duration = Duration::from_secs(6);

/// How long the last units of a boot may take to start, after the components are healthy.
const SETTLE_MAX: Duration = Duration::from_secs(20);

/// Returns the node's facts, with those of the components in the scope.
///
/// # Errors
/// A message, if the node's own state or operating system cannot be read.
pub async fn observe(
    host: &dyn Host,
    state: &StateDirectory,
    scope: &Scope,
) -> Result<NodeFacts, String> {
    gather(host, state, scope).await.map_err(|problem| problem.error)
}

/// Fails if anything has drifted from the recorded orders, and stays so for [`SETTLE_MAX`].
pub(crate) async fn require_no_drift(
    host: &dyn Host,
    state: &StateDirectory,
) -> Result<(), Problem> {
    let records = records(host, state, &Scope::ALL).await?;
    let settled = wait_sparingly(SETTLE_MAX, Duration::from_millis(500), || async {
        let search =
            async { drift::find(host, &records, &drift::units(host, &records).await?).await };
        let lines = search.await.map_err(|problem| problem.error)?.into_values().flatten();
        let lines: Vec<String> = lines.collect();
        if lines.is_empty() { Ok(()) } else { Err(lines.join("; ")) }
    });

    settled.await.map_err(|late| {
        Problem::new(late.last_seen)
            .hint("`ennead up` repairs the node; until then, no other node is changed")
    })
}

async fn records(
    host: &dyn Host,
    state: &StateDirectory,
    scope: &Scope,
) -> Result<drift::Records, Problem> {
    let mut records = BTreeMap::new();
    for component in ennead_components::ALL.iter().filter(|it| scope.contains(it.name)) {
        let Some(record) = state.read_record(host, component.name).await? else { continue };
        records.insert(component.name.clone(), record);
    }
    Ok(records)
}

async fn gather(
    host: &dyn Host,
    state: &StateDirectory,
    scope: &Scope,
) -> Result<NodeFacts, Problem> {
    let records = records(host, state, scope).await?;
    // Queried once for both drift and health, because each query is expensive for systemd.
    let units = drift::units(host, &records).await?;

    let checks = records.iter().map(|(name, record)| observe_component(host, name, record, &units));
    let (generation, machine, drift, observed) = tokio::join!(
        state.generation(host),
        machine::facts(host),
        drift::find(host, &records, &units),
        join_all(checks)
    );

    let (machine, mut drift) = (machine?, drift?);
    let components = records.keys().cloned().zip(observed).map(|(name, mut observation)| {
        observation.drift.extend(drift.remove(&name).unwrap_or_default());
        (name, observation)
    });
    Ok(NodeFacts {
        generation: generation?,
        ennead: machine.ennead,
        has_other_binary: false,
        old_daemons: daemons::with_old_code(host, &records).await?,
        os: machine.os,
        memory_bytes: machine.memory_bytes,
        disk_free_bytes: machine.disk_free_bytes,
        disk_bytes: machine.disk_bytes,
        components: components.collect(),
    })
}

async fn observe_component(
    host: &dyn Host,
    name: &ComponentName,
    record: &Record,
    units: &Units,
) -> Observation {
    let (health, observed) = tokio::join!(health(host, record, units), role(host, name));
    // Under load, a health check can fail because of its own timeout. A slow database must not be
    // reported as stopped, because that invites a promotion.
    let health = match (health, &observed) {
        (Known::Known(Health::Unhealthy { why }), None) if name == components::POSTGRES => {
            Known::unknown(format!("it did not answer within {} s; {why}", LIMIT.as_secs()))
        }
        (health, _) => health,
    };

    let has_failed = observed.as_ref().is_some_and(|it| it.facts.is_empty());
    let observed = observed.unwrap_or_default();
    let mut facts = observed.facts;
    if name == components::POSTGRES && has_failed && health == Known::Known(Health::Healthy) {
        facts.insert(UNKNOWN_ROLE.to_owned(), true.to_string());
    }
    // Apart from the other facts, which are lost if the component does not answer.
    let minor = minor::installed(host, name).await;
    facts.extend(minor.map(|it| (minor::FACT.to_owned(), it.to_string())));
    for (key, why) in &record.out_of_reach {
        facts.insert(format!("sysctl {key}"), why.clone());
    }
    Observation {
        applied: record.applied.clone(),
        outline: record.outline.clone(),
        drift: observed.drift,
        health,
        role: observed.role,
        facts,
    }
}

async fn health(host: &dyn Host, record: &Record, units: &Units) -> Known<Health> {
    // A component without a health condition counts as healthy.
    let Some(condition) = &record.health else { return Known::Known(Health::Healthy) };
    match tokio::time::timeout(LIMIT, test_cached(host, condition, units)).await {
        Ok(tested) if tested.holds => Known::Known(Health::Healthy),
        Ok(tested) => Known::Known(Health::Unhealthy { why: tested.seen }),
        Err(_) => {
            let limit = LIMIT.as_secs();
            Known::unknown(format!(
                "it took longer than {limit} s to check whether {}",
                condition.summary()
            ))
        }
    }
}

/// Returns `None` if the component answers too late.
async fn role(host: &dyn Host, name: &ComponentName) -> Option<Observed> {
    let Some(component) = ennead_components::find(name.as_str()) else {
        return Some(Observed::default());
    };
    let observed = tokio::time::timeout(LIMIT, component.observe(host)).await.ok()?;
    Some(observed.unwrap_or_else(|error| {
        tracing::debug!(component = %name, %error, "its role is unknown");
        Observed::default()
    }))
}

#[cfg(test)]
mod tests;
