//! Writes the probe's output. Answers are batched, while events and new failures are written at
//! once.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::clock::Stopwatch;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::timeout;

use super::event::{Ack, ProbeEvent, ProbeLine, Purpose, ReadAnswer};

/// Longest time that an answer waits to be reported together with others.
const BATCH: Duration = Duration::from_millis(100);
/// Interval between two lines about the same failure, in microseconds.
const REPEAT_US: u64 = 1_000_000;

enum Note {
    Ack(Ack),
    Read(ReadAnswer),
    Failure { at_us: u64, purpose: Purpose, endpoint: usize, what: String },
    Event(ProbeEvent),
}

/// Accepts events from any task. Never blocks, because a slow reader must not slow down the
/// measurement.
#[derive(Clone)]
pub(super) struct Reporter {
    notes: UnboundedSender<Note>,
    clock: Stopwatch,
}

impl Reporter {
    /// Creates a reporter, and the stream that writes its reports.
    pub(super) fn new(clock: Stopwatch) -> (Self, Stream) {
        let (sender, notes) = unbounded_channel();
        let stream = Stream {
            notes,
            clock,
            acks: Vec::new(),
            reads: Vec::new(),
            failures: BTreeMap::new(),
            lines: Vec::new(),
        };
        (Self { notes: sender, clock }, stream)
    }

    pub(super) fn ack(&self, ack: Ack) {
        self.send(Note::Ack(ack));
    }

    pub(super) fn read(&self, read: ReadAnswer) {
        self.send(Note::Read(read));
    }

    pub(super) fn failure(&self, purpose: Purpose, endpoint: usize, what: String) {
        let at_us = micros(self.clock.elapsed());
        self.send(Note::Failure { at_us, purpose, endpoint, what });
    }

    pub(super) fn event(&self, event: ProbeEvent) {
        self.send(Note::Event(event));
    }

    fn send(&self, note: Note) {
        if self.notes.send(note).is_err() {
            tracing::debug!("the reader of the probe's events is gone");
        }
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Writes lines until the last reporter is dropped.
pub(super) struct Stream {
    notes: UnboundedReceiver<Note>,
    clock: Stopwatch,
    acks: Vec<Ack>,
    reads: Vec<ReadAnswer>,
    /// For each failure: when it was last reported, how often it has happened since then, and when
    /// the first of these happened.
    failures: BTreeMap<(String, u8, usize), Repeated>,
    lines: Vec<ProbeEvent>,
}

struct Repeated {
    purpose: Purpose,
    reported_us: u64,
    first_us: u64,
    count: u64,
}

impl Stream {
    /// Writes all lines.
    ///
    /// # Errors
    /// The first failed write: the reader is gone.
    pub(super) async fn write_to(
        mut self,
        output: &mut (impl AsyncWrite + Unpin),
    ) -> std::io::Result<()> {
        let mut batch_started = self.clock.elapsed();
        loop {
            let remaining = (batch_started + BATCH).saturating_sub(self.clock.elapsed());
            let (note, ended) = match timeout(remaining, self.notes.recv()).await {
                Ok(Some(note)) => (Some(note), false),
                Ok(None) => (None, true),
                Err(_) => (None, false),
            };

            let at_once = note.is_some_and(|note| self.take(note));
            let due = self.clock.elapsed() >= batch_started + BATCH;
            if at_once || due || ended {
                self.collect(ended);
                self.flush(output).await?;
                batch_started = self.clock.elapsed();
            }

            if ended {
                return Ok(());
            }
        }
    }

    /// Takes a note. Returns whether it must be reported at once.
    fn take(&mut self, note: Note) -> bool {
        match note {
            Note::Ack(ack) => {
                self.acks.push(ack);
                false
            }
            Note::Read(read) => {
                self.reads.push(read);
                false
            }
            Note::Failure { at_us, purpose, endpoint, what } => {
                self.take_failure(at_us, purpose, endpoint, what)
            }
            Note::Event(event) => {
                self.report_in_order(event);
                true
            }
        }
    }

    /// Keeps the order: earlier acknowledgements are reported before the event.
    fn report_in_order(&mut self, event: ProbeEvent) {
        self.collect_answers();
        self.lines.push(event);
    }

    fn take_failure(
        &mut self,
        at_us: u64,
        purpose: Purpose,
        endpoint: usize,
        what: String,
    ) -> bool {
        let key = (what, purpose as u8, endpoint);
        if let Some(repeated) = self.failures.get_mut(&key) {
            if repeated.count == 0 {
                repeated.first_us = at_us;
            }
            repeated.count += 1;
            return false;
        }

        let (what, ..) = key.clone();
        self.report_in_order(ProbeEvent::Failure { at_us, purpose, endpoint, what, count: 1 });
        let repeated = Repeated { purpose, reported_us: at_us, first_us: at_us, count: 0 };
        self.failures.insert(key, repeated);
        true
    }

    fn collect_answers(&mut self) {
        if !self.acks.is_empty() {
            self.lines.push(ProbeEvent::Acks { acks: std::mem::take(&mut self.acks) });
        }
        if !self.reads.is_empty() {
            self.lines.push(ProbeEvent::Reads { reads: std::mem::take(&mut self.reads) });
        }
    }

    /// Turns everything that is due into lines.
    fn collect(&mut self, all: bool) {
        self.collect_answers();

        let now_us = micros(self.clock.elapsed());
        for ((what, _, endpoint), repeated) in &mut self.failures {
            let due = all || now_us.saturating_sub(repeated.reported_us) >= REPEAT_US;
            if due && repeated.count > 0 {
                self.lines.push(ProbeEvent::Failure {
                    at_us: repeated.first_us,
                    purpose: repeated.purpose,
                    endpoint: *endpoint,
                    what: what.clone(),
                    count: std::mem::take(&mut repeated.count),
                });
                repeated.reported_us = now_us;
            }
        }

        // If a failure stops and then returns, it is reported at once.
        self.failures.retain(|_, repeated| {
            repeated.count > 0 || now_us.saturating_sub(repeated.reported_us) < REPEAT_US
        });
    }

    async fn flush(&mut self, output: &mut (impl AsyncWrite + Unpin)) -> std::io::Result<()> {
        if self.lines.is_empty() {
            return Ok(());
        }

        let mut text = Vec::new();
        for event in self.lines.drain(..) {
            let line = ProbeLine { sent_us: micros(self.clock.elapsed()), event };
            serde_json::to_writer(&mut text, &line)?;
            text.push(b'\n');
        }

        output.write_all(&text).await?;
        output.flush().await
    }
}
