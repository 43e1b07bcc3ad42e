//! What a plan says about an order: its topics, and what users can notice when it changes.

use std::collections::BTreeMap;
use std::fmt::Display;

use ennead_model::{Changes, Node, Notice};

use crate::{Component, Context, Priority};

/// What an order provides, in the operator's terms, such as `the cache shop`. A plan says that a
/// topic is added or removed, or that it changes if its text does. The text is never shown. It must
/// contain no secret, and should change only if the order does.
pub type Topics = BTreeMap<String, String>;

/// The topic of the directories that move to encrypted or separate disks. Units stop for that.
pub(crate) const STORAGE: &str = "where its data is stored";

/// Returns a topic without a text for each name, for example `the cache shop`.
pub(crate) fn each(kind: &str, names: impl IntoIterator<Item = impl Display>) -> Topics {
    names.into_iter().map(|name| (format!("the {kind} {name}"), String::new())).collect()
}

/// Returns the topics of a pooler, from each database's share of the connections.
pub(crate) fn databases(shares: &BTreeMap<&str, u32>) -> Topics {
    let mut topics = each("database", shares.keys());
    topics.insert("the shares of connections".to_owned(), serde_json::json!(shares).to_string());
    topics
}

/// Returns the notice as a list, if the condition holds.
pub(crate) fn when(holds: bool, notice: Notice) -> Vec<Notice> {
    if holds { vec![notice] } else { Vec::new() }
}

/// Returns what users can notice when a running instance gets its order. Without `changes`,
/// anything may change.
pub fn notices(
    component: &Component,
    context: &Context<'_>,
    node: &Node,
    changes: Option<&Changes>,
) -> Vec<Notice> {
    let mut on_the_path = component.declare(context, node).priorities;
    on_the_path.retain(|(_, priority)| *priority == Priority::Query);
    if on_the_path.is_empty() && component.notices.is_none() {
        return Vec::new();
    }

    let Some(changes) = changes.filter(|it| !it.changed.contains(STORAGE)) else {
        return vec![Notice::Interruption];
    };
    if let Some(own) = component.notices {
        return own(context, changes);
    }
    let cuts = on_the_path.iter().any(|(unit, _)| changes.interrupts(unit));
    when(cuts, Notice::Cut(component.name.to_string()))
}
