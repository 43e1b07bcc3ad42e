//! Reads what nodes of 0.3.0 report: a map of strings for each component, instead of its status.
//! Delete this, and `Observation::notes`, when `UPGRADES_FROM` is a later version.

use ennead_model::components::{BACKUP, DISKS, ETCD, GUARD, KUBERNETES_ETCD, POSTGRES, VOLUMES};
use ennead_model::{Known, NodeFacts};
use serde_json::{Map, Value, json};

/// Parses the answer of `ennead node observe`, of this version or the previous one.
pub(super) fn node_facts(mut answer: Value) -> serde_json::Result<NodeFacts> {
    let components = answer.get_mut("components").and_then(Value::as_object_mut);
    for (component, instance) in components.into_iter().flatten() {
        if let Some(Value::Object(facts)) = instance.get_mut("facts").map(Value::take) {
            convert(component, facts, instance);
        }
    }
    serde_json::from_value(answer)
}

fn convert(component: &str, facts: Map<String, Value>, instance: &mut Value) {
    let (mut status, mut notes) = (Map::new(), Vec::new());
    for (name, value) in facts {
        let text = value.as_str().unwrap_or_default();
        let typed = match name.as_str() {
            "unknown_role" => continue,
            _ if name.starts_with("sysctl ") => continue,
            _ if component == VOLUMES.as_str() && !name.contains('.') => continue,
            "kubernetes" => {
                instance["installed"] = value;
                continue;
            }
            "connections"
            | "folders"
            | "lag_bytes"
            | "replicas"
            | "shares"
            | "streaming"
            | "timeline"
            | "updates"
            | "volume_used_percent" => text.parse().unwrap_or_default(),
            "encrypted" | "full" | "overridden" | "primary_of" | "synchronous" => {
                text.split([',', ' ']).filter(|it| !it.is_empty()).collect()
            }
            "short_of_replicas" | "unhealthy_pods" => text.split(", ").collect(),
            "newest_backup" if text == "none yet" => continue,
            "held_back" | "newest_backup" | "partial_restore" | "reboot" | "restored_to"
            | "restoring_to" | "stalled" | "unarchived" | "unproved" | "version" => value,
            _ => {
                notes.push(format!("{name}: {text}"));
                continue;
            }
        };
        status.insert(name, typed);
    }

    // An observer that failed said nothing. For other components, that can also be good news.
    let always_speaks = [BACKUP, DISKS, ETCD, GUARD, KUBERNETES_ETCD, POSTGRES];
    let is_silent = instance["role"].is_null() && status.is_empty() && notes.is_empty();
    let status = if is_silent && always_speaks.iter().any(|it| it.as_str() == component) {
        Known::unknown("it did not answer, and ennead 0.3.0 does not say why")
    } else {
        Known::Known(status)
    };
    instance["status"] = json!(status);
    instance["notes"] = json!(notes);
}

#[cfg(test)]
mod tests {
    use ennead_components::{InstanceStatus as _, postgres};
    use ennead_model::Observation;

    use super::*;

    fn read(component: &str, role: Option<&str>, facts: &Value) -> Observation {
        let mut instance = json!({ "drift": [], "health": { "known": "healthy" }, "role": role });
        convert(component, facts.as_object().unwrap().clone(), &mut instance);
        serde_json::from_value(instance).unwrap()
    }

    #[test]
    fn facts_become_a_status_and_silence_becomes_unknown() {
        let facts = json!({
            "replicas": "2", "synchronous": "a,b", "version": "17.5", "kept": "it keeps 1 GB",
            "shares": r#"{"shop": {"limit": 9, "open": 1}}"#,
        });
        let primary = read("postgres", Some("primary"), &facts);
        let status = postgres::Status::of(&primary).into_known().unwrap();
        assert_eq!((status.replicas, status.synchronous.len()), (Some(2), 2));
        assert_eq!(primary.notes, ["kept: it keeps 1 GB"]);

        assert!(read("backup", None, &json!({})).status.known().is_none());
        for component in ennead_components::ALL {
            let quiet = read(component.name.as_str(), Some("leader"), &json!({}));
            assert_eq!((component.warnings)("n1", &quiet), Known::Known(Vec::new()));
        }
    }
}
