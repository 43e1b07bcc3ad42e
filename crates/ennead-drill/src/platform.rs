//! The interface between a drill and the platform.

use std::time::Duration;

use async_trait::async_trait;
use ennead_model::inventory::Scope;
use ennead_model::{Inventory, Known, NodeFacts, NodeName};
use thiserror::Error;
use tokio::io::{AsyncBufRead, AsyncWrite};

use crate::fault::{LabFault, Process};

/// An operation that the platform did not carry out.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("cannot {what}: {why}")]
pub struct PlatformError {
    /// The operation, for example `power off db-1`.
    pub what: String,
    /// The reason, with all its causes, on one line.
    pub why: String,
}

impl PlatformError {
    /// Makes an error that includes all causes.
    pub fn new(what: impl Into<String>, error: &dyn std::error::Error) -> Self {
        Self { what: what.into(), why: ennead_host::with_causes(error) }
    }
}

/// The standard streams of a process on a node. The process ends when this is dropped.
pub struct Pipe {
    /// Its standard input.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    /// Its standard output.
    pub stdout: Box<dyn AsyncBufRead + Send + Unpin>,
    /// Anything that must live as long as the remote process, for example the SSH client and its
    /// session.
    pub keep: Box<dyn Send>,
}

/// The platform that a drill runs on: the cloud's API and the nodes.
#[async_trait]
pub trait Platform: Send + Sync {
    /// Returns the current state of these nodes. Ask for as few as possible, because an observation
    /// keeps each node busy for a moment. A node that does not answer is unknown, not an error, and
    /// must not delay the result for more than a few seconds.
    ///
    /// # Errors
    /// [`PlatformError`] if the cloud does not answer.
    async fn observe(&self, nodes: &[NodeName]) -> Result<Inventory, PlatformError>;

    /// Returns the state of some components of one node. It is unknown if the server is off or does
    /// not answer.
    async fn observe_node(&self, node: &NodeName, scope: &Scope) -> Known<NodeFacts>;

    /// Cuts power to a node's server, without a shutdown. Returns when the cloud's action has
    /// succeeded.
    ///
    /// # Errors
    /// [`PlatformError`]; then it is unknown whether the power is off.
    async fn power_off(&self, node: &NodeName) -> Result<(), PlatformError>;

    /// Switches a node's server on; returns when the cloud's action has succeeded. Also succeeds if
    /// the server is already running.
    async fn power_on(&self, node: &NodeName) -> Result<(), PlatformError>;

    /// Returns the cloud's status of a node's server: `running`, `off` and so on.
    async fn server_status(&self, node: &NodeName) -> Result<String, PlatformError>;

    /// Starts `ennead node probe` on a node.
    async fn open_probe(&self, node: &NodeName) -> Result<Pipe, PlatformError>;

    /// Kills a process of the database on a node with SIGKILL; returns once the signal is sent.
    ///
    /// # Errors
    /// [`PlatformError`]; then it is unknown whether it was sent.
    async fn kill(&self, node: &NodeName, process: Process) -> Result<(), PlatformError>;

    /// Makes `to` the primary, or any replica if `to` is `None`. Returns once the switchover is
    /// complete.
    ///
    /// # Errors
    /// [`PlatformError`]; the switchover may still happen.
    async fn switch_over(
        &self,
        from: &NodeName,
        to: Option<&NodeName>,
    ) -> Result<(), PlatformError>;

    /// Resets the guards' count of fenced nodes, through a node that runs a guard. Drills make
    /// guards fence nodes, and the limit on that count must not stop the guards in the next run.
    async fn reset_fence_count(&self, node: &NodeName) -> Result<(), PlatformError>;

    /// Makes the nodes of each side drop all packets of the other side, except those for SSH. The
    /// rules expire after `at_most`, in case ennead cannot remove them.
    ///
    /// # Errors
    /// [`PlatformError`]; some nodes may then have the rules.
    async fn separate(
        &self,
        sides: &[Vec<NodeName>; 2],
        at_most: Duration,
    ) -> Result<(), PlatformError>;

    /// Removes those rules from a node. Also succeeds if it has none.
    async fn reconnect(&self, node: &NodeName) -> Result<(), PlatformError>;

    /// Returns whether the cloud is a lab, which can inject faults.
    fn is_lab(&self) -> bool;

    /// Injects a fault in the lab; returns its id once it is active. The lab ends the fault after
    /// `at_most`, in case ennead cannot.
    ///
    /// # Errors
    /// [`PlatformError`] if there is no lab, or if it refuses. If only the answer was lost, the
    /// fault ends after `at_most`.
    async fn order_fault(&self, fault: &LabFault, at_most: Duration) -> Result<u64, PlatformError>;

    /// Ends a fault. Also succeeds if it has already ended.
    async fn clear_fault(&self, id: u64) -> Result<(), PlatformError>;
}
