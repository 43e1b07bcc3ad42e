//! Data for the "Applications" page, as in `ennead app list`.

use std::time::Duration;

use ennead_components::kubernetes;
use ennead_console::view::{App, Apps, Tone, Version};
use ennead_console::{OpenPages, Page};
use ennead_deploy::cluster::Cluster;
use ennead_deploy::listing::{Listed, all};
use ennead_deploy::objects::{Kind, RunState};
use ennead_deploy::versions::{KeptVersion, kept};
use ennead_host::clock;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;

use super::{Shown, change, in_words, pause_after, wait_for_visitors};

/// The objects that show which versions exist and where they run.
pub(super) const OBJECTS: &[Kind] =
    &[Kind::Deployment, Kind::ReplicaSet, Kind::CronJob, Kind::Job, Kind::Pod];

const PAUSE: Duration = Duration::from_secs(20);

/// Keeps the data up to date while the page is open. Never returns.
pub(super) async fn keep_asking(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Apps).await;

        let began = clock::now();
        let apps = look(session).await;
        change(shown, |model| {
            let action = model.apps.action.take();
            model.apps = Apps { action, ..apps };
            model.observed.apps = Some(began);
        });
        pause_after(began, PAUSE).await;
    }
}

/// Returns all applications in the spec.
async fn look(session: &Session) -> Apps {
    let fleet = &session.spec().fleet;
    let empty = Apps { is_known: true, ..Apps::default() };
    if fleet.apps.is_empty() || fleet.running(kubernetes::NAME).next().is_none() {
        return empty;
    }
    match list(session).await {
        Ok(apps) => Apps { apps, ..empty },
        Err(error) => Apps { error: Some(in_words(&error)), ..empty },
    }
}

async fn list(session: &Session) -> Result<Vec<App>, CommandError> {
    let objects = Cluster::open(session).await?.get(OBJECTS, "app").await?;
    let apps = all(session, &objects).await.into_iter();
    Ok(apps.map(|app| describe(&kept(&objects, &app.app), app)).collect())
}

pub(super) fn describe(kept: &[KeptVersion], app: Listed) -> App {
    let (tone, state) = match (&app.version, &app.schedule) {
        (None, _) => (Tone::Unknown, "is not deployed".to_owned()),
        (_, Some(schedule)) => match &app.last_run {
            None => (Tone::Good, format!("runs at {schedule}")),
            Some(run) => {
                let tone = if run.state == RunState::Failed { Tone::Warn } else { Tone::Good };
                (tone, format!("runs at {schedule}; {run}"))
            }
        },
        (_, None) => {
            let mut state = format!("{} of {} replicas ready", app.ready, app.replicas);
            state.extend(app.restarts.as_ref().map(|restarts| format!("; {restarts}")));
            let tone = match app.ready {
                0 if app.replicas > 0 => Tone::Bad,
                ready if ready < app.replicas => Tone::Warn,
                _ => Tone::Good,
            };
            (tone, state)
        }
    };

    let mut figures = Vec::new();
    if let Some([requests, errors, time, p99]) = app.traffic.map(|traffic| traffic.cells()) {
        figures = vec![("Requests per minute", requests), ("Errors per minute", errors)];
        figures.extend([("Response time", time), ("99 % answered in", p99)]);
        figures.retain(|(_, value)| value != "-");
    }
    figures.extend(app.version.map(|version| ("Version", version)));

    let version = |kept: &KeptVersion| {
        let by = &kept.origin.by;
        let by = if by.is_empty() { String::new() } else { format!("by {by}") };
        let origin = format!("{} {} {by}", kept.origin.revision(), kept.origin.subject);
        Version { built: kept.version.clone(), origin, state: kept.state() }
    };

    App {
        name: app.app,
        tone,
        state,
        nodes: app.nodes.into_iter().collect(),
        figures,
        can_return: kept.iter().any(|kept| !kept.is_current && kept.served.is_some()),
        versions: kept.iter().map(version).collect(),
    }
}
