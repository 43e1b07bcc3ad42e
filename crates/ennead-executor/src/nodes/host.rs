//! A node of the pool as a [`Host`].

use std::sync::Arc;

use async_trait::async_trait;
use camino::Utf8Path;
use ennead_host::{Command, FileFacts, FileWrite, Host, HostError, Output, SshHost, with_causes};
use ennead_model::NodeName;

use super::{NodeError, NodePool};

/// Unlike an [`SshHost`], it connects again after its connection has broken.
pub struct PoolHost {
    pub pool: Arc<NodePool>,
    pub node: NodeName,
}

impl PoolHost {
    async fn ssh(&self) -> Result<SshHost, HostError> {
        self.pool.host(&self.node).await.map_err(|error| self.error(error))
    }

    fn error(&self, error: NodeError) -> HostError {
        let host = self.node.to_string();
        match error {
            NodeError::Host { source, .. } => source,
            NodeError::Unreachable { why, .. } => HostError::Unreachable { host, why },
            other => HostError::Unreachable { host, why: with_causes(&other) },
        }
    }
}

#[async_trait]
impl Host for PoolHost {
    fn name(&self) -> &str {
        self.node.as_str()
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        self.pool.run(&self.node, command).await.map_err(|error| self.error(error))
    }

    async fn read(&self, path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
        self.ssh().await?.read(path).await
    }

    async fn write(&self, file: &FileWrite) -> Result<(), HostError> {
        self.ssh().await?.write(file).await
    }

    async fn make_directory(
        &self,
        path: &Utf8Path,
        owner: &str,
        group: &str,
        mode: u32,
    ) -> Result<(), HostError> {
        self.ssh().await?.make_directory(path, owner, group, mode).await
    }

    async fn facts(&self, path: &Utf8Path) -> Result<Option<FileFacts>, HostError> {
        self.ssh().await?.facts(path).await
    }

    async fn remove(&self, path: &Utf8Path) -> Result<bool, HostError> {
        self.ssh().await?.remove(path).await
    }
}
