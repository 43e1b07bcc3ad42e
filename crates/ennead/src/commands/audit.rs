//! `ennead audit`: shows who changed what, and checks whether the log was tampered with.

use ennead_audit::{
    AuditLog, Ending, Problem, Record, Run, Verdict, Wrong, common_length, keepers, runs,
};
use ennead_deploy::deploy_keys;
use ennead_executor::audit::fetch;
use ennead_host::environment;
use ennead_model::{Finding, NodeName, Severity};
use ennead_platform::session::{Session, check_spec};
use ennead_platform::{Global, paths};

use crate::cli::audit::{AuditShowArgs, AuditVerifyArgs};
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::output::print_findings;
use crate::ui::{self, Cell, Tone};

/// Number of digits shown of a digest.
const DIGEST_DIGITS: usize = 12;
const DEFAULT_RUNS: u32 = 20;

fn log_of(global: &Global) -> Result<(AuditLog, String), CommandError> {
    let checked = check_spec(&global.spec)?;
    let spec = checked.parsed()?;
    Ok((AuditLog::new(paths::audit_log(global, spec)), spec.platform.clone()))
}

pub(crate) async fn show(global: &Global, args: &AuditShowArgs) -> Result<Exit, CommandError> {
    let (since, until) = args.period.times()?;
    let (log, platform) = log_of(global)?;
    deploy_keys::uses::collect_if_possible(global).await;
    let (records, problems) = log.examine().or_exit(Exit::Usage)?;

    let mut runs = runs(&records);
    runs.retain(|run| Some(run.at) >= since && until.is_none_or(|until| run.at < until));
    let limit = args.n.unwrap_or(if since.is_some() { u32::MAX } else { DEFAULT_RUNS }) as usize;
    let omitted = runs.len().saturating_sub(limit);
    runs.drain(..omitted);

    if args.json {
        ui::json(&runs);
    } else if runs.is_empty() {
        let period = if since.or(until).is_some() { " in that period" } else { "" };
        ui::say(format!("{platform} has no recorded changes on this machine{period}."));
    } else {
        table(&runs);
        if omitted > 0 {
            ui::say(format!("{omitted} earlier runs are not shown; use -n to show more."));
        }
    }

    if let Some(problem) = problems.first() {
        ui::say(format!(
            "{}: {}: {problem}; see `ennead audit verify`",
            ui::paint("warning", Tone::Warn),
            log.path()
        ));
    }
    Ok(Exit::Done)
}

fn table(runs: &[Run]) {
    let rows = runs.iter().map(|run| {
        let (result, tone, counts) = match &run.ending {
            Ending::Unknown => ("no end".to_owned(), Tone::Warn, "-".to_owned()),
            Ending::Access => ("opened".to_owned(), Tone::Plain, "-".to_owned()),
            Ending::Ended { tally, .. } => {
                let tone = if tally.verdict == Verdict::Done { Tone::Good } else { Tone::Bad };
                let counts = format!("{}/{}/{}", tally.steps, tally.changed, tally.failed);
                (tally.verdict.to_string(), tone, counts)
            }
        };
        let short = |text: &str| text.chars().take(DIGEST_DIGITS).collect::<String>();

        vec![
            run.sequence.to_string().into(),
            run.at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string().into(),
            run.who.name.clone().into(),
            run.command.clone().into(),
            Cell(result, tone),
            counts.into(),
            Cell(short(&run.spec_sha256.0), Tone::Quiet),
            Cell(
                run.plans.last().map_or_else(|| "-".to_owned(), |plan| short(&plan.0)),
                Tone::Quiet,
            ),
        ]
    });

    let header = ["#", "BEGAN", "WHO", "COMMAND", "RESULT", "STEPS/CHANGED/FAILED", "SPEC", "PLAN"];
    ui::table(&header, rows.collect());
}

pub(crate) async fn verify(global: &Global, args: &AuditVerifyArgs) -> Result<Exit, CommandError> {
    let (log, _) = log_of(global)?;
    let (records, problems) = log.examine().or_exit(Exit::Usage)?;
    let mut findings: Vec<Finding> =
        problems.iter().map(|problem| problem_finding(&log, problem)).collect();
    if args.nodes {
        findings.extend(compare_nodes(global, &records).await?);
    }

    if args.json {
        ui::json(&findings);
    } else {
        print_findings(&findings);
        let runs = runs(&records);
        let unended = runs.iter().filter(|run| run.ending == Ending::Unknown).count();
        ui::say(format!(
            "{}: {} records, {} runs, {unended} unfinished, {} findings.",
            log.path(),
            records.len(),
            runs.len(),
            findings.len()
        ));
    }

    let has_errors = findings.iter().any(|finding| finding.severity == Severity::Error);
    Ok(if has_errors { Exit::Findings } else { Exit::Done })
}

fn problem_finding(log: &AuditLog, problem: &Problem) -> Finding {
    let place = format!("{}:{}", log.path(), problem.line);
    if problem.wrong == Wrong::Torn {
        let message = "the line is incomplete: ennead was killed while it wrote the line";
        return Finding::warning("audit-torn", place, message)
            .hint("the next run moves the line to a separate file");
    }

    Finding::error("audit-altered", place, problem.wrong.to_string())
        .hint("compare with the copies: `ennead audit verify --nodes`")
}

/// Compares this machine's log with all readable copies.
async fn compare_nodes(global: &Global, local: &[Record]) -> Result<Vec<Finding>, CommandError> {
    let session = Session::open(global).await?;
    session.observe_cloud().await?;
    let keepers = keepers(&session.spec().fleet);
    let nodes = session.pool().names();
    let platform = &session.spec().platform;

    let mut findings = Vec::new();
    for fetched in fetch(session.pool(), &nodes, local, platform).await {
        match fetched {
            Ok(copy) => findings.extend(copy_finding(&copy.node, &keepers, local, &copy.records)),
            Err((node, why)) if why.is_damage() => findings.push(
                Finding::error("audit-copy-altered", node.as_str(), why.text())
                    .hint("its copy is /var/lib/ennead/audit.log; move it away to get a new one"),
            ),
            Err((node, why)) if keepers.contains(&node) => {
                let message = format!("its copy cannot be read: {}", why.text());
                findings.push(Finding::warning("audit-copy-silent", node.as_str(), message));
            }
            Err(_) => {}
        }
    }

    for keeper in keepers.iter().filter(|keeper| !nodes.contains(keeper)) {
        let message = "it should keep a copy, but has no server";
        findings.push(Finding::warning("audit-copy-silent", keeper.as_str(), message));
    }
    Ok(findings)
}

fn copy_finding(
    node: &NodeName,
    keepers: &[NodeName],
    local: &[Record],
    copy: &[Record],
) -> Option<Finding> {
    let place = node.as_str();
    let common = common_length(local, copy);
    match (local.len() - common, copy.len() - common) {
        (lacks, 0) if lacks > 0 && keepers.contains(node) => Some(
            Finding::note(
                "audit-copy-behind",
                place,
                format!("its copy lacks the last {lacks} record(s)"),
            )
            .hint("the next run sends them"),
        ),
        // The copies are equal, or the node does not need to have one.
        (_, 0) => None,
        (0, more) => {
            let me = environment::person();
            let extra = copy.get(common..).unwrap_or_default();
            let mine = extra.iter().find(|record| record.who.name == me);

            Some(match mine {
                Some(record) => Finding::error(
                    "audit-cut",
                    place,
                    format!(
                        "its copy has {more} more record(s), and record {} was written on this machine: \
                         the end of this machine's log was cut off",
                        record.sequence
                    ),
                ),
                None => Finding::note(
                    "audit-behind",
                    place,
                    format!("its copy has {more} more record(s), by other operators"),
                )
                .hint("the next run copies them"),
            })
        }
        _ => Some(
            Finding::error(
                "audit-fork",
                place,
                format!("its copy and this machine's log differ after record {common}"),
            )
            .hint(
                "expected if an operator could not reach the nodes while another one made a change; the next run \
                merges the records of both",
            ),
        ),
    }
}
