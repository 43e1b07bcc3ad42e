//! Which nodes hold the token of Hetzner's API, and what their daemons need to use it.

use ennead_guard::config::Cloud;
use ennead_model::{Node, NodeAction, Ref, RefKind, components};

use crate::action::secret_file;

/// Returns whether a node may have the cloud's token, which can delete every server. Nodes with
/// pods may not, because untrusted code could escape from its container.
pub fn holds_token(node: &Node) -> bool {
    !node.components.contains(components::KUBELET)
}

/// Writes the cloud's token to the node, or removes it if the node may not have it.
pub(crate) fn token_file(node: &Node, path: &str) -> NodeAction {
    if holds_token(node) {
        let token = Ref::new(RefKind::CloudToken, "nodes");
        secret_file(path, format!("{token}\n"), "root", "root")
    } else {
        NodeAction::Absent { path: path.into() }
    }
}

/// Returns the reference to the cloud's ID of a node's server.
pub(crate) fn server_id(node: &Node) -> String {
    Ref::new(RefKind::ServerId, &node.name).to_string()
}

/// Returns how a daemon reaches the cloud, with the token at this path.
pub(crate) fn cloud_access(token_path: &str) -> Cloud {
    let endpoint = Ref::new(RefKind::CloudEndpoint, "nodes").to_string();
    Cloud { endpoint, token: token_path.into() }
}
