//! Applies settings that PostgreSQL reads only when it starts, and a new version of Patroni. One
//! instance restarts at a time, since orders for members of a quorum run one after another. A
//! primary hands over first, unless the new settings lower a limit.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use ennead_model::NodeName;
use serde_json::Value;

use super::action::{HandOver, Restart};
use super::apply::{contains, failure};
use super::client::{patronictl, query};
use super::pause_for_switchover::holding_clients;
use super::{SETTLED_ROLE, patroni};
use crate::component::ComponentError;

/// How long Patroni may take to hand new settings to PostgreSQL: a few iterations of its loop.
const TAKEN_DEADLINE: Duration = Duration::from_secs(30);
/// How long a member may take to be back after a restart or a switchover.
const BACK_DEADLINE: Duration = Duration::from_mins(1);
/// How long Patroni may take to stop, which includes PostgreSQL's last checkpoint.
const STOPPED_DEADLINE: Duration = Duration::from_secs(130);
/// How long a replica may take until it can become the primary.
const HAND_OVER_DEADLINE: Duration = Duration::from_secs(50);
/// How long a replica may take to lead after a promotion was requested.
const PROMOTED_DEADLINE: Duration = Duration::from_mins(3);
/// Timeout for one attempt to promote. `patronictl` waits for the lost primary until that primary's
/// lease expires (20 s).
const FAILOVER_DEADLINE: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(250);

/// Query that returns one line for each setting that becomes active only with a restart. It
/// compares the cluster's settings, which Patroni caches beside the data, with the active ones, and
/// lists pending settings from this node's own file.
pub(super) const PENDING: &str = include_str!("pending-restart.sql");

/// Restarts PostgreSQL if settings or a new Patroni need it. Returns true if it did.
pub(super) async fn restart_pending(
    host: &dyn Host,
    wanted: Restart,
) -> Result<bool, ComponentError> {
    // Settings that were just changed in etcd may not have reached Patroni yet.
    let sql = "SELECT pg_read_file('patroni.dynamic.json', 0, 1000000, true)";
    let read = wait_until(TAKEN_DEADLINE, PAUSE, || async {
        let cached = fetch(host, sql).await.map_err(|error| error.to_string())?;
        let cached: Value = serde_json::from_str(&cached).unwrap_or_default();
        contains(&cached["postgresql"]["parameters"], &wanted.parameters)
            .then_some(())
            .ok_or_else(|| "Patroni has not read the cluster's settings yet".to_owned())
    });
    read.await.map_err(|late| failure(late.to_string()))?;

    let is_outdated = patroni::is_outdated(host).await?;
    if !is_outdated && fetch(host, PENDING).await?.is_empty() {
        return Ok(false);
    }

    // A larger value must be active on replicas first, and a smaller one on the primary.
    let mut leads = is_primary(host).await?;
    if leads && !shrinks(host).await? && switch_over(host, &wanted.member, None).await?.is_ok() {
        leads = false;
        wait_until_back(host).await?;
        if !is_outdated && fetch(host, PENDING).await?.is_empty() {
            return Ok(true);
        }
    }

    let restart = async {
        let command = if is_outdated {
            Command::new("systemctl").args(["restart", patroni::UNIT]).deadline(STOPPED_DEADLINE)
        } else {
            patronictl().args(["restart", "--force", &wanted.scope, &wanted.member])
        };
        host.run_ok(&command).await?;
        wait_until_back(host).await
    };
    if leads {
        holding_clients(host, restart).await??;
    } else {
        restart.await?;
    }
    Ok(true)
}

/// Returns whether the new settings lower a limit that must not be lower on a replica than on the
/// primary.
async fn shrinks(host: &dyn Host) -> Result<bool, ComponentError> {
    let sql = "SELECT EXISTS (SELECT FROM jsonb_each_text( \
        pg_read_file('patroni.dynamic.json', 0, 1000000, true)::jsonb #> '{postgresql,parameters}') \
        WHERE key ~ '^max_' AND value ~ '^[0-9]+$' AND value::bigint < current_setting(key)::bigint)";
    Ok(fetch(host, sql).await? == "t")
}

/// Hands the primary's role over before the node is taken out of use. Returns true if the node had
/// it. An instance that does not answer has nothing to hand over.
pub(super) async fn hand_over(host: &dyn Host, wanted: &HandOver) -> Result<bool, ComponentError> {
    let member = wanted.node.as_str();
    let to = wanted.to.as_ref().map(NodeName::as_str);
    let leads = async || is_primary(host).await.unwrap_or(false);
    if !leads().await {
        return Ok(false);
    }

    // Patroni refuses while no replica has all WAL.
    let handed_over = wait_until(HAND_OVER_DEADLINE, PAUSE, || async {
        let answer = switch_over(host, member, to).await.map_err(|error| error.to_string())?;
        if answer.is_ok() || !leads().await {
            return Ok(());
        }
        Err("no replica can become the primary".to_owned())
    });
    handed_over.await.map_err(|late| failure(late.to_string()))?;

    wait_until_back(host).await?;
    Ok(true)
}

/// Makes this replica the primary although it may lack the last writes.
pub(super) async fn promote(host: &dyn Host, member: &str) -> Result<bool, ComponentError> {
    let failover = patronictl().args(["failover", "--force"]);
    let failover = failover.args(["--candidate", member]).deadline(FAILOVER_DEADLINE);

    let promoted = wait_until(PROMOTED_DEADLINE, PAUSE, || async {
        if is_primary(host).await.map_err(|error| error.to_string())? {
            return Ok(());
        }

        let output = host.run(&failover).await.map_err(|error| error.to_string())?;
        Err(output.stdout_text().lines().next_back().unwrap_or_default().to_owned())
    });
    promoted.await.map_err(|late| {
        failure(format!("{member} did not become primary: {late}; see `journalctl -u patroni`"))
    })?;
    Ok(true)
}

/// Hands the primary's role to a healthy replica. The inner error is Patroni's refusal, for example
/// because there is none.
///
/// Without `to`, Patroni chooses. That is faster: a replica that is not the named one sleeps for
/// 2 s before it follows, and the new primary's commits wait for it (Patroni 4.0, `ha.py`,
/// `process_unhealthy_cluster`).
pub(super) async fn switch_over(
    host: &dyn Host,
    from: &str,
    to: Option<&str>,
) -> Result<Result<(), ComponentError>, ComponentError> {
    let mut command = patronictl().args(["switchover", "--force", "--leader", from]);
    if let Some(to) = to {
        command = command.args(["--candidate", to]);
    }
    let output = holding_clients(host, host.run(&command)).await??;

    // Its exit status is 0 even if Patroni refused (Patroni 4.0, `ctl.py`).
    let answer = output.stdout_text();
    if answer.contains("Successfully") {
        return Ok(Ok(()));
    }

    let why = answer.lines().rfind(|line| line.contains("failed"));
    let why = why.map_or_else(|| output.stderr_tail(), str::to_owned);
    Ok(Err(failure(format!(
        "Patroni refused the switchover from {from}: {why}; see `journalctl -u patroni` there"
    ))))
}

async fn wait_until_back(host: &dyn Host) -> Result<(), ComponentError> {
    let back = wait_until(BACK_DEADLINE, PAUSE, || async {
        match fetch(host, SETTLED_ROLE).await.map_err(|error| error.to_string())?.as_str() {
            "" => Err("the instance does not follow the primary yet".to_owned()),
            _ => Ok(()),
        }
    });
    back.await.map_err(|late| failure(late.to_string()))
}

async fn is_primary(host: &dyn Host) -> Result<bool, ComponentError> {
    Ok(fetch(host, "SELECT NOT pg_is_in_recovery()").await? == "t")
}

async fn fetch(host: &dyn Host, sql: &'static str) -> Result<String, ComponentError> {
    Ok(host.run_ok(&query(sql)).await?.stdout_text().trim().to_owned())
}
