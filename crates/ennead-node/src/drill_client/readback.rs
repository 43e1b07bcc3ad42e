//! Finds the rows of a run that are in the table.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::event::ProbeEvent;
use super::reporter::Reporter;
use super::retrier::Retrier;
use super::session::{Session, Setting};
use super::statement::{PAGE, ReadPage};

/// Timeout for one page.
const PAGE_DEADLINE: Duration = Duration::from_secs(30);

/// Reports all ids, read page by page through the write endpoint. Only the last line confirms that
/// the list is complete.
pub(super) async fn run(setting: Arc<Setting>, reporter: Reporter, stop: watch::Receiver<bool>) {
    let endpoints = &setting.config.write_endpoints;
    let mut session: Option<Session> = None;
    let (mut after, mut count) = (0, 0_u64);

    loop {
        let page = ReadPage { after };
        let mut retrier =
            Retrier::new(&setting, page, endpoints, &reporter, &stop).on(session.take());
        let answer = timeout(PAGE_DEADLINE, retrier.next()).await;
        let ids = match answer.map(|answers| answers.into_iter().next()) {
            Ok(Some(answered)) => answered.answer,
            Ok(None) => {
                let what = "stopped before all rows were read back".to_owned();
                return reporter.event(ProbeEvent::Failed { what });
            }
            Err(_) => {
                let seconds = PAGE_DEADLINE.as_secs();
                let what = format!("no page of rows after id {after} within {seconds} s");
                return reporter.event(ProbeEvent::Failed { what });
            }
        };
        session = retrier.into_session();

        count += ids.len() as u64;
        let is_last = ids.len() < PAGE;
        after = ids.last().copied().unwrap_or(after);
        reporter.event(ProbeEvent::Ids { ids: ids.into_iter().collect() });

        if is_last {
            return reporter.event(ProbeEvent::ReadBack { count });
        }
    }
}
