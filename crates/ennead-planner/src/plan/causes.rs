//! Puts the changes of an order into words: their causes, and what happens to its units.

use std::collections::BTreeSet;

use ennead_model::{Changes, Ref, RefKind};

/// How many names a list shows. A plan has many such lists.
const NAMES_MAX: usize = 3;

/// Returns one line, for example `adds the route shop; reloads haproxy.service`.
pub(super) fn describe(changes: &Changes) -> String {
    let mut added = changes.added.clone();
    added.extend(changes.new_references.iter().filter_map(object));

    let mut parts = Vec::new();
    parts.extend(list("adds", &added));
    parts.extend(list("removes", &changes.removed));
    parts.extend(list("changes", &changes.changed));
    // Files and actions are named only if the spec has no words for the change.
    if parts.is_empty() {
        parts.extend(list("changes", &changes.files).or_else(|| list("changes", &changes.others)));
    }

    let values: BTreeSet<String> = changes.new_values.iter().map(new_value).collect();
    parts.extend(list("gets", &values));
    if parts.is_empty() {
        parts.push("changes how it is set up, but no file".to_owned());
    }

    parts.extend(list("stops", &changes.stops));
    parts.extend(list("restarts", &changes.restarts));
    parts.extend(list("reloads", &changes.reloads));
    parts.join("; ")
}

/// Returns the object in the cloud that a reference stands for.
fn object(reference: &Ref) -> Option<String> {
    let name = &reference.name;
    match reference.kind {
        RefKind::VolumeId => Some(format!("the volume {name}")),
        RefKind::FloatingIp | RefKind::FloatingIpId => Some(format!("the floating IP {name}")),
        kind if kind.is_of_server() => Some(format!("the server {name}")),
        _ => None,
    }
}

/// Returns what an instance gets if a reference has another value.
fn new_value(reference: &Ref) -> String {
    let name = &reference.name;
    match reference.kind {
        RefKind::Secret
        | RefKind::OtherSecret
        | RefKind::Generations
        | RefKind::GenerationDirectory
        | RefKind::Scram => format!("the changed secret {name}"),
        RefKind::SupabaseKey => "new keys for Supabase".to_owned(),
        RefKind::Ca => "a change of the certificate authority".to_owned(),
        RefKind::Cert | RefKind::Key => "renewed certificates".to_owned(),
        RefKind::WgPrivate | RefKind::WgPublic | RefKind::WgInterface => {
            "new keys for tunnels".to_owned()
        }
        RefKind::HostKey | RefKind::HostPublicKey | RefKind::OperatorPublicKey => {
            "new SSH keys".to_owned()
        }
        RefKind::PublicIp | RefKind::ServerId | RefKind::Installation => {
            format!("the new server of {name}")
        }
        RefKind::CloudEndpoint | RefKind::CloudToken => "new access to the cloud".to_owned(),
        RefKind::FloatingIp | RefKind::FloatingIpId => format!("the new floating IP {name}"),
        RefKind::VolumeId => format!("the new volume {name}"),
    }
}

/// Returns the verb with the first names; `None` if there are no names.
fn list(verb: &str, names: &BTreeSet<String>) -> Option<String> {
    let first: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
    match names.len() - first.len() {
        _ if names.is_empty() => None,
        0 => Some(format!("{verb} {}", first.join(", "))),
        more => Some(format!("{verb} {} and {more} more", first.join(", "))),
    }
}
