//! Checks PostgreSQL's options and placement.

use ennead_model::Finding;

use super::NAME;
use crate::Context;

/// Shortest lease that Patroni accepts, in seconds; lower values are raised silently.
const TTL_S_LEAST: u32 = 20;
/// Shortest retry time that Patroni accepts, in seconds.
const RETRY_TIMEOUT_S_LEAST: u32 = 3;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = timing(context);
    findings.extend(instances(context));
    let options = &context.options.postgres;
    if !(1..=40).contains(&options.shared_buffers_percent) {
        findings.push(Finding::error(
            "postgres-memory",
            "components.postgres.shared_buffers_percent",
            format!("{} percent is not between 1 and 40", options.shared_buffers_percent),
        ));
    }
    if options.version != 17 {
        findings.push(
            Finding::error(
                "postgres-version",
                "components.postgres.version",
                format!("Debian does not package PostgreSQL {}", options.version),
            )
            .hint("use 17"),
        );
    }
    findings
}

fn timing(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.postgres;
    let (ttl, wait, retry) = (options.ttl_s, options.loop_wait_s, options.retry_timeout_s);
    let mut findings = Vec::new();
    if ttl < TTL_S_LEAST || retry < RETRY_TIMEOUT_S_LEAST || wait == 0 {
        findings.push(
            Finding::error(
                "postgres-timing",
                "components.postgres.ttl_s",
                format!(
                    "ttl_s, loop_wait_s and retry_timeout_s are {ttl}, {wait} and {retry}, but must be at least \
                     {TTL_S_LEAST}, 1 and {RETRY_TIMEOUT_S_LEAST}"
                ),
            )
            .hint("Patroni would raise them silently"),
        );
    } else if wait.saturating_add(retry.saturating_mul(2)).saturating_add(4) > ttl {
        findings.push(
            Finding::error(
                "postgres-timing",
                "components.postgres.ttl_s",
                format!("ttl_s is {ttl}, but must be at least loop_wait_s + 2 x retry_timeout_s + 4 ({wait} + 2 x {retry} + 4)"),
            )
            .hint("the watchdog could reboot a primary that still tries to renew its lease"),
        );
    }
    findings
}

fn instances(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.postgres";
    let instances = context.fleet.running(NAME).count();
    let mut findings = Vec::new();
    if instances == 0 {
        return findings;
    }
    if context.fleet.running("etcd").next().is_none() {
        findings.push(
            Finding::error(
                "postgres-without-etcd",
                place,
                "no node runs etcd, in which Patroni keeps its leader lock",
            )
            .hint("list etcd on three or five nodes"),
        );
    }
    let wanted = context.options.postgres.synchronous_node_count;
    let wanted = usize::try_from(wanted).unwrap_or(usize::MAX);
    if instances == 1 {
        findings.push(
            Finding::warning(
                "postgres-single",
                place,
                "there is only one instance, so no replica can take over",
            )
            .hint("list postgres on three nodes"),
        );
    } else if wanted == 0 || wanted >= instances {
        findings.push(Finding::error(
            "postgres-synchronous",
            "components.postgres.synchronous_node_count",
            format!(
                "synchronous_node_count is {wanted}, but must be at least 1 and at most {}, the number of replicas",
                instances - 1
            ),
        ));
    } else if wanted + 1 == instances {
        findings.push(
            Finding::note(
                "postgres-synchronous-all",
                place,
                "while all instances are healthy, every commit waits for all of them",
            )
            .hint("list postgres on one more node"),
        );
    }
    findings
}
