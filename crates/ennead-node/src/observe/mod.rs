//! Observes a node's current state. Changes nothing, and runs slow queries concurrently. A
//! component's health or status is unknown if there is no answer within [`LIMIT`].

mod daemons;
mod drift;
mod machine;
pub(crate) mod metrics;

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::Component;
use ennead_components::kubernetes::minor;
use ennead_components::status::{Metrics, Observed};
use ennead_host::clock::{patiently, pause_for, wait_sparingly};
use ennead_host::{Host, one_line, with_causes};
use ennead_model::inventory::Scope;
use ennead_model::{Health, Known, NodeFacts, Observation, components};
use futures::future::{FutureExt as _, join_all};

use crate::action::Units;
use crate::condition::test_cached;
use crate::problem::Problem;
use crate::record::Record;
use crate::state::StateDirectory;

/// Timeout for observing the health or status of a component. It usually takes tenths of a second,
/// but many seconds on a busy node.
const LIMIT: Duration = Duration::from_secs(if cfg!(test) { 2 } else { 20 });
/// Timeout for the status of a component that has failed its health check. Repairs wait for it.
const UNHEALTHY_LIMIT: Duration = Duration::from_secs(if cfg!(test) { 1 } else { 6 });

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
    gather(host, state, scope).await.map(|(facts, _)| facts).map_err(|problem| problem.error)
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
) -> Result<(NodeFacts, Metrics), Problem> {
    let records = records(host, state, scope).await?;
    // Queried once for both drift and health, because each query is expensive for systemd.
    let units = drift::units(host, &records).await?;

    let present = || ennead_components::ALL.iter().filter(|it| records.contains_key(it.name));
    let checks = present().map(|it| observe_component(host, it, &records[it.name], &units));
    let (generation, machine, drift, observed) = tokio::join!(
        state.generation(host),
        machine::facts(host),
        drift::find(host, &records, &units),
        join_all(checks)
    );

    let (machine, mut drift) = (machine?, drift?);
    let (mut components, mut all_metrics) = (BTreeMap::new(), Metrics::default());
    for (component, (mut observation, metrics)) in present().zip(observed) {
        observation.drift.extend(drift.remove(component.name).unwrap_or_default());
        components.insert(component.name.clone(), observation);
        all_metrics.merge(metrics);
    }
    let facts = NodeFacts {
        generation: generation?,
        ennead: machine.ennead,
        has_other_binary: false,
        old_daemons: daemons::with_old_code(host, &records).await?,
        os: machine.os,
        memory_bytes: machine.memory_bytes,
        disk_free_bytes: machine.disk_free_bytes,
        disk_bytes: machine.disk_bytes,
        components,
    };
    Ok((facts, all_metrics))
}

async fn observe_component(
    host: &dyn Host,
    component: &Component,
    record: &Record,
    units: &Units,
) -> (Observation, Metrics) {
    let health = health(host, record, units).boxed().shared();
    let ask = async {
        match crate::components::observe(component, host).await {
            // The instance serves, so the observer may only have met a restart or a short timeout.
            Err(_) if health.clone().await == Known::Known(Health::Healthy) => {
                crate::components::observe(component, host).await
            }
            answer => answer,
        }
    };
    let expire = async {
        let (longest, shortest) = (pause_for(LIMIT), pause_for(UNHEALTHY_LIMIT));
        let soon = async { tokio::join!(health.clone(), shortest).0 };
        tokio::select! {
            () = longest => LIMIT,
            Known::Known(Health::Unhealthy { .. }) = soon => UNHEALTHY_LIMIT,
        }
    };
    let answer = tokio::select! {
        biased;
        answer = ask => Ok(answer),
        limit = expire => Err(format!("it did not answer within {} s", limit.as_secs())),
    };

    let health = match (health.await, &answer) {
        // Under load, a health check can fail because of its own timeout. A slow database must not
        // be reported as stopped, because that invites a promotion.
        (Known::Known(Health::Unhealthy { why }), Err(late))
            if component.name == components::POSTGRES =>
        {
            Known::unknown(format!("{late}; {why}"))
        }
        (health, _) => health,
    };
    let (status, observed) = match answer {
        Ok(Ok(mut observed)) => (Known::Known(observed.status.take()), observed),
        Ok(Err(error)) => (Known::unknown(one_line(&with_causes(&error))), Observed::default()),
        Err(late) => (Known::unknown(late), Observed::default()),
    };

    let observation = Observation {
        applied: record.applied.clone(),
        outline: record.outline.clone(),
        drift: observed.drift,
        role: observed.role,
        installed: minor::installed(host, component.name).await.map(|it| it.to_string()),
        ..Observation::new(health, status)
    };
    (observation, observed.metrics)
}

async fn health(host: &dyn Host, record: &Record, units: &Units) -> Known<Health> {
    // A component without a health condition counts as healthy.
    let Some(condition) = &record.health else { return Known::Known(Health::Healthy) };
    // On a busy node, a check that is slow has not failed.
    match tokio::time::timeout(LIMIT, patiently(test_cached(host, condition, units))).await {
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

#[cfg(test)]
mod tests;
