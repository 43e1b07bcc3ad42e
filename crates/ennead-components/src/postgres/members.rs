//! The members of the cluster as Patroni lists them, and how far each replica really is.

use std::time::Duration;

use ennead_host::Host;
use futures::future::join_all;
use serde::Deserialize;
use serde_json::Value;

use super::PORT;
use super::apply::failure;
use super::client::{patronictl, query_member};
use super::plan::PATRONI;
use crate::component::ComponentError;
use crate::leaf::CA_PATH;

const POSITION: &str = "SELECT jsonb_build_object( \
    'received', (pg_last_wal_receive_lsn() - '0/0')::bigint, \
    'replayed', (pg_last_wal_replay_lsn() - '0/0')::bigint) WHERE pg_is_in_recovery()";
const ANSWER_MAX: Duration = Duration::from_secs(4);

/// A row of `patronictl list`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Member {
    #[serde(rename = "Member")]
    pub(super) name: String,
    /// With a port, unless that is the default.
    #[serde(default)]
    host: String,
    role: String,
    pub(super) state: String,
    /// Of the WAL that it has received, not replayed.
    #[serde(rename = "Receive Lag", default)]
    pub(super) lag_mb: Value,
    #[serde(default)]
    tags: Value,
}

/// How far a replica is in the WAL, in bytes.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct Position {
    /// `None` until it has asked another member for WAL.
    pub(super) received: Option<u64>,
    pub(super) replayed: u64,
}

impl Position {
    /// Returns the position by which Patroni ranks it in an election.
    pub(super) fn end(self) -> u64 {
        self.received.unwrap_or(0).max(self.replayed)
    }
}

impl Member {
    /// Returns whether it holds the lock. It may not be promoted yet.
    pub(super) fn leads(&self) -> bool {
        matches!(self.role.as_str(), "Leader" | "Promoted")
    }

    /// Returns whether an election counts on it having the commits that it has confirmed.
    pub(super) fn votes(&self) -> bool {
        matches!(self.role.as_str(), "Quorum Standby" | "Sync Standby")
    }

    pub(super) fn streams(&self) -> bool {
        self.state == "streaming"
    }

    pub(super) fn may_lead(&self) -> bool {
        self.tags["nofailover"] != true
    }

    /// Returns whether it is in the home site, and in use.
    pub(super) fn is_preferred(&self) -> bool {
        self.tags["failover_priority"] == 2
    }
}

pub(super) async fn list(host: &dyn Host) -> Result<Vec<Member>, ComponentError> {
    let list = patronictl().args(["list", "--format", "json"]);
    serde_json::from_slice(&host.run_ok(&list).await?.stdout)
        .map_err(|error| failure(format!("the list of members cannot be read: {error}")))
}

/// Returns the parameters of libpq with which one member logs in to another.
pub(super) fn login() -> String {
    let (certificate, key) = (PATRONI.cert_path(), PATRONI.key_path());
    format!("sslmode=verify-full sslrootcert={CA_PATH} sslcert={certificate} sslkey={key}")
}

/// Asks members for their positions. One that does not answer as a replica has none.
pub(super) async fn positions<'m>(
    host: &dyn Host,
    login: &str,
    members: impl Iterator<Item = &'m Member>,
) -> Vec<(&'m Member, Option<Position>)> {
    let mut questions = Vec::new();
    for member in members {
        let default = PORT.to_string();
        let (address, port) = member.host.split_once(':').unwrap_or((&member.host, &default));
        let ask = query_member(&format!("host={address} port={port} {login}"), POSITION);
        questions.push(async move {
            let answer = host.run_ok(&ask.deadline(ANSWER_MAX)).await.ok();
            (member, answer.and_then(|it| serde_json::from_slice(&it.stdout).ok()))
        });
    }
    join_all(questions).await
}
