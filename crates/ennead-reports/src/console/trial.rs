//! Data for the "Try it" page, which runs `ennead drill power-loss` and shows its progress.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_console::view::{End, Event, Run};
use ennead_deploy::routes::require_routes;
use ennead_drill::drills::database::{self, Asked};
use ennead_drill::traffic::addresses::Addresses;
use ennead_drill::traffic::client::Client;
use ennead_drill::traffic::users::{OUTAGE, Page, Users, can_browse};
use ennead_drill::{DrillReport, Fault, Mark, MarkKind, Progress, Target};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::files;
use ennead_model::NodeName;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_platform::{Global, VersionRule};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use tokio_util::sync::CancellationToken;

use super::{Shown, change, in_words, sentence};

/// Interval between updates of the page.
const UPDATE_EVERY: Duration = Duration::from_millis(500);

/// How long the application may take to answer before the drill. Somebody is watching.
const FIRST_ANSWER_MAX: Duration = Duration::from_secs(20);

/// Cuts power to a server, restores it, and shows the progress and the result on the page.
pub(super) async fn execute(
    global: &Global,
    server: &str,
    shown: &Shown,
    cancel: &CancellationToken,
) {
    let (events, end) = match cut(global, server, shown, cancel).await {
        Ok((report, dir)) => (events_of(&report), end_of(&report, &dir)),
        Err(error) => (Vec::new(), End { reasons: vec![in_words(&error)], ..End::default() }),
    };
    change(shown, |model| {
        set(&mut model.trial.run, |run| (run.events, run.end) = (events, Some(end)));
    });
}

/// The progress of a drill.
#[derive(Default)]
struct DrillState {
    now: String,
    /// When writes were steady. The charts start there.
    begun: Option<Duration>,
    cut: Option<Duration>,
    events: Vec<Event>,
}

async fn cut(
    global: &Global,
    server: &str,
    shown: &Shown,
    cancel: &CancellationToken,
) -> Result<(DrillReport, Utf8PathBuf), CommandError> {
    let global = &Global { version_rule: VersionRule::Same, ..global.clone() };
    let session = Session::open(global).await?;
    // A platform without a public address has no users.
    let addresses = session.public_address().await.ok().map(|it| Addresses::new(&[it]));
    let users = match &addresses {
        Some(addresses) => Some(Box::pin(meet_users(&session, addresses)).await?),
        None => None,
    };

    let client = Client::start();
    let (state, written) = (Mutex::new(DrillState::default()), Arc::new(AtomicU64::new(0)));
    let notify = |progress: Progress| {
        say_with_time(&format!("{server}: {}", progress.text));
        state.lock().unwrap_or_else(PoisonError::into_inner).record(&progress, &client.clock);
    };

    let target = Target::Node(NodeName::new(server).or_exit(Exit::Usage)?);
    let asked = Asked {
        fault: Fault::PowerLoss { targets: vec![target] },
        without_api: false,
        runs: 1,
        rto_limit: None,
        evidence: "evidence".into(),
    };

    let drill = database::execute(&session, global, &asked, Arc::clone(&written), &notify, cancel);
    tokio::select! {
        done = drill => done,
        never = browse(users.as_ref(), &client) => never,
        never = keep_showing(shown, &state, &client, &written) => never,
    }
}

/// Returns users of the first application that they can reach, or else of the load balancers. Fails
/// if that application is not deployed with its route.
async fn meet_users<'a>(
    session: &'a Session,
    addresses: &'a Addresses,
) -> Result<Users<'a>, CommandError> {
    let app = session.spec().fleet.apps.values().find(|app| can_browse(app));
    if app.is_some() {
        require_routes(session).await?;
    }
    Users::meet(app.map_or_else(Page::of_entry, Page::of), addresses, OUTAGE, FIRST_ANSWER_MAX)
        .await
}

/// Sends the users' requests. Never returns, even if there are no users.
async fn browse<T>(users: Option<&Users<'_>>, client: &Client) -> T {
    if let Some(users) = users {
        let error = users.browse(client).await;
        tracing::warn!("cannot simulate users: {}", error.message);
    }
    std::future::pending().await
}

/// Shows the progress on the page. Never returns.
async fn keep_showing<T>(
    shown: &Shown,
    state: &Mutex<DrillState>,
    client: &Client,
    written: &AtomicU64,
) -> T {
    let (mut writes, mut before) = (Vec::new(), 0);
    loop {
        pause_for(UPDATE_EVERY).await;
        let state = state.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(begun) = state.begun else {
            before = written.load(Ordering::Relaxed);
            change(shown, |model| set(&mut model.trial.run, |run| run.now.clone_from(&state.now)));
            continue;
        };

        // Add the writes of each full second until now.
        let seconds = client.clock.elapsed().saturating_sub(begun).as_secs();
        while (writes.len() as u64) < seconds {
            let all = written.load(Ordering::Relaxed);
            writes.push(all - before);
            before = all;
        }

        let requests = client.seconds(begun);
        change(shown, |model| {
            set(&mut model.trial.run, |run| {
                run.now.clone_from(&state.now);
                run.events.clone_from(&state.events);
                run.cut_s = state.cut.map(|cut| cut.saturating_sub(begun).as_secs_f64());
                (run.writes, run.requests) = (writes.clone(), requests);
            });
        });
    }
}

fn set(run: &mut Option<Run>, work: impl FnOnce(&mut Run)) {
    if let Some(run) = run {
        work(run);
    }
}

impl DrillState {
    fn record(&mut self, progress: &Progress, clock: &Stopwatch) {
        let now = clock.elapsed();
        match progress.mark {
            Some(MarkKind::Steady) => self.begun = Some(now),
            Some(MarkKind::FaultAsked) => self.cut = Some(now),
            _ => {}
        }

        let name = progress.text.trim_end_matches(" is primary");
        let words = progress.mark.and_then(|mark| describe(mark, name));
        if let Some((text, cut)) = words.clone().zip(self.cut) {
            self.events.push(Event { after_s: now.saturating_sub(cut).as_secs_f64(), text });
        }
        self.now = words.unwrap_or_else(|| sentence(&progress.text));
    }
}

/// Describes an event; `None` if it is not interesting for people.
fn describe(mark: MarkKind, name: &str) -> Option<String> {
    Some(match mark {
        MarkKind::FaultAsked => "The power is cut".to_owned(),
        MarkKind::FaultConfirmed => "The cloud confirms that the server is off".to_owned(),
        MarkKind::WritesAgain => "Writes work again".to_owned(),
        MarkKind::NewPrimary => format!("{name} is the new primary"),
        MarkKind::MendAsked => "The power comes back".to_owned(),
        MarkKind::Rejoined => "The server has caught up".to_owned(),
        MarkKind::Healthy => "Everything is healthy".to_owned(),
        _ => return None,
    })
}

#[expect(clippy::cast_precision_loss, reason = "microseconds of a drill are far below 2^52")]
fn seconds(us: u64) -> f64 {
    us as f64 / 1_000_000.0
}

/// Returns the events, with the times measured by the probe. They are more precise than those of
/// the progress messages.
fn events_of(report: &DrillReport) -> Vec<Event> {
    let Some(run) = report.runs.first() else { return Vec::new() };
    let cut = run.broken_us().unwrap_or_default();
    let event = |mark: &Mark| {
        let after_s = seconds(mark.at_us.saturating_sub(cut));
        describe(mark.kind, &mark.what).map(|text| Event { after_s, text })
    };
    run.marks.iter().filter_map(event).collect()
}

fn end_of(report: &DrillReport, dir: &Utf8Path) -> End {
    let measured = report.runs.first().and_then(|run| run.measured.as_ref());
    // If the picture cannot be read, the page does not show it.
    let picture = files::read_text(&dir.join("case-01.svg")).ok().flatten();
    End {
        passed: report.verdict.passed,
        reasons: report.verdict.reasons.clone(),
        stopped_s: measured.map(|measured| seconds(measured.rto_us)),
        writes: (report.acknowledged, report.lost),
        evidence: dir.to_string(),
        picture: picture.unwrap_or_default(),
    }
}
