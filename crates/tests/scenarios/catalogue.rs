//! What other files say about the scenarios is true. These tests need no platform.

use super::all;

#[test]
fn the_list_has_every_scenario() {
    let rows = include_str!("list.txt").lines().filter(|line| !line.starts_with('#'));
    let rows = rows.map(|line| line.split_whitespace().collect::<Vec<_>>());
    // What has no spec has a command of its own.
    let listed: Vec<&str> = rows.filter(|row| row[3] != "-").map(|row| row[0]).collect();

    assert_eq!(listed, all().into_iter().map(|(name, _)| name).collect::<Vec<_>>());
}

#[test]
fn every_drill_has_a_check() {
    let checks: Vec<_> = all().into_iter().flat_map(|(_, checks)| checks.list).collect();
    for drill in ennead_drill::list() {
        let is_run = checks.iter().any(|check| check.drill == Some(drill.name));
        assert!(is_run, "no scenario runs the drill {}: add it with `Checks::drill`", drill.name);
    }
}

/// Returns the first number of servers on which a check runs, if there is such a check.
fn servers_of(scenario: &str, name: &str) -> Option<usize> {
    let (_, checks) = all().into_iter().find(|(it, _)| it == scenario)?;
    checks.list.iter().any(|check| check.name == name).then(|| checks.platform.servers())
}

/// `plan.md` writes `` `SCENARIO: NAME` on SERVERS ``.
#[test]
fn the_plan_names_real_checks() {
    let pieces: Vec<&str> = include_str!("../../../docs/reference/plan.md").split('`').collect();
    let mut named = 0;

    for pair in pieces[1..].chunks(2) {
        let Some((scenario, name)) = pair[0].split_once(": ") else { continue };
        let servers = servers_of(scenario, name).unwrap_or_else(|| panic!("no check {}", pair[0]));
        assert!(pair[1].starts_with(&format!(" on {servers}")), "{} has {servers}", pair[0]);
        named += 1;
    }
    assert!(named > 0);
}

#[test]
fn every_promise_of_the_readme_has_real_checks() {
    let (promises, readme) = (include_str!("promises.txt"), include_str!("../../../README.md"));
    let section = readme.split("\n## ").find(|it| it.starts_with("What it does")).unwrap();

    for item in section.lines().filter_map(|line| line.strip_prefix("- **")) {
        let name = item.split("**").next().unwrap().trim_end_matches('.');
        let mut lines = promises.lines().skip_while(|line| !line.starts_with(name));
        assert!(lines.nth(1).is_some_and(|it| it.starts_with("  ")), "no check for {name}");
    }
    for line in promises.lines().filter_map(|line| line.strip_prefix("  ")) {
        let (scenario, name) = line.split_once(": ").unwrap();
        assert!(scenario == "test" || servers_of(scenario, name).is_some(), "no check {line}");
    }
}
