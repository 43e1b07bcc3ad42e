//! The steps of a first run. Each checks the state that it was meant to reach.

use serde_json::Value;

use super::platform::{APP, Authority, Platform};
use super::report::{Ending, Report};
use super::visitor::{expect_the_page, wait_for_certificate};

const ROWS: &str = "1000";
const NOT_GIVEN: &str = "--like names no spec with one";

#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Build,
    Deploy,
    Certificate,
    Alerts,
    PowerLoss,
    Bucket,
    Restore,
    Replace,
}

pub(super) const STEPS: [Step; 8] = [
    Step::Build,
    Step::Deploy,
    Step::Certificate,
    Step::Alerts,
    Step::PowerLoss,
    Step::Bucket,
    Step::Restore,
    Step::Replace,
];

impl Step {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Build => "build the platform",
            Self::Deploy => "deploy an application",
            Self::Certificate => "get its certificate",
            Self::PowerLoss => "cut power to servers",
            Self::Alerts => "send an alert",
            Self::Bucket => "back up to the bucket",
            Self::Restore => "restore a dropped table",
            Self::Replace => "replace a database node",
        }
    }

    /// Returns whether the later steps depend on this one, and would only repeat its failure.
    pub(super) fn is_needed(self) -> bool {
        matches!(self, Self::Build)
    }

    pub(super) async fn take(self, platform: &Platform, report: &mut Report<'_>) -> Ending {
        let taken = match self {
            Self::Build => build(report).await,
            Self::Deploy => deploy(platform, report).await,
            Self::Certificate if platform.authority == Authority::None => {
                return Ending::Skipped("no public CA reaches the lab");
            }
            Self::Certificate => wait_for_certificate(platform, report).await,
            Self::Alerts if !platform.has_receiver => return Ending::Skipped(NOT_GIVEN),
            Self::Alerts => alert(report).await,
            Self::PowerLoss => power_loss(report).await,
            Self::Bucket if !platform.has_bucket => return Ending::Skipped(NOT_GIVEN),
            Self::Bucket => back_up(platform, report).await,
            Self::Restore => restore(platform, report).await,
            Self::Replace => replace(platform, report).await,
        };
        taken.map_or_else(Ending::Failed, Ending::Passed)
    }
}

/// A note for the report, or why the step failed.
type StepResult = Result<String, String>;

async fn build(report: &mut Report<'_>) -> StepResult {
    report.run_ok(&["up", "--yes"]).await?;

    let again = report.run_ok(&["up", "--json"]).await?;
    let again: Value = serde_json::from_str(&again).map_err(|error| error.to_string())?;
    if again["changed"] != 0 || again["healthy"] != true {
        return Err("a second `ennead up` found the platform changed or unhealthy".to_owned());
    }
    Ok("a second `ennead up` changes nothing".to_owned())
}

async fn deploy(platform: &Platform, report: &mut Report<'_>) -> StepResult {
    report.run_ok(&["deploy"]).await?;
    expect_the_page(platform).await?;
    Ok(String::new())
}

async fn alert(report: &mut Report<'_>) -> StepResult {
    report.run_ok(&["alerts", "test"]).await?;
    Ok("each receiver has accepted it".to_owned())
}

async fn back_up(platform: &Platform, report: &mut Report<'_>) -> StepResult {
    report.run_ok(&["backup", "create"]).await?;
    report.run_ok(&["backup", "verify"]).await?;
    Ok(format!("its directory {} stays in the bucket", platform.name))
}

async fn power_loss(report: &mut Report<'_>) -> StepResult {
    // This step measures the times, so the limit only catches a failover that never happens.
    let words = ["drill", "all", "--yes", "--only", "server", "--rto-limit", "300", "--json"];
    let drill = report.run_ok(&words).await?;
    let drill: Value = serde_json::from_str(&drill).map_err(|error| error.to_string())?;

    let longest_s = |client: &str| {
        let cases = drill["cases"].as_array().into_iter().flatten();
        cases.filter_map(|case| case[client]["pause_s"].as_f64()).fold(0.0, f64::max)
    };
    let (writes_s, visitors_s) = (longest_s("writes"), longest_s("visitors"));
    Ok(format!(
        "no write was lost; writes stopped for {writes_s:.1} s, visits for {visitors_s:.1} s"
    ))
}

async fn restore(platform: &Platform, report: &mut Report<'_>) -> StepResult {
    report.run_ok(&["backup", "create"]).await?;
    sql(report, &format!("CREATE TABLE kept AS SELECT generate_series(1, {ROWS})")).await?;
    let time = sql(report, "SELECT clock_timestamp() AT TIME ZONE 'UTC'").await?;
    sql(report, "DROP TABLE kept").await?;

    report.run_ok(&["restore", "--to", &time, "--confirm", &platform.name]).await?;
    match sql(report, "SELECT count(*) FROM kept").await? {
        rows if rows == ROWS => Ok(String::new()),
        rows => Err(format!("the table has {rows} of {ROWS} rows")),
    }
}

async fn replace(platform: &Platform, report: &mut Report<'_>) -> StepResult {
    let node = platform.database_node.as_str();
    report.run_ok(&["node", "replace", node, "--confirm", node, "--yes"]).await?;

    report.run_ok(&["status"]).await?;
    expect_the_page(platform).await?;
    Ok(String::new())
}

async fn sql(report: &mut Report<'_>, text: &str) -> Result<String, String> {
    let rows = report.run_ok(&["psql", "-d", APP, "--", "-qAtc", text]).await?;
    Ok(rows.trim().to_owned())
}
