//! `ennead logs`: prints log lines of all nodes and applications, from all log stores that answer.

mod page;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Duration;

use ennead_components::logs::{self, Line, Moment, Search};
use ennead_deploy::cluster::{logs_command, server};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_model::{AppName, NodeName};
use ennead_platform::Global;
use ennead_platform::logs::{newest, query, warn};
use ennead_platform::session::Session;
use futures::future::join_all;
use jiff::Timestamp;

use crate::cli::logs::LogsArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_log_line;
use crate::ui;

/// The maximum number of lines per request while following.
const LINES_MAX: u32 = 10_000;
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);
/// How late a line may arrive and still be printed while following.
const LATE: Duration = Duration::from_secs(15);
/// Number of printed lines to remember, so that none is printed twice.
const REMEMBERED: usize = 100_000;

/// Prints lines, or opens the search page.
pub(crate) async fn run(global: &Global, args: &LogsArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    let stores: Vec<&NodeName> =
        session.spec().fleet.running(logs::NAME).map(|node| &node.name).collect();
    let search = search(&session, args);
    args.period.times()?;

    if let Some(node) = &args.node {
        session.require_node(node)?;
    }
    if stores.is_empty() {
        return from_kubernetes(&session, args, &search).await;
    }

    session.find_nodes().await?;
    if args.web {
        return page::open(&session, &stores, search).await.map(ExitCode::from);
    }

    let count = args.count();
    let begun = Stopwatch::start();
    let lines = newest(&session, &stores, &search, count).await?;
    if lines.is_empty() && !args.follow {
        ui::say("No matching lines.");
        let apps: Vec<&str> = session.spec().fleet.apps.keys().map(AppName::as_str).collect();
        let word = search.words.first().filter(|word| word.parse::<AppName>().is_ok());
        if let (None, Some(word), [_, ..]) = (&search.app, word, &apps[..]) {
            ui::say(format!("`{word}` is not an application. The spec has: {}.", apps.join(", ")));
        }
    }
    if search.since.is_some() && lines.len() >= count as usize {
        ui::say(format!("Only the newest {count} lines; `-n COUNT` prints more."));
    }

    // While following, ignore lines that are older than the printed ones: they were left out
    // because of the limit, not because they arrived late.
    let after = lines.last().map(|line| line.time);
    let printed = Printed { after, json: args.json, lines: Mutex::default() };
    printed.print(lines, None);
    if args.follow {
        join_all(stores.iter().map(|store| follow(&session, store, &search, &printed, begun)))
            .await;
    }
    Ok(Exit::Done.into())
}

/// Converts the arguments to a search. The first word may be the name of an application.
fn search(session: &Session, args: &LogsArgs) -> Search {
    let name = args.words.first().and_then(|word| word.parse::<AppName>().ok());
    args.search(name.filter(|name| session.spec().fleet.apps.contains_key(name)))
}

/// Prints the logs of an application's running replicas, for platforms without a log store.
async fn from_kubernetes(
    session: &Session,
    args: &LogsArgs,
    search: &Search,
) -> Result<ExitCode, CommandError> {
    let plain = Search { app: search.app.clone(), ..Search::default() };
    let Some(app) = search.app.as_ref().filter(|_| *search == plain && !args.web && !args.json)
    else {
        return Err(CommandError::usage("no node stores the platform's logs")
            .hint("add `logs` to the components of two nodes, then run `ennead up`")
            .hint("`ennead logs APP` prints an application's lines without it"));
    };
    let command = logs_command(app, args.count(), args.follow);
    session.shell(&server(session).await?.name, &command).await.map(ExitCode::from)
}

/// Prints new lines of a store until Ctrl-C, even if it is temporarily unavailable.
async fn follow(
    session: &Session,
    store: &NodeName,
    search: &Search,
    printed: &Printed,
    begun: Stopwatch,
) {
    let (mut answered, mut is_up) = (begun, true);
    loop {
        pause_for(FOLLOW_PAUSE).await;
        let query_start = Stopwatch::start();
        let seconds = u32::try_from((answered.elapsed() + LATE).as_secs()).unwrap_or(u32::MAX);
        let search = Search { since: Some(Moment::SecondsAgo(seconds)), ..search.clone() };

        match query(session, store, &search, LINES_MAX).await {
            Ok(lines) => {
                if !is_up {
                    ui::say(format!("The log store on {store} responds again."));
                }
                (answered, is_up) = (query_start, true);
                printed.print(lines.into_iter().collect(), printed.after);
            }
            Err(why) => {
                if is_up {
                    warn(&format!("the log store on {store} does not respond: {why}"));
                }
                is_up = false;
            }
        }
    }
}

/// The lines that were already printed. Each line is in several stores, and may be in one of them
/// twice.
struct Printed {
    /// The time of the newest line in the first output.
    after: Option<Timestamp>,
    json: bool,
    lines: Mutex<BTreeSet<Line>>,
}

impl Printed {
    /// Prints lines that were not printed yet, except for those before `after`.
    fn print(&self, lines: BTreeSet<Line>, after: Option<Timestamp>) {
        let Ok(mut printed) = self.lines.lock() else { return };
        for line in lines {
            if Some(line.time) >= after && !printed.contains(&line) {
                print_log_line(&line, self.json);
                printed.insert(line);
            }
        }

        while printed.len() > REMEMBERED {
            printed.pop_first();
        }
    }
}
