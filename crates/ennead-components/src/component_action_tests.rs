//! Pins the bytes of every action, because a change would restart services on running platforms.

use ennead_model::NodeAction;
use serde_json::{Value, json};

use crate::orders::everything;
use crate::{
    ALL, ComponentAction, Context, Options, backup, base, etcd, firewall, keepalived, kubernetes,
    order_for, postgres, prometheus, registry, valkey, wireguard,
};

/// Returns the rows of the table of actions.
fn rows() -> Vec<[&'static str; 5]> {
    let lines = include_str!("component_actions.txt").lines().filter(|it| !it.starts_with('#'));
    lines.map(|line| line.split_whitespace().collect::<Vec<_>>().try_into().unwrap()).collect()
}

/// Checks the rows of one component, and returns how many there are.
fn check<A: ComponentAction>() -> usize {
    let mut rows = rows();
    rows.retain(|row| row[0] == A::COMPONENT.as_str());

    for [_, verb, timeout_s, risk, arguments] in &rows {
        let action = A::parse(verb, &arguments.parse().unwrap()).unwrap();
        let timeout_s = timeout_s.parse().unwrap_or(action.timeout_s());
        let expected = format!(
            r#"{{"action":"component","verb":"{verb}","arguments":{arguments},"deadline_s":{timeout_s}}}"#
        );
        assert_eq!(serde_json::to_string(&action.to_node_action()).unwrap(), expected);
        assert_eq!(json!(action.risk()), *risk, "{verb}");
    }

    // The error for an unknown verb lists all verbs, each in backticks.
    let error = A::parse("?", &Value::Null).err().unwrap().to_string();
    for verb in error.split('`').skip(3).step_by(2) {
        assert!(rows.iter().any(|row| row[1] == verb), "the table lacks {verb}");
    }
    rows.len()
}

#[test]
fn actions_keep_their_bytes() {
    let counts = [
        check::<backup::Action>(),
        check::<base::Action>(),
        check::<etcd::Action>(),
        check::<firewall::Action>(),
        check::<keepalived::Action>(),
        check::<kubernetes::Action>(),
        check::<postgres::Action>(),
        check::<prometheus::Action>(),
        check::<registry::Action>(),
        check::<valkey::Action>(),
        check::<wireguard::Action>(),
    ];
    assert_eq!(counts.iter().sum::<usize>(), rows().len());
}

/// The compiler does not read templates.
#[test]
fn units_run_only_actions_that_exist() {
    let fleet = everything();
    let options = Options::default();
    let context = Context::new(&fleet, &options);
    let node = fleet.nodes.values().next().unwrap();
    let rows = rows();

    let mut calls = 0;
    for action in ALL.iter().flat_map(|it| order_for(it, &context, node).actions) {
        let NodeAction::File { path, content, .. } = action else { continue };
        for call in content.split("ennead node act ").skip(1) {
            let words: Vec<&str> = call.split_whitespace().take(2).collect();
            assert!(rows.iter().any(|row| row[..2] == words[..]), "{path}: {words:?}");
            calls += 1;
        }
    }
    assert!(calls > 0);
}

#[test]
fn a_missing_or_wrong_argument_is_named() {
    for (arguments, expected) in [
        (json!({ "address": "10.0.0.2" }), "missing field `node`"),
        (json!({ "address": "10.0.0.2", "node": "" }), r#""" is not a name"#),
    ] {
        let error = kubernetes::Action::parse("drain", &arguments).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }

    let error = registry::Action::parse("fill", &json!({ "others": [] })).unwrap_err();
    assert_eq!(error.to_string(), r#"registry cannot run the action "fill": missing field `own`"#);
}
