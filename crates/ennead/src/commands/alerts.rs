//! `ennead alerts`: firing alerts, what to do about them, and silences.

use std::collections::BTreeSet;

use ennead_components::logs;
use ennead_host::clock;
use ennead_platform::Global;
use ennead_platform::alerts::{Alert, firing, send_test};
use ennead_platform::session::Session;
use ennead_platform::silences::{self, Silence};
use ennead_terminal::units::{ago, minute};
use jiff::SignedDuration;

use crate::cli::alerts::{AlertsArgs, AlertsCommand};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// How long before an alert its cause may have been logged, in minutes.
const BEFORE_MIN: i64 = 10;

/// Shows the firing alerts and the silences, or changes a silence.
pub(crate) async fn run(global: &Global, args: &AlertsArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    session.find_nodes().await?;
    match &args.command {
        Some(AlertsCommand::Silence { name, length, end }) => {
            return Box::pin(silence(&session, name, if *end { None } else { *length })).await;
        }
        Some(AlertsCommand::Test) => return Box::pin(test(&session, args.json)).await,
        None => {}
    }

    let (alerts, silenced) = tokio::join!(Box::pin(firing(&session)), silences::list(&session));
    let alerts = alerts?;
    if args.json {
        ui::json(&alerts);
    } else {
        let silenced = silenced?;
        show(&session, &alerts, silenced.iter().any(|it| it.hidden > 0));
        show_silences(&silenced);
    }
    Ok(if alerts.iter().all(|it| it.severity == "info") { Exit::Done } else { Exit::Findings })
}

async fn test(session: &Session, json: bool) -> Result<Exit, CommandError> {
    let answers = send_test(session).await?;
    if json {
        ui::json(&answers);
    } else {
        for answer in &answers {
            let said = match &answer.error {
                None => ui::paint("accepted", Tone::Good),
                Some(why) => format!("{}: {why}", ui::paint("failed", Tone::Bad)),
            };
            ui::line(format!("{}: {said}", answer.receiver));
        }
    }

    if answers.iter().any(|it| it.error.is_some()) {
        ui::say("Check [components.prometheus] and `ennead secret list`, then run `ennead up`.");
        return Ok(Exit::Findings);
    }
    ui::say("Check that it has reached a person, and not a spam folder.");
    Ok(Exit::Done)
}

/// Silences an alert; without a length, ends its silence.
async fn silence(
    session: &Session,
    name: &str,
    length: Option<SignedDuration>,
) -> Result<Exit, CommandError> {
    if let Some(length) = length {
        let until = minute(silences::begin(session, name, length).await?);
        ui::line(format!("{name} is silenced until {until}, for all nodes and applications."));
        ui::say(format!("To end that sooner: ennead alerts silence {name} --end"));
    } else {
        silences::end(session, name).await?;
        ui::line(format!("{name} is no longer silenced."));
    }
    Ok(Exit::Done)
}

fn show_silences(silenced: &BTreeSet<Silence>) {
    let row = |it: &Silence| {
        let texts = [it.what.clone(), it.hidden.to_string(), minute(it.until), it.by.clone()];
        texts.into_iter().map(Cell::from).collect::<Vec<_>>()
    };
    if !silenced.is_empty() {
        ui::line("");
        ui::table(&["SILENCED", "FIRING", "UNTIL", "BY"], silenced.iter().map(row).collect());
    }
}

fn show(session: &Session, alerts: &BTreeSet<Alert>, has_hidden: bool) {
    if alerts.is_empty() && has_hidden {
        ui::line("Only silenced alerts are firing.");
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
}

/// Returns the command that shows what an alert's node has logged since shortly before the alert.
fn logs_command(session: &Session, alert: &Alert) -> Option<String> {
    let fleet = &session.spec().fleet;
    fleet.running(logs::NAME).next()?;
    let node = fleet.nodes.keys().find(|name| name.as_str() == alert.node)?;
    let minutes = clock::now().duration_since(alert.since).as_mins() + BEFORE_MIN;
    Some(format!("ennead logs --node {node} --level warning --since {minutes}m"))
}
