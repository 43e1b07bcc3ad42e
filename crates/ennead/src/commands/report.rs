//! `ennead report`: one page for a manager or an auditor, from what the platform has recorded.

use ennead_audit::{Ending, Run};
use ennead_components::backup::prove::Outcome;
use ennead_components::kubernetes;
use ennead_console::report::{Report, Section};
use ennead_host::{clock, files};
use ennead_model::{AppName, Inventory};
use ennead_terminal::units::ago;
use jiff::Timestamp;
use serde_json::Value;

use crate::apps::cluster::Cluster;
use crate::apps::traffic::ask_many;
use crate::cli::{Global, ReportArgs};
use crate::deploy_keys::{Grant, uses};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::backups;
use crate::progress::tell_while;
use crate::session::Session;
use crate::ui;

/// The share of time in which the platform is meant to answer.
const GOAL: f64 = 0.9999;
/// Prometheus evaluates its rules this often, in seconds.
const INTERVAL_S: f64 = 5.0;

pub(crate) async fn run(global: &Global, args: &ReportArgs) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let (now, seconds) = (clock::now(), i64::from(args.since) * 86_400);
    let since = Timestamp::from_second(now.as_second() - seconds).or_exit(Exit::Usage)?;
    let sections = async {
        let seen = session.ask_nodes(session.observe_cloud_or_remember().await?).await;
        let access = access(&session).await;
        let runs = session.audited_runs().await?;
        let listed = |title, about: &str, commands: &[&str]| {
            changes(title, about, runs.iter().filter(|it| it.at >= since), commands)
        };
        Ok::<_, CommandError>(vec![
            availability(&session, seconds).await,
            listed(
                "Drills",
                "Failures that were caused on purpose. The folder `evidence` has their measurements.",
                &["drill"],
            ),
            restore_tests(&session).await,
            listed("Restores", "Restores that operators started.", &["restore"]),
            listed(
                "Updates",
                "Updates of the operating system, and replaced servers.",
                &["update", "replace"],
            ),
            listed(
                "Deploys",
                "New versions of applications, and rollbacks.",
                &["deploy", "rollback"],
            ),
            access,
            opened(runs.iter().filter(|it| it.at >= since && it.ending == Ending::Access)),
            encryption(&session, &seen),
        ])
    };
    let sections = tell_while("collecting the records", Box::pin(sections)).await?;
    let period = format!("From {} to {}", time(since), time(now));
    let page = Report { platform: session.spec().platform.clone(), period, sections }.html();
    files::write(&args.out, page.or_exit(Exit::Internal)?).or_exit(Exit::Usage)?;
    ui::say(format!("The report is in {}.", args.out));
    Ok(Exit::Done)
}

fn time(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M UTC").to_string()
}

async fn availability(session: &Session, seconds: i64) -> Section {
    let about = "The share of time in which probes got an answer, against a goal of 99.99 %. Time without a record counts neither way.";
    let header = &["What", "Availability", "Goal", "Without an answer", "Recorded for"];
    let mut section =
        Section { title: "Availability", about: about.to_owned(), header, ..Section::default() };
    let parts = [
        ("Public address", "ennead:entry_answers"),
        ("Database, for writing", r#"ennead:database_answers{access="write"}"#),
    ];
    let requests = |codes: &str| {
        format!(
            r#"sum(increase(haproxy_backend_http_responses_total{{proxy=~"route_.*"{codes}}}[{seconds}s]))"#
        )
    };
    let of_part = |(_, series): (&str, &str)| {
        ["min(avg", "max(count"].map(|it| format!("{it}_over_time({series}[{seconds}s]))"))
    };
    let expressions =
        [parts.map(of_part).concat(), vec![requests(""), requests(r#",code="5xx""#)]].concat();
    let now = clock::now().as_second();
    let questions: Vec<_> = expressions.iter().map(|it| (it.as_str(), [now, now, 1])).collect();
    let Some(answers) = ask_many(session, &questions).await else {
        section.gaps.push("No Prometheus answers.".to_owned());
        return section;
    };
    let number = |it: &Value| it["data"]["result"][0]["values"][0][1].as_str()?.parse::<f64>().ok();
    let mut numbers = answers.iter().map(number);
    let mut pair = || numbers.next().flatten().zip(numbers.next().flatten());
    #[expect(clippy::cast_possible_truncation, reason = "seconds of some years")]
    let duration = |seconds: f64| ago(seconds.round() as i64);
    for (name, _) in parts {
        let Some((share, samples)) = pair() else {
            section.gaps.push(format!("{name}: there is no record."));
            continue;
        };
        let (recorded, goal) = (samples * INTERVAL_S, if share >= GOAL { "met" } else { "missed" });
        let percent = format!("{:.3} %", (share * 1e5).floor() / 1e3);
        section.rows.push(vec![
            name.to_owned(),
            percent,
            goal.to_owned(),
            duration((1.0 - share) * recorded),
            duration(recorded),
        ]);
    }
    if let Some((all, failed)) = pair() {
        section.about = format!(
            "{about} Applications got about {all:.0} requests, of which {failed:.0} ended with a server error."
        );
    }
    section
}

fn changes<'a>(
    title: &'static str,
    about: &str,
    runs: impl Iterator<Item = &'a Run>,
    commands: &[&str],
) -> Section {
    let row = |run: &Run| {
        let result = match &run.ending {
            Ending::Ended { tally, .. } => tally.verdict.to_string(),
            _ => "no end is recorded".to_owned(),
        };
        vec![time(run.at), run.command.clone(), run.who.name.clone(), result]
    };
    let rows = runs
        .filter(|run| run.command.split(' ').next().is_some_and(|it| commands.contains(&it)))
        .map(row);
    Section {
        title,
        about: about.to_owned(),
        header: &["When", "What", "Who", "Result"],
        rows: rows.collect(),
        gaps: Vec::new(),
    }
}

fn opened<'a>(runs: impl Iterator<Item = &'a Run>) -> Section {
    let mut counts = std::collections::BTreeMap::new();
    for run in runs {
        let entry =
            counts.entry((run.who.name.clone(), run.command.clone())).or_insert((0_u32, run.at));
        *entry = (entry.0 + 1, run.at);
    }
    let rows = counts
        .into_iter()
        .map(|((who, what), (count, last))| vec![who, what, count.to_string(), time(last)]);
    let about =
        "Shells and consoles that were opened. What was done in them is not recorded.".to_owned();
    Section {
        title: "Direct access",
        about,
        header: &["Who", "What", "Times", "Last"],
        rows: rows.collect(),
        gaps: Vec::new(),
    }
}

async fn restore_tests(session: &Session) -> Section {
    let about = "Each week, the newest backup is restored and every table is checked. Only the last result is kept.".to_owned();
    let mut section = Section {
        title: "Restore tests",
        about,
        header: &["Backups on", "When", "Result"],
        ..Section::default()
    };
    for it in
        backups::look(session, &backups::repositories(session.spec()).unwrap_or_default()).await
    {
        let Some(proof) = it.last_proof else {
            let why = it.error.unwrap_or_else(|| "they have not been tested yet".to_owned());
            section.gaps.push(format!("Backups on {}: {why}.", it.repository));
            continue;
        };
        let result = match proof.outcome {
            Outcome::Whole { tables, rows, .. } => format!("passed: {tables} tables, {rows} rows"),
            Outcome::Failed { why } => format!("failed: {why}"),
        };
        section.rows.push(vec![it.repository.to_owned(), time(proof.at), result]);
    }
    section
}

async fn access(session: &Session) -> Section {
    let about = "As of now. Whoever can open the cloud's project has all rights too; ennead has no record of that.".to_owned();
    let mut section = Section {
        title: "Who has access",
        about,
        header: &["Who", "To what", "Until"],
        ..Section::default()
    };
    let until = |at: Option<Timestamp>| at.map_or_else(|| "no end date".to_owned(), time);
    let mut add = |who: &str, what: &str, at| {
        section.rows.push(vec![who.to_owned(), what.to_owned(), until(at)]);
    };
    let people: Vec<&str> = session.vault().recipients().map(|it| it.0).collect();
    for name in if people.is_empty() { vec!["whoever created the platform"] } else { people } {
        add(name, "everything: the secrets", None);
    }
    for key in &session.spec().operator.ssh_public_keys {
        add(
            key.splitn(3, ' ').nth(2).unwrap_or("an SSH key without a name"),
            "root on every server",
            None,
        );
    }
    for person in &session.spec().options.vpn.people {
        add(person.name.as_str(), "the private networks, by VPN", person.expires);
    }
    if session.spec().fleet.running(kubernetes::NAME).next().is_some() {
        let grants = async {
            let cluster = Cluster::open(session).await?;
            uses::collect(session, &cluster).await?;
            Grant::find(&cluster, None).await
        };
        match grants.await {
            Ok(grants) => grants.iter().filter(|it| it.is_current(clock::now())).for_each(|it| {
                let apps: Vec<&str> = it.apps.iter().map(AppName::as_str).collect();
                add(&it.who(), &format!("the applications {}", apps.join(", ")), it.expires);
            }),
            Err(error) => section
                .gaps
                .push(format!("Deploy keys and their deploys are missing: {}.", error.message)),
        }
    }
    section
}

fn encryption(session: &Session, seen: &Inventory) -> Section {
    let about = "As each server reports it now. Backups and the secrets file are always encrypted. Images and metrics are not.".to_owned();
    let row = |node: &ennead_model::NodeName| {
        let folders =
            seen.observation(node.as_str(), "disks").and_then(|it| it.facts.get("encrypted"));
        let text = match folders.filter(|it| !it.is_empty()) {
            Some(folders) => folders.replace(' ', ", "),
            None if seen.nodes.get(node).is_some_and(|it| it.known().is_some()) => {
                "none".to_owned()
            }
            None => "unknown: it does not answer".to_owned(),
        };
        vec![node.to_string(), text]
    };
    let rows = session.spec().fleet.nodes.keys().map(row).collect();
    Section {
        title: "What is encrypted",
        about,
        header: &["Server", "Encrypted folders"],
        rows,
        gaps: Vec::new(),
    }
}
