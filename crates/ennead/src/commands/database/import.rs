//! `ennead database import`. The state of the database decides each step: see [`next`].

use ennead_components::postgres::collation;
use ennead_database::Password;
use ennead_database::superuser::{
    Comparison, Followed, ImportState, Preparation, Request, Subscription,
};
use ennead_host::terminal;
use ennead_platform::backups::{back_up, repositories};
use ennead_platform::database::{ask, create_extension, exists, primary, shares};
use ennead_platform::disk_space::Disks;
use ennead_platform::import::{self, Job};
use ennead_platform::operation::confirm;
use ennead_platform::partial_restore::refuse_restoring;
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_terminal::units::size;
use ennead_transfer::import::{Order, Task};
use ennead_transfer::{Facts, OPEN_SOURCE, Source};
use secrecy::ExposeSecret as _;

use crate::cli::database::ImportArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// What the command does next.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// Watches the job that an earlier command has started.
    Watch,
    /// Inspects the source, recreates the database, and loads or follows.
    Begin,
    /// Runs a part of `--finish`.
    Finish(Task),
    /// Cleans up after the import, and reports the comparison.
    Conclude(Comparison),
}

/// Decides what to do with a database in this state, or refuses.
fn next(args: &ImportArgs, state: ImportState, is_running: bool) -> Result<Step, CommandError> {
    use ImportState::{Empty, Finishing, Following, InUse, Loaded, Missing, Unfinished};

    let ImportArgs { name, allow_differences, .. } = args;
    let refuse = |message: String, hint: &str| Err(CommandError::blocked(message).hint(hint));
    match state {
        _ if args.dry_run && (is_running || matches!(state, Loaded(_))) => refuse(
            format!("{name} is being imported"),
            "without --dry-run, this shows the progress",
        ),
        _ if is_running => Ok(Step::Watch),
        Loaded(comparison) => Ok(Step::Conclude(comparison)),

        Following if args.finish => {
            Ok(Step::Finish(Task::CutOver { allow_differences: *allow_differences }))
        }
        Finishing(None) if args.finish => Ok(Step::Finish(Task::CompareLate)),
        Finishing(Some(_)) if args.finish => Ok(Step::Finish(Task::Unsubscribe)),
        _ if args.finish => refuse(format!("{name} follows no source"), "begin with --follow"),

        Missing | Empty | Unfinished => Ok(Step::Begin),
        Following => refuse(format!("{name} already follows a source"), "end that with --finish"),
        Finishing(_) => {
            refuse(format!("the import of {name} was interrupted"), "end it with --finish")
        }
        InUse => refuse(
            format!("the database {name} has tables"),
            &format!("choose another name, or run `ennead database drop {name}`"),
        ),
    }
}

pub(super) async fn run(session: &Session, args: &ImportArgs) -> Result<Exit, CommandError> {
    let (name, node) = (&args.name, &primary(session).await?);
    let job = Job { session, node, name };
    let _lock = job.lock().await?;
    refuse_restoring(session, &[name.as_str()]).await?;
    let state = import::state(session, node, name).await?;
    let has_job = !matches!(state, ImportState::Missing | ImportState::Empty | ImportState::InUse);
    let step = next(args, state, has_job && job.exists().await?)?;

    if args.dry_run {
        let inspected = Box::pin(inspect(&job, args)).await;
        job.clear().await?;
        job.forget_ca().await;
        inspected?;
        ui::say(format!("The source fits into {name}; nothing was changed."));
        return Ok(Exit::Done);
    }

    let work = Box::pin(execute(&job, args, state, step));
    session.audited(&format!("database import {name}"), 1, work).await?;

    // A platform may have no repository.
    if let (true, Ok(all)) = (args.finish, repositories(session.spec())) {
        let backup = session.audited("backup", 1, Box::pin(back_up(session, &all, false))).await;
        backup.map_err(|error| {
            error.hint(format!("{name} is imported, but not backed up; run `ennead backup create`"))
        })?;
    }
    Ok(Exit::Done)
}

async fn execute(
    job: &Job<'_>,
    args: &ImportArgs,
    mut state: ImportState,
    mut step: Step,
) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    // A job that is killed can neither make the source writable again nor report that it is still
    // read-only.
    let source_hint = format!("if the source refuses writes, finish the import; or {OPEN_SOURCE}");
    let explain = |error: CommandError| if args.finish { error.hint(&source_hint) } else { error };

    loop {
        match step {
            Step::Watch => ui::say(format!("The import of {name} has already begun.")),
            Step::Begin => {
                if let Err(error) = begin(job, args, state).await {
                    job.clear().await?;
                    return Err(error);
                }
            }
            Step::Finish(task) => finish(job, args, task).await?,
            Step::Conclude(comparison) => return conclude(job, args, comparison).await,
        }
        if args.finish {
            job.watch().await.map_err(explain)?;
        } else {
            job.watch_with_disks().await?;
        }

        // The end of the systemd unit proves nothing: only the database knows the import's
        // progress.
        state = import::state(session, node, name).await?;
        if state == ImportState::Following && !args.finish {
            let next = format!("ennead database import {name} --finish");
            ui::say(format!("{name} follows its source; see `ennead status`. Next: {next}"));
            return Ok(());
        }

        step = match next(args, state, false) {
            Ok(next @ Step::Conclude(_)) => next,
            Ok(next @ Step::Finish(_)) if step == Step::Watch => next,
            _ => {
                let message =
                    format!("the import of {name} on {node} stopped before it was complete");
                return Err(explain(
                    CommandError::failed(message).hint("run the same command again"),
                ));
            }
        };
    }
}

/// Inspects the source, and fails unless it fits. Returns the order that copies it, and facts about
/// what it needs.
async fn inspect(job: &Job<'_>, args: &ImportArgs) -> Result<(Order, Facts), CommandError> {
    let source = if args.file.is_some() { None } else { Some(read_source().await?) };
    job.begin(args.file.as_deref()).await?;
    if let Some(ca) = source.as_ref().and_then(Source::ca) {
        job.store_ca(ca, args.follow && !args.dry_run).await?;
    }

    let mut order = job.order(Task::Skim, source, args.app_role.clone())?;
    if args.file.is_some() {
        let facts = tell_while("reading the dump", job.inspect(&order)).await?;
        describe(job, &facts);
        require_fit(job, args, &facts).await?;
    }

    order.task =
        Task::Inspect { for_following: args.follow || args.dry_run, rehearse: args.dry_run };
    let what = if args.file.is_some() {
        "trying the dump in a scratch instance"
    } else {
        "reading the source"
    };
    let facts = tell_while(what, job.inspect(&order)).await?;

    if args.file.is_none() {
        describe(job, &facts);
    } else {
        facts.notes.iter().for_each(|note| ui::say(note.as_str()));
    }
    require_fit(job, args, &facts).await?;
    require_room(job, facts.bytes).await?;

    if let Some(role) = args.app_role.as_ref().filter(|_| facts.has_policies) {
        ui::say(format!(
            "Policies that applied to {role} will also apply to migrations, views and SECURITY DEFINER functions."
        ));
    }
    order.task = if args.follow { Task::Follow } else { Task::Load };
    Ok((order, facts))
}

fn describe(job: &Job<'_>, facts: &Facts) {
    let name = job.name;
    let extensions: Vec<&str> = facts.extensions.iter().map(|it| it.name.as_str()).collect();
    let extensions = if extensions.is_empty() { "none".to_owned() } else { extensions.join(", ") };
    let size = size(facts.bytes);
    ui::say(format!("{name}: {size}; extensions: {extensions}. Owners and grants are left out."));

    ui::say(match (collation::required(&job.session.spec().fleet, name), &facts.order) {
        (Some(order), _) => format!("Text is sorted by {}, as the spec's `collation` says.", order.name()),
        (None, Some(order)) => format!("Text is sorted by {}.", order.name()),
        (None, None) => "The dump has neither the database's sort order nor its settings, so the platform's apply; \
                 `pg_dump --create` includes them."
            .to_owned(),
    });
    facts.notes.iter().for_each(|note| ui::say(note.as_str()));
}

async fn require_fit(job: &Job<'_>, args: &ImportArgs, facts: &Facts) -> Result<(), CommandError> {
    let room = ask(job.session, job.node, &Request::import_room()).await?;
    let mut obstacles = import::obstacles(job, facts, &room);
    if let (None, Some(why)) = (&args.app_role, &facts.depends_on_role) {
        obstacles.push(format!(
            "{why}: name the role with which the application logs in at the source, with --app-role. \
             Its settings and policies then apply here too"
        ));
    }

    let mut no_follow: Vec<&str> =
        facts.no_follow.iter().map(ennead_database::Text::as_str).collect();
    if room.followers == 0 && args.file.is_none() {
        no_follow.push(
            "too many databases follow their sources already: finish one, or raise max_logical_replication_workers \
             and max_worker_processes in `settings` of [components.postgres]",
        );
    }

    if args.follow {
        obstacles.extend(no_follow.iter().map(|why| format!("it cannot be followed: {why}")));
    } else if args.dry_run {
        for why in no_follow {
            ui::say(format!("It cannot be followed: {why}"));
        }
    }

    if obstacles.is_empty() {
        return Ok(());
    }
    let message = format!("the source does not fit into {}; nothing was changed", job.name);
    Err(obstacles.into_iter().fold(CommandError::blocked(message), CommandError::hint))
}

/// Fails unless each instance has room for a database of this many bytes.
async fn require_room(job: &Job<'_>, mut bytes: u64) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    // What an earlier attempt has loaded is dropped first.
    if exists(session, node, name).await? {
        bytes = bytes.saturating_sub(ask(session, node, &Request::size(name.clone())).await?);
    }
    Disks::of_database(session).require_room(name.as_str(), bytes).await
}

/// Recreates the database with the right sort order and the source's extensions, and starts the
/// job.
async fn begin(job: &Job<'_>, args: &ImportArgs, seen: ImportState) -> Result<(), CommandError> {
    let Job { session, node, name } = *job;
    let (order, facts) = inspect(job, args).await?;

    let follows = order.source.as_ref().filter(|_| args.follow).map(|source| Followed {
        name: order.publication.clone(),
        connection: Password::new(source.for_subscription(&order.ca_path)),
    });
    let preparation = Preparation {
        database: name.clone(),
        seen,
        follows,
        order: collation::required(&session.spec().fleet, name).or(facts.order).unwrap_or_default(),
        settings: facts.settings,
        app_role: args.app_role.clone(),
        source_ca: order.source.as_ref().and_then(Source::ca).map(str::to_owned),
    };
    ask(session, node, &Request::prepare_import(preparation, shares(session))).await?;
    for extension in facts.extensions {
        create_extension(session, node, name, extension).await?;
    }

    job.start(order).await
}

async fn finish(job: &Job<'_>, args: &ImportArgs, task: Task) -> Result<(), CommandError> {
    if matches!(task, Task::CutOver { .. }) && !args.yes {
        ui::say("This makes the source refuse writes permanently, and disconnects its clients.");
        confirm(job.name.as_str())?;
    }
    // A job on a former primary would fail later, and then open the source for writes again.
    job.clear_others().await;

    let Subscription { connection, app_role, source_ca } =
        ask(job.session, job.node, &Request::subscription(job.name.clone())).await?;
    // This node may have been created after the import began.
    if let Some(ca) = &source_ca {
        job.store_ca(ca, false).await?;
    }
    let source = Source::from_subscription(&connection, source_ca).or_exit(Exit::ApplyFailed)?;

    job.begin(None).await?;
    job.start(job.order(task, Some(source), app_role)?).await
}

/// Fails unless the comparison has found no differences. The database stays, because only the
/// operator can judge them.
async fn conclude(
    job: &Job<'_>,
    args: &ImportArgs,
    comparison: Comparison,
) -> Result<(), CommandError> {
    let name = job.name;
    ask(job.session, job.node, &Request::conclude_import(name.clone())).await?;
    job.forget_ca().await;

    let message = match comparison {
        Some(0) => {
            let backup = if args.finish { "" } else { ", and `ennead backup create`" };
            ui::say(format!("{name} is imported. Next: `ennead deploy`{backup}."));
            return Ok(());
        }
        Some(count) => format!(
            "{name} is imported, but differs from its source; differences listed above: {count}"
        ),
        None => format!("{name} is imported, but could not be compared with its source"),
    };
    Err(CommandError::failed(message)
        .hint(format!(
            "`ennead psql -d {name}` lets you inspect and repair it; then run `ennead backup create` and \
             `ennead deploy`"
        ))
        .hint(format!("`ennead database drop {name}` discards it")))
}

async fn read_source() -> Result<Source, CommandError> {
    let url = if terminal::is_typed() {
        ui::say("URL of the source (not shown):");
        terminal::read_hidden().await.or_exit(Exit::Usage)?.unwrap_or_default()
    } else {
        terminal::read_piped().or_exit(Exit::Usage)?
    };

    let source = Source::from_url(url.expose_secret()).map_err(|error| {
        CommandError::usage(format!("standard input: {error}"))
            .hint("see docs/guide/database.md#import-a-database; to import a dump, name its file after the database")
    })?;
    if !source.is_verified() {
        ui::say("The source's certificate is not verified, as its `sslmode` says.");
    }
    Ok(source)
}
