//! Observes whether this node's instance is the primary.

use std::collections::BTreeMap;

use ennead_host::{Command, Host};

use super::apply::Local;
use super::plan::USAGE_PATH;
use crate::component::{ComponentError, Facts, Observed};

/// The fact with the application that uses most of a full cache.
const FILLED_BY: &str = "filled_by";

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let seen = Local::new(host).await?.inspect_own().await?;
    let (role, mut facts) = if seen.is_primary {
        ("primary", BTreeMap::from([("replicas".to_owned(), seen.replicas.to_string())]))
    } else {
        ("replica", BTreeMap::new())
    };
    if seen.is_primary && seen.is_full {
        let usage = host.run(&Command::new(USAGE_PATH)).await.map(|it| it.stdout_text());
        facts.extend(largest(&usage.unwrap_or_default()).map(|app| (FILLED_BY.to_owned(), app)));
    }
    Ok(Observed { role: Some(role.to_owned()), facts, ..Observed::default() })
}

/// Returns the application with the most bytes, from lines such as `metric{app="shop"} 120`.
fn largest(usage: &str) -> Option<String> {
    let read = |line: &str| {
        let (app, bytes) = line.split_once('"')?.1.split_once("\"} ")?;
        Some((bytes.parse::<u64>().ok()?, app.to_owned()))
    };
    usage.lines().filter_map(read).max().map(|(_, app)| app)
}

pub(super) fn warnings(_node: &str, facts: &Facts) -> Vec<String> {
    let full = |app| {
        format!(
            "the cache is full, mostly with keys of {app}, so keys of all applications are evicted; raise `memory_mib` of \
             [components.valkey], or let {app} store less"
        )
    };
    facts.get(FILLED_BY).map(full).into_iter().collect()
}
