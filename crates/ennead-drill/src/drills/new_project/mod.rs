//! `ennead drill new-project`: tries a cloud with a platform that exists for one run, and writes a
//! report.
//!
//! Every step runs the commands that an operator would type, so the run tests exactly those.

mod borrowed;
mod platform;
mod report;
mod steps;
mod visitor;

use std::time::Duration;

use ennead_host::clock::{Stopwatch, wait_until};
use ennead_model::Severity;
use ennead_planner::check::has_errors;
use ennead_planner::cost::{bill, cents};
use ennead_planner::plan::down_plan;
use ennead_platform::operation::confirm;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{Session, check_cloud, check_spec_live};
use ennead_platform::{Global, findings, prices};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use self::platform::Platform;
use self::report::{Ending, Report};
use self::steps::{STEPS, Step};
use crate::cancelled_by_any_signal;

/// How long `down` is retried before the operator is told what remains. The cause of a failed run,
/// such as this machine's network, may need time to recover.
const DELETE_MAX: Duration = Duration::from_mins(15);
const DELETE_PAUSE: Duration = Duration::from_secs(20);

/// What the operator has chosen. `ennead drill new-project --help` describes each.
pub struct Options {
    pub domain: String,
    pub location: Option<String>,
    pub server_type: Option<String>,
    pub acme_directory: Option<String>,
    pub like: Option<camino::Utf8PathBuf>,
}

/// Shows the price, asks for confirmation, runs the steps, and deletes the platform whatever
/// happens. `show` gets a row for each step: its title, result, duration and note.
pub async fn run(
    global: &Global,
    args: &Options,
    yes: bool,
    show: impl FnOnce(Vec<Vec<ui::Cell>>),
) -> Result<Exit, CommandError> {
    let platform = Platform::prepare(global, args).await?;
    let mut report = Report::new(&platform);
    if let Err(error) = approve(&platform, &mut report, yes).await {
        platform.discard()?;
        return Err(error);
    }

    let interrupted = cancelled_by_any_signal("the platform is deleted first")?;
    let down = format!("ennead --spec {} down", platform.global.spec);
    ui::say(format!("If this process is killed, `{down}` deletes the platform."));
    for step in STEPS {
        if !run_step(step, &platform, &mut report, &interrupted).await {
            break;
        }
    }

    // A failure of `diagnose` is recorded in the report, and must not keep the servers alive.
    if report.has_failures() && !interrupted.is_cancelled() {
        let _ = report.run(&["diagnose"]).await;
    }
    report.learn_secrets().await;
    let is_deleted = delete(&platform, &mut report).await;
    let written = report.write();

    if !is_deleted {
        let message = format!("{} STILL EXISTS in the cloud, and costs money", platform.name);
        return Err(CommandError::failed(message).hint(format!("run `{down}`")));
    }
    platform.forget_secrets()?;
    show(report.cells());
    ui::say(format!(
        "Please send us {}. It contains names and addresses, but no secrets.",
        written?
    ));
    Ok(if report.has_failures() { Exit::DrillFailed } else { Exit::Done })
}

/// Fails unless the cloud and this machine are fit for the run, and the operator agrees to its
/// price.
async fn approve(
    platform: &Platform,
    report: &mut Report<'_>,
    yes: bool,
) -> Result<(), CommandError> {
    let (spec, _) = check_spec_live(&platform.global).await?.accepted()?;
    let problems = tell_while("asking the cloud", check_cloud(&platform.global, &spec)).await?;
    findings::say(&problems, Severity::Warning);
    if has_errors(&problems) {
        return Err(CommandError::new(Exit::Findings, "nothing was bought")
            .hint("fix the errors above; --location and --server-type choose other servers"));
    }

    // This machine may lack the tools for building images, which is cheaper to find out now.
    report.run_ok(&["deploy", "--build-only"]).await.map_err(|why| {
        CommandError::failed(why).hint("nothing was bought; see docs/guide/install.md")
    })?;

    let bill = bill(&spec.fleet, &prices::current(&platform.global, &spec).await?);
    bill.lines.iter().for_each(|line| ui::say(format!("{:5} {}", line.count, line.item)));
    ui::say(format!(
        "A whole month would cost {}{} {} without VAT. Hetzner bills by the hour, and the run \
         deletes everything when it ends.",
        if bill.at_least { "at least " } else { "" },
        cents(bill.monthly),
        bill.currency
    ));

    if yes { Ok(()) } else { confirm(&platform.name) }
}

/// Runs a step. Returns whether the run can continue.
async fn run_step(
    step: Step,
    platform: &Platform,
    report: &mut Report<'_>,
    interrupted: &CancellationToken,
) -> bool {
    say_with_time(step.title());
    let watch = Stopwatch::start();
    let taken = interrupted.run_until_cancelled(Box::pin(step.take(platform, report))).await;

    let ending = taken.unwrap_or_else(|| Ending::Failed("interrupted".to_owned()));
    let can_continue = !(matches!(ending, Ending::Failed(_)) && step.is_needed());
    report.end_step(step.title(), ending, watch.elapsed());
    can_continue && !interrupted.is_cancelled()
}

/// Deletes the platform. Returns whether all its cloud resources are gone.
async fn delete(platform: &Platform, report: &mut Report<'_>) -> bool {
    const TITLE: &str = "delete everything";
    say_with_time(TITLE);
    let watch = Stopwatch::start();

    let shared = Mutex::new(&mut *report);
    let deleted = wait_until(DELETE_MAX, DELETE_PAUSE, || async {
        // The remaining objects decide, not the exit code.
        let _ = shared.lock().await.run(&["down", "--wait", "--confirm", &platform.name]).await;
        let why = match count_objects(platform).await {
            Ok(0) => return Ok(()),
            Ok(count) => format!("{count} objects are left"),
            Err(error) => error.message,
        };
        say_with_time(&format!("{why}; trying again"));
        Err(why)
    });
    let deleted = deleted.await;

    let is_deleted = deleted.is_ok();
    let ending = deleted
        .map_or_else(|late| Ending::Failed(late.to_string()), |()| Ending::Passed(String::new()));
    report.end_step(TITLE, ending, watch.elapsed());
    is_deleted
}

async fn count_objects(platform: &Platform) -> Result<usize, CommandError> {
    let session = Session::open_to_delete(&platform.global).await?;
    Ok(down_plan(&platform.name, &session.observe_cloud().await?).steps.len())
}
