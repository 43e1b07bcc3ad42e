//! Checks that the runbooks have one entry for each alert, with its severity, and no other.
#![expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test; helpers are outside its test functions"
)]

use std::path::Path;

const PAGE: &str = include_str!("../../docs/guide/runbooks.md");

/// Returns `NAME SEVERITY` for the alerts of all components.
fn alerts() -> Vec<String> {
    let components = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/ennead-components/src");
    let mut found = Vec::new();
    for entry in std::fs::read_dir(components).unwrap() {
        let path = entry.unwrap().path().join("alerts.yml");
        if !path.exists() {
            continue;
        }

        for rule in std::fs::read_to_string(path).unwrap().split("- alert: ").skip(1) {
            let name = rule.lines().next().unwrap();
            let label = rule.split_once("severity: ");
            let severity = label.and_then(|(_, rest)| rest.split([' ', ',', '\n']).next());
            found.push(format!("{name} {}", severity.unwrap_or("none")));
        }
    }
    found
}

/// Returns `NAME SEVERITY` for the rows that begin with `| **NAME** | SEVERITY |`.
fn entries() -> Vec<String> {
    let rows = PAGE.lines().filter_map(|line| line.strip_prefix("| **")?.split_once("** | "));
    rows.map(|(name, rest)| format!("{name} {}", rest.split(' ').next().unwrap())).collect()
}

#[test]
fn every_alert_has_one_entry_and_every_entry_an_alert() {
    let (alerts, entries) = (alerts(), entries());
    assert!(!alerts.is_empty(), "no alerts were found");

    let missing: Vec<&String> = alerts.iter().filter(|it| !entries.contains(it)).collect();
    assert!(missing.is_empty(), "add these to docs/guide/runbooks.md: {missing:?}");

    let stale: Vec<&String> = entries.iter().filter(|it| !alerts.contains(it)).collect();
    assert!(stale.is_empty(), "these entries of docs/guide/runbooks.md have no alert: {stale:?}");

    assert_eq!(alerts.len(), entries.len(), "an alert or an entry is there twice");
}
