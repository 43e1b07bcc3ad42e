//! Compares the spec's shares of database connections with those of the running platform. This
//! machine remembers the last that it saw, because `check` asks no platform.

use std::collections::BTreeMap;

use ennead_components::postgres::{self, RunningShare};
use ennead_host::{files, store};
use ennead_model::{DatabaseName, Finding, Inventory, Severity};
use ennead_spec::Spec;

use super::Session;
use crate::{Global, findings, paths};

/// Connection limits, by database.
type Limits = BTreeMap<String, u32>;

/// Returns a finding for each database whose share is lower in the spec than this machine last saw.
pub fn share_findings(global: &Global, spec: &Spec) -> Vec<Finding> {
    let share = |(database, limit)| (database, RunningShare { limit, open: 0 });
    let running = load(global, spec).into_iter().map(share).collect();
    postgres::falling_shares(&spec.context(), &running)
}

fn load(global: &Global, spec: &Spec) -> Limits {
    let text = files::read_text(&paths::shares(global, spec)).ok().flatten();
    text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
}

impl Session {
    /// Prints which databases get fewer connections from the spec, and how to prevent that.
    pub fn say_falling_shares(&self, inventory: &Inventory) {
        let falls = match postgres::running_shares(inventory) {
            Some(running) => postgres::falling_shares(&self.spec.context(), &running),
            None => share_findings(&self.global, &self.spec),
        };
        findings::say(&falls, Severity::Note);
    }

    /// Remembers the shares that the primary has reported.
    pub(super) fn remember_shares(&self, inventory: &Inventory) {
        if let Some(running) = postgres::running_shares(inventory) {
            self.save_shares(&running.into_iter().map(|(name, it)| (name, it.limit)).collect());
        } else if inventory.cloud.servers.is_empty() {
            self.forget_shares();
        }
    }

    /// Remembers that `database` exists, and that the spec's shares have just been set.
    pub(crate) fn remember_set_shares(&self, database: &DatabaseName) {
        let mut limits = load(&self.global, &self.spec);
        for (name, share) in postgres::shares(&self.spec.context()).named {
            if name == database.as_str() || limits.contains_key(&name) {
                limits.insert(name, share);
            }
        }
        self.save_shares(&limits);
    }

    /// Forgets the shares of a platform that was deleted.
    pub fn forget_shares(&self) {
        if let Err(error) = files::remove(&paths::shares(&self.global, &self.spec)) {
            tracing::warn!(%error, "cannot delete the cached connection limits");
        }
    }

    /// Only logs errors, because commands also work without the file.
    fn save_shares(&self, limits: &Limits) {
        let text = serde_json::to_vec(limits).unwrap_or_default();
        if let Err(error) = store::replace(&paths::shares(&self.global, &self.spec), &text) {
            tracing::warn!(%error, "cannot cache the connection limits");
        }
    }
}
