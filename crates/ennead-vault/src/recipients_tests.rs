//! Tests of who can open a vault.

#![expect(deprecated, reason = "operators have X25519 keys, which `limits.md` says")]

use super::*;

fn public() -> String {
    Identity::generate().to_public().to_string()
}

#[test]
fn the_text_reads_back_and_names_are_for_people_only() {
    let list =
        Recipients(BTreeMap::from([("alice".to_owned(), public()), ("bob".to_owned(), public())]));
    let text = list.render("demo.secrets.age");

    assert_eq!(list.difference(&text), Ok(None));
    assert_eq!(list.difference(&text.replace("# alice", "# eve")), Ok(None));
    assert_eq!(list.difference("\nhello\n"), Err("line 2 is not a recipient".to_owned()));
}

#[test]
fn names_and_recipients_are_checked_before_anything_changes() {
    let mut vault = Vault::new();
    let own = [Identity::generate()];
    let good = public();

    for (name, recipient, expected) in [
        ("", good.as_str(), "\"\" cannot be an operator's name"),
        ("a b", &good, "\"a b\" cannot be an operator's name"),
        ("age1x", &good, "\"age1x\" cannot be an operator's name"),
        ("bob", "ssh-ed25519 AAAA", "the key of bob is not an age public key"),
        ("bob", "age1qqqq", "the key of bob is not an age public key"),
    ] {
        let error = vault.add_recipient(name, recipient, &own).unwrap_err();
        assert_eq!(error.to_string(), expected);
        assert!(vault.recipients.is_empty());
    }
}

#[test]
fn names_and_recipients_are_unique() {
    let mut vault = Vault::new();
    let own = [Identity::generate()];
    let bob = public();
    vault.add_recipient("bob", &bob, &own).unwrap();
    let error = vault.add_recipient("bob", &public(), &own).unwrap_err();
    assert_eq!(error.to_string(), "bob already has access, with another key");

    vault.add_recipient("robert", &format!(" {bob}\n"), &own).unwrap();
    let names: Vec<&str> = vault.recipients().map(|(name, _)| name).collect();
    assert_eq!(names, ["operator", "robert"]);

    // The operator's own recipient can be renamed in the same way.
    vault.add_recipient("alice", &own[0].to_public().to_string(), &own).unwrap();
    let names: Vec<&str> = vault.recipients().map(|(name, _)| name).collect();
    assert_eq!(names, ["alice", "robert"]);
}
