//! A small platform for tests: three database nodes and two for applications, in two sites.

use std::collections::BTreeMap;

use ennead_model::{
    Fleet, Health, Inventory, Known, Node, NodeFacts, NodeName, Observation, Role, Site, SiteName,
    TierName,
};
use serde_json::json;

pub(crate) fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

pub(crate) fn fleet() -> Fleet {
    let node = |index: u8, text: &str, site: &str, components: &[&str]| Node {
        name: name(text),
        site: SiteName::new(site).unwrap(),
        tier: TierName::new("any").unwrap(),
        server_type: "small".to_owned(),
        address: format!("127.0.0.{index}").parse().unwrap(),
        memory_bytes: 1 << 30,
        cores: 1,
        components: components.iter().map(|text| text.parse().unwrap()).collect(),
        backups: false,
    };

    let database = ["base", "etcd", "postgres", "pgbouncer", "haproxy"];
    let nodes = [
        node(11, "db-1", "west", &database),
        node(12, "db-2", "east", &database),
        node(13, "db-3", "east", &database),
        node(21, "app-1", "west", &["base"]),
        node(22, "app-2", "east", &["base"]),
    ];

    let site = |text: &str, prefix: &str| Site {
        name: SiteName::new(text).unwrap(),
        location: text.to_owned(),
        network_zone: text.to_owned(),
        private_prefix: prefix.parse().unwrap(),
    };
    let sites = [site("west", "127.0.0.0/25"), site("east", "127.0.0.128/25")];

    Fleet {
        platform: "shop".to_owned(),
        sites: sites.into_iter().map(|site| (site.name.clone(), site)).collect(),
        nodes: nodes.into_iter().map(|node| (node.name.clone(), node)).collect(),
        ..Fleet::default()
    }
}

/// Returns an inventory in which everything is healthy and the given node is primary.
pub(crate) fn healthy(primary: &str) -> Inventory {
    let mut inventory = Inventory::empty();
    for node in fleet().nodes.into_values() {
        let mut components = BTreeMap::new();
        for component in node.components {
            let mut instance =
                Observation::new(Known::Known(Health::Healthy), Known::Known(json!({})));
            if component.as_str() == "postgres" {
                let is_primary = node.name.as_str() == primary;
                instance.role = Some(if is_primary { Role::Primary } else { Role::Replica });
                let others = ["db-1", "db-2", "db-3"].into_iter().filter(|it| *it != primary);
                instance.status = Known::Known(if is_primary {
                    json!({ "replicas": 2, "synchronous": others.collect::<Vec<_>>() })
                } else {
                    json!({ "streaming": true })
                });
            }
            components.insert(component, instance);
        }

        let facts = NodeFacts {
            generation: 1,
            ennead: "0.1.0".to_owned(),
            has_other_binary: false,
            old_daemons: Vec::new(),
            os: "Debian GNU/Linux 13 (trixie)".to_owned(),
            memory_bytes: 1 << 30,
            disk_free_bytes: 1 << 30,
            disk_bytes: 1 << 31,
            components,
        };
        inventory.nodes.insert(node.name, Known::Known(facts));
    }
    inventory
}
