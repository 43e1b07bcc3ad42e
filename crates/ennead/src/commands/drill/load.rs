//! Runs `ennead drill load`, and shows its result.

use ennead_drill::LOAD;
use ennead_drill::drills::load::{self, Options, Outcome};
use ennead_drill::traffic::cost::Cost;
use ennead_drill::traffic::load::Answers;
use ennead_platform::Global;
use serde_json::json;

use crate::cli::drill::LoadArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

pub(super) async fn run(global: &Global, args: &LoadArgs) -> Result<Exit, CommandError> {
    let LoadArgs { rate, connections, seconds, .. } = *args;
    let options =
        Options { app: args.app.as_ref(), paths: &args.paths, rate, connections, seconds };
    load::run(global, &options, |outcome| print(outcome, args)).await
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
