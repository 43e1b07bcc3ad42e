//! Liveness probes: a service that runs, but has stopped answering, is restarted.
//!
//! A component declares one file for each probed unit. `ennead node liveness`, which `base` runs,
//! reads them for each round. PostgreSQL, Patroni, etcd and Valkey get no probe: their clusters
//! decide what happens to a silent member.

use std::collections::BTreeMap;

use ennead_model::{Condition, NodeAction, Question};

use crate::action::file;

/// Has a file `UNIT.json` with a [`Condition`] for each probed unit.
pub const DIRECTORY: &str = "/etc/ennead/liveness";
/// The daemon's [`Restarts`], as JSON.
pub const RESTARTS_PATH: &str = "/run/ennead-liveness/restarts.json";

/// When each unit was last restarted, in seconds since 1970.
pub type Restarts = BTreeMap<String, i64>;

/// A question that a unit's process answers by itself, without anything that it depends on.
pub(crate) struct Probe {
    unit: String,
    /// Also a part of its component's health.
    pub(crate) condition: Condition,
}

impl Probe {
    pub(crate) fn new(unit: &str, question: Question, address: &str) -> Self {
        let (unit, address) = (unit.to_owned(), address.to_owned());
        Self { condition: Condition::Answers { unit: unit.clone(), question, address }, unit }
    }

    pub(crate) fn file(&self) -> NodeAction {
        let text = format!("{}\n", serde_json::json!(self.condition));
        file(&format!("{DIRECTORY}/{}.json", self.unit), text)
    }
}
