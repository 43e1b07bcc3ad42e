//! Checks etcd's options and placement.

use ennead_model::Finding;

use super::Cluster;
use crate::Context;

/// Largest recommended size of the database, in MiB. Source: etcd 3.5 maintenance guide.
const QUOTA_MIB_MAX: u32 = 8192;
/// Longest election timeout that etcd accepts, in milliseconds. Source: etcd 3.5 tuning guide.
const ELECTION_TIMEOUT_MS_MAX: u32 = 50_000;

pub(super) fn check(cluster: &Cluster, context: &Context<'_>) -> Vec<Finding> {
    let options = cluster.options(context.options);
    let place = |option: &str| format!("components.{}.{option}", cluster.name);

    // The number and placement of voters is checked for all quorums in one place: see
    // `Component::quorum`.
    let voters = options.voters.iter().flatten();
    let mut findings = context.unknown_nodes("voter-unknown", &place("voters"), "voter", voters);

    let heartbeat_ms = cluster.heartbeat_interval_ms(context.options);
    let election_ms = cluster.election_timeout_ms(context.options);
    if heartbeat_ms == 0 {
        findings.push(
            Finding::error(
                "etcd-timing",
                place("heartbeat_interval_ms"),
                "the heartbeat interval must be at least 1 ms",
            )
            .hint("etcd's default is 100"),
        );
    } else if election_ms < heartbeat_ms.saturating_mul(5) || election_ms > ELECTION_TIMEOUT_MS_MAX
    {
        findings.push(
            Finding::error(
                "etcd-timing",
                place("election_timeout_ms"),
                format!(
                    "the election timeout of {election_ms} ms is not between 5 heartbeats of {heartbeat_ms} ms and {ELECTION_TIMEOUT_MS_MAX} ms"
                ),
            )
            .hint("etcd's defaults are a heartbeat of 100 ms and a timeout of 1000 ms"),
        );
    }

    if options.quota_mib == 0 || options.quota_mib > QUOTA_MIB_MAX {
        findings.push(Finding::error(
            "etcd-quota",
            place("quota_mib"),
            format!("a quota of {} MiB is not between 1 and {QUOTA_MIB_MAX}", options.quota_mib),
        ));
    }

    findings
}
