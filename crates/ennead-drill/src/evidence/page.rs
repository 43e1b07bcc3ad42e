//! The page for a manager or an auditor.

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{Case, Ending, Evidence, Limit, PAUSE_MIN_S};

#[derive(Template)]
#[template(path = "report.html")]
struct Page<'a> {
    evidence: &'a Evidence,
    /// Each with its picture in Base64. As an image, a picture keeps its styles to itself.
    cases: Vec<(&'a Case, Option<String>)>,
}

pub(super) fn render(evidence: &Evidence, pictures: &[Option<String>]) -> askama::Result<String> {
    let pictures = pictures.iter().map(|it| it.as_ref().map(|it| STANDARD.encode(it)));
    Page { evidence, cases: evidence.cases.iter().zip(pictures).collect() }.render()
}

impl Page<'_> {
    fn headline(&self) -> String {
        let cases = &self.evidence.cases;
        let count = cases.iter().filter(|it| it.ending == self.evidence.verdict).count();
        let of_all =
            format!("{count} of {} case{}", cases.len(), if cases.len() == 1 { "" } else { "s" });
        match self.evidence.verdict {
            Ending::Passed => format!("Passed: {of_all}"),
            Ending::NotProven => format!("Not proven: {of_all}"),
            Ending::Failed => format!("Failed: {of_all}"),
        }
    }

    fn minutes(&self) -> i64 {
        self.evidence.ended.duration_since(self.evidence.started).as_mins().max(1)
    }
}

impl Ending {
    fn class(self) -> &'static str {
        match self {
            Self::Passed => "good",
            Self::NotProven => "warn",
            Self::Failed => "bad",
        }
    }
}

impl Limit {
    /// Says what a pause is compared with, and whether it was longer than computed.
    pub fn describe(&self, pause_s: f64) -> String {
        match (self.computed_s, self.limit_s) {
            (Some(computed), _) if pause_s > f64::from(computed.max(PAUSE_MIN_S)) => {
                format!("{pause_s:.1} s, over the computed {computed} s")
            }
            (Some(computed), _) => format!("{pause_s:.1} s (computed: {computed} s)"),
            (None, Some(limit)) => format!("{pause_s:.1} s (limit: {limit} s)"),
            (None, None) => format!("{pause_s:.1} s"),
        }
    }
}
