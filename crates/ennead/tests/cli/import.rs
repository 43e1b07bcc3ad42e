//! `ennead import` and `ennead secrets import`.

use crate::support::{Place, preset};

/// Each file, what its tables must contain, and what its notes must say.
const CASES: [(&str, &[&str], &[&str]); 5] = [
    (
        "worker-and-beat",
        &[
            "migrate = \"python manage.py migrate\"",
            "CELERY_BROKER_URL = \"${REDIS_URL}\"",
            "extensions = [\"vector\"]",
            "memory_mib = 1024",
            "LOG_LEVEL = \"info\"",
        ],
        &["web: left out: restart", "/app/media is left out", "AWS_ACCESS_KEY_ID"],
    ),
    (
        "behind-a-proxy",
        &[
            "path = \"/api\"",
            "health = \"/healthz\"",
            "API_URL = \"http://api/v1\"",
            "DB_PASSWORD = \"${PGPASSWORD}\"",
            "@{secret:sentry-key}",
        ],
        &["proxy: dropped", "frontend: left out: networks"],
    ),
    (
        "env-file",
        &["secrets = [\"API_TOKEN\"]", "database = \"counter\""],
        &["ennead secrets import counter <"],
    ),
    (
        "build-arguments",
        &[
            "target = \"production\"",
            "NODE_VERSION = \"22\"",
            "cpu = 0.5",
            "[apps.admin-panel]",
            "admin:1.4",
        ],
        &["site: left out: build.ssh, develop", "admin-panel: gets no route"],
    ),
    (
        "profiles-and-anchors",
        &["PRICE = \"$5\"\nQUEUES", "cache = \"cache\""],
        &["mail: left out, because it runs only in the profile dev", "bucket"],
    ),
];

fn imported(file: &str) -> (Place, crate::support::Answer) {
    let place = Place::new("import", preset("compact"));
    let answer = place.ennead(&["import", file]).expect_code(0);
    place.put("ennead.toml", &format!("{}\n{}", preset("compact"), answer.out));
    place.ennead(&["check"]).expect_code(0);
    (place, answer)
}

fn path(name: &str) -> String {
    format!("{}/tests/compose/{name}", env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn usual_compose_files_give_specs_that_pass_the_check() {
    for (name, tables, notes) in CASES {
        let (_, answer) = imported(&path(&format!("{name}.yaml")));
        for (text, parts) in [(&answer.out, tables), (&answer.err, notes)] {
            assert!(
                parts.iter().all(|part| text.contains(part)),
                "{name}: {parts:?} in {answer:?}"
            );
        }
        for secret in ["from the file", "changeme"] {
            assert!(!format!("{answer:?}").contains(secret), "{name} shows {secret}");
        }
    }
    let (_, answer) = imported(&path("Procfile"));
    assert!(
        answer.out.contains("migrate = \"rails db:migrate\"")
            && !answer.out.contains("apps.release")
    );
}

#[test]
fn secrets_are_imported_together_or_not_at_all() {
    let (place, _) = imported(&path("env-file.yaml"));
    let import = |text| place.ennead_with_input(&["secrets", "import", "counter"], text);
    import("API_TOKEN=first\nhunter2").expect_code(2).expect_error("line 2");
    let answer = import("API_TOKEN=second\nOTHER=1").expect_code(0);
    assert!(
        answer.err.contains("Set: API_TOKEN.") && answer.err.contains("[apps.counter]: OTHER"),
        "{answer:?}"
    );
    let again = place.ennead_with_input(&["secrets", "set", "counter-api-token"], "second");
    assert!(again.err.contains("has this value already"), "{again:?}");
}
