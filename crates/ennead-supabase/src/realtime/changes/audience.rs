//! Finds out which subscribers may get which changes of one table. They all have the same role.
//!
//! Policies apply only to rows in a table, not to those in the WAL. So changed rows are looked up
//! again by their keys, with each subscriber's claims.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};

use ennead_host::clock::Stopwatch;

use super::Delivery;
use super::effort::{Effort, TooSlow};
use super::snapshot::{QUESTIONS_MAX, Question, Snapshot};
use super::version::{Values, Version};
use crate::realtime::checker::Checker;
use crate::realtime::message::Payload;
use crate::realtime::subscription::{Subscriber, Subscription};
use crate::realtime::table::Table;

/// Rows are named by the index of their change in `versions`.
pub(super) struct Audience<'a, 'b> {
    table: &'a Table,
    versions: &'a [Version<'a>],
    groups: Vec<Group<'b>>,
    /// The rows that anybody can see, as they are now.
    current: HashMap<usize, Values>,
    /// The `data` of each row's events. Only outboxes keep them, so that cutting off a client frees
    /// its memory.
    payloads: HashMap<usize, HashMap<Selection<'b>, Weak<Payload>>>,
}

/// Subscribers who see the same rows. There is at least one.
struct Group<'b> {
    subscribers: Vec<&'b Subscriber>,
    /// The rows that they may want, in ascending order. The check removes those that they cannot
    /// see.
    rows: Vec<usize>,
}

/// The columns that a subscription names; `None` for all.
type Selection<'b> = Option<&'b [String]>;

impl<'a, 'b> Audience<'a, 'b> {
    pub(super) fn new(
        table: &'a Table,
        versions: &'a [Version<'a>],
        subscribers: &[&'b Subscriber],
        effort: &mut Effort,
    ) -> Self {
        let mut by_claims = HashMap::<&str, Vec<&Subscriber>>::with_capacity(subscribers.len());
        for subscriber in subscribers {
            let claims = if table.is_protected { subscriber.identity.claims.as_str() } else { "" };
            by_claims.entry(claims).or_default().push(subscriber);
        }

        let mut groups = Vec::new();
        for subscribers in by_claims.into_values() {
            let mut is_wanted = vec![false; versions.len()];
            for subscriber in &subscribers {
                if mark_wanted(subscriber, table, versions, &mut is_wanted, effort).is_err() {
                    subscriber.outbox.cut_off();
                }
            }
            let rows = (0..versions.len()).filter(|row| is_wanted[*row]).collect();
            groups.push(Group { subscribers, rows });
        }
        Self { table, versions, groups, current: HashMap::new(), payloads: HashMap::new() }
    }

    pub(super) fn needs_current_rows(&self) -> bool {
        self.table.has_readable_key() && self.groups.iter().any(|group| !group.rows.is_empty())
    }

    /// Finds out who can see which rows, and reads them. Returns the number of refusals.
    pub(super) async fn read_again(
        &mut self,
        checker: &Checker,
        effort: &RefCell<Effort>,
    ) -> anyhow::Result<usize> {
        let mut snapshot = Snapshot::begin(checker, self.table, self.versions).await?;
        if self.table.is_protected {
            self.check(&mut snapshot, effort).await?;
        }

        // The first who can see a row reads it for all.
        let (mut questions, mut taken) = (Vec::new(), HashSet::new());
        for group in &self.groups {
            let rows: Vec<usize> =
                group.rows.iter().copied().filter(|it| taken.insert(*it)).collect();
            if !rows.is_empty() {
                questions.push(Question { identity: &group.subscribers[0].identity, rows });
            }
        }
        self.current = snapshot.read(questions).await?;
        snapshot.end().await
    }

    /// Leaves each group only the rows that the policies let it see.
    async fn check(
        &mut self,
        snapshot: &mut Snapshot<'_>,
        effort: &RefCell<Effort>,
    ) -> anyhow::Result<()> {
        let samples = snapshot.find_samples().await?;
        let mut groups: Vec<_> = self.groups.iter_mut().filter(|it| !it.rows.is_empty()).collect();
        let mut parties = HashSet::with_capacity(groups.len());

        for groups in groups.chunks_mut(QUESTIONS_MAX) {
            let questions: Vec<_> =
                groups.iter().map(|it| it.question(&samples, &effort.borrow())).collect();
            let begun = Stopwatch::start();
            let answers = snapshot.check(&questions).await?;
            let share = begun.elapsed() / u32::try_from(groups.len())?;

            for (group, mut visible) in groups.iter_mut().zip(answers) {
                visible.sort_unstable();
                group.rows.retain(|row| visible.binary_search(&samples[*row]).is_ok());

                // Everybody needs one check, and how long it takes is up to the project.
                let first = group.subscribers[0];
                if !parties.insert(&first.party) {
                    effort.borrow_mut().charge(&first.party, share);
                }
            }
        }
        Ok(())
    }

    /// Lets the subscribers' outboxes hold their events, and adds those to `deliveries`.
    pub(super) async fn serve(mut self, effort: &mut Effort, deliveries: &mut Vec<Delivery<'b>>) {
        for Group { subscribers, rows } in std::mem::take(&mut self.groups) {
            for subscriber in subscribers {
                if self.serve_one(subscriber, &rows, effort, deliveries).is_err() {
                    subscriber.outbox.cut_off();
                }
                // Otherwise, a large audience would outlast the timeout.
                tokio::task::coop::consume_budget().await;
            }
        }
    }

    fn serve_one(
        &mut self,
        subscriber: &'b Subscriber,
        visible: &[usize],
        effort: &mut Effort,
        deliveries: &mut Vec<Delivery<'b>>,
    ) -> Result<(), TooSlow> {
        let Subscriber { outbox, topic, .. } = subscriber;
        let mut busy = Stopwatch::start();
        for (row, version) in self.versions.iter().enumerate() {
            let current = visible.binary_search(&row).ok().and_then(|_| self.current.get(&row));
            let mut events = BTreeMap::<Selection<'_>, Vec<u64>>::new();
            for wanted in candidates(subscriber, self.table, version) {
                if version.is_for(wanted, current) {
                    events.entry(wanted.columns.as_deref()).or_default().push(wanted.id);
                }
                if !wanted.conditions.is_empty() {
                    effort.spend(subscriber, &mut busy)?;
                }
            }

            for (columns, ids) in events {
                let payloads = self.payloads.entry(row).or_default();
                let is_first = payloads.is_empty();
                let shared = payloads.entry(columns).or_default();
                let data = shared
                    .upgrade()
                    .unwrap_or_else(|| Payload::new(version.show(columns, current)));
                *shared = Arc::downgrade(&data);

                outbox.hold(version.position, outbox.version.change(topic, &ids, data));
                deliveries.push(Delivery { position: version.position, subscriber });

                // Each change needs one payload, whoever comes first.
                if is_first {
                    busy = Stopwatch::start();
                }
                effort.spend(subscriber, &mut busy)?;
            }
        }
        effort.spend(subscriber, &mut busy)
    }
}

/// Marks the rows that must be read for a subscriber. Comparing a filter's long value takes time,
/// so that counts towards its quota.
fn mark_wanted(
    subscriber: &Subscriber,
    table: &Table,
    versions: &[Version<'_>],
    is_wanted: &mut [bool],
    effort: &mut Effort,
) -> Result<(), TooSlow> {
    /// Keeping the account costs more than an ordinary filter does.
    const ROWS_AT_ONCE: usize = 16;

    let mut busy = Stopwatch::start();
    for (row, version) in versions.iter().enumerate() {
        if !is_wanted[row] && version.needs_current_row() {
            is_wanted[row] = candidates(subscriber, table, version).next().is_some();
        }
        if (row + 1) % ROWS_AT_ONCE == 0 {
            effort.spend(subscriber, &mut busy)?;
        }
    }
    effort.spend(subscriber, &mut busy)
}

impl<'b> Group<'b> {
    /// Returns what to check for this group: nothing, if serving will cut them all off anyway.
    fn question(&self, samples: &[usize], effort: &Effort) -> Question<'b> {
        let mut rows = Vec::new();
        if !self.subscribers.iter().all(|it| effort.is_used_up(&it.party)) {
            rows.extend(self.rows.iter().map(|row| samples[*row]));
        }
        rows.sort_unstable();
        rows.dedup();
        Question { identity: &self.subscribers[0].identity, rows }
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
