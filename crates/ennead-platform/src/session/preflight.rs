//! Finds what would stop `up`, without buying anything.

use ennead_executor::cloud::{before_buying, check_stock, preflight};
use ennead_executor::nodes::check_program;
use ennead_host::dns;
use ennead_model::{CloudInventory, Finding, Node};
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::{Session, cloud_access, cloud_error};
use crate::Global;

/// Returns what would stop `up`. Needs no vault.
pub async fn check_cloud(global: &Global, spec: &Spec) -> Result<Vec<Finding>, CommandError> {
    let access = cloud_access(global, &spec.cloud)?;
    let client = access.client()?;

    // The lab's zones have nothing to do with the domains of the same name.
    let resolvers = if access.is_lab { Vec::new() } else { dns::resolvers() };
    let findings = preflight(&client, &spec.fleet, &spec.options, &spec.cloud.image, &resolvers);
    let mut findings = Box::pin(findings).await.map_err(|error| cloud_error(spec, &error))?;
    findings.extend(check_node_binary(global, spec).await?);
    Ok(findings)
}

impl Session {
    /// Returns a finding for each type of these nodes that is sold out.
    pub(crate) async fn check_stock(&self, nodes: &[Node]) -> Result<Vec<Finding>, CommandError> {
        let nodes: Vec<&Node> = nodes.iter().collect();
        let findings = check_stock(&self.client, &self.spec.fleet, &nodes).await;
        findings.map_err(|error| cloud_error(&self.spec, &error))
    }

    /// Like [`check_cloud`], without what a plan already reports as blocked.
    pub(crate) async fn check_purchase(
        &self,
        cloud: &CloudInventory,
    ) -> Result<Vec<Finding>, CommandError> {
        let resolvers = dns::resolvers();
        let findings = before_buying(&self.client, &self.spec.fleet, cloud, &resolvers);
        let mut findings =
            Box::pin(findings).await.map_err(|error| cloud_error(&self.spec, &error))?;
        findings.extend(check_node_binary(&self.global, &self.spec).await?);
        Ok(findings)
    }
}

async fn check_node_binary(global: &Global, spec: &Spec) -> Result<Option<Finding>, CommandError> {
    let binary = crate::node_binary::find(global.build)?;
    // A finding names the file, and not a link to it.
    let binary = binary.canonicalize_utf8().unwrap_or(binary);
    check_program(&binary, &spec.cloud.image).await.or_exit(Exit::Internal)
}
