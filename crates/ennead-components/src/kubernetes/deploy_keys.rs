//! What a control plane node needs to serve deploy keys. The rest is in `ennead-deploy`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ennead_host::Agent;
use ennead_model::{Node, NodeAction, components};
use serde::{Deserialize, Serialize};

use crate::Context;
use crate::action::file;

/// The file with the node's [`Gateway`].
pub const GATEWAY_PATH: &str = "/etc/ennead/deploy-keys.json";
pub(crate) const SSHD_PATH: &str = "/etc/ssh/sshd_config.d/ennead-deploy-keys.conf";
/// The slice in which all commands of deploy keys run. A stolen key can start any number of them.
pub const SLICE: &str = "deploykeys.slice";
const SLICE_SETTINGS: &str =
    "# Written by ennead.\n[Slice]\nCPUWeight=10\nMemoryMax=384M\nTasksMax=512\n";

/// What the node must know of the platform.
#[derive(Debug, Serialize, Deserialize)]
pub struct Gateway {
    /// Its name and address; its size and components are left out, so that the file rarely changes.
    pub node: Node,
    pub registries: Vec<Ipv4Addr>,
    #[serde(default)]
    pub log_stores: Vec<Ipv4Addr>,
}

pub(crate) fn files(context: &Context<'_>, node: &Node) -> [NodeAction; 3] {
    let (server_type, components) = (String::new(), BTreeSet::new());
    let node = Node { server_type, components, memory_bytes: 0, cores: 0, ..node.clone() };
    let registries = context.fleet.running(components::REGISTRY).map(|it| it.address).collect();
    let log_stores = context.fleet.running(components::LOGS).map(|it| it.address).collect();
    let sshd = format!(
        "# Written by ennead. Asks Kubernetes about keys that are in no file.\n\
         AuthorizedKeysCommand {} %u %k\nAuthorizedKeysCommandUser root\n",
        Agent::AuthorizeKey
    );

    [
        file(GATEWAY_PATH, serde_json::json!(Gateway { node, registries, log_stores }).to_string()),
        file(SSHD_PATH, sshd),
        file(&format!("/etc/systemd/system/{SLICE}"), SLICE_SETTINGS),
    ]
}
