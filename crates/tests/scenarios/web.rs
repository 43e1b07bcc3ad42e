//! FastAPI, agents and frontends through deploys and busy hours.

mod crm;
mod stopping;

use std::process::Command;

use super::checks::Checks;
use super::lab::{TestLab, in_repository, wait_until};
use ennead_tests::{Answer, command_output};

/// OpenSSH refuses a key without its last line break.
const KEY: &str = "the first line\n  the $second\n";

pub(super) fn add(checks: &mut Checks) {
    // The job goes on during the other checks.
    let crm = checks.run("the CRM is deployed", crm::deploy);
    let job = checks.after(&crm, "a deploy returns while an agent works", crm::begin_a_job);

    let shop = checks.run("a FastAPI application is deployed", |lab| {
        lab.place.ennead_with_input(&["secret", "set", "shop-key"], KEY).succeeds();
        lab.run("deploy shop rooms").succeeds();
    });
    for (name, case) in [
        ("secrets, headers and cookies arrive unchanged", vec!["values", KEY]),
        ("redirects stay below a stripped path", vec!["prefix"]),
        ("text is compressed, and streams are not held back", vec!["compression"]),
        ("a sticky client stays with its replica", vec!["sticky"]),
        ("busy replicas keep getting requests", vec!["busy"]),
        ("a request that needs too much memory leaves a replica alive", vec!["export"]),
        (
            "`app restart` fails no request",
            vec!["restart", ennead_tests::binary(), "app", "restart", "shop"],
        ),
    ] {
        checks.after(&shop, name, move |lab| users(lab, &case));
    }
    checks.after(&shop, "scripts and a stream outlast a deploy", |lab| {
        change_version(lab, "shop");
        users(lab, &["deploy", ennead_tests::binary(), "deploy", "shop"]);
    });
    checks.after(&shop, "pods reach an application on its own port", |lab| {
        for url in ["http://shop/echo", "http://shop:8000/echo"] {
            let get = ["app", "exec", "rooms", "--", "/ennead/busybox", "wget", "-qO-", url];
            lab.place.ennead(&get).succeeds();
        }
    });
    checks.after(&shop, "errors are found with their tracebacks", find_errors);
    checks.after(&shop, "a deploy adds a new redirect", add_a_redirect);
    checks.run("`secret remove` deletes only what nothing uses", remove_a_secret);
    checks.run("a plain print and a kill are in the log", stopping::kill_a_replica);

    checks.after(&crm, "Chromium clicks through a deploy and a rollback", crm::click_through);
    checks.after(&job, "the agent finishes its job of three minutes", crm::expect_the_answer);
    // Last, because it takes the room of finishing replicas.
    checks.run("three deploys in a row starve nobody", stopping::deploy_three_times);
}

pub(super) fn tables() -> String {
    include_str!("web/apps.toml").to_owned() + &crm::tables()
}

pub(super) fn build(lab: &TestLab) {
    copy_the_crm(lab);
    lab.place.put("shop.py", include_str!("web/shop.py"));
    lab.place.put("job.py", include_str!("web/job.py"));
    lab.run("deploy --build-only").succeeds();
}

/// Copies, because a deploy follows no link out of the project.
pub(super) fn copy_the_crm(lab: &TestLab) {
    let copy = r#"tar -C "$0" --exclude=node_modules --exclude=dist -c apps/crm | tar -x"#;
    run(lab.place.program("sh", &["-c", copy]).arg(in_repository("."))).succeeds();
}

fn run(command: &mut Command) -> Answer {
    command.output().unwrap().into()
}

/// Runs a case of `users.py`.
#[track_caller]
fn users(lab: &TestLab, case: &[&str]) {
    let mut python = lab.place.program("python3", &[]);
    python.arg(in_repository("crates/tests/scenarios/web/users.py"));
    print!("{}", run(python.arg(lab.address()).args(case)).succeeds().out);
}

/// Gives an application a `VERSION` that it has never had.
#[track_caller]
fn change_version(lab: &TestLab, app: &str) {
    let start = format!("VERSION = \"{app}-");
    lab.place.edit_spec(&start, &format!("{start}1"));
}

/// Returns a word that no earlier run on this platform has used.
fn unique() -> String {
    format!("n{}", jiff::Timestamp::now().as_second())
}

/// Waits until a search of the logs finds the text, and returns all that it finds.
#[track_caller]
fn wait_for_log(lab: &TestLab, search: &[&str], text: &str) -> String {
    let mut found = String::new();
    wait_until(&format!("the log has {text:?}"), || {
        found = lab.place.ennead(&[&["logs", "--since=1h"], search].concat()).succeeds().out;
        found.contains(text)
    });
    found
}

/// Returns the headers and the body of an answer.
fn request(lab: &TestLab, host: &str, path: &str) -> String {
    let (resolve, url) = (format!("{host}:443:{}", lab.address()), format!("https://{host}{path}"));
    command_output("curl", &["-ski", "--noproxy", "*", "-m", "60", "--resolve", &resolve, &url])
}

fn find_errors(lab: &TestLab) {
    let order = unique();
    request(lab, "app.example.com", &format!("/shop/fail?order={order}"));

    let mut found = String::new();
    for start in ["ERROR:root:refused", "unpaid", "ValueError: unknown"] {
        found = wait_for_log(lab, &["shop", "--level=error"], &format!("{start} {order}"));
    }
    let (_, since) = found.split_once(&order).unwrap();
    for part in ["Traceback (most recent call last)", "/app/shop.py", "raise ValueError"] {
        assert!(since.contains(part), "no {part:?} in {found}");
    }
    assert!(!found.contains("INFO:root:received"), "{found}");
}

fn add_a_redirect(lab: &TestLab) {
    let name = unique();
    let host = format!("{name}.example.com");
    let route = format!("\n[routes.{name}]\nhost = \"{host}\"\nredirect = \"app.example.com\"\n");
    lab.place.put("ennead.toml", &(lab.place.spec() + &route));
    lab.run("deploy shop").succeeds();

    wait_until("the new name redirects", || {
        request(lab, &host, "/offers").contains("location: https://app.example.com/offers")
    });
}

fn remove_a_secret(lab: &TestLab) {
    let (place, spec) = (&lab.place, lab.place.spec());
    let remove = || place.run("secret remove rooms-spare --confirm=rooms-spare");
    let is_listed = || place.run("secret list").succeeds().out.contains("rooms-spare");

    place.edit_spec("[apps.rooms]", "[apps.rooms]\nsecrets = [\"SPARE\"]");
    let set = place.ennead_with_input(&["secret", "set", "rooms-spare"], KEY);
    let refused = remove();
    lab.put_spec_back(&spec);
    set.succeeds();
    refused.expect_error("is still in use");

    assert!(is_listed());
    remove().succeeds();
    assert!(!is_listed());
}
