//! Tests what `drill new-project` buys and leaves behind, against a cloud that boots no servers.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use ennead_tests::{Exit, Place, command_output, preset, require_a_machine_for_servers};

const KINDS: [&str; 7] =
    ["servers", "floating_ips", "networks", "firewalls", "placement_groups", "ssh_keys", "zones"];

/// Returns a project that is in use: it has a server, and a zone with a record.
fn project(name: &str) -> Place {
    // The trial builds an image, which needs namespaces.
    require_a_machine_for_servers();
    let place = Place::with_lab(name, preset("seed"), &["--remember-only"]).without_artifacts();
    let server = json!({ "name": "old", "server_type": "cx23", "image": "debian-13" });
    request(&place, "/servers", Some(&server));
    request(&place, "/zones", Some(&json!({ "name": "example.com", "mode": "primary" })));
    place
}

fn request(place: &Place, path: &str, body: Option<&Value>) -> Value {
    let (url, token) = (format!("{}{path}", place.endpoint()), place.token());
    let body = body.map(Value::to_string);
    let mut args = vec!["-s", "--noproxy", "*", "--oauth2-bearer", &token, &url];
    args.extend(
        body.iter().flat_map(|body| ["--header", "Content-Type: application/json", "--data", body]),
    );
    let answer: Value = serde_json::from_str(&command_output("curl", &args)).unwrap();
    assert!(answer["error"].is_null(), "{path}: {answer}");
    answer
}

/// Returns the IDs of all objects, and the names of the zone's records.
fn contents(place: &Place) -> Vec<String> {
    let list = |path: &str, kind: &str| {
        let listed = request(place, path, None);
        listed[kind].as_array().unwrap().iter().map(|it| format!("{kind} {}", it["id"])).collect()
    };
    let objects = KINDS.iter().flat_map(|kind| -> Vec<String> { list(&format!("/{kind}"), kind) });
    objects.chain(list("/zones/example.com/rrsets", "rrsets")).collect()
}

fn trials(place: &Place) -> Vec<std::path::PathBuf> {
    let all = std::fs::read_dir(place.path()).unwrap().map(|entry| entry.unwrap().path());
    all.filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with("trial-")).collect()
}

#[test]
fn it_shows_the_price_and_buys_nothing_without_consent() {
    let place = project("trial-asks");
    let before = contents(&place);

    let refused = place.run("drill new-project --domain example.com").fails_with(Exit::Usage);

    assert!(refused.err.contains("A whole month would cost"), "{refused:?}");
    assert_eq!((contents(&place), trials(&place)), (before, Vec::new()));
}

#[test]
fn ctrl_c_deletes_what_it_made_and_nothing_else() {
    let place = project("trial-stops");
    let before = contents(&place);

    // A name in a zone that exists, and a domain that needs a zone.
    for domain in ["example.com", "example.org"] {
        let mut running =
            place.start_as_in_the_cloud(&["drill", "new-project", "--domain", domain, "--yes"]);
        running.wait_for("build the platform");

        // These servers never answer, so `drill new-project` is stuck waiting for them.
        let deadline = Instant::now() + Duration::from_mins(5);
        while place.servers().iter().filter(|(.., state)| state == "running").count() < 6 {
            assert!(Instant::now() < deadline, "no servers were created");
            std::thread::sleep(Duration::from_millis(200));
        }

        running.interrupt();

        running.end().fails_with(Exit::DrillFailed);
        assert_eq!(contents(&place), before);
    }

    for trial in trials(&place) {
        let report = std::fs::read_to_string(trial.join("report.md")).unwrap();
        assert!(report.contains("| build the platform | FAILED |"), "{report}");
        assert!(!report.contains(&place.token()));
    }
}
