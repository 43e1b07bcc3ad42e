//! Opens what 0.5.0 wrote for the platform of the scenario `upgrade`. Never change those files.

#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "these are tests")]

use ennead_model::Catalogue;
use ennead_tests::{Answer, Place};

const SPEC: &str = include_str!("../../../tests/stored/spec.toml");

fn put(place: &Place, name: &str, content: &[u8]) {
    let path = place.path().join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

#[test]
fn a_spec_of_format_1_means_the_same() {
    // A key that is no longer read would be an error.
    Place::new("stored", SPEC).run("check").succeeds();

    let spec = ennead_spec::parse_spec(SPEC, Catalogue::embedded()).spec.unwrap();
    let nodes = spec.fleet.nodes.values().map(|it| format!("{} {}", it.site, it.address));
    assert_eq!(
        nodes.collect::<Vec<_>>(),
        [
            "main 10.1.0.11",
            "main 10.1.0.12",
            "main 10.1.0.13",
            "other 10.2.0.21",
            "other 10.2.0.22"
        ]
    );
    let app = &spec.fleet.apps["visits"];
    assert_eq!((app.database_name(), app.port), (Some("visits"), Some(8080)));
    assert!(app.cache.is_some() && app.volumes.contains_key("files"));
    assert!(spec.options.disks.encrypted);
}

#[test]
fn an_audit_log_of_format_1_verifies_and_has_all_its_runs() {
    let place = Place::new("stored", SPEC);
    let log = format!(".local/state/ennead/audit/core.lab-{}.jsonl", place.lab());
    put(&place, &log, include_bytes!("../../../tests/stored/audit.jsonl"));
    put(&place, &format!("{log}.head"), include_bytes!("../../../tests/stored/audit.jsonl.head"));

    // This also writes each record again, and compares the bytes.
    place.run("audit verify").succeeds();

    let runs = place.run("audit show --json -n 99").succeeds().json();
    let runs = runs.as_array().unwrap();
    assert_eq!(runs.len(), 18);
    assert_eq!(runs[0]["command"], "up");
    assert_eq!(runs[0]["ending"]["tally"]["steps"], 118);
}

/// A whole backup has 12 MB, so this is its index. `upgrade` restores whole ones.
#[test]
fn the_vault_of_that_platform_opens_its_backups() {
    let place = Place::new("stored", SPEC);
    let identity = include_bytes!("../../../ennead-vault/src/formats/identity.txt");
    put(&place, ".config/ennead/identity.txt", identity);
    put(&place, "ennead.secrets.age", include_bytes!("../../../ennead-vault/src/formats/6.age"));
    put(&place, "backup.info", include_bytes!("../../../tests/stored/backup.info"));

    let secrets = place.command(&["secret", "edit"]).env("VISUAL", "cat").output().unwrap();
    let secrets = Answer::from(secrets).succeeds().out;
    let passphrase = secrets.lines().find_map(|line| line.strip_prefix("backup-passphrase = "));

    let settings = include_str!("../../../ennead-components/src/backup/templates/pgbackrest.conf");
    let cipher = settings.lines().find_map(|line| line.split_once("-cipher-type=")).unwrap().1;
    let cipher = format!("-{cipher}");
    let open = ["enc", "-d", &cipher, "-md", "sha1", "-in", "backup.info", "-pass", "env:PASS"];
    let opened = place.program("openssl", &open).env("PASS", passphrase.unwrap()).output();
    Answer::from(opened.unwrap()).succeeds().prints("\n20270110-061206F=").prints("062207D=");
}
