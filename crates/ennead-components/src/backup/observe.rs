//! Observes a repository: its newest backup, missing WAL, and restore tests. On a database node,
//! observes the progress of a restore instead, and whether commits reach the repositories.

use std::collections::BTreeMap;

use ennead_host::Host;
use ennead_host::clock::now;
use ennead_model::Role;

use super::prove::{doubt, last_proof};
use super::repository::all_backups;
use super::schedule::FULL_TIMER_PATH;
use super::store::Store;
use super::{restore, space, watch};
use crate::component::{ComponentError, Facts, Observed};

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let mut facts = BTreeMap::new();
    facts.extend(super::partial::observe(host).await.map(|it| ("partial_restore".to_owned(), it)));
    for (store, name) in [(Store::Disk, "its repository"), (Store::S3, "the bucket")] {
        let mark = host.read(store.gap_path().into()).await?;
        if mark.is_some_and(|mark| mark.starts_with(b"1")) {
            facts.insert("gap".to_owned(), format!("WAL is missing in {name}"));
        }
    }

    if host.facts(FULL_TIMER_PATH.into()).await?.is_none() {
        facts.extend(restore::observe(host).await?);
        facts.extend(watch::late(host, now()).await?.map(|late| ("behind".to_owned(), late)));
        if host.facts(space::SETTINGS_PATH.into()).await?.is_some() {
            // Without the list of backups, which would cost requests to the bucket each time.
            let doubt = doubt(last_proof(host).await?.as_ref(), &[], now());
            facts.extend(doubt.map(|why| ("unproved".to_owned(), why)));
        }
        return Ok(Observed { role: Some(Role::Source), facts, ..Observed::default() });
    }

    let backups = all_backups(host).await?;
    let proof = last_proof(host).await?;
    let doubt = doubt(proof.as_ref(), &backups, now());

    let newest = backups.iter().map(|backup| backup.finished).max();
    let newest = newest.map_or_else(|| "none yet".to_owned(), |time| time.to_string());
    facts.insert("newest_backup".to_owned(), newest);
    facts.extend(doubt.map(|why| ("unproved".to_owned(), why)));
    Ok(Observed { role: Some(Role::Repository), facts, ..Observed::default() })
}

pub(super) fn warnings(node: &str, facts: &Facts) -> Vec<String> {
    let unproved = facts
        .get("unproved")
        .map(|why| format!("backup on {node}: {why}; run `ennead backup test`"));
    let gap = facts.get("gap").map(|gap| {
        format!("backup on {node}: {gap} until its next backup, which is being made; see `ennead backup list`")
    });
    let behind = facts.get("behind").map(|late| {
        format!(
            "a restore would lose commits: they are missing in the repository {late}; is it down, or \
             is a setting overridden? `ennead ssh {node} -- journalctl -u ennead-archive-watch -u \
             patroni` may show why"
        )
    });
    let partial = facts.get("partial_restore").map(|state| format!("restore on {node}: {state}"));
    unproved.into_iter().chain(gap).chain(behind).chain(partial).collect()
}
