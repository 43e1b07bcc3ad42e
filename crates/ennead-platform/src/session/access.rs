//! Short commands on nodes, and the platform's public addresses.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::Command;
use ennead_model::NodeName;
use ennead_terminal::error::{CommandError, chain};

use super::Session;

/// Timeout for a command on a node.
const COMMAND_DEADLINE: Duration = Duration::from_secs(30);

impl Session {
    /// Runs a command on a node, which must succeed, and returns its output.
    pub async fn run_on(&self, node: &NodeName, command: Command) -> Result<String, CommandError> {
        let output = self.pool.run(node, &command.deadline(COMMAND_DEADLINE)).await;
        let output = output.map_err(|error| CommandError::failed(chain(&error)))?;
        if output.success() {
            return Ok(output.stdout_text());
        }

        let stderr = output.stderr_tail().replace('\n', "; ");
        let why = format!("on {node} it ended with status {}: {stderr}", output.status);
        Err(CommandError::failed(why))
    }

    /// Returns a public address of the platform.
    pub async fn public_address(&self) -> Result<Ipv4Addr, CommandError> {
        Ok(self.public_addresses().await?[0])
    }

    /// Returns all public addresses of the platform: at least one.
    pub async fn public_addresses(&self) -> Result<Vec<Ipv4Addr>, CommandError> {
        let cloud = self.observe_cloud().await?.cloud;
        let all: Vec<_> = self.floating_ips(&cloud).map(|(_, facts)| facts.ip).collect();
        Some(all).filter(|all| !all.is_empty()).ok_or_else(|| {
            CommandError::usage("the platform has no public address")
                .hint("see [entries] in the spec")
        })
    }
}
