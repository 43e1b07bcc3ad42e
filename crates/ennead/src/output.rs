//! Results that several commands print to standard output. Only commands use this module.

use ennead_components::logs::Line;
use ennead_deploy::listing::Listed;
use ennead_deploy::objects::RunState;
use ennead_deploy::versions::KeptVersion;
use ennead_model::{Finding, Plan, Severity, StepAction};
use ennead_planner::plan::render_plan;
use ennead_platform::findings;
use ennead_platform::operation::refuse_blocked;

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// Prints a plan. Returns an error if it is blocked.
pub(crate) fn print_plan(plan: &Plan, json: bool) -> Result<Exit, CommandError> {
    if json {
        // The digests cover secrets that a preview generates afresh each time.
        let mut plan = plan.clone();
        for step in &mut plan.steps {
            if let StepAction::Converge { order } = &mut step.action {
                order.digest = None;
            }
        }
        ui::json(&plan);
    } else {
        ui::line(render_plan(plan).trim_end());
    }

    refuse_blocked(plan)?;
    Ok(Exit::Done)
}

/// Prints all findings, each with its hint.
pub(crate) fn print_findings(all: &[Finding]) {
    findings::lines(all, Severity::Note).iter().for_each(ui::line);
}

/// Prints the state of applications.
pub(crate) fn print_apps(listed: &[Listed], json: bool) {
    if json {
        return ui::json(&listed);
    }

    let row = |app: &Listed| {
        let has_failed = app.last_run.as_ref().is_some_and(|run| run.state == RunState::Failed);
        let tone = if has_failed || app.ready < app.replicas { Tone::Warn } else { Tone::Plain };
        let mut ready = match (&app.schedule, &app.last_run) {
            (None, _) if app.finishing > 0 => {
                format!("{} of {}, {} finishing", app.ready, app.replicas, app.finishing)
            }
            (None, _) => format!("{} of {}", app.ready, app.replicas),
            (Some(_), Some(run)) => run.to_string(),
            (Some(schedule), None) => format!("runs at {schedule}"),
        };
        ready.extend(app.restarts.as_ref().map(|restarts| format!(", {restarts}")));
        let [requests, errors, time, p99] = app.traffic.map_or_default(|traffic| traffic.cells());
        let nodes: Vec<&str> = app.nodes.iter().map(String::as_str).collect();
        vec![
            app.app.as_str().into(),
            app.version.as_deref().unwrap_or("not deployed").into(),
            app.origin.revision().into(),
            Cell(ready, tone),
            requests.into(),
            errors.into(),
            time.into(),
            p99.into(),
            nodes.join(", ").into(),
        ]
    };

    let titles = [
        "APP",
        "VERSION",
        "COMMIT",
        "READY",
        "REQUESTS/MIN",
        "ERRORS/MIN",
        "RESPONSE TIME",
        "P99",
        "NODES",
    ];
    ui::table(&titles, listed.iter().map(row).collect());
}

/// Prints the versions to which an application can be rolled back.
pub(crate) fn print_versions(versions: &[KeptVersion], json: bool) {
    if json {
        return ui::json(&versions);
    }

    let row = |kept: &KeptVersion| {
        let (origin, subject) = (&kept.origin, format!("{:.40}", kept.origin.subject));
        let cells =
            [kept.version.clone(), origin.revision(), subject, origin.by.clone(), kept.state()];
        cells.map(Cell::from).to_vec()
    };
    ui::table(&["VERSION", "COMMIT", "SUBJECT", "BY", "STATE"], versions.iter().map(row).collect());
}

pub(crate) fn print_log_line(line: &Line, json: bool) {
    let Line { time, node, program, text, .. } = line;
    let fields =
        serde_json::json!({ "time": time, "node": node, "program": program, "text": text });
    ui::line(if json { fields.to_string() } else { format_line(line) });
}

/// Formats a line. Logged text may come from attackers, so it must not control the terminal or look
/// like another line.
fn format_line(line: &Line) -> String {
    let time = line.time.strftime("%Y-%m-%d %H:%M:%SZ");
    let raw = format!("{time} {} {}: {}", line.node, line.program, line.text.trim_end());

    let mut text = String::new();
    for char in raw.chars() {
        match char {
            '\n' => text.push_str("\n    "),
            '\t' => text.push(char),
            char if char.is_control() => text.extend(char.escape_default()),
            char => text.push(char),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use ennead_components::logs::Line;

    use super::format_line;

    #[test]
    fn a_line_cannot_control_the_terminal_or_look_like_two() {
        let line = Line {
            time: "2026-12-20T13:59:19.5Z".parse().unwrap(),
            node: "shop-1".to_owned(),
            program: "web".to_owned(),
            process: String::new(),
            text: "a\u{1b}[2J\nb".to_owned(),
        };
        assert_eq!(format_line(&line), "2026-12-20 13:59:19Z shop-1 web: a\\u{1b}[2J\n    b");
    }
}
