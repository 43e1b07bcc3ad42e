//! Runs a drill of the database, and shows its result.

use std::sync::Arc;

use ennead_drill::drills::database::{Asked, execute};
use ennead_drill::{DrillReport, MarkKind, Progress, cancelled_during_power_cuts};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use serde::Serialize;
use tokio::sync::watch;

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

/// The output of `--json` for a finished drill.
#[derive(Debug, Serialize)]
struct Summary {
    drill: String,
    started: String,
    without_api: bool,
    passed: bool,
    reasons: Vec<String>,
    runs_asked: u32,
    runs: usize,
    rto_s: Option<SpreadSeconds>,
    rejoin_s: Option<SpreadSeconds>,
    acknowledged: u64,
    lost: u64,
    evidence: String,
}

#[derive(Debug, Serialize)]
struct SpreadSeconds {
    min: f64,
    p50: f64,
    p95: f64,
    max: f64,
}

/// Runs a drill of the database and shows its result.
pub(super) async fn run(global: &Global, asked: &Asked, json: bool) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let cancel = cancelled_during_power_cuts()?;

    let (doing, activity) = watch::channel("starting the drill".to_owned());
    let on_progress = |progress: Progress| {
        say_with_time(&format!("run {}/{}: {}", progress.run, progress.runs, progress.text));
        doing.send_replace(activity_after(progress));
    };
    let (report, dir) = tokio::select! {
        ended = execute(&session, global, asked, Arc::default(), &on_progress, &cancel) => ended?,
        never = show_activity(activity) => never,
    };

    show(&report, dir.as_str(), json);
    Ok(if report.verdict.passed { Exit::Done } else { Exit::DrillFailed })
}

fn activity_after(progress: Progress) -> String {
    let until = match progress.mark {
        None => return progress.text,
        Some(MarkKind::FaultAsked | MarkKind::MendAsked) => "the cloud confirms it",
        Some(MarkKind::FaultConfirmed) => "writes succeed again",
        Some(MarkKind::MendConfirmed) => "all affected nodes have rejoined",
        Some(_) => "everything is healthy",
    };
    format!("waiting until {until}")
}

async fn show_activity<T>(mut doing: watch::Receiver<String>) -> T {
    loop {
        let current = doing.borrow_and_update().clone();
        if tell_while(&current, doing.changed()).await.is_err() {
            return std::future::pending().await;
        }
    }
}

fn show(report: &DrillReport, dir: &str, json: bool) {
    let spread = |spread: &ennead_drill::statistics::Spread| SpreadSeconds {
        min: seconds(spread.min),
        p50: seconds(spread.p50),
        p95: seconds(spread.p95),
        max: seconds(spread.max),
    };
    let summary = Summary {
        drill: report.drill.clone(),
        started: report.started.to_string(),
        without_api: report.without_api,
        runs_asked: report.runs_asked,
        passed: report.verdict.passed,
        reasons: report.verdict.reasons.clone(),
        runs: report.runs.len(),
        rto_s: report.rto_us.as_ref().map(spread),
        rejoin_s: report.rejoin_us.as_ref().map(spread),
        acknowledged: report.acknowledged,
        lost: report.lost,
        evidence: dir.to_owned(),
    };

    if json {
        return ui::json(&summary);
    }

    let (word, tone) = if summary.passed { ("PASS", Tone::Good) } else { ("FAIL", Tone::Bad) };
    ui::line(format!("{} {}", ui::paint(word, tone), summary.drill));
    for reason in &summary.reasons {
        ui::line(format!("  {reason}"));
    }

    match &summary.rto_s {
        Some(rto) if summary.runs == 1 => {
            ui::line(format!("  writes stopped for {:.2} s", rto.max));
        }
        Some(rto) => ui::line(format!(
            "  writes stopped for {:.2} s (p50), {:.2} s (p95), {:.2} s (longest) in {} runs",
            rto.p50, rto.p95, rto.max, summary.runs
        )),
        None => {}
    }
    ui::line(format!("  {} of {} acknowledged writes lost", summary.lost, summary.acknowledged));

    if let Some(rejoin) = &summary.rejoin_s {
        let since = if report.runs.iter().any(|run| run.repaired_us().is_some()) {
            "the repair"
        } else {
            "the fault"
        };
        let which = if summary.runs == 1 { "" } else { " (p50)" };
        ui::line(format!("  all affected nodes rejoined {:.1} s after {since}{which}", rejoin.p50));
    }
    ui::line(format!("  evidence: {dir}"));
}

#[expect(clippy::cast_precision_loss, reason = "microseconds of a drill are far below 2^52")]
fn seconds(us: u64) -> f64 {
    us as f64 / 1_000_000.0
}
