//! Reads the `alerts.yml` of applications. Their authors are strangers.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use ennead_components::prometheus;
use ennead_host::files;
use ennead_model::{App, AppSource, Finding};
use ennead_spec::Spec;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The code of the finding about a wrong file.
pub(crate) const CODE: &str = "app-alerts";
const BYTES_MAX: u64 = 100 * 1024;
/// Maximum number of an application's rules, and of the alerts that one rule may raise.
const COUNT_MAX: usize = 100;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleFile {
    groups: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    #[serde(rename = "name")]
    _name: String,
    rules: Vec<Rule>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct Rule {
    alert: String,
    #[serde(skip_serializing)]
    record: Option<String>,
    expr: String,
    #[serde(rename = "for", skip_serializing_if = "Option::is_none")]
    wait: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_firing_for: Option<String>,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

/// Adds the applications' rules to the options of Prometheus. Returns an error for each wrong file.
pub(crate) fn load(spec: &mut Spec, project: &Utf8Path) -> Vec<Finding> {
    if spec.fleet.running(prometheus::NAME).next().is_none() {
        return Vec::new();
    }

    // If applications share a directory, its rules belong to the one that has metrics.
    let mut apps: Vec<&App> = spec.fleet.apps.values().collect();
    apps.sort_by_key(|app| app.metrics.is_none());
    let mut owners = BTreeMap::new();
    for app in apps {
        if let AppSource::Build(build) = &app.source {
            owners.entry(Utf8Path::new(&build.dir).join("alerts.yml")).or_insert(&app.name);
        }
    }
    owners.retain(|path, _| project.join(path).is_file());
    if owners.is_empty() {
        return Vec::new();
    }

    let built_in = prometheus::alert_names(&spec.context());
    let mut findings = Vec::new();
    for (path, app) in owners {
        match read(project, &path).and_then(|text| group(&text, app.as_str(), &path, &built_in)) {
            Ok(rules) => {
                spec.options.prometheus.app_rules.insert(app.clone(), rules);
            }
            Err(why) => {
                let hint = "fix or remove the file; see docs/guide/monitoring.md";
                findings.push(Finding::error(CODE, path.as_str(), why).hint(hint));
            }
        }
    }
    findings
}

/// Parses a time as Prometheus writes it, for example `2h` or `1h30m`.
pub fn parse_duration(text: &str) -> Option<SignedDuration> {
    const UNITS: [(char, i64); 5] =
        [('s', 1), ('m', 60), ('h', 3600), ('d', 86_400), ('w', 604_800)];

    let mut seconds: i64 = 0;
    for part in text.split_inclusive(char::is_alphabetic) {
        let (unit, length) = UNITS.into_iter().find(|(unit, _)| part.ends_with(*unit))?;
        let count: u32 = part.strip_suffix(unit)?.parse().ok()?;
        seconds = seconds.checked_add(i64::from(count) * length)?;
    }
    Some(SignedDuration::from_secs(seconds))
}

fn read(project: &Utf8Path, path: &Utf8Path) -> Result<String, String> {
    // A link could lead to any of the operator's files.
    if let Some(link) = files::first_link(project, path) {
        return Err(format!("{link} is a link"));
    }

    let text = ennead_host::input::file(&project.join(path), BYTES_MAX);
    Ok(text.map_err(|error| error.to_string())?.unwrap_or_default())
}

/// Returns all rules of a file as one group, so that Prometheus runs only one of their queries at a
/// time. The group has the file's name, which errors of `promtool` then show.
fn group(
    text: &str,
    app: &str,
    path: &Utf8Path,
    built_in: &BTreeSet<String>,
) -> Result<Value, String> {
    let options = serde_saphyr::options! { with_snippet: false };
    let file: RuleFile = serde_saphyr::from_str_with_options(text, options)
        .map_err(|error| error.render_with_formatter(&serde_saphyr::UserMessageFormatter))
        .map_err(|why| why.lines().next().unwrap_or_default().to_owned())?;

    let mut rules: Vec<Rule> = file.groups.into_iter().flat_map(|it| it.rules).collect();
    if rules.len() > COUNT_MAX {
        return Err(format!("it has more than {COUNT_MAX} rules"));
    }

    for rule in &mut rules {
        rule.labels.insert("app".to_owned(), app.to_owned());
        rule.labels.entry("severity".to_owned()).or_insert_with(|| "warning".to_owned());
        if let Some(why) = mistake(rule, built_in) {
            let name = rule.record.as_ref().unwrap_or(&rule.alert);
            return Err(format!("the rule {name:?} {why}"));
        }

        let summary = rule.annotations.get("description").unwrap_or(&rule.alert).clone();
        rule.annotations.entry("summary".to_owned()).or_insert(summary);
        rule.annotations.entry("runbook".to_owned()).or_insert_with(|| format!("see {path}"));
    }
    Ok(json!({ "name": path.as_str(), "interval": "15s", "limit": COUNT_MAX, "rules": rules }))
}

/// Returns what is wrong with a rule, apart from its query and its templates. Only an alert's name
/// can suppress other alerts or feed the heartbeat, and no label overrides that name.
fn mistake(rule: &Rule, built_in: &BTreeSet<String>) -> Option<&'static str> {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let is_severity = |it: &String| matches!(it.as_str(), "critical" | "warning" | "info");
    let mut times = rule.wait.iter().chain(&rule.keep_firing_for);

    if rule.record.is_some() {
        Some("uses `record`, which could forge the platform's metrics; only `alert` is allowed")
    } else if rule.alert.is_empty() || !rule.alert.chars().all(is_letter) {
        Some("needs a name of letters, digits and `_` in `alert`")
    } else if built_in.contains(&rule.alert) {
        Some("has the name of a built-in alert")
    } else if rule.expr.trim().is_empty() {
        Some("has no `expr`")
    } else if times.any(|time| parse_duration(time).is_none()) {
        Some("needs times such as 30s, 5m or 1h in `for` and `keep_firing_for`")
    } else if !rule.labels.get("severity").is_some_and(is_severity) {
        Some("needs the severity critical, warning or info")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{dir, spec};

    const APPS: &str = "[apps.jobs]\nsource = \"shop\"\n\
                        [apps.shop]\nsource = \"shop\"\nport = 80\nmetrics = \"/metrics\"\n";

    /// Returns the rules by application, and the findings, for a file with this text.
    fn loaded(text: &str) -> (Value, Vec<Finding>) {
        let (_guard, project) = dir();
        files::make_directory(&project.join("shop")).unwrap();
        files::write(&project.join("shop/alerts.yml"), text).unwrap();

        let mut spec = spec(APPS);
        let findings = load(&mut spec, &project);
        (json!(spec.options.prometheus.app_rules), findings)
    }

    fn with_rule(rule: &str) -> String {
        format!("groups:\n  - name: any\n    rules:\n      - {{ {rule} }}\n")
    }

    #[test]
    fn a_rule_is_loaded_once_with_its_application_and_what_messages_need() {
        let (rules, findings) = loaded(&with_rule("alert: Idle, expr: 1, labels: { app: bank }"));
        assert_eq!(findings, []);
        assert_eq!(rules["jobs"], Value::Null);

        let expected = json!([{
            "alert": "Idle",
            "expr": "1",
            "labels": { "app": "shop", "severity": "warning" },
            "annotations": { "summary": "Idle", "runbook": "see shop/alerts.yml" },
        }]);
        assert_eq!(rules["shop"]["rules"], expected);
        assert_eq!(loaded(include_str!("../../../apps/crm/api/alerts.yml")).1, []);
    }

    #[test]
    fn a_wrong_file_is_an_error_that_names_the_file_and_the_rule() {
        for (rule, words) in [
            ("record: up, expr: up", "\"up\" uses `record`"),
            ("alert: NodeDown, expr: up", "\"NodeDown\" has the name of a built-in"),
            ("alert: Heartbeat, expr: up", "built-in"),
            ("alert: 'Heartbeat ', expr: up", "needs a name"),
            ("alert: Idle, expr: up, for: 5", "\"Idle\" needs times"),
            ("alert: Idle, expr: up, labels: { severity: page }", "needs the severity"),
            ("alert: Idle, expression: up", "expression"),
        ] {
            let (rules, findings) = loaded(&with_rule(rule));
            assert_eq!(rules, json!({}), "{rule}");
            assert_eq!(findings[0].place, "shop/alerts.yml");
            assert!(findings[0].message.contains(words), "{findings:?}");
        }
    }
}
