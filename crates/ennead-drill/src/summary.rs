//! The result of a drill that sends requests, in words.

use std::time::Duration;

use ennead_platform::session::Session;

use crate::Drill;
use crate::evidence::{self, Case, Ending, Limit};
use crate::traffic::impact::Impact;

/// Whether a drill has passed, and what it has measured.
#[derive(Debug)]
pub struct Summary {
    /// The drill's name, with what else is needed to repeat it.
    pub title: String,
    pub passed: bool,
    /// One line for each observation.
    pub details: Vec<String>,
    pub(crate) impact: Impact,
}

/// Shows a summary. A drill calls it as soon as it has measured, so the result is shown even if the
/// platform does not heal afterwards, or the audit log cannot be written.
pub type Show = fn(&Summary);

impl Summary {
    /// Describes what a drill's client has noticed.
    pub(crate) fn of(impact: &Impact, drill: &Drill, passed: bool) -> Self {
        let Impact { errors, failed, sent, error, .. } = impact;
        let seconds = errors.as_secs_f64();

        let mut details =
            vec![format!("errors for {seconds:.1} s: {failed} of {sent} requests failed")];
        if let Some(error) = error {
            details.push(format!("first error: {error}"));
        }
        Self { title: drill.name.to_owned(), passed, details, impact: impact.clone() }
    }

    /// Shows the result, and writes its evidence.
    pub(crate) fn conclude(&self, session: &Session, drill: &Drill, show: Show) {
        show(self);
        evidence::keep(session, drill, vec![self.case(drill)]);
    }

    pub(crate) fn case(&self, drill: &Drill) -> Case {
        let mut case = Case::new(drill.name.to_owned(), self.title.clone());
        case.started -= Duration::from_secs(self.impact.seconds.len() as u64);
        case.details.clone_from(&self.details);
        if !self.passed {
            case.ending = Ending::Failed;
        }
        let limit = Limit::fixed(Duration::from_secs(drill.rto_limit_s.into()));
        let limit = if drill.rto_limit_s == 0 { Limit::NONE } else { limit };
        case.add_visitors(&self.impact, Duration::ZERO, limit);
        case
    }
}
