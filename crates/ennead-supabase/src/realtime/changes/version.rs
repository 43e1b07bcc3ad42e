//! Decides which values of a change a subscriber gets.
//!
//! With row-level security, the database has only confirmed the row as it is *now*. An earlier
//! version may have belonged to somebody else. It is shown only if it agrees with the current row
//! in all columns on which the policies depend.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use tokio_postgres::{Error, Row};

use super::effort::TooSlow;
use crate::realtime::checker::{Checker, PIPELINE, Untyped, unless_refused};
use crate::realtime::filter::Condition;
use crate::realtime::subscription::Subscription;
use crate::realtime::table::{Column, DIGEST_MARK, Table, digest};
use crate::realtime::wal::{Action, Cell, Change, Tuple};

/// What one filter may cost for one row. Its evaluation cannot be interrupted.
const STEPS_MAX: usize = 1 << 28;

/// The JSON of each readable column of a table; `None` if the value is unknown.
pub(super) type Values = Vec<Option<String>>;

/// A change, as far as one role may read its columns.
pub(super) struct Version<'c> {
    /// The change's position in its batch.
    pub(super) position: usize,
    action: Action,
    table: &'c Table,
    columns: Vec<&'c Column>,
    change: &'c Change,
    new: Values,
    old: Values,
}

impl<'c> Version<'c> {
    /// Converts the readable values of changes from PostgreSQL's text to the JSON of the API.
    pub(super) async fn convert_all(
        checker: &Checker,
        table: &'c Table,
        changes: &[(usize, &'c Change)],
    ) -> Result<Vec<Self>, Error> {
        let statement = checker.prepare_conversion(table.readable().map(|it| it.type_oid)).await?;

        let convert_tuple = async |change: &Change, tuple: &Tuple| {
            let cells: Vec<&Cell> =
                table.readable().map(|it| change.cell(tuple, &it.name)).collect();
            let mut json: Vec<String> = Vec::new();
            if !tuple.is_empty() {
                let texts = cells.iter().map(|cell| Untyped(cell.text()));
                let rows = async {
                    checker.session.query_raw(&statement, texts).await?.try_collect().await
                };
                // If a column's type has changed since, the values count as missing.
                let rows: Vec<Row> = unless_refused(rows.await)?.unwrap_or_default();
                json = rows.first().map_or(Ok(json), |row| row.try_get(0))?;
            }

            let mut json = json.into_iter();
            let next_value = |cell: &Cell| json.next().filter(|_| !matches!(cell, Cell::Missing));
            Ok::<Values, Error>(cells.into_iter().map(next_value).collect())
        };

        let convert = async |index: usize| {
            let (position, change) = changes[index];
            let both = (convert_tuple(change, &change.new), convert_tuple(change, &change.old));
            let (new, old) = futures::join!(both.0, both.1);
            Ok(Self::new(table, position, change, new?, old?))
        };

        stream::iter(0..changes.len()).map(&convert).buffered(PIPELINE).try_collect().await
    }

    fn new(
        table: &'c Table,
        position: usize,
        change: &'c Change,
        mut new: Values,
        mut old: Values,
    ) -> Self {
        let columns: Vec<&Column> = table.readable().collect();
        for ((column, new), old) in columns.iter().zip(&mut new).zip(&mut old) {
            match change.action {
                // The WAL leaves out what has not changed: large new values, and the old key.
                Action::Update if new.is_none() => new.clone_from(old),
                Action::Update if column.is_key && change.old.is_empty() => old.clone_from(new),
                // No row is left to check.
                Action::Delete if table.is_protected && !column.is_key => *old = None,
                _ => {}
            }
        }
        Self { position, action: change.action, table, columns, change, new, old }
    }

    pub(super) fn needs_current_row(&self) -> bool {
        self.action != Action::Delete && (self.table.is_protected || self.new.contains(&None))
    }

    /// Returns a column of the new row's key, in PostgreSQL's text.
    pub(super) fn key_part(&self, column: &str) -> Option<&'c str> {
        let change = self.change;
        change.cell(&change.new, column).text().or_else(|| change.cell(&change.old, column).text())
    }

    /// Returns the current row, from what the lookup has read. Of a long value, it has only the
    /// digest, which tells whether the one in the WAL is still current.
    pub(super) fn complete(&self, read: Vec<String>) -> Values {
        let whole = |(read, new): (String, &Option<String>)| {
            if read.starts_with(DIGEST_MARK) {
                return new.as_ref().filter(|new| digest(new) == read).cloned();
            }
            Some(read)
        };
        read.into_iter().zip(&self.new).map(whole).collect()
    }

    /// Returns false if a subscription certainly does not want this change.
    ///
    /// No policy has been asked yet, and a client can measure how long this takes. So it tests only
    /// the filter's first equality, which spares most subscribers their query.
    pub(super) fn may_concern(&self, subscription: &Subscription) -> bool {
        let may_hold = |equality: &Condition| {
            let value = self.index_of(equality).and_then(|index| self.filtered()[index].as_deref());
            value.is_none_or(|value| equality.holds_for(value))
        };
        subscription.wants(self.action)
            && subscription.conditions.iter().find(|it| it.is_equality()).is_none_or(may_hold)
    }

    /// Returns the values to which filters apply.
    fn filtered(&self) -> &Values {
        if self.action == Action::Delete { &self.old } else { &self.new }
    }

    /// Returns the place of a condition's column among the readable ones.
    fn index_of(&self, condition: &Condition) -> Option<usize> {
        self.columns.iter().position(|column| column.name == condition.column)
    }

    /// Returns whether a subscription that passed [`Self::may_concern`] gets this change. `current`
    /// is the row that the subscriber has just read from the table.
    pub(super) fn is_for(
        &self,
        subscription: &Subscription,
        current: Option<&Values>,
    ) -> Result<bool, TooSlow> {
        let Some(current) = current else {
            if self.table.is_protected && self.action != Action::Delete {
                return Ok(false);
            }
            return self.passes(subscription, |index| self.filtered()[index].as_deref());
        };

        // A filter must not reveal the values of a version that the subscriber may not see.
        let is_filtered =
            |column: &Column| subscription.conditions.iter().any(|it| it.column == column.name);
        let would_leak = |index: usize| {
            is_filtered(self.columns[index])
                && self.new[index].is_some()
                && self.new[index] != current[index]
        };

        if !self.may_show(&self.new, Some(current)) && (0..self.columns.len()).any(would_leak) {
            return Ok(false);
        }
        self.passes(subscription, |index| self.new[index].as_deref().or(current[index].as_deref()))
    }

    /// Returns the `data` of the event, with the key and the `selected` columns, or else all.
    pub(super) fn show(&self, selected: Option<&[String]>, current: Option<&Values>) -> String {
        let is_selected =
            |column: &Column| column.is_key || selected.is_none_or(|it| it.contains(&column.name));
        let columns = || self.columns.iter().enumerate().filter(|(_, it)| is_selected(it));
        let object = |values: Vec<Option<&String>>| {
            let members = columns()
                .filter_map(|(index, it)| Some(format!("{}:{}", json!(it.name), values[index]?)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(","))
        };

        let (shows_new, shows_old) =
            (self.may_show(&self.new, current), self.may_show(&self.old, current));
        let new = |index: usize| {
            self.new[index].as_ref().filter(|_| shows_new).or_else(|| current?[index].as_ref())
        };
        let old = |index: usize| {
            self.old[index].as_ref().filter(|_| shows_old || self.columns[index].is_key)
        };

        let record = || format!(r#""record":{}"#, object((0..self.new.len()).map(new).collect()));
        let old_record =
            || format!(r#""old_record":{}"#, object((0..self.old.len()).map(old).collect()));
        let (kind, records) = match self.action {
            Action::Insert => ("INSERT", record()),
            Action::Update => ("UPDATE", [record(), old_record()].join(",")),
            Action::Delete => ("DELETE", old_record()),
        };

        let types = columns().map(|(_, it)| json!({ "name": it.name, "type": it.type_name }));
        let mut data = json!({
            "schema": self.table.schema, "table": self.table.name, "type": kind, "errors": null,
            "commit_timestamp": format!("{:.3}", self.change.committed),
            "columns": types.collect::<Vec<_>>(),
        })
        .to_string();
        data.insert_str(1, &format!("{records},"));
        data
    }

    /// Returns whether the policies would decide about a version as they did about the current row.
    fn may_show(&self, values: &Values, current: Option<&Values>) -> bool {
        let Some(current) = current.filter(|_| self.table.is_protected) else {
            return !self.table.is_protected;
        };

        let is_hidden = |column: &Column| column.is_in_policy && !column.is_readable;
        let agrees = |(index, column): (usize, &&Column)| {
            !column.is_in_policy || (values[index].is_some() && values[index] == current[index])
        };
        !self.table.has_opaque_policy
            && !self.table.columns.iter().any(is_hidden)
            && self.columns.iter().enumerate().all(agrees)
    }

    /// Evaluates a filter. An unknown value passes, and a column that the role cannot read does
    /// not.
    fn passes<'v>(
        &self,
        wanted: &Subscription,
        value: impl Fn(usize) -> Option<&'v str>,
    ) -> Result<bool, TooSlow> {
        let mut steps = 0;
        for condition in &wanted.conditions {
            let Some(index) = self.index_of(condition) else { return Ok(false) };
            let Some(value) = value(index) else { continue };

            steps += value.len() * condition.steps_per_byte();
            if steps > STEPS_MAX {
                return Err(TooSlow);
            }
            if !condition.holds_for(value) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
