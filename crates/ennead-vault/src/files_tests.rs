//! Tests of the files of a vault.

use super::*;
use crate::Requirements;

struct Dir {
    _dir: tempfile::TempDir,
    root: Utf8PathBuf,
}

impl Dir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let root = Utf8PathBuf::from_path_buf(dir.path().to_owned()).unwrap();
        Self { _dir: dir, root }
    }

    fn files(&self, config: &str) -> VaultFiles {
        VaultFiles::beside(&self.root.join("demo.toml"), &self.root.join(config))
    }
}

fn new_vault() -> Vault {
    let mut vault = Vault::new();
    let wanted = Requirements::nothing("demo", ["a".parse().unwrap()]);
    vault.ensure(&wanted, "2026-11-23T12:00:00Z".parse().unwrap()).unwrap();
    vault
}

fn load_error(files: &mut VaultFiles) -> String {
    let before = store::read(&files.vault).unwrap();
    let error = files.load().unwrap_err();
    assert!(!error.to_string().contains('\n') && !error.hint().is_empty(), "{error}");

    assert!(files.save(&new_vault()).is_err());
    assert_eq!(store::read(&files.vault).unwrap(), before, "the file was overwritten");
    error.to_string().replace(files.vault.parent().unwrap().as_str(), "DIR")
}

#[test]
fn a_saved_vault_loads_with_the_same_values() {
    let dir = Dir::new();
    let mut files = dir.files("config");
    assert!(files.load().unwrap().operator_key().is_none());

    let vault = new_vault();
    files.save(&vault).unwrap();
    files.save(&vault).unwrap();

    let mut again = dir.files("config");
    assert_eq!(again.vault_path().file_name(), Some("demo.secrets.age"));
    assert_eq!(again.load().unwrap().fingerprints(), vault.fingerprints());
    let text = store::read(again.vault_path()).unwrap().unwrap();
    assert!(!String::from_utf8_lossy(&text).contains("PRIVATE"));
}

#[test]
fn another_identity_cannot_open_it_and_overwrites_nothing() {
    let dir = Dir::new();
    dir.files("one").save(&new_vault()).unwrap();

    let mut other = dir.files("two");
    let missing = load_error(&mut other);
    assert_eq!(
        missing,
        "DIR/demo.secrets.age cannot be opened: there is no identity at DIR/two/ennead/identity.txt"
    );

    store::replace(other.identity_path(), b"hello\n").unwrap();
    assert!(
        load_error(&mut other).ends_with("contains no age identity (a line AGE-SECRET-KEY-1...)")
    );

    let text = new_identity();
    store::replace(other.identity_path(), text.expose_secret().as_bytes()).unwrap();
    assert_eq!(
        load_error(&mut other),
        "DIR/demo.secrets.age cannot be opened with DIR/two/ennead/identity.txt: \
         it was encrypted for another identity"
    );
}

#[test]
fn a_damaged_file_is_never_treated_as_missing() {
    let dir = Dir::new();
    dir.files("one").save(&new_vault()).unwrap();
    let mut files = dir.files("one");
    let whole = store::read(&files.vault).unwrap().unwrap();

    let flipped = |at: usize| {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        bytes
    };
    let half = whole[..whole.len() / 2].to_vec();

    for bad in [Vec::new(), b"hello".to_vec(), half, flipped(60), flipped(whole.len() - 3)] {
        store::replace(&files.vault, &bad).unwrap();
        let error = load_error(&mut files);
        assert!(error.starts_with("DIR/demo.secrets.age "), "{error}");
    }
}

#[test]
fn a_file_from_a_newer_version_is_rejected() {
    let dir = Dir::new();
    let vault = Vault { format_version: FORMAT_VERSION + 1, ..new_vault() };
    dir.files("one").save(&vault).unwrap();

    let error = load_error(&mut dir.files("one"));
    let (newer, known) = (FORMAT_VERSION + 1, FORMAT_VERSION);
    let expected =
        format!("DIR/demo.secrets.age has format {newer}; this program reads up to {known}");
    assert_eq!(error, expected);
}

#[test]
fn concurrent_runs_do_not_lose_each_others_keys() {
    let dir = Dir::new();
    let (mut one, mut two) = (dir.files("one"), dir.files("one"));
    let (first, second) = (one.load().unwrap(), two.load().unwrap());

    one.save(&first).unwrap();
    let error = two.save(&second).unwrap_err();
    assert!(error.to_string().ends_with("was changed by another program since it was read"));
}

fn own_recipient(files: &VaultFiles) -> String {
    files.own_recipients().unwrap().remove(0)
}

fn text(files: &VaultFiles) -> String {
    let text = store::read(files.recipients_path()).unwrap();
    String::from_utf8(text.unwrap_or_default()).unwrap()
}

#[test]
fn a_second_operator_can_open_the_vault_until_they_are_removed() {
    let dir = Dir::new();
    let (mut one, mut two) = (dir.files("one"), dir.files("two"));
    one.save(&new_vault()).unwrap();
    let (first, second) = (own_recipient(&one), own_recipient(&two));
    assert!(matches!(two.load(), Err(VaultError::WrongIdentity { .. })));

    one.add_recipient("bob", &second).unwrap();
    assert_eq!(text(&one).lines().filter(|line| line.starts_with("age1")).count(), 2);
    let vault = two.load().unwrap();
    let names: Vec<_> = vault.recipients().map(|(name, one)| (name, one.to_owned())).collect();
    assert_eq!(names, [("bob", second.clone()), ("operator", first.clone())]);

    // The first operator can still open what the second one writes.
    two.save(&vault).unwrap();
    one.load().unwrap();

    one.remove_recipient("bob", false).unwrap();
    assert!(matches!(two.load(), Err(VaultError::WrongIdentity { .. })));
    assert!(!text(&one).contains(&second) && text(&one).contains(&first));
}

#[test]
fn neither_the_last_nor_ones_own_recipient_is_removed_by_accident() {
    let dir = Dir::new();
    let (mut one, mut two) = (dir.files("one"), dir.files("two"));
    one.save(&new_vault()).unwrap();
    one.add_recipient("bob", &own_recipient(&two)).unwrap();
    let before = store::read(one.vault_path()).unwrap();

    for (who, own_too, expected) in [
        ("operator", false, "operator is you: you could no longer open the vault"),
        ("carol", false, "\"carol\" is not a recipient of the vault"),
    ] {
        assert_eq!(one.remove_recipient(who, own_too).unwrap_err().to_string(), expected);
    }
    assert_eq!(store::read(one.vault_path()).unwrap(), before);

    one.remove_recipient("operator", true).unwrap();
    assert!(one.load().is_err());
    let error = two.remove_recipient("bob", true).unwrap_err().to_string();
    assert_eq!(error, "bob is the last: nobody could open the vault");
}

#[test]
fn a_recipient_added_to_the_text_gets_no_access() {
    let dir = Dir::new();
    let (mut one, two) = (dir.files("one"), dir.files("two"));
    one.save(&new_vault()).unwrap();
    one.add_recipient("alice", &own_recipient(&one)).unwrap();
    let (good, before) = (text(&one), store::read(one.vault_path()).unwrap());

    let cases = [
        (format!("{good}{}\n", own_recipient(&two)), "for whom the vault is not encrypted"),
        (String::new(), "does not name alice, for whom the vault is encrypted"),
        (format!("{good}age1nonsense\n"), "cannot be read: line 6 is not a recipient"),
    ];
    for (bad, expected) in cases {
        store::replace(one.recipients_path(), bad.as_bytes()).unwrap();
        let vault = one.load().unwrap();
        let error = one.save(&vault).unwrap_err();
        assert!(error.to_string().contains(expected) && !error.hint().is_empty(), "{error}");
        assert_eq!(store::read(one.vault_path()).unwrap(), before);
    }

    // Adding an existing recipient writes the list again.
    one.add_recipient("alice", &own_recipient(&one)).unwrap();
    assert_eq!(text(&one), good);
}

#[test]
fn concurrent_changes_are_all_kept() {
    const CHANGES: usize = 8;
    let dir = Dir::new();
    let names: Vec<String> = (0..CHANGES).map(|index| format!("secret-{index}")).collect();
    let mut wanted = Requirements::nothing("demo", []);
    wanted.secrets.extend(names.iter().map(|name| (name.clone(), "for a test".to_owned().into())));
    let now: Timestamp = "2026-11-23T12:00:00Z".parse().unwrap();
    dir.files("one").open(&wanted, true, now).unwrap();

    std::thread::scope(|scope| {
        for name in &names {
            let mut files = dir.files("one");
            scope.spawn(move || {
                let value = format!("new-value-of-{name}").into();
                files.change(|vault| vault.set_secret(name, &value, now)).unwrap();
            });
        }
    });

    let vault = dir.files("one").load().unwrap();
    for name in &names {
        let value = vault.value(ennead_model::RefKind::Secret, name).unwrap();
        assert_eq!(value, format!("new-value-of-{name}"));
    }
}

#[test]
fn a_change_that_fails_or_changes_nothing_writes_nothing() {
    let dir = Dir::new();
    let mut files = dir.files("one");
    files.save(&new_vault()).unwrap();
    let before = store::read(files.vault_path()).unwrap();

    files.change(|_| Ok(())).unwrap();
    let failed: Result<(), _> = files.change(|vault| {
        vault.operator = None;
        Err(crate::refused("no".to_owned()))
    });

    assert_eq!(failed.unwrap_err().to_string(), "no");
    assert_eq!(store::read(files.vault_path()).unwrap(), before);
}
