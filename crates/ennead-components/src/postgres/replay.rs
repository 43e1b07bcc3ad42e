//! Where an instance is in the WAL, and where its primary is. This works before the instance
//! accepts connections.

use std::time::Duration;

use ennead_host::{Command, Host};
use serde::Deserialize;

use super::client::query_member;
use super::plan::{USER, data_directory, program_directory};

/// A WAL segment has 2 to the power of this many bytes.
pub(super) const SEGMENT_BITS: u32 = 24;
/// Short, because `status` may be waiting.
const ANSWER_DEADLINE: Duration = Duration::from_secs(5);

/// Returns the number of the WAL segment that a file holds, on whichever timeline.
pub(super) fn segment_number(name: &str) -> Option<u64> {
    let part = |from, to| u64::from_str_radix(name.get(from..to)?, 16).ok();
    Some((part(8, 16)? << (32 - SEGMENT_BITS)) + part(16, 24)?)
}

/// A running instance that replays WAL, or waits for more.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Replay {
    version: u32,
    /// The number of the segment that it has reached.
    pub(super) segment: u64,
}

/// What a primary says about itself.
#[derive(Debug, Deserialize)]
pub(super) struct Primary {
    /// The cluster's system identifier.
    pub(super) system: i64,
    /// The end of its WAL, in bytes.
    pub(super) position: u64,
    pub(super) timeline: u32,
    /// The history file of that timeline.
    pub(super) history: String,
    /// The name of its oldest WAL segment.
    pub(super) oldest: String,
    /// Whether a page has failed its checksum.
    pub(super) is_damaged: bool,
}

impl Replay {
    /// Returns `None` on a primary, and if the instance is down.
    pub(super) async fn find(host: &dyn Host) -> Option<Self> {
        let script = Command::new("sh").args(["-c", include_str!("replay.sh")]).user(USER);
        let text = host.run_ok(&script).await.ok()?.stdout_text();

        let (version, segment) = text.trim().split_once(' ')?;
        Some(Self { version: version.parse().ok()?, segment: segment_number(segment)? })
    }

    pub(super) fn data_directory(&self) -> String {
        data_directory(self.version)
    }

    /// Returns the command for one of PostgreSQL's programs, on the instance's data.
    pub(super) fn program(&self, name: &str) -> Command {
        let program = Command::new(format!("{}/{name}", program_directory(self.version)));
        program.args(["-D", &self.data_directory()]).env("LC_ALL", "C").user(USER)
    }

    /// Asks the instance that Patroni has told this one to follow. `None` if there is none, or if
    /// it does not answer as a primary.
    pub(super) async fn primary(&self, host: &dyn Host) -> Option<Primary> {
        let setting = self.program("postgres").args(["-C", "primary_conninfo"]);
        let connection = host.run_ok(&setting).await.ok()?.stdout_text();
        if connection.trim().is_empty() {
            return None;
        }

        let ask = query_member(connection.trim(), include_str!("primary.sql"));
        let answer = host.run_ok(&ask.deadline(ANSWER_DEADLINE)).await;
        let answer = answer.inspect_err(|error| tracing::info!("no primary answers: {error}"));
        serde_json::from_slice(&answer.ok()?.stdout).ok()
    }

    /// Returns how many bytes of the primary's WAL are still to be replayed.
    pub(super) async fn behind(&self, host: &dyn Host) -> Option<u64> {
        Some(self.primary(host).await?.position.saturating_sub(self.segment << SEGMENT_BITS))
    }
}
