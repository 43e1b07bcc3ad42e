//! The checks of a scenario, and what each of them needs. [`super::runner`] runs them.

use std::cell::Cell;

use super::lab::{Platform, TestLab};
use ennead_tests::Answer;

/// The checks of a scenario in their order, and the platform that they run on.
pub(super) struct Checks {
    pub(super) platform: Platform,
    pub(super) list: Vec<Check>,
    /// Runs after the last check, whether or not the checks passed.
    pub(super) finally: Box<dyn Fn(&TestLab)>,
    /// The last check that all later ones need.
    required: Option<&'static str>,
}

pub(super) struct Check {
    /// Unique in its scenario.
    pub(super) name: &'static str,
    /// The names of the checks that must have passed on the platform.
    pub(super) needs: Vec<&'static str>,
    /// The name of the drill that it runs.
    pub(super) drill: Option<&'static str>,
    /// Whether it runs only if it is named, because another check includes it.
    pub(super) is_shortcut: bool,
    /// Panics if the check fails.
    pub(super) run: Box<dyn Fn(&TestLab)>,
}

/// A check that later ones can name with [`Checks::after`].
pub(super) struct Needed(&'static str);

impl Checks {
    pub(super) fn on(platform: Platform) -> Self {
        Self { platform, list: Vec::new(), finally: Box::new(|_| ()), required: None }
    }

    /// Adds the checks of one subject. What they [`require`](Self::require) holds only among them.
    pub(super) fn include(&mut self, add: fn(&mut Self)) {
        let required = self.required;
        add(self);
        self.required = required;
    }

    /// Leaves the last check out of a whole run: it is a quicker form of another.
    pub(super) fn mark_as_shortcut(&mut self) {
        self.list.last_mut().unwrap().is_shortcut = true;
    }

    /// Adds a check that all later ones need.
    pub(super) fn require(&mut self, name: &'static str, check: impl Fn(&TestLab) + 'static) {
        self.run(name, check);
        self.required = Some(name);
    }

    /// Adds a check.
    pub(super) fn run(&mut self, name: &'static str, check: impl Fn(&TestLab) + 'static) -> Needed {
        assert!(self.list.iter().all(|it| it.name != name), "two checks are named {name}");
        let needs = Vec::from_iter(self.required);
        let run = Box::new(check);
        self.list.push(Check { name, needs, drill: None, is_shortcut: false, run });
        Needed(name)
    }

    /// Adds a check that needs an earlier one.
    pub(super) fn after(
        &mut self,
        needed: &Needed,
        name: &'static str,
        check: impl Fn(&TestLab) + 'static,
    ) -> Needed {
        let added = self.run(name, check);
        self.list.last_mut().unwrap().needs.push(needed.0);
        added
    }

    /// Adds a check that `ennead drill ARGUMENTS` passes.
    pub(super) fn drill(&mut self, name: &'static str, arguments: &'static str) -> Needed {
        self.around_drill(name, arguments, |_, drill| drop(drill()))
    }

    /// Like [`Checks::drill`], for a check that does more. `check` must call the function that it
    /// is given, which runs the drill.
    pub(super) fn around_drill(
        &mut self,
        name: &'static str,
        arguments: &'static str,
        check: impl Fn(&TestLab, &dyn Fn() -> Answer) + 'static,
    ) -> Needed {
        let added = self.run(name, move |lab| {
            let has_run = Cell::new(false);
            check(lab, &|| {
                has_run.set(true);
                lab.drill(arguments)
            });
            assert!(has_run.get(), "the check has not run `drill {arguments}`");
        });

        self.list.last_mut().unwrap().drill = arguments.split(' ').next();
        added
    }
}
