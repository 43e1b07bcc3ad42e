//! A visitor who writes while something changes, and whose writes must all be there afterwards.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::core::{sql, visit_at};
use super::lab::{TestLab, wait_until};
use crate::support::command_output;

/// Stops a visitor's thread, also if the check panics.
pub(super) struct Stop<'a>(pub(super) &'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Makes a change while a visitor writes through each site in turn, without retries. Fails if an
/// acknowledged row is lost, or if a site does not write afterwards. Pauses depend on this machine,
/// so they are only printed.
pub(super) fn while_writing(lab: &TestLab, change: impl FnOnce()) {
    let (addresses, stop) = (lab.addresses(), AtomicBool::new(false));
    let write_at = |address: &str| {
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
                    println!("{address} after {} s: {answer:.140}", begun.elapsed().as_secs());
                }
            }
            std::thread::sleep(Duration::from_millis(500));
        }

        let writes = acknowledged.len();
        println!("{address}: {writes} writes, {failed} failed, longest pause {longest:.1?}");
        acknowledged
    };

    let acknowledged: Vec<Vec<String>> = std::thread::scope(|scope| {
        let writers: Vec<_> = addresses.iter().map(|it| scope.spawn(|| write_at(it))).collect();
        let stop = Stop(&stop);
        change();
        drop(stop);
        writers.into_iter().map(|writer| writer.join().unwrap()).collect()
    });

    let stored = sql(lab, "SELECT extract(epoch FROM at) FROM visits");
    let stored: BTreeSet<&str> = stored.lines().collect();
    for (address, ids) in addresses.iter().zip(acknowledged) {
        assert!(!ids.is_empty(), "{address} has acknowledged no write");
        let lost: Vec<_> = ids.iter().filter(|id| !stored.contains(id.as_str())).collect();
        assert!(lost.is_empty(), "writes that {address} has acknowledged are lost: {lost:?}");
        wait_until("each site writes", || visit_at(address, 60).ends_with(" visits\n"));
    }
}

/// Adds a visit. Returns its ID, or the answer if the write was not acknowledged.
///
/// The ID is the row's time in microseconds. A sequence could give a lost row's number to another.
fn write(address: &str) -> Result<String, String> {
    let resolve = format!("app.example.com:443:{address}");
    let options = ["-sk", "--noproxy", "*", "--max-time", "5", "--resolve", &resolve];
    let request = ["--write-out", "%header{visit-id}%{errormsg}", "https://app.example.com/visits"];
    let answer = command_output("curl", &[&options[..], &request].concat());
    match answer.split_once(" visits\n") {
        Some((_, id)) => Ok(id.to_owned()),
        None => Err(answer.trim().replace('\n', " ")),
    }
}
