//! Tests a public load balancer without booting a server: a real HAProxy from the servers' image,
//! with the configuration from a snapshot.

use std::path::Path;

use super::image::run_in_image;

const CASE: &str = "../ennead-components/src/haproxy/cases/behind-proxies.snap";

#[test]
fn visitors_are_known_by_their_addresses_and_may_take_ten_minutes() {
    run("visitors.py");
}

#[test]
fn names_that_lead_here_get_certificates_and_others_are_reported() {
    run("certificates.py");
}

#[test]
fn one_address_uses_up_neither_connections_nor_memory_and_an_office_is_served() {
    for node in ["small-node", "crowded-node"] {
        let case = format!("../ennead-components/src/haproxy/cases/{node}.snap");
        run_in_image(&format!("floods.py {node}"), &[&case]);
    }
}

#[test]
fn one_address_fills_no_log_and_keeps_no_worker_busy() {
    run_in_image("strangers.py", &["../ennead-components/src/haproxy/cases/small-node.snap"]);
}

#[test]
fn supabase_gets_a_jwt_for_each_of_its_opaque_keys() {
    run_in_image("api_keys.py", &[CASE]);
}

#[test]
fn applications_get_what_was_sent_and_pages_find_their_scripts() {
    run_in_image("applications.py", &["../ennead-components/src/haproxy/cases/small-node.snap"]);
}

#[track_caller]
fn run(test: &str) {
    assert!(Path::new("/usr/bin/pebble").exists(), "NOT RUN: the package pebble is missing");
    run_in_image(test, &[CASE, "/usr/bin/pebble"]);
}
