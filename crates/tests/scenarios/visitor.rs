//! A visitor who writes while something changes, and whose writes must all be there afterwards.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::core::sql;
use super::lab::{TestLab, wait_until};
use ennead_tests::command_output;

/// Stops a visitor's thread, also if the check panics.
pub(super) struct Stop<'a>(pub(super) &'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A visitor of an application.
pub(super) struct Visitor<'a> {
    /// Writes once at an address. Returns the row's ID, or the answer if it was not acknowledged.
    pub(super) write: &'a (dyn Fn(&str) -> Result<String, String> + Sync),
    /// Returns the IDs of all rows, one on each line.
    pub(super) stored: &'a dyn Fn() -> String,
}

impl Visitor<'_> {
    /// Makes a change while the visitor writes through each site, without retries. Fails if an
    /// acknowledged row is lost, or if a site does not write afterwards. Pauses depend on this
    /// machine, so they are only printed.
    pub(super) fn during(&self, lab: &TestLab, change: impl FnOnce()) {
        let (addresses, stop, write) = (lab.addresses(), AtomicBool::new(false), self.write);
        let acknowledged: Vec<Vec<String>> = std::thread::scope(|scope| {
            let writers = addresses.iter().map(|it| scope.spawn(|| write_until(&stop, write, it)));
            let writers: Vec<_> = writers.collect();
            let stop = Stop(&stop);
            change();
            drop(stop);
            writers.into_iter().map(|writer| writer.join().unwrap()).collect()
        });

        let stored = (self.stored)();
        let stored: BTreeSet<&str> = stored.lines().collect();
        for (address, ids) in addresses.iter().zip(acknowledged) {
            assert!(!ids.is_empty(), "{address} has acknowledged no write");
            let lost: Vec<_> = ids.iter().filter(|id| !stored.contains(id.as_str())).collect();
            assert!(lost.is_empty(), "writes that {address} has acknowledged are lost: {lost:?}");
            wait_until("each site writes", || write(address).is_ok());
        }
    }
}

/// Returns the IDs of the acknowledged writes.
pub(super) fn write_until(
    stop: &AtomicBool,
    write: impl Fn(&str) -> Result<String, String>,
    address: &str,
) -> Vec<String> {
    let (mut acknowledged, mut failed, mut longest) = (Vec::new(), 0, Duration::ZERO);
    let (begun, mut last) = (Instant::now(), Instant::now());

    while !stop.load(Ordering::Relaxed) {
        match write(address) {
            Ok(id) => {
                acknowledged.push(id);
                (longest, last) = (longest.max(last.elapsed()), Instant::now());
            }
            Err(answer) => {
                failed += 1;
                let answer = answer.trim().replace('\n', " ");
                println!("{address} after {} s: {answer:.140}", begun.elapsed().as_secs());
            }
        }
        std::thread::sleep(Duration::from_millis(500));
    }

    let (writes, longest) = (acknowledged.len(), longest.max(last.elapsed()));
    println!("{address}: {writes} writes, {failed} failed, longest pause {longest:.1?}");
    acknowledged
}

/// Makes a change while a visitor writes to the application `visits`: see [`Visitor::during`].
pub(super) fn while_writing(lab: &TestLab, change: impl FnOnce()) {
    let stored = || sql(lab, "SELECT extract(epoch FROM at) FROM visits");
    Visitor { write: &write, stored: &stored }.during(lab, change);
}

/// Adds a visit. Returns its ID, or the answer if the write was not acknowledged.
///
/// The ID is the row's time in microseconds. A sequence could give a lost row's number to another.
fn write(address: &str) -> Result<String, String> {
    write_within(address, "5")
}

/// Like [`write`], with this timeout in seconds. Of several addresses, separated by commas, it
/// takes the first that accepts its connection.
pub(super) fn write_within(addresses: &str, seconds: &str) -> Result<String, String> {
    let resolve = format!("app.example.com:443:{addresses}");
    let options = ["-sk", "--noproxy", "*", "--max-time", seconds, "--resolve", &resolve];
    let request = ["--write-out", "%header{visit-id}%{errormsg}", "https://app.example.com/visits"];
    let answer = command_output("curl", &[&options[..], &request].concat());
    match answer.split_once(" visits\n") {
        Some((_, id)) => Ok(id.to_owned()),
        None => Err(answer),
    }
}
