//! The commands under `backup`, and `ennead restore`: backups of databases and volumes.

mod copy;
mod database;
mod outcome;
mod repair;
pub(crate) mod restore;
mod table;
mod volume;

use std::time::Duration;

use ennead_backup::repository::contents;
use ennead_backup::restore::restore_test::{Outcome, Proof, prove_now};
use ennead_backup::wal::archive::Gap;
use ennead_components::backup::Repository;
use ennead_components::volume_backup;
use ennead_host::clock;
use ennead_model::{NodeName, components};
use ennead_platform::backups::{Listed, back_up, copy_nodes, host, look, maker, repositories};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::restore_target::parse_time;
use ennead_platform::session::Session;
use ennead_platform::{Global, volumes};
use ennead_terminal::units::{ago, size};
use futures::future::join_all;
use jiff::Timestamp;
use serde_json::json;

use crate::cli::backup::{BackupCommand, ListArgs};
use crate::error::{CommandError, chain};
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// Timeout for a node to answer.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// Runs one of the commands for backups.
pub(crate) async fn run(global: &Global, command: &BackupCommand) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    match command {
        BackupCommand::Create(args) if args.all_volumes || !args.volumes.is_empty() => {
            session.observe_cloud().await?;
            let work = Box::pin(volume::back_up(&session, &args.volumes));
            session.audited("volume backup", 1, work).await.map(|()| Exit::Done)
        }
        BackupCommand::Create(args) => {
            let all = find_repositories(&session).await?;
            session.audited("backup", 1, back_up(&session, &all, args.full)).await
        }
        BackupCommand::List(ListArgs { volume: Some(name), all, json }) => {
            volume::list_backups(&session, name, *all, *json).await.map(|()| Exit::Done)
        }
        BackupCommand::List(args) => {
            list(&session, &find_repositories(&session).await?, args.json).await
        }
        BackupCommand::Verify { json } => {
            verify(&session, &find_repositories(&session).await?, *json).await
        }
        BackupCommand::Test { json } => {
            let names = copy_nodes(session.spec())?;
            session.observe_cloud().await?;
            prove(&session, &names, *json).await
        }
        BackupCommand::Repair { to } => {
            let all = find_repositories(&session).await?;
            let before = to.as_deref().map(|text| parse_time(text, clock::now())).transpose()?;
            session.audited("backup revert", 1, repair::run(&session, &all, before)).await
        }
        BackupCommand::RemoveCopy => {
            session.observe_cloud().await?;
            copy::remove(&session).await
        }
    }
}

/// Returns the repositories of the databases, once the session knows how to reach their nodes.
async fn find_repositories(session: &Session) -> Result<Vec<Repository<'_>>, CommandError> {
    let all = repositories(session.spec())?;
    session.observe_cloud().await?;
    Ok(all)
}

async fn list(
    session: &Session,
    repositories: &[Repository<'_>],
    json: bool,
) -> Result<Exit, CommandError> {
    let listed = tell_while("reading the lists of backups", look(session, repositories)).await;
    if json {
        ui::json(&listed);
    } else {
        print(&listed);
    }

    let any_listed = listed.iter().any(|repo| repo.error.is_none());
    Ok(if any_listed { Exit::Done } else { Exit::ApplyFailed })
}

fn print(listed: &[Listed<'_>]) {
    let now = clock::now();
    let age = |then: Timestamp| ago(now.duration_since(then).as_secs());
    let mut rows = Vec::new();
    for repo in listed {
        for backup in &repo.backups {
            rows.push(vec![
                Cell::from(repo.repository.to_string()),
                Cell::from(backup.kind.clone()),
                Cell::from(backup.finished.to_string()),
                Cell::from(age(backup.finished)),
                Cell::from(size(backup.database_bytes)),
                Cell::from(size(backup.stored_bytes)),
            ]);
        }
    }
    ui::table(&["REPOSITORY", "KIND", "FINISHED", "AGE", "DATABASE", "STORED"], rows);

    for repo in listed {
        let name = repo.repository;
        ui::line(match (&repo.error, repo.restorable_from, repo.restorable_until) {
            (Some(error), ..) => format!("{}: {name}: {error}", ui::paint("unknown", Tone::Bad)),
            (None, Some(from), Some(until)) => {
                format!("{name} restores to any time from {from} until {until}.")
            }
            _ => format!("{name} has {} yet.", ui::paint("no backup", Tone::Bad)),
        });

        for Gap { from, until } in &repo.gaps {
            let until = until.map_or_else(|| "its next backup".to_owned(), |time| time.to_string());
            let word = ui::paint("gap", Tone::Warn);
            ui::line(format!("  {word}: WAL is missing from {from} until {until}"));
        }

        if repo.is_tested && repo.error.is_none() && !repo.backups.is_empty() {
            let proof = repo
                .last_proof
                .as_ref()
                .map(|proof| format!("{}, {} ago", proof_text(proof), age(proof.at)));
            let text = proof.unwrap_or_else(|| "never; run `ennead backup test`".to_owned());
            ui::line(format!("  last proof: {text}"));
        }
        if let Some(since) = repo.kept_since {
            ui::line(format!("  protected states since {since}"));
        }
    }
}

/// Describes the result of a proof on one line.
fn proof_text(proof: &Proof) -> String {
    let backup = &proof.backup;
    match &proof.outcome {
        Outcome::Whole { tables, rows, copy_s, replay_s, check_s, unchecked } => format!(
            "{backup} is {}: {tables} tables with {rows} rows; restored in {copy_s:.1} s, WAL \
             replayed in {replay_s:.1} s, checked in {check_s:.1} s{}",
            ui::paint("whole", Tone::Good),
            unchecked_text(unchecked)
        ),
        Outcome::Failed { why } => format!("{backup} {}: {why}", ui::paint("FAILED", Tone::Bad)),
    }
}

fn unchecked_text(indexes: &[String]) -> String {
    if indexes.is_empty() {
        return String::new();
    }
    format!(
        "; these indexes were {} with their tables, because their functions fail or take too long: {}",
        ui::paint("not compared", Tone::Warn),
        indexes.join("; ")
    )
}

/// Checks all repositories in parallel, because each works on its own node.
async fn prove(session: &Session, names: &[NodeName], json: bool) -> Result<Exit, CommandError> {
    let has_disks = session.spec().fleet.running(components::BACKUP).next().is_some();
    if has_disks && session.spec().options.backup.bucket.is_some() {
        ui::say(
            "This tests the repositories on nodes. `ennead backup verify` also checks the bucket.",
        );
    }
    say_with_time("restoring the newest backup of each repository, and checking every table");
    let proofs = join_all(names.iter().map(|name| async move {
        // The proof runs the node's own ennead binary, so update that first if it is older.
        session.pool().reach(name, ANSWER_MAX).await.map_err(|error| chain(&error))?;
        let host = host(session.pool(), name).await?;
        prove_now(&host).await.map_err(|error| chain(&error))
    }));

    let show = |text: String| if json { ui::say(text) } else { ui::line(text) };
    let (mut failed, mut results) = (Vec::new(), Vec::new());
    for (name, proof) in names.iter().zip(tell_while("testing the backups", proofs).await) {
        let is_whole = matches!(&proof, Ok(Proof { outcome: Outcome::Whole { .. }, .. }));
        show(format!("{name}: {}", proof.as_ref().map_or_else(String::clone, proof_text)));
        let (proof, error) = (proof.as_ref().ok(), proof.as_ref().err());
        results.push(json!({ "node": name, "proof": proof, "error": error }));
        if !is_whole {
            failed.push(name.as_str());
        }
    }

    for node in session.spec().fleet.running(volume_backup::NAME) {
        let name = &node.name;
        match volumes::run_task(session, name, volume_backup::Task::Prove).await {
            Ok(()) => show(format!(
                "{name}: the backups of volumes are {}",
                ui::paint("whole", Tone::Good)
            )),
            Err(why) => {
                show(format!("{name}: {}: {why}", ui::paint("FAILED", Tone::Bad)));
                failed.extend((!failed.contains(&name.as_str())).then_some(name.as_str()));
            }
        }
    }

    if json {
        ui::json(&json!({ "databases": results, "failed": failed }));
    }
    if failed.is_empty() {
        return Ok(Exit::Done);
    }
    let message = format!("backups on {} failed the test", failed.join(", "));
    Err(CommandError::new(Exit::Findings, message).hint(
        "`ennead backup verify` checks every backup; `ennead backup create --full` adds a new one",
    ))
}

async fn verify(
    session: &Session,
    repositories: &[Repository<'_>],
    json: bool,
) -> Result<Exit, CommandError> {
    let stanza = &session.spec().platform;
    let results = join_all(repositories.iter().map(|it| async move {
        let (_, host) = maker(session.pool(), it).await?;
        contents::verify(&host, stanza, it.store).await.map_err(|error| chain(&error))
    }));

    let show = |text: String| if json { ui::say(text) } else { ui::line(text) };
    let (mut damaged, mut listed) = (Vec::new(), Vec::new());
    for (Repository { name, .. }, problems) in repositories.iter().zip(results.await) {
        let problems = problems.unwrap_or_else(|error| vec![error]);
        let (word, tone) =
            if problems.is_empty() { ("whole", Tone::Good) } else { ("DAMAGED", Tone::Bad) };
        show(format!("{name} is {}", ui::paint(word, tone)));
        for line in &problems {
            show(format!("  {line}"));
        }
        listed.push(json!({ "repository": name, "problems": problems }));
        if !problems.is_empty() {
            damaged.push(*name);
        }
    }

    if json {
        ui::json(&listed);
    }
    if damaged.is_empty() {
        return Ok(Exit::Done);
    }
    let message = format!("backups on {} cannot be relied on", damaged.join(", "));
    Err(CommandError::new(Exit::Findings, message).hint(
        "`ennead restore` uses another repository automatically; `ennead backup create --full` adds a new backup",
    ))
}
