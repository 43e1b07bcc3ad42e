//! The full report of the losses that a platform survives.

use std::collections::BTreeMap;

use ennead_model::{SiteName, VolumeName};
use serde::Serialize;

use super::entries;
use super::layout::Layout;
use super::matrix::{Matrix, matrix};
use super::outcome::Outcome;
use super::promises::{Kept, judge_all};
use super::services::PlacedService;
use super::times::{Formula, explain};

/// The outcome for one service in one case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Entry {
    pub service: String,
    pub outcome: Outcome,
    /// The reason, as a sentence without a full stop.
    pub reason: String,
}

/// The full report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Survival {
    pub format_version: u32,
    /// All possible promises, and whether they are kept.
    pub promises: Vec<Kept>,
    /// The matrix of services and kinds of loss.
    pub matrix: Matrix,
    /// If there are two sites, the one with etcd's majority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub larger_site: Option<SiteName>,
    /// How the times are calculated.
    pub times: Vec<Formula>,
    /// Whether there is a cache, which can lose its last writes in any failover.
    pub has_cache: bool,
    /// The persistent volumes, each with the seconds of unsynced writes that a power cut may lose.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unsynced_s: BTreeMap<VolumeName, u32>,
}

/// Computes the full report. Pure.
#[must_use]
pub fn survive(layout: &Layout) -> Survival {
    let larger = layout.sites.iter().find(|(_, servers)| layout.decides(*servers));
    Survival {
        format_version: 1,
        promises: judge_all(layout),
        matrix: matrix(layout),
        larger_site: larger.filter(|_| layout.sites.len() == 2).map(|(site, _)| site.clone()),
        times: explain(&layout.settings, !layout.guards.is_empty())
            .into_iter()
            .chain(entries::explain(layout))
            .collect(),
        has_cache: layout.services.iter().any(PlacedService::is_cache),
        unsynced_s: layout.unsynced_s.clone(),
    }
}
