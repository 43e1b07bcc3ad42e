//! Restarts of the daemon.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_lab::serve::ServeOptions;
use ennead_lab::world::memory::MemoryWorld;
use serde_json::json;

use crate::client::{Lab, lab_on};
use crate::zones::make_zone;

struct StateDir {
    _scratch: tempfile::TempDir,
    path: Utf8PathBuf,
}

fn state_dir() -> StateDir {
    let scratch = tempfile::tempdir().unwrap();
    let path = Utf8PathBuf::from_path_buf(scratch.path().join("lab")).unwrap();
    StateDir { _scratch: scratch, path }
}

impl StateDir {
    async fn lab(&self, world: &Arc<MemoryWorld>) -> Lab {
        let state_dir = Some(self.path.clone());
        lab_on(ServeOptions { state_dir, ..ServeOptions::default() }, Arc::clone(world)).await
    }

    #[expect(clippy::disallowed_methods, reason = "a test looks at what was written")]
    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.path.join(name)).unwrap().trim().to_owned()
    }
}

#[tokio::test]
async fn endpoint_and_token_are_stored_for_clients() {
    let (dir, world) = (state_dir(), Arc::new(MemoryWorld::new()));
    let lab = dir.lab(&world).await;

    assert_eq!(dir.file("endpoint"), lab.lab.endpoint);
    let token = dir.file("token");
    assert_eq!((token.len(), token.as_str()), (64, lab.lab.token.text()));

    for secret in ["token", "state.json"] {
        let mode = fs::metadata(dir.path.join(secret)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{secret}");
    }

    lab.lab.end().await;
    let again = dir.lab(&world).await;
    assert_eq!(again.lab.token.text(), token);
}

#[tokio::test]
async fn objects_are_kept_and_stopped_servers_are_off() {
    let (dir, world) = (state_dir(), Arc::new(MemoryWorld::new()));
    let lab = dir.lab(&world).await;
    let network = lab.network("n", "10.0.0.0/16").await;
    let alive = lab.make("alive", json!({ "networks": [network] })).await;
    let dead = lab.make("dead", json!({ "networks": [network] })).await;
    lab.lab.end().await;
    world.lose_power(dead);

    let lab = dir.lab(&world).await;
    assert_eq!(lab.server(alive).await["status"], "running");
    assert_eq!(lab.server(dead).await["status"], "off");
    assert_eq!(lab.server(dead).await["private_net"][0]["ip"], "10.0.0.3");
    lab.lab.quiet().await.unwrap();
    assert_eq!(lab.act(dead, "poweron", json!({})).await["status"], "success");
}

#[tokio::test]
async fn after_a_crash_of_the_machine_the_world_is_restored() {
    let dir = state_dir();
    let lab = dir.lab(&Arc::new(MemoryWorld::new())).await;
    let network = lab.network("n", "10.0.0.0/16").await;
    let server = lab.make("s", json!({ "networks": [network] })).await;

    let volume = json!({ "name": "v", "size": 10, "server": server, "automount": true });
    let created = lab.post("/volumes", volume).await.ok();
    lab.ended(&created["next_actions"][0]).await;
    lab.lab.end().await;

    let world = Arc::new(MemoryWorld::new());
    let lab = dir.lab(&world).await;
    assert_eq!(lab.server(server).await["status"], "off");
    assert_eq!(lab.act(server, "poweron", json!({})).await["status"], "success");
    assert_eq!(world.server(server).unwrap().attachments[0].network, network);
    lab.lab.quiet().await.unwrap();
    let volume = world.volume(created["volume"]["id"].as_u64().unwrap()).unwrap();
    assert_eq!(volume.place.map(|place| (place.server, place.automount)), Some((server, true)));
}

#[tokio::test]
async fn zones_are_published_again() {
    let dir = state_dir();
    let lab = dir.lab(&Arc::new(MemoryWorld::new())).await;
    make_zone(&lab, "example.com", json!({})).await;
    let published = lab.lab.world.zone("example.com");
    lab.lab.end().await;

    // The name server's zones are lost when the daemon stops.
    let world = Arc::new(MemoryWorld::new());
    let lab = dir.lab(&world).await;
    lab.lab.quiet().await.unwrap();
    assert_eq!(world.zone("example.com"), published);
    assert_eq!(world.names().zones(), ["example.com"]);
    assert_eq!(lab.get("/zones/example.com").await.ok()["zone"]["status"], "ok");
}

#[tokio::test]
async fn an_interrupted_action_is_repeated() {
    let (dir, world) = (state_dir(), Arc::new(MemoryWorld::new()));
    let lab = dir.lab(&world).await;
    let server = lab.make("s", json!({})).await;

    // A kill leaves the stored state behind, in which the action is still running.
    world.slow("power_off", 1, Duration::from_millis(300));
    let begun = lab.post(&format!("/servers/{server}/actions/poweroff"), json!({})).await.ok();
    let snapshot = dir.file("state.json");
    lab.lab.end().await;
    #[expect(clippy::disallowed_methods, reason = "a test simulates a crash")]
    fs::write(dir.path.join("state.json"), snapshot).unwrap();

    let lab = dir.lab(&world).await;
    assert_eq!(lab.ended(&begun["action"]).await["status"], "success");
    assert_eq!(lab.server(server).await["status"], "off");
    let cuts = world.calls().iter().filter(|call| call.starts_with("power_off")).count();
    assert_eq!(cuts, 2);
}

#[tokio::test]
async fn only_loopback_is_served() {
    let bind = "0.0.0.0:0".parse().unwrap();
    let options = ServeOptions { bind, ..ServeOptions::default() };
    let error = ennead_lab::lab_in_memory_with(options, Arc::new(MemoryWorld::new())).await;
    assert_eq!(error.unwrap_err().to_string(), "0.0.0.0:0 is not a loopback address");
}

#[tokio::test]
async fn after_a_crash_addresses_and_filters_come_back() {
    let dir = state_dir();
    let lab = dir.lab(&Arc::new(MemoryWorld::new())).await;
    let network = lab.network("n", "10.0.0.0/16").await;
    let server = lab.make("s", json!({ "networks": [network] })).await;

    let firewall = json!({ "name": "f", "apply_to": [{ "type": "server",
                           "server": { "id": server } }] });
    lab.post("/firewalls", firewall).await.ok();

    let floating = json!({ "type": "ipv4", "server": server });
    let floating = lab.post("/floating_ips", floating).await.ok()["floating_ip"]["ip"].clone();
    let floating = floating.as_str().unwrap().parse().unwrap();

    lab.lab.quiet().await.unwrap();
    lab.lab.end().await;

    // The first round restores everything in a new world. In the second, the server is still
    // running.
    let world = Arc::new(MemoryWorld::new());
    for is_running in [false, true] {
        let lab = dir.lab(&world).await;
        lab.lab.quiet().await.unwrap();

        let simulated = world.server(server).unwrap();
        assert_eq!(simulated.is_running, is_running);
        assert!(simulated.filter.is_some());
        assert_eq!(world.floating(floating), Some(server));

        if !is_running {
            lab.act(server, "poweron", json!({})).await;
        }
        world.forget_public_side();
        lab.lab.end().await;
    }
}
