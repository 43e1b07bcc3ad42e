//! Saves the store of Kubernetes before a new minor version changes its objects for good.

use ennead_host::{Command, Host};
use ennead_model::{Node, NodeAction};
use serde::{Deserialize, Serialize};

use super::Action;
use super::access::SERVER;
use super::minor::{self, Minor};
use crate::component::ComponentError;
use crate::{ComponentAction as _, Context, etcd};

/// Arguments of `save-store`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Snapshot {
    /// The minor version that is about to start.
    minor: u32,
    /// The client URL of the node's own member of etcd.
    endpoint: String,
}

/// Returns the action for a control plane, if it has a member of the store.
pub(super) fn action(context: &Context<'_>, node: &Node) -> Option<NodeAction> {
    let Minor(minor) = minor::wanted(context.options);
    let snapshot = Snapshot { minor, endpoint: etcd::KUBERNETES.client_url(node) };
    let has_member = node.components.contains(etcd::KUBERNETES.name);
    has_member.then(|| Action::SaveStore(snapshot).to_node_action())
}

/// Saves the store if an API server of an older minor version runs. Returns whether it did.
pub async fn save(host: &dyn Host, snapshot: Snapshot) -> Result<bool, ComponentError> {
    // The unit's file already names the new version, so only the process can tell.
    let show = Command::new("systemctl").args(["show", "--property=MainPID", "--value"]);
    let pid = host.run_ok(&show.arg(SERVER.name)).await?.stdout_text();
    let command_line = host.read(format!("/proc/{}/cmdline", pid.trim()).as_str().into()).await?;
    let running = Minor::of_program(&String::from_utf8_lossy(&command_line.unwrap_or_default()));

    let wanted = Minor(snapshot.minor);
    if running.is_none_or(|running| running >= wanted) {
        return Ok(false);
    }

    // The member's own directory is encrypted with its data.
    let path = format!("{}/before-{wanted}.db", etcd::KUBERNETES.data_directory);
    let (cert, key) = (SERVER.cert_path(), SERVER.key_path());
    let etcdctl = etcd::client(&[snapshot.endpoint], cert.as_str(), key.as_str());
    host.run_ok(&etcdctl.args(["--command-timeout", "80s", "snapshot", "save", &path])).await?;
    Ok(true)
}
