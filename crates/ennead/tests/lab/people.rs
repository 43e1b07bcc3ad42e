//! Tests `ennead people add` against a cloud without servers.

use crate::support::{Place, preset};

const VAULT: &str = "ennead.secrets.age";

#[test]
fn an_added_operator_is_listed_and_opens_the_vault_and_adding_again_changes_nothing() {
    let place = Place::with_lab("people", preset("seed"), &["--remember-only"]);
    let (anna, bert) = (Place::new("anna", preset("seed")), Place::new("bert", ""));
    let key = |of: &Place| of.ennead(&["people", "key"]).expect_code(0).out;
    let add = |of: &Place| place.ennead(&["people", "add", "anna", key(of).trim()]);
    let vault = || std::fs::read(place.path().join(VAULT)).unwrap();

    add(&anna).expect_code(0);
    let list = place.ennead(&["people", "list"]).expect_code(0).out;
    assert!(list.contains("anna") && list.contains("operator (you)"), "{list}");
    std::fs::write(anna.path().join(VAULT), vault()).unwrap();
    anna.ennead(&["secret", "list"]).expect_code(0);

    let before = vault();
    assert!(add(&anna).expect_code(0).out.contains("already"));
    let runs = place.ennead(&["audit", "show"]).expect_code(0).out;
    assert_eq!(runs.matches("people add anna").count(), 1, "{runs}");

    add(&bert).expect_code(2).expect_error("anna already has access, with another key");
    assert!(vault() == before, "the vault has changed");
}
