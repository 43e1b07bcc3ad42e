//! The platform's variables that an application's `environment` replaces.

use std::collections::BTreeMap;

use ennead_model::App;

/// The prefix of the copies that [`keep_replaced`] makes.
pub(crate) const COPY_PREFIX: &str = "ENNEAD_PLATFORM_";

/// Copies the platform's variables that `environment` replaces to other keys. Otherwise, the
/// meaning of `${NAME}` would depend on the order in which Kubernetes sets the variables.
pub(crate) fn keep_replaced(app: &App, secrets: &mut BTreeMap<String, String>) {
    for name in app.environment.keys() {
        if let Some(value) = secrets.get(name).cloned() {
            secrets.insert(key_of_copy(name), value);
        }
    }
}

/// Returns the key under which a release's secrets have the value for `${NAME}`.
pub(crate) fn key(secrets: &BTreeMap<String, String>, name: &str) -> String {
    let copy = key_of_copy(name);
    if secrets.contains_key(&copy) { copy } else { name.to_owned() }
}

fn key_of_copy(name: &str) -> String {
    format!("{COPY_PREFIX}{name}")
}
