//! The outline of an order: a short digest of each of its parts.
//!
//! A node keeps the outline of its last completed order. From it, a plan tells what the next order
//! changes. Whether an order is sent depends only on [`NodeOrder::digest_with`].

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::digest::sha256_hex;
use crate::order::{NodeAction, NodeOrder, OnChange};
use crate::reference::{Fingerprints, Ref, RefKind, references};

/// Length of a digest in an outline, in hex digits. Nodes report hundreds of them.
const DIGEST_CHARS: usize = 12;

/// Short digests, by the name of what they stand for.
pub type Digests = BTreeMap<String, String>;

/// The digests of an order's parts. They cover only unresolved texts and fingerprints, so they do
/// not help to guess a secret.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outline {
    /// [`NodeOrder::topics`].
    topics: Digests,
    /// By path.
    files: Digests,
    /// By reference, as it is written.
    values: Digests,
    /// By name.
    units: Digests,
    /// All other actions, by what a plan calls them.
    others: Digests,
}

/// How an order differs from the one that a node has completed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changes {
    /// Topics that are new.
    pub added: BTreeSet<String>,
    /// Topics that are gone.
    pub removed: BTreeSet<String>,
    /// Topics with another digest.
    pub changed: BTreeSet<String>,
    /// References that the earlier order did not have.
    pub new_references: BTreeSet<Ref>,
    /// References in both orders that have another value, or none yet.
    pub new_values: BTreeSet<Ref>,
    /// Paths that are written differently, apart from the values of their references.
    pub files: BTreeSet<String>,
    /// Other actions that differ, for example `packages`.
    pub others: BTreeSet<String>,
    /// Units that the order restarts.
    pub restarts: BTreeSet<String>,
    /// Units that it reloads.
    pub reloads: BTreeSet<String>,
    /// Units that it stops.
    pub stops: BTreeSet<String>,
}

/// Returns the digest of a text for an outline. The text must not contain a secret.
pub fn short_digest(text: &str) -> String {
    let mut digest = sha256_hex(text);
    digest.truncate(DIGEST_CHARS);
    digest
}

impl Outline {
    /// Returns the outline of an unresolved order. It lacks the references without a fingerprint.
    pub fn of(order: &NodeOrder, fingerprints: &Fingerprints) -> Self {
        let mut outline = Self { topics: order.topics.clone(), ..Self::default() };
        for action in order.all_actions() {
            let (digests, name) = match action {
                NodeAction::File { path, .. } | NodeAction::Absent { path } => {
                    (&mut outline.files, path.to_string())
                }
                NodeAction::Unit { name, .. } => (&mut outline.units, name.clone()),
                _ => (&mut outline.others, name_of(action)),
            };
            // Several actions may have the same name.
            let digest = digests.entry(name).or_default();
            *digest = short_digest(&format!("{digest}{}", serde_json::json!(action)));
        }

        for reference in order.references().unwrap_or_default() {
            if let Some(fingerprint) = fingerprints.get(&reference) {
                outline.values.insert(reference.to_string(), short_digest(fingerprint));
            }
        }
        outline
    }

    /// Returns what an unresolved order changes on a node that is still as this outline says.
    pub fn changes(&self, order: &NodeOrder, fingerprints: &Fingerprints) -> Changes {
        let next = Self::of(order, fingerprints);
        let mut changes = Changes {
            added: only_in(&next.topics, &self.topics),
            removed: only_in(&self.topics, &next.topics),
            changed: differing(&self.topics, &next.topics),
            files: differing(&self.files, &next.files),
            others: differing(&self.others, &next.others),
            ..Changes::default()
        };
        changes.files.extend(only_in(&next.files, &self.files));
        changes.others.extend(only_in(&next.others, &self.others));

        for reference in order.references().unwrap_or_default() {
            let name = reference.to_string();
            let before = self.values.get(&name);
            if before.is_none() {
                changes.new_references.insert(reference);
            } else if before != next.values.get(&name) {
                changes.new_values.insert(reference);
            }
        }

        self.add_units(&next, order, &mut changes);
        changes
    }

    /// Decides as the node does: a running unit follows its `on_change` if a watched file differs.
    fn add_units(&self, next: &Self, order: &NodeOrder, changes: &mut Changes) {
        let mut written = changes.files.clone();
        for action in order.all_actions() {
            let NodeAction::File { path, content, .. } = action else { continue };
            let used = references(content).unwrap_or_default();
            if used.iter().any(|it| changes.new_values.contains(it)) {
                written.insert(path.to_string());
            }
        }

        // Another order writes the CA's certificate. A new CA comes with new certificates.
        let has_new_certificate = changes.new_values.iter().any(|it| it.kind == RefKind::Cert);
        let differs = |path: &str| {
            written.contains(path) || (has_new_certificate && !next.files.contains_key(path))
        };

        for action in order.all_actions() {
            let NodeAction::Unit { name, running, on_change, watches, .. } = action else {
                continue;
            };
            // Nobody uses a unit that is new.
            let Some(before) = self.units.get(name) else { continue };
            let is_same = next.units.get(name) == Some(before);
            if is_same && !(*running && watches.iter().any(|path| differs(path.as_str()))) {
                continue;
            }

            let units = match on_change {
                _ if !running => &mut changes.stops,
                OnChange::Restart => &mut changes.restarts,
                OnChange::Reload => &mut changes.reloads,
                OnChange::Nothing => continue,
            };
            units.insert(name.clone());
        }
    }
}

impl Changes {
    /// Returns whether a unit restarts or stops.
    pub fn interrupts(&self, unit: &str) -> bool {
        self.restarts.contains(unit) || self.stops.contains(unit)
    }
}

fn name_of(action: &NodeAction) -> String {
    match action {
        NodeAction::Artifact { .. } => "programs".to_owned(),
        NodeAction::Packages { .. } => "packages".to_owned(),
        NodeAction::User { .. } => "accounts".to_owned(),
        NodeAction::Directory { .. } => "directories".to_owned(),
        NodeAction::Sysctl { .. } => "kernel settings".to_owned(),
        NodeAction::Command { .. } => "commands".to_owned(),
        NodeAction::WaitUntil { .. } => "health checks".to_owned(),
        _ => format!("the action {}", action.summary()),
    }
}

fn only_in(one: &Digests, other: &Digests) -> BTreeSet<String> {
    one.keys().filter(|name| !other.contains_key(*name)).cloned().collect()
}

/// Returns the names that both have, but with different digests.
fn differing(one: &Digests, other: &Digests) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (name, digest) in one {
        if other.get(name).is_some_and(|it| it != digest) {
            names.insert(name.clone());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An order with two units that watch one file each, and a third that watches the CA.
    fn order(setting: &str) -> NodeOrder {
        let file = |path: &str, content: &str| NodeAction::File {
            path: path.into(),
            content: content.to_owned(),
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o600,
            secret: true,
        };
        let unit = |name: &str, on_change, path: &str| NodeAction::Unit {
            name: name.to_owned(),
            enabled: true,
            running: true,
            on_change,
            watches: vec![path.into()],
        };

        let mut order = NodeOrder::new("shop", "n1".parse().unwrap(), "web".parse().unwrap());
        order.actions = vec![
            file("/settings", setting),
            file("/cert", "@{cert:web/n1}"),
            unit("server", OnChange::Restart, "/settings"),
            unit("proxy", OnChange::Reload, "/cert"),
            unit("client", OnChange::Restart, "/ca"),
        ];
        order
    }

    fn certificate(fingerprint: &str) -> Fingerprints {
        [(Ref::new(RefKind::Cert, "web/n1"), fingerprint.to_owned())].into()
    }

    #[test]
    fn only_units_whose_files_change_are_restarted_or_reloaded() {
        let outline = Outline::of(&order("a"), &certificate("old"));
        assert_eq!(outline.changes(&order("a"), &certificate("old")), Changes::default());

        let changes = outline.changes(&order("b"), &certificate("old"));
        assert_eq!(Vec::from_iter(changes.files), ["/settings"]);
        assert_eq!(Vec::from_iter(changes.restarts), ["server"]);
        assert!(changes.reloads.is_empty());

        // A value that is not known yet may turn out to be another one.
        for fingerprints in [certificate("new"), Fingerprints::new()] {
            let changes = outline.changes(&order("a"), &fingerprints);
            assert!(changes.files.is_empty());
            assert_eq!(Vec::from_iter(changes.reloads), ["proxy"]);
            assert_eq!(Vec::from_iter(changes.restarts), ["client"]);
        }
    }
}
