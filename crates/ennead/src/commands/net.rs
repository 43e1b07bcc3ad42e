//! `ennead node check-network`: checks whether nodes can connect to the ports that they need, and
//! to no others.

use ennead_host::clock::Stopwatch;
use ennead_planner::net::{NetReport, judge, pairs, targets};
use ennead_platform::Global;
use ennead_platform::session::Session;
use serde::Serialize;

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_findings;
use crate::ui;

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct Answer {
    platform: String,
    took_ms: u64,
    #[serde(flatten)]
    report: NetReport,
}

/// Makes every node test every port of the others. The exit code shows whether all are open or
/// closed as declared.
pub(crate) async fn run(global: &Global, json: bool) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    session.observe_cloud().await?;

    let spec = session.spec();
    let pairs = pairs(&spec.context());
    let watch = Stopwatch::start();
    let answers = session.reach_from_each(targets(&pairs)).await;
    let report = judge(&pairs, &answers);
    let took_ms = u64::try_from(watch.elapsed().as_millis()).unwrap_or(u64::MAX);

    let exit = if report.as_declared { Exit::Done } else { Exit::Findings };
    if json {
        ui::json(&Answer { platform: spec.platform.clone(), took_ms, report });
    } else {
        print(&spec.platform, took_ms, &report);
    }
    Ok(exit)
}

fn print(platform: &str, took_ms: u64, report: &NetReport) {
    print_findings(&report.findings);
    let undecided = match report.untold {
        0 => String::new(),
        count => format!(", {count} over UDP cannot be judged"),
    };
    ui::say(format!(
        "{platform}: {} pairs of node and port: {} are open as declared, {} are closed as declared{undecided}; {} findings, {took_ms} ms.",
        report.pairs.len(),
        report.open,
        report.closed,
        report.findings.len(),
    ));
}
