//! Supabase's own client works with Supabase's own servers, also after the primary has lost its
//! power.

use std::process::Command;

use ennead_model::{AppSource, Catalogue};
use ennead_spec::parse_spec;

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository};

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
    let mut checks = Checks::on(Platform::new("supabase", &(platform + SUPABASE)));

    checks.require("this machine has the images", require_images);
    checks.require("the platform comes up", TestLab::expect_up);
    checks.require("the services are deployed", |lab| {
        lab.place.ennead(&["deploy"]).expect_code(0);
    });

    checks.run("`supabase test` passes whole", expect_the_whole_suite);
    let cut = checks.drill("the primary loses its power", "power-loss --rto-limit 300");
    checks.after(&cut, "`supabase test` passes after a power loss", expect_the_whole_suite);

    checks
}

/// Skips the scenario unless Supabase's images are on this machine, or can be pulled.
fn require_images(lab: &TestLab) {
    let apps = parse_spec(&lab.place.spec(), Catalogue::embedded()).spec.unwrap().fleet.apps;
    for name in ["supabase-auth", "supabase-storage"] {
        let AppSource::Image(image) = &apps[name].source else { panic!("{name} has no image") };
        let pulled = Command::new("buildah").args(["pull", "--policy=missing", image]).output();
        let is_here = pulled.is_ok_and(|pulled| pulled.status.success());
        assert!(is_here, "NOT RUN: {image} is not on this machine, and cannot be pulled");
    }

    let built = Command::new(in_repository("scripts/base-images")).output().unwrap();
    assert!(built.status.success(), "{built:?}");
}

fn expect_the_whole_suite(lab: &TestLab) {
    let report = lab.place.ennead(&["supabase", "test"]).expect_code(0).out;
    // The suite skips the tests of a service that does not run.
    assert!(report.contains("skipped 0") && !report.contains("pass 0"), "{report}");
}
