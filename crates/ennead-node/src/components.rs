//! Runs the observers and actions of components. Two have theirs in crates of their own.

use ennead_components::status::{Observed, observed};
use ennead_components::{Component, ComponentError};
use ennead_host::Host;
use ennead_model::components::{BACKUP, KUBERNETES};
use serde_json::Value;

/// Like [`Component::observe`], for every component.
pub async fn observe(component: &Component, host: &dyn Host) -> Result<Observed, ComponentError> {
    if component.name == BACKUP {
        observed(ennead_backup::observe(host)).await
    } else if component.name == KUBERNETES {
        observed(ennead_kubernetes::observe(host)).await
    } else {
        component.observe(host).await
    }
}

/// Like [`Component::apply`], for every component.
pub async fn apply(
    component: &Component,
    host: &dyn Host,
    verb: &str,
    arguments: &Value,
) -> Result<bool, ComponentError> {
    if component.name == BACKUP {
        Box::pin(ennead_backup::apply(host, verb, arguments)).await
    } else if component.name == KUBERNETES {
        Box::pin(ennead_kubernetes::apply(host, verb, arguments)).await
    } else {
        component.apply(host, verb, arguments).await
    }
}
