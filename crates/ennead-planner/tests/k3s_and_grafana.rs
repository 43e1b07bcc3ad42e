//! Neither can run in the lab, so their orders are compared with what their source demands.
#![expect(clippy::unwrap_used, reason = "a test; helpers are outside its test functions")]

use ennead_components::access::{admits, admits_containers, openings};
use ennead_components::{find, order_for, wanted};
use ennead_model::{Catalogue, ComponentName, NodeAction, components};
use ennead_spec::{Spec, parse_spec};
use serde_json::json;

fn spec() -> Spec {
    let text = include_str!("../../../examples/starter.toml");
    let mut spec = parse_spec(text, Catalogue::embedded()).spec.unwrap();
    spec.options.kubernetes.distribution = ennead_components::kubernetes::Distribution::K3s;
    spec.options.prometheus.grafana = true;
    spec
}

fn actions(spec: &Spec, component: &ComponentName) -> Vec<NodeAction> {
    let node = spec.fleet.running(component).next().unwrap();
    order_for(find(component.as_str()).unwrap(), &spec.context(), node).actions
}

fn file<'a>(actions: &'a [NodeAction], name: &str) -> &'a str {
    let content = |action: &'a NodeAction| match action {
        NodeAction::File { path, content, .. } if path.ends_with(name) => Some(content.as_str()),
        _ => None,
    };
    actions.iter().find_map(content).unwrap()
}

/// K3s compares its file of tokens with the store's copy, and exits if the file is newer.
#[test]
fn no_rotation_changes_a_token_of_k3s() {
    let spec = spec();
    let secrets = wanted(&spec.context()).secrets;
    let kept = find("kubernetes").unwrap().kept_secrets;

    for token in ["k3s-token", "kubernetes-join"] {
        assert!(secrets.iter().any(|secret| secret.name == token), "{token}");
        assert!(kept.iter().any(|(name, _)| *name == token), "{token}");
    }
}

#[test]
fn no_pod_of_k3s_starts_before_our_network_policies() {
    let spec = spec();
    let server = actions(&spec, components::KUBERNETES);
    assert!(file(&server, "k3s/config.yaml").contains("\ndisable-network-policy: true\n"));

    let worker = actions(&spec, components::KUBELET);
    let position = |unit: &str| {
        worker.iter().position(|it| matches!(it, NodeAction::Unit { name, .. } if name == unit))
    };
    assert!(position("kube-policies.service").unwrap() < position("kubelet.service").unwrap());
    assert!(file(&worker, "kubelet.service").contains("until nft list table ip kube-policies"));
}

/// The service `kubernetes` leads to this port, and control planes dial each other there.
#[test]
fn pods_and_control_planes_reach_the_port_of_k3s() {
    let spec = spec();
    let context = spec.context();
    let servers: Vec<_> = spec.fleet.running(components::KUBERNETES).collect();
    let worker = spec.fleet.running(components::KUBELET).next().unwrap();
    let mut ports = openings(&context, servers[0]).into_iter().map(|opening| opening.port);
    let port = ports.find(|port| port.number == 6442).unwrap();

    assert!(admits_containers(&context, &port, worker, servers[0]));
    assert!(admits(&context, &port.peers, servers[1]));
}

#[test]
fn grafana_must_reach_prometheus_with_the_new_password() {
    let actions = actions(&spec(), components::PROMETHEUS);
    assert!(file(&actions, "preferences.d/ennead-grafana").contains("Pin: version 13.2.*"));
    assert!(file(&actions, "datasources/prometheus.yml").contains("$__file{/etc/ennead/ca.pem}"));

    let with_password = |word: &str| {
        actions.iter().position(|action| {
            matches!(action, NodeAction::Command { argv, stdin: Some(stdin), .. }
                if stdin.contains("@{secret:grafana-admin}") && argv.concat().contains(word))
        })
    };
    let test = with_password("/api/datasources/uid/prometheus/health");
    assert!(with_password("reset-admin-password").unwrap() < test.unwrap());
}

#[test]
fn a_dashboard_of_an_application_gets_no_secret() {
    let mut spec = spec();
    let dashboard = json!({ "uid": "shop", "title": "@{secret:grafana-admin}" });
    spec.options.prometheus.app_dashboards.insert("shop".parse().unwrap(), dashboard.clone());

    let actions = actions(&spec, components::PROMETHEUS);
    let text = file(&actions, "app-shop.json");
    assert!(!text.contains("@{"), "{text}");
    assert_eq!(text.parse::<serde_json::Value>().unwrap()["title"], dashboard["title"]);
}
