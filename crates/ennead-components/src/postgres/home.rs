//! Keeps the primary in the home site: it starts there, and returns there.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::Host;
use ennead_host::clock::wait_until;

use super::NAME;
use super::apply::failure;
use super::client::query;
use super::members::{self, Member};
use super::restart::switch_over;
use crate::component::ComponentError;
use crate::home::Return;

/// Prints the address of the primary that this instance follows, unless Patroni is paused.
const FOLLOWS: &str = "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming' \
    AND pg_read_file('patroni.dynamic.json')::jsonb -> 'pause' IS DISTINCT FROM 'true'";

/// Asks for the primary's role if the primary is in another site, and all members are healthy.
pub(super) async fn return_home(host: &dyn Host, wanted: Return) -> Result<bool, ComponentError> {
    // Starting `patronictl` costs much more than this query.
    let follows = host.run(&query(FOLLOWS)).await?.stdout_text();
    let is_away =
        follows.trim().parse().is_ok_and(|primary: Ipv4Addr| !wanted.home.contains(&primary));

    let is_possible = is_away && may_switch(&members::list(host).await?, &wanted).is_some();
    wanted.when_settled(host, NAME, is_possible).await
}

/// Moves the primary home by a switchover. It names no candidate: if the primary died at that
/// moment, Patroni would promote the candidate even if it lacked commits.
pub(super) async fn take_over(host: &dyn Host, wanted: Return) -> Result<bool, ComponentError> {
    let members = members::list(host).await?;
    let primary = may_switch(&members, &wanted)
        .ok_or_else(|| failure("a member has just failed".to_owned()))?;
    until_all_replay(host, &members).await?;

    switch_over(host, primary, None).await?.map(|()| true)
}

/// Waits until each replica has replayed what any of them has received now. Patroni would also
/// choose one whose replay hangs.
async fn until_all_replay(host: &dyn Host, members: &[Member]) -> Result<(), ComponentError> {
    let login = members::login();
    let look = || members::positions(host, &login, members.iter().filter(|it| !it.leads()));
    let end = look().await.iter().filter_map(|(_, it)| it.and_then(|it| it.received)).max();

    let replayed = wait_until(REPLAY_MAX, Duration::from_millis(250), || async {
        match look().await.iter().find(|(_, it)| it.map(|it| it.replayed) < end) {
            Some((member, _)) => Err(format!("{} does not replay its WAL", member.name)),
            None => Ok(()),
        }
    });
    replayed.await.map_err(|late| failure(late.to_string()))
}

/// Returns the primary's name, if all other members follow it closely and Patroni prefers this
/// member to the primary. Patroni has no such preference during maintenance, or while the home site
/// changes.
fn may_switch<'a>(members: &'a [Member], wanted: &Return) -> Option<&'a str> {
    let primary = members.iter().find(|member| member.leads() && member.state == "running")?;
    let local = members.iter().find(|member| member.name == wanted.node)?;

    let follows = |member: &&Member| {
        member.streams() && member.lag_mb.as_u64().is_some_and(|lag| lag <= LAG_MB_MAX)
    };
    let all_follow = members.iter().filter(follows).count() + 1 == wanted.instances;
    (all_follow && local.is_preferred() && !primary.is_preferred()).then_some(&primary.name)
}

/// Maximum lag of a replica: one segment of WAL. In a switchover, clients wait while it catches up.
const LAG_MB_MAX: u64 = 16;
/// How long a replica may take to replay that much.
const REPLAY_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use serde::Deserialize as _;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_primary_returns_only_if_all_members_are_well() {
        let wanted =
            Return { node: "a1".to_owned(), home: Vec::new(), instances: 3, nodes: Vec::new() };
        let healthy = json!([
            { "Member": "a1", "Role": "Quorum Standby", "State": "streaming", "Receive Lag": 0, "Tags": { "failover_priority": 2 } },
            { "Member": "a2", "Role": "Quorum Standby", "State": "streaming", "Receive Lag": 0 },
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
        assert_eq!(with(0, "Receive Lag", json!(900)), None);
        assert_eq!(with(0, "Receive Lag", json!("unknown")), None);
        assert_eq!(with(1, "State", json!("starting")), None);
    }
}
