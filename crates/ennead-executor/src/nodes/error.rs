//! Errors of nodes, and whether a retry can help.

use ennead_host::HostError;
use ennead_model::{ComponentName, NodeName};
use thiserror::Error;

/// Why something could not be done on a node. A failed order is not an error: it is in the node's
/// report.
#[derive(Debug, Error)]
pub enum NodeError {
    /// The node has no server or no address yet.
    #[error("{node}: it has no server, or no address yet")]
    NoAccess { node: NodeName },
    /// It does not answer over SSH.
    #[error("{node}: no answer over SSH: {why}")]
    Unreachable {
        node: NodeName,
        /// The last error.
        why: String,
    },
    /// After carrying out an order, the node refused a new connection.
    #[error("{node}: SSH refused after applying {component}: {why}")]
    ShutOut {
        node: NodeName,
        /// The order's component.
        component: ComponentName,
        /// The last error.
        why: String,
    },
    /// Something answers with a host key other than the one made for the node.
    #[error("{node}: {address} has a different SSH host key than the one made for this node")]
    HostKey { node: NodeName, address: String },
    /// The node's system is too old for the binary, or has another CPU architecture.
    #[error("{node}: the ennead binary needs {needs}, but the node has {has}")]
    System {
        node: NodeName,
        /// For example `glibc 2.36`.
        needs: String,
        /// For example `glibc 2.31`.
        has: String,
    },
    /// This machine's copy of the binary for nodes cannot be read.
    #[error("cannot read the ennead binary to install on nodes")]
    Program {
        /// The cause.
        source: HostError,
    },
    /// The binary on the node ended without an answer.
    #[error("{node}: {command} ended with status {status}: {stderr}")]
    Died {
        node: NodeName,
        /// A command in backticks, or a description such as `installing PATH`.
        command: String,
        /// Its exit status.
        status: i32,
        /// The end of its standard error, on one line.
        stderr: String,
    },
    /// The binary on the node returned an invalid answer.
    #[error("{node}: `{command}` returned an invalid answer: {what}")]
    Answer {
        node: NodeName,
        command: String,
        /// What is wrong, and the end of standard error.
        what: String,
    },
    /// A command could not be run, or a file could not be read or written.
    #[error("{node}: cannot run a command, or read or write a file")]
    Host {
        node: NodeName,
        /// The cause.
        source: HostError,
    },
}

impl NodeError {
    /// Returns whether a retry can help. Otherwise the cause must be fixed first.
    pub fn may_pass(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }

    /// Returns what the operator can do next; empty if there is no advice.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } | Self::NoAccess { .. } => {
                "check that its server is running and that your address may use SSH"
            }
            Self::ShutOut { .. } => {
                "the node reverts the change in about a minute; check that your address is \
                 among those in the spec that may use SSH, then run the same command again"
            }
            Self::HostKey { .. } => {
                "another machine may answer at this address, or the server was rebuilt, restored \
                 from an old backup, or given new host keys: check it in the Hetzner Console \
                 before you trust it; its data is not touched. If the server is new, it may have \
                 missed its configuration: delete it there, then run `ennead up` again"
            }
            Self::System { .. } => "use a newer image, or an ennead built on an older system",
            Self::Died { .. } | Self::Answer { .. } => {
                "run `ennead up` again; it continues from here"
            }
            Self::Program { .. } | Self::Host { .. } => "",
        }
    }
}
