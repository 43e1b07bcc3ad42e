//! The CRM's agents and pages while their versions change.

use super::{change_version, run, unique};
use crate::console::browser_scripts;
use crate::lab::{TestLab, wait_until};
use ennead_tests::Answer;

const PASSWORD: &str = "only-for-tests";

/// Returns the CRM's tables: one API without a cache, and a model that takes three minutes.
pub(super) fn tables() -> String {
    include_str!("../../../../apps/crm/apps.toml")
        .replace("cache = true", "")
        .replacen(r#"replicas = "workers""#, "replicas = 1", 1)
        .replace("{ LLM_URL", r#"{ VERSION = "crm-agents-1", LLM_TIMEOUT_SECONDS = "300", LLM_URL"#)
        .replace("[apps.crm-model]", "[apps.crm-model]\nenvironment = { ANSWER_SECONDS = \"180\" }")
}

pub(super) fn deploy(lab: &TestLab) {
    let deploy = ["deploy", "crm-api", "crm-agents", "crm-model", "crm-frontend"];
    lab.place.ennead(&deploy).succeeds();

    let sample = format!("SAMPLE_PASSWORD={PASSWORD} python -m crm.sample");
    lab.place.ennead(&["app", "exec", "crm-api", "--", "sh", "-c", &sample]).succeeds();
}

#[track_caller]
fn sql(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["psql", "-d", "crm", "--", "-qAtc", text]).succeeds().out
}

/// Returns the newest job's state, and how often an agent has taken it.
#[track_caller]
fn job(lab: &TestLab) -> String {
    sql(lab, "SELECT state, attempts FROM public.jobs ORDER BY created_at DESC LIMIT 1")
}

pub(super) fn begin_a_job(lab: &TestLab) {
    let add = "INSERT INTO public.jobs (id, account_id, kind) \
               SELECT gen_random_uuid(), id, 'summary' FROM public.accounts LIMIT 1";
    sql(lab, add);
    wait_until("an agent has the job", || job(lab) != "waiting|0\n");

    change_version(lab, "crm-agents");
    lab.run("deploy crm-agents").succeeds().says("still finishing");
    assert_eq!(job(lab), "waiting|1\n");
}

pub(super) fn expect_the_answer(lab: &TestLab) {
    wait_until("the job ends", || job(lab) != "waiting|1\n");
    assert_eq!(job(lab), "done|1\n", "the agent that began the job has not finished it");
}

pub(super) fn click_through(lab: &TestLab) {
    let script = browser_scripts().join("crm.mjs");
    let during = |command: &[&str]| -> Answer {
        let mut node = lab.place.program("node", &[]);
        let seen = run(node
            .arg(&script)
            .arg(lab.address())
            .args([PASSWORD, ennead_tests::binary()])
            .args(command));
        print!("{}", seen.out);
        seen
    };

    // A script's name changes with its content.
    for page in ["Account", "Accounts", "Contacts", "Pipeline"] {
        let path = format!("apps/crm/frontend/src/{page}.tsx");
        lab.place.put(&path, &format!("{}console.debug('{}');\n", lab.place.get(&path), unique()));
    }
    lab.run("deploy --build-only crm-frontend").succeeds();

    during(&["deploy", "crm-frontend"]).succeeds();
    during(&["app", "rollback", "crm-frontend"]).succeeds();

    // Without the workers' copies, the same clicks must fail, or they would prove nothing.
    let copies = |verb: &str| {
        for worker in ["apps-app-1", "apps-app-2"] {
            lab.on_ok(worker, &format!("systemctl {verb} ennead-scripts"));
        }
    };
    copies("stop");
    let without = during(&["deploy", "crm-frontend"]);
    copies("start");
    assert!(without.out.contains("404 https://app.example.com/assets/"), "{without:?}");
}
