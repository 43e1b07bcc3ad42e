//! Deploys and updates on five servers, by hand and by a timer. Only what goes wrong wakes anybody.

use super::checks::Checks;
use super::core::VISITS;
use super::lab::Platform;
use super::nine::alerts::{WEBHOOK, install_receiver};
use super::{quiet, unattended};

pub(super) const NEVER_DEPLOYED: &str =
    "[apps.frontend]\nimage = \"frontend\"\nport = 80\npath = \"/\"\n";

pub(super) fn checks() -> Checks {
    let platform = include_str!("../../../examples/quickstart.toml");
    let spec = [platform, VISITS, "cache = true\n", NEVER_DEPLOYED, WEBHOOK].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", |lab| {
        lab.expect_up();
        install_receiver(lab, "crm-app-ash-1");
    });
    quiet::add(&mut checks);
    unattended::add(&mut checks);
    checks
}
