//! A channel's subscriptions to `postgres_changes`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::Server;
use super::budget::{Party, Reservation, bytes_of};
use super::filter::{self, Condition};
use super::outbox::Outbox;
use super::protocol::Topic;
use super::table::Table;
use super::token::Identity;
use super::wal::Action;

/// A subscription as the client has written it. The reply echoes it, and the client compares the
/// two.
#[derive(Deserialize, Serialize)]
pub(super) struct SubscriptionRequest {
    #[serde(skip_deserializing, default = "new_id")]
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<String>,
    /// What some versions of the Python client send instead, such as 2.22.
    #[serde(skip_serializing_if = "Option::is_none")]
    events: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    filter: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    select: Option<Vec<String>>,
}

/// A checked subscription. `None` stands for any, or all.
pub(super) struct Subscription {
    pub(super) id: u64,
    action: Option<Action>,
    schema: Option<String>,
    table: Option<String>,
    pub(super) conditions: Vec<Condition>,
    pub(super) columns: Option<Vec<String>>,
}

/// A channel with subscriptions.
pub(super) struct Subscriber {
    pub(super) party: Party,
    pub(super) outbox: Outbox,
    /// Cancelling it ends the socket's channels that need the database. They join again.
    pub(super) stream: CancellationToken,
    pub(super) topic: Topic,
    pub(super) identity: Arc<Identity>,
    pub(super) subscriptions: Arc<[Subscription]>,
}

/// Why a channel or a subscription cannot work.
pub(super) enum Failure {
    /// The client's mistake, in words for its developer.
    Wrong(String),
    /// It needs the database, and may work later.
    NoDatabase,
}

impl SubscriptionRequest {
    /// Returns its memory in bytes.
    pub(super) fn count_bytes(&self) -> usize {
        let names = [&self.event, &self.events, &self.schema, &self.table, &self.filter];
        let texts = names.into_iter().flatten().chain(self.select.iter().flatten());
        size_of::<Self>() + texts.map(bytes_of).sum::<usize>()
    }
}

/// An ID is never used again: a change may still be on its way after a client has rejoined.
fn new_id() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Relaxed)
}

impl Subscription {
    /// Returns the valid subscriptions, and all problems. As on Supabase, a faulty subscription
    /// does not keep a client from joining its channel. Fails if `memory` cannot grow to their
    /// memory, or the database does not answer.
    pub(super) async fn resolve_all(
        server: &Server,
        identity: &Identity,
        requested: &[SubscriptionRequest],
        memory: &mut Reservation,
    ) -> Result<(Vec<Self>, Vec<String>), Failure> {
        let (mut subscriptions, mut problems) = (Vec::new(), Vec::new());
        for request in requested {
            match Self::resolve(server, identity, request).await {
                Ok((subscription, warning)) => {
                    memory.set(memory.bytes() + subscription.count_bytes())?;
                    subscriptions.push(subscription);
                    problems.extend(warning);
                }
                Err(Failure::Wrong(why)) => problems.push(why),
                Err(failure) => return Err(failure),
            }
        }
        Ok((subscriptions, problems))
    }

    /// Checks one subscription. Also returns a warning if nothing can arrive until a migration or a
    /// new token changes that.
    async fn resolve(
        server: &Server,
        identity: &Identity,
        request: &SubscriptionRequest,
    ) -> Result<(Self, Option<String>), Failure> {
        let event = request.event.as_deref().or(request.events.as_deref()).unwrap_or("*");
        let action = match event.to_ascii_uppercase().as_str() {
            "*" => None,
            "INSERT" => Some(Action::Insert),
            "UPDATE" => Some(Action::Update),
            "DELETE" => Some(Action::Delete),
            _ => return Err("`event` must be INSERT, UPDATE, DELETE or *".into()),
        };
        if json!(request).to_string().len() > filter::BYTES_MAX {
            return Err(format!("a subscription may have {} bytes", filter::BYTES_MAX).into());
        }

        let named = |name: &Option<String>| name.clone().filter(|it| !matches!(&**it, "" | "*"));
        let (schema, table) = (named(&request.schema), named(&request.table));
        if let Some(hidden) = schema.as_ref().filter(|schema| !server.schemas.contains(schema)) {
            return Err(format!("the API does not expose the schema {hidden}").into());
        }

        let written = filter::parse(request.filter.as_deref().unwrap_or_default())?;
        let (id, columns) = (request.id, request.select.clone().filter(|names| !names.is_empty()));
        let mut subscription = Self { id, action, schema, table, conditions: Vec::new(), columns };
        let (Some(schema), Some(name)) = (&subscription.schema, &subscription.table) else {
            if written.is_empty() {
                return Ok((subscription, None));
            }
            return Err("a filter needs `schema` and `table`".into());
        };

        // A client often joins with the public key, and sends its user's token a moment later. So
        // the types of columns count whether or not this role may read them.
        let table = server.checkers.describe(identity, schema, name).await?;
        let warning = obstacle(table.as_deref(), &format!("{schema}.{name}"));
        for condition in written {
            let column = table.as_ref().and_then(|table| table.column(&condition.column));
            let Some(column) = column else {
                let unknown = format!("{schema}.{name} has no column {}", condition.column);
                return Err(warning.unwrap_or(unknown).into());
            };

            let values =
                server.checkers.to_json(identity, column, condition.typed_values()).await?;
            let wrong = || format!("the filter's value does not fit the column {}", column.name);
            let values = values.ok_or_else(wrong)?;
            subscription.conditions.push(condition.prepare(column, values).await?);
        }
        subscription.conditions.shrink_to_fit();
        Ok((subscription, warning))
    }

    /// Returns its memory in bytes.
    fn count_bytes(&self) -> usize {
        let names = self.schema.iter().chain(&self.table).chain(self.columns.iter().flatten());
        let conditions: usize = self.conditions.iter().map(Condition::count_bytes).sum();
        size_of::<Self>() + names.map(bytes_of).sum::<usize>() + conditions
    }

    pub(super) fn is_for(&self, schema: &str, table: &str) -> bool {
        self.schema.as_deref().is_none_or(|wanted| wanted == schema)
            && self.table.as_deref().is_none_or(|wanted| wanted == table)
    }

    pub(super) fn wants(&self, action: Action) -> bool {
        self.action.is_none_or(|wanted| wanted == action)
    }
}

/// Returns why no change of a table can arrive.
fn obstacle(table: Option<&Table>, name: &str) -> Option<String> {
    let Some(table) = table.filter(|it| it.columns.iter().any(|column| column.is_readable)) else {
        return Some(format!("there is no table {name} that you may read"));
    };

    if !table.is_published {
        Some(format!(
            "{name} is not published: ALTER PUBLICATION supabase_realtime ADD TABLE {name}"
        ))
    } else if table.is_protected && table.key().any(|column| !column.has_equality) {
        Some(format!("the type of {name}'s primary key must be in the schema public or extensions"))
    } else if table.is_protected && !table.has_readable_key() {
        Some(format!("{name} has row-level security, so it needs a primary key that you may read"))
    } else {
        None
    }
}

impl Failure {
    /// Returns what the client is told.
    pub(super) fn reason(&self) -> &str {
        match self {
            Self::Wrong(why) => why,
            Self::NoDatabase => "changes from the database are interrupted; join again",
        }
    }
}

impl From<&str> for Failure {
    fn from(why: &str) -> Self {
        Self::Wrong(why.to_owned())
    }
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Wrong(why)
    }
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        tracing::warn!("cannot check a channel: {error:#}");
        Self::NoDatabase
    }
}
