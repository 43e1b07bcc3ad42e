//! `ennead alerts`: firing alerts, and what to do about them.

use std::collections::BTreeSet;

use ennead_components::logs;
use ennead_host::clock;
use ennead_platform::Global;
use ennead_platform::alerts::{Alert, firing};
use ennead_platform::session::Session;
use ennead_terminal::units::ago;

use crate::cli::AlertsArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// How long before an alert its cause may have been logged, in minutes.
const BEFORE_MIN: i64 = 10;

/// Shows the firing alerts.
pub(crate) async fn run(global: &Global, args: &AlertsArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    session.find_nodes().await?;
    let alerts = firing(&session).await?;
    Ok(show(&session, &alerts, args.json))
}

fn show(session: &Session, alerts: &BTreeSet<Alert>, json: bool) -> Exit {
    if json {
        ui::json(alerts);
    } else if alerts.is_empty() {
        ui::line("No alerts are firing.");
    } else {
        let now = clock::now();
        let row = |alert: &Alert| {
            let tone = if alert.severity == "critical" { Tone::Bad } else { Tone::Warn };
            let since = ago(now.duration_since(alert.since).as_secs());
            vec![
                Cell(alert.severity.clone(), tone),
                Cell::from(since),
                Cell::from(alert.name.clone()),
                Cell::from(alert.summary.clone()),
            ]
        };
        ui::table(&["SEVERITY", "SINCE", "ALERT", "SUMMARY"], alerts.iter().map(row).collect());

        let mut explained = BTreeSet::new();
        for alert in alerts.iter().filter(|alert| explained.insert(&alert.name)) {
            ui::line(format!("{}: {}", ui::paint(&alert.name, Tone::Warn), alert.runbook));
            if let Some(command) = logs_command(session, alert) {
                ui::line(format!("    {command}"));
            }
        }
    }

    if alerts.iter().all(|it| it.severity == "info") { Exit::Done } else { Exit::Findings }
}

/// Returns the command that shows what an alert's node has logged since shortly before the alert.
fn logs_command(session: &Session, alert: &Alert) -> Option<String> {
    let fleet = &session.spec().fleet;
    fleet.running(logs::NAME).next()?;
    let node = fleet.nodes.keys().find(|name| name.as_str() == alert.node)?;
    let minutes = clock::now().duration_since(alert.since).as_mins() + BEFORE_MIN;
    Some(format!("ennead logs --node {node} --level warning --since {minutes}m"))
}
