//! A project's migrations apply unchanged, and Realtime serves its users through a power loss.
//!
//! The platform is that of `volumes`. It has two workers, so the replicas reach each other over the
//! network. Its own applications may not be deployed, so every deploy here names its services.

use std::process::Command;

use super::checks::Checks;
use super::lab::{POSTGREST, TestLab, in_repository, wait_until};
use super::traps;
use ennead_tests::{Exit, command_output};

const SUPABASE: &str = "\n[supabase]\nhost = \"api.example.com\"\n";
const PROJECT: &str =
    "\n[supabase]\nproject = \"supabase\"\nbaseline = \"supabase/migrations/101_dump.sql\"\n";
const VECTOR: &str = "CREATE EXTENSION vector; CREATE TABLE chunks (embedding public.vector(3));";
/// The images of auth and storage cannot be built here.
const DEPLOY: [&str; 4] = ["deploy", "supabase-rest", "supabase-realtime", "supabase-webhooks"];

pub(super) fn add(checks: &mut Checks) {
    checks.require("the image of PostgREST 12.0.2 is built", |_| {
        let built = Command::new(in_repository("scripts/base-images")).arg("postgrest").output();
        assert!(built.as_ref().unwrap().status.success(), "{built:?}");
    });
    checks.require("`up` prepares the platform for Supabase", |lab| {
        if !lab.place.spec().contains("\n[supabase]") {
            lab.place.put("ennead.toml", &(lab.place.spec() + SUPABASE + POSTGREST));
        }
        lab.expect_up();
    });

    checks.require("a project with a dump is deployed", deploy_the_project);
    checks.run("an extension needs the spec and `up`, and says so", add_an_extension);
    checks.run("a webhook of the database reaches the API", send_a_webhook);
    checks.run("the running API follows a new setting of its role", change_a_timeout);
    checks.run("a running project is closed, but loses no grant unasked", close_the_project);
    checks.run("`supabase test` passes, through a power loss", |lab| {
        let mut test = lab.place.command(&["supabase", "test"]);
        let output = test.env("ENNEAD_TEST_DRILL", "power-loss --rto-limit 300").output().unwrap();

        let report = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && report.contains("✔ clients reconnect"), "{report}");
        print!("{report}");
    });
    checks.run("a restore needs no superuser, and Realtime goes on", restore_among_traps);
}

fn sql(lab: &TestLab, text: &str) -> String {
    let answer = lab.place.ennead(&["psql", "-d", "supabase", "--", "-qAtc", text]);
    answer.succeeds().out.trim().to_owned()
}

fn deploy_the_project(lab: &TestLab) {
    let project = lab.place.path().join("supabase");
    std::fs::create_dir_all(&project).unwrap();
    let migrations = in_repository("crates/tests/lab/migrations");
    command_output("cp", &["-r", migrations.to_str().unwrap(), project.to_str().unwrap()]);
    lab.place.put("supabase/config.toml", "api.auto_expose_new_tables = true");
    if !lab.place.spec().contains("project =") {
        lab.place.edit_spec("\n[supabase]\n", PROJECT);
    }

    lab.place.ennead(&DEPLOY).succeeds().says("read and change these tables: orders");
}

fn add_an_extension(lab: &TestLab) {
    let (place, deploy) = (&lab.place, ["deploy", "supabase-rest"]);
    place.put("supabase/migrations/107_vector.sql", VECTOR);
    assert!(place.run("check").fails_with(Exit::Findings).out.contains(r#"add "vector" to"#));

    place.edit_spec("\n[supabase]\n", "\n[supabase]\nextensions = [\"vector\"]\n");
    let refused = place.ennead(&deploy);
    assert!(refused.code != 0 && refused.err.contains("run `ennead up`"), "{refused:?}");

    lab.expect_up();
    let plan = place.run("deploy --dry-run supabase-rest").succeeds().out;
    assert!(plan.contains("migrate (1)") && plan.contains("107_vector.sql"), "{plan}");
    assert_eq!(sql(lab, "SELECT to_regclass('chunks')"), "");

    place.ennead(&deploy).succeeds();
    assert_eq!(sql(lab, "SELECT count(*) FROM chunks"), "0");
}

fn change_a_timeout(lab: &TestLab) {
    let migration = "ALTER ROLE anon SET statement_timeout = '9s'";
    lab.place.put("supabase/migrations/108_timeout.sql", migration);
    // This deploy does not restart the API.
    lab.run("deploy supabase-webhooks").succeeds();

    let keys = lab.run("supabase keys").succeeds().out;
    let key = keys.lines().find_map(|line| line.strip_prefix("SUPABASE_ANON_KEY=")).unwrap();
    let url = "https://api.example.com/rest/v1/rpc/api_timeout";
    let ask =
        format!("SELECT net.http_get('{url}', headers := jsonb_build_object('apikey', '{key}'))");
    wait_until("the API has the new timeout", || {
        sql(lab, &ask);
        sql(lab, "SELECT content FROM net._http_response").contains(r#""9s""#)
    });
}

fn close_the_project(lab: &TestLab) {
    let (place, deploy) = (&lab.place, ["deploy", "supabase-webhooks"]);
    let is_open = |table: &str| {
        sql(lab, &format!("SELECT has_table_privilege('anon', '{table}', 'SELECT')")) == "t"
    };
    place.put("supabase/config.toml", "");
    place.put("supabase/migrations/109_older.sql", "CREATE TABLE older ()");
    assert!(place.run("check").succeeds().out.contains("auto_expose_new_tables"));
    assert!(place.ennead(&deploy).succeeds().err.contains("auto_expose_new_tables"));

    place.put("supabase/config.toml", "api.auto_expose_new_tables = false");
    place.put("supabase/migrations/110_newer.sql", "CREATE TABLE newer ()");
    place.ennead(&deploy).succeeds().says("that no migration grants");
    assert_eq!(["orders", "older", "newer"].map(is_open), [true, true, false]);

    let narrowing = place.run("supabase grants").succeeds().out;
    place.put("supabase/migrations/111_narrow.sql", &narrowing);
    let narrowed = place.ennead(&deploy).succeeds();
    assert!(!narrowed.err.contains("that no migration grants"), "{narrowed:?}");
    // The dump sets default privileges.
    assert!(narrowed.err.contains("could not be followed"), "{narrowed:?}");
    assert_eq!(["orders", "older"].map(is_open), [true, false]);
}

fn restore_among_traps(lab: &TestLab) {
    traps::lay(lab, "supabase");

    traps::restore_the_database(lab, "supabase");

    let privileged = "SELECT p.oid::regproc FROM pg_proc p
        JOIN pg_catalog.pg_roles r ON r.oid = proowner WHERE prosecdef AND rolsuper";
    assert_eq!(sql(lab, privileged), "");
    traps::expect_no_strike(lab, &DEPLOY);
    send_a_webhook(lab);
}

fn send_a_webhook(lab: &TestLab) {
    let id = sql(lab, "SELECT net.http_get('https://api.example.com/realtime/v1/health')");
    let response = format!("SELECT content, error_msg FROM net._http_response WHERE id = {id}");
    wait_until("the response is stored", || !sql(lab, &response).is_empty());
    assert_eq!(sql(lab, &response), "ok|");
}
