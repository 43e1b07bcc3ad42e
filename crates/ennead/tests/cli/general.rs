//! Tests options, exit codes and messages without a lab.

use ennead_tests::{Answer, Exit, Place, preset};

#[test]
fn a_wrong_command_line_is_a_usage_error() {
    let place = Place::new("cli", "");
    place.ennead(&[]).fails_with(Exit::Usage);
    place.run("fly").fails_with(Exit::Usage);
    place.run("ssh No_Name").fails_with(Exit::Usage);
    place.run("drill power-loss --runs 0").fails_with(Exit::Usage);
}

#[test]
fn drills_are_listed_and_what_only_a_lab_can_do_is_refused_elsewhere() {
    let place = Place::new("cli", preset("default"));
    let listed = place.run("drill list").succeeds();
    for name in ["power-loss", "site-loss", "process-kill", "freeze", "switchover", "partition"] {
        assert!(listed.out.contains(name), "{name}: {listed:?}");
    }

    place.put("token", &"x".repeat(64));
    place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    place.edit_spec("endpoint = \"lab\"", "endpoint = \"http://127.0.0.1:1/v1\"");
    place.run("drill power-loss --yes").fails_with(Exit::DrillFailed).expect_hint("drills = true");

    place.edit_spec("drills = \"lab\"", "drills = true");
    for drill in ["power-loss", "lb-loss", "soak"] {
        place.ennead(&["drill", drill]).fails_with(Exit::Usage).expect_error("not confirmed");
    }

    for drill in [&["freeze"][..], &["dead-host"], &["power-loss", "--without-api"]] {
        let refused = place.ennead(&[&["drill", "--yes"], drill].concat()).fails_with(Exit::Usage);
        refused.expect_error("in the lab only").expect_hint("endpoint = \"lab\"");
    }

    let refused = place.run("drill site-loss --site nowhere --yes").fails_with(Exit::Usage);
    refused.expect_error("nowhere");
    let refused = place.run("drill site-loss --site ash --yes").fails_with(Exit::DrillFailed);
    refused.expect_error("4 of 5 etcd voters");
}

#[test]
fn drills_refuse_an_application_that_their_requests_would_not_reach() {
    let apps = "[apps.mailer]\nimage = \"mailer\"\n\
                [apps.rest]\nimage = \"rest\"\nport = 80\npath = \"/rest\"\napi_key = true\n";
    let place = Place::new("cli", &[preset("compact"), apps].concat());
    place.put("token", &"x".repeat(64));
    place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    place.edit_spec("endpoint = \"lab\"", "endpoint = \"http://127.0.0.1:1/v1\"");
    place.edit_spec("drills = \"lab\"", "drills = true");

    for (drill, app) in [("app-node-loss", "mailer"), ("update-under-load", "rest")] {
        let refused =
            place.ennead(&["drill", drill, "--app", app, "--yes"]).fails_with(Exit::Usage);
        refused.expect_error(&format!("cannot reach {app}")).expect_hint("`host`");
    }
}

#[test]
fn init_writes_a_spec_without_errors_and_never_replaces_one_unasked() {
    let place = Place::new("cli", "");
    for name in ennead_spec::PRESETS.map(|preset| preset.name) {
        let path = format!("{name}.toml");
        place.ennead(&["--spec", &path, "init", "--preset", name]).succeeds();
        place.ennead(&["--spec", &path, "check"]).succeeds();
        place
            .ennead(&["--spec", &path, "init"])
            .fails_with(Exit::Usage)
            .expect_error("exists already");
        place.ennead(&["--spec", &path, "init", "--force"]).succeeds();
    }
}

#[test]
fn the_first_line_of_a_new_spec_names_its_schema() {
    let place = Place::new("cli", "");
    place.run("init --force").succeeds();
    let spec = place.spec();
    let schema = spec.lines().next().unwrap().strip_prefix("#:schema ").unwrap();
    assert!(place.get(schema).contains("\"private_prefix\""));

    place.put(schema, "old");
    place.put("ennead.toml", "own");
    place.run("init --schema").succeeds();
    assert!(place.get(schema).contains("\"private_prefix\"") && place.spec() == "own");
}

#[test]
fn init_compares_the_presets() {
    let output = Place::new("cli", "").ennead(&["init", "--force"]).succeeds().out;
    let rows: Vec<String> =
        output.lines().map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect();

    for row in [
        "staging 2 shared nbg1 from 66 all nothing fits",
        "seed 3 shared fsn1 71 database 1 server fits",
        "europe 5 shared fsn1 hel1 nbg1 from 156 all 1 server, any site fits",
        "default 9 dedicated ash hil from 932 all 2 servers, site hil ask first",
    ] {
        assert!(rows.iter().any(|line| line == row), "{output}");
    }
    let mut table = output.lines().take_while(|line| !line.is_empty());
    assert!(table.all(|line| line.len() <= 100), "{output}");
}

#[test]
fn the_former_preset_any_two_writes_the_default_and_says_what_differs() {
    let place = Place::new("cli", "");
    place.run("init --force --preset any-two").succeeds().says("`synchronous_node_count = 3`");
    assert!(place.spec().ends_with(preset("default")));
}

#[test]
fn an_unknown_preset_is_answered_with_the_known_ones() {
    let answer =
        Place::new("cli", "").ennead(&["init", "--preset", "any-site"]).fails_with(Exit::Usage);
    assert!(answer.err.contains("europe"), "{answer:?}");
}

#[test]
fn a_missing_spec_says_how_to_get_one() {
    let place = Place::new("cli", "");
    let answer = place.run("--spec nowhere.toml check").fails_with(Exit::Usage);
    answer.expect_error("nowhere.toml").says("ennead --spec nowhere.toml init");
}

#[test]
fn error_findings_stop_everything_with_one_line_each() {
    let place = Place::new("cli", &preset("seed").replace("private_prefix", "privat_prefix"));
    let answer = place.run("check").fails_with(Exit::Findings);
    assert!(answer.out.contains("did you mean"), "{answer:?}");

    for verb in ["plan", "up", "status"] {
        place.ennead(&[verb]).fails_with(Exit::Findings).says("privat_prefix");
    }

    let findings = place.run("check --json").fails_with(Exit::Findings).json();
    assert!(findings.as_array().unwrap().iter().any(|it| it["severity"] == "error"));
}

#[test]
fn an_unreachable_endpoint_is_named() {
    let place = Place::new("cli", preset("seed"));
    let answer = place.run("plan").fails_with(Exit::Usage).expect_error("lab");
    assert!(answer.err.contains("ennead lab up"), "{answer:?}");

    // Nothing listens on port 9 of the loopback interface.
    let mut command = place.command(&["--endpoint", "http://127.0.0.1:9/v1", "plan"]);
    let answer: Answer = command.env("HCLOUD_TOKEN", "x".repeat(64)).output().unwrap().into();
    answer.fails_with(Exit::Usage).expect_error("http://127.0.0.1:9/v1");
}

#[test]
fn the_cases_of_drill_all_are_listed_without_a_cloud() {
    let place = Place::new("cli", preset("default"));
    let listed = place.run("drill all --dry-run --only site,restore").succeeds();
    let listed = listed.prints("site:hil  writes may stop for 27 s").prints("restore");
    assert!(!listed.out.contains("pair:"), "{listed:?}");

    let refused = place.run("drill all --dry-run --only site:ash").fails_with(Exit::Usage);
    refused.expect_error("no case begins with").expect_hint("--dry-run");
}
