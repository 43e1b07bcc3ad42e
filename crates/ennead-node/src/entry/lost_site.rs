//! Switches off a site that returns although it was given up.
//!
//! That happens only if the cloud could not switch its servers off or detach them at the time.
//! Their etcd then elects a leader again, and their database a second primary.

use ennead_hcloud::Client;
use ennead_model::NodeName;
use ennead_model::inventory::{LABEL_MAINTENANCE, LOST};

use crate::problem::chain;

/// If this node's server is labelled as lost, switches off all such servers of its platform, its
/// own last. Returns whether it is.
pub(super) async fn switch_off(client: &Client, node: &NodeName) -> Result<bool, String> {
    let lost = client.servers(&format!("{LABEL_MAINTENANCE}={LOST}")).await;
    let lost = lost.map_err(|error| chain(&error))?;
    let Some(own) = lost.iter().find(|it| it.name == node.as_str()) else { return Ok(false) };

    tracing::warn!("this site was given up, so its servers are switched off");
    let others = lost.iter().filter(|it| {
        let is_ours = it.labels.get("platform") == own.labels.get("platform");
        is_ours && it.id != own.id && it.status != "off"
    });
    for server in others.chain([own]) {
        // One that still hangs must not keep the others running.
        if let Err(error) = client.power_off(server.id).await {
            tracing::warn!("cannot switch off {}: {}", server.name, chain(&error));
        }
    }
    Ok(true)
}
