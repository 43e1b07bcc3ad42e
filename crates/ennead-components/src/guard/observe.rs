//! Observes a guard.

use camino::Utf8Path;
use ennead_host::Host;
use ennead_model::Role;
use serde_json::Value;

use super::NAME;
use crate::component::{ComponentError, Facts, Observed};

const STATUS_PATH: &str = "/run/ennead/guard.json";

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let read = host.read(Utf8Path::new(STATUS_PATH)).await?;
    let text = read.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default();
    let status: Value = serde_json::from_str(&text).map_err(|error| ComponentError::Answer {
        component: NAME,
        what: format!("{STATUS_PATH}: {error}"),
    })?;
    Ok(summary(&status))
}

fn summary(status: &Value) -> Observed {
    let leads = status["leads"] == Value::Bool(true);
    let role = if leads { Role::Leader } else { Role::Watcher };
    let held_back = status["held_back"].as_str();
    let facts = held_back.map(|why| ("held_back".to_owned(), why.to_owned()));
    Observed { role: Some(role), facts: facts.into_iter().collect(), ..Observed::default() }
}

pub(super) fn warnings(_node: &str, facts: &Facts) -> Vec<String> {
    let why = facts.get("held_back").filter(|why| !why.is_empty());
    Vec::from_iter(why.map(|why| format!("the guard would not fence a dead primary: {why}")))
}

#[cfg(test)]
mod tests {
    use ennead_model::Role;

    #[test]
    fn the_role_follows_from_the_status() {
        let summary = |json| super::summary(&json);
        let leader =
            summary(serde_json::json!({ "leads": true, "held_back": "Patroni is paused" }));
        assert_eq!(leader.facts["held_back"], "Patroni is paused");
        assert_eq!(leader.role, Some(Role::Leader));

        assert_eq!(summary(serde_json::json!({})).role, Some(Role::Watcher));
    }
}
