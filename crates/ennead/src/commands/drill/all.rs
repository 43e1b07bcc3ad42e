//! Lists the cases of `ennead drill all`, runs them, and shows the result.

use ennead_drill::drills::all::{self, Agenda, Choice, Options, Trial};
use ennead_drill::evidence::{Case, Ending, Evidence};
use ennead_platform::Global;
use ennead_platform::operation::confirm;
use ennead_platform::session::check_spec;

use crate::cli::drill::AllArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

pub(super) async fn run(global: &Global, args: &AllArgs, yes: bool) -> Result<Exit, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let options = Options {
        only: &args.only,
        app: args.app.as_ref(),
        allowed_s: args.rto_limit,
        evidence: &args.evidence,
    };
    let agenda = Agenda::of(&spec, &options)?;
    if args.dry_run {
        ui::line(describe(&agenda));
        return Ok(Exit::Done);
    }

    let approve = || {
        ui::say(describe(&agenda));
        if yes { Ok(()) } else { confirm(&spec.fleet.platform) }
    };
    let (evidence, dir, exit) =
        Box::pin(all::run(global, &agenda, &options, repeat(global, args), approve)).await?;

    if args.json {
        ui::json(&evidence);
        ui::say(format!("The report is {dir}/report.html"));
    } else {
        show(&evidence);
        ui::line(format!("The report is {dir}/report.html"));
    }
    Ok(exit)
}

fn describe(agenda: &Agenda<'_>) -> String {
    let wanted: Vec<&Choice> = agenda.choices.iter().filter(|it| it.1).map(|it| &it.0).collect();
    let width = wanted.iter().map(|it| it.name.len()).max().unwrap_or(0);

    let mut lines = Vec::new();
    for Choice { name, trial, writes_s, visitors_s, .. } in &wanted {
        let what = match trial {
            Trial::Impossible(why) => format!("cannot run: {why}"),
            Trial::RestoreTest => "the newest backup must restore".to_owned(),
            Trial::Fault(_) | Trial::Reboot { .. } => {
                format!("writes may stop for {writes_s} s, visitors may wait for {visitors_s} s")
            }
        };
        lines.push(format!("  {name:width$}  {what}"));
    }

    let minutes: usize = wanted.iter().map(|it| it.minutes()).sum();
    let page = agenda.app.map_or("the load balancers", |app| app.name.as_str());
    format!(
        "These cases take about {minutes} minutes, with visitors of {page}:\n{}",
        lines.join("\n")
    )
}

fn repeat(global: &Global, args: &AllArgs) -> String {
    let mut words = vec![format!("ennead --spec {} drill all", global.spec)];
    words.extend(args.only.iter().map(|case| format!("--only {case}")));
    words.extend(args.app.iter().map(|app| format!("--app {app}")));
    words.extend(args.rto_limit.map(|seconds| format!("--rto-limit {seconds}")));
    words.join(" ")
}

fn show(evidence: &Evidence) {
    let row = |case: &Case| {
        let (writes, visitors) = (case.writes.as_ref(), case.visitors.as_ref());
        let figures = [
            writes.map(|it| format!("{:.1} s", it.pause_s)),
            writes.map(|it| format!("{} of {}", it.lost, it.acknowledged)),
            visitors.map(|it| format!("{:.1} s", it.pause_s)),
            visitors.map(|it| format!("{} of {}", it.failed, it.sent)),
        ];
        let mut cells = vec![case.name.as_str().into(), cell(case.ending)];
        cells.extend(figures.iter().map(|it| it.as_deref().unwrap_or("-").into()));
        cells
    };
    let header = ["CASE", "RESULT", "NO WRITES", "LOST", "NO SERVICE", "FAILED"];
    ui::table(&header, evidence.cases.iter().map(row).collect());

    ui::line("");
    for case in &evidence.cases {
        for reason in &case.reasons {
            ui::line(format!("{}: {reason}", case.name));
        }
    }
    for it in &evidence.promises {
        let Cell(word, tone) = cell(it.ending);
        let word = ui::paint(&word, tone);
        ui::line(format!("{word}: {}, in {} of {} cases", it.promise, it.ran, it.existing));
    }
}

fn cell(ending: Ending) -> Cell {
    let tone = match ending {
        Ending::Passed => Tone::Good,
        Ending::NotProven => Tone::Warn,
        Ending::Failed => Tone::Bad,
    };
    Cell(ending.word().to_owned(), tone)
}
