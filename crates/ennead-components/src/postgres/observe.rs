//! Observes a PostgreSQL instance.

use ennead_host::{Command, Host};

use super::catch_up::NEAR;
use super::client::query;
use super::copy::Copy;
use super::replay::Replay;
use super::{NAME, Status, restart, survey};
use crate::component::ComponentError;
use crate::status::parse;

/// Query that returns one row of JSON, so that the order of columns does not matter.
const SQL: &str = include_str!("observe.sql");

const JOURNAL_MAX: std::time::Duration = std::time::Duration::from_secs(5);

pub(super) const SUBSCRIPTION_ERROR: &str = "/etc/patroni/subscription-error";

/// Returns the command that prints why a subscription on its node has just failed; nothing if it
/// has not.
pub fn subscription_error(subscription: &str) -> Command {
    Command::new(SUBSCRIPTION_ERROR).arg(subscription)
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    // One process for both queries: starting psql costs more than the queries.
    let output = host.run(&query(SQL).args(["--command", restart::PENDING])).await?;
    // The exit status is that of the second query.
    if !output.success() || output.stdout.is_empty() {
        if let Some(copy) = Copy::find(host).await {
            return Ok(Status { copy: Some(copy.describe()), ..Status::default() });
        }
        // A replica that is near the primary refuses for another reason.
        let lag_bytes = behind(host).await.filter(|bytes| *bytes > NEAR);
        if lag_bytes.is_none() {
            return Err(ComponentError::Answer { component: NAME, what: output.stderr_tail() });
        }
        return Ok(Status { lag_bytes, ..Status::default() });
    }

    let text = output.stdout_text();
    let (row, pending) = text.split_once('\n').unwrap_or((&text, ""));
    let mut status: Status = parse(NAME, "PostgreSQL's answer", row.as_bytes())?;
    status.pending = pending.lines().map(str::to_owned).collect();
    status.kept = super::kept::list();
    status.survey = survey::last(host).await;
    status.checksums.remember(host).await?;

    for subscription in &mut status.following {
        // A slow journal must not hide the role.
        let look = subscription_error(&subscription.name).deadline(JOURNAL_MAX);
        let error = match host.run_ok(&look).await {
            Ok(output) => output.stdout_text(),
            Err(_) => "its log cannot be read".to_owned(),
        };
        subscription.error = (!error.is_empty()).then(|| error.trim().to_owned());
    }
    if status.replays_own_wal {
        status.lag_bytes = behind(host).await;
    }
    Ok(status)
}

/// Returns the bytes of WAL that a replica lacks while it receives none.
async fn behind(host: &dyn Host) -> Option<u64> {
    Replay::find(host).await?.behind(host).await
}

#[cfg(test)]
mod tests {
    use ennead_host::LocalHost;

    use super::*;

    async fn error_of(name: &str, log: &str) -> String {
        let script = ["journalctl() { cat; }\n", include_str!("templates/subscription-error")];
        let print = Command::new("sh").args(["-c", &script.concat(), "sh", name]);
        let output = LocalHost::new("node").run_ok(&print.stdin(log.to_owned())).await.unwrap();
        output.stdout_text().trim().to_owned()
    }

    #[tokio::test]
    async fn only_the_subscription_that_fails_has_an_error() {
        let log = r#"1.0 postgres[5]: ERROR:  duplicate key
1.1 postgres[1]: LOG:  background worker "logical replication apply worker" (PID 5) exited with 1
1.2 postgres[6]: LOG:  logical replication apply worker for subscription "shop" has started
1.3 postgres[6]: ERROR:  duplicate key
1.4 postgres[1]: LOG:  background worker "logical replication apply worker" (PID 6) exited with 1
"#;
        assert_eq!(error_of("shop", log).await, "duplicate key");
        assert_eq!(error_of("blog", log).await, "");
    }

    #[tokio::test]
    async fn an_older_workers_error_belongs_to_the_subscription_that_starts_again() {
        let log = r#"1.0 postgres[5]: ERROR:  connection lost
1.1 postgres[1]: LOG:  background worker "logical replication apply worker" (PID 5) exited with 1
1.2 postgres[6]: LOG:  logical replication apply worker for subscription "shop" has started
"#;
        assert_eq!(error_of("shop", log).await, "connection lost");
        assert_eq!(error_of("blog", log).await, "");
    }
}
