//! Writes and reads until told to stop.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::event::{Ack, ProbeEvent, ReadAnswer};
use super::ledger::Ledger;
use super::reporter::Reporter;
use super::retrier::Retrier;
use super::session::{Session, Setting};
use super::statement::{Prepare, ReadNewest, Write};

/// Timeout for creating the table. A drill starts on a healthy platform.
const PREPARE_DEADLINE: Duration = Duration::from_secs(20);

/// Runs all writes and reads. A table that cannot be created is reported as a failure.
pub(super) async fn run(setting: Arc<Setting>, reporter: Reporter, stop: watch::Receiver<bool>) {
    let mut prepare =
        Retrier::new(&setting, Prepare, &setting.config.write_endpoints, &reporter, &stop);
    match timeout(PREPARE_DEADLINE, prepare.next()).await {
        Ok(answers) if !answers.is_empty() => {}
        Ok(_) => {
            reporter.event(ProbeEvent::Summary(Ledger::default().summary(setting.now_us())));
            return;
        }
        Err(_) => {
            let seconds = PREPARE_DEADLINE.as_secs();
            let what = format!("the probe's table could not be created within {seconds} s");
            reporter.event(ProbeEvent::Failed { what });
            return;
        }
    }

    let session = prepare.into_session();
    reporter.event(ProbeEvent::Ready { at_us: setting.now_us() });

    let ledger = Arc::new(Ledger::default());
    let reader = tokio::spawn(read_continuously(
        Arc::clone(&setting),
        Arc::clone(&ledger),
        reporter.clone(),
        stop.clone(),
    ));
    write_continuously(&setting, &ledger, &reporter, &stop, session).await;

    let ended_us = setting.now_us();
    if reader.await.is_err() {
        tracing::warn!("the probe's reader task failed");
    }
    reporter.event(ProbeEvent::Summary(ledger.summary(ended_us)));
}

async fn write_continuously(
    setting: &Arc<Setting>,
    ledger: &Arc<Ledger>,
    reporter: &Reporter,
    stop: &watch::Receiver<bool>,
    session: Option<Session>,
) {
    let write = Write { ledger: Arc::clone(ledger) };
    let endpoints = &setting.config.write_endpoints;
    let mut retrier = Retrier::new(setting, write, endpoints, reporter, stop).on(session);

    let mut timeline = 0;
    loop {
        let answers = retrier.next().await;
        if answers.is_empty() {
            return;
        }
        for answered in answers {
            let written = answered.answer;
            if written.timeline != timeline {
                timeline = written.timeline;
                reporter.event(ProbeEvent::Timeline { at_us: written.at_us, timeline });
            }
            reporter.ack(Ack {
                id: written.id,
                at_us: written.at_us,
                took_us: written.took_us,
                endpoint: answered.endpoint,
            });
        }

        retrier.pace().await;
    }
}

async fn read_continuously(
    setting: Arc<Setting>,
    ledger: Arc<Ledger>,
    reporter: Reporter,
    stop: watch::Receiver<bool>,
) {
    let endpoints = &setting.config.read_endpoints;
    if endpoints.is_empty() {
        return;
    }

    let mut retrier = Retrier::new(&setting, ReadNewest { ledger }, endpoints, &reporter, &stop);
    while let Some(answered) = retrier.next().await.into_iter().next() {
        let read = answered.answer;
        reporter.read(ReadAnswer {
            at_us: read.at_us,
            took_us: read.took_us,
            endpoint: answered.endpoint,
            seen: read.newest,
            behind: read.behind,
        });
        retrier.pace().await;
    }
}
