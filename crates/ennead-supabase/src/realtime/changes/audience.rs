//! Finds out which subscribers may get which changes of one table. They all have the same role.
//!
//! Policies apply only to rows in a table, not to those in the WAL. So each changed row is read
//! again by its key, with each subscriber's claims: one query for each subscriber and batch.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};

use ennead_host::clock::Stopwatch;
use futures::{StreamExt as _, stream};
use tokio_postgres::Statement;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::ToSql;

use super::effort::{Effort, TooSlow};
use super::version::{Values, Version};
use super::{Delivery, cut_off};
use crate::realtime::checker::{Checker, PIPELINE, Untyped, refusal, type_of, unless_refused};
use crate::realtime::message::Payload;
use crate::realtime::subscription::{Subscriber, Subscription};
use crate::realtime::table::Table;
use crate::realtime::wal::Change;

pub(super) struct Audience<'a, 'b> {
    table: &'a Table,
    effort: &'a mut Effort,
    /// Groups of subscribers who see the same rows. Each group is emptied as it is served.
    waiting: Vec<Vec<&'b Subscriber>>,
    deliveries: Vec<Delivery<'b>>,
    /// By the position of their change.
    payloads: HashMap<usize, Payloads<'b>>,
    /// Statements that ended with an error of the project's SQL. The API would fail too.
    refusals: usize,
}

/// A cache of the `data` of one change's events, and the current row that they were made from.
#[derive(Default)]
struct Payloads<'b> {
    row: Option<Values>,
    /// Only outboxes keep them, so that cutting off a client frees its memory.
    made: HashMap<Selection<'b>, Weak<Payload>>,
}

/// The columns that a subscription names; `None` for all.
type Selection<'b> = Option<&'b [String]>;

/// The rows that a group can read now.
#[derive(Default)]
struct Visible {
    /// By the index of their change.
    rows: HashMap<usize, Values>,
    was_refused: bool,
}

impl<'a, 'b> Audience<'a, 'b> {
    pub(super) fn new(
        table: &'a Table,
        subscribers: &[&'b Subscriber],
        effort: &'a mut Effort,
    ) -> Self {
        let mut groups = HashMap::<&str, Vec<&Subscriber>>::new();
        for subscriber in subscribers {
            let claims = if table.is_protected { subscriber.identity.claims.as_str() } else { "" };
            groups.entry(claims).or_default().push(subscriber);
        }

        let waiting = groups.into_values().collect();
        Self {
            table,
            effort,
            waiting,
            deliveries: Vec::new(),
            payloads: HashMap::new(),
            refusals: 0,
        }
    }

    /// Serves as many as it can. If it fails or is cancelled, the rest are still waiting.
    pub(super) async fn serve_waiting(
        &mut self,
        checker: &Checker,
        changes: &[(usize, &Change)],
    ) -> anyhow::Result<()> {
        let (table, groups) = (self.table, self.waiting.clone());
        let Some(first) = groups.iter().flatten().next() else { return Ok(()) };

        // Names in a statement are resolved with the role that prepares it.
        checker.act_as(&first.identity).await?;
        let versions = Version::convert_all(checker, table, changes).await?;
        let lookup = self.prepare_lookup(checker).await?;

        let read = async |index: usize| {
            (index, read_again(checker, lookup.as_ref(), table, &groups[index], &versions).await)
        };
        let mut answers = stream::iter(0..groups.len()).map(&read).buffered(PIPELINE);
        let (mut asked_for, mut waited) = (HashSet::new(), Stopwatch::start());
        while let Some((index, visible)) = answers.next().await {
            let visible = visible?;
            self.refusals += usize::from(visible.was_refused);

            // Everybody needs one query, and how long it takes is up to the project.
            let first = groups[index][0];
            if !asked_for.insert(&first.party) && self.effort.spend(first, &mut waited).is_err() {
                first.outbox.cut_off();
            }

            while let Some(subscriber) = self.waiting[index].pop() {
                if self.serve(subscriber, &versions, &visible).is_err() {
                    subscriber.outbox.cut_off();
                }
                // Otherwise, a large group would outlast the timeout.
                tokio::task::coop::consume_budget().await;
            }
            waited = Stopwatch::start();
        }
        Ok(())
    }

    async fn prepare_lookup(&mut self, checker: &Checker) -> anyhow::Result<Option<Statement>> {
        if !self.table.has_readable_key() {
            return Ok(None);
        }

        let types: Vec<_> = self.table.key().map(|column| type_of(column.array_oid)).collect();
        let lookup =
            unless_refused(checker.session.prepare_typed(&self.table.lookup(), &types).await)?;
        self.refusals += usize::from(lookup.is_none());
        Ok(lookup)
    }

    fn serve(
        &mut self,
        subscriber: &'b Subscriber,
        versions: &[Version<'_>],
        visible: &Visible,
    ) -> Result<(), TooSlow> {
        let Subscriber { outbox, topic, .. } = subscriber;
        let mut busy = Stopwatch::start();
        for (index, version) in versions.iter().enumerate() {
            let current = visible.rows.get(&index);
            let mut events = BTreeMap::<Selection<'_>, Vec<u64>>::new();
            for wanted in candidates(subscriber, self.table, version) {
                if version.is_for(wanted, current)? {
                    events.entry(wanted.columns.as_deref()).or_default().push(wanted.id);
                }
                self.effort.spend(subscriber, &mut busy)?;
            }

            for (columns, ids) in events {
                let is_first = !self.payloads.contains_key(&version.position);
                let data = self.payload(version, columns, current);
                outbox.hold(version.position, outbox.version.change(topic, &ids, data));
                self.deliveries.push(Delivery { position: version.position, subscriber });

                // Each change needs one payload, whoever comes first.
                if is_first {
                    busy = Stopwatch::start();
                }
                self.effort.spend(subscriber, &mut busy)?;
            }
        }
        self.effort.spend(subscriber, &mut busy)
    }

    /// Returns the `data` of an event. Most subscribers read the same row, so they share the
    /// result.
    fn payload(
        &mut self,
        version: &Version<'_>,
        columns: Selection<'b>,
        current: Option<&Values>,
    ) -> Arc<Payload> {
        let cache = self.payloads.entry(version.position).or_default();
        if cache.row.as_ref() != current {
            *cache = Payloads { row: current.cloned(), made: HashMap::new() };
        }
        if let Some(data) = cache.made.get(&columns).and_then(Weak::upgrade) {
            return data;
        }

        let data = Payload::new(version.show(columns, current));
        cache.made.insert(columns, Arc::downgrade(&data));
        data
    }

    /// Cuts off the subscribers that were not served. Returns the deliveries and the number of
    /// refusals.
    pub(super) fn conclude(self) -> (Vec<Delivery<'b>>, usize) {
        cut_off(&self.waiting.concat());
        (self.deliveries, self.refusals)
    }
}

/// Returns a subscriber's subscriptions that a change may concern.
fn candidates<'s>(
    subscriber: &'s Subscriber,
    table: &Table,
    version: &Version<'_>,
) -> impl Iterator<Item = &'s Subscription> {
    let is_concerned =
        |it: &&Subscription| it.is_for(&table.schema, &table.name) && version.may_concern(it);
    let all = if subscriber.outbox.is_cut_off() { &[] } else { &*subscriber.subscriptions };
    all.iter().filter(is_concerned)
}

/// Reads the changed rows that a group may want, as that group.
async fn read_again(
    checker: &Checker,
    lookup: Option<&Statement>,
    table: &Table,
    group: &[&Subscriber],
    versions: &[Version<'_>],
) -> Result<Visible, tokio_postgres::Error> {
    let is_wanted = |index: &usize| {
        let version = &versions[*index];
        version.needs_current_row()
            && group.iter().any(|it| candidates(it, table, version).next().is_some())
    };
    let wanted: Vec<usize> = (0..versions.len()).filter(is_wanted).collect();
    if wanted.is_empty() {
        return Ok(Visible::default());
    }
    let (Some(lookup), Some(first)) = (lookup, group.first()) else {
        return Ok(Visible::default());
    };

    let look_up = async |wanted: &[usize], visible: &mut Visible| {
        let parts = |name: &str| array(wanted.iter().map(|index| versions[*index].key_part(name)));
        let arrays: Vec<String> = table.key().map(|column| parts(&column.name)).collect();
        let arrays: Vec<Untyped<'_>> = arrays.iter().map(|array| Untyped(Some(array))).collect();
        let parameters: Vec<&(dyn ToSql + Sync)> = arrays.iter().map(|array| array as _).collect();

        let forgetting = async {
            if table.has_immutable_policy { checker.forget_plans().await } else { Ok(()) }
        };
        // As in `query_as`, the statements are sent in this order, with no others between them.
        let (forgot, rows) =
            futures::join!(forgetting, checker.query_as(&first.identity, lookup, &parameters));

        for row in forgot.and(rows)? {
            // The key's place in the arrays. SQL counts from 1.
            let ordinal = row.try_get::<_, i64>(0)?;
            let values = row.try_get(1)?;
            let index = usize::try_from(ordinal - 1).ok().and_then(|offset| wanted.get(offset));
            visible.rows.extend(index.map(|index| (*index, versions[*index].complete(values))));
        }
        Ok(())
    };

    let mut visible = Visible::default();
    let Err(error) = look_up(&wanted, &mut visible).await else { return Ok(visible) };
    let Some(refused) = refusal(&error) else { return Err(error) };
    visible.was_refused = true;

    // A policy may fail for a single row, which must not hide the others.
    if wanted.len() > 1 && *refused.code() != SqlState::INSUFFICIENT_PRIVILEGE {
        for one in wanted.chunks(1) {
            unless_refused(look_up(one, &mut visible).await)?;
        }
    }
    Ok(visible)
}

/// Returns the text of an array.
fn array<'t>(items: impl Iterator<Item = Option<&'t str>>) -> String {
    let quote = |item: &str| format!("\"{}\"", item.replace('\\', r"\\").replace('"', r#"\""#));
    let items: Vec<String> = items.map(|item| item.map_or("NULL".to_owned(), quote)).collect();
    format!("{{{}}}", items.join(","))
}
