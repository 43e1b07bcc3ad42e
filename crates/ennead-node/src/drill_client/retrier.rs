//! Gets one answer after another, even if connections hang or break.
//!
//! Normally, there is one connection with one attempt at a time. As soon as an attempt fails, or
//! has no answer after the hedge time, further attempts start on new connections to every endpoint,
//! each at its own pace, and the first answer wins. So neither a dead load balancer nor a hanging
//! connection can hide that the database is back.

use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::pause_for;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;

use super::config::Endpoint;
use super::reporter::Reporter;
use super::session::{Session, Setting, TryError};
use super::statement::Statement;

/// Maximum number of silent attempts per endpoint. Each costs a TLS handshake and a login: with
/// more of them, a busy platform would stay busy.
const SILENT_TRIES_MAX: usize = 3;

struct Attempt<A> {
    endpoint: usize,
    result: Result<(Session, A), TryError>,
}

#[derive(Clone, Copy, Default)]
struct Lane {
    tries: usize,
    started: Option<Duration>,
}

/// An answer and where it came from.
pub(super) struct Answered<A> {
    pub(super) endpoint: usize,
    pub(super) answer: A,
}

/// Repeats a statement until it is answered.
pub(super) struct Retrier<S: Statement> {
    setting: Arc<Setting>,
    statement: Arc<S>,
    endpoints: Arc<[Endpoint]>,
    reporter: Reporter,
    stop: watch::Receiver<bool>,
    attempts: JoinSet<Attempt<S::Answer>>,
    lanes: Vec<Lane>,
    session: Option<Session>,
}

impl<S: Statement> Retrier<S> {
    pub(super) fn new(
        setting: &Arc<Setting>,
        statement: S,
        endpoints: &[Endpoint],
        reporter: &Reporter,
        stop: &watch::Receiver<bool>,
    ) -> Self {
        Self {
            setting: Arc::clone(setting),
            statement: Arc::new(statement),
            endpoints: endpoints.into(),
            reporter: reporter.clone(),
            stop: stop.clone(),
            attempts: JoinSet::new(),
            lanes: vec![Lane::default(); endpoints.len()],
            session: None,
        }
    }

    /// Takes over another retrier's connection.
    #[must_use]
    pub(super) fn on(mut self, session: Option<Session>) -> Self {
        self.session = session;
        self
    }

    /// Returns the connection, for another retrier.
    pub(super) fn into_session(self) -> Option<Session> {
        self.session
    }

    /// Waits after an answer until the next attempt is due.
    pub(super) async fn pace(&self) {
        let started = self.lanes.iter().filter_map(|lane| lane.started).max();
        let due = started.unwrap_or_default() + self.setting.config.pause();
        let wait = due.saturating_sub(self.setting.clock.elapsed());
        if !wait.is_zero() {
            pause_for(wait).await;
        }
    }

    /// Returns the next answer, followed by any that arrived at the same time; empty if the probe
    /// is stopped first. No answer is ever lost.
    pub(super) async fn next(&mut self) -> Vec<Answered<S::Answer>> {
        if *self.stop.borrow() {
            return Vec::new();
        }

        let mut not_before = self.begin();
        loop {
            let wait = self.wait_for_due(not_before);
            tokio::select! {
                biased;
                Some(joined) = self.attempts.join_next() => {
                    // After any failure, new attempts no longer wait for the existing connection.
                    not_before = Duration::ZERO;
                    let answers = self.handle(joined).await;
                    if !answers.is_empty() {
                        return answers;
                    }
                }
                () = pause_for(wait) => self.start_due(not_before),
                // An error means that the sender is gone, which also means stop.
                _ = self.stop.changed() => return self.last_answers().await,
            }
        }
    }

    /// Waits a moment until one running attempt ends, then cancels the rest. Returns all answers
    /// that have arrived.
    async fn last_answers(&mut self) -> Vec<Answered<S::Answer>> {
        let grace = self.setting.config.hedge();
        let mut answers = match timeout(grace, self.attempts.join_next()).await {
            Ok(Some(joined)) => self.handle(joined).await,
            _ => Vec::new(),
        };

        answers.extend(self.cancel_all().await);
        answers
    }

    /// Cancels all attempts and returns the answers that had already arrived. The results of the
    /// others are unknown, which their tickets record.
    async fn cancel_all(&mut self) -> Vec<Answered<S::Answer>> {
        let mut answers = Vec::new();
        self.attempts.abort_all();
        while let Some(joined) = self.attempts.join_next().await {
            if let Ok(Attempt { endpoint, result: Ok((_, answer)) }) = joined {
                answers.push(Answered { endpoint, answer });
            }
        }
        self.lanes.iter_mut().for_each(|lane| lane.tries = 0);
        answers
    }

    /// Starts an attempt on the existing connection, if there is one. Returns the time before which
    /// no attempt on a new connection may start.
    fn begin(&mut self) -> Duration {
        let now = self.setting.clock.elapsed();
        let Some(session) = self.session.take() else { return now };

        let endpoint = session.endpoint;
        if let Some(lane) = self.lanes.get_mut(endpoint) {
            *lane = Lane { tries: 1, started: Some(now) };
        }

        let (setting, statement) = (Arc::clone(&self.setting), Arc::clone(&self.statement));
        self.attempts.spawn(async move {
            let answer = statement.run(&setting, &session).await;
            Attempt { endpoint, result: answer.map(|answer| (session, answer)) }
        });

        now + self.setting.config.hedge()
    }

    fn due(&self, lane: Lane, not_before: Duration) -> Option<Duration> {
        let pause = match lane.tries {
            0 => self.setting.config.pause(),
            tries if tries < SILENT_TRIES_MAX => self.setting.config.hedge(),
            _ => return None,
        };
        Some(lane.started.map_or(not_before, |started| (started + pause).max(not_before)))
    }

    fn wait_for_due(&self, not_before: Duration) -> Duration {
        let next = self.lanes.iter().filter_map(|lane| self.due(*lane, not_before)).min();
        let wait = next.map(|next| next.saturating_sub(self.setting.clock.elapsed()));
        wait.unwrap_or(self.setting.config.hedge())
    }

    fn start_due(&mut self, not_before: Duration) {
        let now = self.setting.clock.elapsed();
        for index in 0..self.lanes.len() {
            let lane = self.lanes[index];
            if self.due(lane, not_before).is_none_or(|due| due > now) {
                continue;
            }

            self.lanes[index] = Lane { tries: lane.tries + 1, started: Some(now) };

            let (setting, statement) = (Arc::clone(&self.setting), Arc::clone(&self.statement));
            let endpoints = Arc::clone(&self.endpoints);
            self.attempts.spawn(async move {
                let result = async {
                    let session = Session::open(&setting, index, &endpoints[index]).await?;
                    let answer = statement.run(&setting, &session).await?;
                    Ok((session, answer))
                };
                Attempt { endpoint: index, result: result.await }
            });
        }
    }

    /// Handles the result of an attempt.
    async fn handle(
        &mut self,
        joined: Result<Attempt<S::Answer>, JoinError>,
    ) -> Vec<Answered<S::Answer>> {
        let Ok(Attempt { endpoint, result }) = joined else {
            return Vec::new();
        };
        match result {
            Ok((session, answer)) => {
                self.session = Some(session);
                let mut answers = vec![Answered { endpoint, answer }];
                answers.extend(self.cancel_all().await);
                answers
            }
            Err(error) => {
                if let Some(lane) = self.lanes.get_mut(endpoint) {
                    lane.tries = lane.tries.saturating_sub(1);
                }
                self.reporter.failure(self.statement.purpose(), endpoint, error.what);
                Vec::new()
            }
        }
    }
}
