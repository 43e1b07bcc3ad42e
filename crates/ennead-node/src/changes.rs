//! Metrics about the commands that last changed the platform, for dashboards and alerts.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use camino::Utf8Path;
use ennead_audit::{Ending, Event, LogError, Record, runs, unfinished_update};
use ennead_host::files;

/// Directory from which the node exporter reads all `.prom` files.
const DIRECTORY: &str = "/var/lib/ennead-metrics";
/// Maximum number of commands in the metrics. The most recent ones are kept.
const COMMANDS_MAX: usize = 20;
/// The unattended update of a node counts as killed if it has no end after this many seconds.
const UPDATE_MAX_S: i64 = 3600;

/// Writes the metrics for Prometheus, if this node has an exporter.
///
/// # Errors
/// [`LogError::File`] if the file cannot be written.
pub(crate) fn write_metrics(records: &[Record]) -> Result<(), LogError> {
    let path = Utf8Path::new(DIRECTORY).join("ennead-changes.prom");
    let write = || {
        if files::exists(DIRECTORY.into())? {
            files::write(&path, text(records) + &updates(records))?;
        }
        Ok(())
    };
    write().map_err(|source| LogError::File { path: path.clone(), source })
}

fn text(records: &[Record]) -> String {
    let mut latest = BTreeMap::new();
    for record in records {
        if let Event::Began { command, .. } = &record.event {
            latest.insert(command, record);
        }
    }

    let mut latest: Vec<_> = latest.into_iter().collect();
    latest.sort_by_key(|(_, record)| std::cmp::Reverse(record.sequence));

    let mut text = "# TYPE ennead_change_time_seconds gauge\n".to_owned();
    for (command, record) in latest.into_iter().take(COMMANDS_MAX) {
        // Rust escapes quotes, backslashes and line ends in the way that Prometheus requires.
        let (who, at) = (&record.who.name, record.at.as_second());
        // Writing to a String cannot fail.
        let _ =
            writeln!(text, "ennead_change_time_seconds{{command={command:?},who={who:?}}} {at}");
    }
    text
}

/// Returns the metrics from which Prometheus learns that an unattended update has stopped.
fn updates(records: &[Record]) -> String {
    let length = format!("ennead_audit_records {}\n", records.len());
    let runs = runs(records);
    let Some(run) = unfinished_update(&runs) else { return length };

    let stop = match run.ending {
        Ending::Ended { at, .. } => at.as_second(),
        Ending::Unknown | Ending::Access => run.at.as_second() + UPDATE_MAX_S,
    };
    format!("{length}ennead_unattended_update_stop_seconds {stop}\n")
}

#[cfg(test)]
mod tests {
    use ennead_audit::{Who, head_of};
    use ennead_model::Digest;

    use super::*;

    #[test]
    fn the_last_use_of_each_command_is_reported() {
        let mut chain: Vec<Record> = Vec::new();
        for (minute, command) in ["up", "deploy \"shop\"", "up"].into_iter().enumerate() {
            let event = Event::Began {
                command: command.to_owned(),
                spec_sha256: Digest(String::new()),
                secrets_revision: None,
                plan_sha256: None,
                copies_seen: 2,
            };
            let at = format!("1970-01-01T00:0{minute}:00Z").parse().unwrap();
            let who = Who { name: "anna@laptop".to_owned(), key: None };
            chain.push(Record::after(&head_of(&chain), "demo", at, &who, event));
        }

        assert_eq!(
            text(&chain),
            "# TYPE ennead_change_time_seconds gauge\n\
             ennead_change_time_seconds{command=\"up\",who=\"anna@laptop\"} 120\n\
             ennead_change_time_seconds{command=\"deploy \\\"shop\\\"\",who=\"anna@laptop\"} 60\n"
        );
    }
}
