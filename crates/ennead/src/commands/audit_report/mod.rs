//! `ennead audit report`: one page for a manager or an auditor, from what the platform has
//! recorded.

mod links;
mod requests;

use std::collections::BTreeMap;

use ennead_access::people::{Way, Ways};
use ennead_audit::{Ending, Run, Verdict};
use ennead_backup::restore::restore_test::{Outcome, all_proofs};
use ennead_components::{InstanceStatus as _, disks};
use ennead_console::audit_report::{Report, Section};
use ennead_host::{clock, files};
use ennead_model::{Inventory, Known, components};
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_platform::{Global, backups};
use ennead_reports::availability;
use ennead_terminal::units::minute;
use jiff::Timestamp;

use crate::cli::audit::ReportArgs;
use crate::error::{CommandError, OrExit as _, chain};
use crate::exit_code::Exit;
use crate::ui;

pub(crate) async fn run(global: &Global, args: &ReportArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let (now, seconds) = (clock::now(), i64::from(args.since) * 86_400);
    let since = Timestamp::from_second(now.as_second() - seconds).or_exit(Exit::Usage)?;

    let sections = async {
        let inventory = session.ask_nodes(session.observe_cloud_or_remember().await?).await;
        if inventory.nodes.values().all(|facts| facts.known().is_none()) {
            return Err(CommandError::failed("no server answers, so there is nothing to report")
                .hint("see `ennead status`"));
        }
        let mut access = access(global, &session).await?;

        let runs = session.audited_runs().await?;
        let applied =
            runs.iter().rfind(|run| verb(run) == "up" && verdict(run) == Some(Verdict::Done));
        if applied.is_none_or(|run| run.spec_sha256.0 != session.spec_sha256()) {
            access.gaps.push(
                "The last successful `ennead up` used a different spec, so the servers may admit \
                 people who are not listed here."
                    .to_owned(),
            );
        }

        // This machine's log may begin with an earlier platform of the same name.
        let is_deletion = |run: &Run| verb(run) == "down" && verdict(run) == Some(Verdict::Done);
        let own = &runs[runs.iter().rposition(is_deletion).unwrap_or(0)..];
        let recent = || own.iter().filter(|run| run.at >= since);
        let drills = "Failures that were caused on purpose. The directory `evidence` has their measurements.";
        let updates = "Updates of the operating system, and replaced servers.";
        let deploys = "New versions of applications, and rollbacks.";
        let [totals, outages, other_failures] =
            availability::sections(&session, Some(args.since.into())).await;
        Ok::<_, CommandError>(vec![
            totals,
            outages,
            other_failures,
            requests::section(&session, seconds).await,
            changes("Drills", drills, recent(), &["drill"]),
            restore_tests(&session, since).await,
            changes("Restores", "Restores that operators started.", recent(), &["restore"]),
            changes("Updates", updates, recent(), &["update", "replace"]),
            changes("Deploys", deploys, recent(), &["deploy", "rollback"]),
            access,
            direct_access(recent().filter(|run| run.ending == Ending::Access)),
            encryption(&session, &inventory),
            links::section(&session, &inventory).await,
        ])
    };
    let sections = tell_while("collecting the records", Box::pin(sections)).await?;

    let period = format!("From {} to {}", minute(since), minute(now));
    let report = Report { platform: session.spec().platform.clone(), period, sections };
    if args.json {
        ui::json(&report);
        return Ok(Exit::Done);
    }
    let page = report.html();
    files::write(&args.out, page.or_exit(Exit::Internal)?).or_exit(Exit::Usage)?;
    ui::say(format!("The report is in {}.", args.out));
    Ok(Exit::Done)
}

/// Returns the first word of a run's command.
fn verb(run: &Run) -> &str {
    run.command.split(' ').next().unwrap_or_default()
}

fn verdict(run: &Run) -> Option<Verdict> {
    if let Ending::Ended { tally, .. } = &run.ending { Some(tally.verdict) } else { None }
}

fn changes<'a>(
    title: &'static str,
    about: &'static str,
    runs: impl Iterator<Item = &'a Run>,
    commands: &[&str],
) -> Section {
    let row = |run: &Run| {
        let result =
            verdict(run).map_or_else(|| "no end is recorded".to_owned(), |it| it.to_string());
        vec![minute(run.at), run.command.clone(), run.who.name.clone(), result]
    };
    let rows = runs.filter(|run| commands.contains(&verb(run))).map(row);
    Section {
        rows: rows.collect(),
        ..Section::new(title, about, &["When", "What", "Who", "Result"])
    }
}

fn direct_access<'a>(runs: impl Iterator<Item = &'a Run>) -> Section {
    let mut times: BTreeMap<(&str, &str), Vec<Timestamp>> = BTreeMap::new();
    for run in runs {
        times.entry((&run.who.name, &run.command)).or_default().push(run.at);
    }

    let rows = times.into_iter().filter_map(|((who, what), times)| {
        Some(vec![who.to_owned(), what.to_owned(), times.len().to_string(), minute(*times.last()?)])
    });
    let about = "Shells and consoles that were opened. The logs have the statements of `psql`; what was done in the others is not recorded.";
    Section {
        rows: rows.collect(),
        ..Section::new("Direct access", about, &["Who", "What", "Times", "Last"])
    }
}

async fn restore_tests(session: &Session, since: Timestamp) -> Section {
    let about = "Each week, the newest backup is restored and every table is checked.";
    let mut section = Section::new("Restore tests", about, &["Tested on", "When", "Result"]);
    for node in backups::copy_nodes(session.spec()).unwrap_or_default() {
        let mut proofs = match all_proofs(&session.host(&node)).await {
            Ok(proofs) => proofs,
            Err(error) => {
                section.gaps.push(format!("The tests on {node} are not known: {}.", chain(&error)));
                continue;
            }
        };
        proofs.retain(|proof| proof.at >= since);
        if proofs.is_empty() {
            section.gaps.push(format!("{node} has tested no backup in this period."));
        }

        for proof in proofs {
            let result = match proof.outcome {
                Outcome::Whole { tables, rows, .. } => {
                    format!("passed: {tables} tables, {rows} rows")
                }
                Outcome::Failed { why } => format!("failed: {why}"),
            };
            section.rows.push(vec![node.to_string(), minute(proof.at), result]);
        }
    }
    section
}

async fn access(global: &Global, session: &Session) -> Result<Section, CommandError> {
    let about = "People are listed from the files of this report's author, and SSH keys and deploy \
                 keys also from the running platform. Whoever can open the Hetzner project has all \
                 rights too; ennead has no record of that.";
    let Ways { ways, mut gaps } = Ways::collect(global, session).await?;
    gaps.extend(session.vault().lockout().map(|it| format!("{}.", it.reminder())));

    let row = |way: Way| {
        let until = way.expires.map_or_else(|| "no end date".to_owned(), minute);
        vec![way.name, way.door.describe(), until]
    };
    let rows = ways.into_iter().map(row).collect();
    Ok(Section {
        rows,
        gaps,
        ..Section::new("Who has access", about, &["Who", "To what", "Until"])
    })
}

fn encryption(session: &Session, inventory: &Inventory) -> Section {
    let about = "As each server reports it now. Backups and the secrets file are always encrypted. Images and metrics are not.";
    let row = |node: &ennead_model::NodeName| {
        let instance = inventory.observation(node.as_str(), components::DISKS);
        let text = match instance.map(disks::Status::of) {
            Some(Known::Known(status)) if status.encrypted.is_empty() => "none".to_owned(),
            Some(Known::Known(status)) => status.encrypted.join(", "),
            Some(Known::Unknown { why }) => format!("unknown: {why}"),
            None if inventory.answers(node) => "none".to_owned(),
            None => "unknown: it does not answer".to_owned(),
        };
        vec![node.to_string(), text]
    };

    let rows = session.spec().fleet.nodes.keys().map(row).collect();
    Section {
        rows,
        ..Section::new("What is encrypted", about, &["Server", "Encrypted directories"])
    }
}
