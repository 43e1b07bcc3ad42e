//! Sequences that only a few seeds draw: a request overtakes a job that has no action, and so locks nothing.

use ennead_lab::state::server::Status;

use super::Play;

/// Endings of a job, for [`Play::finish`].
const FAILS: u8 = 0;
const SUCCEEDS: u8 = 9;

/// Returns a play, and the id of its running server.
fn with_a_server() -> (Play, u64) {
    let play = Play::new();
    let server = play.state.servers.values().find(|server| server.name == "full").unwrap().id;
    (play, server)
}

#[test]
fn a_server_that_is_deleted_during_a_reboot_stays_deleting() {
    let (mut play, server) = with_a_server();
    play.send(&format!("POST /servers/{server}/actions/reboot {{}}"));
    play.settle();
    play.state.note_stopped(server);
    play.finish(0, SUCCEEDS);
    play.send(&format!("DELETE /servers/{server}"));
    play.finish(0, SUCCEEDS);
    assert_eq!(play.state.servers[&server].status, Status::Deleting);
    play.finish(0, FAILS);
    assert_eq!(play.state.servers[&server].status, Status::Running);
}

#[test]
fn the_repair_of_a_deleted_floating_ip_leaves_the_next_one_alone() {
    let (mut play, server) = with_a_server();
    let old = *play.state.floating_ips.keys().next().unwrap();
    play.send(&format!(r#"POST /floating_ips/{old}/actions/assign {{"server":{server}}}"#));
    play.finish(0, FAILS);
    play.send(&format!("DELETE /floating_ips/{old}"));
    play.send(&format!(r#"POST /floating_ips {{"type":"ipv4","server":{server}}}"#));
    play.finish(1, SUCCEEDS);
    play.settle();
    play.world.check(&play.state);
}
