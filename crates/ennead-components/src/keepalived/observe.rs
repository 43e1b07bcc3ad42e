//! Observes whether this node is its site's master, and which public certificates could not be
//! ordered.

use std::collections::BTreeMap;

use camino::Utf8Path;
use ennead_host::Host;
use ennead_model::Role;
use serde_json::Value;

use crate::component::{ComponentError, Facts, Observed};

/// The daemon's status file.
const STATUS_PATH: &str = "/run/ennead/entry.json";

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let bytes = host.read(Utf8Path::new(STATUS_PATH)).await?.unwrap_or_default();
    let status: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let role = status["is_master"]
        .as_bool()
        .map(|is_master| if is_master { Role::Master } else { Role::Backup });

    let failed = status["failed_orders"].as_object().into_iter().flatten();
    let failed: Vec<String> =
        failed.map(|(name, why)| format!("{name}: {}", why.as_str().unwrap_or_default())).collect();
    let mut facts = BTreeMap::new();
    if !failed.is_empty() {
        facts.insert("without_certificate".to_owned(), failed.join("; "));
    }

    Ok(Observed { role, facts, ..Observed::default() })
}

pub(super) fn warnings(_node: &str, facts: &Facts) -> Vec<String> {
    Vec::from_iter(
        facts.get("without_certificate").map(|why| format!("no new public certificate for {why}")),
    )
}
