//! The result of a drill that sends requests, in words.

use crate::Drill;
use crate::traffic::impact::Impact;

/// Whether a drill has passed, and what it has measured.
#[derive(Debug)]
pub struct Summary {
    /// The drill's name, with what else is needed to repeat it.
    pub title: String,
    pub passed: bool,
    /// One line for each observation.
    pub details: Vec<String>,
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
        Self { title: drill.name.to_owned(), passed, details }
    }
}
