//! Writes the audit log and keeps its copies on nodes up to date.
//!
//! To write a record:
//!
//! 1. Fetch the ends of the copies from all nodes that answer. There may be none.
//! 2. Add their new records, then the new one, to the log on this machine. An error ends the
//!    command.
//! 3. Send each keeper the records that it lacks. An offline keeper gets them next time.

mod copies;

use ennead_audit::log::Entry;
use ennead_audit::{AuditLog, Event, LogError, Record, Who, common_length, head_of};
use ennead_model::{Digest, NodeName};
use jiff::Timestamp;

pub use copies::{Copies, Fetched, fetch};

/// Writes records for one platform.
#[derive(Debug, Clone)]
pub struct Recorder {
    /// The log on this machine.
    pub log: AuditLog,
    /// The platform's name.
    pub platform: String,
    /// Who makes changes.
    pub who: Who,
    /// The nodes that keep a copy.
    pub keepers: Vec<NodeName>,
}

/// The result of writing a record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recorded {
    /// The new record's hash.
    pub hash: Option<Digest>,
    /// The keepers that now have the whole log.
    pub copied: Vec<NodeName>,
    /// What the operator should know, one line each.
    pub notes: Vec<String>,
}

/// What the nodes had at one moment.
pub struct Seen {
    valid: Vec<Fetched>,
    notes: Vec<String>,
}

impl Recorder {
    /// Writes a record on this machine and sends it to the keepers. Before that, fetches other
    /// operators' records from `nodes`. `make` receives the number of nodes that returned a valid
    /// copy.
    ///
    /// # Errors
    /// [`LogError`] if this machine's file cannot be read, is damaged or cannot be written. Nodes
    /// that do not answer are never an error.
    pub async fn record(
        &self,
        copies: &dyn Copies,
        nodes: &[NodeName],
        at: Timestamp,
        make: impl FnOnce(u64) -> Event,
    ) -> Result<Recorded, LogError> {
        self.record_after(self.fetch(copies, nodes).await?, copies, nodes, at, make).await
    }

    /// Like [`Recorder::record`], if `nodes` have been asked already. That may be a while ago: a
    /// keeper whose copy has changed since refuses the record, and all are asked again.
    pub async fn record_after(
        &self,
        seen: Seen,
        copies: &dyn Copies,
        nodes: &[NodeName],
        at: Timestamp,
        make: impl FnOnce(u64) -> Event,
    ) -> Result<Recorded, LogError> {
        let Seen { valid: fetched, notes } = seen;
        let mut recorded = Recorded { notes, ..Recorded::default() };

        let event = make(u64::try_from(fetched.len()).unwrap_or(u64::MAX));
        let mut records = self.add(&fetched, at, Some(event))?;
        if !self.send(copies, &fetched, &records, &mut recorded).await {
            // Another operator has written in the meantime: merge their records and send again.
            let Seen { valid: fetched, notes } = self.fetch(copies, nodes).await?;
            recorded.notes.extend(notes);
            records = self.add(&fetched, at, None)?;
            self.send(copies, &fetched, &records, &mut recorded).await;
        }

        recorded.notes.dedup();
        let new_record = records.iter().rfind(|record| record.at == at && record.who == self.who);
        recorded.hash = new_record.map(|record| record.hash.clone());
        Ok(recorded)
    }

    /// Fetches other operators' records from the nodes, and returns the whole log.
    ///
    /// # Errors
    /// Fails in the same cases as [`Recorder::record`].
    pub async fn catch_up(
        &self,
        copies: &dyn Copies,
        nodes: &[NodeName],
        at: Timestamp,
    ) -> Result<Vec<Record>, LogError> {
        self.merge(&self.fetch(copies, nodes).await?, at)
    }

    /// Adds other operators' records to the log on this machine, and returns the whole log.
    pub fn merge(&self, seen: &Seen, at: Timestamp) -> Result<Vec<Record>, LogError> {
        self.add(&seen.valid, at, None)
    }

    /// Reads the copies of these nodes.
    pub async fn fetch(&self, copies: &dyn Copies, nodes: &[NodeName]) -> Result<Seen, LogError> {
        let (local, _) = self.log.examine()?;

        let (mut valid, mut notes) = (Vec::new(), Vec::new());
        for fetched in fetch(copies, nodes, &local, &self.platform).await {
            match fetched {
                Ok(fetched) => valid.push(fetched),
                Err((node, problem)) => {
                    tracing::debug!(%node, problem = problem.text(), "no copy of the audit log");
                    if problem.is_damage() {
                        let text = problem.text();
                        notes.push(format!("the copy on {node} is ignored: {text}"));
                    }
                }
            }
        }

        if let Some(copy) = longest(&valid) {
            let common = common_length(&local, &copy.records);
            if common < local.len().min(copy.records.len()) {
                notes.push(format!(
                    "this machine's log and the copy on {} differ after record {common}; the \
                     log now has the records of both",
                    copy.node
                ));
            }
        }

        Ok(Seen { valid, notes })
    }

    fn add(
        &self,
        fetched: &[Fetched],
        at: Timestamp,
        event: Option<Event>,
    ) -> Result<Vec<Record>, LogError> {
        let entry = Entry { platform: &self.platform, at, who: &self.who };
        let copy = longest(fetched).map_or_default(|copy| copy.records.as_slice());
        self.log.add(entry, copy, event)
    }

    /// Sends each keeper the records that it lacks. Returns false if a keeper refused them because
    /// its copy has changed.
    async fn send(
        &self,
        copies: &dyn Copies,
        fetched: &[Fetched],
        records: &[Record],
        recorded: &mut Recorded,
    ) -> bool {
        recorded.copied.clear();

        let keepers = fetched.iter().filter(|copy| self.keepers.contains(&copy.node));
        let sent = futures::future::join_all(keepers.map(|copy| async move {
            let from = common_length(records, &copy.records);
            let lines: Vec<String> =
                records.get(from..).unwrap_or_default().iter().map(Record::line).collect();
            if lines.is_empty() {
                return (&copy.node, Ok(None));
            }
            (&copy.node, copies.append(&copy.node, lines).await.map(|answer| answer.refused))
        }));

        let mut accepted = true;
        for (node, answer) in sent.await {
            match answer {
                Ok(None) => recorded.copied.push(node.clone()),
                Ok(Some(refused)) => {
                    tracing::debug!(%node, refused, "the node refused to append the records");
                    accepted = false;
                }
                Err(why) => tracing::debug!(%node, why, "no answer; the copy is updated next time"),
            }
        }
        accepted
    }
}

/// Returns the copy to continue: the longest one. The hash breaks ties, so that all operators
/// choose the same copy.
fn longest(fetched: &[Fetched]) -> Option<&Fetched> {
    fetched.iter().max_by_key(|copy| (copy.records.len(), head_of(&copy.records).hash))
}

#[cfg(test)]
mod tests;
