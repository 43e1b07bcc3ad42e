//! The daemon `ennead node bypass`, which keeps traffic away from workers that are dead or have a
//! bad network. Load balancers run it for users' requests, and workers for their pods' calls.

use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ennead_host::Agent;
use ennead_model::fleet::Prefix;
use ennead_model::{Node, NodeName, OnChange};
use serde::{Deserialize, Serialize};

use crate::action::{file, unit};
use crate::{Declaration, Priority};

/// The table of nftables with the rules for pods' calls.
pub const TABLE: &str = "ip ennead-bypass";

/// The daemon's file.
#[derive(Debug, Serialize, Deserialize)]
pub struct Settings {
    /// This node's private address.
    pub address: Ipv4Addr,
    pub workers: Vec<Worker>,
    /// Only the daemon for pods' calls has this: a certificate for Kubernetes, and its key.
    pub login: Option<[Utf8PathBuf; 2]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    pub name: NodeName,
    pub address: Ipv4Addr,
    /// Whether it is in another site.
    pub is_far: bool,
    /// The addresses of its pods. Load balancers do not need them.
    pub pods: Option<Prefix>,
}

impl Worker {
    pub(crate) fn seen_from(own: &Node, worker: &Node, pods: Option<Prefix>) -> Self {
        let is_far = worker.site != own.site;
        Self { name: worker.name.clone(), address: worker.address, is_far, pods }
    }
}

/// Adds the daemon as the unit `name`, with its file in `directory`.
pub(crate) fn add(to: &mut Declaration, name: &str, directory: &str, settings: &Settings) {
    let path = format!("{directory}/bypass.json");
    let unit_path = format!("/etc/systemd/system/{name}");
    let clean_up = if settings.login.is_some() {
        format!("ExecStopPost=-/usr/sbin/nft delete table {TABLE}\n")
    } else {
        String::new()
    };
    let daemon = Agent::Bypass;
    let service = format!(
        "# Written by ennead.
[Unit]
Description=Keeps traffic away from workers that are dead or have a bad network
StartLimitIntervalSec=0

[Service]
ExecStart={daemon} {path}
{clean_up}Restart=always
RestartSec=1s
MemoryMax=256M
TasksMax=64
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
"
    );

    to.files.push(file(&path, format!("{:#}\n", serde_json::json!(settings))));
    to.files.push(file(&unit_path, service));
    to.units.push(unit(name, OnChange::Restart, &[path.into(), unit_path.into()]));
    to.priorities.push((name.to_owned(), Priority::Query));
}
