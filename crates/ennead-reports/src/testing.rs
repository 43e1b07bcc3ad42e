//! Helpers that this crate's unit tests share.

use ennead_model::{Catalogue, CloudInventory, ServerFacts};
use ennead_spec::{Spec, parse_spec};

/// Returns the platform of `./quickstart` with more tables.
pub(crate) fn spec(tables: &str) -> Spec {
    let text = [include_str!("../../../examples/quickstart.toml"), tables].concat();
    parse_spec(&text, Catalogue::embedded()).spec.unwrap()
}

/// Returns a cloud in which every node's server runs.
pub(crate) fn running(spec: &Spec) -> CloudInventory {
    let server = ServerFacts { status: "running".to_owned(), ..ServerFacts::default() };
    let servers = spec.fleet.nodes.keys().map(|node| (node.to_string(), server.clone()));
    CloudInventory { servers: servers.collect(), ..CloudInventory::default() }
}
