//! Small projects, each with a pattern that well-known Compose files have.

use toml::Value;

use crate::Project;

const HOST: &str = "shop.example.org";
const DB: &str = "db: { image: postgres, environment: { POSTGRES_PASSWORD: hunter2 } }";

struct Outcome {
    apps: Value,
    text: String,
    questions: Vec<String>,
    notes: String,
}

/// Imports services, of which `web` is public.
fn import(services: &[&str]) -> Outcome {
    import_file(&format!("services:\n  {}", services.join("\n  ")))
}

fn import_file(file: &str) -> Outcome {
    let read = |path: &str| match path {
        "compose.yaml" => Some(file.to_owned()),
        "all.env" => Some("POSTGRES_PASSWORD=hunter2".to_owned()),
        "built/Dockerfile" => Some("FROM node\nCOPY . .\nCMD ./migrate && ./serve".to_owned()),
        "built/.env" => Some("DOMAIN=localhost".to_owned()),
        _ => None,
    };
    let project = Project {
        name: "s",
        dir: ".".into(),
        read: &|path| Ok(read(path)),
        contains: &|_| false,
        spec: "",
        apps: toml::Table::new(),
    };
    let public = [("web".to_owned(), HOST.to_owned())].into();
    let imported = super::compose(&["compose.yaml".into()], &public, &project).unwrap();
    let (text, notes) = (imported.tables, imported.notes.join("\n"));

    assert!(!text.contains("hunter2"), "{text}");
    let apps = text.parse::<toml::Table>().unwrap()["apps"].clone();
    let lists = apps.as_table().unwrap().values().filter_map(|app| app.get("undecided"));
    let questions = lists.flat_map(|list| list.as_array().unwrap());
    let questions = questions.map(|question| question.as_str().unwrap().to_owned()).collect();
    Outcome { apps, text, questions, notes }
}

/// Returns the service `web`, with more keys.
fn web(keys: &str) -> String {
    format!("web: {{ image: shop, restart: always, ports: ['8080:80'], {keys} }}")
}

impl Outcome {
    fn names(&self) -> Vec<&str> {
        self.apps.as_table().unwrap().keys().map(String::as_str).collect()
    }

    fn variable(&self, app: &str, name: &str) -> &str {
        self.apps[app]["environment"][name].as_str().unwrap()
    }

    /// Asserts that there is one question for each of these parts, and no other.
    #[track_caller]
    fn asks(&self, parts: &[&str]) {
        let is_asked = |part: &&str| self.questions.iter().any(|it| it.contains(part));
        assert!(self.questions.len() == parts.len() && parts.iter().all(is_asked), "{}", self.text);
    }
}

#[test]
fn a_worker_gets_the_servers_of_the_service_with_its_image() {
    let login = "environment: { DB_USER: a, DB_PASSWORD: hunter2, DB_NAME: a, REDIS_URL: }";
    let result = import(&[
        DB,
        "redis: { image: redis }",
        &web(&format!("depends_on: [db, redis], {login}")),
        &format!("jobs: {{ image: shop, restart: always, depends_on: [web], {login} }}"),
    ]);

    for key in ["database", "cache", "database_tls"] {
        assert_eq!(result.apps["s-jobs"][key], result.apps["s-web"][key]);
    }
    assert_eq!(result.apps["s-jobs"]["database_tls"], false.into());
    assert_eq!(result.variable("s-jobs", "DB_PASSWORD"), "${PGPASSWORD}");
    result.asks(&["no variable leads to db"]);
    assert!(result.questions[0].contains("(also for s-"), "{}", result.text);
}

#[test]
fn a_service_that_ends_is_no_application() {
    let result = import(&[
        "base: { image: shop }",
        "owner: { image: bash, command: \"sh -c 'chown 1 /a && chmod 700 /a'\" }",
        "init-bucket: { image: client, command: make-bucket }",
        "a-migrate: { image: shop, entrypoint: later, depends_on: [tables] }",
        "tables: { image: shop, entrypoint: 'shop migrate' }",
        "jobs: { image: shop, restart: always, command: 'sh -c \"shop migrate && shop jobs\"' }",
        "unclear: { image: shop, command: report }",
        &web("command: serve"),
    ]);

    assert_eq!(result.names(), ["s-jobs", "s-unclear", "s-web"]);
    assert_eq!(result.apps["s-web"]["migrate"], "shop migrate && later".into());
    result.asks(&["init-bucket is left out", "it has no `restart`"]);
}

#[test]
fn a_published_image_with_another_command_is_asked_about_its_tables() {
    let url = "environment: { DATABASE_URL: 'postgresql://a:hunter2@db/a' }";
    import(&[DB, &web(url)]).asks(&[]);
    import(&[DB, &web(&format!("command: serve, {url}"))]).asks(&["set `migrate`"]);
}

#[test]
fn the_public_host_replaces_local_addresses_and_placeholders() {
    let cases = [
        ("SHOP_HOSTNAME", "localhost", "HOST"),
        ("SHOP_HOST__NAME", "localhost", "HOST"),
        ("FRONTEND_URL", "http://0.0.0.0:8080", "https://HOST"),
        ("CALLBACK", "ws://localhost:8080/a", "wss://HOST/a"),
        ("BASE_URL", "replace-me", "https://HOST"),
        ("URL", "", "https://HOST"),
        ("ALLOWED_HOSTS", "localhost,127.0.0.1", "HOST"),
        ("HOSTNAME", "0.0.0.0", "0.0.0.0"),
        ("ASPNETCORE_URLS", "http://0.0.0.0:8080", "http://0.0.0.0:8080"),
        ("INTERNAL_URL", "http://localhost:8080", "http://localhost:8080"),
        ("SEARCH_URL", "http://localhost:9200", "http://localhost:9200"),
        ("SMTP_HOST", "localhost", "localhost"),
    ];
    let variables = cases.map(|(name, before, _)| format!("{name}: '{before}'")).join(", ");
    let result = import(&[&web(&format!("environment: {{ {variables} }}"))]);

    for (name, _, after) in cases {
        assert_eq!(result.variable("s-web", name), after.replace("HOST", HOST), "{name}");
    }
    result.asks(&["the address in SEARCH_URL, SMTP_HOST was"]);
}

#[test]
fn a_prefix_of_most_variables_stands_for_the_program() {
    let result = import(&[&web("environment: { XY_DOMAIN: localhost, XY_SCHEME: http, XY_A: b }")]);
    assert_eq!(result.variable("s-web", "XY_DOMAIN"), HOST);
    result.asks(&["links from XY_SCHEME"]);
}

#[test]
fn a_server_that_nothing_names_is_asked_about_and_gets_room_for_its_heap() {
    let keys = "restart: always, volumes: ['index:/data'], environment: [JAVA_OPTS=-Xmx1g]";
    let result = import(&[&web(""), &format!("search: {{ image: search, {keys} }}")]);
    assert_eq!(result.apps["s-search"]["memory_mib"], 2048.into());
    result.asks(&["search is s-search here"]);
}

#[test]
fn a_server_and_its_clients_share_one_password() {
    let result = import(&[
        "sql: { image: mariadb, environment: { MARIADB_PASSWORD: hunter2 } }",
        "report: { image: report, environment: { SOURCE: 'mysql://a:hunter2@sql/a' } }",
        &web("environment: { DB_HOST: sql, DB_PASS: hunter2 }"),
    ]);

    let secret = "@{secret:s-mariadb-password}";
    assert_eq!(result.variable("s-sql", "MARIADB_PASSWORD"), secret);
    assert_eq!(result.variable("s-web", "DB_PASS"), secret);
    assert_eq!(result.variable("s-report", "SOURCE"), format!("mysql://a:{secret}@s-sql/a"));
    result.asks(&["it has no `restart`"]);
}

#[test]
fn only_secrets_become_random() {
    let result = import(&[&web(
        "environment: { QUEUE_DSN: 'tcp://*:7777', API_CREDENTIALS: '{}', SESSION_SECRET: , \
         SMTP_USER: , SMTP_PASSWORD: , ADMIN_PASSWORD: , SENTRY_DSN: 'https://hunter2@a.org/1' }",
    )]);

    assert_eq!(result.variable("s-web", "QUEUE_DSN"), "tcp://*:7777");
    assert_eq!(result.variable("s-web", "API_CREDENTIALS"), "{}");
    assert_eq!(result.apps["s-web"]["secrets"], vec!["SENTRY_DSN", "SESSION_SECRET"].into());
    result.asks(&["no value: ADMIN_PASSWORD;"]);
}

#[test]
fn a_key_for_which_the_file_prescribes_a_form_is_asked_for() {
    let keys = "environment:\n      # openssl rand -hex 32\n      APP_KEY:\n      SECRET:";
    import(&[&format!("web:\n    image: shop\n    expose: [80]\n    {keys}")])
        .asks(&["form for APP_KEY,"]);
}

#[test]
fn servers_that_get_the_applications_variables_lose_no_settings() {
    let shared = "environment: { DATABASE_URL: 'postgres://db/a', REDIS_URL: 'redis://redis' }";
    let db = format!("db: {{ image: postgres, {shared} }}");
    let redis = format!("redis: {{ image: redis, command: --requirepass hunter2, {shared} }}");
    import(&[&db, &redis, &web(shared)]).asks(&[]);
}

#[test]
fn addresses_of_the_database_keep_their_form() {
    let login = "${PGUSER}:${PGPASSWORD}@";
    for (before, after) in [
        (
            "pg://db?u=postgres&p=hunter2&d=postgres",
            "pg://AT?u=${PGUSER}&p=${PGPASSWORD}&d=${PGDATABASE}",
        ),
        (
            "postgres://a:b@db/a?sslmode=disable&pool=5",
            "postgres://LOGINAT/${PGDATABASE}?sslmode=disable&pool=5",
        ),
        ("postgres://a:b@localhost:5432/a", "postgres://LOGINAT/${PGDATABASE}"),
    ] {
        let result =
            import(&[DB, &web(&format!("depends_on: [db], environment: {{ STORE: '{before}' }}"))]);
        let after = after.replace("LOGIN", login).replacen("AT", "${PGHOST}:${PGPORT}", 1);
        assert_eq!(result.variable("s-web", "STORE"), after);
        result.asks(&[]);
    }

    // The platform sets PORT too, to the application's own.
    let result = import(&[DB, &web("environment: { HOST: db, USER: a, PASSWORD: hunter2 }")]);
    assert_eq!(result.variable("s-web", "PORT"), "${PGPORT}");
    result.asks(&["no variable gives the program ${PGDATABASE}"]);
}

#[test]
fn volumes_are_shared_and_few() {
    let result = import(&[
        &web("volumes: ['data:/srv', 'uploads:/srv/uploads']"),
        "daemon: { image: shop, restart: always, volumes_from: ['web:rw'] }",
        "other: { image: other, restart: always, volumes: ['logs:/var/log/other'] }",
    ]);

    assert_eq!(
        result.text.matches("volumes = { s-data = \"/srv\" }").count(),
        2,
        "{}",
        result.text
    );
    assert_eq!(result.apps["s-other"]["ephemeral"], vec!["/var/log/other"].into());
    result.asks(&[]);
}

#[test]
fn a_proxy_shows_the_port_and_a_missing_dockerfile_means_the_published_image() {
    let result = import(&[
        "front: { image: tls, ports: ['443:443'], environment: { TO: 'http://web:3000' } }",
        "web: { image: example/shop, build: . }",
    ]);

    assert_eq!(result.names(), ["s-web"]);
    assert_eq!(result.apps["s-web"]["image"], "example/shop".into());
    assert_eq!(result.apps["s-web"]["port"], 3000.into());
    result.asks(&["front is left out"]);
}

#[test]
fn no_question_is_longer_than_five_lines() {
    let names: Vec<String> = (0..60).map(|at| format!("A_RATHER_LONG_NAME_{at}_X")).collect();
    let variables: Vec<String> = names.iter().map(|name| format!("{name}: ${name}")).collect();
    let path = "/directory".repeat(80);
    let keys = format!("volumes: ['{path}:/a'], environment: {{ {} }}", variables.join(", "));
    let result = import(&[&web(&keys)]);

    for question in &result.questions {
        assert!(question.len() <= 500, "{question}");
    }
    assert!(names.iter().all(|name| result.text.contains(name)), "{}", result.text);
    assert!(result.text.contains("add that directory to `volumes`"), "{}", result.text);
}

#[test]
fn settings_for_life_without_a_proxy_are_asked_about() {
    import(&[&web("environment: { TRUSTED_PROXIES: '', SHOP_HTTPS: 'false' }")])
        .asks(&["set TRUSTED_PROXIES as", "links from SHOP_HTTPS,"]);
    import(&[&web("environment: { TRUST_PROXY: '1', HTTPS_PROXY: '', S3_HTTPS: 'false' }")])
        .asks(&[]);
}

#[test]
fn null_is_no_password() {
    let result = import(&[&web("environment: [MAIL_PASSWORD=null]")]);
    assert_eq!(result.variable("s-web", "MAIL_PASSWORD"), "null");
}

#[test]
fn work_that_comes_before_the_program_counts_as_its_migration() {
    let url = "environment: { DATABASE_URL: 'postgresql://a:hunter2@db/a' }";
    let with = |script: &str| web(&format!("command: [sh, -c, '{script}'], {url}"));
    import(&[DB, &with("shop --upgrade && exec shop")]).asks(&[]);
    import(&[DB, &with("apk upgrade && shop")]).asks(&["set `migrate`"]);

    let seeder = format!("seeder: {{ image: shop, entrypoint: fill, {url} }}");
    let result = import(&[DB, &seeder, &web(&format!("depends_on: [seeder], {url}"))]);
    assert_eq!(result.apps["s-web"]["migrate"], "fill".into());
    result.asks(&[]);
}

#[test]
fn a_port_in_a_command_is_opened_and_asked_about_once() {
    let keys = "restart: always, depends_on: [web], command: 'poll http://web:9000/'";
    let result = import(&[&web(""), &format!("clock: {{ image: clock, {keys} }}")]);
    assert_eq!(result.apps["s-web"]["ports"], vec![9000].into());
    result.asks(&["the command of clock names"]);
}

#[test]
fn a_shared_file_of_variables_gives_another_server_no_database() {
    let result = import(&[
        "db: { image: postgres, env_file: all.env }",
        "search: { image: search, env_file: all.env, volumes: ['index:/data'] }",
        &web("env_file: all.env, depends_on: [db, search]"),
    ]);
    assert!(result.apps["s-web"].get("database").is_some(), "{}", result.text);
    assert!(result.apps["s-search"].get("database").is_none(), "{}", result.text);
}

#[test]
fn settings_that_a_build_copies_are_asked_about_and_its_own_migration_is_not() {
    let url = "environment: { DATABASE_URL: 'postgres://a:hunter2@db/a' }";
    import(&[DB, &format!("web: {{ build: built, ports: ['80:80'], {url} }}")])
        .asks(&["`source` is not in", "copies .env into the image"]);
}

#[test]
fn files_that_a_proxy_served_from_a_volume_are_named() {
    let proxy = "front: { image: nginx, volumes: ['photos:/srv:ro'] }";
    import(&[proxy, &web("volumes: ['photos:/photos', 'keys:/keys']")])
        .asks(&["front is left out", "the files in /photos, but"]);
}

#[test]
fn a_second_login_and_a_reader_of_changes_are_asked_about() {
    let db = "db: { image: postgres, command: postgres -c wal_level=logical }";
    let urls = "A_URL: 'postgres://a:hunter2@db/a', B_URL: 'postgres://b:hunter2@db/a'";
    import(&[db, &web(&format!("environment: {{ {urls} }}"))]).asks(&[
        "its command",
        "a slot",
        "A_URL, B_URL had different logins",
    ]);
}

#[test]
fn a_worker_without_variables_finds_the_database_in_the_shared_volume() {
    let url = "environment: { DATABASE_URL: 'postgres://a:hunter2@db/a' }";
    let jobs = "jobs: { image: shop, restart: always, depends_on: [db], volumes: ['home:/a'] }";
    import(&[DB, jobs, &web(&format!("volumes: ['home:/a'], {url}"))]).asks(&[]);
    import(&[DB, jobs, &web(url)]).asks(&["no variable leads to db"]);
}

#[test]
fn an_encoded_key_is_asked_for_and_a_sample_domain_is_replaced() {
    let key = "k3Y".repeat(100);
    let variables = format!("environment: {{ SIGNING_KEY: {key}, ALLOWED_HOSTS: a.mydomain.com }}");
    let result = import(&[&web(&variables)]);
    result.asks(&["form for SIGNING_KEY"]);
    assert_eq!(result.variable("s-web", "ALLOWED_HOSTS"), HOST);
}

#[test]
fn an_image_whose_variables_choose_its_role_is_not_trusted_to_migrate() {
    let role =
        |role| format!("environment: {{ DB_URL: 'postgres://a:hunter2@db/a', ROLE: {role} }}");
    let jobs = format!("jobs: {{ image: shop, restart: always, {} }}", role("jobs"));
    import(&[DB, &jobs, &web(&role("http"))]).asks(&["set `migrate`"]);
    import(&[DB, &web(&role("http"))]).asks(&[]);
}

#[test]
fn a_port_for_streams_gets_no_route() {
    let result = import(&["web: { image: shop, ports: ['1935:1935'] }"]);
    result.asks(&["set `port`", "it published 1935/tcp"]);
}

#[test]
fn gaps_of_a_sample_are_filled_in_or_asked_about() {
    let result = import(&[&web(
        "environment: { SHOP_WEBSERVER_HOSTNAME: <HOST>, OWNER: <YOUR NAME>, FROM: 'A <a@b.org>' }",
    )]);
    assert_eq!(result.variable("s-web", "SHOP_WEBSERVER_HOSTNAME"), HOST);
    result.asks(&["<PLACEHOLDERS> in OWNER, or"]);
}

#[test]
fn trust_in_the_network_of_compose_is_asked_about() {
    let networks = "networks: { default: { ipam: { config: [{ subnet: 172.30.0.0/24 }] } } }";
    let web = web("environment: { TRUSTED_PROXIES: '::1,172.30.0.0/24' }");
    import_file(&format!("{networks}\nservices:\n  {web}")).asks(&["set TRUSTED_PROXIES"]);
}

#[test]
fn a_number_is_secret_only_if_its_name_ends_in_the_secret_word() {
    let result = import(&[&web("environment: [TOKEN_VALID_WEEKS=6, ADMIN_PASSWORD=1234]")]);
    assert_eq!(result.variable("s-web", "TOKEN_VALID_WEEKS"), "6");
    assert_eq!(result.apps["s-web"]["secrets"], vec!["ADMIN_PASSWORD"].into());
}

#[test]
fn a_bare_host_that_is_no_service_is_asked_about() {
    import(&[&web("environment: [MAIL_HOST=catcher, LDAP_HOST=a.org, CHAT_HOST=null]")])
        .asks(&["the host in MAIL_HOST is"]);
}

#[test]
fn an_empty_secret_or_address_of_the_program_itself_is_not_optional() {
    let own = "WEBAPP_URL, NEXTAUTH_URL, NEXTAUTH_SECRET, JOBS_SECRET, JOBS_QUEUE";
    let result = import(&[&web(&format!("environment: [{own}, CHAT_ID, CHAT_SECRET]"))]);
    assert_eq!(result.apps["s-web"]["secrets"], vec!["NEXTAUTH_SECRET"].into());
    result.asks(&["no value in NEXTAUTH_URL, WEBAPP_URL:", "no value: JOBS_SECRET;"]);
    import(&[&web("environment: [APP_URL=http://localhost:8080, PUBLIC_URL]")]).asks(&[]);
}

#[test]
fn another_name_than_the_servers_database_is_asked_about() {
    let db = "db: { image: postgres, environment: [POSTGRES_DB=main] }";
    let main = "DB_HOST=db, DB_USER=a, DB_PASSWORD=b, DB_NAME=main";
    let result = import(&[db, &web(&format!("environment: [{main}, CACHE_DB_NAME=other]"))]);
    assert_eq!(result.apps["s-web"]["database"], "s_main".into());
    assert_eq!(result.variable("s-web", "DB_NAME"), "${PGDATABASE}");
    assert_eq!(result.variable("s-web", "CACHE_DB_NAME"), "other");
    result.asks(&["the database in CACHE_DB_NAME is a second"]);
}

#[test]
fn the_id_of_a_key_stays_the_name_of_its_user() {
    // Samples often have one word for both.
    for password in ["hunter2", "quill"] {
        let login = format!("environment: [ROOT_USER=quill, ROOT_PASSWORD={password}]");
        let key = format!("S3_ACCESS_KEY_ID=quill, S3_SECRET_ACCESS_KEY={password}");
        let result = import(&[
            &format!("store: {{ image: store, restart: always, {login} }}"),
            &web(&format!("environment: [S3_ENDPOINT=http://store:9000, {key}]")),
        ]);

        assert_eq!(result.variable("s-store", "ROOT_USER"), "quill");
        assert_eq!(result.variable("s-web", "S3_ACCESS_KEY_ID"), "quill");
        assert_eq!(result.variable("s-web", "S3_SECRET_ACCESS_KEY"), "@{secret:s-root-password}");
        result.asks(&[]);
    }
}

#[test]
fn a_value_that_is_no_longer_shared_is_asked_about_once() {
    for (keys, question) in [
        ("environment: [TENANT=quill]", "CHAT_KEY had the same value as a variable or argument"),
        ("command: --tenant=quill", "CHAT_KEY had the same value as a variable or argument"),
        ("environment: [TOKEN=quill]", "TOKEN had the same value as CHAT_KEY of web"),
    ] {
        let chat = format!("chat: {{ image: chat, restart: always, {keys} }}");
        import(&[&chat, &web("environment: [CHAT_KEY=quill]")]).asks(&[question]);
    }
}

#[test]
fn a_published_port_in_a_variable_is_asked_about() {
    import(&[&web("environment: [HOOK=http://nas.lan:8080/a, LINK_PORT=8080, PORT=80, N=8080]")])
        .asks(&["the address in HOOK, LINK_PORT was"]);
}

#[test]
fn what_the_platform_adds_is_said() {
    let result = import(&[DB, &web("depends_on: [db]")]);
    result.asks(&["The platform sets PORT"]);
    assert!(result.notes.contains("killed above 1024 MiB: raise"), "{}", result.notes);

    let result = import(&[DB, &web("depends_on: [db], mem_limit: 1g, environment: [PORT=80]")]);
    assert!(!result.text.contains("sets PORT") && !result.notes.contains("killed"));
}

#[test]
fn a_host_that_reaches_no_variable_is_reported() {
    let comments = "# SHOP_URL: https://a.org\n# SEARCH_URL: https://b.org";
    import(&[&web(""), comments]).asks(&["no value in SHOP_URL:"]);
    import(&[&web("environment: [URL=http://localhost:8080]"), comments]).asks(&[]);
    assert!(import(&[&web("")]).notes.contains("no variable tells it that its address"));
}

#[test]
fn only_a_newer_postgres_is_asked_about() {
    let web = web("environment: [DATABASE_URL=postgres://db/a]");
    let with = |image: &str| import(&[&format!("db: {{ image: '{image}' }}"), &web]);
    for image in ["postgres:18.1-alpine", "pgvector/pgvector:0.8.1-pg18"] {
        with(image).asks(&["db was PostgreSQL 18"]);
    }
    for image in ["postgres:17", "postgres:9.6", "postgres@sha256:99"] {
        with(image).asks(&[]);
    }
}

#[test]
fn the_time_to_stop_is_kept_up_to_an_hour() {
    let with = |period: &str| import(&[&web(&format!("stop_grace_period: {period}"))]);
    for (period, seconds) in [("1m30s", 90), ("0.5h", 1800), ("1500ms", 2), ("2h", 3600)] {
        assert_eq!(with(period).apps["s-web"]["stop_seconds"].as_integer(), Some(seconds));
    }
    with("1h").asks(&[]);
    with("2h").asks(&["was 7200 s"]);
    with("soon").asks(&["set `stop_seconds`"]);
}

#[test]
fn the_port_of_a_host_that_became_public_is_asked_about() {
    let with = |port: u16| {
        import(&[&web(&format!("environment: [WEB_HOSTNAME=localhost, WEB_HOSTNAME_PORT={port}]"))])
    };
    with(8080).asks(&["the address in WEB_HOSTNAME_PORT"]);
    with(443).asks(&[]);
}

#[test]
fn a_service_is_also_known_with_the_name_of_its_network() {
    let with = |host: &str| {
        let web = web(&format!("environment: [SHOP_DB_HOST={host}]"));
        let sql = "sql: { image: 'mariadb:11' }";
        import(&[&web, &format!("{sql}\nnetworks: {{ default: {{ name: back }} }}")]).text
    };
    assert_eq!(with("sql.back"), with("sql"));
    assert_ne!(with("sql.org"), with("sql"));
}

#[test]
fn a_key_that_reads_as_a_huge_number_keeps_its_spelling() {
    let keys =
        ["108204268033311374519", "-108204268033311374519", "0xdeadbeefdeadbeef00", "12e4567"];
    for key in keys {
        assert_eq!(super::yaml::read(&format!("a: b\nKEY: {key}")).unwrap()[0].value["KEY"], key);
    }
}
