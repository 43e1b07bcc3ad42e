use ennead_host::files;
use ennead_model::{App, AppName, AppSource, Catalogue};

use super::*;
use crate::{Parsed, parse_spec_with};

const COMPACT: &str = include_str!("../../../../examples/compact.toml");

/// Parses a spec with these tables, whose project has these files.
fn parse(tables: &str, project: &[(&str, &str)]) -> Parsed {
    let dir = tempfile::tempdir().unwrap();
    let dir = Utf8Path::from_path(dir.path()).unwrap();
    for (name, text) in project {
        let path = dir.join("backend").join(name);
        files::make_directory(path.parent().unwrap()).unwrap();
        files::write(&path, text).unwrap();
    }

    let text = format!("{COMPACT}[supabase]\nhost = \"api.example.com\"\n{tables}");
    parse_spec_with(&text, Catalogue::embedded(), &Project::read(&text, dir))
}

fn with_config(tables: &str, config: &str) -> Parsed {
    parse(&format!("project = \"backend\"\n{tables}"), &[("config.toml", config)])
}

fn app<'p>(parsed: &'p Parsed, name: &str) -> &'p App {
    &parsed.spec.as_ref().unwrap().fleet.apps[name]
}

fn messages(parsed: &Parsed) -> String {
    let lines: Vec<&str> = parsed.findings.iter().map(|finding| finding.message.as_str()).collect();
    lines.join("\n")
}

#[test]
fn a_spec_changes_single_values_of_the_applications() {
    let (node, _) = COMPACT.split_once("[nodes.").unwrap().1.split_once(']').unwrap();
    let text = "[apps.supabase-rest]\nreplicas = 4\nenvironment = { PGRST_DB_SCHEMAS = \"api\" }\n\
                [buckets.files]\n[apps.supabase-studio]\n[components.vpn]\n";
    let parsed = parse(&format!("{text}gateways = [\"{node}\"]\n"), &[]);
    assert_eq!(parsed.findings, []);

    let apps = parsed.spec.unwrap().fleet.apps;
    let names = apps.keys().map(AppName::as_str).map(|name| name.trim_start_matches("supabase-"));
    assert_eq!(
        names.collect::<Vec<_>>(),
        ["auth", "meta", "realtime", "rest", "storage", "studio", "webhooks"]
    );
    assert!(!apps["supabase-meta"].is_public() && !apps["supabase-studio"].is_public());

    let rest = &apps["supabase-rest"];
    assert_eq!((rest.replicas, rest.port), (4, Some(3000)));
    assert_eq!(rest.environment["PGRST_DB_SCHEMAS"], "api");
    assert_eq!(apps["supabase-realtime"].environment["SCHEMAS"], "api");
    assert!(rest.environment["PGRST_DB_URI"].contains("@db.crm.internal:5002/supabase?"));
    assert_eq!(rest.route.as_ref().unwrap().hosts, ["api.example.com"]);
}

#[test]
fn storage_gets_no_bucket_of_others() {
    let others = "[components.backup]\nbucket = \"a\"\n[buckets.a]\n\
                  [apps.shop]\nimage = \"shop\"\nbucket = \"b\"\n[buckets.b]\n";
    assert!(!parse(others, &[]).spec.unwrap().fleet.apps.contains_key(STORAGE));

    let parsed = parse(&format!("{others}[buckets.c]"), &[]);
    assert_eq!(app(&parsed, STORAGE).bucket.as_ref().unwrap().as_str(), "c");

    assert!(messages(&parse(&format!("{others}[buckets.c]\n[buckets.d]"), &[])).contains("c, d"));
}

#[test]
fn settings_are_taken_over_unless_the_spec_has_them_and_the_rest_is_named() {
    let config = r#"
        api = { port = 54321, schemas = ["public", "graphql_public"] }
        storage.file_size_limit = "5MB"
        realtime = { enabled = true, ip_version = "IPv6" }
        analytics = { enabled = false, port = 54327 }
        [auth]
        site_url = "http://localhost:5173"
        additional_redirect_urls = ["http://127.0.0.1:3000", "https://localhost.example.com"]
        jwt_expiry = 600
        minimum_password_length = 6
        sms = { enable_signup = true, enable_confirmations = false }
        external.github = { enabled = true, client_id = "env(ID)", secret = "in-the-clear" }
        external.apple = { enabled = false, secret = "env(APPLE)" }
        email.enable_confirmations = false
        email.template.invite.content_path = "./supabase/templates/invite.html"
    "#;
    let tables = "[buckets.files]\n[apps.supabase-auth]\nsecrets = [\"GOTRUE_SMTP_PASS\"]\n\
               environment.GOTRUE_PASSWORD_MIN_LENGTH = \"12\"\n\
               environment.GOTRUE_EXTERNAL_GITHUB_CLIENT_ID = \"ours\"";

    let parsed = with_config(tables, config);
    let note = "not taken over from backend/config.toml: api.port, graphql_public in api.schemas, \
                http://127.0.0.1:3000 in auth.additional_redirect_urls, auth.site_url, auth.sms, realtime.ip_version (";
    assert!(messages(&parsed).starts_with(note) && !parsed.has_errors(), "{}", messages(&parsed));

    let auth = app(&parsed, AUTH);
    for (name, value) in [
        ("SITE_URL", "https://api.example.com"),
        ("URI_ALLOW_LIST", "https://localhost.example.com"),
        ("JWT_EXP", "600"),
        ("PASSWORD_MIN_LENGTH", "12"),
        ("MAILER_AUTOCONFIRM", "true"),
        ("MAILER_TEMPLATES_INVITE", "http://127.0.0.1:9998/invite.html"),
        ("EXTERNAL_GITHUB_REDIRECT_URI", "https://api.example.com/auth/v1/callback"),
    ] {
        assert_eq!(auth.environment[&format!("GOTRUE_{name}")], value);
    }

    assert_eq!(auth.secrets, ["GOTRUE_SMTP_PASS", "GOTRUE_EXTERNAL_GITHUB_SECRET"]);
    assert_eq!(auth.files["/templates/invite.html"], "backend/templates/invite.html");
    assert_eq!(app(&parsed, STORAGE).environment["FILE_SIZE_LIMIT"], "5242880");
}

#[test]
fn the_api_searches_no_missing_schema_and_studio_knows_its_schemas() {
    let config =
        "[api]\nschemas = [\"api\"]\nextra_search_path = [\"extensions\", \"graphql_public\"]";
    let (node, _) = COMPACT.split_once("[nodes.").unwrap().1.split_once(']').unwrap();
    let tables = format!("[apps.supabase-studio]\n[components.vpn]\ngateways = [\"{node}\"]\n");
    let parsed = with_config(&tables, config);

    assert_eq!(app(&parsed, REST).environment["PGRST_DB_EXTRA_SEARCH_PATH"], "extensions");
    assert_eq!(app(&parsed, "supabase-studio").environment["PGRST_DB_SCHEMAS"], "api");
}

#[test]
fn a_value_from_the_vault_replaces_a_default() {
    let parsed = with_config("", "auth.site_url = \"env(SITE)\"");
    assert_eq!(parsed.findings, []);
    assert_eq!(app(&parsed, AUTH).secrets, ["GOTRUE_SITE_URL"]);
}

#[test]
fn a_project_reaches_neither_the_vault_nor_other_files() {
    let config = r#"[auth.email.template]
        invite = { subject = "@{secret:payments}", content_path = "./supabase/../token" }
        recovery = { subject = "${GOTRUE_SMTP_PASS}", content_path = "/etc/passwd" }"#;

    let parsed = with_config("", config);
    let auth = app(&parsed, AUTH);
    assert!(auth.files.is_empty() && !format!("{auth:?}").contains("payments"));
    assert_eq!(auth.environment["GOTRUE_MAILER_SUBJECTS_RECOVERY"], "$${GOTRUE_SMTP_PASS}");
}

#[test]
fn functions_are_found_as_the_cli_finds_them() {
    let config =
        "[functions]\nopen.verify_jwt = false\nodd.verify_jwt = \"no\"\noff.enabled = false";
    let mut project = vec![("config.toml", config), ("functions/tests/a.ts", "")];
    let names = ["open", "odd", "off", "_shared"].map(|name| format!("functions/{name}/index.ts"));
    project.extend(names.iter().map(|name| (name.as_str(), "")));

    let parsed = parse("project = \"backend\"", &project);
    let AppSource::Build(build) = &app(&parsed, FUNCTIONS).source else { panic!() };
    assert_eq!(build.dir, "backend/functions");
    assert_eq!(build.args["FUNCTIONS"], r#"{"odd":{},"open":{"verify_jwt":false}}"#);
}

#[test]
fn a_project_that_cannot_be_read_is_an_error() {
    assert!(parse("project = \"backend\"", &[]).has_errors());

    let parsed = with_config("", "[auth]\nsecret = hunter2");
    assert!(parsed.has_errors() && messages(&parsed).contains("backend/config.toml:2: "));
}

#[test]
fn a_setting_that_closes_something_is_an_error_until_the_spec_follows_it() {
    let errors = |tables: &str, config| {
        let parsed = with_config(&format!("{tables}\n[buckets.files]"), config);
        assert!(!parsed.has_errors(), "`up` must still work: {}", messages(&parsed));
        parsed.spec.unwrap().supabase_access.errors.len()
    };

    for (config, remedy) in [
        ("api.enabled = false", "[apps.supabase-rest]\nreplicas = 0"),
        ("api.schemas = []", "[apps.supabase-rest]\nreplicas = 0"),
        ("api.schemas = ['graphql_public']", "[apps.supabase-rest]\nreplicas = 0"),
        ("realtime.enabled = false", "[apps.supabase-realtime]\nreplicas = 0"),
        ("storage.enabled = 'env(ON)'", "[apps.supabase-storage]\nreplicas = 0"),
        (
            "auth.enable_signup = 'env(ON)'",
            "[apps.supabase-auth]\nenvironment.GOTRUE_DISABLE_SIGNUP = 'true'",
        ),
        ("remotes.live.auth.enable_signup = false", "remote = ''"),
    ] {
        assert_eq!((errors("", config), errors(remedy, config)), (1, 0), "{config}");
    }
    let unreadable = "api.auto_expose_new_tables = 'false'\nfunctions.a.enabled = 'env(ON)'\n\
                      storage.buckets.a.public = 'no'";
    assert_eq!(errors("remote = 'missing'", unreadable), 4);
    assert_eq!(errors("", "auth.password_requirements = ''\nedge_runtime.enabled = false"), 0);
}

#[test]
fn a_remote_replaces_single_settings() {
    let config = "auth = { enable_signup = true, jwt_expiry = 600 }
        [remotes.live]
        api.auto_expose_new_tables = false
        auth.enable_signup = false
        storage.s3_protocol.enabled = false";

    let parsed = with_config("remote = 'live'\n[buckets.files]", config);

    assert_eq!(parsed.findings, []);
    assert_eq!(app(&parsed, AUTH).environment["GOTRUE_DISABLE_SIGNUP"], "true");
    assert_eq!(app(&parsed, AUTH).environment["GOTRUE_JWT_EXP"], "600");
    assert_eq!(app(&parsed, STORAGE).environment["S3_PROTOCOL_ENABLED"], "false");
    assert_eq!(parsed.spec.unwrap().supabase_access.exposes_new_tables, Some(false));
}
