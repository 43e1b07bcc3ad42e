//! The evidence of a drill: a directory with one page for people, and the same data for scripts.
//!
//! | file | content |
//! |---|---|
//! | `report.html` | the verdict, the promises and each case; it needs no other file |
//! | `report.json` | [`Evidence`] |
//! | `case-NN.svg` | the timeline of each case |
//! | `case-NN-acks.csv` | its acknowledged writes |

mod case;
mod page;
mod picture;
mod svg;
mod timeline;
mod visitors;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::clock::now;
use ennead_host::{HostError, files, with_causes};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use jiff::Timestamp;
use serde::Serialize;
use thiserror::Error;

pub(crate) use self::case::PAUSE_MIN_S;
pub use self::case::{Case, Ending, Limit, Visitors, Writes};
use crate::Drill;
use crate::history::History;
use crate::report::DrillReport;

/// The default directory for the evidence of all drills.
pub const DIRECTORY: &str = "evidence";
const FORMAT_VERSION: u32 = 2;

/// Evidence that could not be stored.
#[derive(Debug, Error)]
pub enum EvidenceError {
    #[error("the report cannot be converted to JSON")]
    Json(#[from] serde_json::Error),
    #[error("the report cannot be converted to HTML")]
    Html(#[from] askama::Error),
    #[error(transparent)]
    Write(#[from] HostError),
}

/// What a drill has shown.
#[derive(Debug, Default, Serialize)]
pub struct Evidence {
    pub format_version: u32,
    pub drill: &'static str,
    /// The claim, as a sentence without a capital and a full stop.
    pub proves: &'static str,
    /// The worst ending of a case.
    pub verdict: Ending,
    pub platform: String,
    pub nodes: usize,
    /// The URL of the cloud's API; null in the lab.
    pub cloud: Option<String>,
    /// In hex.
    pub spec_sha256: String,
    pub versions: BTreeMap<String, String>,
    pub started: Timestamp,
    pub ended: Timestamp,
    /// The command that repeats the drill.
    pub repeat: String,
    /// The pause that the operator has allowed where the computed one is shorter, in seconds.
    pub allowed_s: Option<u32>,
    /// Only `drill all` has these.
    pub promises: Vec<Coverage>,
    pub cases: Vec<Case>,
}

/// How much of a promise was tried.
#[derive(Debug, Clone, Serialize)]
pub struct Coverage {
    /// Its name in a spec.
    pub promise: String,
    /// What the platform must survive, such as `the loss of any server`.
    pub failure: String,
    /// The worst ending of the cases that were chosen for it.
    pub ending: Ending,
    /// How many of the failures that it covers were caused.
    pub ran: usize,
    /// How many there are.
    pub existing: usize,
}

impl Evidence {
    /// Returns the evidence of a drill without any case.
    pub(crate) fn of(session: &Session, drill: &Drill, started: Timestamp) -> Self {
        let spec = session.spec();
        Self {
            format_version: FORMAT_VERSION,
            drill: drill.name,
            proves: drill.proves,
            platform: spec.fleet.platform.clone(),
            nodes: spec.fleet.nodes.len(),
            cloud: (!session.is_lab()).then(|| session.endpoint().to_owned()),
            spec_sha256: session.spec_sha256().to_owned(),
            versions: [("ennead".to_owned(), env!("CARGO_PKG_VERSION").to_owned())].into(),
            started,
            repeat: format!("ennead --spec {} drill {}", session.spec_path(), drill.name),
            ..Self::default()
        }
    }

    /// Adds a case for each run that was requested.
    pub(crate) fn add_runs(&mut self, report: &DrillReport, limit: Duration) {
        self.versions.extend(report.versions.clone());
        for number in 1..=report.runs_asked {
            let mut case = Case::new(format!("run:{number}"), report.drill.clone());
            match report.runs.iter().find(|run| run.number == number) {
                Some(run) => {
                    case.title = format!("{}: {}", report.drill, run.fault);
                    case.add_run(run.clone(), Limit::fixed(limit));
                }
                None => case.leave_unproven("an earlier run has ended the drill"),
            }
            self.cases.push(case);
        }
    }

    /// Sums up, writes a directory such as `20261123T131502Z-power-loss` below `base`, and returns
    /// its path. Writing again replaces its files.
    pub fn write(&mut self, base: &Utf8Path) -> Result<Utf8PathBuf, EvidenceError> {
        self.ended = now();
        self.verdict = self.cases.iter().map(|case| case.ending).max().unwrap_or_default();

        let dir = base.join(format!("{}-{}", self.started.strftime("%Y%m%dT%H%M%SZ"), self.drill));
        files::make_directory(&dir)?;
        let write = |name: &str, content: &str| files::write(&dir.join(name), content);
        write("report.json", &(serde_json::to_string_pretty(self)? + "\n"))?;

        let mut pictures = Vec::new();
        for (case, number) in self.cases.iter().zip(1..) {
            let picture = timeline::render(self, case);
            if let Some(picture) = &picture {
                write(&format!("case-{number:02}.svg"), picture)?;
            }
            if !case.histories.is_empty() {
                write(&format!("case-{number:02}-acks.csv"), &acks_csv(&case.histories))?;
            }
            pictures.push(picture);
        }
        write("report.html", &page::render(self, &pictures)?)?;
        Ok(dir)
    }
}

/// Writes the evidence of a drill that has shown its result already, and says where it is.
pub(crate) fn keep(session: &Session, drill: &Drill, cases: Vec<Case>) {
    let started = cases.iter().map(|case| case.started).min().unwrap_or_else(now);
    let mut evidence = Evidence { cases, ..Evidence::of(session, drill, started) };
    match evidence.write(DIRECTORY.into()) {
        Ok(dir) => say_with_time(&format!("the evidence is in {dir}/report.html")),
        Err(error) => say_with_time(&format!("no evidence is kept: {}", with_causes(&error))),
    }
}

/// Each client has its own IDs and its own clock.
fn acks_csv(histories: &[History]) -> String {
    let mut text = String::from("client,id,at_us,took_us,endpoint\n");
    for (history, client) in histories.iter().zip(1..) {
        for ack in &history.acks {
            // Writing to a string cannot fail.
            let _ = writeln!(
                text,
                "{client},{},{},{},{}",
                ack.id, ack.at_us, ack.took_us, ack.endpoint
            );
        }
    }
    text
}
