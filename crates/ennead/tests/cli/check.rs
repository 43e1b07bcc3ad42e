//! Tests the reports of `ennead check`: survived failures and cost.

use ennead_tests::{Answer, Exit, Place, preset};

#[test]
fn check_shows_what_a_layout_survives() {
    let place = Place::new("cli", preset("default"));
    let answer = place.run("check --survive").succeeds();
    let (promises, _) = answer.out.split_once("SERVICE").unwrap();
    let (kept, broken) = promises.split_once("cannot promise site:ash").unwrap();
    for name in ["any-one-server", "any-two-servers", "site:hil", "partition", "maintenance"] {
        assert!(kept.contains(name), "{name}: {answer:?}");
    }
    assert!(broken.contains("The preset `europe`"), "{answer:?}");
    assert_eq!(answer.out.matches("cannot promise").count(), 1, "{answer:?}");

    let survival = place.run("check --survive --json").succeeds().json();
    let promise = &survival["promises"][1];
    assert_eq!((&promise["promise"], &promise["kept"]), (&"any-two-servers".into(), &true.into()));
    assert_eq!(survival["matrix"]["columns"][0], "any server");
    assert!(survival["matrix"]["rows"][1]["cells"][0]["reason"].is_string());
}

#[test]
fn a_promise_that_the_layout_breaks_is_an_error() {
    let text = preset("default").replace("\"site:hil\"", "\"site:ash\"");
    let place = Place::new("cli", &text);
    let answer = place.run("check").fails_with(Exit::Findings);
    assert!(answer.out.contains("cannot promise site:ash: without site ash"), "{answer:?}");
    assert!(answer.out.contains("ennead init --preset europe"), "{answer:?}");

    place.run("plan").fails_with(Exit::Findings);
    place.run("check --survive").fails_with(Exit::Findings).expect_error("site:ash");
}

#[test]
fn check_shows_what_a_platform_costs() {
    let place = Place::new("cli", preset("default"));
    let answer = place.run("check --cost").succeeds();
    for words in
        ["server ccx23 in ash", "total, at least", "932.31", "includes 2 TB", "AWS: 1250.46 USD"]
    {
        assert!(answer.out.contains(words), "{words}: {answer:?}");
    }

    let report = place.run("check --cost --json").succeeds().json();
    assert_eq!(report["bill"]["monthly"], "932.31");

    let text = preset("default").replace("[platform]", "[platform]\nbudget_per_month = 270");
    Place::new("cli", &text).ennead(&["check"]).succeeds().prints("the budget is 270.00");
}

#[test]
fn unavailable_prices_are_an_error_of_one_line() {
    let place = Place::new("cli", preset("default"));
    place.run("check --cost --live").fails_with(Exit::Usage).expect_error("lab");
    place.run("check --live").fails_with(Exit::Usage);

    // Nothing listens on port 9 of the loopback interface.
    let arguments = ["--endpoint", "http://127.0.0.1:9/v1", "check", "--cost", "--live"];
    let mut command = place.command(&arguments);
    let answer: Answer = command.env("HCLOUD_TOKEN", "x".repeat(64)).output().unwrap().into();
    answer
        .fails_with(Exit::Usage)
        .expect_error("http://127.0.0.1:9/v1")
        .expect_hint("without --live");
}

#[test]
fn requests_from_the_databases_own_server_get_a_warning() {
    let check = |extension: &str| {
        let table = format!("[supabase]\nhost = \"api.example.com\"\nextensions = [{extension:?}]");
        Place::new("cli", &[preset("compact"), &table].concat()).ennead(&["check"])
    };
    assert!(check("http").succeeds().out.contains("reach all nodes"));
    assert!(!check("moddatetime").succeeds().out.contains("reach all nodes"));
    assert!(check("pg_graphql").fails_with(Exit::Findings).out.contains("no extension"));
}

#[test]
fn all_that_a_supabase_project_will_not_get_is_listed_at_once() {
    let table = "[supabase]\nhost = \"api.example.com\"\nproject = \"supabase\"\n";
    let place = Place::new("cli", &[preset("compact"), table].concat());
    let migrations = place.path().join("supabase/migrations");
    ennead_host::files::make_directory(migrations.to_str().unwrap().into()).unwrap();
    let config = "auth.email.enable_confirmations = false\nfunctions.gone.verify_jwt = false";
    place.put("supabase/config.toml", config);
    let first = "create extension vector; create extension pgmq; create extension pg_graphql;
        -- create extension postgis;
        do $$ begin if false then create role reporting; end if; end $$;";
    place.put("supabase/migrations/1_a.sql", first);
    place.put("supabase/migrations/2_b.sql", "select net.http_get('https://a.supabase.co/')");
    let third = "select cron.schedule('a', '0 3 */45 * *', ''); create extension index_advisor;
        select cron.schedule('5 minutes', '') where false;
        alter publication supabase_realtime add tables in schema public;
        alter role anon set statement_timeout = '9s'; alter database postgres set app.key = 'hunter2';
        alter role authenticator set pgrst.jwt_secret = 'hunter2';
        alter role authenticator set pgrst.db_schemas = 'api';
        do $$ begin execute format('alter role %I set work_mem = 64', 'anon'); end $$";
    place.put("supabase/migrations/3_c.sql", third);
    let shared = place.path().join("supabase/functions/_shared");
    ennead_host::files::make_directory(shared.to_str().unwrap().into()).unwrap();
    place.put("supabase/functions/_shared/embed.ts", "\nnew Supabase.ai.Session('gte-small')");

    let listed = place.run("check").fails_with(Exit::Findings).out;

    for line in [
        "error: supabase.project: 1_a.sql creates the extension vector, which the spec does not",
        "error: supabase.project: 1_a.sql creates the extension \"pgmq\", which is not available",
        "warning: supabase.project: 1_a.sql has CREATE ROLE",
        "2_b.sql contains a supabase.co address",
        "error: supabase.project: 3_c.sql uses the extension pg_cron, which no migration creates",
        "error: supabase.project: 3_c.sql has the schedule '0 3 */45 * *', which pg_cron refuses",
        "write '0 3 1 * *'",
        "warning: supabase.project: 3_c.sql has the schedule '5 minutes'",
        "error: supabase.project: 3_c.sql publishes ALL TABLES or TABLES IN SCHEMA",
        "error: supabase.project: 3_c.sql changes the setting \"pgrst.jwt_secret\" for the role",
        "warning: supabase.project: 3_c.sql stores app.key",
        "warning: supabase.project: 3_c.sql sets pgrst.db_schemas",
        "warning: supabase.project: 3_c.sql has ALTER ROLE",
        "_shared/embed.ts:2 uses Supabase.ai",
        "error: supabase.project: supabase/config.toml does not say whether clients may use new",
        "functions that have no index.ts: gone",
        "anyone can sign up with somebody else's address",
    ] {
        assert!(listed.contains(line), "{line} is not in {listed}");
    }
    for word in ["pg_graphql", "postgis", "index_advisor", "statement_timeout", "hunter2"] {
        assert!(!listed.contains(word), "{word} is in {listed}");
    }

    place.put("supabase/config.toml", "api.auto_expose_new_tables = false");

    // The files before a baseline stop nothing, but what only they make is missed.
    place.put("supabase/3_dump.sql", "create table deals ()");
    place.edit_spec("\n[supabase]\n", "\n[supabase]\nbaseline = \"supabase/3_dump.sql\"\n");
    let listed = place.run("check").succeeds().out;
    assert!(listed.contains("3_c.sql makes a job of pg_cron, but the baseline"), "{listed}");
}

#[test]
fn applications_get_no_secret_and_no_role_of_others() {
    let check =
        |apps: &str| Place::new("cli", &[preset("compact"), apps].concat()).ennead(&["check"]);
    let shop = "[apps.shop]\nimage = \"a\"\nsecrets = [\"API_KEY\"]\ndatabase = \"shop\"\n";
    let own_secrets = r#"environment = { A = "@{secret:shop-api-key}", B = "@{secret:broker}" }"#;
    check(&format!("[supabase]\nhost = \"api.example.com\"\n{shop}{own_secrets}")).succeeds();

    for (name, key, words) in [
        ("a", r#"environment = { A = "@{secret:patroni-rest}" }"#, "the component postgres"),
        ("a", r#"environment = { A = "@{secret:database-shop}" }"#, "the database shop"),
        ("a", r#"environment = { A = "@{secret:shop-api-key}" }"#, "belongs to shop"),
        ("shop-api", r#"secrets = ["KEY"]"#, "belongs to shop"),
        ("valkey", r#"secrets = ["ADMIN"]"#, "the component valkey"),
        ("a", r#"database = "shop_migrate""#, "reserved"),
        ("a", r#"database = "service_role""#, "reserved"),
        ("a", r#"database = "template1""#, "reserved"),
    ] {
        let answer = check(&format!("{shop}[apps.{name}]\nimage = \"a\"\n{key}\n"))
            .fails_with(Exit::Findings);
        assert!(answer.out.contains(words), "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_type_that_only_the_cloud_knows_is_accepted_and_remembered() {
    let types = serde_json::json!({
        "server_types": [{
            "name": "cpx99", "cores": 8, "memory": 32.0, "disk": 400, "architecture": "x86",
            "locations": [{ "name": "fsn1", "available": true }],
        }],
        "meta": { "pagination": { "page": 1, "per_page": 50 } },
    });
    let api = axum::Router::new()
        .route("/v1/server_types", axum::routing::get(async move || axum::Json(types.clone())));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("= \"http://{}/v1\"", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, api).into_future());

    let place = Place::new("cli", preset("seed"));
    place.edit_spec("drills = \"lab\"", "accept_risks = [\"no-bucket\", \"no-alerts\"]");
    place.edit_spec("= \"lab\"", &endpoint);
    place.put("token", &"x".repeat(64));
    place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    place.edit_spec("cpx22", "cpx99");

    assert!(place.run("check").fails_with(Exit::Findings).out.contains("check --live"));

    // `plan` goes on to make requests that this fake API does not serve.
    let planned = place.run("plan");
    assert!(planned.code != 3 && planned.err.contains("ennead.server-types.json"), "{planned:?}");
    place.run("check").succeeds();

    place.edit_spec("cpx99", "cpx98");
    place.run("check --live").fails_with(Exit::Findings);
}
