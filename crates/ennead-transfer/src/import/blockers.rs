//! Says which sessions of the source an import waits for.
//!
//! Such waits have no limit. A new slot waits for every transaction that has written, a publication
//! for a vacuum, and the comparison may meet a lock after hours of copying.

use std::time::Duration;

use ennead_host::clock::pause_for;

use super::Job;

const PERIOD: Duration = Duration::from_mins(1);

/// Lists the processes that hold up the import's sessions, including those of `pg_dump`.
const BLOCKERS: &str = "SELECT DISTINCT unnest(pg_blocking_pids(pid))::text FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock'
    AND application_name = current_setting('application_name')";

impl Job<'_> {
    /// Waits for `work`, and says each minute what holds it up at the source.
    pub(super) async fn naming_blockers<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        loop {
            tokio::select! {
                biased;
                output = &mut work => return output,
                () = Box::pin(self.look_later()) => {}
            }
        }
    }

    async fn look_later(&self) {
        pause_for(PERIOD).await;

        // A look that fails must not end the import.
        let Some(source) = &self.order.source else { return };
        let Ok(session) = source.connect().await else { return };
        let blockers: Vec<String> = session.column(BLOCKERS, &[]).await.unwrap_or_default();

        if !blockers.is_empty() {
            self.say(format!(
                "waiting for a transaction at the source; look in pg_stat_activity there for pid {}",
                blockers.join(", ")
            ));
        }
    }
}
