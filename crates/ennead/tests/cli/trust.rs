//! Tests `ennead secret` and `ennead cert` without a lab.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "tests look at this machine from outside; a failure here fails the test"
)]

use std::path::Path;

use ennead_tests::scan::Scan;
use ennead_tests::{Answer, Exit, Place, preset};

const VALUE: &str = "Abcdefgh-ijklmnop_1234";

fn place() -> Place {
    Place::new("trust", preset("seed"))
}

/// Runs `secret edit` with this script as the editor. `$1` is the file, which is created below
/// `memory`.
fn edit(place: &Place, memory: &Path, script: &str) -> Answer {
    place.put("editor", &format!("#!/bin/sh\n{script}\n"));
    let mut command = place.command(&["secret", "edit"]);
    command.env("EDITOR", "sh ./editor").env("XDG_RUNTIME_DIR", memory).output().unwrap().into()
}

#[test]
fn secrets_are_listed_set_and_rotated_and_their_values_never_shown() {
    let place = place();
    let answers = [
        place.run("secret list").succeeds(),
        place.run("secret list --json").succeeds(),
        place
            .ennead_with_input(&["secret", "set", "postgres-app"], &format!("{VALUE}\n"))
            .succeeds(),
        place.ennead_with_input(&["secret", "set", "postgres-app"], VALUE).succeeds(),
        place.run("-vv secret rotate patroni-rest").succeeds(),
        place.run("secret list --json").succeeds(),
    ];

    assert!(answers[0].out.contains("password of the application's role"), "{:?}", answers[0]);
    let listed = answers[1].json();
    let app = listed.as_array().unwrap().iter().find(|it| it["name"] == "postgres-app").unwrap();
    assert_eq!((&app["age_days"], &app["can_change"]), (&0.into(), &true.into()));
    assert!(answers[2].err.contains("postgres-app is set"), "{:?}", answers[2]);
    assert!(answers[3].err.contains("has this value already"), "{:?}", answers[3]);

    let scan = Scan::of(&place);
    assert!(scan.knows(VALUE), "what was set is in the vault");
    for answer in &answers {
        assert_eq!(scan.found_in(&format!("{answer:?}")), Vec::<String>::new());
    }

    let dir = std::fs::read_dir(place.path()).unwrap().map(|entry| entry.unwrap().path());
    for file in dir.filter(|path| path.is_file()) {
        let bytes = std::fs::read(&file).unwrap();
        let found = scan.found_in(&String::from_utf8_lossy(&bytes));
        assert_eq!(found, Vec::<String>::new(), "{}", file.display());
    }
}

#[test]
fn after_a_leak_the_plan_names_what_stays_and_nothing_changes_unasked() {
    let app = "[apps.shop]\nimage = \"docker.io/library/nginx:1\"\nsecrets = [\"TOKEN\"]\n\
        volumes = { files = \"/data\" }\n";
    let place = Place::new("trust", &format!("{}\n{app}", preset("compact")));
    place.run("secret list").succeeds();
    let vault = || std::fs::read(place.path().join("ennead.secrets.age")).unwrap();
    let before = vault();

    let plan = place.run("secret rotate --all --dry-run").succeeds().out;
    for part in ["Hetzner Console", "volumes-key", "own secrets open: "] {
        assert!(plan.contains(part), "no {part:?} in:\n{plan}");
    }
    assert_eq!(Scan::of(&place).found_in(&plan), Vec::<String>::new());

    place.run("secret rotate --all").fails_with(Exit::Usage).expect_error("not confirmed");
    assert!(vault() == before, "the vault has changed");
}

#[test]
fn a_database_password_changes_although_an_application_refers_to_it() {
    let app = "[apps.shop]\nimage = \"docker.io/library/nginx:1\"\ndatabase = \"shop\"\n\
        environment = { PASSWORD = \"@{secret:database-shop}\" }\n";
    let place = Place::new("trust", &format!("{}\n{app}", preset("compact")));
    place.run("secret list").succeeds();

    let plan = place.run("secret rotate --all --dry-run").succeeds().out;

    assert!(!plan.contains("database-shop"), "it is among the secrets that stay:\n{plan}");
}

#[test]
fn an_editor_changes_secrets_in_a_file_that_is_removed_afterwards() {
    let place = Place::new("trust", preset("compact"));
    let app = format!("sed -i 's/^postgres-app = .*/postgres-app = {VALUE}/' \"$1\"");
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let edit = |script: &str| edit(&place, memory.path(), script);

    let stat_and_edit = format!("stat -c '%a %A %n' \"$1\" \"$(dirname \"$1\")\" > seen; {app}");
    edit(&stat_and_edit).succeeds();
    assert!(Scan::of(&place).knows(VALUE));
    let modes = place.get("seen");
    assert!(
        modes.starts_with("600 ") && modes.contains("\n700 ") && modes.contains("/dev/shm/"),
        "{modes}"
    );

    assert!(edit("true").succeeds().err.contains("Nothing was changed"));

    let other = app.replace(VALUE, "another-value-of-it");
    for (script, error) in [
        (format!("{other}; exit 3"), "the editor \"sh ./editor\" failed"),
        (app.replace(VALUE, "short"), "has 5 characters"),
        ("sed -i /^postgres-app/d \"$1\"".to_owned(), "the line of postgres-app is missing"),
        ("rm \"$1\"".to_owned(), "the editor left no file"),
        (app.replace("postgres-app", "valkey-admin"), "valkey-admin cannot be changed"),
    ] {
        edit(&script).fails_with(Exit::Usage).expect_error(error);
    }
    assert!(Scan::of(&place).knows(VALUE));
    assert_eq!(memory.path().read_dir().unwrap().count(), 0, "nothing is left in memory");
}

#[test]
fn a_check_without_the_identity_reports_that_certificates_were_not_checked() {
    let place = place();
    let clean = place.run("check").succeeds();
    assert!(!clean.out.contains("certificates"), "there is no vault: {clean:?}");

    place.run("secret list").succeeds();
    assert!(!place.run("check").succeeds().out.contains("certificates"));

    std::fs::remove_dir_all(place.path().join(".config")).unwrap();
    place.run("check").succeeds().prints("certificates-unknown");
}
