//! Sends the requests that `net.http_post` and its siblings have queued, and stores the responses.

mod request;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::{self, Stopwatch};
use serde_json::json;
use tokio::task::JoinSet;
use tokio_postgres::types::ToSql;
use tokio_util::sync::CancellationToken;

use self::request::{Request, Response, Sender};
use crate::database::{Login, Session};

const PARALLEL_MAX: usize = 20;
const ATTEMPTS_MAX: i32 = 3;
/// Source: `net._excess` in `net.sql`.
const BODY_BYTES_MAX: i32 = 10 << 20;
/// The bodies of all running requests. With their copies, that fits into the pod's `memory_mib`.
const BODIES_BYTES_MAX: usize = 24 << 20;
/// How often to look for requests whose sender has died. New ones announce themselves.
const POLL: Duration = Duration::from_secs(2);
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(1);
const EXPIRY_PERIOD: Duration = Duration::from_mins(10);

const STORE: &str = "
    WITH sent AS (DELETE FROM net.http_request_queue WHERE id = $1 RETURNING id)
    INSERT INTO net._http_response
        (id, status_code, content_type, headers, content, timed_out, error_msg)
    SELECT sent.id, status_code, content_type, headers, content, timed_out, error_msg
    FROM sent, json_populate_record(NULL::net._http_response, $2::text::json)";
const EXPIRE: &str = "DELETE FROM net._http_response WHERE created < now() - interval '6 hours'";

/// The state that outlasts a session. A response waits here while the primary moves, so that its
/// request is not sent again.
#[derive(Default)]
struct Work {
    /// The IDs of the requests in both other fields, each with the bytes of its body.
    taken: BTreeMap<i64, usize>,
    running: JoinSet<(i64, Response)>,
    unstored: Vec<(i64, Response)>,
}

/// Runs until `stop`, and then until all responses are stored.
///
/// Reads `DATABASE_URL`, and the hosts that may have private addresses: `API_HOST` and
/// `PRIVATE_HOSTS`.
pub async fn run(stop: &CancellationToken) -> anyhow::Result<()> {
    let login = Login::from_variable("DATABASE_URL")?;
    let sender = Arc::new(Sender::from_environment()?);

    let mut work = Work::default();
    while !work.is_finished(stop) {
        if let Err(error) = work.serve(&login, &sender, stop).await {
            tracing::warn!("waiting for the database: {error:#}");
            clock::pause_for(PAUSE_AFTER_ERROR).await;
        }
    }
    Ok(())
}

impl Work {
    fn is_finished(&self, stop: &CancellationToken) -> bool {
        stop.is_cancelled() && self.taken.is_empty()
    }

    async fn serve(
        &mut self,
        login: &Login,
        sender: &Arc<Sender>,
        stop: &CancellationToken,
    ) -> anyhow::Result<()> {
        let session = login.open("webhooks", "-c search_path=pg_catalog").await?;
        session.batch_execute("LISTEN webhooks").await?;

        let mut expired: Option<Stopwatch> = None;
        loop {
            self.store(&session).await?;
            if self.is_finished(stop) {
                return Ok(());
            }

            if expired.is_none_or(|since| since.elapsed() > EXPIRY_PERIOD) {
                session.batch_execute(EXPIRE).await?;
                expired = Some(Stopwatch::start());
            }
            if !stop.is_cancelled() {
                self.take(&session, sender).await?;
            }

            tokio::select! {
                Some(done) = self.running.join_next() => self.unstored.push(done?),
                _ = clock::timeout(POLL, session.notified.notified()) => {}
            }
        }
    }

    async fn take(&mut self, session: &Session, sender: &Arc<Sender>) -> anyhow::Result<()> {
        let room = i64::try_from(PARALLEL_MAX - self.taken.len())?;
        let bytes = i32::try_from(BODIES_BYTES_MAX.saturating_sub(self.taken.values().sum()))?;
        let taken: Vec<i64> = self.taken.keys().copied().collect();
        let parameters: [&(dyn ToSql + Sync); 6] =
            [&taken, &room, &ATTEMPTS_MAX, &request::TIMEOUT_MAX_MS, &bytes, &BODY_BYTES_MAX];

        for row in session.query(include_str!("take.sql"), &parameters).await? {
            let id = row.try_get("id")?;
            if let Some(why) = row.try_get("refusal")? {
                self.taken.insert(id, 0);
                self.running.spawn(async move { (id, Response::refusal(why)) });
                continue;
            }

            let (request, sender) = (Request::read(&row)?, Arc::clone(sender));
            self.taken.insert(id, request.body_bytes());
            self.running.spawn(async move { (id, sender.send(request).await) });
        }
        Ok(())
    }

    async fn store(&mut self, session: &Session) -> anyhow::Result<()> {
        while let Some((id, response)) = self.unstored.last() {
            session.execute(STORE, &[id, &json!(response).to_string()]).await?;

            // Without the URL or the error, which may contain keys.
            if let Some(status) = response.status_code {
                tracing::info!("request {id}: {status}");
            } else {
                tracing::info!("request {id}: failed, see net._http_response");
            }
            self.taken.remove(id);
            self.unstored.pop();
        }
        Ok(())
    }
}
