//! Tests of passwords as an operator handles them.

use ennead_model::RefKind;

use super::*;
use crate::Requirements;

fn now() -> Timestamp {
    "2026-11-23T12:00:00Z".parse().unwrap()
}

fn vault() -> Vault {
    let mut wanted = Requirements::nothing("demo", []);
    for name in ["app", "replication"] {
        wanted
            .secrets
            .insert(name.to_owned(), SecretKind::Generated(format!("password of {name}")));
    }
    let mut vault = Vault::new();
    vault.ensure(&wanted, now()).unwrap();
    vault
}

fn value(vault: &Vault, name: &str) -> String {
    vault.value(RefKind::Secret, name).unwrap().into_owned()
}

#[test]
fn setting_a_new_value_resets_its_age() {
    let mut vault = vault();
    let later = now() + jiff::SignedDuration::from_hours(24);
    let new = SecretString::from("abcdefghijklmnop".to_owned());

    assert!(vault.set_secret("app", &new, later).unwrap());
    assert!(!vault.set_secret("app", &new, later).unwrap(), "it has this value already");

    assert_eq!(value(&vault, "app"), "abcdefghijklmnop");
    let since: Vec<_> = vault.secrets().map(|one| (one.name, one.since.unwrap())).collect();
    assert_eq!(since, [("app", later), ("replication", now())]);
}

#[test]
fn the_key_of_a_bucket_may_be_in_base64() {
    let (mut vault, mut wanted) = (vault(), Requirements::nothing("demo", []));
    wanted.secrets.insert("files-s3".to_owned(), SecretKind::BucketKey);
    vault.ensure(&wanted, now()).unwrap();

    let mut accepts = |name, value: &str| vault.set_secret(name, &value.into(), now()).is_ok();
    assert!(accepts("files-s3", "abcdefgh/ijklmnop+q="));
    assert!(!accepts("app", "abcdefgh/ijklmnop+q="));
    assert!(
        !accepts("files-s3", "abcdefgh ijklmnop") && !accepts("files-s3", "abcdefgh\"ijklmnop")
    );
}

#[test]
fn values_that_other_services_issue_are_accepted() {
    let (mut vault, mut wanted) = (vault(), Requirements::nothing("demo", []));
    wanted.secrets.insert("mail".to_owned(), SecretKind::MailPassword);
    wanted.secrets.insert("hook".to_owned(), SecretKind::Issued("part of a URL".to_owned()));
    wanted.secrets.insert("bucket".to_owned(), SecretKind::BucketKey);
    vault.ensure(&wanted, now()).unwrap();

    let long = "x".repeat(300);
    for (name, good, bad) in [
        ("mail", ["SG.a-b.c_d", "BA+x/y=", "abcd efgh", "-'\"é@{x}#\\"], ["", "a\n", "a\0b"]),
        ("hook", ["T0/B0/x", "12:AA-b", "a@b?sig=c%3D&d=1.0", &long], ["a'b", "a b", "5%"]),
        ("bucket", ["minio123", "-a.b~c", "K0+/=", &long], ["", "a\nb", "a\\b"]),
    ] {
        for value in good {
            assert!(vault.set_secret(name, &value.into(), now()).unwrap(), "{value:?}");
            assert!(vault.read_edit(&vault.to_edit()).unwrap().is_empty(), "{value:?}");
        }
        for value in bad {
            assert!(vault.set_secret(name, &value.into(), now()).is_err(), "{value:?}");
        }
    }
}

#[test]
fn unusable_values_are_rejected_and_not_shown() {
    let mut vault = vault();
    let before = value(&vault, "app");
    let long = "x".repeat(129);

    for (bad, expected) in [
        ("quote'quote'quote'", "has characters other than A-Z a-z 0-9 - _"),
        ("line\nline\nline\nline", "has characters other than A-Z a-z 0-9 - _"),
        ("-abcdefghijklmnop", "begins with a dash, which programs read as an option"),
        ("short", "has 5 characters; at least 16 are needed"),
        ("", "has 0 characters; at least 16 are needed"),
        (&long, "has 129 characters; at most 128 are allowed"),
    ] {
        let error = vault.set_secret("app", &bad.to_owned().into(), now()).unwrap_err();
        assert_eq!(error.to_string(), format!("the value for app {expected}"));
    }

    assert_eq!(value(&vault, "app"), before);
}

#[test]
fn values_for_applications_may_be_anything() {
    let mut wanted = Requirements::nothing("demo", []);
    wanted.secrets.insert("shop-key".to_owned(), SecretKind::Shared);
    let mut vault = Vault::new();
    vault.ensure(&wanted, now()).unwrap();

    for any in ["{\"a\": \"b\"}\n", "+/=.$x", "\"", " two  words ", "1", ""] {
        vault.set_secret("shop-key", &any.to_owned().into(), now()).unwrap();
        assert_eq!(value(&vault, "shop-key"), any);
        // An editor shows it on one line, and the value does not change.
        assert!(vault.read_edit(&vault.to_edit()).unwrap().is_empty(), "{any:?}");
    }
}

#[test]
fn an_unknown_name_is_rejected_with_a_suggestion() {
    let error = vault().rotate_secret("aps", now()).unwrap_err();
    assert_eq!(error.to_string(), "there is no secret \"aps\"");
    assert_eq!(error.hint(), "did you mean \"app\"?");
}

#[test]
fn rotating_changes_only_one_value() {
    let mut vault = vault();
    let before = (value(&vault, "app"), value(&vault, "replication"));
    vault.rotate_secret("app", now()).unwrap();
    let after = (value(&vault, "app"), value(&vault, "replication"));
    assert_ne!(before.0, after.0);
    assert_eq!((before.1, after.0.len()), (after.1, 32));
}

#[test]
fn only_edited_values_are_changed() {
    let mut vault = vault();
    let text = vault.to_edit();
    assert!(vault.read_edit(&text).unwrap().is_empty());

    let new = text.expose_secret().replace(&value(&vault, "app"), "  abcdefghijklmnop ");
    let edited = vault.read_edit(&new.into()).unwrap();
    assert_eq!(edited.keys().collect::<Vec<_>>(), ["app"]);

    let shown = vault.clone();
    vault.apply_edit(&shown, &edited, now()).unwrap();
    assert_eq!(value(&vault, "app"), "abcdefghijklmnop");

    // The values shown before are outdated, as if somebody else had changed one in the meantime.
    let error = vault.apply_edit(&shown, &edited, now()).unwrap_err();
    assert_eq!(error.to_string(), "app was changed by somebody else in the meantime");
}

#[test]
fn an_edited_text_that_is_wrong_is_refused_without_a_value() {
    let vault = vault();
    let text = vault.to_edit().expose_secret().to_owned();
    let secret = value(&vault, "app");
    let line = format!("app = {secret}\n");

    for (bad, expected) in [
        (text.replace(&line, ""), "the line of app is missing"),
        (format!("{text}{line}"), "app appears twice"),
        (format!("{text}{secret} = x\n"), "line 9 names no secret"),
        (format!("{text}{secret}\n"), "line 9 does not have the form NAME = VALUE"),
        (text.replace(&secret, "a b c d e f g h i"), "the value for app has characters other"),
    ] {
        let error = vault.read_edit(&bad.into()).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
        assert!(!error.to_string().contains(&secret) && !error.hint().contains(&secret));
    }
}

#[test]
fn only_a_secret_that_nothing_needs_is_removed() {
    let (mut vault, nothing) = (vault(), Requirements::nothing("demo", []));
    let mut wanted = nothing.clone();
    wanted.secrets.insert("broker".to_owned(), SecretKind::Shared);
    vault.ensure(&wanted, now()).unwrap();

    assert!(vault.remove_secret("broker", &wanted).is_err());
    assert!(vault.remove_secret("replication", &nothing).is_err());
    vault.remove_secret("broker", &nothing).unwrap();
    assert!(vault.check_secret("broker").is_err());
}
