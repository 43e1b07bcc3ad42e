//! Access to the nodes' copies of the audit log.

use std::time::Duration;

use async_trait::async_trait;
use ennead_audit::wire::{
    AppendAnswer, AppendRequest, ReadAnswer, ReadRequest, WIRE_FORMAT_VERSION,
};
use ennead_host::Agent;
use ennead_model::NodeName;

use super::error::NodeError;
use super::pool::{NodePool, json};
use crate::audit::Copies;

/// Timeout for reading or appending to a copy, including the connection. It is short because the
/// command waits for it; a slower node is updated next time. The value is an estimate.
const COPY: Duration = Duration::from_secs(5);

#[async_trait]
impl Copies for NodePool {
    async fn read(&self, node: &NodeName, from: u64) -> Result<ReadAnswer, String> {
        let request = ReadRequest { format_version: WIRE_FORMAT_VERSION, from };
        let input = json(node, &request).map_err(|error| error.to_string())?;
        with_timeout(self.call(node, Agent::AuditRead, input, COPY)).await
    }

    async fn append(&self, node: &NodeName, lines: Vec<String>) -> Result<AppendAnswer, String> {
        let request = AppendRequest { format_version: WIRE_FORMAT_VERSION, lines };
        let input = json(node, &request).map_err(|error| error.to_string())?;
        with_timeout(self.call(node, Agent::AuditAppend, input, COPY)).await
    }
}

async fn with_timeout<T>(call: impl Future<Output = Result<T, NodeError>>) -> Result<T, String> {
    match tokio::time::timeout(COPY, call).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err(format!("no answer within {} s", COPY.as_secs())),
    }
}
