//! Applications share the smallest whole platform: one is hostile, others change every day.

use super::checks::Checks;
use super::intruder::deploy_pages;
use super::lab::{Platform, TestLab};
use super::{changes, drivers, intruder};

/// Small enough to be reached.
const LIMITS: &str =
    "[components.postgres]\nconnections_max = 50\n[components.valkey]\nmemory_mib = 64\n";

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&[include_str!("pair.toml"), LIMITS].concat()));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.require("applications are deployed", deploy_pages);
    for add in [intruder::add, changes::add, drivers::add] {
        checks.include(add);
    }
    checks
}
