//! Checks the options and placement of backups.

use std::collections::BTreeSet;

use ennead_model::{Bucket, Finding, components};

use super::plan::volumes;
use super::{NAME, restore_nodes};
use crate::Context;
use crate::wal_archive::repository_nodes;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.backup";
    let options = &context.options.backup;
    let mut findings = Vec::new();
    if context.fleet.running(NAME).next().is_none() && options.bucket.is_none() {
        return findings;
    }

    findings.extend(check_bucket(context));
    if options.retention_days == 0 {
        let message = "retention_days must be at least 1";
        findings.push(Finding::error("backup-options", place, message));
    }
    if context.fleet.running(components::POSTGRES).next().is_none() {
        let message = "there is no database to back up";
        findings.push(
            Finding::error("backup-without-postgres", place, message)
                .hint("list postgres on at least one node"),
        );
    }

    let repositories = repository_nodes(context.fleet);
    for node in repositories.iter().filter(|node| volumes(context, node).count() > 1) {
        let message =
            format!("{} has several disks, so it is unclear which one is for backups", node.name);
        findings.push(
            Finding::error("backup-disks", "disks", message)
                .hint("give a node that keeps backups at most one disk"),
        );
    }

    let sites: BTreeSet<_> = repositories.iter().map(|node| &node.site).collect();
    if repositories.is_empty() && options.bucket.is_none() {
        let message = "no separate node stores the backups, so they would be lost with the \
                       database's server";
        findings.push(
            Finding::error("backup-without-repository", place, message)
                .hint("add backup to a node that does not run postgres, or set bucket"),
        );
    } else if sites.len() == 1 && context.fleet.sites.len() > 1 && options.bucket.is_none() {
        let message = "all backups are in one site and would be lost with it";
        findings.push(
            Finding::warning("backup-one-site", place, message)
                .hint("add backup to a node without postgres in another site"),
        );
    }

    findings.extend(restore_nodes::check(context));
    findings
}

/// Checks that the bucket exists, and that no application uses the bucket or its key. Only the
/// provider knows what else a key can access, so `up` and `deploy` test that.
fn check_bucket(context: &Context<'_>) -> Option<Finding> {
    let (fleet, place) = (context.fleet, "components.backup.bucket");
    let name = context.options.backup.bucket.as_ref()?;
    let Some(backups) = fleet.buckets.get(name) else {
        let message = format!("there is no bucket \"{name}\"");
        let hint = format!("add [buckets.{name}]; see docs/guide/storage.md#buckets");
        return Some(Finding::error("unknown-name", place, message).hint(hint));
    };

    let opens_backups = |other: &Bucket| {
        other.endpoint == backups.endpoint
            && (other.bucket == backups.bucket || other.key == backups.key)
    };
    let app = fleet.apps.values().find(|app| fleet.bucket_of(app).is_some_and(opens_backups))?;
    let message = format!("the application {} could delete the backups", app.name);
    let hint = "give backups a bucket and a key in another project: at Hetzner, a key opens every bucket of its project";
    Some(Finding::error("backup-bucket-shared", place, message).hint(hint))
}
