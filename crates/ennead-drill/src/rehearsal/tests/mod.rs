//! Complete drills against a simulated database, with the real probe in this process.

mod faults;
mod interrupts;

use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::time::Duration;

use camino::Utf8Path;
use tokio_util::sync::CancellationToken;

use super::{DrillError, Progress, rehearse};
use crate::evidence::Evidence;
use crate::fault::{Fault, Target};
use crate::mark::MarkKind;
use crate::platform_info::{DrillOptions, Timing};
use crate::report::DrillReport;
use crate::testing::{FakePlatform, info_of, name};

fn cut(target: Target) -> Fault {
    Fault::PowerLoss { targets: vec![target] }
}

fn options() -> DrillOptions {
    let timing = Timing {
        steady_deadline: Duration::from_secs(10),
        steady_for: Duration::from_millis(300),
        power_deadline: Duration::from_secs(5),
        doubt: Duration::from_millis(500),
        writes_deadline: Duration::from_secs(3),
        keep_writing: Duration::from_millis(300),
        healthy_deadline: Duration::from_secs(5),
        pause: Duration::from_millis(20),
        platform_pause: Duration::from_millis(20),
    };
    let fault = cut(Target::Primary);
    DrillOptions { rto_limit: Duration::from_secs(2), timing, ..DrillOptions::of(fault) }
}

/// Runs a drill to its end.
async fn drill(platform: &FakePlatform, options: &DrillOptions) -> DrillReport {
    let cancel = CancellationToken::new();
    let report = rehearse(platform, &info_of(platform), options, &|_| {}, &cancel).await.unwrap();
    write_evidence(&report);
    report
}

/// Writes the evidence, which must also work for a run that failed or was interrupted.
fn write_evidence(report: &DrillReport) {
    let base = tempfile::tempdir().unwrap();
    let mut evidence = Evidence::default();
    evidence.add_runs(report, Duration::from_secs(2));
    let dir = evidence.write(Utf8Path::from_path(base.path()).unwrap()).unwrap();
    let page = ennead_host::files::read_text(&dir.join("report.html")).unwrap().unwrap();
    assert_eq!(page.contains("<h1>Passed"), report.verdict.passed, "{:?}", report.verdict);
}

#[tokio::test]
async fn a_failover_is_measured_and_power_is_restored() {
    let platform = FakePlatform::start(Duration::from_millis(600)).await;
    let (options, reported) = (options(), Mutex::new(Vec::new()));
    let on_progress = |progress: Progress| reported.lock().unwrap().extend(progress.mark);
    let cancel = CancellationToken::new();

    let report =
        rehearse(&platform, &info_of(&platform), &options, &on_progress, &cancel).await.unwrap();
    assert!(report.verdict.passed, "{:?}", report.verdict);

    let run = &report.runs[0];
    let measured = run.measured.as_ref().unwrap();
    assert!((590_000..1_900_000).contains(&measured.rto_us), "{measured:?}");
    assert!(measured.acknowledged > 10 && measured.lost.is_empty());
    assert_eq!(run.primary_before, Some(name("db-1")));
    assert_eq!(run.primary_after, Some(name("db-2")));
    assert_eq!(run.probe_node, Some(name("app-2")));
    assert_eq!(run.timelines.iter().map(|(_, number)| *number).collect::<Vec<_>>(), [1, 2]);

    let calls = platform.calls();
    assert_eq!(calls, ["probe app-2", "off db-1", "on db-1", "probe app-2"]);

    let order = [
        MarkKind::Steady,
        MarkKind::FaultAsked,
        MarkKind::FaultConfirmed,
        MarkKind::WritesAgain,
        MarkKind::MendAsked,
        MarkKind::Rejoined,
        MarkKind::Healthy,
        MarkKind::Stopped,
    ];
    let times: Vec<u64> = order.iter().map(|kind| run.at_us(*kind).unwrap()).collect();
    assert!(times.is_sorted(), "{times:?}");

    // Each moment was reported as it happened, and writes were counted during the run.
    assert!(order.iter().all(|kind| reported.lock().unwrap().contains(kind)), "{reported:?}");
    assert!(options.written.load(Ordering::Relaxed) > 10);
    // Writes succeeded again at the end of the gap, on the same clock.
    assert_eq!(run.at_us(MarkKind::WritesAgain), Some(measured.gap_end_us));
}

#[tokio::test]
async fn a_row_lost_in_the_takeover_fails_the_drill() {
    let platform = FakePlatform::start(Duration::from_millis(300)).await;
    platform.world.lock().unwrap().lose_a_row = true;

    let report = drill(&platform, &options()).await;
    assert_eq!(report.lost, 1);
    assert!(!report.verdict.passed);
    assert!(report.verdict.reasons[0].contains("are lost"), "{:?}", report.verdict);
}

#[tokio::test]
async fn without_a_failover_power_is_still_restored_and_rows_are_counted() {
    let platform = FakePlatform::start(Duration::from_millis(100)).await;
    platform.world.lock().unwrap().no_failover = true;

    let report = drill(&platform, &options()).await;
    let reasons = &report.runs[0].verdict.reasons;
    assert!(reasons[0].contains("did not write again within 3 s"), "{reasons:?}");
    let measured = report.runs[0].measured.as_ref().unwrap();
    assert!(measured.rto_us > 2_500_000 && measured.lost.is_empty(), "{measured:?}");
    assert!(platform.calls().contains(&"on db-1".to_owned()));
}

#[tokio::test]
async fn a_power_off_whose_answer_was_lost_is_undone() {
    let platform = FakePlatform::start(Duration::from_millis(100)).await;
    platform.world.lock().unwrap().deny_power_off = true;

    let report = drill(&platform, &options()).await;
    let reasons = &report.runs[0].verdict.reasons;
    assert_eq!(reasons[0], "cannot power off db-1: the answer was lost");
    assert!(platform.world.lock().unwrap().off.is_empty());
}

#[tokio::test]
async fn a_platform_not_marked_for_drills_is_left_alone() {
    let platform = FakePlatform::start(Duration::ZERO).await;
    let cancel = CancellationToken::new();
    let refuse = |info, options: DrillOptions| {
        let (platform, cancel) = (&platform, &cancel);
        async move { rehearse(platform, &info, &options, &|_| {}, cancel).await.unwrap_err() }
    };

    let mut unmarked = info_of(&platform);
    unmarked.drills = false;
    let error = refuse(unmarked, options()).await;
    assert!(matches!(error, DrillError::NotAllowed { .. }));

    let nobody = DrillOptions { fault: cut(Target::Node(name("nobody"))), ..options() };
    let error = refuse(info_of(&platform), nobody).await;
    assert!(matches!(error, DrillError::NoNode { .. }));

    let mut small = info_of(&platform);
    small.fleet.nodes.retain(|node, _| node.as_str() == "db-1");
    let error = refuse(small, options()).await;
    assert!(matches!(error, DrillError::NoProbeNode { .. }));

    assert!(platform.calls().is_empty());
}
