//! The data about a platform that this machine caches: the path of its vault, and the cloud's last
//! response. With it, commands work while the cloud's API is down, and errors can tell where the
//! secrets are.

use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ennead_hcloud::{Client, CloudError};
use ennead_host::files;
use ennead_host::store;
use ennead_host::{clock, environment};
use ennead_model::{CloudInventory, Inventory, NodeName, ServerFacts};
use ennead_planner::plan::objects::{is_ours, ssh_key_name};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use futures::future::maybe_done;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::Session;
use crate::{Global, paths};

/// How long cached addresses are used. If a server's address changes earlier, the connection fails,
/// and the next command queries the cloud again.
const FRESH: SignedDuration = SignedDuration::from_mins(10);

/// The cached data. It contains no secrets.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Remembered {
    /// The vault that opened the platform.
    vault: Utf8PathBuf,
    /// Who used it, as `account@machine`.
    by: String,
    /// The time of the cloud's last response.
    pub(super) at: Timestamp,
    /// The cloud's last response.
    pub(super) cloud: CloudInventory,
}

impl Remembered {
    /// Reads the file; `None` if it does not exist or cannot be read.
    pub(super) fn load(global: &Global, spec: &Spec) -> Option<Self> {
        let text = files::read_text(&paths::remembered(global, spec)).ok()??;
        serde_json::from_str(&text).ok()
    }

    /// Returns whether the data is recent, belongs to the same vault, and has a running server for
    /// every node in the spec.
    pub(super) fn is_fresh(&self, spec: &Spec, vault: &Utf8PathBuf) -> bool {
        let age = clock::now().duration_since(self.at);
        let runs = |node: &NodeName| {
            self.cloud.servers.get(node.as_str()).is_some_and(ServerFacts::is_running)
        };
        vault.canonicalize_utf8().is_ok_and(|vault| vault == self.vault)
            && (SignedDuration::ZERO..FRESH).contains(&age)
            && spec.fleet.nodes.keys().all(runs)
    }

    /// Deletes the file, so that the next command queries the cloud.
    pub(super) fn forget(global: &Global, spec: &Spec) {
        if let Err(error) = files::remove(&paths::remembered(global, spec)) {
            tracing::warn!(%error, "cannot delete the cached addresses");
        }
    }

    /// Saves the cloud's response. Only logs errors, because commands also work without it.
    pub(super) fn save(global: &Global, spec: &Spec, vault: Utf8PathBuf, cloud: &CloudInventory) {
        let vault = vault.canonicalize_utf8().unwrap_or(vault);
        let (by, at, cloud) = (environment::person(), clock::now(), cloud.clone());
        let text = serde_json::to_vec(&Self { vault, by, at, cloud }).unwrap_or_default();
        if let Err(error) = store::replace(&paths::remembered(global, spec), &text) {
            tracing::warn!(%error, "cannot cache the platform's addresses");
        }
    }
}

impl Session {
    /// Observes the cloud, and at the same time the nodes at their last known addresses. Asks the
    /// nodes again if the cloud has other servers now. Works while the cloud's API is down.
    pub async fn observe_at_once(&self) -> Result<Inventory, CommandError> {
        let vault = self.operator_vault.path().canonicalize_utf8().ok();
        let last = Remembered::load(&self.global, &self.spec);
        let Some(last) = last.filter(|last| Some(&last.vault) == vault.as_ref()) else {
            return Ok(self.ask_nodes(self.observe_cloud_or_remember().await?).await);
        };

        let expected = servers(&last.cloud);
        let mut early = Box::pin(maybe_done(self.ask_nodes(self.learn(last.cloud))));
        let mut cloud = Box::pin(self.observe_cloud_or_remember());
        let mut inventory = tokio::select! {
            inventory = &mut cloud => inventory?,
            () = &mut early => cloud.await?,
        };
        if servers(&inventory.cloud) != expected {
            drop(early);
            return Ok(self.ask_nodes(inventory).await);
        }

        early.as_mut().await;
        inventory.nodes = early.as_mut().take_output().map_or_default(|it| it.nodes);
        Ok(inventory)
    }
}

/// Returns what decides which nodes are asked, and where.
fn servers(cloud: &CloudInventory) -> Vec<(String, Option<Ipv4Addr>, String)> {
    let servers = cloud.servers.iter();
    servers.map(|(name, it)| (name.clone(), it.public_ip, it.status.clone())).collect()
}

/// Returns the error for a platform that exists in the cloud, but whose secrets are not in `vault`.
/// `exists` tells whether that file exists.
pub(super) fn secrets_elsewhere(
    global: &Global,
    spec: &Spec,
    vault: &Utf8PathBuf,
    exists: bool,
) -> CommandError {
    let problem = if exists {
        format!("{vault} has those of another platform, or older ones")
    } else {
        format!("there is no {vault}")
    };
    let message = format!(
        "this platform's secrets are not here: {} exists in the cloud, but {problem}",
        spec.platform
    );

    let last = Remembered::load(global, spec).filter(|it| it.vault != *vault);
    let hint = match last {
        Some(last) => format!(
            "they were last used on this machine by {} with {}: copy that file here, or use the spec \
             beside it",
            last.by, last.vault
        ),
        None => format!(
            "copy {} from where `ennead up` was last run, and have somebody there add you with `ennead people add`",
            vault.file_name().unwrap_or_default()
        ),
    };
    CommandError::usage(message).hint(hint)
}

/// Returns whether a platform with this name already exists in the cloud. Checks only its SSH key,
/// which `up` creates first.
pub(super) async fn exists_in_cloud(client: &Client, spec: &Spec) -> Result<bool, CloudError> {
    let keys = client.ssh_keys("").await?;
    let name = ssh_key_name(&spec.platform);
    Ok(keys.iter().any(|key| key.name == name && is_ours(&key.labels, &spec.platform)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{dir, running, spec};

    #[test]
    fn addresses_are_reused_only_if_recent_complete_and_from_the_same_vault() {
        let ((_guard, vault), spec) = (dir(), spec(""));
        let (by, at, cloud) = (String::new(), clock::now(), running(&spec));
        let last = Remembered { vault: vault.clone(), by, at, cloud };

        assert!(last.is_fresh(&spec, &vault));
        assert!(!last.is_fresh(&spec, &vault.join("..")), "another vault");
        for at in [at - FRESH, at + FRESH] {
            assert!(!Remembered { at, ..last.clone() }.is_fresh(&spec, &vault), "{at}");
        }

        let mut partial = last;
        partial.cloud.servers.pop_first();
        assert!(!partial.is_fresh(&spec, &vault), "a server is missing");
    }
}
