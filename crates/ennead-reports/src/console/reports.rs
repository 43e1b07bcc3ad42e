//! Lists the reports of this platform's drills, for the "Try it" page.

use std::time::Duration;

use camino::Utf8Path;
use ennead_console::view::{Report, Tone};
use ennead_console::{OpenPages, Page};
use ennead_drill::evidence::{DIRECTORY, Ending};
use ennead_host::{clock, files};
use ennead_platform::session::Session;
use ennead_terminal::units::minute;
use jiff::Timestamp;
use serde::Deserialize;

use super::{Shown, change, wait_for_visitors};

const PAUSE: Duration = Duration::from_secs(5);
const REPORTS_MAX: usize = 30;

/// What the list needs of a `report.json`.
#[derive(Deserialize)]
struct Summary {
    platform: String,
    drill: String,
    started: Timestamp,
    verdict: Ending,
}

/// Keeps the list up to date while the page is open. Never returns.
pub(super) async fn keep_listing(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Trial).await;
        // Their names begin with their times.
        let names = files::list(DIRECTORY.into()).unwrap_or_default().into_iter().rev();
        let reports = names.filter_map(|name| read(&session.spec().platform, name));
        let reports = reports.take(REPORTS_MAX).collect();
        change(shown, |model| model.trial.reports = reports);
        clock::pause_for(PAUSE).await;
    }
}

fn read(platform: &str, name: String) -> Option<Report> {
    let directory = Utf8Path::new(DIRECTORY).join(&name);
    let text = files::read_text(&directory.join("report.json")).ok()??;
    let summary: Summary = serde_json::from_str(&text).ok()?;
    let tone = match summary.verdict {
        Ending::Passed => Tone::Good,
        Ending::NotProven => Tone::Unknown,
        Ending::Failed => Tone::Bad,
    };
    (summary.platform == platform).then(|| Report {
        name,
        path: directory.join("report.html").into(),
        started: minute(summary.started),
        drill: summary.drill,
        tone,
        verdict: summary.verdict.word(),
    })
}
