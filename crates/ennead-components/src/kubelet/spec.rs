//! Options of the workers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Options of the workers of Kubernetes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Memory for the pods of each worker, in MiB. Default: what the node's other components leave.
    /// Effect of a change: kubelet restarts, pods keep running.
    pub pods_memory_mib: Option<u32>,
}
