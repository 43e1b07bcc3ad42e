//! `ennead drill load`.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_components::haproxy;
use ennead_components::kubernetes::apps::host;
use ennead_deploy::routes::require_routes;
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_model::{AppName, Node};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use futures::future::try_join_all;
use reqwest::header::HeaderMap;

use super::apps::app_with_users;
use crate::LOAD;
use crate::evidence::{self, Case};
use crate::frame::{audited, require_permission, stopped};
use crate::traffic::cost::{Cost, Reading, cost};
use crate::traffic::load::{Answers, Load};
use crate::traffic::requests::Request;
use crate::traffic::users::Page;

/// How long the platform is measured without the drill's requests.
const QUIET: Duration = Duration::from_secs(10);
/// The fraction of the requested rate that must be reached.
const RATE_LEAST: f64 = 0.95;
/// How many requests of a mix are checked for a route first. A mix may have thousands.
const ROUTES_CHECKED: usize = 20;

/// The requests to send.
#[derive(Debug)]
pub struct Options<'a> {
    /// By default the first application with a route.
    pub app: Option<&'a AppName>,
    /// What each connection sends in turn; if empty, a request for the application's own path.
    pub requests: &'a [Request],
    /// The headers of each user.
    pub users: &'a [HeaderMap],
    /// This machine's addresses to send from; if empty, the system chooses.
    pub sources: &'a [Ipv4Addr],
    /// Requests a minute.
    pub rate: u32,
    pub connections: u32,
    /// How long each connection sends.
    pub seconds: u32,
}

/// What the drill has measured.
pub struct Outcome<'a> {
    pub passed: bool,
    pub answers: Answers,
    pub cost: Cost,
    /// The application and its own path, if only that was requested and it has no page there.
    pub missing_page: Option<(&'a AppName, &'a str)>,
}

/// Sends requests at a fixed rate, and calls `show` as soon as their cost is measured.
pub async fn run(
    global: &Global,
    options: &Options<'_>,
    show: impl Fn(&Outcome<'_>),
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;

    let spec = session.spec();
    let app = app_with_users(session.spec(), options.app)?;

    let addresses = session.public_addresses().await?;
    require_room(&session, options, addresses.len())?;

    let host = host(&spec.context(), app);
    let app_path = app.route.as_ref().map_or("/", |route| route.path.as_str());
    let own = [Request::get(app_path).map_err(CommandError::usage)?];
    let requests = if options.requests.is_empty() { &own[..] } else { options.requests };
    require_routes(&session).await?;
    require_applications(&host, requests, &addresses).await?;

    let Options { rate, connections, seconds, users, sources, .. } = *options;
    let (addresses, host) = (&addresses[..], host.as_str());
    let authorities = &session.vault().trusted_authorities().unwrap_or_default();
    let load =
        Load { addresses, sources, host, requests, users, authorities, rate, connections, seconds };

    // Before the audit log has the drill, so that it also gets its end.
    let cancel = cancelled_by_ctrl_c()?;
    let rehearsal = async {
        let mut case =
            Case::new(LOAD.name.to_owned(), format!("{rate} requests a minute to {}", app.name));
        say_with_time("measuring the platform without requests");
        let clock = Stopwatch::start();
        let quiet = Reading::take(&session, &clock).await?;
        pause_for(QUIET).await;
        let before = Reading::take(&session, &clock).await?;

        let what = format!("sending {rate} requests a minute over {connections} connections");
        say_with_time(&what);
        let sent = cancel.run_until_cancelled(tell_while(&what, load.send())).await;
        let answers = sent.ok_or_else(stopped)??;

        let after = Reading::take(&session, &clock).await?;
        let cost = cost(&spec.fleet, &[quiet, before, after], answers.sent);
        let passed = answers.failed == 0 && answers.rate >= f64::from(rate) * RATE_LEAST;

        let has_no_page = options.requests.is_empty() && answers.status == Some(404);
        let missing_page = has_no_page.then_some((&app.name, app_path));
        case.details = answers.describe(rate).into();
        if !passed {
            case.fail("requests have failed, or the rate was not reached");
        }
        show(&Outcome { passed, answers, cost, missing_page });
        evidence::keep(&session, &LOAD, vec![case]);
        Ok(passed)
    };
    audited(&session, &LOAD, Box::pin(rehearsal)).await
}

/// Fails if a load balancer answers one of the first paths itself. The drill counts other failures.
async fn require_applications(
    host: &str,
    requests: &[Request],
    addresses: &[Ipv4Addr],
) -> Result<(), CommandError> {
    let Some(&address) = addresses.first() else { return Ok(()) };
    let ask = async |Request { path, .. }: &Request| {
        let page = Page { host: Some(host.to_owned()), path, needs_route: true };
        page.ask(address).await.map_or(Ok(()), |answer| page.require_route(address, answer))
    };
    try_join_all(requests.iter().take(ROUTES_CHECKED).map(ask)).await.map(drop)
}

/// Fails if the load balancers' own limits would refuse the load.
fn require_room(
    session: &Session,
    options: &Options<'_>,
    sites: usize,
) -> Result<(), CommandError> {
    let (spec, sites) = (session.spec(), u32::try_from(sites).unwrap_or(1));
    let connections = options.connections.div_ceil(sites);
    let sources = u32::try_from(options.sources.len()).unwrap_or(u32::MAX).clamp(1, connections);
    let (per_second, of_one) = (options.rate / 60 / sites / sources, connections.div_ceil(sources));
    let is_public = |node: &&Node| haproxy::entries(&spec.fleet, node).next().is_some();
    let smallest = spec.fleet.nodes.values().filter(is_public).min_by_key(|it| it.memory_bytes);
    let Some(node) = smallest else { return Ok(()) };
    let limits = haproxy::Limits::of(&spec.options.haproxy, node);

    let no_limits = "send from more addresses with --from, or set `requests_max = 0`";
    let (what, setting) = match limits.per_address.map(|it| (it.rate, it.connections)) {
        Some((rate, _))
            if rate.requests <= of_one.max(per_second.saturating_mul(rate.period_s)) =>
        {
            (
                format!("{} requests in {} seconds from one address", rate.requests, rate.period_s),
                no_limits,
            )
        }
        Some((_, share)) if of_one > share => {
            (format!("{share} connections from one address"), no_limits)
        }
        _ if connections > limits.connections => {
            (format!("{} connections", limits.connections), "set a higher `connections_max`")
        }
        _ => return Ok(()),
    };

    Err(CommandError::usage(format!("a load balancer allows only {what}"))
        .hint(format!("{setting} under [components.haproxy] and run `ennead up`")))
}
