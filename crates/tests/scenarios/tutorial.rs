//! Follows `docs/tutorial.md`: its files, its commands and the output that it shows.

use std::process::{Command, Stdio};

use super::checks::Checks;
use super::lab::{Platform, in_repository};
use ennead_tests::{Answer, preset};

pub(super) fn checks() -> Checks {
    // `lab up` reads the spec, so it gets the one that the tutorial writes.
    let mut checks =
        Checks::on(Platform::with_options(preset("starter"), &["--limits", "new-account"]));

    checks.require("the base image is built", |_| {
        let built = Command::new(in_repository("scripts/base-images")).arg("python").output();
        Answer::from(built.unwrap()).succeeds();
    });
    checks.require("each command prints what the page shows", |lab| {
        let mut reader = lab.place.program("python3", &["-c", include_str!("tutorial.py")]);
        reader.arg(in_repository("docs/tutorial.md")).arg(ennead_tests::binary());
        // The log shows each command as it runs, and a failure says which line was missing.
        Answer::from(reader.stdout(Stdio::inherit()).output().unwrap()).succeeds();
    });
    checks
}
