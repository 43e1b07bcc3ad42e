//! Tests the commands for a lab's limits and pace.

use ennead_tests::{Exit, Place, preset};

#[test]
fn limits_and_pace_are_kept() {
    let options = ["--remember-only", "--limits", "new-account"];
    let place = Place::with_lab("limits", preset("seed"), &options);
    let config = || std::fs::read_to_string(place.lab_dir().join("lab.json")).unwrap();
    assert!(config().contains("\"servers\": 5"), "{}", config());
    assert!(config().contains("\"dedicated_servers\": 8"), "{}", config());

    // The same options change nothing. A new option restarts the daemon.
    place.run("lab up --remember-only").succeeds();
    let daemon = place.daemon();
    place.run("lab up --remember-only --pace real").succeeds();
    assert_ne!(place.daemon(), daemon);
    assert!(config().contains("\"pace\": \"real\""), "{}", config());
    assert!(config().contains("\"servers\": 5"), "{}", config());

    place.run("lab up --limits many").fails_with(Exit::Usage);
}

#[test]
fn a_live_check_finds_what_would_stop_up_and_buys_nothing() {
    let options = ["--remember-only", "--limits", "new-account"];
    let place = Place::with_lab("live", preset("default"), &options).without_artifacts();
    let codes = |exit: Exit| {
        let findings = place.run("check --live --json").expect_code(exit as i32).json();
        let findings = findings.as_array().unwrap().iter();
        findings
            .map(|it| format!("{} {}\n", it["code"], it["message"]))
            .collect::<Vec<_>>()
            .concat()
    };

    let findings = codes(Exit::Done);
    assert!(
        findings.contains("must allow 9 servers") && findings.contains("zone-not-delegated"),
        "{findings}"
    );

    let fault = |words: &str| {
        let words: Vec<&str> =
            ["lab", "fault", "api"].into_iter().chain(words.split(' ')).collect();
        place.ennead(&words).succeeds();
    };

    fault("sold-out --server-type ccx23 --location hil");
    fault("refuse --method POST --path /ssh_keys --code token_readonly");
    let spec = place.spec();
    place.edit_spec("make_zone =", "# make_zone =");
    let findings = codes(Exit::Findings);
    for wanted in ["ccx23 is sold out in hil", "token-read-only", "no DNS zone for it"] {
        assert!(findings.contains(wanted), "{findings}");
    }

    place.run("lab fault clear").succeeds();
    fault("refuse --method POST --path /ssh_keys --code forbidden");
    assert!(codes(Exit::Findings).contains("token-read-only"));
    assert!(place.servers().is_empty() && !place.path().join("ennead.secrets.age").exists());

    place.run("lab fault clear").succeeds();
    place.put("ennead.toml", &spec);
    let mut up = place.start(&["up"]);
    up.wait_for("resource_limit_exceeded");
    up.interrupt();
    up.end().fails_with(Exit::ApplyFailed).expect_hint("a month until `ennead down`");
}

#[test]
fn outside_the_lab_up_checks_and_asks_before_it_buys() {
    let place = Place::with_lab("buys", preset("seed"), &["--remember-only"]);
    // With an endpoint and a token, ennead treats the lab like any other cloud.
    place.put("token", &place.token());
    place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    place.edit_spec("endpoint = \"lab\"", &format!("endpoint = {:?}", place.endpoint()));

    place.run("up --yes").fails_with(Exit::Findings).says("no backup is in a bucket");
    place.edit_spec("[platform]\n", "[platform]\naccept_risks = [\"no-bucket\", \"no-alerts\"]\n");

    let unconfirmed = place.run("up").fails_with(Exit::Usage).expect_hint("--yes");
    for words in ["+3 server cpx22 in fsn1", "from 0.00 to ", "ssh-from-everywhere"] {
        assert!(unconfirmed.err.contains(words), "{words}: {unconfirmed:?}");
    }

    let sold_out =
        ["lab", "fault", "api", "sold-out", "--server-type", "cpx22", "--location", "fsn1"];
    place.ennead(&sold_out).succeeds();
    place.run("up --yes").fails_with(Exit::Findings).says("cpx22 is sold out");
    assert!(place.servers().is_empty());

    place.run("lab fault clear").succeeds();
    let mut up = place.start(&["up", "--yes"]);
    up.wait_for("power on seed-3");
    assert!(!place.servers().is_empty());
}
