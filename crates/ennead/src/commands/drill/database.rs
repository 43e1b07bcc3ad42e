//! Runs a drill of the database, and shows its result.

use std::sync::Arc;

use ennead_drill::{DrillReport, Progress};
use serde::Serialize;

use crate::cli::Global;
use crate::cli::drill::Asked;
use crate::drills::database::carry_out;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::progress::say_with_time;
use crate::session::{Session, cancelled_by_ctrl_c};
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
pub(super) async fn run(global: &Global, asked: &Asked<'_>) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let cancel = cancelled_by_ctrl_c()?;
    let tell = |progress: Progress| {
        say_with_time(&format!("run {}/{}: {}", progress.run, progress.runs, progress.text));
    };
    let (report, folder) =
        carry_out(&session, global, asked, Arc::default(), &tell, &cancel).await?;
    show(&report, folder.as_str(), asked.options.json);
    Ok(if report.verdict.passed { Exit::Done } else { Exit::DrillFailed })
}

fn show(report: &DrillReport, folder: &str, json: bool) {
    let spread = |it: &ennead_drill::statistics::Spread| SpreadSeconds {
        min: seconds(it.min),
        p50: seconds(it.p50),
        p95: seconds(it.p95),
        max: seconds(it.max),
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
        evidence: folder.to_owned(),
    };
    if json {
        ui::json(&summary);
        return;
    }
    let (word, tone) = if summary.passed { ("PASS", Tone::Good) } else { ("FAIL", Tone::Bad) };
    ui::line(format!("{} {}", ui::paint(word, tone), summary.drill));
    for reason in &summary.reasons {
        ui::line(format!("  {reason}"));
    }
    if let Some(rto) = &summary.rto_s {
        ui::line(format!(
            "  writes stopped for {:.2} s (p50), {:.2} s (p95), {:.2} s (longest) in {} runs",
            rto.p50, rto.p95, rto.max, summary.runs
        ));
    }
    ui::line(format!("  {} of {} acknowledged writes lost", summary.lost, summary.acknowledged));
    if let Some(rejoin) = &summary.rejoin_s {
        let since = if report.runs.iter().any(|run| run.repaired_us().is_some()) {
            "the repair"
        } else {
            "the fault"
        };
        ui::line(format!("  all affected nodes rejoined {:.1} s after {since} (p50)", rejoin.p50));
    }
    ui::line(format!("  evidence: {folder}"));
}

#[expect(clippy::cast_precision_loss, reason = "microseconds of a drill are far below 2^52")]
fn seconds(us: u64) -> f64 {
    us as f64 / 1_000_000.0
}
