//! Adding or removing an application disturbs no other.
#![expect(clippy::unwrap_used, reason = "a test; helpers are outside its test functions")]

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::kubernetes::apps::{host, platform_variables};
use ennead_components::postgres::{RunningShare, falling_shares};
use ennead_components::{components_of, home, order_for};
use ennead_model::{Catalogue, ComponentName, NodeAction, OnChange, components};
use ennead_planner::check::check;
use ennead_spec::{Spec, parse_spec};

const STARTER: &str = include_str!("../../../examples/starter.toml");

/// These may restart: no request passes through them, and they decide no failover.
const IN_THE_BACKGROUND: [&ComponentName; 3] =
    [components::METRICS, components::PROMETHEUS, components::VOLUME_BACKUP];
/// This one too. Sentinels restart one at a time, and only while the others are healthy.
const SENTINEL: &str = "ennead-sentinel.service";

fn app(name: &str, more: &str) -> String {
    format!(
        "\n[apps.{name}]\nimage = \"{name}\"\nport = 80\nhost = \"{name}.example.com\"\n\
         database = \"{name}\"\nreplicas = 1\n{more}\n"
    )
}

fn app_with_everything(name: &str) -> String {
    app(name, &format!("cache = true\nvolumes = {{ {name}-files = \"/data\" }}"))
}

fn spec(parts: &[&str]) -> Spec {
    let parsed = parse_spec(&parts.concat(), Catalogue::embedded());
    assert!(parsed.spec.is_some(), "{:?}", parsed.findings);
    parsed.spec.unwrap()
}

/// Returns each unit that restarts for changed files, as `UNIT on NODE`, with those files.
fn restarting_units(spec: &Spec) -> BTreeMap<String, Vec<NodeAction>> {
    let context = spec.context();
    let mut units = BTreeMap::new();

    for node in spec.fleet.nodes.values() {
        let mut all = components_of(&context, node);
        all.retain(|component| !IN_THE_BACKGROUND.contains(&component.name));
        let actions: Vec<NodeAction> =
            all.iter().flat_map(|it| order_for(it, &context, node).actions).collect();

        for action in &actions {
            if let NodeAction::Unit { name, on_change: OnChange::Restart, watches, .. } = action
                && name != SENTINEL
            {
                let is_watched = |it: &&NodeAction| match it {
                    NodeAction::File { path, .. } => watches.contains(path),
                    _ => false,
                };
                let files = actions.iter().filter(is_watched).cloned().collect();
                units.insert(format!("{name} on {}", node.name), files);
            }
        }
    }
    units
}

/// Returns the orders of the components that restart their services by actions of their own.
fn orders_with_own_restarts(spec: &Spec) -> Vec<Vec<NodeAction>> {
    let context = spec.context();
    let mut orders = Vec::new();
    for node in spec.fleet.nodes.values() {
        for component in components_of(&context, node) {
            if [components::BASE, components::POSTGRES].contains(&component.name) {
                orders.push(order_for(component, &context, node).actions);
            }
        }
    }
    orders
}

/// Returns what the pods of `shop` get from the rest of the spec.
fn surroundings_of_shop(spec: &Spec) -> String {
    let (context, shop) = (spec.context(), &spec.fleet.apps["shop"]);
    let variables = platform_variables(&context, shop, str::to_owned);
    let home = home::of_app(&spec.fleet, shop);
    format!("{variables:?} {} {home:?} {:?}", host(&context, shop), shop.route)
}

#[test]
fn nothing_that_serves_users_restarts_when_an_application_comes_or_goes() {
    let with_acme = STARTER
        .replace("# [components.haproxy]\n# acme_contact", "[components.haproxy]\nacme_contact");
    let caches_on_workers =
        STARTER.replace(r#""valkey", "#, "").replace(r#""kubelet", "#, r#""kubelet", "valkey", "#);
    assert!(with_acme != STARTER && caches_on_workers != STARTER);
    let two_sites = include_str!("../../../examples/compact.toml");
    let added = app_with_everything("added");

    for platform in [with_acme.as_str(), caches_on_workers.as_str(), two_sites] {
        // Beside the first, the added cache and volume are the platform's first.
        for shop in [app("shop", ""), app_with_everything("shop")] {
            let (before, after) = (spec(&[platform, &shop]), spec(&[platform, &shop, &added]));

            let (old, new) = (restarting_units(&before), restarting_units(&after));
            let restarted = old.keys().filter(|unit| old.get(*unit) != new.get(*unit));
            assert_eq!(restarted.collect::<BTreeSet<_>>(), BTreeSet::new());
            assert_eq!(orders_with_own_restarts(&before), orders_with_own_restarts(&after));
            assert_eq!(surroundings_of_shop(&before), surroundings_of_shop(&after));
        }
    }
}

/// Returns `starter` on servers of 8 GB, where databases have 160 connections to share.
fn larger_starter() -> String {
    STARTER.replace("cpx22", "cpx32")
}

#[test]
fn a_falling_share_is_reported_with_a_remedy_that_check_accepts() {
    let (shop, added) = (app("shop", ""), app("added", ""));
    let falls = |more: &str, open| {
        let running = BTreeMap::from([("shop".to_owned(), RunningShare { limit: 160, open })]);
        falling_shares(&spec(&[larger_starter().as_str(), &shop, more]).context(), &running)
    };
    assert_eq!(falls("", 160), []);

    let fall = falls(&added, 80).remove(0);
    assert_eq!(fall.message, "the share of shop falls from 160 to 80 connections");
    assert!(fall.hint.contains("at most 156;"), "{}", fall.hint);
    assert!(falls(&added, 81)[0].message.contains("it has 81 open now: they stay open"));

    let starter = larger_starter().replace("shared_buffers_percent = 15", "connections.shop = 156");
    let text = [starter.as_str(), &shop, &added].concat();
    let findings = check(&parse_spec(&text, Catalogue::embedded()));
    assert!(findings.iter().all(|it| it.code != "postgres-connections"), "{findings:?}");
}

#[test]
fn an_application_with_a_volume_needs_no_more_connections_during_a_deploy() {
    let text = [larger_starter().as_str(), &app_with_everything("shop")].concat();
    let findings = check(&parse_spec(&text, Catalogue::embedded()));
    let sessions = findings.iter().find(|it| it.code == "database-sessions").unwrap();
    assert!(sessions.message.contains("160 for each replica"), "{sessions:?}");
    assert!(!sessions.message.contains("during a deploy"), "{sessions:?}");
}
