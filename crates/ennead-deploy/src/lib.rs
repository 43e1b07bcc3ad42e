//! Applications: builds their images, runs them on Kubernetes, and rolls them back.
//!
//! `plan.rs` says what a deploy does, and `phases.rs` carries it out. A node of the control plane
//! compares (`survey.rs`) and rolls out (`deploy.rs`): for operators through `on_node.rs`, and
//! through `deploy_keys/` for those who have no vault.

mod activity;
mod ancestry;
pub mod app_objects;
mod balancers;
mod base_images;
pub mod buckets;
mod build_paths;
mod build_secrets;
mod build_steps;
mod buildah;
mod builder;
mod built_in;
pub mod cluster;
pub mod credentials;
pub mod deploy;
pub mod deploy_keys;
mod docker;
mod dockerfile;
mod export;
mod files;
mod functions;
pub mod image;
pub mod listing;
pub mod migration;
mod node_ports;
mod oci;
pub mod old_passwords;
pub mod on_node;
pub mod one_off;
mod origin;
pub mod phases;
pub mod plan;
#[cfg(test)]
mod pod_tests;
mod preview;
mod prune;
pub mod registries;
pub mod release;
pub mod renew_secrets;
mod replaced_variables;
mod rollout;
pub mod routes;
mod secrets;
mod settings;
mod stand_ins;
pub mod survey;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod tls_hint;
pub mod traffic;
mod upload;
pub mod versions;
mod volume_downtime;
mod waves;

use ennead_model::{App, AppName};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;

/// Returns an application in the spec.
pub fn find<'s>(spec: &'s Spec, name: &AppName) -> Result<&'s App, CommandError> {
    let all = &spec.fleet.apps;
    all.get(name).ok_or_else(|| {
        let names: Vec<&str> = all.keys().map(AppName::as_str).collect();
        CommandError::usage(format!("the spec has no application {name}"))
            .hint(format!("it has: {}", names.join(", ")))
    })
}

pub use buildah::remove_caches;
pub use ennead_kubernetes::objects;
