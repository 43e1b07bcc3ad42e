//! Deploys and updates on five servers, by hand and by a timer. Only what goes wrong wakes anybody.

use super::checks::Checks;
use super::core::VISITS;
use super::lab::{Platform, TestLab};
use super::nine::alerts::WEBHOOK;
use super::{quiet, unattended};

const NEVER_DEPLOYED: &str = "[apps.frontend]\nimage = \"frontend\"\nport = 80\npath = \"/\"\n";

pub(super) fn checks() -> Checks {
    let platform = include_str!("../../../examples/quickstart.toml");
    let spec = [platform, VISITS, "cache = true\n", NEVER_DEPLOYED, WEBHOOK].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", TestLab::expect_up);
    quiet::add(&mut checks);
    unattended::add(&mut checks);
    checks
}
