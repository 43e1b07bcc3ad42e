//! What a vault has to contain for a fleet, computed from what the components declare.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ennead_components::{ALL, Context, Declaration, Options, SecretKind, Usage};
use ennead_model::{Fleet, NodeName};
use serde::{Deserialize, Serialize};

/// The contents of a leaf certificate. If any of them changes, a new certificate is issued.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeafRequest {
    /// Subject common name.
    pub common_name: String,
    /// Subject organization; empty for none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub organization: String,
    pub dns_names: Vec<String>,
    pub addresses: Vec<Ipv4Addr>,
    /// What it may be used for.
    pub usage: Usage,
}

/// Everything that a vault has to contain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Requirements {
    /// The platform's name; part of the names of the CA and the operator's key.
    pub platform: String,
    /// Passwords by name.
    pub secrets: BTreeMap<String, SecretKind>,
    /// Leaf certificates by `NAME/NODE`.
    pub leaves: BTreeMap<String, LeafRequest>,
    /// Nodes, each of which gets an SSH host key and a WireGuard key.
    pub nodes: BTreeSet<NodeName>,
}

impl Requirements {
    /// Computes what is wanted from the declarations of every component on every node.
    pub fn of(fleet: &Fleet, options: &Options) -> Self {
        let context = Context::new(fleet, options);
        let mut wanted = Self::nothing(&fleet.platform, fleet.nodes.keys().cloned());
        for component in ALL {
            for node in fleet.running(component.name) {
                wanted.take(&node.name, component.declare(&context, node));
            }
        }
        wanted
    }

    /// Returns what a fleet without components needs.
    pub fn nothing(platform: &str, nodes: impl IntoIterator<Item = NodeName>) -> Self {
        Self {
            platform: platform.to_owned(),
            secrets: BTreeMap::new(),
            leaves: BTreeMap::new(),
            nodes: nodes.into_iter().collect(),
        }
    }

    /// Adds what one declaration needs.
    pub fn take(&mut self, node: &NodeName, declaration: Declaration) {
        for secret in declaration.secrets {
            // A password stays ennead's own if an application refers to it. Otherwise, it would
            // survive `secret rotate --all`.
            // One from another service stays that too, or it would get a random value.
            let stays =
                |kind: &SecretKind| matches!(kind, SecretKind::Generated(_)) || kind.is_issued();
            if !self.secrets.get(&secret.name).is_some_and(stays) {
                self.secrets.insert(secret.name, secret.kind);
            }
        }

        for certificate in declaration.certificates {
            let request = LeafRequest {
                common_name: certificate.common_name,
                organization: certificate.organization,
                dns_names: certificate.dns_names,
                addresses: certificate.addresses,
                usage: certificate.usage,
            };
            self.leaves.insert(format!("{}/{node}", certificate.name), request);
        }
    }
}
