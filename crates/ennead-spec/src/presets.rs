//! Specs to start with. Each is a file under `examples/`, with comments that explain its choices.

use std::sync::LazyLock;

use ennead_model::{Catalogue, components};

use crate::{Promise, Spec, parse_spec};

/// A spec to start with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Preset {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it is for, on one line. `ennead init` computes its size, price and what it survives.
    pub summary: &'static str,
    /// The whole file.
    pub text: &'static str,
}

/// Every preset. The first is the default.
pub static PRESETS: [Preset; 6] = [
    Preset {
        name: "default",
        summary: "three tiers on separate servers, on both coasts of the US",
        text: include_str!("../../../examples/crm.toml"),
    },
    Preset {
        name: "staging",
        summary: "everything once, for trying changes; it grows into `europe`",
        text: include_str!("../../../examples/staging.toml"),
    },
    Preset {
        name: "starter",
        summary: "the cheapest platform with failover",
        text: include_str!("../../../examples/starter.toml"),
    },
    Preset {
        name: "europe",
        summary: "spread over Germany and Finland; each commit waits for a second location",
        text: include_str!("../../../examples/europe.toml"),
    },
    Preset {
        name: "compact",
        summary: "the sites of `default`, on fewer and smaller servers",
        text: include_str!("../../../examples/compact.toml"),
    },
    Preset {
        name: "seed",
        summary: "a replicated database alone, without applications and backups",
        text: include_str!("../../../examples/seed.toml"),
    },
];

/// Finds a preset by name.
pub fn preset(name: &str) -> Option<&'static Preset> {
    PRESETS.iter().find(|preset| preset.name == name)
}

/// Returns the preset that runs applications, makes a promise, and is closest in size to a platform
/// with this many nodes. A preset that survives the loss of any site also fits the promise about a
/// single one.
pub fn preset_that_promises(promise: &Promise, nodes: usize) -> Option<&'static Preset> {
    static SPECS: LazyLock<Vec<(&Preset, Spec)>> = LazyLock::new(|| {
        let read = |preset: &'static Preset| {
            Some((preset, parse_spec(preset.text, Catalogue::embedded()).spec?))
        };
        let all = PRESETS.iter().filter_map(read);
        all.filter(|(_, spec)| spec.fleet.running(components::KUBELET).next().is_some()).collect()
    });

    let promise = if matches!(promise, Promise::Site(_)) { &Promise::AnySite } else { promise };
    let matching = SPECS.iter().filter(|(_, spec)| spec.promises.contains(promise));
    matching
        .min_by_key(|(_, spec)| spec.fleet.nodes.len().abs_diff(nodes))
        .map(|(preset, _)| *preset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presets_have_no_findings() {
        for preset in PRESETS {
            let parsed = parse_spec(preset.text, Catalogue::embedded());
            assert_eq!(parsed.findings, [], "{}", preset.name);
            assert!(parsed.spec.is_some(), "{}", preset.name);
        }
    }

    #[test]
    fn the_first_preset_is_the_nine_servers_with_five_voters() {
        let spec = parse_spec(PRESETS[0].text, Catalogue::embedded()).spec.unwrap();
        assert_eq!(spec.fleet.nodes.len(), 9);

        let voters: Vec<_> =
            spec.fleet.running(components::ETCD).map(|node| node.name.as_str()).collect();
        let expected = [
            "crm-ctrl-ash-1",
            "crm-ctrl-ash-2",
            "crm-ctrl-hil-1",
            "crm-svc-ash-1",
            "crm-svc-ash-2",
        ];
        assert_eq!(voters, expected);

        assert_eq!(spec.fleet.running(components::POSTGRES).count(), 4);
        assert_eq!(spec.fleet.running(components::KUBERNETES).count(), 3);
        assert_eq!(spec.fleet.running(components::KUBERNETES_ETCD).count(), 5);
        assert_eq!(spec.fleet.running(components::BASE).count(), 9);
        assert_eq!(spec.fleet.running(components::WIREGUARD).count(), 9);
    }

    #[test]
    fn the_starter_fits_a_new_account_and_lacks_nothing() {
        let catalogue = Catalogue::embedded();
        let fleet = |name| parse_spec(preset(name).unwrap().text, catalogue).spec.unwrap().fleet;

        let starter = fleet("starter");
        assert_eq!(starter.nodes.len(), 5);
        for node in starter.nodes.values() {
            assert_eq!(catalogue.server_type(&node.server_type).unwrap().cpu_type, "shared");
        }

        for name in fleet("default").nodes.values().flat_map(|node| &node.components) {
            let runs = starter.running(name).next().is_some();
            assert!(runs || ["home", "vpn"].contains(&name.as_str()), "{name}");
        }
    }

    #[test]
    fn the_preset_that_keeps_a_promise_is_the_nearest_in_size() {
        let name = |promise: Promise, nodes| preset_that_promises(&promise, nodes).unwrap().name;
        assert_eq!(name(Promise::AnyOneServer, 9), "default");
        assert_eq!(name(Promise::AnyTwoServers, 5), "default");
        assert_eq!(name(Promise::Site("ash".parse().unwrap()), 9), "europe");
        // `seed` is nearer, but runs no applications.
        assert_eq!(name(Promise::AnyOneServer, 3), "starter");
    }

    /// Asserts that `up` gets from one preset to the other by adding nodes and components.
    fn assert_grows(from: &str, into: &str) {
        let (from, into) = (spec(from).fleet, spec(into).fleet);
        assert_eq!(from.platform, into.platform);
        for (name, site) in &from.sites {
            assert_eq!(site, &into.sites[name]);
        }
        for (name, node) in &from.nodes {
            let mut grown = into.nodes[name].clone();
            grown.components.retain(|it| node.components.contains(it));
            assert_eq!(node, &grown);
        }
    }

    fn spec(name: &str) -> Spec {
        parse_spec(preset(name).unwrap().text, Catalogue::embedded()).spec.unwrap()
    }

    #[test]
    fn related_presets_stay_related() {
        assert_grows("staging", "europe");

        let mut promises = spec("default").promises;
        promises.retain(|it| *it != Promise::AnyTwoServers);
        assert_eq!(spec("compact").promises, promises);
    }
}
