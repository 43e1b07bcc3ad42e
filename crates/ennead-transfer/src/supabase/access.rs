//! Compares what clients may do on both sides: privileges, row-level security and policies. What
//! somebody has closed in the dashboard is in no migration.

use std::collections::{BTreeMap, BTreeSet};

use ennead_database::{Connection, Error};
use serde::Deserialize;
use serde_json::json;

use super::{INTERNAL, SERVICES};

/// A row of `access.sql`.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Rule {
    object: String,
    /// A column; empty for the whole object.
    field: String,
    fact: String,
    opens: bool,
}

/// Says how the objects that both sides have differ. Returns whether clients may do more here.
pub(super) async fn is_wider(
    there: &Connection,
    here: &Connection,
    say: &impl Fn(String),
) -> Result<bool, Error> {
    let (theirs, ours) = (rules(there).await?, rules(here).await?);
    let common: BTreeSet<_> =
        ours.intersection(&theirs).map(|it| (&it.object, &it.field)).collect();

    let mut differences = BTreeMap::<_, Vec<&str>>::new();
    for rule in ours.symmetric_difference(&theirs) {
        if common.contains(&(&rule.object, &rule.field)) {
            let is_here = ours.contains(rule);
            let key = (is_here == rule.opens, &rule.object, &rule.fact, is_here);
            differences.entry(key).or_default().push(&rule.field);
        }
    }

    for ((is_wider, object, fact, is_here), fields) in &differences {
        let effect = if *is_wider { "more open" } else { "less open" };
        let side = if *is_here { "here" } else { "at the source" };
        let fields =
            if fields == &[""] { String::new() } else { format!(" ({})", fields.join(", ")) };
        say(format!("{object} is {effect} here. Only {side}: {fact}{fields}"));
    }
    Ok(differences.keys().any(|(is_wider, ..)| *is_wider))
}

async fn rules(session: &Connection) -> Result<BTreeSet<Rule>, Error> {
    let skipped = json!([&INTERNAL[..], &SERVICES].concat()).to_string();
    let rules = session.rows(include_str!("access.sql"), &[&skipped]).await;
    Ok(rules.map_err(|it| it.context("cannot read the privileges"))?.into_iter().collect())
}
