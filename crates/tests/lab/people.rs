//! Tests `ennead people add` against a cloud without servers.

use ennead_tests::{Exit, Place, preset};

const VAULT: &str = "ennead.secrets.age";

#[test]
fn an_added_operator_is_listed_and_opens_the_vault_and_adding_again_changes_nothing() {
    let place = Place::with_lab("people", preset("seed"), &["--remember-only"]);
    let (anna, bert) = (Place::new("anna", preset("seed")), Place::new("bert", ""));
    let key = |of: &Place| of.ennead(&["people", "key"]).succeeds().out;
    let add = |of: &Place| place.ennead(&["people", "add", "anna", key(of).trim()]);
    let vault = || std::fs::read(place.path().join(VAULT)).unwrap();

    add(&anna).succeeds();
    let list = place.run("people list").succeeds().out;
    assert!(list.contains("anna") && list.contains("operator (you)"), "{list}");
    std::fs::write(anna.path().join(VAULT), vault()).unwrap();
    anna.ennead(&["secret", "list"]).succeeds();

    let before = vault();
    assert!(add(&anna).succeeds().out.contains("already"));
    let runs = place.run("audit show").succeeds().out;
    assert_eq!(runs.matches("people add anna").count(), 1, "{runs}");

    add(&bert).fails_with(Exit::Usage).expect_error("anna already has access, with another key");
    assert!(vault() == before, "the vault has changed");

    place.run("secret recipients remove anna").succeeds();
    add(&anna).fails_with(Exit::Blocked).expect_error("was removed").expect_hint("--returning");
    place.ennead(&["people", "add", "anna", key(&anna).trim(), "--returning"]).succeeds();
    assert!(add(&anna).succeeds().out.contains("already"));
}
