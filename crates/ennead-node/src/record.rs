//! Records what an order left behind, as far as it can be checked later.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use ennead_model::format_version::FormatVersion;
use ennead_model::{Condition, Digest, NodeAction, NodeOrder, Outline, sha256_hex};
use serde::{Deserialize, Serialize};

/// What was applied for one component. Written without `applied` before the first action and
/// completed after the last, so that an interrupted order can be detected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) format_version: FormatVersion<1>,
    pub(crate) generation: u64,
    pub(crate) applied: Option<Digest>,
    /// Written with `applied`. Records of earlier versions have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outline: Option<Box<Outline>>,
    pub(crate) health: Option<Condition>,
    pub(crate) expected: Expected,
    /// Kernel settings that only the container's host can change, with the errors.
    pub(crate) out_of_reach: BTreeMap<String, String>,
}

/// A path with its owner and mode.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpectedPath {
    pub(crate) owner: String,
    pub(crate) group: String,
    pub(crate) mode: u32,
    /// Digest of the content; `None` for a directory.
    pub(crate) sha256: Option<String>,
}

/// The state of a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpectedUnit {
    pub(crate) enabled: bool,
    pub(crate) running: bool,
}

/// What must still be true. If several actions affect the same object, the last one counts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expected {
    pub(crate) packages: Vec<String>,
    pub(crate) users: Vec<String>,
    pub(crate) paths: BTreeMap<Utf8PathBuf, ExpectedPath>,
    pub(crate) absent: Vec<Utf8PathBuf>,
    pub(crate) sysctls: BTreeMap<String, String>,
    pub(crate) units: BTreeMap<String, ExpectedUnit>,
}

impl Expected {
    /// Computes what an order leaves behind.
    pub(crate) fn of<'a>(actions: impl IntoIterator<Item = &'a NodeAction>) -> Self {
        let mut expected = Self::default();
        for action in actions {
            expected.add(action);
        }
        expected
    }

    fn add(&mut self, action: &NodeAction) {
        match action {
            NodeAction::Packages { names } => self.packages.extend(names.iter().cloned()),
            NodeAction::User { name, .. } => self.users.push(name.clone()),
            NodeAction::Directory { path, owner, group, mode } => {
                self.put(path, owner, group, *mode, None);
            }
            NodeAction::File { path, content, owner, group, mode, .. } => {
                self.put(path, owner, group, *mode, Some(sha256_hex(content)));
            }
            NodeAction::Absent { path } => {
                self.paths.remove(path);
                self.absent.push(path.clone());
            }
            NodeAction::Sysctl { key, value } => {
                self.sysctls.insert(key.clone(), value.clone());
            }
            NodeAction::Unit { name, enabled, running, .. } => {
                let unit = ExpectedUnit { enabled: *enabled, running: *running };
                self.units.insert(name.clone(), unit);
            }
            NodeAction::Artifact { .. }
            | NodeAction::Command { .. }
            | NodeAction::WaitUntil { .. }
            | NodeAction::Component { .. }
            | NodeAction::Removed
            | NodeAction::NoDrift => {}
        }
    }

    fn put(
        &mut self,
        path: &Utf8PathBuf,
        owner: &str,
        group: &str,
        mode: u32,
        sha256: Option<String>,
    ) {
        self.absent.retain(|absent| absent != path);
        let (owner, group) = (owner.to_owned(), group.to_owned());
        self.paths.insert(path.clone(), ExpectedPath { owner, group, mode, sha256 });
    }
}

impl Record {
    /// Creates the record of an order that is starting.
    pub(crate) fn begun(order: &NodeOrder) -> Self {
        Self {
            format_version: FormatVersion,
            generation: order.generation,
            applied: None,
            outline: None,
            health: order.health.clone(),
            expected: Expected::of(order.all_actions()),
            out_of_reach: BTreeMap::new(),
        }
    }

    /// Returns whether this order is the last one that was started, and is not complete.
    pub(crate) fn was_begun_by(&self, order: &NodeOrder) -> bool {
        self.generation == order.generation
            && self.applied.is_none()
            && self.health == order.health
            && self.expected == Expected::of(order.all_actions())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_record_that_0_5_0_wrote_is_read_whole() {
        let stored = include_str!("../../tests/stored/record.json");
        let record: Record = serde_json::from_str(stored).unwrap();
        assert_eq!(json!(record), serde_json::from_str::<Value>(stored).unwrap());
    }
}
