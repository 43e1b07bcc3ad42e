//! Runs `ennead drill load`, and shows its result.

use std::net::UdpSocket;

use camino::Utf8Path;
use ennead_drill::LOAD;
use ennead_drill::drills::load::{self, Options, Outcome};
use ennead_drill::traffic::cost::Cost;
use ennead_drill::traffic::load::Answers;
use ennead_drill::traffic::requests::{Request, parse_requests, parse_users};
use ennead_host::{environment, files};
use ennead_platform::Global;
use serde_json::json;

use crate::cli::drill::LoadArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// The variable with the headers, if no file has them.
const HEADERS_VARIABLE: &str = "ENNEAD_LOAD_HEADERS";

pub(super) async fn run(global: &Global, args: &LoadArgs) -> Result<Exit, CommandError> {
    let requests = if let Some(path) = &args.requests {
        read("--requests", path, parse_requests)?
    } else {
        let requests = args.paths.iter().map(|path| Request::get(path));
        requests.collect::<Result<_, _>>().map_err(CommandError::usage)?
    };
    let users = match (&args.headers, environment::read(HEADERS_VARIABLE)) {
        (Some(path), _) => read("--headers", path, parse_users)?,
        (None, Some(text)) => parse_users(&text).map_err(|why| wrong(HEADERS_VARIABLE, &why))?,
        (None, None) => Vec::new(),
    };
    for address in &args.from {
        if UdpSocket::bind((*address, 0)).is_err() {
            return Err(wrong("--from", &format!("{address} is not an address of this machine")));
        }
    }

    let LoadArgs { rate, connections, seconds, .. } = *args;
    let (app, requests, users, sources) = (args.app.as_ref(), &requests, &users, &args.from);
    let options = Options { app, requests, users, sources, rate, connections, seconds };
    load::run(global, &options, |outcome| print(outcome, args)).await
}

/// Parses an option's file. If there is none, the error leaves out its name, which may be a cookie.
fn read<T>(
    option: &str,
    path: &Utf8Path,
    parse: fn(&str) -> Result<T, String>,
) -> Result<T, CommandError> {
    if !files::exists(path).unwrap_or(false) {
        return Err(wrong(option, "it takes the name of a file, and there is no such file"));
    }
    let text = ennead_host::input::settings(path).or_exit(Exit::Usage)?.unwrap_or_default();
    parse(&text).map_err(|why| wrong(path.as_str(), &why))
}

fn wrong(source: &str, why: &str) -> CommandError {
    CommandError::usage(format!("{source}: {why}")).hint("see `ennead drill load --help`")
}

fn print(outcome: &Outcome<'_>, args: &LoadArgs) {
    let Outcome { passed, answers, cost, missing_page } = outcome;
    if args.json {
        return ui::json(&json!({ "passed": passed, "answers": answers, "cost": cost }));
    }

    show(*passed, args.rate, answers, cost);
    if let Some((app, path)) = missing_page {
        ui::line(format!(
            "{app} has no page at {path}. Name the paths to request: `ennead drill load --app {app} PATH...`"
        ));
    }
}

fn show(passed: bool, wanted: u32, answers: &Answers, cost: &Cost) {
    ui::line(format!("{} {}", if passed { "PASS" } else { "FAIL" }, LOAD.name));
    for line in answers.describe(wanted) {
        ui::line(format!("  {line}"));
    }

    ui::line("  CPU time for one request:");
    for (part, micros) in &cost.parts_us {
        ui::line(format!("    {part:<12}{:>8.3} ms", micros / 1000.0));
    }
    if let Some((what, rate)) = &cost.full_first {
        let rate = (rate / 1000.0).round() * 1000.0;
        ui::line(format!("  full first, at about {rate:.0} requests a minute: {what}"));
    }
}
