//! Faults that only the lab supports, and failures that a drill must find or refuse.

use std::time::Duration;

use ennead_model::SiteName;

use super::{cut, drill, options};
use crate::error::DrillError;
use crate::fault::{Fault, Target};
use crate::platform_info::DrillOptions;
use crate::rehearsal::rehearse;
use crate::report::DrillReport;
use crate::testing::{FakePlatform, info_of};

const FAILOVER: Duration = Duration::from_millis(300);

async fn rehearsed(platform: &FakePlatform, fault: Fault) -> DrillReport {
    drill(platform, &DrillOptions { fault, ..options() }).await
}

#[tokio::test]
async fn writes_that_an_old_primary_destroys_when_it_comes_back_are_found() {
    for fault in [Fault::Freeze, Fault::Partition { sites: None }] {
        let platform = FakePlatform::start(FAILOVER).await;
        platform.world.lock().unwrap().forget_after_repair = true;

        let report = rehearsed(&platform, fault).await;
        assert_eq!(report.lost, 1);
        assert!(report.verdict.reasons[0].contains("are lost"), "{:?}", report.verdict);
    }
}

#[tokio::test]
async fn a_write_that_the_smaller_side_acknowledged_and_lost_fails_the_drill() {
    let platform = FakePlatform::start(FAILOVER).await;
    platform.world.lock().unwrap().forget_beyond = true;

    let report = rehearsed(&platform, Fault::Partition { sites: None }).await;
    assert_eq!(report.lost, 1);
    let reasons = &report.runs[0].verdict.reasons;
    assert!(reasons[0].starts_with("on the other side: 1 of"), "{reasons:?}");
    assert!(report.runs[0].measured.as_ref().unwrap().lost.is_empty());
}

#[tokio::test]
async fn the_api_is_blocked_before_the_fault_and_until_its_end() {
    let platform = FakePlatform::start(FAILOVER).await;
    let report = drill(&platform, &DrillOptions { without_api: true, ..options() }).await;
    assert!(report.verdict.passed && report.without_api, "{:?}", report.verdict);
    let block_api = "block the servers' access to the cloud's API";
    let wanted = ["probe app-2", block_api, "off db-1", "on db-1", "clear 7", "probe app-2"];
    assert_eq!(platform.calls(), wanted);

    let platform = FakePlatform::start(FAILOVER).await;
    platform.world.lock().unwrap().no_failover = true;
    let report = drill(&platform, &DrillOptions { without_api: true, ..options() }).await;
    assert!(!report.verdict.passed);
    assert!(platform.calls().contains(&"clear 7".to_owned()), "also after a failure");
}

#[tokio::test]
async fn a_guard_that_restores_power_first_is_no_error() {
    let platform = FakePlatform::start(FAILOVER).await;
    platform.world.lock().unwrap().guard = true;
    let report = drill(&platform, &options()).await;
    assert!(report.verdict.passed, "{:?}", report.verdict);
}

#[tokio::test]
async fn faults_that_need_a_lab_are_refused_elsewhere() {
    let platform = FakePlatform::start(Duration::ZERO).await;
    platform.world.lock().unwrap().real = true;
    let cancel = tokio_util::sync::CancellationToken::new();

    for (fault, without_api) in [(Fault::Freeze, false), (cut(Target::Primary), true)] {
        let options = DrillOptions { fault, without_api, ..options() };
        let refused = rehearse(&platform, &info_of(&platform), &options, &|_| {}, &cancel).await;
        assert!(matches!(refused, Err(DrillError::OnlyInLab { .. })), "{refused:?}");
    }

    let lost = Fault::SiteLoss { site: Some(SiteName::new("east").unwrap()) };
    let options = DrillOptions { fault: lost, ..options() };
    let refused = rehearse(&platform, &info_of(&platform), &options, &|_| {}, &cancel).await;
    assert!(matches!(refused, Err(DrillError::NoMajority { .. })), "{refused:?}");

    assert!(platform.calls().is_empty());
}
