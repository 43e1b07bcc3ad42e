//! Delivers what transactions have committed, in their order.

mod audience;
mod effort;
mod queries;
mod sent;
mod snapshot;
mod version;

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use ennead_host::clock::{self, Stopwatch};
use futures::future::try_join_all;

use self::audience::Audience;
use self::effort::Effort;
use self::version::Version;
use super::checker::Checker;
use super::hub::HubEvent;
use super::subscription::Subscriber;
use super::table::Table;
use super::wal::{Change, Content, Event};
use super::{Server, outbox};

/// Policies can write nothing, as in a GET request to the API. Subscribers share a plan. A frozen
/// replica does not keep its locks.
const OPTIONS: &str = "-c default_transaction_read_only=on -c statement_timeout=0 \
    -c transaction_timeout=20s -c plan_cache_mode=force_generic_plan";
/// How long one batch of one table may take. After that, its subscribers lose their channels.
const TABLE_MAX: Duration = Duration::from_secs(15);
/// For this long afterwards, changes of that table end those channels at once, so that the
/// changes of other tables can pass.
const QUARANTINE: Duration = Duration::from_mins(1);
/// More subscribers of a table are checked by two sessions, so by two of the database's CPUs.
const ONE_SESSION_MAX: usize = 500;
/// A check is repeated after an error, such as a deadlock with a migration.
const ATTEMPTS: usize = 5;
/// After a batch with more deliveries, the sockets get time to send them.
const BULK_DELIVERIES: usize = 10_000;
const VISIBILITY_PAUSE: Duration = Duration::from_millis(5);

pub(super) struct Dispatcher<'s> {
    server: &'s Server,
    checker: Checker,
    /// Checks half of a large audience.
    second: Checker,
    /// When the primary whose changes these are has started.
    primary: String,
    effort: RefCell<Effort>,
    /// By table and role.
    quarantined: HashMap<(u32, String), Stopwatch>,
}

/// A change that the outbox of a channel holds.
struct Delivery<'b> {
    /// The change's position in its batch.
    position: usize,
    subscriber: &'b Subscriber,
}

impl<'s> Dispatcher<'s> {
    pub(super) async fn open(server: &'s Server) -> anyhow::Result<Self> {
        let (checker, second) = open_checkers(server).await?;
        let primary = start_of_primary(&checker).await?;
        Ok(Self {
            server,
            checker,
            second,
            primary,
            effort: Effort::new().into(),
            quarantined: HashMap::new(),
        })
    }

    async fn reconnect(&mut self) -> anyhow::Result<()> {
        (self.checker, self.second) = open_checkers(self.server).await?;
        // Another primary may lack commits that the reader has already got.
        anyhow::ensure!(
            start_of_primary(&self.checker).await? == self.primary,
            "the primary has changed"
        );
        Ok(())
    }

    /// After an error, any client may have missed something.
    pub(super) async fn deliver(&mut self, batch: &[Event]) -> anyhow::Result<()> {
        let Some(last) = batch.last() else { return Ok(()) };
        self.wait_until_visible(batch).await?;

        self.effort.get_mut().renew();
        let subscribers = self.server.hub.subscribers();
        let mut tables = BTreeMap::<u32, Vec<(usize, &Change)>>::new();
        for (position, event) in batch.iter().enumerate() {
            if let Content::Change(change) = &event.content {
                tables.entry(change.relation.oid).or_default().push((position, change));
                self.server.metrics.changes.add(1);
            }
        }

        let mut deliveries = Vec::new();
        for (oid, changes) in &tables {
            for of_role in by_role(&subscribers) {
                self.serve_table(*oid, changes, of_role, &mut deliveries).await?;
            }
        }
        deliveries.sort_by_key(|delivery| delivery.position);
        self.server.metrics.deliveries.add(deliveries.len());
        let is_bulk = deliveries.len() > BULK_DELIVERIES;

        let mut deliveries = deliveries.into_iter().peekable();
        for (position, event) in batch.iter().enumerate() {
            if let Content::Broadcast(row) = &event.content {
                self.broadcast(row);
            }
            while let Some(delivery) = deliveries.next_if(|it| it.position == position) {
                delivery.subscriber.outbox.release();
            }
        }

        self.server.metrics.reach(last.committed);
        if is_bulk {
            outbox::drain().await;
        }
        Ok(())
    }

    /// A commit is in the WAL before other sessions see it, because it first waits for a replica.
    /// Until then, its rows could not be checked, and a failover could still lose it.
    async fn wait_until_visible(&mut self, batch: &[Event]) -> anyhow::Result<()> {
        if self.checker.session.is_closed() {
            self.reconnect().await?;
        }

        loop {
            let query = "SELECT pg_catalog.pg_current_snapshot()::text";
            let rows = self.checker.session.query_typed(query, &[]).await?;
            let snapshot = rows.first().context("no snapshot")?.try_get(0)?;
            let transactions = batch.iter().map(|event| event.transaction);
            if sees_all(snapshot, transactions).context("a bad snapshot")? {
                return Ok(());
            }
            clock::pause_for(VISIBILITY_PAUSE).await;
        }
    }

    /// Describes a table for subscribers with one role, and retains only those that want its
    /// changes. `None` if none remain.
    async fn describe(
        &self,
        oid: u32,
        subscribers: &mut Vec<&Subscriber>,
    ) -> anyhow::Result<Option<Table>> {
        let Some(first) = subscribers.first() else { return Ok(None) };
        let table = self.checker.describe(&first.identity, Some(oid), ["", ""]).await?;
        let table = table.filter(|it| self.server.schemas.contains(&it.schema) && it.is_open());
        let Some(table) = table else { return Ok(None) };

        subscribers.retain(|subscriber| {
            subscriber.subscriptions.iter().any(|it| it.is_for(&table.schema, &table.name))
        });
        Ok((!subscribers.is_empty()).then_some(table))
    }

    /// Adds what subscribers with one role may get of one table's changes to `deliveries`. If that
    /// cannot be found out, it ends their channels. Fails only without a database.
    async fn serve_table<'b>(
        &mut self,
        oid: u32,
        changes: &[(usize, &Change)],
        mut subscribers: Vec<&'b Subscriber>,
        deliveries: &mut Vec<Delivery<'b>>,
    ) -> anyhow::Result<()> {
        let (key, begun) = ((oid, subscribers[0].identity.role.clone()), Stopwatch::start());
        self.quarantined.retain(|_, since| since.elapsed() < QUARANTINE);

        for _ in 0..ATTEMPTS {
            let Some(table) = self.describe(oid, &mut subscribers).await? else { return Ok(()) };
            if self.quarantined.contains_key(&key) {
                break;
            }

            let serving = self.try_to_serve(oid, &table, changes, &subscribers, deliveries);
            let served = clock::timeout(TABLE_MAX.saturating_sub(begun.elapsed()), serving).await;
            if served.is_none() {
                self.quarantined.insert(key.clone(), Stopwatch::start());
            }
            let Err(error) = served.context("the policies take too long").flatten() else {
                return Ok(());
            };

            let (Table { schema, name, .. }, error) = (&table, format!("{error:#}"));
            tracing::warn!("cannot check changes in {schema:?}.{name:?}: {error:?}");
            // The old session may be in a transaction, and have statements queued.
            self.reconnect().await?;
        }

        for subscriber in subscribers {
            subscriber.stream.cancel();
        }
        Ok(())
    }

    /// If it fails, it has added no delivery.
    async fn try_to_serve<'b>(
        &mut self,
        oid: u32,
        table: &Table,
        changes: &[(usize, &Change)],
        subscribers: &[&'b Subscriber],
        deliveries: &mut Vec<Delivery<'b>>,
    ) -> anyhow::Result<()> {
        // A type can run the project's functions.
        let identity = &subscribers[0].identity;
        self.checker.act_as(identity).await?;
        let versions = Version::convert_all(&self.checker, table, changes).await?;

        let parts = subscribers.chunks(subscribers.len().div_ceil(2).max(ONE_SESSION_MAX));
        let audience = |part| Audience::new(table, &versions, part, &mut self.effort.borrow_mut());
        let mut audiences: Vec<_> = parts.map(audience).collect();
        let unread = audiences.iter_mut().filter(|audience| audience.needs_current_rows());
        let reads = unread.zip([&self.checker, &self.second]);
        let reads = reads.map(|(audience, checker)| audience.read_again(checker, &self.effort));
        let refusals = try_join_all(reads).await?;

        if !refusals.is_empty() {
            // The check has relied on the description, for example of the policies' columns.
            let now = self.checker.describe(identity, Some(oid), ["", ""]).await?;
            anyhow::ensure!(now.as_ref() == Some(table), "a migration has changed it meanwhile");
            self.server.metrics.failed_checks.add(refusals.iter().sum());
        }
        for audience in audiences {
            audience.serve(self.effort.get_mut(), deliveries).await;
        }
        Ok(())
    }

    fn broadcast(&self, row: &[u8]) {
        if let Some((topic, broadcast)) = sent::parse(row) {
            // Each replica reads it from the WAL itself.
            self.server.hub.deliver(&HubEvent::Broadcast(topic, broadcast), None);
            self.server.metrics.broadcasts.add(1);
        }
    }
}

async fn open_checkers(server: &Server) -> anyhow::Result<(Checker, Checker)> {
    let open = || Box::pin(Checker::open(&server.checkers.login, OPTIONS));
    futures::try_join!(open(), open())
}

async fn start_of_primary(checker: &Checker) -> anyhow::Result<String> {
    let query = "SELECT pg_catalog.pg_postmaster_start_time()::text";
    Ok(checker.session.query_typed(query, &[]).await?.first().context("no row")?.try_get(0)?)
}

fn by_role(subscribers: &[Arc<Subscriber>]) -> Vec<Vec<&Subscriber>> {
    let mut roles = BTreeMap::<&str, Vec<&Subscriber>>::new();
    for subscriber in
        subscribers.iter().filter(|it| !it.outbox.is_cut_off() && !it.stream.is_cancelled())
    {
        roles.entry(&subscriber.identity.role).or_default().push(subscriber);
    }
    roles.into_values().collect()
}

/// Returns whether a snapshot such as `10:20:12,15` sees transactions; `None` if it is malformed.
fn sees_all(snapshot: &str, mut transactions: impl Iterator<Item = u32>) -> Option<bool> {
    // The WAL has only the lower half of each ID, which wraps around.
    let lower_half = |id: &str| u32::try_from(id.parse::<u64>().ok()? % (1 << 32)).ok();
    let mut parts = snapshot.split(':').skip(1);
    let first_unseen = lower_half(parts.next()?)?;
    let running =
        parts.next()?.split_terminator(',').map(lower_half).collect::<Option<Vec<_>>>()?;

    let precedes = |id: u32| id.wrapping_sub(first_unseen).cast_signed() < 0;
    Some(transactions.all(|id| precedes(id) && !running.contains(&id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_sees_earlier_transactions_that_have_ended() {
        let sees = |snapshot, id| sees_all(snapshot, [id].into_iter()).unwrap();

        assert!(sees("10:20:12,15", 13) && sees("20:20:", 19));
        assert!(!sees("10:20:12,15", 15) && !sees("10:20:", 20));
        assert!(sees("4294967301:4294967301:", u32::MAX) && !sees("4294967290:4294967290:", 4));
    }
}
