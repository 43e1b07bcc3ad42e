//! `ennead drill load`.

use std::time::Duration;

use ennead_components::kubernetes::apps::host;
use ennead_drill::LOAD;
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use serde_json::json;

use super::apps::app_with_users;
use crate::cli::drill::LoadArgs;
use crate::drills::cost::{Cost, Reading, cost};
use crate::drills::frame::{audited, require_permission, stopped};
use crate::drills::load::{Answers, Load};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// How long the platform is measured without the drill's requests.
const QUIET: Duration = Duration::from_secs(10);
/// The fraction of the requested rate that must be reached.
const RATE_LEAST: f64 = 0.95;

pub(super) async fn run(global: &Global, args: &LoadArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;

    let spec = session.spec();
    let app = app_with_users(&session, args.app.as_ref())?;
    if let Some(path) = args.paths.iter().find(|path| !path.starts_with('/')) {
        return Err(CommandError::usage(format!("the path {path} must begin with /")));
    }

    let addresses = session.public_addresses().await?;
    require_room(&session, args, addresses.len())?;

    let host = host(&spec.context(), app);
    let app_path = [app.route.as_ref().map_or("/", |route| route.path.as_str()).to_owned()];
    let paths = if args.paths.is_empty() { &app_path[..] } else { &args.paths };
    let urls = paths.iter().map(|path| format!("https://{host}{path}")).collect();
    let LoadArgs { rate, connections, seconds, .. } = *args;
    let load = Load { addresses: &addresses, urls, rate, connections, seconds };

    let rehearsal = async {
        say_with_time("measuring the platform without requests");
        let clock = Stopwatch::start();
        let quiet = Reading::take(&session, &clock).await?;
        pause_for(QUIET).await;
        let before = Reading::take(&session, &clock).await?;

        let what = format!("sending {rate} requests a minute over {connections} connections");
        say_with_time(&what);
        let cancel = cancelled_by_ctrl_c()?;
        let sent = cancel.run_until_cancelled(tell_while(&what, load.send())).await;
        let answers = sent.ok_or_else(stopped)??;

        let after = Reading::take(&session, &clock).await?;
        let cost = cost(&spec.fleet, &[quiet, before, after], answers.sent);
        let passed = answers.failed == 0 && answers.rate >= f64::from(rate) * RATE_LEAST;

        if args.json {
            ui::json(&json!({ "passed": passed, "answers": answers, "cost": cost }));
        } else {
            show(passed, rate, &answers, &cost);
            if args.paths.is_empty() && answers.status == Some(404) {
                let (app, path) = (&app.name, &app_path[0]);
                ui::line(format!(
                    "{app} has no page at {path}. Name the paths to request: `ennead drill load --app {app} PATH...`"
                ));
            }
        }
        Ok(passed)
    };
    audited(&session, &LOAD, Box::pin(rehearsal)).await
}

/// Fails if the load balancers' own limits would refuse the load.
fn require_room(session: &Session, args: &LoadArgs, sites: usize) -> Result<(), CommandError> {
    let (limits, sites) = (&session.spec().options.haproxy, u32::try_from(sites).unwrap_or(1));
    let (in_ten_seconds, connections) = (args.rate / 6 / sites, args.connections.div_ceil(sites));
    let (what, setting) = if (1..=in_ten_seconds.max(connections)).contains(&limits.requests_max) {
        (
            format!("{} requests in 10 seconds from one address", limits.requests_max),
            "`requests_max = 0` for the drill",
        )
    } else if connections > limits.connections_max {
        (format!("{} connections", limits.connections_max), "a higher `connections_max`")
    } else {
        return Ok(());
    };

    Err(CommandError::usage(format!("a load balancer allows only {what}"))
        .hint(format!("set {setting} under [components.haproxy], and run `ennead up`")))
}

fn show(passed: bool, wanted: u32, answers: &Answers, cost: &Cost) {
    let Answers { sent, failed, status, rate, p50_ms, p99_ms } = answers;
    ui::line(format!("{} {}", if passed { "PASS" } else { "FAIL" }, LOAD.name));
    ui::line(format!(
        "  {rate:.0} of {wanted} requests a minute; p50 {p50_ms:.1} ms, p99 {p99_ms:.1} ms"
    ));
    let status =
        status.map(|status| format!(", the first with status {status}")).unwrap_or_default();
    ui::line(format!("  {failed} of {sent} requests failed{status}"));

    ui::line("  CPU time for one request:");
    for (part, micros) in &cost.parts_us {
        ui::line(format!("    {part:<12}{:>8.3} ms", micros / 1000.0));
    }
    if let Some((what, rate)) = &cost.full_first {
        let rate = (rate / 1000.0).round() * 1000.0;
        ui::line(format!("  full first, at about {rate:.0} requests a minute: {what}"));
    }
}
