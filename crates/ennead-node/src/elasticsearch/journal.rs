//! Reads the journal in batches.

use std::ops::ControlFlow;

use ennead_components::elasticsearch::Settings;
use ennead_host::local::read_lines;
use ennead_host::{Command, with_causes};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::document::{FIELDS, Line};

/// A batch ends at this size. Small instances at AWS take 10 MiB in a request.
const BATCH_BYTES: usize = 3 << 20;
/// A longer entry is not parsed, because that can take 16 times as much memory. The longest of a
/// container has half this size.
const ENTRY_BYTES_MAX: usize = 512 << 10;

/// Where an entry is in the journal.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Place {
    #[serde(rename = "__CURSOR")]
    cursor: String,
    #[serde(rename = "__SEQNUM")]
    number: String,
    #[serde(rename = "__REALTIME_TIMESTAMP")]
    microsecond: String,
}

impl Place {
    fn number(&self) -> u64 {
        self.number.parse().unwrap_or_default()
    }

    fn time(&self) -> Timestamp {
        Timestamp::from_microsecond(self.microsecond.parse().unwrap_or_default())
            .unwrap_or_default()
    }
}

#[derive(Default)]
pub(super) struct Batch {
    /// The lines that have yet to arrive.
    pub(super) lines: Vec<Line>,
    /// The last entry that was read.
    pub(super) place: Option<Place>,
    /// Whether it ends before the journal does.
    pub(super) has_more: bool,
    /// Whether the journal has deleted lines between the previous batch and this one.
    pub(super) has_gap: bool,
    /// The cursor of an entry that came out of turn.
    doubted: Option<String>,
    has_jumped: bool,
    bytes: usize,
}

impl Batch {
    pub(super) fn after(place: Option<Place>) -> Self {
        Self { place, ..Self::default() }
    }

    /// Reads the next batch.
    pub(super) async fn following(&self, settings: &Settings) -> Result<Self, String> {
        let mut next = Self { doubted: self.doubted.clone(), ..Self::after(self.place.clone()) };
        let start = self.place.as_ref().map(|place| format!("--cursor={}", place.cursor));
        let outcome = journalctl(start, |raw| next.add(raw, settings)).await;
        if next.lines.is_empty() {
            outcome?;
        }

        // Numbers also jump with each boot, and a power cut may have taken the entry at the cursor.
        if let Some(place) = self.place.as_ref().filter(|_| next.has_jumped) {
            let mut oldest: Option<Place> = None;
            let first = |raw: &[u8]| {
                oldest = serde_json::from_slice(raw).ok();
                ControlFlow::Break(())
            };
            journalctl(Some("--system".to_owned()), first).await?;

            let from = place.time();
            if let Some(until) = oldest.map(|it| it.time()).filter(|until| *until > from) {
                tracing::warn!("the journal has deleted unsent lines from {from} to {until}");
                next.has_gap = true;
            }
        }
        Ok(next)
    }

    /// Adds a line of the output of `journalctl`.
    pub(super) fn add(&mut self, raw: &[u8], settings: &Settings) -> ControlFlow<()> {
        let Ok((place, entry)) = parse(raw) else {
            tracing::warn!("an entry of the journal cannot be read, and is left out");
            return ControlFlow::Continue(());
        };

        if let Some(last) = &self.place {
            if last.cursor == place.cursor {
                return ControlFlow::Continue(());
            }
            if last.number().wrapping_add(1) != place.number() {
                // `journalctl` misses a file that is rotated while it starts, so look once more.
                if self.doubted.as_ref() != Some(&place.cursor) {
                    (self.doubted, self.has_more) = (Some(place.cursor), true);
                    return ControlFlow::Break(());
                }
                self.has_jumped = true;
            }
        }

        let line = Line::new(&place.cursor, (place.time(), place.number()), &entry, settings);
        self.bytes += line.bytes();
        self.lines.push(line);
        self.place = Some(place);

        self.has_more = self.bytes >= BATCH_BYTES;
        if self.has_more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

fn parse(raw: &[u8]) -> serde_json::Result<(Place, Value)> {
    if raw.len() <= ENTRY_BYTES_MAX {
        let entry: Value = serde_json::from_slice(raw)?;
        return Ok((Place::deserialize(&entry)?, entry));
    }

    let place: Place = serde_json::from_slice(raw)?;
    let note = format!("A line is too long: see journalctl --all -n1 --cursor '{}'", place.cursor);
    Ok((place, json!({ "MESSAGE": note })))
}

/// Passes on entries as JSON. It leaves out the journal in memory: its entries get other cursors
/// when they move to the disk, and would be sent twice.
async fn journalctl(
    option: Option<String>,
    report: impl FnMut(&[u8]) -> ControlFlow<()>,
) -> Result<(), String> {
    let command = Command::new("journalctl")
        .args(["--directory=/var/log/journal", "--quiet", "--all", "--output=json"])
        .arg(format!("--output-fields={FIELDS}"))
        .args(option);

    let output = read_lines(&command, report).await.map_err(|error| with_causes(&error))?;
    if output.success() {
        return Ok(());
    }
    Err(format!("the journal cannot be read: {}", output.stderr_tail()))
}
