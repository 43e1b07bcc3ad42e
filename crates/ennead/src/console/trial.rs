//! Data for the "Try it" page, which runs `ennead drill power-loss` and shows its progress.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_console::view::{End, Event, Run};
use ennead_drill::drills::database::{self, Asked};
use ennead_drill::traffic::addresses::Addresses;
use ennead_drill::traffic::client::Client;
use ennead_drill::traffic::users::{OUTAGE, Users, can_browse};
use ennead_drill::{DrillReport, Fault, Mark, MarkKind, Progress, Target};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::files;
use ennead_model::NodeName;
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use tokio_util::sync::CancellationToken;

use super::{Shown, change, in_words, sentence};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;

/// Interval between updates of the page.
const UPDATE_EVERY: Duration = Duration::from_millis(500);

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
    let session = Session::open(global).await?;
    let client = Client::start();
    let (state, written) = (Mutex::new(DrillState::default()), Arc::new(AtomicU64::new(0)));
    let notify = |progress: Progress| {
        say_with_time(&format!("{server}: {}", progress.text));
        state.lock().unwrap_or_else(PoisonError::into_inner).record(&progress, &client.clock);
    };

    let target = Target::Node(NodeName::new(server).or_exit(Exit::Usage)?);
    let asked = Asked {
        fault: Fault::PowerLoss { target },
        without_api: false,
        runs: 1,
        rto_limit: None,
        evidence: "evidence".into(),
    };

    let drill = database::execute(&session, global, &asked, Arc::clone(&written), &notify, cancel);
    tokio::select! {
        done = drill => done,
        never = browse(&session, &client) => never,
        never = keep_showing(shown, &state, &client, &written) => never,
    }
}

/// Sends requests to the platform's public address, like users. Never returns, even if there is no
/// address.
async fn browse<T>(session: &Session, client: &Client) -> T {
    let mut apps = session.spec().fleet.apps.values().filter(|app| can_browse(app));
    let route = apps.find_map(|app| app.route.as_ref());
    let (host, path) = route.map_or((None, "/"), |route| (route.main_host(), route.path.as_str()));
    if let Ok(address) = session.public_address().await {
        let users = Users { addresses: &Addresses::new(&[address]), host, path, pace: OUTAGE };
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
    let picture = files::read_text(&dir.join("timeline.svg")).ok().flatten();
    End {
        passed: report.verdict.passed,
        reasons: report.verdict.reasons.clone(),
        stopped_s: measured.map(|measured| seconds(measured.rto_us)),
        writes: (report.acknowledged, report.lost),
        evidence: dir.to_string(),
        picture: picture.unwrap_or_default(),
    }
}
