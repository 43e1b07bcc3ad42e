//! `ennead node availability`: records when applications and the database answer. Runs on every
//! load balancer. [`ennead_model::availability`] draws the conclusions.

mod probes;
mod visitors;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::haproxy::{
    DATABASES_PATH, FAILURES_SOCKET, PROBED_PATH, VISITORS_METRICS_PATH,
};
use ennead_components::keepalived::ENTRIES_PATH;
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_host::{HostError, files, with_causes};
use ennead_model::availability::{DELAY_S, DIRECTORY, Record};
use futures::future::join_all;
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use tokio::net::UnixDatagram;

use crate::disks::read_json;
use probes::Writer;
use visitors::Visitors;

const ROUND_S: i64 = 5;
/// Files go by their number and not by their age, so that a wrong clock deletes no history.
const DAYS_KEPT: usize = 400;

/// Runs until the process is stopped.
pub async fn run() -> Result<(), reqwest::Error> {
    let (client, visitors) = (probes::client()?, RefCell::default());
    let listen = async {
        if let Err(error) = read_failures(&visitors).await {
            tracing::warn!("the failures of visitors are not counted: {FAILURES_SOCKET}: {error}");
        }
    };
    tokio::join!(listen, keep_record(&client, &visitors));
    Ok(())
}

async fn read_failures(visitors: &RefCell<Visitors>) -> std::io::Result<()> {
    let socket = UnixDatagram::bind(FAILURES_SOCKET)?;
    // HAProxy runs under another account.
    rustix::fs::chmod(FAILURES_SOCKET, rustix::fs::Mode::from_raw_mode(0o666))?;

    let mut line = vec![0; 8192];
    loop {
        let length = socket.recv(&mut line).await?;
        visitors.borrow_mut().read(&line[..length]);
    }
}

async fn keep_record(client: &reqwest::Client, visitors: &RefCell<Visitors>) {
    let mut writer = Writer::default();
    let mut path = path_of(clock::now());
    let mut record = open_day(&path);
    let mut last = record.ran.end().unwrap_or_default();
    let mut is_saved = true;

    loop {
        let (watch, now) = (Stopwatch::start(), clock::now());
        if path != path_of(now) {
            save(&path, &record);
            path = path_of(now);
            record = open_day(&path);
            if let Err(error) = remove_old_days() {
                tracing::warn!("old records stay: {}", with_causes(&error));
            }
        }

        let until = now.as_second();
        let span = (start_of_round(last, until), until);
        judge_visitors(client, &writer, visitors, &mut record, span).await;
        round(client, &mut writer, &mut record, span).await;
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

/// Records the times in which most requests failed, for the addresses that this node holds.
async fn judge_visitors(
    client: &reqwest::Client,
    writer: &Writer,
    visitors: &RefCell<Visitors>,
    record: &mut Record,
    span: (i64, i64),
) {
    let has_failures = visitors.borrow().has_failures();
    let blocked = if has_failures { writer.blocked_databases().await } else { Vec::new() };
    let databases: BTreeMap<String, String> = read(DATABASES_PATH);
    let is_blocked = |route: &str| databases.get(route).is_some_and(|it| blocked.contains(it));
    // Without HAProxy, the probes record the outage.
    let totals = probes::totals(client, &read::<Vec<String>>(PROBED_PATH)).await;

    let mut visitors = visitors.borrow_mut();
    visitors.end_round(span, &totals.unwrap_or_default(), is_blocked);
    if let Err(error) = files::write(VISITORS_METRICS_PATH.into(), visitors.metrics().to_string()) {
        tracing::warn!("no alert learns what visitors get: {}", with_causes(&error));
    }

    for (route, reason) in visitors.uncounted() {
        let of_route = record.uncounted.entry(route.clone()).or_default();
        of_route.entry(reason).or_default().add(span.0, span.1);
    }
    for (route, (from, until)) in visitors.outages() {
        let entries: Vec<(Option<String>, Vec<Ipv4Addr>)> = read(ENTRIES_PATH);
        let addresses = entries.into_iter().flat_map(|(_, addresses)| addresses);
        for address in addresses.filter(|it| crate::entry::holds(*it)) {
            let of_route = record.failed.entry(route.clone()).or_default();
            of_route.entry(address).or_default().add(from, until);
        }
    }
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

/// Returns what a day has recorded so far. An unreadable file is moved aside, because the next
/// round would replace it.
fn open_day(path: &Utf8Path) -> Record {
    let problem = match read_json(path.as_str()) {
        Ok(record) => return record.unwrap_or_default(),
        Err(problem) => problem,
    };

    let aside = path.with_extension(format!("unreadable-{}", clock::now().as_second()));
    tracing::warn!("{}; moving it to {aside}", problem.error);
    if let Err(error) = files::rename(path, &aside) {
        tracing::warn!("it cannot be moved: {}", with_causes(&error));
    }
    Record::default()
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
    fn a_day_that_cannot_be_read_is_kept() {
        for text in [r#"{"ran": [[1, "#, r#"{"format_version": 2}"#] {
            let directory = tempfile::tempdir().unwrap();
            let directory = Utf8Path::from_path(directory.path()).unwrap();
            let path = directory.join("2027-01-01.json");
            files::write(&path, text).unwrap();

            save(&path, &open_day(&path));

            let read = |name: String| files::read_text(&directory.join(name)).unwrap().unwrap();
            let all: Vec<String> = files::list(directory).unwrap().into_iter().map(read).collect();
            assert!(all.len() == 2 && all.contains(&text.to_owned()), "{all:?}");
        }
    }

    #[test]
    fn a_restart_leaves_no_gap_but_a_reboot_and_a_step_of_the_clock_do() {
        let starts = [1005, 1013, 1060, 400].map(|now| start_of_round(1000, now));
        assert_eq!(starts, [1000, 1000, 1055, 395]);
    }
}
