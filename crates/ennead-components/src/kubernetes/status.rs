//! What a control plane reports about the applications, with its warnings and metrics.

use std::collections::BTreeMap;

use ennead_model::Inventory;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::status::{InstanceStatus, Metrics};

/// Maximum number of pods or applications to name. The others are only counted.
const NAMED_MAX: usize = 10;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// For example `default/web-1 (Pending)`.
    pub unhealthy_pods: Vec<String>,
    /// For example `web (1 of 2 ready)`.
    pub short_of_replicas: Vec<String>,
    pub apps: BTreeMap<String, AppStatus>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct AppStatus {
    pub replicas: Option<u32>,
    pub available: Option<u32>,
    pub pods: BTreeMap<String, PodStatus>,
    /// Whether a run has failed since the last good one; `None` without a schedule.
    pub run_failed: Option<bool>,
    /// When each unfinished run began.
    pub runs: BTreeMap<String, Timestamp>,
    /// By event, when a run was due while the one before was still running.
    pub skipped: BTreeMap<String, Timestamp>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PodStatus {
    pub restarts: u32,
    pub is_evicted: bool,
    /// Whether that caused its last restart.
    pub ran_out_of_memory: bool,
}

impl InstanceStatus for Status {
    fn warnings(&self, _node: &str) -> Vec<String> {
        Vec::from_iter(list(&self.unhealthy_pods).map(|pods| format!("unhealthy pods: {pods}")))
    }

    fn metrics(&self, to: &mut Metrics) {
        for (name, status) in &self.apps {
            let app = ("app", name.as_str());
            to.add_some("ennead_app_replicas", &[app], status.replicas);
            to.add_some("ennead_app_replicas_available", &[app], status.available);
            to.add_some("ennead_app_run_failed", &[app], status.run_failed.map(u8::from));
            for (run, time) in &status.runs {
                to.add("ennead_app_run_started_seconds", &[app, ("run", run)], time.as_second());
            }
            for (name, time) in &status.skipped {
                to.add("ennead_app_run_skipped_seconds", &[app, ("event", name)], time.as_second());
            }
            for (name, pod) in &status.pods {
                let labels = &[app, ("pod", name)];
                to.add("ennead_app_restarts_total", labels, pod.restarts);
                to.add_some("ennead_app_evicted", labels, pod.is_evicted.then_some(1));
                to.add_some("ennead_app_out_of_memory", labels, pod.ran_out_of_memory.then_some(1));
            }
        }
    }
}

/// Returns the applications that are known to lack replicas, for example `web (1 of 2 ready)`.
pub fn short_of_replicas(inventory: &Inventory) -> Option<String> {
    let mut all = inventory.nodes.keys().filter_map(|it| inventory.observation(it.as_str(), NAME));
    all.find_map(|instance| list(&Status::of(instance).known()?.short_of_replicas))
}

/// Joins the first few names and counts the rest; `None` if there are none.
fn list(all: &[String]) -> Option<String> {
    match all.split_at(all.len().min(NAMED_MAX)) {
        ([], _) => None,
        (named, []) => Some(named.join(", ")),
        (named, rest) => Some(format!("{} and {} more", named.join(", "), rest.len())),
    }
}
