//! Collects the data of the console's pages, and serves them.
//!
//! Everything runs concurrently in one task: the web server, the observers that keep the page up to
//! date, and the actions that people start on the page.

mod apps;
mod boards;
mod data;
mod duties;
pub mod export;
mod metrics;
mod orders;
mod panels;
mod reports;
mod servers;
mod trial;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use ennead_console::audit_report::Section;
use ennead_console::view::Model;
use ennead_console::{Access, Console, OpenPages, Order, Page, Question, router};
use ennead_host::{Command, Host as _, LocalHost, clock, environment, input, store};
use ennead_model::sha256_hex;
use ennead_platform::Global;
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use jiff::Timestamp;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use crate::availability;
use crate::events::{DAY, Timeline};

/// Pause between two checks whether a page is open.
const POLL_PAUSE: Duration = Duration::from_millis(200);
/// The longest pause between two observations.
const SLOW_PAUSE: Duration = Duration::from_secs(90);

/// The data that the pages show. Each observer updates its part.
type Shown = watch::Sender<Arc<Model>>;

/// Serves the pages on loopback until Ctrl-C. `show` gets their address.
pub async fn serve(global: &Global, show: impl FnOnce(&str)) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let (shown, model) = watch::channel(Arc::new(Model::default()));
    let (questions, incoming) = mpsc::unbounded_channel();
    let (sender, ordered) = mpsc::unbounded_channel();

    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.or_exit(Exit::Internal)?;
    let host = listener.local_addr().or_exit(Exit::Internal)?.to_string();
    let (access, key) = Access::new(host.clone());

    let for_orders = shown.clone();
    let obey = move |order: Order| {
        orders::begin(&for_orders, &order)?;
        sender.send(order).map_err(|_| "The console is stopping.".to_owned())
    };
    let pages = Arc::new(OpenPages::default());
    let console =
        Console { model, open: Arc::clone(&pages), access, obey: Box::new(obey), questions };

    let cancel = cancelled_by_ctrl_c()?;
    let url = format!("http://{host}/?key={key}");
    show(&url);

    tokio::select! {
        served = axum::serve(listener, router(console)) => served.or_exit(Exit::Internal)?,
        // This ends after Ctrl-C, once the current action has finished.
        () = orders::execute(global, ordered, &shown, &cancel) => {}
        // Some browsers do not return until they are closed.
        _ = futures::future::join(open(&url), observe(global, session, &shown, &pages, incoming)) => {}
    }
    Ok(Exit::Done)
}

/// Keeps the pages up to date, and starts over when the spec changes. Never returns.
async fn observe(
    global: &Global,
    mut session: Session,
    shown: &Shown,
    pages: &OpenPages,
    mut questions: mpsc::UnboundedReceiver<Question>,
) {
    loop {
        change(shown, |model| {
            model.platform = servers::from_spec(session.spec());
            model.trial.is_allowed = session.allows_drills();
        });
        let changed = tokio::select! {
            changed = changed_spec(global, session.spec_sha256()) => changed,
            () = servers::keep_looking(&session, shown, pages) => return,
            () = metrics::keep_asking(&session, shown, pages) => return,
            () = apps::keep_asking(&session, shown, pages) => return,
            () = data::keep_asking(&session, shown, pages) => return,
            () = keep_reading_availability(&session, shown, pages) => return,
            () = Box::pin(keep_reading_events(&session, shown, pages)) => return,
            () = reports::keep_listing(&session, shown, pages) => return,
            () = boards::keep_answering(&session, &mut questions) => return,
        };
        session = changed;
    }
}

/// Keeps the "Availability" page up to date. Never returns.
async fn keep_reading_availability(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Availability).await;
        let began = clock::now();
        let sections = availability::sections(session, None).await;
        change(shown, |model| {
            (model.availability, model.observed.availability) = (sections.into(), Some(began));
        });
        pause_after(began, Duration::from_mins(1)).await;
    }
}

/// Keeps the "Events" page up to date. Never returns.
async fn keep_reading_events(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Events).await;
        let began = clock::now();
        let Timeline { events, gaps } = Timeline::collect(session, began - DAY, began).await;
        let about = "The newest first. `ennead events --since` goes further back.";
        let section = Section {
            rows: events.iter().rev().map(|event| event.cells().into()).collect(),
            gaps: gaps.iter().map(|gap| sentence(gap)).collect(),
            ..Section::new("The last 24 hours", about, &["Time", "Kind", "What"])
        };
        change(shown, |model| (model.events, model.observed.events) = (vec![section], Some(began)));
        pause_after(began, Duration::from_mins(1)).await;
    }
}

/// Pauses for longer after a slow observation: people open the console when things are bad.
async fn pause_after(began: Timestamp, usual: Duration) {
    let took = clock::now().duration_since(began).unsigned_abs();
    clock::pause_for(usual.max((took * 4).min(SLOW_PAUSE))).await;
}

/// Waits until something that `watched` takes from the model has changed.
async fn changed<T: PartialEq>(shown: &Shown, watched: impl Fn(&Model) -> T) {
    let before = watched(&shown.borrow());
    // The sender outlives this.
    let _ = shown.subscribe().wait_for(|model| watched(model) != before).await;
}

/// Waits until the spec has changed and has no errors.
async fn changed_spec(global: &Global, sha256: &str) -> Session {
    let mut last = sha256.to_owned();
    loop {
        clock::pause_for(Duration::from_secs(1)).await;
        let Ok(Some(text)) = input::settings(&global.spec) else { continue };
        if std::mem::replace(&mut last, sha256_hex(text)) != last {
            match Session::open(global).await {
                Ok(session) => return session,
                Err(error) => {
                    ui::say(format!("The console keeps the previous spec: {}", error.message));
                }
            }
        }
    }
}

/// Opens the browser. The key goes into a file that only this account can read, because other
/// accounts can see the arguments of processes.
pub async fn open(url: &str) {
    let path = environment::runtime_directory().join("console.html");
    let page = format!(r#"<meta http-equiv="refresh" content="0; url={url}">"#);
    if store::replace(&path, page.as_bytes()).is_ok() {
        // Without a desktop, people can copy the address.
        let browser =
            Command::new(if cfg!(target_os = "macos") { "open" } else { "xdg-open" }).arg(path);
        let _ = LocalHost::new("this machine").run(&browser).await;
    }
}

/// Changes the data that the pages show.
fn change(shown: &Shown, work: impl FnOnce(&mut Model)) {
    shown.send_modify(|model| work(Arc::make_mut(model)));
}

/// Waits until a page is open and the servers' addresses are known.
async fn wait_for_visitors(shown: &Shown, pages: &OpenPages, page: Page) {
    while !pages.has(page) || !shown.borrow().has_addresses {
        clock::pause_for(POLL_PAUSE).await;
    }
}

/// Returns an error and its hints as sentences.
fn in_words(error: &CommandError) -> String {
    let parts = std::iter::once(&error.message).chain(&error.hints);
    parts.map(|part| sentence(part.trim_end_matches('.')) + ".").collect::<Vec<_>>().join(" ")
}

/// Capitalizes the first letter.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_default(|first| first.to_uppercase().chain(letters).collect())
}
