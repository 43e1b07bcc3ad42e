//! The CRM on nine servers, and a visitor who is signed in to it.

use std::process::Command;

use serde_json::Value;

use super::{MONITORS, WORKERS, query};
use crate::lab::{TestLab, in_repository, wait_until};
use crate::visitor::Visitor;
use ennead_tests::{Answer, command_output};

const PASSWORD: &str = "only-for-tests";
/// The files beside the spec with the visitor's cookie, and with the path of an account.
const COOKIES: &str = "cookies";
const ACCOUNT: &str = "account";

#[track_caller]
pub(crate) fn sql(lab: &TestLab, text: &str) -> String {
    let answer = lab.place.ennead(&["psql", "-d", "crm", "--", "-qAtc", text]);
    answer.succeeds().out.trim().to_owned()
}

pub(crate) fn build(lab: &TestLab) {
    let mut bases = Command::new(in_repository("scripts/base-images"));
    Answer::from(bases.args(["python", "node", "nginx", "postgrest"]).output().unwrap()).succeeds();
    crate::web::copy_the_crm(lab);
    lab.run("deploy --build-only").succeeds();
}

/// Sends JSON once, and returns the answer. It has an `id` if a row was stored.
fn post(lab: &TestLab, address: &str, path: &str, body: &str, more: &[&str]) -> String {
    let resolve = format!("app.example.com:443:{address}");
    let url = format!("https://app.example.com/api/{path}");
    let cookies = lab.place.path().join(COOKIES);
    let options = ["-sk", "--noproxy", "*", "--max-time", "5", "--resolve", &resolve];
    let request = ["--cookie", cookies.to_str().unwrap(), "--json", body, &url];
    command_output("curl", &[&options[..], &request, &["-w", "%{errormsg}"], more].concat())
}

pub(crate) fn sign_in(lab: &TestLab) {
    let sample = format!("SAMPLE_PASSWORD={PASSWORD} python -m crm.sample");
    lab.place.ennead(&["app", "exec", "crm-api", "--", "sh", "-c", &sample]).succeeds();
    let account = sql(lab, "SELECT id FROM public.accounts LIMIT 1");
    lab.place.put(ACCOUNT, &format!("accounts/{account}"));
    open_a_session(lab);
}

pub(super) fn open_a_session(lab: &TestLab) {
    let body = format!(r#"{{"email": "ada@example.com", "password": "{PASSWORD}"}}"#);
    let cookies = lab.place.path().join(COOKIES);
    let keep = ["--cookie-jar", cookies.to_str().unwrap(), "--max-time", "60"];
    let answer = post(lab, &lab.address(), "session", &body, &keep);
    assert!(answer.contains("Ada Winter"), "{answer}");
}

/// Adds a note to an account. Returns its ID, or the answer if the write was not acknowledged.
pub(crate) fn write(lab: &TestLab, address: &str) -> Result<String, String> {
    let path = lab.place.get(ACCOUNT) + "/activities";
    let answer = post(lab, address, &path, r#"{"kind": "note", "text": "Called."}"#, &[]);
    let note: Value = serde_json::from_str(&answer).unwrap_or_default();
    note["id"].as_str().map(str::to_owned).ok_or(answer)
}

/// Makes a change while the visitor writes through both sites: see [`Visitor::during`].
pub(crate) fn while_writing(lab: &TestLab, change: impl FnOnce()) {
    let visitor = Visitor {
        write: &|address| write(lab, address),
        stored: &|| sql(lab, "SELECT id FROM public.activities"),
    };
    visitor.during(lab, change);
}

/// Returns the name, the node and the address of each ready pod of an application, by node.
pub(super) fn pods(lab: &TestLab, app: &str) -> Vec<[String; 3]> {
    let line = format!("kubectl get pods --selector=app={app},pod-template-hash --output=json");
    // Just after a fault, no API server may answer.
    let listed: Value = serde_json::from_str(&lab.run(&line).out).unwrap_or_default();

    let mut pods = Vec::new();
    for pod in listed["items"].as_array().into_iter().flatten() {
        if pod["status"]["containerStatuses"][0]["ready"] == true
            && pod["metadata"]["deletionTimestamp"].is_null()
        {
            let fields =
                [&pod["metadata"]["name"], &pod["spec"]["nodeName"], &pod["status"]["podIP"]];
            pods.push(fields.map(|it| it.as_str().unwrap().to_owned()));
        }
    }
    pods.sort_by(|one, other| one[1].cmp(&other[1]));
    pods
}

/// Also checks that the API in Hillsboro only stands by.
pub(super) fn expect_replicas(lab: &TestLab) {
    for app in ["crm-api", "crm-agents", "crm-frontend"] {
        let nodes: Vec<String> = pods(lab, app).into_iter().map(|[_, node, _]| node).collect();
        assert_eq!(nodes, WORKERS, "the replicas of {app}");
    }

    let notes = |[pod, ..]: &[String; 3]| {
        let get = format!("kubectl exec {pod} -- /ennead/busybox wget -qO- 127.0.0.1:8000/metrics");
        let metrics = lab.run(&get).succeeds().out;
        let (_, rest) = metrics.split_once(r#"crm_feature_uses_total{feature="activity"} "#)?;
        rest.lines().next().map(str::to_owned)
    };
    let apis = pods(lab, "crm-api");
    let before = notes(&apis[2]);
    wait_until("both replicas in Ashburn have had a request", || {
        for address in lab.addresses() {
            write(lab, &address).unwrap();
        }
        apis[..2].iter().all(|api| notes(api).is_some())
    });
    assert_eq!(notes(&apis[2]), before, "requests to the standby");
}

pub(super) fn expect_a_counted_job(lab: &TestLab) {
    let dashboard = include_str!("../../../../apps/crm/api/dashboard.json");
    let dashboard: Value = serde_json::from_str(dashboard).unwrap();
    let mut panels = dashboard["panels"].as_array().unwrap().iter();
    let panel = panels.find(|panel| panel["title"] == "Agents' jobs").unwrap();
    let expression = panel["targets"][0]["expr"].as_str().unwrap();

    let count = |text: &str| query(lab, MONITORS[0], text).as_array().map_or(0, Vec::len);
    wait_until("Prometheus reads all agents", || count(r#"up{app="crm-agents"} == 1"#) == 3);

    let path = lab.place.get(ACCOUNT) + "/jobs";
    let answer = post(lab, &lab.address(), &path, r#"{"kind": "summary"}"#, &[]);
    assert!(answer.contains("waiting"), "{answer}");
    wait_until("the panel shows the job", || {
        query(lab, MONITORS[0], &format!("{expression} > 0"))[0]["metric"]["result"] == "done"
    });
}

/// The far replica is frozen, but still counts among those that may confirm a commit. So a commit
/// that returns has not waited for it.
pub(super) fn commit_without_hillsboro(lab: &TestLab) {
    let (primary, far) = (lab.primary(), "crm-ctrl-hil-1");
    let has_quorum = "SELECT current_setting('synchronous_standby_names') LIKE 'ANY 2 %' \
                      AND count(*) = 3 FROM pg_stat_replication WHERE sync_state = 'quorum'";
    wait_until("three replicas may confirm", || lab.sql_on(&primary, has_quorum).trim() == "t");

    // PostgreSQL drops a silent replica after 10 s, which would leave no row here.
    let is_behind = format!(
        "SELECT flush_lsn < pg_current_wal_lsn() FROM pg_stat_replication \
         WHERE application_name = '{far}' AND sync_state = 'quorum'"
    );
    lab.on_ok(far, "pkill -STOP -f '^postgres.*walreceiver'");
    let written = write(lab, &lab.address());
    let was_behind = lab.sql_on(&primary, &is_behind);
    lab.on_ok(far, "pkill -CONT -f '^postgres.*walreceiver'");

    written.unwrap();
    assert_eq!(was_behind.trim(), "t");
}

pub(super) fn freeze_a_replica(lab: &TestLab) {
    let [pod, node, _] = pods(lab, "crm-api").remove(0);
    let restarts = format!("kubectl get pod {pod} -o jsonpath={{..restartCount}}");
    let before = lab.run(&restarts).succeeds().out;

    while_writing(lab, || {
        lab.on_ok(&node, "pkill -STOP -f '^python -m crm$'");
        wait_until("it is restarted", || lab.run(&restarts).succeeds().out != before);
        wait_until("it is ready", || pods(lab, "crm-api").len() == WORKERS.len());
    });
}
