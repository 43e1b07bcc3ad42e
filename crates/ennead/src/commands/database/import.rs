//! `ennead database import`.

use std::time::Duration;

use ennead_host::terminal;
use ennead_model::DatabaseName;
use ennead_terminal::units::size;
use futures::future::join_all;
use secrecy::ExposeSecret as _;
use tokio::time::timeout;

use crate::cli::database::ImportArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::backups::{back_up, repositories};
use crate::platform::database::{primary, query};
use crate::platform::import::{self, Facts, Input, Job, Mode, OPEN_SOURCE, Source, State};
use crate::platform::operation::confirm;
use crate::session::Session;
use crate::ui;

/// How long to wait for a former primary to stop its job.
const STOP_MAX: Duration = Duration::from_secs(15);

pub(super) async fn run(session: &Session, args: &ImportArgs) -> Result<Exit, CommandError> {
    let name = &args.name;
    let node = &primary(session).await?;
    let job = Job { session, node, name };
    let _lock = job.lock().await?;
    let state = import::state(session, node, name).await?;
    let is_running =
        !matches!(state, State::Missing | State::Empty | State::InUse) && job.exists().await?;
    check(args, state, is_running)?;
    let work = Box::pin(carry_out(&job, args, state, is_running));
    if args.dry_run {
        work.await?;
        return Ok(Exit::Done);
    }
    session.audited(&format!("database import {name}"), 1, work).await?;
    // A platform may have no repository.
    if let (true, Ok(all)) = (args.finish, repositories(session.spec())) {
        let backup = session.audited("backup", 1, Box::pin(back_up(session, &all, false))).await;
        backup
            .map_err(|error| error.hint(format!("{name} is imported; only run `ennead backup`")))?;
    }
    Ok(Exit::Done)
}

/// Refuses what does not go with the state of the database.
fn check(args: &ImportArgs, state: State, is_running: bool) -> Result<(), CommandError> {
    let name = &args.name;
    let refuse = |message: String, hint: &str| -> Result<(), CommandError> {
        Err(CommandError::blocked(message).hint(hint))
    };
    let has_begun = is_running || state == State::Loaded;
    match state {
        _ if has_begun && args.dry_run => refuse(
            format!("{name} is being imported"),
            "without --dry-run, this shows the progress",
        ),
        _ if has_begun => Ok(()),
        State::Following | State::Finishing if args.finish => Ok(()),
        _ if args.finish => refuse(format!("{name} follows no source"), "begin with --follow"),
        State::Following => {
            refuse(format!("{name} already follows a source"), "end that with --finish")
        }
        State::Finishing => {
            refuse(format!("the import of {name} was interrupted"), "end it with --finish")
        }
        State::Loaded | State::InUse => refuse(
            format!("the database {name} has tables"),
            &format!("choose another name, or run `ennead database drop {name}`"),
        ),
        State::Missing | State::Empty | State::Unfinished => Ok(()),
    }
}

async fn carry_out(
    job: &Job<'_>,
    args: &ImportArgs,
    state: State,
    is_running: bool,
) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    let explain = |error: CommandError| if args.finish { about_source(error) } else { error };
    if is_running {
        ui::say(format!("The import of {name} has already begun."));
        job.watch().await.map_err(explain)?;
    } else if matches!(state, State::Missing | State::Empty | State::Unfinished) {
        let begun = begin(job, state, args).await;
        if begun.is_err() || args.dry_run {
            job.clear().await?;
            return begun;
        }
        job.watch().await?;
    }
    let mut state = import::state(session, node, name).await?;
    if args.finish && matches!(state, State::Following | State::Finishing) {
        begin_finish(job, args.yes || state == State::Finishing).await?;
        job.watch().await.map_err(about_source)?;
        state = import::state(session, node, name).await?;
    }
    // The unit's end proves nothing: only the database knows whether it is complete.
    match state {
        State::Following if !args.finish => ui::say(format!(
            "{name} follows its source; see `ennead status`. Next: ennead database import {name} --finish"
        )),
        State::Loaded => {
            require_same(name, import::conclude(session, node, name).await?)?;
            let backup = if args.finish { "" } else { ", and `ennead backup`" };
            ui::say(format!("{name} is imported. Next: `ennead deploy`{backup}."));
        }
        _ => {
            let message =
                format!("the import of {name} on {node} has ended before it was complete");
            let error = CommandError::failed(message);
            return Err(explain(error.hint("run the same command again")));
        }
    }
    Ok(())
}

/// Fails unless the comparison has found no differences. The database stays, because only the operator can judge them.
fn require_same(name: &DatabaseName, differences: Option<u32>) -> Result<(), CommandError> {
    let message = match differences {
        Some(0) => return Ok(()),
        Some(count) => format!(
            "{name} is imported, but differs from its source; differences listed above: {count}"
        ),
        None => format!("{name} is imported, but could not be compared with its source"),
    };
    Err(CommandError::failed(message)
        .hint(format!("`ennead psql -d {name}` lets you look and repair; then run `ennead backup` and `ennead deploy`"))
        .hint(format!("`ennead database drop {name}` gives it up")))
}

/// A job that is killed cannot open the source again, or say that it has not.
fn about_source(error: CommandError) -> CommandError {
    error.hint(format!("if the source refuses writes, finish the import; or {OPEN_SOURCE}"))
}

async fn begin(job: &Job<'_>, state: State, args: &ImportArgs) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    let source;
    let input = if let Some(path) = &args.file {
        Input::File(path)
    } else {
        source = read_source().await?;
        Input::Server(&source)
    };
    job.begin(input).await?;
    let mut facts = Facts::new(args.app_role.clone());
    job.inspect(input, &mut facts).await?;
    describe(name, &facts);
    if args.file.is_some() {
        ui::say(
            "A dump lacks what `ALTER ROLE ... SET` has set for all databases: set that here by hand.",
        );
    }
    require_fit(job, args, &facts).await?;
    if args.file.is_some() {
        job.inspect_contents(input, &mut facts).await?;
        require_fit(job, args, &facts).await?;
    }
    if let Some(role) = args.app_role.as_ref().filter(|_| facts.has_policies) {
        ui::say(format!(
            "Policies that applied to {role} will also apply to migrations, views and SECURITY DEFINER functions."
        ));
    }
    if args.dry_run {
        return Ok(());
    }
    let mode = if args.follow { Mode::Follow } else { Mode::Load };
    import::prepare(job, state, mode, &facts).await?;
    job.start(input, mode, &import::admit(session, node, name).await?).await
}

fn describe(name: &DatabaseName, facts: &Facts) {
    let extensions: Vec<&str> = facts.extensions.iter().map(|(name, _)| name.as_str()).collect();
    let extensions = if extensions.is_empty() { "none".to_owned() } else { extensions.join(", ") };
    let size = size(facts.bytes);
    ui::say(format!("{name}: {size}; extensions: {extensions}. Owners and grants are left out."));
    ui::say(match &facts.order_name {
        Some(order) => format!("Text is sorted by {order}."),
        None => "The dump has neither the database's sort order nor its settings, so the platform's apply; \
                 `pg_dump --create` includes them."
            .to_owned(),
    });
}

async fn require_fit(job: &Job<'_>, args: &ImportArgs, facts: &Facts) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    let mut obstacles = import::obstacles(session, node, name, facts).await?;
    if args.follow {
        obstacles.extend(facts.no_follow.iter().map(|why| format!("it cannot be followed: {why}")));
    } else if args.dry_run {
        facts.no_follow.iter().for_each(|why| ui::say(format!("It cannot be followed: {why}")));
    }
    if obstacles.is_empty() {
        return Ok(());
    }
    let message = format!("the source does not fit into {name}; nothing was changed");
    Err(obstacles.into_iter().fold(CommandError::blocked(message), CommandError::hint))
}

async fn begin_finish(job: &Job<'_>, yes: bool) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    if !yes {
        ui::say("This makes the source refuse writes for good, and disconnects its clients.");
        confirm(name.as_str())?;
    }
    // A job on a former primary would fail later, and then open the source for writes again.
    let others = session.spec().fleet.running("postgres").filter(|it| it.name != *node);
    let others: Vec<Job<'_>> =
        others.map(|other| Job { session, node: &other.name, name }).collect();
    drop(timeout(STOP_MAX, join_all(others.iter().map(Job::clear))).await);
    let sql = format!(
        "SELECT subconninfo FROM pg_subscription JOIN pg_database d ON d.oid = subdbid \
         WHERE datname = '{name}' AND pg_get_userbyid(subowner) = '{}'",
        import::loader(name)
    );
    let source = Source::from_connection_string(&query(session, node, "postgres", &sql).await?);
    let input = Input::Server(&source);
    job.begin(input).await?;
    job.start(input, Mode::Finish, &import::admit(session, node, name).await?).await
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
