//! Keeps the primary in the home site: it starts there, and returns there.

use std::net::Ipv4Addr;

use ennead_host::Host;
use serde::Deserialize;
use serde_json::Value;

use super::NAME;
use super::apply::failure;
use super::client::{patronictl, query};
use super::restart::switch_over;
use crate::component::ComponentError;
use crate::home::Return;

/// Prints the address of the primary that this instance follows, unless Patroni is paused.
const FOLLOWS: &str = "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming' \
    AND pg_read_file('patroni.dynamic.json')::jsonb -> 'pause' IS DISTINCT FROM 'true'";

/// A row of `patronictl list`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Member {
    #[serde(rename = "Member")]
    name: String,
    role: String,
    state: String,
    #[serde(rename = "Lag in MB", default)]
    lag_mb: Value,
    #[serde(default)]
    tags: Value,
}

/// Asks for the primary's role if the primary is in another site, and all members are healthy.
pub(super) async fn return_home(host: &dyn Host, wanted: Return) -> Result<bool, ComponentError> {
    // Starting `patronictl` costs much more than this query.
    let follows = host.run(&query(FOLLOWS)).await?.stdout_text();
    let is_away =
        follows.trim().parse().is_ok_and(|primary: Ipv4Addr| !wanted.home.contains(&primary));

    let is_possible = is_away && may_switch(&members(host).await?, &wanted).is_some();
    wanted.when_settled(host, NAME, is_possible).await
}

/// Moves the primary home by a switchover. It names no candidate: if the primary died at that
/// moment, Patroni would promote the candidate even if it lacked commits.
pub(super) async fn take_over(host: &dyn Host, wanted: Return) -> Result<bool, ComponentError> {
    let members = members(host).await?;
    let primary = may_switch(&members, &wanted)
        .ok_or_else(|| failure("a member has just failed".to_owned()))?;

    switch_over(host, primary, None).await?.map(|()| true)
}

async fn members(host: &dyn Host) -> Result<Vec<Member>, ComponentError> {
    let list = patronictl().args(["list", "--format", "json"]);
    serde_json::from_slice(&host.run_ok(&list).await?.stdout)
        .map_err(|error| failure(format!("the list of members cannot be read: {error}")))
}

/// Returns the primary's name, if all other members follow it closely and Patroni prefers this
/// member to the primary. Patroni has no such preference during maintenance, or while the home site
/// changes.
fn may_switch<'a>(members: &'a [Member], wanted: &Return) -> Option<&'a str> {
    let primary =
        members.iter().find(|member| member.role == "Leader" && member.state == "running")?;
    let local = members.iter().find(|member| member.name == wanted.node)?;

    let follows = |member: &&Member| {
        member.state == "streaming" && member.lag_mb.as_u64().is_some_and(|lag| lag <= LAG_MB_MAX)
    };
    let all_follow = members.iter().filter(follows).count() + 1 == wanted.instances;
    let is_preferred = |member: &Member| member.tags["failover_priority"] == 2;
    (all_follow && is_preferred(local) && !is_preferred(primary)).then_some(&primary.name)
}

/// Maximum lag of a replica: one segment of WAL. In a switchover, clients wait while it catches up.
const LAG_MB_MAX: u64 = 16;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_primary_returns_only_if_all_members_are_well() {
        let wanted =
            Return { node: "a1".to_owned(), home: Vec::new(), instances: 3, nodes: Vec::new() };
        let healthy = json!([
            { "Member": "a1", "Role": "Quorum Standby", "State": "streaming", "Lag in MB": 0, "Tags": { "failover_priority": 2 } },
            { "Member": "a2", "Role": "Quorum Standby", "State": "streaming", "Lag in MB": 0 },
            { "Member": "h1", "Role": "Leader", "State": "running" },
        ]);
        let with = |at: usize, key: &str, value: Value| {
            let mut list = healthy.clone();
            list[at][key] = value;
            may_switch(&Vec::<Member>::deserialize(list).unwrap(), &wanted).map(str::to_owned)
        };

        assert_eq!(with(0, "Tags", json!({ "failover_priority": 2 })).as_deref(), Some("h1"));
        assert_eq!(with(0, "Tags", json!({ "nofailover": true })), None);
        assert_eq!(with(2, "Tags", json!({ "failover_priority": 2 })), None);
        assert_eq!(with(0, "Lag in MB", json!(900)), None);
        assert_eq!(with(0, "Lag in MB", json!("unknown")), None);
        assert_eq!(with(1, "State", json!("starting")), None);
    }
}
