//! Five servers in two sites, a continent apart: daily work, then each kind of fault once. The
//! simulation tries each on every kind of node.

use super::checks::Checks;
use super::core::{VISITS, deploy};
use super::lab::{Platform, TestLab};
use super::{drills, gray, home, operator};

pub(super) fn checks() -> Checks {
    let platform = include_str!("../../../examples/quickstart.toml");
    let spec = [platform, home::APPS, VISITS, "replicas = 4\ncache = true\n"].concat();
    let mut checks = Checks::on(Platform::with_options(&spec, &["--distance", "real"]));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.include(home::add);

    checks.require("an application is deployed", deploy);
    for add in [operator::add, gray::add, drills::add] {
        checks.include(add);
    }
    checks
}
