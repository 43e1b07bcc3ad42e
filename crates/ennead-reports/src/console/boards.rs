//! Answers the requests for dashboards, for the page of an application, and for log lines.

use ennead_components::logs::{self, Level, Moment, Search};
use ennead_console::Question;
use ennead_console::board::{Board, Log, LogSearch, Subject};
use ennead_console::view::Tone;
use ennead_deploy::cluster::Cluster;
use ennead_deploy::listing::{for_people, listed};
use ennead_deploy::objects::prelude::*;
use ennead_deploy::objects::{Job, RunState};
use ennead_deploy::traffic::slowest;
use ennead_deploy::versions::kept;
use ennead_model::{App, NodeName};
use ennead_platform::logs::newest;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use futures::StreamExt as _;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tokio::sync::mpsc::UnboundedReceiver;

use super::apps::{OBJECTS, describe};
use super::in_words;
use super::panels::{dashboards, fill};

/// How many pages are fetched at a time. A node allows ten SSH sessions.
const PARALLEL: usize = 2;
/// Number of log lines on the page of an application, and on their own.
const APP_LINES: u32 = 20;
const LOG_LINES: u32 = 200;

pub(super) async fn keep_answering(session: &Session, questions: &mut UnboundedReceiver<Question>) {
    let questions = futures::stream::poll_fn(|context| questions.poll_recv(context));
    let answer = async |Question { subject, range: (_, seconds), search, answer }| {
        let mut board = Board::default();
        if let Err(error) = Box::pin(look(session, &mut board, subject, seconds, search)).await {
            board.error = Some(in_words(&error));
        }
        // The browser may have left.
        let _ = answer.send(board);
    };
    questions.for_each_concurrent(PARALLEL, answer).await;
}

async fn look(
    session: &Session,
    board: &mut Board,
    subject: Subject,
    seconds: u32,
    asked: LogSearch,
) -> Result<(), CommandError> {
    let fleet = &session.spec().fleet;
    let search = Search {
        since: Some(Moment::SecondsAgo(seconds)),
        until: asked.until.map(Moment::At),
        words: asked.words.split_whitespace().map(str::to_owned).collect(),
        ..Search::default()
    };
    let seconds = seconds.into();
    "Nothing to show".clone_into(&mut board.title);
    session.find_nodes().await?;

    match subject {
        Subject::Dashboard(uid) => {
            let all = dashboards(session.spec(), session.spec_path());
            let text = |of: &Value, key: &str| of[key].as_str().unwrap_or("Dashboard").to_owned();
            board.tabs = all.iter().map(|tab| (text(tab, "uid"), text(tab, "title"))).collect();
            let dashboard =
                all.iter().find(|it| it["uid"] == *uid).or(all.first()).unwrap_or(&Value::Null);
            board.title = text(dashboard, "title");
            fill(session, board, dashboard, seconds).await;
        }
        Subject::App(name) => {
            let Some(app) = fleet.apps.get(name.as_str()) else {
                board.error = Some(format!("The spec has no application {name}."));
                return Ok(());
            };

            board.title.clone_from(&name);
            let dashboard = dashboard_of(app);
            let search = Search { app: Some(app.name.clone()), ..search };
            let selector = format!("app={name}");
            let ((), log, objects) = tokio::join!(
                fill(session, board, &dashboard, seconds),
                log(session, &search, APP_LINES),
                async { Cluster::open(session).await?.get(OBJECTS, &selector).await }
            );

            // The lines are wanted most when Kubernetes does not answer.
            if let Ok(Some(log)) = &log {
                board.log = Some(Log { of: name, search: asked, ..log.clone() });
            }
            let objects = objects?;
            board.app =
                Some(describe(&kept(&objects, app.name.as_str()), listed(app, &objects, None)));
            board.runs = objects.jobs.iter().map(describe_run).collect();
            board.runs.sort_by(|one, other| other.0.cmp(&one.0));
            log?;
        }
        Subject::Logs(name) => {
            let app = fleet.apps.get(name.as_str()).map(|it| it.name.clone());
            let node = fleet.node(&name).map(|it| it.name.clone());
            let level = app.is_none().then_some(Level::Warning);
            board.title = match (&app, &node) {
                (Some(app), _) => format!("Logs of {app}"),
                (None, Some(node)) => format!("Warnings and errors on {node}"),
                (None, None) => "Warnings and errors".to_owned(),
            };

            // The form stays after a wrong filter, so that it can be corrected.
            let form = Log { of: name, search: asked, ..Log::default() };
            board.log = Some(form.clone());
            let log = log(session, &Search { app, node, level, ..search }, LOG_LINES).await?;
            board.error = log.is_none().then(|| "No node has the component `logs`.".to_owned());
            board.log = log.map(|log| Log { lines: log.lines, older: log.older, ..form });
        }
    }
    Ok(())
}

/// Returns the panels that apply to an application.
fn dashboard_of(app: &App) -> Value {
    let text = include_str!("app.json")
        .replace("$app", app.name.as_str())
        .replace("$memory", &app.memory_mib.to_string());
    let text = text.replace(r#""$slowest""#, &json!(slowest(app)).to_string());
    let mut dashboard: Value = serde_json::from_str(&text).unwrap_or_default();

    if let Some(panels) = dashboard["panels"].as_array_mut() {
        panels.retain(|panel| {
            (panel["needs"] != "route" || app.route.is_some())
                && (panel["needs"] != "metrics" || slowest(app).is_some())
        });
    }
    dashboard
}

fn describe_run(job: &Job) -> (String, Tone, &'static str) {
    let began = job.started().map_or_default(for_people);
    match job.run_state() {
        RunState::Succeeded => (began, Tone::Good, "succeeded"),
        RunState::Running => (began, Tone::Unknown, "is running"),
        RunState::Failed => (began, Tone::Bad, "failed"),
    }
}

/// Returns the newest lines; `None` without a log store.
async fn log(session: &Session, search: &Search, count: u32) -> Result<Option<Log>, CommandError> {
    let stores: Vec<&NodeName> =
        session.spec().fleet.running(logs::NAME).map(|it| &it.name).collect();
    if stores.is_empty() {
        return Ok(None);
    }

    let line = |logs::Line { time, node, program, text, .. }| {
        let origin = if search.app.is_some() { node } else { format!("{node} {program}") };
        [time.strftime("%b %-d %H:%M:%S").to_string(), origin, format!("{text:.1000}")]
    };

    // The next page begins with the line that is one too many, and all others of its time.
    let mut found = newest(session, &stores, search, count + 1).await?;
    let next = if found.len() > count as usize { found.pop_first() } else { None };
    let older = next.map(|line| line.time + SignedDuration::from_nanos(1));
    Ok(Some(Log { lines: found.into_iter().map(line).collect(), older, ..Log::default() }))
}
