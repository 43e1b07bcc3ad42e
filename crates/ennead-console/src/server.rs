//! Serves the pages over HTTP.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use ennead_host::files;
use futures::Stream;
use serde::Deserialize;
use tokio::sync::{mpsc, oneshot, watch};

use crate::access::Access;
use crate::board::{Board, LogSearch, RANGES, Subject};
use crate::pages::{self, Page, message};
use crate::view::Model;

/// Content Security Policy: nothing is loaded from other sites, and injected scripts do not run.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
const FOREIGN_REQUEST: (StatusCode, &str) =
    (StatusCode::FORBIDDEN, "This request comes from another page.\n");

/// An action that people start on the page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order {
    /// Cut power to a server, and restore it later.
    CutPower { server: String },
    /// Roll an application back to its previous version.
    RollBack { app: String },
}

/// Starts an action, or returns why it cannot start.
pub type OrderHandler = Box<dyn Fn(Order) -> Result<(), String> + Send + Sync>;

/// A request for a page that is not in the model.
pub struct Question {
    pub subject: Subject,
    /// One of [`RANGES`].
    pub range: (&'static str, u32),
    pub search: LogSearch,
    pub answer: oneshot::Sender<Board>,
}

/// Which pages a browser shows, so that nothing is observed for the others. Each stream of updates
/// holds a reference to its page's counter.
#[derive(Debug, Default)]
pub struct OpenPages([Arc<()>; Page::ALL.len()]);

impl OpenPages {
    pub fn has(&self, page: Page) -> bool {
        Arc::strong_count(&self.0[page as usize]) > 1
    }
}

#[derive(Deserialize)]
struct BoardQuery {
    #[serde(default)]
    range: String,
    #[serde(flatten)]
    search: LogSearch,
}

/// Everything that the pages need.
pub struct Console {
    /// The data to show.
    pub model: watch::Receiver<Arc<Model>>,
    pub open: Arc<OpenPages>,
    /// Access control.
    pub access: Access,
    /// Starts the actions that people request.
    pub obey: OrderHandler,
    pub questions: mpsc::UnboundedSender<Question>,
}

type Shared = State<Arc<Console>>;

/// Returns all pages.
pub fn router(console: Console) -> Router {
    let console = Arc::new(console);
    let root = &console.access.root;
    let mut router = Router::new();

    for page in Page::ALL {
        let whole = move |State(console): Shared| async move {
            html(page.whole(&console.access.root, &console.now()))
        };
        let live = move |State(console): Shared| async move {
            let counted = Arc::clone(&console.open.0[page as usize]);
            Sse::new(changes(page, console.model.clone(), counted)).keep_alive(KeepAlive::default())
        };
        router = router
            .route(&format!("{root}{}", page.path()), get(whole))
            .route(&format!("{root}/live{}", page.path()), get(live));
    }

    let subjects: [(&str, fn(_) -> _); 3] =
        [("/dashboards", Subject::Dashboard), ("/apps", Subject::App), ("/logs", Subject::Logs)];
    for (path, subject) in subjects {
        let page = move |console, Path(name), query| board(console, subject(name), path, query);
        router = router.route(&format!("{root}{path}/{{name}}"), get(page));
    }

    let guarded = router
        .route(
            &format!("{root}/dashboards"),
            get(|console, query| {
                board(console, Subject::Dashboard(String::new()), "/dashboards", query)
            }),
        )
        .route(&format!("{root}/try"), post(order))
        .route(&format!("{root}/apps"), post(order))
        .route(&format!("{root}/try/evidence.svg"), get(evidence))
        .route(&format!("{root}/try/reports/{{name}}"), get(report))
        .layer(from_fn_with_state(Arc::clone(&console), require_sign_in));

    let file = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(header::CONTENT_TYPE, kind)], text) })
    };
    guarded
        .route("/console.css", file("text/css", include_str!("../templates/console.css")))
        .route("/console.js", file("text/javascript", include_str!("../templates/console.js")))
        .route("/icon.svg", file("image/svg+xml", include_str!("../templates/icon.svg")))
        .layer(from_fn_with_state(Arc::clone(&console), protect))
        .with_state(console)
}

/// Puts other pages behind the console's access control. After signing in, a browser opens `start`.
/// The pages move below a random path, so their links must be relative.
pub fn guarded(pages: Router, access: Access, start: String) -> Router {
    async fn admit(
        State(state): State<Arc<(Access, String)>>,
        request: Request,
        next: Next,
    ) -> Response {
        let (access, start) = state.as_ref();
        if !access.is_meant(request.method(), request.headers()) {
            return FOREIGN_REQUEST.into_response();
        }

        if let Some(response) = sign_in(access, &request, start) {
            return response;
        }
        if access.is_signed_in(request.headers()) {
            return next.run(request).await;
        }
        (StatusCode::UNAUTHORIZED, "Open the address that ennead printed.\n").into_response()
    }

    let pages = Router::new().nest_service(&access.root, pages);
    pages.layer(from_fn_with_state(Arc::new((access, start)), admit))
}

/// Signs the browser in and redirects it to `start`, if the request has the right key.
fn sign_in(access: &Access, request: &Request, start: &str) -> Option<Response> {
    let cookie = access.sign_in(request.uri().query()?.strip_prefix("key=")?)?;
    Some(([(header::SET_COOKIE, cookie)], redirect(access, start)).into_response())
}

fn redirect(access: &Access, page: &str) -> Redirect {
    Redirect::to(&format!("{}{page}", access.root))
}

impl Console {
    fn now(&self) -> Arc<Model> {
        Arc::clone(&self.model.borrow())
    }

    fn message_page(&self, status: StatusCode, title: &str, text: &str) -> Response {
        (status, html(message(&self.access.root, &self.now().platform.name, title, text)))
            .into_response()
    }
}

fn html(page: Result<String, askama::Error>) -> Response {
    let failed = |error: askama::Error| {
        (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response()
    };
    page.map_or_else(failed, |page| Html(page).into_response())
}

/// Streams a page's live part, now and after each change.
fn changes(
    page: Page,
    model: watch::Receiver<Arc<Model>>,
    counted: Arc<()>,
) -> impl Stream<Item = Result<Event, Infallible>> {
    let first = (model, counted, true);
    futures::stream::unfold(first, move |(mut model, counted, is_first)| async move {
        if !is_first {
            model.changed().await.ok()?;
        }
        let now = Arc::clone(&model.borrow_and_update());
        let content = page.content(&now).ok()?;
        Some((Ok(Event::default().data(content.replace('\r', ""))), (model, counted, false)))
    })
}

/// Refuses requests from other websites, and adds security headers to responses.
async fn protect(State(console): Shared, request: Request, next: Next) -> Response {
    let is_meant = console.access.is_meant(request.method(), request.headers());
    let mut response =
        if is_meant { next.run(request).await } else { FOREIGN_REQUEST.into_response() };

    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Admits only signed-in browsers. A request with the key signs its browser in.
async fn require_sign_in(State(console): Shared, request: Request, next: Next) -> Response {
    if let Some(response) = sign_in(&console.access, &request, "/") {
        return response;
    }

    if console.access.is_signed_in(request.headers()) {
        return next.run(request).await;
    }
    let text = "Open the address that `ennead console` printed in its terminal.";
    // Its links must not give away the random path.
    let page = message("", &console.now().platform.name, "You are not signed in", text);
    (StatusCode::UNAUTHORIZED, html(page)).into_response()
}

/// Starts the action that a form requests, and redirects to the page that shows its progress.
async fn order(State(console): Shared, form: String) -> Response {
    // Names of servers and applications need no URL decoding.
    let (order, page) = match form.split_once('=') {
        Some(("server", name)) => (Order::CutPower { server: name.to_owned() }, Page::Trial),
        Some(("app", name)) => (Order::RollBack { app: name.to_owned() }, Page::Apps),
        _ => return StatusCode::BAD_REQUEST.into_response(),
    };

    match (console.obey)(order) {
        Ok(()) => redirect(&console.access, page.path()).into_response(),
        Err(why) => console.message_page(StatusCode::CONFLICT, "Nothing was done", &why),
    }
}

/// Serves a page below `section` of the navigation.
async fn board(
    State(console): Shared,
    subject: Subject,
    section: &'static str,
    Query(BoardQuery { range, search }): Query<BoardQuery>,
) -> Response {
    let range = RANGES.into_iter().find(|(name, _)| *name == range).unwrap_or(RANGES[1]);

    let (answer, answered) = oneshot::channel();
    // If the receiver is gone, `answer` is dropped, which is handled below.
    let _ = console.questions.send(Question { subject, range, search, answer });
    match answered.await {
        Ok(board) => {
            let (root, model) = (&console.access.root, console.now());
            html(pages::board(root, &model.platform.name, section, &board, range.0))
        }
        Err(_) => console.message_page(
            StatusCode::SERVICE_UNAVAILABLE,
            "The spec has just changed",
            "Load this page again.",
        ),
    }
}

async fn evidence(State(console): Shared) -> Response {
    let model = console.now();
    let end = model.trial.run.as_ref().and_then(|run| run.end.as_ref());
    let Some(end) = end else { return StatusCode::NOT_FOUND.into_response() };

    let kind = (header::CONTENT_TYPE, "image/svg+xml");
    // The picture contains its own styles.
    let policy = (header::CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'");
    ([kind, policy], end.picture.clone()).into_response()
}

/// Serves the report of a drill. Only a listed name leads to a file.
async fn report(State(console): Shared, Path(name): Path<String>) -> Response {
    let model = console.now();
    let report = model.trial.reports.iter().find(|report| report.name == name);
    let Some(page) = report.and_then(|it| files::read_text(it.path.as_str().into()).ok()?) else {
        let text = "Its file has been removed from the directory `evidence`.";
        return console.message_page(StatusCode::NOT_FOUND, "There is no such report", text);
    };
    let policy = "default-src 'none'; style-src 'unsafe-inline'; sandbox";
    ([(header::CONTENT_SECURITY_POLICY, policy)], Html(page)).into_response()
}
