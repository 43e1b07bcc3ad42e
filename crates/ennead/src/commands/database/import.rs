//! `ennead database import`.

use ennead_host::terminal;
use ennead_terminal::units::size;
use secrecy::ExposeSecret as _;

use crate::cli::database::ImportArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::database::{primary, query};
use crate::platform::import::{self, Job, Mode, Source, State};
use crate::platform::operation::confirm;
use crate::session::Session;
use crate::ui;

pub(super) async fn run(session: &Session, args: &ImportArgs) -> Result<Exit, CommandError> {
    let name = args.name.as_str();
    let node = &primary(session).await?;
    let job = Job { session, node, name };
    let state = import::state(session, node, name).await?;
    let is_running = state != State::Missing && job.exists().await?;
    let refuse =
        |message: String, hint: String| Err(CommandError::new(Exit::Blocked, message).hint(hint));
    match state {
        _ if is_running && args.dry_run => {
            return refuse(
                format!("{name} is being imported"),
                "without --dry-run, this shows the progress".into(),
            );
        }
        _ if is_running => ui::say(format!("The import of {name} has already begun.")),
        State::Following if args.finish => {}
        _ if args.finish => {
            return refuse(format!("{name} follows no source"), "begin with --follow".into());
        }
        State::Following => {
            return refuse(
                format!("{name} already follows a source"),
                "end that with --finish".into(),
            );
        }
        State::InUse => {
            return refuse(
                format!("the database {name} has tables"),
                format!("choose another name, or run `ennead database drop {name}`"),
            );
        }
        State::Missing | State::Empty | State::Unfinished => {}
    }
    let work = async {
        if args.finish && !is_running {
            begin_finish(&job, args.yes).await?;
        } else if !is_running {
            let begun = begin(&job, state, args).await;
            if begun.is_err() || args.dry_run {
                job.clear().await?;
                return begun;
            }
        }
        job.watch().await?;
        if import::state(session, node, name).await? == State::Following {
            ui::say(format!(
                "{name} follows its source; see `ennead status`. Next: ennead database import {name} --finish"
            ));
        } else {
            import::conclude(session, node, name).await?;
            ui::say(format!("{name} is imported. Next: `ennead deploy`, and `ennead backup`."));
        }
        job.clear().await
    };
    if args.dry_run {
        Box::pin(work).await?;
    } else {
        session.audited(&format!("database import {name}"), 1, Box::pin(work)).await?;
    }
    Ok(Exit::Done)
}

async fn begin(job: &Job<'_>, state: State, args: &ImportArgs) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    if let Some(path) = &args.file {
        job.begin(None).await?;
        job.upload(path).await?;
    } else {
        job.begin(Some(&read_source().await?)).await?;
    }
    let facts = job.inspect().await?;
    let order = facts.order_name.as_deref().unwrap_or(
        "the platform's rules, because the dump does not tell (`pg_dump --create` does)",
    );
    let extensions: Vec<&str> = facts.extensions.iter().map(|(name, _)| name.as_str()).collect();
    let extensions = if extensions.is_empty() { "none".to_owned() } else { extensions.join(", ") };
    ui::say(format!(
        "{name}: {}; sorted by {order}; extensions: {extensions}. Owners and grants are left out.",
        size(facts.bytes)
    ));
    let mut obstacles = import::obstacles(session, node, name, &facts).await?;
    if args.follow {
        obstacles.extend(facts.no_follow.iter().map(|why| format!("it cannot be followed: {why}")));
    } else if args.dry_run {
        facts.no_follow.iter().for_each(|why| ui::say(format!("It cannot be followed: {why}")));
    }
    if !obstacles.is_empty() {
        let error = CommandError::new(
            Exit::Blocked,
            format!("the source does not fit into {name}; nothing was changed"),
        );
        return Err(obstacles.into_iter().fold(error, CommandError::hint));
    }
    if args.dry_run {
        return Ok(());
    }
    import::prepare(session, node, name, state, &facts).await?;
    let schemas: Vec<&str> = facts.extensions.iter().map(|(_, schema)| schema.as_str()).collect();
    let mode = if args.follow { Mode::Follow } else { Mode::Load };
    job.start(mode, &import::admit(session, node, name).await?, &schemas).await
}

async fn begin_finish(job: &Job<'_>, yes: bool) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    if !yes {
        ui::say("This makes the source read-only for good, and disconnects its clients.");
        confirm(name)?;
    }
    let sql = format!(
        "SELECT subconninfo FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = '{name}'"
    );
    let source = Source::from_connection_string(&query(session, node, "postgres", &sql).await?);
    job.begin(Some(&source)).await?;
    job.start(Mode::Finish, &import::admit(session, node, name).await?, &[]).await
}

async fn read_source() -> Result<Source, CommandError> {
    let url = if terminal::is_typed() {
        ui::say("URL of the source (not shown):");
        terminal::read_hidden().await.or_exit(Exit::Usage)?.unwrap_or_default()
    } else {
        terminal::read_piped().unwrap_or_default()
    };
    Source::from_url(url.expose_secret())
}
