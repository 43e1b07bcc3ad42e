//! Tests `ennead people` without a lab: a newcomer's key, and which input `add` refuses.

use ennead_tests::{Exit, Place, preset};

#[test]
fn a_newcomer_gets_a_key_without_a_spec_and_keeps_it() {
    let place = Place::new("people", "");
    let print = || place.run("--spec missing.toml people key").succeeds().out;

    let key = print();

    assert!(key.starts_with("age1") && key.lines().count() == 1, "{key}");
    assert_eq!(print(), key);
}

#[test]
fn wrong_input_changes_nothing_and_a_private_key_is_not_shown() {
    let place = Place::new("people", preset("seed"));
    let key = place.run("people key").succeeds().out;
    let refuse =
        |name: &str, key: &str| place.ennead(&["people", "add", name, key]).fails_with(Exit::Usage);

    refuse("Anna Maria", &key).expect_error("cannot be an operator's name");
    refuse(&key, "anna").expect_error("cannot be an operator's name");
    refuse("anna", "ssh-ed25519 AAAA").expect_hint("ennead people key");
    let answer = refuse("anna", "AGE-SECRET-KEY-1X").expect_error("is not an age public key");
    assert!(!answer.err.contains("AGE-SECRET"), "{answer:?}");

    // Valid input gets as far as the cloud, which does not exist here.
    refuse("anna", &key).expect_error("there is no lab");
    assert!(!place.path().join("ennead.secrets.age").exists());
}
