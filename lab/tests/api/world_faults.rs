//! Faults of servers and of the network between them, requested by name.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_lab::world::Harm;
use ennead_lab::world::harm::Side;
use serde_json::json;

use crate::client::{inject, lab, server_body};

#[tokio::test]
async fn a_partition_affects_both_directions_and_ends() {
    let lab = lab().await;
    let one = lab.make("one", json!({ "location": "hil" })).await;
    let two = lab.make("two", json!({ "location": "ash" })).await;

    let fault = json!({ "kind": "partition", "from": ["hil"], "to": ["two"], "one_way": false });
    let id = inject(&lab, fault.clone()).await;
    let (forward, backward) = (
        Harm::Partition { from: vec![one], to: vec![two] },
        Harm::Partition { from: vec![two], to: vec![one] },
    );
    assert_eq!(lab.lab.world.harm(), [forward.clone(), backward]);

    let listed = lab.get("/_lab/faults").await.ok();
    assert_eq!(listed["faults"][0], json!({ "id": id, "fault": fault }));

    assert_eq!(lab.delete(&format!("/_lab/faults/{id}")).await.status, 204);
    assert_eq!(lab.lab.world.harm(), []);
    lab.delete(&format!("/_lab/faults/{id}")).await.refused(404, "not_found");

    let fault = json!({ "kind": "partition", "from": ["us-west"], "to": ["ash"], "one_way": true });
    inject(&lab, fault).await;
    assert_eq!(lab.lab.world.harm(), [forward]);
    assert_eq!(lab.delete("/_lab/faults").await.status, 204);
    assert_eq!(lab.lab.world.harm(), []);
}

#[tokio::test]
async fn a_location_includes_new_servers_and_excludes_deleted_ones() {
    let lab = lab().await;
    inject(&lab, json!({ "kind": "cut", "servers": ["ash"], "side": "public" })).await;
    let cut = |servers: Vec<u64>| Harm::Cut { servers, side: Side::Public };
    assert_eq!(lab.lab.world.harm(), [cut(vec![])]);

    let body = server_body("late", json!({ "location": "ash" }));
    let made = lab.post("/servers", body).await.ok();
    let id = made["server"]["id"].as_u64().unwrap();
    lab.lab.quiet().await.unwrap();
    assert_eq!(lab.lab.world.harm(), [cut(vec![id])]);

    assert_eq!(lab.delete(&format!("/servers/{id}")).await.status, 200);
    let gone = wait_until(Duration::from_secs(10), Duration::from_millis(1), || async {
        if lab.lab.world.harm() == [cut(vec![])] { Ok(()) } else { Err("still cut".to_owned()) }
    });
    gone.await.unwrap();
}

#[tokio::test]
async fn a_fault_with_a_duration_ends_by_itself() {
    let lab = lab().await;
    lab.make("s", json!({})).await;

    let fault = json!({ "kind": "freeze", "servers": ["s"], "for_ms": 1 });
    inject(&lab, fault).await;
    let stock =
        json!({ "kind": "sold_out", "server_type": "ccx13", "location": "hil", "for_ms": 1 });
    inject(&lab, stock).await;

    let ended = wait_until(Duration::from_secs(10), Duration::from_millis(1), || async {
        let faults = lab.get("/_lab/faults").await.ok()["faults"].clone();
        if faults == json!([]) { Ok(()) } else { Err(faults.to_string()) }
    });
    ended.await.unwrap();
    assert_eq!(lab.lab.world.harm(), []);
}

#[tokio::test]
async fn impossible_faults_are_refused_and_not_listed() {
    let lab = lab().await;
    lab.make("s", json!({ "location": "ash" })).await;
    lab.make("t", json!({ "location": "hil" })).await;

    let loss =
        |percent: f64| json!({ "kind": "loss", "from": ["s"], "to": ["hil"], "percent": percent });
    lab.post("/_lab/faults", loss(101.0)).await.refused(422, "invalid_input");

    let nobody = json!({ "kind": "freeze", "servers": ["nobody"] });
    let refused = lab.post("/_lab/faults", nobody).await;
    refused.refused(422, "invalid_input");
    assert_eq!(refused.message(), "\"nobody\" is not a server, location or network zone");

    let unknown_field = json!({ "kind": "freeze", "servers": ["s"], "hard": true });
    lab.post("/_lab/faults", unknown_field).await.refused(400, "json_error");
    let bad_duration = json!({ "kind": "freeze", "servers": ["s"], "for_ms": "long" });
    lab.post("/_lab/faults", bad_duration).await.refused(400, "json_error");

    // The world refuses, so the previous faults stay active.
    inject(&lab, loss(50.0)).await;
    lab.lab.world.fail("set_harm", 1);
    let freeze = json!({ "kind": "freeze", "servers": ["s"] });
    lab.post("/_lab/faults", freeze).await.refused(422, "unsupported_error");
    assert_eq!(lab.get("/_lab/faults").await.ok()["faults"].as_array().unwrap().len(), 1);
    assert_eq!(lab.lab.world.harm().len(), 2);
}

#[tokio::test]
async fn a_dead_host_finishes_no_action_until_it_is_back() {
    let lab = lab().await;
    let dead = lab.make("dead", json!({})).await;
    let other = lab.make("other", json!({})).await;
    let id = inject(&lab, json!({ "kind": "dead_host", "servers": ["dead"] })).await;
    let status = async |server: u64| {
        lab.get(&format!("/servers/{server}")).await.ok()["server"]["status"].clone()
    };

    for server in [dead, other] {
        lab.post(&format!("/servers/{server}/actions/poweroff"), json!({})).await.ok();
    }
    let is_off =
        || async { if status(other).await == "off" { Ok(()) } else { Err(String::new()) } };
    wait_until(Duration::from_secs(10), Duration::from_millis(1), is_off).await.unwrap();
    assert_eq!(status(dead).await, "stopping");

    lab.delete(&format!("/_lab/faults/{id}")).await;
    lab.lab.quiet().await.unwrap();
    assert_eq!(status(dead).await, "off");
}
