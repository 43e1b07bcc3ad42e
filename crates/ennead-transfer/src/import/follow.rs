//! Follows a source with logical replication.

use std::time::Duration;

use ennead_database::{Connection, Error, Sql, Text, sql};
use ennead_host::clock::{Stopwatch, pause_for, wait_until};
use serde::Deserialize;

use super::Job;
use super::restore::{COPY, Restore};
use crate::rows::{Relation, relations};

const PAUSE: Duration = Duration::from_millis(50);
/// How often a wait is reported.
const REPORT_PERIOD: Duration = Duration::from_secs(20);
/// A subscription has failed if it has been idle for this long, or has had this many more errors.
const IDLE_MAX: Duration = Duration::from_secs(30);
const ERRORS_MAX: u64 = 3;

const HEALTH: &str = "SELECT json_build_object(
        'errors', apply_error_count + sync_error_count,
        'is_connected', EXISTS (SELECT FROM pg_stat_subscription
            WHERE subid = s.subid AND relid IS NULL AND received_lsn IS NOT NULL),
        'lacks_worker', EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.subid AND srsubstate = 'i')
            AND NOT EXISTS (SELECT FROM pg_stat_subscription WHERE relid IS NOT NULL))
    FROM pg_stat_subscription_stats s WHERE subname = $1";

#[derive(Deserialize)]
struct Health {
    errors: u64,
    is_connected: bool,
    /// Whether a table is waiting to be copied, while no table of any database is being copied.
    lacks_worker: bool,
}

/// Lists the tables that logical replication can copy.
pub(super) async fn followed(session: &Connection) -> Result<Vec<Relation>, Error> {
    Ok(relations(session).await?.into_iter().filter(Relation::can_be_followed).collect())
}

impl Job<'_> {
    pub(super) async fn follow(&self) -> Result<(), Error> {
        let name = &self.order.publication;

        self.say("copying the schema");
        self.dump(&["--format=custom", "--schema-only"]).await?;
        let restore = Restore { archive: COPY, into: self.target()?, settings: "" };
        restore.run(&["--role", self.order.database.as_str(), "--single-transaction"]).await?;
        self.copy_settings().await?;
        self.copy_policies().await?;

        // An earlier attempt may have left a slot and a publication behind. A slot that stays in
        // use belongs to another platform.
        self.release_source().await?;

        let source = self.open_source().await?;
        let tables =
            followed(&source).await?.into_iter().map(|table| sql!("ONLY {}", table.path()));
        let tables =
            tables.reduce(|all, next| sql!("{}, {}", all, next)).unwrap_or_else(|| Sql::from(""));
        source.run(sql!("CREATE PUBLICATION {} FOR TABLE {}", name, tables)).await?;

        let create_slot = "SELECT FROM pg_create_logical_replication_slot($1::name, 'pgoutput')";
        let created = source.execute(create_slot, &[name.as_str()]).await;
        created.map_err(|error| error.context("cannot create a slot at the source"))?;

        // The superuser has created the subscription. It gets its tables only once it is enabled.
        let target = self.open_target().await?;
        target.run(sql!("ALTER SUBSCRIPTION {} ENABLE", name)).await?;
        let refreshed = target.run(sql!("ALTER SUBSCRIPTION {} REFRESH PUBLICATION", name)).await;
        if let Err(error) = refreshed {
            // The slot would keep the source's WAL.
            target.run(sql!("ALTER SUBSCRIPTION {} DISABLE", name)).await?;
            self.release_source().await?;
            return Err(error);
        }
        Ok(())
    }

    /// Waits until all tables are copied.
    pub(super) async fn wait_for_tables(&self) -> Result<(), Error> {
        let target = self.open_target().await?;
        let waiting = "SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r'";
        self.wait("all tables are copied", &target, async || {
            Ok(!target.finds(waiting, &[]).await?)
        })
        .await
    }

    /// Waits until everything that the source has committed so far has arrived.
    pub(super) async fn catch_up(&self) -> Result<(), Error> {
        let source = self.open_source().await?;
        let target = self.open_target().await?;
        let end: Text =
            source.value("SELECT pg_logical_emit_message(true, 'ennead', '')", &[]).await?;

        let arrived = "SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn >= $2::pg_lsn";
        let parameters = [self.order.publication.as_str(), end.as_str()];
        self.wait("the last changes are here", &target, async || {
            source.finds(arrived, &parameters).await
        })
        .await
    }

    /// Waits for a condition, for as long as the subscription works.
    async fn wait(
        &self,
        what: &str,
        target: &Connection,
        holds: impl AsyncFn() -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let mut last_report = Stopwatch::start();
        let mut last_work = Stopwatch::start();
        let mut errors_before = None;

        while !holds().await? {
            let health: Health = target.value(HEALTH, &[self.order.publication.as_str()]).await?;
            if health.is_connected && !health.lacks_worker {
                last_work = Stopwatch::start();
            }

            let errors = health.errors.saturating_sub(*errors_before.get_or_insert(health.errors));
            let is_idle = last_work.elapsed() > IDLE_MAX;
            if is_idle && health.is_connected && errors == 0 {
                return Err(Error::new(
                    "no worker is free to copy its tables: finish the import of another database first, or raise \
                     max_logical_replication_workers and max_worker_processes in `settings` of [components.postgres]",
                ));
            }
            if is_idle || errors >= ERRORS_MAX {
                return Err(Error::new("the source's changes do not arrive"));
            }

            if last_report.elapsed() > REPORT_PERIOD {
                self.say(format!("waiting until {what}"));
                last_report = Stopwatch::start();
            }
            pause_for(PAUSE).await;
        }
        Ok(())
    }

    /// Removes the slot and the publication.
    async fn release_source(&self) -> Result<(), Error> {
        let source = self.open_source().await?;
        let name = &self.order.publication;
        let remove = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1";

        // The subscription's connection may not have ended yet.
        let removed = wait_until(REPORT_PERIOD, PAUSE, || async {
            source.execute(remove, &[name.as_str()]).await.map_err(|error| error.to_string())
        });
        removed.await.map_err(|late| {
            Error::new(format!("cannot drop the slot {name}: {}", late.last_seen))
        })?;
        source.run(sql!("DROP PUBLICATION IF EXISTS {}", name)).await
    }

    /// Like [`Self::release_source`], but first ends the connection that uses the slot: after a
    /// failover, the source may still serve the former primary.
    async fn disconnect_and_release_source(&self) -> Result<(), Error> {
        let end = "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1 AND active";
        self.open_source().await?.execute(end, &[self.order.publication.as_str()]).await?;
        self.release_source().await
    }

    /// The subscription goes last: it has the source's address, which the next attempt would need.
    pub(super) async fn unsubscribe(&self) -> Result<(), Error> {
        let name = &self.order.publication;
        if let Err(error) = self.disconnect_and_release_source().await {
            self.say(error);
            self.say(format!(
                "The source keeps WAL until you run there: SELECT pg_drop_replication_slot('{name}'); DROP PUBLICATION {name};"
            ));
        }

        let target = self.open_target().await?;
        target.run(sql!("ALTER SUBSCRIPTION {} SET (slot_name = NONE)", name)).await?;
        target.run(sql!("DROP SUBSCRIPTION {}", name)).await
    }
}
