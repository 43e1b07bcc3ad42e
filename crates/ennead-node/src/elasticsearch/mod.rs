//! `ennead node elasticsearch`: sends the journal to Elasticsearch or OpenSearch. The README of the
//! component `elasticsearch` has the design.
//!
//! The journal is the only queue. The place in it is saved after the destination has taken a batch,
//! so a crash repeats lines, and the destination refuses those by their IDs.

mod destination;
mod document;
mod journal;
#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use ennead_components::elasticsearch::{SECRET_PATH, SETTINGS_PATH, STATUS_PATH, Settings, Status};
use ennead_host::clock::{now, pause_for};
use ennead_host::{files, with_causes};
use serde_json::{Value, json};

use self::destination::Destination;
use self::journal::{Batch, Place};

/// The place of the last line that has arrived, and the status at that time.
const SAVED_PATH: &str = "/var/lib/ennead-elasticsearch/saved.json";
/// The pause when all lines are sent. Each batch syncs the disk.
const PAUSE: Duration = Duration::from_secs(5);
/// After failures, the pause doubles from one second up to this.
const RETRY_MAX: Duration = Duration::from_secs(16);

/// Runs until the process is stopped.
pub async fn run() -> io::Result<()> {
    let read = |path: &str| {
        files::read_text(path.into()).map(Option::unwrap_or_default).map_err(io::Error::other)
    };
    let settings: Settings = serde_json::from_str(&read(SETTINGS_PATH)?)?;
    let secret = read(SECRET_PATH)?;
    let mut destination = Destination::new(&settings, secret.trim()).map_err(io::Error::other)?;

    // Without a saved place, it begins with the journal's oldest line.
    let (place, saved): (Option<Place>, Status) =
        serde_json::from_str(&read(SAVED_PATH)?).unwrap_or_default();
    let mut status = Status { current_s: now().as_second(), problem: None, ..saved };
    let (mut batch, mut retry) = (Batch::after(place), Duration::ZERO);
    save(STATUS_PATH, &json!(status));

    loop {
        let problem = advance(&settings, &mut destination, &mut batch, &mut status).await.err();
        if problem != status.problem {
            tracing::warn!("{}", problem.as_deref().unwrap_or("logs are sent again"));
        }
        status.problem = problem;
        save(STATUS_PATH, &json!(status));

        if status.problem.is_some() {
            retry = (retry * 2).clamp(Duration::from_secs(1), RETRY_MAX);
            pause_for(retry).await;
        } else {
            retry = Duration::ZERO;
            if !batch.has_more {
                pause_for(PAUSE).await;
            }
        }
    }
}

/// Sends what is left of the batch, or else the next one.
async fn advance(
    settings: &Settings,
    destination: &mut Destination<'_>,
    batch: &mut Batch,
    status: &mut Status,
) -> Result<(), String> {
    if batch.lines.is_empty() {
        *batch = batch.following(settings).await?;
        if batch.has_gap {
            status.skipped_s = now().as_second();
        }
    }

    if !batch.lines.is_empty() {
        let sent = destination.deliver(&mut batch.lines).await;
        if let Some(why) = destination.refusal.take() {
            tracing::warn!("lines were refused with {why}; search the destination for \"Refused\"");
            status.refused_s = now().as_second();
        }
        sent?;
        save(SAVED_PATH, &json!([batch.place, status]));
    }

    if !batch.has_more {
        status.current_s = now().as_second();
    }
    Ok(())
}

/// On a full disk, sending goes on. With an older place, a restart only repeats more lines.
fn save(path: &str, value: &Value) {
    if let Err(error) = files::write(path.into(), value.to_string()) {
        tracing::warn!("{}", with_causes(&error));
    }
}
