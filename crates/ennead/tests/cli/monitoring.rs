//! Tests what monitoring does without a platform: dashboards for Grafana, and wrong input.

use serde_json::Value;

use ennead_tests::{Exit, Place, preset};

fn shop() -> Place {
    Place::new("cli", &[preset("staging"), "[apps.shop]\nsource = \".\"\n"].concat())
}

#[test]
fn exported_dashboards_stay_in_their_directory_and_show_only_their_platform() {
    let place = shop();
    place.put("dashboard.json", r#"{"uid": "../shop", "templating": 1, "panels": [{}, 2]}"#);
    place.run("console --export-dashboards out").succeeds();
    assert!(std::fs::read_dir(place.path().join("out")).unwrap().count() > 6);

    for name in ["out/---shop.json", "out/ennead-postgres.json"] {
        let text = place.get(name);
        let dashboard: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(dashboard["panels"][0]["datasource"]["uid"], "$ennead_source");
        assert_eq!(dashboard["templating"]["list"][1]["filters"][0]["value"], "crm");
        assert!(!text.contains(r#""uid": "prometheus""#), "{name} needs our data source");
    }
}

#[test]
fn wrong_rules_stop_changes_but_not_commands_that_only_look() {
    let place = shop();
    place.put("alerts.yml", "groups: [{ name: a, rules: [{ alert: NodeDown, expr: up }] }]");

    let answer = place.run("check").fails_with(Exit::Findings);
    assert!(answer.out.contains(r#"alerts.yml: the rule "NodeDown""#), "{answer:?}");
    place.run("up").fails_with(Exit::Findings);
    place.run("alerts").fails_with(Exit::Usage).expect_error("there is no lab");
}

#[test]
fn a_silence_needs_a_time_or_its_end() {
    let place = shop();
    for options in ["", "--for 2", "--for 31d", "--for 2h --end"] {
        let line = format!("alerts silence DiskFull {options}");
        let answer =
            place.ennead(&line.split_whitespace().collect::<Vec<_>>()).fails_with(Exit::Usage);
        assert!(answer.err.contains("--for"), "{answer:?}");
    }
}
