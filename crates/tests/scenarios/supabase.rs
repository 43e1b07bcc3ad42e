//! Supabase's own client works with Supabase's own servers, also after the primary has lost its
//! power.

use std::process::Command;

use ennead_model::{AppSource, Catalogue};
use ennead_spec::parse_spec;
use serde_json::{Value, json};

use super::checks::Checks;
use super::lab::{POSTGREST, Platform, TestLab, in_repository};
use ennead_tests::command_output;

const SUPABASE: &str = r#"
[buckets.files]

[supabase]
host = "api.example.com"

[apps.supabase-storage]
bucket = "files"
"#;

pub(super) fn checks() -> Checks {
    let (platform, _) = include_str!("core.toml").split_once("[apps.").unwrap();
    let platform = platform.replace(r#", "valkey", "backup", "prometheus", "logs""#, "");
    let mut checks = Checks::on(Platform::new(&(platform + SUPABASE)));

    checks.require("the images are there", require_images);
    checks.require("the platform comes up", TestLab::expect_up);
    checks.require("the services are deployed", |lab| {
        lab.run("deploy").succeeds();
    });

    // This ends with the whole suite, so the services have open connections when the power fails.
    checks.run("a rotation of all secrets ends the old keys and sessions", rotate);
    let cut = checks.drill("the primary loses its power", "power-loss --rto-limit 300");
    checks.after(&cut, "`supabase test` passes after a power loss", expect_the_whole_suite);

    checks
}

/// Returns whether the image that `[supabase]` names for a service can be pulled, or this machine
/// has a stand-in with the same tag. Prints which of them it is.
fn has_image(lab: &TestLab, service: &str) -> bool {
    let apps = parse_spec(&lab.place.spec(), Catalogue::embedded()).spec.unwrap().fleet.apps;
    let AppSource::Image(image) = &apps[service].source else { panic!("{service} has no image") };
    let stand_in = image.replace("docker.io/", "localhost/ennead-stand-in-");

    let succeeds = |arguments: [&str; 3]| {
        Command::new("buildah").args(arguments).output().unwrap().status.success()
    };
    let found = if succeeds(["inspect", "--type=image", &stand_in]) {
        &stand_in
    } else if succeeds(["pull", "--policy=always", image]) {
        image
    } else {
        return false;
    };
    println!("{service} runs {found}");
    true
}

fn require_images(lab: &TestLab) {
    let built = Command::new(in_repository("scripts/base-images")).output().unwrap();
    assert!(built.status.success(), "{built:?}");

    for service in ["supabase-auth", "supabase-storage"] {
        assert!(has_image(lab, service), "NOT RUN: the image of {service} cannot be pulled");
    }
    if !has_image(lab, "supabase-rest") {
        println!("supabase-rest runs an older version");
        lab.place.put("ennead.toml", &(lab.place.spec() + POSTGREST));
    }
}

fn expect_the_whole_suite(lab: &TestLab) {
    let report = lab.run("supabase test").succeeds().out;
    // The suite skips the tests of a service that does not run.
    assert!(report.contains("skipped 0") && !report.contains("pass 0"), "{report}");
}

/// Returns the key that `supabase keys` prints as `SUPABASE_NAME_KEY`.
fn key(lab: &TestLab, name: &str) -> String {
    let keys = lab.run("supabase keys").succeeds().out;
    let start = format!("SUPABASE_{name}_KEY=");
    keys.lines().find_map(|line| line.strip_prefix(&start)).unwrap().to_owned()
}

/// Posts to the service for authentication, which must answer with this status. Returns its body.
#[track_caller]
fn post(lab: &TestLab, key: &str, path: &str, body: &Value, status: &str) -> Value {
    let resolve = format!("api.example.com:443:{}", lab.address());
    let url = format!("https://api.example.com/auth/v1/{path}");
    let (apikey, bearer) = (format!("apikey: {key}"), format!("authorization: Bearer {key}"));
    let options =
        ["-sk", "--noproxy", "*", "-m", "60", "-w", " %{http_code}", "--resolve", &resolve];
    let request = ["-H", &apikey, "-H", &bearer, "--json", &body.to_string(), &url];
    let answer = command_output("curl", &[&options[..], &request].concat());

    let (text, seen) = answer.rsplit_once(' ').unwrap();
    assert_eq!(seen, status, "{path}");
    serde_json::from_str(text).unwrap_or_default()
}

/// Whoever has a secret key can create a user and sign in. That session must not outlive the key.
fn rotate(lab: &TestLab) {
    let (sign_in, refresh) = ("token?grant_type=password", "token?grant_type=refresh_token");
    let user =
        json!({ "email": "eve@example.com", "password": "Long-enough-1", "email_confirm": true });
    let old_keys = ["SECRET", "SERVICE_ROLE"].map(|name| key(lab, name));
    post(lab, &old_keys[0], "admin/users", &user, "200");
    let old_session = post(lab, &key(lab, "PUBLISHABLE"), sign_in, &user, "200");

    lab.run("secret rotate --all --yes").succeeds();

    // The load balancer refuses an unknown `sb_` key, and the service a JWT with a wrong signature.
    post(lab, &old_keys[0], "admin/users", &user, "401");
    post(lab, &old_keys[1], "admin/users", &user, "403");
    let public = key(lab, "PUBLISHABLE");
    let new_session = post(lab, &public, sign_in, &user, "200");
    for (session, status) in [(old_session, "400"), (new_session, "200")] {
        post(lab, &public, refresh, &json!({ "refresh_token": session["refresh_token"] }), status);
    }
    expect_the_whole_suite(lab);
}
