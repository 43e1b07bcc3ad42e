//! Tests that the daemon can read its configuration.

use ennead_model::reference::{RefResolver, ResolveError, resolve_text};

use super::*;

/// Resolves each server ID to 42, and everything else to a URL.
struct FakeReferences;

impl RefResolver for FakeReferences {
    fn resolve(&self, reference: &Ref) -> Result<String, ResolveError> {
        let is_id = reference.kind == RefKind::ServerId;
        Ok(if is_id { "42".to_owned() } else { "https://cloud.example/v1".to_owned() })
    }
}

#[test]
fn the_daemon_understands_the_file() {
    let timing = Timing { misses: 6, ..Timing::default() };
    let database = |name| Database {
        name,
        server: Ref::new(RefKind::ServerId, name),
        site: "east",
        address: [10, 0, 0, 1].into(),
    };
    let guards: [Node; 2] = ["n1", "n3"].map(|name| {
        let node = json!({ "name": name, "site": "east", "tier": "data", "server_type": "cx33",
            "address": "10.0.0.1", "memory_bytes": 1, "cores": 1, "components": [] });
        serde_json::from_value(node).unwrap()
    });
    let config = Config {
        node: "n1",
        scope: "shop",
        echo_port: 7433,
        rest_port: 8008,
        address: [10, 0, 0, 1].into(),
        databases: vec![database("n1"), database("n2")],
        observers: guards.iter().collect(),
        balancers: vec!["n1", "n3"],
        workers: Vec::new(),
        leaders: vec!["n1"],
        socket: Some("/run/haproxy/admin.sock"),
        endpoints: vec!["https://10.0.0.1:2379".to_owned()],
        candidates: vec!["https://10.0.0.2:2379".to_owned()],
        ca: CA_PATH,
        client: CLIENT,
        lease_s: 3,
        cloud: Ref::new(RefKind::CloudEndpoint, "nodes"),
        token: TOKEN_PATH,
        timing: &timing,
    };

    let text = resolve_text(&render(&config), &FakeReferences).unwrap();
    let parsed: ennead_guard::config::Config = toml::from_str(&text).unwrap();
    assert_eq!(parsed.timing, timing);
    assert_eq!(parsed.databases.len(), 2);
    assert_eq!(parsed.databases.values().next().unwrap().server.0, 42);
    assert_eq!((parsed.observers.len(), parsed.addresses.len(), parsed.leaders.len()), (2, 2, 1));
    assert_eq!(parsed.cloud.endpoint, "https://cloud.example/v1");
    assert!(parsed.balancers.len() == 2 && parsed.balancer_socket.is_some() && parsed.refuses);
}
