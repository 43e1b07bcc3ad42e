//! The operator's connection to a probe on a node.

#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_host::clock::{Stopwatch, wait_until};
use ennead_node::drill_client::{
    Ack, Endpoint, IdRanges, Mode, ProbeConfig, ProbeEvent, ProbeLine, Purpose, ReadAnswer, Summary,
};
use thiserror::Error;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinHandle;

use crate::checker::longest_gap;
use crate::history::{Failure, History};
use crate::platform::Pipe;

/// Timeout for the probe's summary after a request to stop.
const SUMMARY_DEADLINE: Duration = Duration::from_secs(15);
/// Timeout for reading back all rows of a run.
const READ_BACK_DEADLINE: Duration = Duration::from_mins(2);
const PAUSE: Duration = Duration::from_millis(20);

/// A probe that failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum WatchError {
    /// The probe reported an error.
    #[error("the probe failed: {what}")]
    Probe {
        /// Its message.
        what: String,
    },
    /// The connection to it failed.
    #[error("the connection to the probe failed: {why}")]
    Pipe {
        /// The cause.
        why: String,
    },
    /// The probe did not answer in time.
    #[error("the probe did not {what} within {seconds} s; last seen: {last_seen}")]
    Late {
        /// What was expected.
        what: &'static str,
        /// The timeout.
        seconds: u64,
        /// Its last state.
        last_seen: String,
    },
}

/// What the probe has reported so far. Times are microseconds of the probe's clock.
#[derive(Debug, Default)]
struct ProbeLog {
    /// This machine's clock minus the probe's, from the line that arrived fastest.
    offset_us: Option<i64>,
    endpoints: Vec<Endpoint>,
    ready_us: Option<u64>,
    acks: Vec<Ack>,
    reads: Vec<ReadAnswer>,
    timelines: Vec<(u64, u32)>,
    failures: Vec<Failure>,
    ids: IdRanges,
    read_back: Option<u64>,
    summary: Option<Summary>,
    failed: Option<String>,
    ended: bool,
    written: Arc<AtomicU64>,
}

impl ProbeLog {
    fn record(&mut self, line: ProbeLine, arrived_us: i64) {
        let sent_us = i64::try_from(line.sent_us).unwrap_or(i64::MAX);
        let offset_us = arrived_us.saturating_sub(sent_us);
        self.offset_us = Some(self.offset_us.map_or(offset_us, |offset| offset.min(offset_us)));

        match line.event {
            ProbeEvent::Started { write_endpoints, .. } => self.endpoints = write_endpoints,
            ProbeEvent::Ready { at_us } => self.ready_us = Some(at_us),
            ProbeEvent::Acks { acks } => {
                self.written.fetch_add(acks.len() as u64, Ordering::Relaxed);
                self.acks.extend(acks);
            }
            ProbeEvent::Reads { reads } => self.reads.extend(reads),
            ProbeEvent::Timeline { at_us, timeline } => self.timelines.push((at_us, timeline)),
            ProbeEvent::Failure { at_us, purpose, endpoint, what, count } => {
                self.failure(at_us, purpose, endpoint, what, count);
            }
            ProbeEvent::Summary(summary) => self.summary = Some(summary),
            ProbeEvent::Ids { ids } => self.ids.extend_with(&ids),
            ProbeEvent::ReadBack { count } => self.read_back = Some(count),
            ProbeEvent::Failed { what } => self.failed = Some(what),
        }
    }

    fn failure(&mut self, at_us: u64, purpose: Purpose, index: usize, what: String, count: u64) {
        let node = self.endpoints.get(index).map(|endpoint| endpoint.node.clone());
        let endpoint = node.unwrap_or_else(|| index.to_string());

        let is_same = |failure: &&mut Failure| {
            failure.purpose == purpose && failure.endpoint == endpoint && failure.what == what
        };
        match self.failures.iter_mut().find(is_same) {
            Some(failure) => failure.count += count,
            None => self.failures.push(Failure { at_us, purpose, endpoint, what, count }),
        }
    }

    /// Returns an error if the probe will not send anything more.
    fn error(&self) -> Option<WatchError> {
        if let Some(what) = &self.failed {
            return Some(WatchError::Probe { what: what.clone() });
        }

        let why = "its output ended early".to_owned();
        let done = self.summary.is_some() || self.read_back.is_some();
        (self.ended && !done).then_some(WatchError::Pipe { why })
    }
}

/// A running probe.
pub struct Watch {
    clock: Stopwatch,
    log: Arc<Mutex<ProbeLog>>,
    listener: JoinHandle<()>,
    stdin: Box<dyn tokio::io::AsyncWrite + Send + Unpin>,
    _keep: Box<dyn Send>,
}

impl Watch {
    /// Sends a probe its configuration and starts to listen. [`Watch::moment_us`] converts times
    /// from `clock` to the probe's clock.
    pub async fn start(
        pipe: Pipe,
        config: &ProbeConfig,
        clock: Stopwatch,
    ) -> Result<Self, WatchError> {
        let Pipe { mut stdin, stdout, keep } = pipe;
        let broken = |why: String| WatchError::Pipe { why };
        let mut line = serde_json::to_vec(config).map_err(|error| broken(error.to_string()))?;
        line.push(b'\n');
        stdin.write_all(&line).await.map_err(|error| broken(error.to_string()))?;
        stdin.flush().await.map_err(|error| broken(error.to_string()))?;

        let log = Arc::new(Mutex::new(ProbeLog::default()));
        let shared = Arc::clone(&log);
        let listener = tokio::spawn(async move {
            let mut lines = stdout.lines();
            while let Ok(Some(line)) = lines.next_line().await {
                let arrived_us = i64::try_from(clock.elapsed().as_micros()).unwrap_or(i64::MAX);
                match serde_json::from_str(&line) {
                    Ok(line) => lock(&shared).record(line, arrived_us),
                    Err(error) => tracing::warn!("cannot parse a line of the probe: {error}"),
                }
            }
            lock(&shared).ended = true;
        });

        Ok(Self { clock, log, listener, stdin, _keep: keep })
    }

    /// From now on, also counts acknowledged writes in this counter.
    pub fn count_in(&self, written: &Arc<AtomicU64>) {
        lock(&self.log).written = Arc::clone(written);
    }

    /// Returns the current time on the probe's clock; 0 before its first line.
    pub fn now_us(&self) -> u64 {
        self.moment_us(self.clock.elapsed())
    }

    /// Converts a moment from this machine's clock to the probe's; 0 before its first line. The
    /// error is at most the time that the fastest line took to arrive.
    pub fn moment_us(&self, here: Duration) -> u64 {
        let here_us = i64::try_from(here.as_micros()).unwrap_or(i64::MAX);
        let offset_us = lock(&self.log).offset_us.unwrap_or(here_us);
        u64::try_from(here_us - offset_us).unwrap_or(0)
    }

    /// Waits until writes have been steady for `steady_for`, with at least one acknowledgement in
    /// every second.
    pub async fn wait_until_steady(
        &self,
        steady_for: Duration,
        deadline: Duration,
    ) -> Result<(), WatchError> {
        self.wait("write steadily", deadline, |log| {
            let needed_us = micros(steady_for);
            let newest = log.acks.last().map_or(0, |ack| ack.at_us);
            let recent = |ack: &&Ack| ack.at_us + needed_us >= newest;
            let times: Vec<u64> = log.acks.iter().filter(recent).map(|ack| ack.at_us).collect();

            let no_gap = times.windows(2).all(|pair| match pair {
                [before, after] => after - before <= 1_000_000,
                _ => true,
            });

            let long_enough = log.acks.first().is_some_and(|ack| newest - ack.at_us >= needed_us);
            if long_enough && no_gap { Ok(()) } else { Err(format!("{} writes", log.acks.len())) }
        })
        .await
    }

    /// Waits for the first write that was sent after a moment, and returns when it was
    /// acknowledged.
    pub async fn wait_until_written(
        &self,
        after_us: u64,
        deadline: Duration,
    ) -> Result<u64, WatchError> {
        self.wait("write again", deadline, |log| {
            let sent_after = |ack: &&Ack| ack.at_us.saturating_sub(ack.took_us) >= after_us;
            // Acknowledgements arrive almost in order, so search from the end.
            let mut newer = log.acks.iter().rev().take_while(|ack| ack.at_us >= after_us);
            let is_written = newer.any(|ack| sent_after(&ack));
            let first = log.acks.iter().filter(sent_after).map(|ack| ack.at_us).min();
            match first.filter(|_| is_written) {
                Some(at_us) => Ok(at_us),
                None => Err(last_failure(log)),
            }
        })
        .await
    }

    /// Returns the end of the longest time without an acknowledgement between two moments.
    pub fn end_of_gap(&self, from_us: u64, to_us: u64) -> u64 {
        let log = lock(&self.log);
        longest_gap(log.acks.iter().map(|ack| ack.at_us), from_us, to_us).1
    }

    async fn wait<T>(
        &self,
        what: &'static str,
        deadline: Duration,
        test: impl Fn(&ProbeLog) -> Result<T, String>,
    ) -> Result<T, WatchError> {
        let answer = wait_until(deadline, PAUSE, || {
            let log = lock(&self.log);
            let answer = match log.error() {
                Some(error) => Ok(Err(error)),
                None => test(&log).map(Ok),
            };
            std::future::ready(answer)
        });
        answer.await.map_err(|late| WatchError::Late {
            what,
            seconds: late.seconds,
            last_seen: late.last_seen,
        })?
    }

    /// Stops the probe and returns everything that it reported. The history is marked as incomplete
    /// unless the probe ended properly.
    pub async fn stop(mut self) -> History {
        if let Err(error) = self.stdin.write_all(b"stop\n").await {
            tracing::warn!("cannot ask the probe to stop: {error}");
        }
        if let Err(error) = self.stdin.flush().await {
            tracing::debug!("the probe's input is closed: {error}");
        }

        let stopped_us = self.now_us();
        let summary = self.wait("send its summary", SUMMARY_DEADLINE, |log| {
            log.summary.clone().ok_or_else(|| "no summary".to_owned())
        });
        let summary = summary.await;
        self.listener.abort();

        let whole = summary.is_ok();
        let mut log = std::mem::take(&mut *lock(&self.log));
        log.failures.sort_by_key(|failure| failure.at_us);
        let newest = log.acks.iter().map(|ack| ack.id).max().unwrap_or(0);
        let summary = summary.unwrap_or_else(|error| {
            tracing::warn!("{error}");
            let acknowledged = log.acks.len() as u64;
            Summary { at_us: stopped_us, tried: newest, acknowledged, ..Summary::default() }
        });

        History {
            from_us: log.ready_us.unwrap_or(0),
            to_us: summary.at_us,
            whole,
            tried: summary.tried,
            acks: log.acks,
            reads: log.reads,
            refused: summary.refused,
            unknown: summary.unknown,
            acknowledged: summary.acknowledged,
            timelines: log.timelines,
            failures: log.failures,
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

/// Returns which ids of a run are in the table.
///
/// # Errors
/// [`WatchError`], also if the list is incomplete.
pub async fn read_back(pipe: Pipe, config: &ProbeConfig) -> Result<IdRanges, WatchError> {
    let config = ProbeConfig { mode: Mode::ReadBack, ..config.clone() };
    let watch = Watch::start(pipe, &config, Stopwatch::start()).await?;
    watch
        .wait("read back", READ_BACK_DEADLINE, |log| match log.read_back {
            Some(count) if count == log.ids.len() => Ok(log.ids.clone()),
            Some(count) => Err(format!("{} of {count} ids", log.ids.len())),
            None => Err(format!("{} ids so far", log.ids.len())),
        })
        .await
}

fn last_failure(log: &ProbeLog) -> String {
    let latest = log.failures.iter().max_by_key(|failure| failure.at_us);
    latest.map_or_else(
        || "no answer".to_owned(),
        |failure| format!("{}: {}", failure.endpoint, failure.what),
    )
}

fn lock(log: &Mutex<ProbeLog>) -> MutexGuard<'_, ProbeLog> {
    // Data is only ever appended, so it is consistent even after a panic.
    log.lock().unwrap_or_else(PoisonError::into_inner)
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
