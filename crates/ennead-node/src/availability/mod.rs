//! `ennead node availability`: records when applications and the database answer. Runs on every
//! load balancer. [`ennead_model::availability`] draws the conclusions.

mod probes;

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::haproxy::PROBED_PATH;
use ennead_components::keepalived::ENTRIES_PATH;
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_host::{HostError, files, with_causes};
use ennead_model::availability::{DELAY_S, DIRECTORY, Record};
use futures::future::join_all;
use jiff::Timestamp;
use serde::de::DeserializeOwned;

use crate::disks::read_json;
use probes::Writer;

const ROUND_S: i64 = 5;
/// Files go by their number and not by their age, so that a wrong clock deletes no history.
const DAYS_KEPT: usize = 400;

/// Runs until the process is stopped.
pub async fn run() -> Result<(), reqwest::Error> {
    let (client, mut writer) = (probes::client()?, Writer::default());
    let mut path = path_of(clock::now());
    let mut record: Record = read(path.as_str());
    let mut last = record.ran.end().unwrap_or_default();
    let mut is_saved = true;

    loop {
        let (watch, now) = (Stopwatch::start(), clock::now());
        if path != path_of(now) {
            save(&path, &record);
            path = path_of(now);
            record = read(path.as_str());
            if let Err(error) = remove_old_days() {
                tracing::warn!("old records stay: {}", with_causes(&error));
            }
        }

        let until = now.as_second();
        round(&client, &mut writer, &mut record, (start_of_round(last, until), until)).await;
        last = until;

        // Only every other round, because it syncs the disk.
        is_saved = !is_saved;
        if is_saved {
            save(&path, &record);
        }
        let interval = Duration::from_secs(ROUND_S.unsigned_abs());
        pause_for(interval.saturating_sub(watch.elapsed())).await;
    }
}

/// A round stands for the time since the last one, also across a restart of this daemon. After a
/// longer gap, or a step of the clock, nothing is known about that time.
fn start_of_round(last: i64, now: i64) -> i64 {
    if (0..=DELAY_S).contains(&(now - last)) { last } else { now - ROUND_S }
}

async fn round(
    client: &reqwest::Client,
    writer: &mut Writer,
    record: &mut Record,
    (from, until): (i64, i64),
) {
    let routes: Vec<String> = read(PROBED_PATH);
    let entries: Vec<(Option<String>, Vec<Ipv4Addr>)> = read(ENTRIES_PATH);
    let mut targets = Vec::new();
    for address in entries.iter().flat_map(|(_, addresses)| addresses) {
        targets.extend(routes.iter().map(|route| (route, *address)));
    }

    let (answers, named, has_written) = tokio::join!(
        join_all(targets.iter().map(|(route, address)| probes::answers(client, route, *address))),
        join_all(entries.iter().map(|(name, addresses)| probes::named(name.as_deref(), addresses))),
        writer.writes(),
    );

    record.ran.add(from, until);
    if has_written {
        record.writes.add(from, until);
    }
    for (address, ttl_s) in named.into_iter().flatten() {
        record.named.entry(address).or_default().add(from, until + i64::from(ttl_s));
    }
    for ((route, address), has_answered) in targets.into_iter().zip(answers) {
        if has_answered {
            let of_route = record.routes.entry(route.clone()).or_default();
            of_route.entry(address).or_default().add(from, until);
        }
    }
}

fn path_of(time: Timestamp) -> Utf8PathBuf {
    format!("{DIRECTORY}/{}.json", time.strftime("%Y-%m-%d")).into()
}

/// A file that is missing or damaged counts as empty.
fn read<T: DeserializeOwned + Default>(path: &str) -> T {
    let value = read_json(path).inspect_err(|problem| tracing::warn!("{}", problem.error));
    value.ok().flatten().unwrap_or_default()
}

fn save(path: &Utf8Path, record: &Record) {
    if let Err(error) = files::write(path, format!("{}\n", serde_json::json!(record))) {
        tracing::warn!("the record is not saved: {}", with_causes(&error));
    }
}

fn remove_old_days() -> Result<(), HostError> {
    let directory = Utf8Path::new(DIRECTORY);
    for name in files::list(directory)?.iter().rev().skip(DAYS_KEPT) {
        files::remove(&directory.join(name))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_leaves_no_gap_but_a_reboot_and_a_step_of_the_clock_do() {
        let starts = [1005, 1013, 1060, 400].map(|now| start_of_round(1000, now));
        assert_eq!(starts, [1000, 1000, 1055, 395]);
    }
}
