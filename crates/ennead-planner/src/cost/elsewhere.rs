//! The price of the same servers at other clouds, from the dated table `data/clouds.json`, which
//! names its sources.
//!
//! Each node is priced as the cheapest server with at least as many CPUs and as much memory, plus
//! block storage as large as the node's disk. Prices are on demand, for the eastern United States,
//! without addresses and traffic.

use std::collections::BTreeMap;

use ennead_model::{Catalogue, Fleet, Node};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

const CLOUDS: &str = include_str!("../../data/clouds.json");

#[derive(Debug, Deserialize)]
struct Cloud {
    name: String,
    region: String,
    as_of: String,
    /// The price of block storage per GB and month.
    disk_gb: Decimal,
    servers: Vec<Server>,
}

#[derive(Debug, Deserialize)]
struct Server {
    name: String,
    cores: u32,
    memory_gb: u64,
    monthly: Decimal,
}

/// A fleet's servers at another cloud.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Elsewhere {
    pub cloud: String,
    pub region: String,
    /// The date of the oldest price.
    pub as_of: String,
    /// Number of servers by type.
    pub servers: BTreeMap<String, u64>,
    /// The monthly price of servers and disks, in US dollars without VAT.
    pub monthly_usd: Decimal,
}

/// Returns what a fleet's servers would cost at other clouds. Leaves out clouds that have no large
/// enough server in the table.
pub fn elsewhere(fleet: &Fleet, catalogue: &Catalogue) -> Vec<Elsewhere> {
    // A test ensures that the constant can be parsed, so the default is never used.
    let clouds: Vec<Cloud> = serde_json::from_str(CLOUDS).unwrap_or_default();
    clouds.iter().filter_map(|cloud| price_at(cloud, fleet, catalogue)).collect()
}

fn price_at(cloud: &Cloud, fleet: &Fleet, catalogue: &Catalogue) -> Option<Elsewhere> {
    let (mut servers, mut monthly_usd) = (BTreeMap::new(), Decimal::ZERO);
    for node in fleet.nodes.values() {
        let server = cheapest(cloud, node)?;
        let disk_gb = catalogue.server_type(&node.server_type)?.disk_gb;
        *servers.entry(server.name.clone()).or_insert(0) += 1;
        monthly_usd += server.monthly + cloud.disk_gb * Decimal::from(disk_gb);
    }

    let volumes_gb: u64 = fleet.all_volumes().map(|(_, size_gb)| u64::from(size_gb)).sum();
    monthly_usd += cloud.disk_gb * Decimal::from(volumes_gb);

    Some(Elsewhere {
        cloud: cloud.name.clone(),
        region: cloud.region.clone(),
        as_of: cloud.as_of.clone(),
        servers,
        monthly_usd,
    })
}

fn cheapest<'a>(cloud: &'a Cloud, node: &Node) -> Option<&'a Server> {
    let fits = |server: &&Server| {
        server.cores >= node.cores && server.memory_gb << 30 >= node.memory_bytes
    };
    cloud.servers.iter().filter(fits).min_by_key(|it| it.monthly)
}
