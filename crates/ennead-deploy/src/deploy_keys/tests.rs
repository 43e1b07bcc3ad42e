//! What a key may do, and what is refused.

use ennead_audit::Verdict;
use jiff::SignedDuration;

use super::uses::Use;
use super::*;
use crate::oci;
use crate::testing::spec;

const HOUR: SignedDuration = SignedDuration::from_hours(1);
const START: Timestamp = Timestamp::UNIX_EPOCH;

fn grant(expires: Option<Timestamp>) -> Grant {
    let (name, apps) = ("ci".parse().unwrap(), vec!["shop".parse().unwrap()]);
    Grant { name, apps, expires, added: START, added_by: String::new() }
}

fn app(name: &str) -> App {
    spec(&format!("[apps.{name}]\nimage = \"page\"\n")).fleet.apps[name].clone()
}

/// Returns every kind of request about an application, written as clients of all versions send it.
fn requests(name: &str) -> Vec<Request> {
    let (shop, named) = (app("shop"), app(name));
    let sent = [
        json!({ "CheckDeploy": { "apps": [shop, named] } }),
        json!({ "Lacks": { "app": name, "digests": [] } }),
        json!({ "Put": { "app": name, "registry": 0 } }),
        json!({ "Deploy": { "app": named, "digest": "", "origin": Origin::default() } }),
        json!({ "Rollback": { "app": name } }),
        json!({ "Apps": { "app": name, "json": false } }),
        json!({ "Logs": { "app": name, "lines": 1, "follow": false } }),
        json!({ "Run": { "app": name, "detach": false, "command": [] } }),
    ];
    sent.map(|request| Request::find_in(&encode(REQUEST, &request)).unwrap()).into()
}

#[test]
fn a_key_is_refused_every_request_about_another_application() {
    for request in requests("shop") {
        assert!(grant(None).permit(&request).is_ok(), "{request:?}");
    }

    for request in requests("shop-admin") {
        let refused = grant(None).permit(&request).expect_err(&format!("{request:?}"));
        assert_eq!(refused.message, "the deploy key ci is not for shop-admin");
    }
}

#[test]
fn another_version_learns_which_to_install_even_if_its_request_is_unknown() {
    let from = |version: &str| {
        require_same_version(&format!("request-unknown {}", encode(VERSION, &version)))
    };
    assert!(from(version::OWN).is_ok());

    let install = format!("install ennead {}", version::OWN);
    assert_eq!(from("0.1.0").unwrap_err().hints, [install]);
    assert!(from("99.0.0").unwrap_err().hints.concat().contains("`ennead up`"));
}

#[test]
fn shell_commands_and_names_that_could_leave_their_place_are_no_requests() {
    let logs =
        |app| encode(REQUEST, &json!({ "Logs": { "app": app, "lines": 1, "follow": false } }));
    assert!(Request::find_in(&format!("exec {};", logs("shop"))).is_some());
    for command in ["", "bash -i", "request-", &logs("shop,app!=shop"), &logs("../shop")] {
        assert!(Request::find_in(command).is_none(), "{command}");
    }
}

#[test]
fn only_a_digest_reaches_the_address_of_a_blob() {
    let hash = "0a".repeat(32);
    assert!(oci::digest(&format!("sha256:{hash}")).is_ok());
    for text in [format!("sha256:{hash}0"), format!("sha256:../{hash:.61}"), hash] {
        assert!(oci::digest(&text).is_err(), "{text}");
    }
}

#[test]
fn a_key_cannot_deploy_under_another_name_or_control_a_terminal() {
    let [commit, subject, by] = ["1a2b --all", "fix\u{1b}[2J\n", "Ann"].map(str::to_owned);
    let claimed = Origin { commit, subject, has_changes: true, by, ancestors: Vec::new() };
    let origin = gateway::attributed(&claimed, &grant(None));
    assert_eq!(
        [origin.revision(), origin.subject, origin.by],
        ["1a2ba+changes", "fix[2J", "deploy key ci"]
    );
}

#[test]
fn a_change_is_copied_to_the_audit_log_only_once_it_can_no_longer_end() {
    let (who, command) = (grant(None).who(), "deploy shop".to_owned());
    let running = Use { who, command, began: START, will_end: true, ended: None };
    let later = START + HOUR;

    assert!(!running.is_over(&[grant(None)], later));
    assert!(!running.is_over(&[grant(Some(later + HOUR))], later));
    assert!(running.is_over(&[grant(Some(later))], later), "its key has expired");
    assert!(running.is_over(&[], later), "its key was removed");
    assert!(running.is_over(&[grant(None)], START + HOUR * 7), "it was interrupted");
    assert!(Use { ended: Some((later, Verdict::Done)), ..running }.is_over(&[grant(None)], later));
}
