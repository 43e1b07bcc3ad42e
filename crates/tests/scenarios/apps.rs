//! Real applications on the platform of `apps/ennead.toml`: first the CRM and FastAPI, then the
//! small examples.

use std::process::Command;

use ennead_tests::Answer;

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository};
use super::{examples, web};

pub(super) const SPEC: &str = include_str!("../../../apps/ennead.toml");

/// Returns [`SPEC`] without its applications, and with a store for logs.
pub(super) fn platform() -> String {
    let (platform, _) = SPEC.split_once("[apps.").unwrap();
    platform.replace(r#""valkey"]"#, r#""valkey", "logs"]"#)
}

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&(platform() + &web::tables())));
    // First, because a running platform leaves builds little CPU time.
    checks.require("the images are built", |lab| {
        let built = Command::new(in_repository("scripts/base-images")).output();
        Answer::from(built.unwrap()).succeeds();
        web::build(lab);
    });
    checks.require("the platform comes up", TestLab::expect_up);
    checks.include(web::add);
    checks.include(examples::add);
    checks
}
