//! The daemon `ennead node scripts`, which keeps the files that frontends' pages load. Workers run
//! it, and load balancers ask it for a file that a replica lacks.

use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ennead_host::Agent;
use ennead_model::{Node, NodeAction, NodeName, OnChange, components};
use serde::{Deserialize, Serialize};

use crate::Declaration;
use crate::action::{file, peers, tcp, unit};

pub const PORT: u16 = 10261;
pub const SETTINGS_PATH: &str = "/etc/kubelet/scripts.json";
pub const STORE_PATH: &str = "/var/lib/ennead-scripts";
/// Annotation of a pod with the path below which it gets requests, unless that is `/`.
pub const PATH_ANNOTATION: &str = "ennead/path";

/// Where bundlers put files whose names change with their content.
const DIRECTORIES: &str = "assets|_next/static|_nuxt|_astro|_app/immutable|static/js|static/css";
/// The most needed come first, in case not all files fit.
const EXTENSIONS: &str = "js|mjs|css|wasm|woff2|woff|ttf|svg|png|jpg|jpeg|gif|webp|avif";
const NAME: &str = "ennead-scripts";

/// The daemon's file.
#[derive(Debug, Serialize, Deserialize)]
pub struct Settings {
    pub node: NodeName,
    pub address: Ipv4Addr,
    /// A certificate for Kubernetes, and its key.
    pub login: [Utf8PathBuf; 2],
}

/// A file that pages load. Those that are needed most sort first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Script {
    rank: usize,
    /// Its path from the bundler's directory on, such as `/assets/index-B4x9.js`.
    pub path: String,
}

impl Script {
    /// Returns what is before a script in a path, and the script; `None` if it is something else.
    pub fn at(path: &str) -> Option<(&str, Self)> {
        let (_, extension) = path.rsplit_once('.')?;
        let rank = EXTENSIONS.split('|').position(|it| it == extension)?;
        let start = DIRECTORIES.split('|').filter_map(|it| path.find(&format!("/{it}/"))).min()?;

        let (base, rest) = path.split_at(start);
        let is_plain = path.len() < 1024 && !path.contains(['?', '#', '%', '\\']);
        (is_plain && !path.contains("/../")).then(|| (base, Self { rank, path: rest.to_owned() }))
    }
}

/// Returns a regular expression that matches the same paths as [`Script::at`].
pub(crate) fn pattern() -> String {
    format!("/({DIRECTORIES})/.*[.]({EXTENSIONS})$")
}

/// Adds the daemon to a worker.
pub(crate) fn add(to: &mut Declaration, node: &Node, login: [Utf8PathBuf; 2]) {
    let settings = Settings { node: node.name.clone(), address: node.address, login };
    let unit_name = format!("{NAME}.service");
    let unit_path = format!("/etc/systemd/system/{unit_name}");
    let daemon = Agent::Scripts;
    let service = format!(
        "# Written by ennead.
[Unit]
Description=Keeps the scripts of frontends for pages of other versions
StartLimitIntervalSec=0

[Service]
ExecStart={daemon}
Restart=always
RestartSec=1s
User={NAME}
StateDirectory={NAME}
StateDirectoryMode=0700
# It lists the files of containers.
AmbientCapabilities=CAP_DAC_READ_SEARCH
NoNewPrivileges=yes
LimitNOFILE=16384
MemoryMax=256M
TasksMax=600

[Install]
WantedBy=multi-user.target
"
    );

    let (name, home) = (NAME.to_owned(), "/nonexistent".into());
    to.users.push(NodeAction::User { name, home, groups: Vec::new() });
    to.files.push(file(SETTINGS_PATH, format!("{:#}\n", serde_json::json!(settings))));
    to.files.push(file(&unit_path, service));
    to.units.push(unit(&unit_name, OnChange::Restart, &[SETTINGS_PATH.into(), unit_path.into()]));
    to.ports.push(tcp(PORT, peers(&[components::HAPROXY]), "scripts of frontends"));
}
