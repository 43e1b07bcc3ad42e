//! Access to the nodes' copies of the audit log.

use async_trait::async_trait;
use ennead_audit::wire::{AppendAnswer, ReadAnswer};
use ennead_audit::{Record, read_chain};
use ennead_model::NodeName;

/// Access to the copies: on nodes, or in memory for tests.
#[async_trait]
pub trait Copies: Send + Sync {
    /// Returns the head of a node's copy, and its lines from record `from` on.
    ///
    /// # Errors
    /// The reason, on one line, if the node does not answer.
    async fn read(&self, node: &NodeName, from: u64) -> Result<ReadAnswer, String>;

    /// Appends lines to a node's copy, unless the node refuses them.
    ///
    /// # Errors
    /// The reason, on one line, if the node does not answer.
    async fn append(&self, node: &NodeName, lines: Vec<String>) -> Result<AppendAnswer, String>;
}

/// A node's whole copy, verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    pub node: NodeName,
    pub records: Vec<Record>,
}

/// Why a node's copy is unavailable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Missing {
    /// The node does not answer.
    Silent(String),
    /// It answers, but its copy was altered or damaged, or belongs to another platform.
    Damaged(String),
}

impl Missing {
    /// Returns the reason, on one line.
    pub fn text(&self) -> &str {
        match self {
            Self::Silent(text) | Self::Damaged(text) => text,
        }
    }

    /// Returns whether the copy is damaged.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_))
    }
}

/// Reads the copies of all these nodes concurrently. Normally, only records that `local` lacks are
/// transferred. A copy that does not match `local` is transferred whole.
pub async fn fetch(
    copies: &dyn Copies,
    nodes: &[NodeName],
    local: &[Record],
    platform: &str,
) -> Vec<Result<Fetched, (NodeName, Missing)>> {
    let each = nodes.iter().map(|node| async move {
        match fetch_one(copies, node, local, platform).await {
            Ok(records) => Ok(Fetched { node: node.clone(), records }),
            Err(missing) => Err((node.clone(), missing)),
        }
    });
    futures::future::join_all(each).await
}

async fn fetch_one(
    copies: &dyn Copies,
    node: &NodeName,
    local: &[Record],
    platform: &str,
) -> Result<Vec<Record>, Missing> {
    // Start at the last local record, to see whether the copy continues the local log.
    let from = u64::try_from(local.len().max(1)).unwrap_or(u64::MAX);
    let answer = read(copies, node, from).await?;
    let text = match reconstruct(local, &answer) {
        Some(text) => text,
        None => lines_text(&read(copies, node, 1).await?.lines),
    };

    let records = read_chain(&text).map_err(|problem| Missing::Damaged(problem.to_string()))?;
    match records.iter().find(|record| record.platform != platform) {
        Some(other) => Err(Missing::Damaged(format!("it belongs to platform {}", other.platform))),
        None => Ok(records),
    }
}

async fn read(copies: &dyn Copies, node: &NodeName, from: u64) -> Result<ReadAnswer, Missing> {
    let answer = copies.read(node, from).await.map_err(Missing::Silent)?;
    match answer.problem {
        Some(problem) if !answer.is_torn => Err(Missing::Damaged(problem)),
        _ => Ok(answer),
    }
}

/// Returns the copy's text if the received lines prove that it is a prefix of the local log, or
/// continues it.
fn reconstruct(local: &[Record], answer: &ReadAnswer) -> Option<String> {
    let length = usize::try_from(answer.head.sequence).ok()?;
    if length == 0 {
        return Some(String::new());
    }

    let lines: Vec<String> = if length < local.len() {
        let common = local.get(..length)?;
        common.last().filter(|record| record.hash == answer.head.hash)?;
        common.iter().map(Record::line).collect()
    } else {
        let split = local.split_last();
        if let Some((last, _)) = split
            && *answer.lines.first()? != last.line()
        {
            return None;
        }
        let before = split.map_or_default(|(_, before)| before);
        before.iter().map(Record::line).chain(answer.lines.iter().cloned()).collect()
    };
    Some(lines_text(&lines))
}

fn lines_text(lines: &[String]) -> String {
    lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect()
}
