//! Tests the commands for faults and latency, in a lab that does not boot servers.

use ennead_tests::{Exit, Place, preset};

#[test]
fn faults_are_ordered_listed_and_ended() {
    let place = Place::with_lab("faults", preset("seed"), &["--remember-only"]);
    let partition =
        ["lab", "fault", "partition", "--from", "hil", "--to", "ash,us-east", "--one-way"];
    let created = place.ennead(&partition).succeeds();
    let id = created.out.trim().to_owned();

    let sold_out = [
        "lab",
        "fault",
        "api",
        "sold-out",
        "--server-type",
        "cx33",
        "--location",
        "hil",
        "--for",
        "1h",
    ];
    place.ennead(&sold_out).succeeds();

    let listed = place.run("lab fault list --json").succeeds().json();
    assert_eq!(listed[0]["fault"]["to"][1], "us-east", "{listed}");
    assert_eq!(listed[1]["fault"]["kind"], "sold_out", "{listed}");

    let table = place.run("lab fault list").succeeds().out;
    let lines: Vec<&str> = table.lines().map(str::trim).collect();
    assert!(lines[1].contains("partition") && lines[1].contains("to ash,us-east"), "{table}");
    assert!(lines[2].contains("sold-out") && lines[2].contains("server_type cx33"), "{table}");
    assert_eq!(place.lab_status()["faults"], 2);

    place.ennead(&["lab", "fault", "clear", &id]).succeeds();
    place.ennead(&["lab", "fault", "clear", &id]).fails_with(Exit::Usage).expect_error("not found");
    let nobody = ["lab", "fault", "freeze", "--servers", "nobody"];
    place.ennead(&nobody).fails_with(Exit::Usage).expect_error("nobody");

    place.run("lab fault clear").succeeds();
    let listed = place.run("lab fault list --json").succeeds().json();
    assert_eq!(listed, serde_json::json!([]));
    assert_eq!(place.lab_status()["faults"], 0);

    place.kill_daemon();
    assert_eq!(place.lab_status()["faults"], serde_json::Value::Null);
    place.run("lab fault list").fails_with(Exit::Usage).expect_hint("ennead lab up");

    let wrong = ["lab", "up", "--distance", "hil=30ms"];
    place.ennead(&wrong).fails_with(Exit::Usage).expect_error("fsn1:sin=30ms");
}
