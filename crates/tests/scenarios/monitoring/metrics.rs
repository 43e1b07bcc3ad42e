//! Metrics in another store, the alert rules of an application, and silences.

use serde_json::Value;

use super::WORKER;
use crate::checks::Checks;
use crate::lab::{TestLab, wait_until};
use ennead_tests::{Answer, Exit};

const RULES_FILE: &str = "apps/crm/api/alerts.yml";
const CRM_RULES: &str = include_str!("../../../../apps/crm/api/alerts.yml");
/// A rule that always fires, and tries to read a secret.
const RULE: &str = r#"      - alert: CrmHasDeals
        expr: count(crm_pipeline_euros)
        annotations: { summary: "@{secret:patroni-rest}" }
"#;

const STORE: &str = r#"
[components.prometheus.remote_write]
url = "http://127.0.0.1:19090/api/v1/write"
user = "team"
"#;
const PASSWORD: &str = "only-for-tests";
/// Starts a second Prometheus, which asks for that password.
const START_STORE: &str = r#"mkdir -p /var/tmp/store && cd /var/tmp/store &&
    echo 'basic_auth_users: { team: "$2b$04$8Et8g5AlFc0UpwFmCe8SteTeNvDUln3kPwlHJ7NZFqXXH3KL907Om" }' > web.yml &&
    systemd-run --unit store --collect --same-dir prometheus --config.file=/dev/null \
        --storage.tsdb.path=data --web.config.file=web.yml --web.listen-address=127.0.0.1:19090 \
        --web.enable-remote-write-receiver"#;
const STOP_STORE: &str = "systemctl stop store; rm -rf /var/tmp/store";

pub(super) fn add(checks: &mut Checks) {
    let fires = checks.run("a deploy adds an application's alert, without a restart", add_rule);
    checks.after(&fires, "a silence hides an alert, is listed and audited, and ends", silence);
    checks.after(&fires, "wrong rules are refused, and the old ones stay", refuse_rules);
    checks.run("a deploy from CI is announced, and an unchanged one does nothing", deploy_from_ci);
    checks.run("a second Prometheus gets the metrics, and its refusal is noticed", send_metrics);
}

fn add_rule(lab: &TestLab) {
    let process = || lab.on_ok(WORKER, "systemctl show --property MainPID prometheus");
    let before = process();
    assert!(ask(lab, "rules").contains("CrmPipelineHalved"));

    lab.place.put(RULES_FILE, &[CRM_RULES, RULE].concat());
    lab.run("deploy crm-api").succeeds();
    wait_until("the new alert fires", || alert(lab).is_some());

    let fired = alert(lab).unwrap();
    assert_eq!(fired["app"], "crm-api");
    assert_eq!(fired["summary"], "@{secret:patroni-rest}");
    assert_eq!(process(), before);
}

fn silence(lab: &TestLab) {
    let run = |name: &str, options: &[&str]| {
        let mut words = vec!["alerts", "silence", name];
        words.extend_from_slice(options);
        lab.place.ennead(&words)
    };
    run("Heartbeat", &["--for", "2h"]).fails_with(Exit::Usage).expect_error("cannot be silenced");
    run("CrmHasDeal", &["--for", "2h"]).fails_with(Exit::Usage).expect_hint("CrmHasDeals");

    // The second replaces the first.
    run("CrmHasDeals", &["--for", "7d"]).succeeds();
    run("CrmHasDeals", &["--for", "2h"]).succeeds();
    assert_eq!(alert(lab), None);
    let listed = lab.run("alerts").out;
    let rows = listed.lines().filter(|line| line.starts_with("CrmHasDeals "));
    let hidden: Vec<&str> = rows.filter_map(|row| row.split_whitespace().nth(1)).collect();
    assert_eq!(hidden, ["1"], "{listed}");

    run("CrmHasDeals", &["--end"]).succeeds();
    assert!(alert(lab).is_some());
    run("CrmHasDeals", &["--end"]).fails_with(Exit::Usage).expect_error("is not silenced");

    let audited = lab.run("audit show --json").succeeds().out;
    for command in ["silence CrmHasDeals until", "end the silence of CrmHasDeals"] {
        assert!(audited.contains(command), "{audited}");
    }
}

fn refuse_rules(lab: &TestLab) {
    let installed = || lab.on_ok(WORKER, "cat /etc/prometheus/rules/applications.yml");
    let before = installed();

    // The first mistake is found on this machine, the second by `promtool` on the node.
    for (rule, name) in [
        ("      - { alert: NodeDown, expr: vector(1) }\n", "NodeDown"),
        ("      - { alert: CrmTypo, expr: 'sum(' }\n", "CrmTypo"),
    ] {
        lab.place.put(RULES_FILE, &[CRM_RULES, rule].concat());
        let refused = lab.run("deploy crm-api");
        assert_ne!(refused.code, 0, "{refused:?}");
        assert!(refused.err.contains(RULES_FILE) && refused.err.contains(name), "{refused:?}");
        assert_eq!(installed(), before);
        assert!(alert(lab).is_some());
    }

    lab.place.put(RULES_FILE, CRM_RULES);
    lab.run("deploy crm-api").succeeds();
    wait_until("the removed rule is gone", || {
        let rules = ask(lab, "rules");
        rules.contains("CrmPipelineHalved") && !rules.contains(r#""name":"CrmHasDeals""#)
    });
}

fn deploy_from_ci(lab: &TestLab) {
    let add = ["app", "deploy-key", "add", "ci", "--app", "crm-api"];
    let key = lab.place.ennead(&add).succeeds().out;
    let deploy = || {
        let mut command = lab.place.command(&["deploy", "-v"]);
        Answer::from(command.env("ENNEAD_DEPLOY_KEY", &key).output().unwrap()).succeeds().err
    };
    let path = "apps/crm/api/crm/__main__.py";
    lab.place.put(path, &(lab.place.get(path) + "# A change.\n"));

    println!("{}", deploy());
    // The alert ends two minutes after the deploy began.
    wait_until("the deploy is announced", || {
        let alerts = lab.run("alerts --json").out;
        alerts.contains("deploy key ci changed the platform: deploy crm-api")
    });

    let again = deploy();
    assert!(again.contains("crm-api: unchanged") && !again.contains("pushing"), "{again}");
    lab.run("app deploy-key remove ci").succeeds();
}

fn send_metrics(lab: &TestLab) {
    let spec = lab.place.spec();
    lab.on_ok(WORKER, STOP_STORE);
    lab.on_ok(WORKER, START_STORE);
    lab.place.put("ennead.toml", &[spec.as_str(), STORE].concat());
    lab.place.ennead_with_input(&["secret", "set", "metrics-remote-write"], PASSWORD).succeeds();
    lab.expect_up();

    let query = format!(
        "curl --silent --user team:{PASSWORD} http://127.0.0.1:19090/api/v1/query \
         --data query=crm_pipeline_euros"
    );
    wait_until("the store has the CRM's metrics", || {
        lab.on(WORKER, &query).out.contains(r#""platform":"crm""#)
    });
    let modes = format!("grep -rl {PASSWORD} /etc/prometheus | xargs stat --format %a");
    assert_eq!(lab.on_ok(WORKER, &modes).trim(), "640");

    // The alert then waits for five minutes, which the test of its rule covers.
    lab.on_ok(WORKER, "sed -i s/team/other/ /var/tmp/store/web.yml");
    wait_until("the alert is pending", || ask(lab, "alerts").contains("MetricsUnsent"));

    lab.put_spec_back(&spec);
    lab.expect_up();
    lab.on_ok(WORKER, STOP_STORE);
}

/// Returns the alert of [`RULE`], if it fires and is not silenced.
fn alert(lab: &TestLab) -> Option<Value> {
    let alerts: Vec<Value> = serde_json::from_str(&lab.run("alerts --json").out).ok()?;
    alerts.into_iter().find(|it| it["name"] == "CrmHasDeals")
}

/// Returns an answer of the platform's Prometheus.
fn ask(lab: &TestLab, path: &str) -> String {
    let login = "--cacert /etc/ennead/ca.pem --cert prometheus.pem --key prometheus.key";
    let url = format!("https://10.1.0.21:9090/api/v1/{path}");
    lab.on(WORKER, &format!("cd /etc/prometheus/tls && curl --silent {login} {url}")).out
}
