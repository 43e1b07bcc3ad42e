//! The alert rules that applications bring.

use std::collections::BTreeSet;

use ennead_model::{
    Changes, Condition, Fingerprints, Inventory, Node, NodeAction, NodeOrder, Observation, Outline,
};
use serde_json::{Value, json};

use super::{NAME, Options};
use crate::action::{file, run_unless};
use crate::{Context, Topics, components_of};

/// One file for all applications, so that no rule outlives its application.
pub(super) const PATH: &str = "/etc/prometheus/rules/applications.yml";
/// The same rules, before `promtool` has accepted them.
const UNCHECKED_PATH: &str = "/etc/prometheus/unchecked-rules.yml";
/// Its time says when Prometheus was last told to read the rules.
const LOADED_PATH: &str = "/run/ennead-rules-loaded";
const DEADLINE_S: u32 = 60;
/// The topic of an application's rules, before its name.
const TOPIC: &str = "the alert rules of ";

/// Returns the actions that check the rules, replace the old ones, and load them. A restart would
/// leave a gap in all metrics.
pub(super) fn install(options: &Options) -> [NodeAction; 4] {
    let groups: Vec<&Value> = options.app_rules.values().collect();
    // JSON is YAML. With a plain `@`, a rule could refer to the vault's secrets.
    let text = format!("{:#}\n", json!({ "groups": groups })).replace('@', r"\u0040");

    let argv = ["promtool", "check", "rules", "--lint=none", UNCHECKED_PATH].map(str::to_owned);
    let user = "nobody".to_owned();
    let passes =
        Condition::Command { argv: argv.to_vec(), user: user.clone(), stdout_contains: None };
    // It runs again only to fail with its reasons.
    let check = NodeAction::Command {
        argv: argv.to_vec(),
        stdin: None,
        user,
        unless: Some(passes),
        deadline_s: DEADLINE_S,
    };

    let reload = format!("systemctl try-reload-or-restart prometheus && touch {LOADED_PATH}");
    let is_loaded = ["test", LOADED_PATH, "-nt", PATH];
    let load = run_unless(&["sh", "-c", &reload], &is_loaded, DEADLINE_S);
    [file(UNCHECKED_PATH, text.clone()), check, file(PATH, text), load]
}

pub(super) fn topics(context: &Context<'_>, _: &Node) -> Topics {
    let all = context.options.prometheus.app_rules.iter();
    all.map(|(app, group)| (format!("{TOPIC}{app}"), group.to_string())).collect()
}

/// Returns whether an order changes the rules of applications in a Prometheus that is installed.
pub fn changes_rules(order: &NodeOrder, inventory: &Inventory) -> bool {
    let instance = inventory.observation(order.node.as_str(), NAME);
    order.component == *NAME && instance.is_some_and(|it| differ(order, it))
}

fn differ(order: &NodeOrder, instance: &Observation) -> bool {
    let differs = |outline: &Outline| {
        let Changes { added, removed, changed, .. } = outline.changes(order, &Fingerprints::new());
        added.iter().chain(&removed).chain(&changed).any(|topic| topic.starts_with(TOPIC))
    };
    // An order whose rules were refused leaves no outline, and its file counts as drift.
    instance.outline.as_deref().is_some_and(differs)
        || instance.drift.iter().any(|line| line.starts_with(PATH))
}

/// Returns the applications whose rules an order removes from an instance.
pub fn removed_rules(order: &NodeOrder, instance: &Observation) -> Vec<String> {
    let Some(outline) = &instance.outline else { return Vec::new() };
    let topics = outline.changes(order, &Fingerprints::new()).removed;
    topics.iter().filter_map(|topic| topic.strip_prefix(TOPIC)).map(str::to_owned).collect()
}

/// Returns the names of all alerts: those of the platform's components, and of applications.
pub fn alert_names(context: &Context<'_>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for node in context.fleet.nodes.values() {
        for component in components_of(context, node) {
            let rules = component.offers(context, node).alerts;
            let found = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
            names.extend(found.map(str::to_owned));
        }
    }

    let groups = context.options.prometheus.app_rules.values();
    let rules = groups.filter_map(|group| group["rules"].as_array()).flatten();
    names.extend(rules.filter_map(|rule| rule["alert"].as_str()).map(str::to_owned));
    names
}

#[cfg(test)]
mod tests {
    use ennead_model::{Health, Known};

    use super::*;
    use crate::orders::{everything, order_for};
    use crate::prometheus::COMPONENT;

    /// Returns an order in which the application `shop` has a rule with this summary, or none.
    fn order(summary: Option<&str>) -> NodeOrder {
        let (fleet, mut options) = (everything(), crate::Options::default());
        if let Some(summary) = summary {
            let group = json!({ "rules": [{ "annotations": { "summary": summary } }] });
            options.prometheus.app_rules.insert("shop".parse().unwrap(), group);
        }
        order_for(&COMPONENT, &Context::new(&fleet, &options), fleet.nodes.values().next().unwrap())
    }

    #[test]
    fn a_rule_cannot_refer_to_a_secret() {
        let thief = order(Some("@{secret:patroni-rest} @{"));
        assert_eq!(thief.references().unwrap(), order(None).references().unwrap());
    }

    fn instance(last: Option<&NodeOrder>, drift: &str) -> Observation {
        Observation {
            outline: last.map(|it| Box::new(Outline::of(it, &Fingerprints::new()))),
            drift: vec![drift.to_owned()],
            ..Observation::new(Known::Known(Health::Healthy), Known::Known(Value::Null))
        }
    }

    #[test]
    fn an_application_that_loses_its_rules_is_named() {
        let installed = instance(Some(&order(Some("one"))), "");
        assert_eq!(removed_rules(&order(None), &installed), ["shop"]);
        assert!(removed_rules(&order(Some("other")), &installed).is_empty());
    }

    #[test]
    fn new_changed_removed_and_refused_rules_are_changes_and_nothing_else_is() {
        let changes = |before: Option<&NodeOrder>, drift: &str, next: &NodeOrder| {
            differ(next, &instance(before, drift))
        };
        let (none, one, other) = (order(None), order(Some("one")), order(Some("other")));

        assert!(changes(Some(&none), "", &one));
        assert!(changes(Some(&one), "", &other));
        assert!(changes(Some(&one), "", &none));
        assert!(changes(None, &format!("{PATH} has other content"), &none));
        assert!(!changes(Some(&one), "/etc/prometheus/web.yml is gone", &one));
    }
}
