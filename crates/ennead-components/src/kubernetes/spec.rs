//! Options of the control plane.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Options of the control plane of Kubernetes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The distribution of Kubernetes. Default `kube`. Choose before the first `ennead up`: neither
    /// can read the secrets that the other has stored. Effect of a change: the cluster breaks.
    pub distribution: Distribution,
}

/// Where the Kubernetes binaries come from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Distribution {
    /// The project's own source, built on the operator's machine.
    #[default]
    Kube,
    /// The official release of K3s.
    K3s,
}
