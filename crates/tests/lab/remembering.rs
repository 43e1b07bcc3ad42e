//! Tests the lab's daemon, and commands that need no booted servers.

use ennead_tests::{Exit, Place, preset};

const REMEMBER: &[&str] = &["--remember-only"];

#[test]
fn a_plan_for_an_empty_cloud_shows_everything_and_changes_nothing() {
    let place = Place::with_lab("plan", preset("default"), REMEMBER);
    let first = place.run("plan --json").succeeds();
    let second = place.run("plan --json").succeeds();
    assert_eq!(first.out, second.out, "a plan is the same bytes while nothing changes");

    let plan = first.json();
    assert!(plan["blocked"].as_array().unwrap().is_empty(), "{first:?}");
    let ids: Vec<&str> = plan["steps"].as_array().unwrap().iter().map(id).collect();
    for wanted in [
        "cloud/network/crm-hil",
        "cloud/server/crm-svc-ash-2/create",
        "node/crm-app-hil-1/reach",
        "node/crm-svc-ash-2/etcd",
        "node/crm-ctrl-hil-1/haproxy",
        "node/crm-svc-hil-1/haproxy",
    ] {
        assert!(ids.contains(&wanted), "no {wanted} in {ids:?}");
    }

    place.run("plan").succeeds().prints("crm-ctrl-hil-1");
    assert!(place.servers().is_empty(), "a plan makes no server");

    place.run("up --dry-run").succeeds();
    assert!(place.servers().is_empty(), "nor does a rehearsed up");
}

fn id(step: &serde_json::Value) -> &str {
    step["id"].as_str().unwrap()
}

#[test]
fn a_wrong_token_is_a_usage_error_that_says_what_to_do() {
    let place = Place::with_lab("token", preset("seed"), REMEMBER);
    place.put("token", &"x".repeat(64));
    place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    // When it is configured by URL, the lab is like any other cloud: only `endpoint = "lab"` finds
    // the lab's own token.
    place.edit_spec("endpoint = \"lab\"", &format!("endpoint = \"{}\"", place.endpoint()));

    place.edit_spec("[platform]\n", "[platform]\naccept_risks = [\"no-bucket\", \"no-alerts\"]\n");
    place.edit_spec("drills = \"lab\"", "drills = true");

    let (down, drill) = (["down", "--confirm", "seed"], ["drill", "power-loss", "--yes"]);
    for verb in [&["plan"][..], &["up"], &["status"], &down, &drill] {
        let answer = place.ennead(verb).fails_with(Exit::Usage);
        let answer = answer.expect_error("token").expect_hint("token");
        assert!(!answer.err.contains(&"x".repeat(64)), "a token is never shown: {answer:?}");
    }
}

#[test]
fn a_lab_without_a_daemon_is_named_with_a_hint_to_start_it() {
    let place = Place::with_lab("gone", preset("seed"), REMEMBER);
    place.kill_daemon();
    let answer = place.run("plan").fails_with(Exit::Usage);
    answer.expect_error(&place.endpoint()).expect_hint("ennead lab up");

    place.run("lab up --remember-only").succeeds();
    place.run("plan").succeeds();

    place.run("lab down").succeeds();
    place.run("plan").fails_with(Exit::Usage).expect_error("no lab").expect_hint("ennead lab up");
    place.run("lab status").fails_with(Exit::Usage).expect_error("no lab");
    // Removing it again is not an error.
    place.run("lab down").succeeds();
}

#[test]
fn deleting_a_platform_requires_its_name_or_yes() {
    let place = Place::with_lab("down", preset("seed"), REMEMBER);
    let nothing = place.run("down").succeeds();
    assert!(nothing.err.contains("nothing"), "{nothing:?}");

    let mut up = place.start(&["up"]);
    up.wait_for("power on seed-3");
    up.kill();
    let servers = place.servers();
    assert!(!servers.is_empty());

    let refused = place.run("down").fails_with(Exit::Usage).expect_error("not confirmed");
    refused.expect_hint("--confirm seed");

    // A script that names a different platform from the spec in this directory deletes nothing.
    place.run("down --confirm shop").fails_with(Exit::Usage).expect_error("not confirmed");
    // Without a terminal, there is no question: a script must use `--confirm`.
    place
        .ennead_with_input(&["down"], "seed\n")
        .fails_with(Exit::Usage)
        .expect_error("not confirmed");
    assert_eq!(place.servers(), servers);

    place.run("down --confirm seed").succeeds();
    assert!(place.servers().is_empty());
}

#[test]
fn the_specs_of_a_removed_lab_are_not_older_ones_in_the_next() {
    let place = Place::with_lab("again", preset("seed"), REMEMBER);
    let up_until = |text| {
        let mut up = place.start(&["up"]);
        up.wait_for(text);
        up.kill();
    };
    up_until("power on seed-3");
    place.run("lab down").succeeds();
    place.run("lab up --remember-only").succeeds();

    // As on a second way through the tutorial, a later spec is one that the first lab has run.
    let known = place.spec();
    place.put("ennead.toml", &format!("{known}\n# Another text.\n"));
    up_until("power on seed-3");
    place.put("ennead.toml", &known);
    up_until("steps, generation");
}

#[test]
fn labs_beside_each_other_do_not_see_each_other() {
    let one = Place::with_lab("beside-a", preset("seed"), REMEMBER);
    let two = Place::with_lab("beside-b", preset("seed"), REMEMBER);
    assert_ne!(one.endpoint(), two.endpoint());
    assert_ne!(one.token(), two.token());

    let mut up = one.start(&["up"]);
    up.wait_for("power on seed-3");
    up.kill();
    assert!(!one.servers().is_empty());
    assert!(two.servers().is_empty());

    two.ennead(&["lab", "down"]).succeeds();
    assert!(!one.servers().is_empty());

    // One lab's token is not valid in another.
    two.ennead(&["lab", "up", "--remember-only"]).succeeds();
    let endpoint = two.endpoint();
    one.ennead(&["--endpoint", &endpoint, "plan"]).fails_with(Exit::Usage).expect_error("token");
}

#[test]
fn an_interrupted_up_stops_and_status_shows_what_is_missing() {
    let place = Place::with_lab("interrupt", preset("seed"), REMEMBER);
    let mut up = place.start(&["up"]);
    up.wait_for("power on seed-3");

    up.interrupt();
    up.wait_for("Stopping");
    up.interrupt();
    assert_eq!(up.end().code, 130, "a second interrupt ends it at once");

    let status = place.run("status").fails_with(Exit::Findings);
    assert!(status.out.contains("unknown: seed-1: "), "{status:?}");
    assert!(status.out.contains("NOT healthy"), "{status:?}");
}
