//! The nodes of a spec, with the addresses that the cloud would give them, and with their files.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use ennead_components::bypass::Settings;
use ennead_components::components_of;
use ennead_guard::config::{Config as GuardConfig, HeartbeatConfig};
use ennead_model::reference::resolve_text;
use ennead_model::{
    Catalogue, ComponentName, Node, NodeAction, Ref, RefKind, RefResolver, ResolveError,
};
use ennead_spec::Spec;

use crate::entry;

pub(super) const CLOUD_HOST: &str = "api.example.net";

/// The position of a node among all, by name. It is also the ID of its server.
pub(super) type NodeId = usize;

#[derive(Clone)]
pub(super) struct Layout {
    pub(super) spec: Arc<Spec>,
    pub(super) nodes: Arc<[DeclaredNode]>,
    /// The floating IPs. The position of each is its ID.
    pub(super) addresses: Vec<FloatingIp>,
    /// For each pair of nodes.
    round_trips: Vec<Vec<Duration>>,
}

pub(super) struct DeclaredNode {
    pub(super) node: Node,
    /// The position of its site among all.
    pub(super) site: usize,
    pub(super) public: Ipv4Addr,
    /// The files that its daemons read while they run, by path.
    pub(super) files: BTreeMap<String, String>,
    pub(super) guard: Option<GuardConfig>,
    pub(super) heartbeats: Option<HeartbeatConfig>,
    pub(super) entry: Option<entry::Config>,
    /// The settings of `bypass` on a load balancer, and on a worker.
    pub(super) requests: Option<Arc<Settings>>,
    pub(super) calls: Option<Arc<Settings>>,
}

#[derive(Clone)]
pub(super) struct FloatingIp {
    /// `ENTRY/SITE`
    name: String,
    pub(super) ip: Ipv4Addr,
    pub(super) site: usize,
}

impl Layout {
    pub(super) fn of_preset(name: &str) -> Self {
        Self::of(ennead_spec::preset(name).unwrap().text)
    }

    pub(super) fn of(spec: &str) -> Self {
        let parsed = ennead_spec::parse_spec(spec, Catalogue::embedded());
        let spec = parsed.spec.unwrap_or_else(|| panic!("{:?}", parsed.findings));
        let fleet = &spec.fleet;
        let site_of = |name| fleet.sites.keys().position(|site| site == name).unwrap();

        let mut addresses = Vec::new();
        for entry in fleet.entries.values() {
            for site in &entry.sites {
                let ip = Ipv4Addr::new(203, 0, 113, last_byte(addresses.len()));
                let name = format!("{}/{site}", entry.name);
                addresses.push(FloatingIp { name, ip, site: site_of(site) });
            }
        }

        let values = Values { spec: &spec, addresses: &addresses };
        let (mut nodes, mut round_trips) = (Vec::new(), Vec::new());
        for (id, node) in fleet.nodes.values().enumerate() {
            let files = declared_files(node, &values);
            let parse_json = |text: &String| Arc::new(serde_json::from_str(text).unwrap());
            nodes.push(DeclaredNode {
                node: node.clone(),
                site: site_of(&node.site),
                public: public_address(id),
                guard: files.get("/etc/ennead/guard.toml").map(|it| toml::from_str(it).unwrap()),
                heartbeats: files
                    .get("/etc/ennead/heartbeats.json")
                    .map(|it| serde_json::from_str(it).unwrap()),
                entry: files.get("/etc/ennead/entry.toml").map(|it| toml::from_str(it).unwrap()),
                requests: files.get("/etc/haproxy/bypass.json").map(parse_json),
                calls: files.get("/etc/kubelet/bypass.json").map(parse_json),
                files,
            });

            let location = |node: &Node| &fleet.sites[&node.site].location;
            let to = |other| Catalogue::embedded().round_trip_ms(location(node), location(other));
            let row = fleet.nodes.values().map(|it| Duration::from_millis(to(it).unwrap().into()));
            round_trips.push(row.collect());
        }
        Self { spec: Arc::new(spec), nodes: nodes.into(), addresses, round_trips }
    }

    pub(super) fn name(&self, node: NodeId) -> &str {
        self.nodes[node].node.name.as_str()
    }

    #[track_caller]
    pub(super) fn named(&self, name: &str) -> NodeId {
        self.nodes.iter().position(|it| it.node.name.as_str() == name).unwrap()
    }

    /// Returns the node with this private address.
    pub(super) fn at(&self, address: Ipv4Addr) -> Option<NodeId> {
        self.nodes.iter().position(|it| it.node.address == address)
    }

    /// Returns the node that a URL such as `https://10.1.0.11:2379` names.
    pub(super) fn at_url(&self, url: &str) -> NodeId {
        let host = url.trim_start_matches("https://").split(':').next().unwrap();
        self.at(host.parse().unwrap()).unwrap()
    }

    pub(super) fn running(&self, component: &ComponentName) -> Vec<NodeId> {
        let all = 0..self.nodes.len();
        all.filter(|node| self.nodes[*node].node.components.contains(component)).collect()
    }

    /// Returns the address of a pod on a worker; `None` if no other worker could call it.
    pub(super) fn pod_on(&self, node: NodeId) -> Option<Ipv4Addr> {
        let mut known = self.nodes.iter().flat_map(|it| &it.calls).flat_map(|it| &it.workers);
        let pods = known.find(|worker| worker.name == self.nodes[node].node.name)?.pods?;
        Some(Ipv4Addr::from_bits(pods.address.to_bits() + 2))
    }

    pub(super) fn in_site(&self, site: usize) -> Vec<NodeId> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].site == site).collect()
    }

    /// Returns true also if the platform has only one site.
    pub(super) fn is_at_home(&self, node: NodeId) -> bool {
        let home = self.spec.fleet.home.as_ref();
        home.is_none_or(|home| home.site == self.nodes[node].node.site)
    }

    pub(super) fn round_trip(&self, one: NodeId, other: NodeId) -> Duration {
        self.round_trips[one][other]
    }
}

fn last_byte(position: usize) -> u8 {
    u8::try_from(position + 1).unwrap()
}

fn public_address(node: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(198, 51, 100, last_byte(node))
}

fn declared_files(node: &Node, values: &Values<'_>) -> BTreeMap<String, String> {
    let context = values.spec.context();
    let mut files = BTreeMap::new();
    for component in components_of(&context, node) {
        for action in component.declare(&context, node).files {
            if let NodeAction::File { path, content, .. } = action {
                files.insert(path.to_string(), resolve_text(&content, values).unwrap());
            }
        }
    }
    files
}

/// The values that `up` would fill in.
struct Values<'a> {
    spec: &'a Spec,
    addresses: &'a [FloatingIp],
}

impl RefResolver for Values<'_> {
    fn resolve(&self, reference: &Ref) -> Result<String, ResolveError> {
        let name = &reference.name;
        let node = || self.spec.fleet.nodes.keys().position(|it| it.as_str() == name).unwrap();
        let address = || self.addresses.iter().position(|it| it.name == *name).unwrap();
        Ok(match reference.kind {
            RefKind::ServerId => node().to_string(),
            RefKind::PublicIp => public_address(node()).to_string(),
            RefKind::FloatingIpId => address().to_string(),
            RefKind::FloatingIp => self.addresses[address()].ip.to_string(),
            RefKind::CloudEndpoint => format!("https://{CLOUD_HOST}/v1"),
            _ => "secret".to_owned(),
        })
    }
}
