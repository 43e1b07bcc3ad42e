//! Observes whose logs arrive in a store.

use std::collections::BTreeMap;

use ennead_host::{Command, Host};
use serde::{Deserialize, Serialize};

use super::search::curl;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics};

/// The names of all nodes, one on each line.
pub(super) const NODES_PATH: &str = "/etc/ennead/logs/nodes";
const QUERY: &str =
    "query=_time:30m | stats by (_HOSTNAME) count() lines | fields _HOSTNAME, lines";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    /// How many lines of each node have arrived in the last half hour.
    lines: BTreeMap<String, u64>,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let count = Command::from_argv(&curl().map(str::to_owned));
    let count = count.args(["--data", "format=csv", "--data-urlencode", QUERY]);
    let table = host.run_ok(&count).await?.stdout_text();
    let counts: BTreeMap<_, _> = table.lines().filter_map(|row| row.split_once(',')).collect();

    let nodes = host.read(NODES_PATH.into()).await?.unwrap_or_default();
    let mut lines = BTreeMap::new();
    for node in String::from_utf8_lossy(&nodes).lines() {
        lines.insert(node.to_owned(), counts.get(node).and_then(|it| it.parse().ok()).unwrap_or(0));
    }
    Ok(Status { lines })
}

impl InstanceStatus for Status {
    fn warnings(&self, _node: &str) -> Vec<String> {
        let warning = |(node, _)| {
            format!(
                "no logs of {node} have arrived in the last half hour; `ennead ssh {node} -- \
                 journalctl -u ennead-journal -n 20` says why"
            )
        };
        self.lines.iter().filter(|(_, count)| **count == 0).map(warning).collect()
    }

    fn metrics(&self, to: &mut Metrics) {
        for (node, count) in &self.lines {
            to.add("ennead_logs_lines", &[("node", node)], count);
        }
    }
}
