//! `ennead app import` and `ennead secret import`.

use ennead_tests::{Exit, Place, preset};

/// Each file, what its tables must contain, and what its notes must say.
const CASES: [(&str, &[&str], &[&str]); 6] = [
    (
        "worker-and-beat.yaml",
        &[
            "migrate = \"python manage.py migrate\"",
            "CELERY_BROKER_URL = \"${REDIS_URL}/0\"",
            "DATABASE_URL = \"postgres://${PGUSER}:${PGPASSWORD}@",
            "args = [\"celery\", \"-A\", \"shop\", \"beat\"]",
            "extensions = [\"vector\"]",
            "LOG_LEVEL = \"info\"",
            "volumes = { shop-media = \"/app/media\" }",
            ". is not mounted at /app",
        ],
        &["becomes the database shop;"],
    ),
    (
        "behind-a-proxy.yaml",
        &[
            "health = \"/healthz\"",
            "API_URL = \"http://shop-api:8080/v1\"",
            "DB_PASSWORD = \"${PGPASSWORD}\"",
            "@{secret:shop-sentry-key}",
            "it was behind proxy, and is private here",
            "ports = [8080]",
            "the service proxy is left out",
        ],
        &[],
    ),
    (
        "build-arguments.yaml",
        &[
            "target = \"production\"",
            "NODE_VERSION = \"22\"",
            "memory_mib = 512",
            "admin:1.4",
            "build.ssh",
        ],
        &[],
    ),
    (
        "profiles-and-anchors.yaml",
        &["PRICE = \"$5\"\nQUEUES", "cache = \"shop-cache\""],
        &["mail: left out as in Compose"],
    ),
    (
        "in-parts.yaml",
        &[
            "the address of db is in PGHOST",
            "MAILER_store__host = \"${PGHOST}\"",
            "MAILER_store__pass = \"${PGPASSWORD}\"",
            "MAILER_store__ssl_mode = \"disable\"",
            "database_tls = false",
            "secrets = [\"ADMIN_PASSWORD\"]",
            "the cache has a password",
            "ports = [9001]",
            "they have no value: MAIL_PASSWORD",
        ],
        &[],
    ),
    ("Procfile", &["migrate = \"rails db:migrate\"", "[apps.shop-web]"], &[]),
];

fn path(name: &str) -> String {
    format!("{}/tests/compose/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn set_tables(place: &Place, tables: &str) {
    place.put("ennead.toml", &format!("{}\n{tables}", preset("compact")));
}

#[test]
fn usual_files_pass_the_check_only_after_the_operator_has_decided() {
    let place = Place::new("import", preset("compact"));
    for (name, tables, notes) in CASES {
        set_tables(&place, "");
        let answer = place.ennead(&["app", "import", &path(name), "--name", "shop"]).succeeds();
        for (text, parts) in [(&answer.out, tables), (&answer.err, notes)] {
            assert!(
                parts.iter().all(|part| text.contains(part)),
                "{name}: {parts:?} in {answer:?}"
            );
        }

        for unwanted in ["changeme", "\npath =", "\nhost ="] {
            assert!(!answer.out.contains(unwanted) && !answer.err.contains(unwanted), "{answer:?}");
        }

        set_tables(&place, &answer.out);
        let refusal = format!("{:?}", place.run("check"));
        assert!(refusal.contains("remove it from `undecided`"), "{refusal}");

        let decided: Vec<&str> =
            answer.out.lines().filter(|line| !line.starts_with("  ")).collect();
        set_tables(&place, &decided.join("\n"));
        place.run("check").succeeds();
    }
}

/// Returns a place with a project in the directory `guest`, next to a private file of the operator.
#[expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test makes its own directory"
)]
fn guest(files: &[(&str, &str)]) -> Place {
    let place = Place::new("import", preset("compact"));
    std::fs::create_dir_all(place.path().join("guest/base")).unwrap();
    place.put("own.env", "NOTE=private");
    for (name, text) in files {
        place.put(&format!("guest/{name}"), text);
    }
    place
}

#[test]
fn files_are_merged_as_compose_does() {
    let place = guest(&[
        (".env", "MAJOR=2\nTAG=${MAJOR}.4"),
        (
            "base/web.yaml",
            "services: { base: { image: 'web:${TAG}', env_file: web.env, volumes: ['./a.conf:/a.conf'] } }",
        ),
        ("base/web.env", "A=file\nB=file"),
        ("base/a.conf", "level = 1"),
        (
            "compose.yaml",
            "services:\n  web:\n    extends: { file: base/web.yaml, service: base }\n    environment: [B=own, C=own]\n    ports: ['1:1']",
        ),
        (
            "compose.override.yaml",
            "services:\n  web:\n    environment:\n      C: !reset null\n    ports: !override ['80:8000']",
        ),
    ]);

    let tables = place.run("app import guest --public web=a.example.com").succeeds().out;

    for part in [
        "image = \"web:2.4\"\nport = 8000\nhost = \"a.example.com\"",
        "A = \"file\"\nB = \"own\"\n\n",
        "\"/a.conf\" = \"guest/base/a.conf\"",
    ] {
        assert!(tables.contains(part) && !tables.contains("undecided"), "{part} in {tables}");
    }
}

#[test]
fn a_cache_that_evicts_keys_needs_a_setting() {
    let file = "services:
  redis: { image: redis, command: redis-server --maxmemory-policy allkeys-lfu }
  web: { image: shop, environment: { REDIS_URL: 'redis://redis' } }";
    let place = guest(&[("compose.yaml", file)]);

    let tables = place.run("app import guest").succeeds().out;

    assert!(tables.contains("eviction = { guest-redis = "), "{tables}");
    assert!(tables.contains("allkeys-lfu"), "{tables}");
}

#[test]
fn what_is_not_converted_is_asked_and_the_servers_password_is_never_printed() {
    let file = include_str!("../compose/other-servers.yaml");
    let place = guest(&[("compose.yaml", file)]);
    let answer = place.run("app import guest --public web=a.example.com");
    let answer = answer.succeeds();

    for part in [
        "collation = \"C\"",
        "image = \"mariadb:11\"\nports = [3306]",
        "volumes = { guest-old = \"/var/lib/mysql\" }",
        "OLD_HOST = \"guest-old\"",
        "SOCKET_URL = \"wss://a.example.com\"",
        "DELIMITER = \"a\\u0001b\"",
        "migrate = \"migrate\"",
        "settings of db are left out: what its image adds, its command, TZ;",
        "SHOP_DB is left out",
        "LOGIN is left out",
        "the command of web is left out",
        "secrets = [\"SESSION_SECRET\"]",
        "REPORT_DBHOST leads to db, but no variable gives the program ${PGUSER}",
        "base is not mounted at /code",
    ] {
        assert!(answer.out.contains(part), "{part} in {}", answer.out);
    }
    assert!(!format!("{answer:?}").contains("hunter2"), "{answer:?}");

    set_tables(&place, &answer.out);
    let again = place.run("app import guest").succeeds().out;
    assert!(again.contains("the spec has guest-old in `volumes` already"), "{again}");
}

#[test]
fn a_project_gets_nothing_that_is_not_its_own() {
    let file = "name: crm\nservices:\n  db: { image: postgres }\n  web:\n    image: web\n    env_file: [../own.env, link.env]\n    \
        volumes: ['../own.env:/own']\n    environment: { A: '@{secret:other}', B: '${HOME}', C: '@${X-}{secret:other}', URL: 'postgres://db/crm' }";
    let place = guest(&[("compose.yaml", file), ("includes.yaml", "include: [../own.env]")]);
    std::os::unix::fs::symlink("../own.env", place.path().join("guest/link.env")).unwrap();

    let tables = place.run("app import guest").succeeds().out;
    assert!(tables.contains("database = \"guest_crm\""), "{tables}");
    for unwanted in ["private", "secret:other", "B =", ".files]"] {
        assert!(!tables.contains(unwanted), "{unwanted} in {tables}");
    }

    place
        .run("app import guest/includes.yaml")
        .fails_with(Exit::Usage)
        .expect_error("project's directory");
}

#[test]
fn a_secret_that_applications_share_is_set_by_its_variable() {
    let service = "{ image: web, environment: { APP_KEY: '${MASTER_KEY}' } }";
    let file = format!("services: {{ web: {service}, jobs: {service} }}");
    let place = guest(&[("compose.yaml", &file), (".env", "MASTER_KEY=hunter2")]);

    let tables = place.run("app import guest").succeeds().out;
    assert_eq!(tables.matches("APP_KEY = \"@{secret:guest-master-key}\"").count(), 2, "{tables}");

    set_tables(&place, &tables);
    let answer = place.ennead_with_input(&["secret", "import", "guest-web"], "MASTER_KEY=hunter2");
    assert!(answer.err.contains("Set: MASTER_KEY."), "{answer:?}");
}

#[test]
fn secrets_are_imported_together_or_not_at_all() {
    let (place, file) = (Place::new("import", preset("compact")), path("env-file.yaml"));
    let import = ["app", "import", &file, "--name", "counter", "--public", "counter=/visits"];
    let tables = place.ennead(&import).succeeds().out;
    // The fixture has no directory to build from, so that is the only undecided item.
    assert_eq!(tables.lines().filter(|line| line.starts_with("  ")).count(), 1, "{tables}");

    set_tables(
        &place,
        &tables.lines().filter(|line| !line.starts_with("  ")).collect::<Vec<_>>().join("\n"),
    );

    let import = |text| place.ennead_with_input(&["secret", "import", "counter"], text);
    import("API_TOKEN=first\nhunter2").fails_with(Exit::Usage).expect_error("line 2");
    let answer = import("API_TOKEN=second\nOTHER=1").succeeds();
    assert!(
        answer.err.contains("Set: API_TOKEN.") && answer.err.contains("[apps.counter]: OTHER"),
        "{answer:?}"
    );

    // Empty input replaces nothing.
    let set = |text| place.ennead_with_input(&["secret", "set", "counter-api-token"], text);
    import("API_TOKEN=").succeeds().says("keeps its value");
    for empty in ["", "\n"] {
        set(empty).fails_with(Exit::Usage).expect_hint("--empty");
    }

    let again = set("second");
    assert!(again.err.contains("has this value already"), "{again:?}");
}

#[test]
fn answers_that_cannot_work_are_refused() {
    let place = Place::new("import", preset("compact"));
    let first = "[apps.first]\nimage = 'a'\ndatabase = 'shop'\ncollation = 'C'";
    for (line, code) in [
        ("environment = { DATABASE_URL = '' }", "[empty-variable]"),
        ("collation = 'C.UTF-8'", "another application asks for C in shop"),
        ("collation = 'de_DE.UTF-8'", "no such locale"),
    ] {
        set_tables(
            &place,
            &format!("{first}\n[apps.second]\nimage = 'a'\ndatabase = 'shop'\n{line}"),
        );
        let answer = format!("{:?}", place.run("check"));
        assert!(answer.contains(code), "{line}: {answer}");
    }
}
