//! Tests of certificates as an operator sees them.

use std::time::Duration;

use super::*;
use crate::LeafRequest;

const DAY: Duration = Duration::from_hours(24);

fn now() -> Timestamp {
    "2026-11-23T12:00:00Z".parse().unwrap()
}

fn wanted() -> Requirements {
    let mut wanted = Requirements::nothing("demo", []);
    for name in ["etcd/a", "etcd/b", "postgres/a"] {
        let request = LeafRequest {
            common_name: name.into(),
            organization: String::new(),
            dns_names: vec!["localhost".into()],
            addresses: Vec::new(),
            usage: Usage::Server,
        };
        wanted.leaves.insert(name.to_owned(), request);
    }
    wanted
}

fn founded() -> Vault {
    let mut vault = Vault::new();
    vault.ensure(&wanted(), now()).unwrap();
    vault
}

fn findings(vault: &Vault, at: Timestamp) -> Vec<(String, String)> {
    let findings = vault.certificate_findings(at).into_iter();
    findings.map(|one| (one.code, one.place)).collect()
}

#[test]
fn only_picked_certificates_are_reissued() {
    let mut vault = founded();
    let before = vault.clone();

    let picked = |name: &str, node: &str| name == "etcd" && node == "b";
    assert_eq!(vault.reissue(&wanted(), now(), picked).unwrap(), 1);
    for (name, leaf) in &vault.leaves {
        let same = leaf.certificate == before.leaves[name].certificate;
        assert_eq!(same, name != "etcd/b", "{name}");
    }

    assert_eq!(vault.reissue(&wanted(), now(), |_, node| node == "nowhere").unwrap(), 0);
}

#[test]
fn an_old_certificate_is_recorded_until_its_node_has_the_new_one() {
    let mut vault = founded();
    let first = vault.clone();
    let later = now() + DAY * 5;
    vault.reissue(&wanted(), later, |_, _| true).unwrap();
    let second = vault.clone();
    vault.reissue(&wanted(), later + DAY, |name, _| name == "etcd").unwrap();

    let on_node = |vault: &Vault| vault.certificates().map(|one| one.on_node).collect::<Vec<_>>();
    let oldest = Some(first.leaves["etcd/a"].life());
    assert_eq!(on_node(&vault), [oldest; 3], "the oldest that may still be there");

    // A run that began before the last ones were issued has installed only the third.
    assert!(vault.confirm_rolled_out(&second));
    assert_eq!(on_node(&vault), [oldest, oldest, None]);

    let all = vault.clone();
    assert!(vault.has_unconfirmed_certificates() && vault.confirm_rolled_out(&all));
    assert!(!vault.has_unconfirmed_certificates() && !vault.confirm_rolled_out(&all));
}

#[test]
fn a_certificate_is_reported_sixty_days_before_its_end_until_its_node_has_another() {
    let mut vault = founded();
    assert_eq!(findings(&vault, now() + DAY * 337), []);

    let due = now() + DAY * 339;
    let all: Vec<_> = ["etcd/a", "etcd/b", "postgres/a"]
        .map(|name| ("certificate-ends-soon".to_owned(), format!("certificates.{name}")))
        .to_vec();
    assert_eq!(findings(&vault, due), all);

    // Renewed in the vault, but not on the nodes: the warning has to stay.
    assert!(!vault.ensure_present(&wanted(), due).unwrap());
    vault.ensure(&wanted(), due).unwrap();
    assert_eq!(findings(&vault, due), all);

    let ended = vault.certificate_findings(now() + DAY * 399);
    assert!(ended.iter().all(|one| one.code == "certificate-ended"), "{ended:?}");

    let deployed = vault.clone();
    vault.confirm_rolled_out(&deployed);
    assert_eq!(findings(&vault, due), []);
}
