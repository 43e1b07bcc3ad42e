//! Runs checks that share a platform, and reports each. A failed one does not hide those that can still run.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Instant;

use super::lab::TestLab;

/// The checks of a scenario, and their lab.
pub(super) struct Checks {
    lab: TestLab,
    /// The result of the last check that all later ones need.
    required: Outcome,
    has_failed: bool,
}

/// The result of a check, for those that depend on it.
#[derive(Clone)]
pub(super) enum Outcome {
    Passed,
    /// With the name of the check that failed.
    Failed(&'static str),
    /// With what this machine lacks.
    Skipped(String),
}

impl Checks {
    pub(super) fn new(lab: TestLab) -> Self {
        Self { lab, required: Outcome::Passed, has_failed: false }
    }

    /// Runs a check that all later ones need.
    pub(super) fn require(&mut self, name: &'static str, check: impl FnOnce(&TestLab)) {
        self.required = self.report(&self.required.clone(), name, check);
    }

    /// Runs a check.
    pub(super) fn run(&mut self, name: &'static str, check: impl FnOnce(&TestLab)) -> Outcome {
        self.after(&self.required.clone(), name, check)
    }

    /// Runs a check that needs an earlier one. If it fails, repairs the platform for the later ones.
    pub(super) fn after(
        &mut self,
        needed: &Outcome,
        name: &'static str,
        check: impl FnOnce(&TestLab),
    ) -> Outcome {
        let outcome = self.report(needed, name, check);
        if matches!((needed, &outcome), (Outcome::Passed, Outcome::Failed(_))) {
            self.lab.place.ennead(&["lab", "fault", "clear"]);
            let status = self.lab.place.ennead(&["status"]).out;
            let up = self.lab.place.ennead(&["up", "--allow-older"]);
            println!("The platform after the failure:\n{status}\n`up` to repair it: {up:?}");
        }
        outcome
    }

    /// Removes the lab, as the last check.
    pub(super) fn finish(mut self) -> ExitCode {
        self.report(&Outcome::Passed, "the lab leaves nothing on this machine", TestLab::remove);
        if self.has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
    }

    fn report(
        &mut self,
        needed: &Outcome,
        name: &'static str,
        check: impl FnOnce(&TestLab),
    ) -> Outcome {
        let begun = Instant::now();
        let outcome = match needed {
            Outcome::Passed => attempt(name, || check(&self.lab)),
            other => other.clone(),
        };
        let seconds = begun.elapsed().as_secs();
        match &outcome {
            Outcome::Passed => println!("ok - {name} ({seconds} s)"),
            Outcome::Skipped(reason) => println!("ok - {name} # SKIP {reason}"),
            Outcome::Failed(cause) if *cause == name => println!("not ok - {name} ({seconds} s)"),
            Outcome::Failed(cause) => {
                println!("not ok - {name} (not started: it needs \"{cause}\")");
            }
        }
        self.has_failed |= matches!(outcome, Outcome::Failed(_));
        outcome
    }
}

fn attempt(name: &'static str, check: impl FnOnce()) -> Outcome {
    let Err(panic) = catch_unwind(AssertUnwindSafe(check)) else { return Outcome::Passed };
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    match text.and_then(|text| text.strip_prefix("NOT RUN: ")) {
        Some(reason) => Outcome::Skipped(reason.to_owned()),
        None => Outcome::Failed(name),
    }
}
