//! The guard's requests to the cloud. None is repeated if it may have taken effect.
//!
//! The token is read from its file for each request, so it can be replaced at any time. The client,
//! with its open connections, is kept until the token changes.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_guard::message::{ActionState, ApiAnswer, ServerStatus};
use ennead_guard::{ActionId, ServerId};
use ennead_hcloud::error::Retry;
use ennead_hcloud::types::{Action, Server};
use ennead_hcloud::{Client, CloudError, RetryPolicy};
use ennead_host::clock::{self, Stopwatch};
use ennead_model::NodeName;
use secrecy::{ExposeSecret as _, SecretString};

use crate::problem::chain;
use crate::world::World;

/// Timeout for connecting to the cloud. Once a power-off has begun to connect, it is sent within
/// this time, or never. Estimate: ten round trips to another continent.
const CONNECT_MAX: Duration = Duration::from_secs(1);

/// Maximum time by which a check of the server may delay its power-off: enough for a new connection
/// and a request from another continent.
const CHECK_MAX: Duration = Duration::from_secs(1);

/// Time that must be left after a check, in addition to the time for connecting.
const CHECK_MARGIN: Duration = Duration::from_millis(50);

/// How long an unanswered check counts as part of the same fence.
const SAME_FENCE: Duration = Duration::from_secs(15);

/// How long a server is not fenced after it was last seen migrating: the guards need that long to
/// hear from it again.
const AFTER_MIGRATION: Duration = Duration::from_secs(3);

/// Interval between requests that keep a connection open. Servers commonly close one after a
/// minute.
const KEEP_WARM_EVERY: Duration = Duration::from_secs(50);

/// Time that must be left for another attempt: [`CONNECT_MAX`] and a margin, so that the guard
/// still learns that the cloud could not be reached, and can retry.
const RETRY_ROOM: Duration = Duration::from_millis(1_200);

/// The refusal of a fence's first attempt if the check of the server gets no answer.
const UNANSWERED: &str = "the cloud did not show the server";

/// The cloud's API.
#[derive(Debug)]
pub(crate) struct Cloud {
    world: Arc<dyn World>,
    endpoint: String,
    token: Utf8PathBuf,
    /// The platform's servers that the guard knows, with their names.
    servers: Vec<(ServerId, NodeName)>,
    policy: RetryPolicy,
    cached: Mutex<Option<(SecretString, Client)>>,
    migrating: LastTime,
    unanswered: LastTime,
}

/// When a server was last seen in some state.
#[derive(Debug, Default)]
struct LastTime(Mutex<Option<(ServerId, Stopwatch)>>);

impl LastTime {
    fn note(&self, server: ServerId) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((server, Stopwatch::start()));
    }

    fn is_within(&self, server: ServerId, time: Duration) -> bool {
        let last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref().is_some_and(|(id, since)| *id == server && since.elapsed() < time)
    }
}

impl Cloud {
    /// Prepares the client; nothing is sent yet. `answer_max` is the timeout for a request.
    pub(crate) fn new(
        world: Arc<dyn World>,
        endpoint: String,
        token: Utf8PathBuf,
        servers: Vec<(ServerId, NodeName)>,
        answer_max: Duration,
    ) -> Self {
        let policy = RetryPolicy {
            tries_max: 1,
            connect_max: CONNECT_MAX.min(answer_max),
            answer_max,
            is_urgent: true,
            ..RetryPolicy::default()
        };
        Self {
            world,
            endpoint,
            token,
            servers,
            policy,
            cached: Mutex::new(None),
            migrating: LastTime::default(),
            unanswered: LastTime::default(),
        }
    }

    /// Keeps a connection to the cloud open, which saves a fence two round trips. Never returns.
    pub(crate) async fn keep_warm(&self) {
        let Some((server, _)) = self.servers.first() else { return std::future::pending().await };
        loop {
            if let Ok(client) = self.client().await
                && let Err(error) = client.server(server.0).await
            {
                tracing::debug!(%error, "the connection to the cloud was not kept open");
            }
            clock::pause_for(KEEP_WARM_EVERY).await;
        }
    }

    /// Returns whether less than a fifth of the hourly limit was left at the last answer. That is
    /// close to the tenth that is reserved for fences.
    pub(crate) fn are_requests_scarce(&self) -> bool {
        let cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((_, client)) = cached.as_ref() else { return false };
        let (left, limit) = client.requests_left();
        left < limit / 5
    }

    /// Cuts power to a server. Retries after a temporary refusal, such as that of a locked server,
    /// for at most the timeout of one request. The power-off is not sent if `left` returns less
    /// time than connecting may take, or if the cloud is migrating the server.
    pub(crate) async fn power_off(
        &self,
        server: ServerId,
        left: impl Fn() -> Duration,
    ) -> ApiAnswer {
        let started = Stopwatch::start();
        // The request is sent when the connection is open, which may take this long.
        let spare = || left().checked_sub(self.policy.connect_max);
        let late = || ApiAnswer::Refused("too little time was left to send the request".to_owned());

        loop {
            let client = match self.client().await {
                Ok(client) => client,
                Err(why) => return ApiAnswer::Refused(why),
            };

            let Some(time) = spare() else { return late() };
            let status = match self.check(server, time.saturating_sub(CHECK_MARGIN)).await {
                ControlFlow::Continue(status) => status,
                ControlFlow::Break(answer) => return answer,
            };
            if spare().is_none() {
                return late();
            }

            let error = match client.power_off(server.0).await {
                Ok(action) if status == Some(ServerStatus::Off) => {
                    return ApiAnswer::WasOff(ActionId(action.id));
                }
                // An operator may have switched the server off, and the guard must not undo that.
                Ok(action) if status.is_none() => return ApiAnswer::MaybeOff(ActionId(action.id)),
                Err(error) if !error.may_have_happened() => error,
                answered => return answer(answered),
            };

            match error.retry() {
                Retry::After(pause)
                    if started.elapsed() + pause + RETRY_ROOM < self.policy.answer_max =>
                {
                    tracing::info!(%error, "retrying the power-off");
                    clock::pause_for(pause).await;
                }
                _ => return answer(Err(error)),
            }
        }
    }

    /// Checks a server before its power-off. Breaks with the final answer, or continues with
    /// the server's state, if the cloud has shown it.
    async fn check(
        &self,
        server: ServerId,
        time: Duration,
    ) -> ControlFlow<ApiAnswer, Option<ServerStatus>> {
        let refuse = |why: &str| ControlFlow::Break(ApiAnswer::Refused(why.to_owned()));
        let status = tokio::time::timeout(time.min(CHECK_MAX), self.server(server)).await;
        let status = status.ok().flatten();

        match status {
            Some(ServerStatus::Gone) => return ControlFlow::Break(ApiAnswer::Gone),
            Some(ServerStatus::Migrating) => self.migrating.note(server),
            None if !self.unanswered.is_within(server, SAME_FENCE) => {
                // Drop the connection, which may be dead. The guard retries at once.
                self.unanswered.note(server);
                *self.cached.lock().unwrap_or_else(PoisonError::into_inner) = None;
                return refuse(UNANSWERED);
            }
            _ => {}
        }

        if self.migrating.is_within(server, AFTER_MIGRATION) {
            return refuse("the cloud is migrating the server");
        }
        ControlFlow::Continue(status)
    }

    /// Switches a server on.
    pub(crate) async fn power_on(&self, server: ServerId) -> ApiAnswer {
        match self.client().await {
            Ok(client) => answer(client.power_on(server.0).await),
            Err(why) => ApiAnswer::Refused(why),
        }
    }

    /// Returns the state of an action.
    pub(crate) async fn action(&self, action: ActionId) -> ActionState {
        let checked = match self.client().await {
            Ok(client) => client.actions(&[action.0]).await.map_err(|error| error.to_string()),
            Err(why) => Err(why),
        };
        match checked.map(|actions| actions.into_iter().find(|it| it.id == action.0)) {
            Ok(Some(action)) => state(&action),
            Ok(None) => ActionState::Unknown,
            Err(error) => {
                tracing::warn!(%error, "the action could not be checked");
                ActionState::Unknown
            }
        }
    }

    /// Returns the status of a server; `None` if the cloud did not answer, or if it is not certain
    /// that the server was deleted.
    pub(crate) async fn server(&self, server: ServerId) -> Option<ServerStatus> {
        let client = match self.client().await {
            Ok(client) => client,
            Err(error) => {
                tracing::warn!(%error, "the server could not be checked");
                return None;
            }
        };

        match client.server(server.0).await {
            Ok(found) if found.id == server.0 => Some(status_of(&found)),
            Ok(_) => None,
            // Only the cloud's own answers have a correlation id; an error page from a proxy has
            // none.
            Err(CloudError::NotFound { at, .. }) if at.correlation.is_some() => {
                let (may_be_replaced, sees_another) = tokio::join!(
                    self.may_be_replaced(&client, server),
                    self.sees_another(&client, server)
                );
                if sees_another && !may_be_replaced { Some(ServerStatus::Gone) } else { None }
            }
            Err(error) => {
                tracing::warn!(%error, "the server could not be checked");
                None
            }
        }
    }

    /// Returns whether a new server may have the name of a missing one. It could be running.
    async fn may_be_replaced(&self, client: &Client, missing: ServerId) -> bool {
        let Some((_, name)) = self.servers.iter().find(|(id, _)| *id == missing) else {
            return false;
        };
        !matches!(client.server_named(name.as_str()).await, Ok(None))
    }

    /// Returns whether the token can see another server of the platform. To a token from another
    /// project, all of them would seem to be deleted.
    async fn sees_another(&self, client: &Client, missing: ServerId) -> bool {
        for (other, _) in self.servers.iter().filter(|(id, _)| *id != missing) {
            if client.server(other.0).await.is_ok_and(|it| it.id == other.0) {
                return true;
            }
        }

        let path = &self.token;
        tracing::warn!(
            "the token in {path} sees no other server of this platform: is it for another project?"
        );
        false
    }

    async fn client(&self) -> Result<Client, String> {
        let token = self.world.cloud_token(&self.token).await?;

        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((old, client)) = cached.as_ref()
            && old.expose_secret() == token.expose_secret()
        {
            return Ok(client.clone());
        }

        let client = self.world.cloud(&self.endpoint, &token, self.policy)?;
        *cached = Some((token, client.clone()));
        Ok(client)
    }
}

pub(crate) fn status_of(server: &Server) -> ServerStatus {
    match server.status.as_str() {
        "running" => ServerStatus::Running,
        "off" => ServerStatus::Off,
        "migrating" => ServerStatus::Migrating,
        _ => ServerStatus::Changing,
    }
}

fn answer(answered: Result<Action, CloudError>) -> ApiAnswer {
    match answered {
        Ok(action) => ApiAnswer::Accepted(ActionId(action.id)),
        Err(error) if error.may_have_happened() => ApiAnswer::Unknown(chain(&error)),
        Err(error) => ApiAnswer::Refused(chain(&error)),
    }
}

fn state(action: &Action) -> ActionState {
    match action.status.as_str() {
        "running" => ActionState::Running,
        "success" => ActionState::Success,
        "error" => ActionState::Error(action.error.as_ref().map_or_else(
            || "no reason given".to_owned(),
            |error| format!("{} ({})", error.message, error.code),
        )),
        _ => ActionState::Unknown,
    }
}

#[cfg(test)]
mod tests;
