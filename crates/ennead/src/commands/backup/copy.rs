//! The separate copy of an earlier state: for queries, and as the source of one database or table.

use ennead_components::backup::repository::TRIES;
use ennead_database::Identifier;
use ennead_host::SshHost;
use ennead_model::NodeName;
use ennead_platform::Global;
use ennead_platform::backups::copy_nodes;
use ennead_platform::copy::{copy_of, find};
use ennead_platform::database::identifier;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::restore_target::target;
use ennead_platform::session::Session;
use jiff::Timestamp;

use super::{database, table};
use crate::cli::backup::RestoreArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui;

/// Creates a copy, or restores a database or a table from it.
pub(super) async fn run(
    global: &Global,
    args: &RestoreArgs,
    time: Option<Timestamp>,
) -> Result<Exit, CommandError> {
    let table = args.table.as_deref().map(table::TableArgument::parse).transpose()?;
    let session = &Session::open(global).await?;
    let names = copy_nodes(session.spec())?;
    session.observe_cloud().await?;

    // Another restore would replace the copy, and a deploy's migration could be lost.
    let _lock = session.lock("restore", false).await?;

    let is_partial = args.database.is_some() || table.is_some();
    let existing = if is_partial && time.is_none() { Some(existing(session).await?) } else { None };
    let (database, what) = match (&args.database, &args.table) {
        (Some(name), _) => (
            Some(database::Restore::confirmed(session, name, args).await?),
            format!("--database {name}"),
        ),
        (None, Some(table)) => (None, format!("--table {table}")),
        (None, None) => (None, "--into-copy".to_owned()),
    };

    let only = args.database.as_ref().map(|name| identifier(name.as_str())).transpose()?;
    let only = only.as_ref().or_else(|| table.as_ref()?.database.as_ref());

    let work = async {
        let node = match existing {
            Some(node) => node,
            None => make(session, &names, time, only).await?,
        };
        match (&database, &table) {
            (Some(database), _) => Box::pin(database.execute(&node)).await,
            (None, Some(table)) => Box::pin(table::restore(session, &node, table, args)).await,
            (None, None) => {
                ui::say("To query the copy: ennead psql --copy --database NAME");
                ui::say(
                    "To restore from it: ennead restore --database NAME, or --table SCHEMA.TABLE",
                );
                Ok(Exit::Done)
            }
        }
    };

    let exit = session.audited(&format!("restore {what}"), 1, Box::pin(work)).await?;
    ui::say("The copy is removed after a day, or with: ennead backup remove-copy");
    Ok(exit)
}

/// Returns the node with the copy that the operator made earlier and may have inspected.
async fn existing(session: &Session) -> Result<NodeName, CommandError> {
    let found = async {
        let node = find(session).await?;
        let newest = session.run_on(&node, copy_of(session).newest()).await?;
        Ok::<_, CommandError>((node, newest))
    };
    let (node, newest) = found.await.map_err(|_| {
        CommandError::usage("there is no copy to restore from")
            .hint("name the time to restore, with --to")
    })?;

    ui::say(format!("Using the copy on {node}; its newest change is from {newest}."));
    Ok(node)
}

async fn host(session: &Session, name: &NodeName) -> Result<SshHost, CommandError> {
    session.pool().host(name).await.or_exit(Exit::ApplyFailed)
}

/// Removes the copy, on whichever node it is.
pub(super) async fn remove(session: &Session) -> Result<Exit, CommandError> {
    let names = copy_nodes(session.spec())?;
    let _lock = session.lock("restore", false).await?;
    for name in &names {
        copy_of(session).remove(&host(session, name).await?).await.or_exit(Exit::ApplyFailed)?;
    }

    ui::say("No copy is left.");
    Ok(Exit::Done)
}

/// Creates a copy on the first node with a suitable backup: of one database, or else of all.
async fn make(
    session: &Session,
    names: &[NodeName],
    time: Option<Timestamp>,
    database: Option<&Identifier>,
) -> Result<NodeName, CommandError> {
    let target = target(session, time).await?;
    let copy = copy_of(session);
    let mut exhausted = Vec::new();

    for (skip, name) in (0..TRIES).flat_map(|age| names.iter().map(move |name| (age, name))) {
        if exhausted.contains(&name) {
            continue;
        }

        let restoring = format!("restoring into a copy on {name}");
        say_with_time(&restoring);
        let made = match host(session, name).await {
            Ok(host) => tell_while(&restoring, copy.make(&host, target, skip, database))
                .await
                .or_exit(Exit::ApplyFailed),
            Err(error) => Err(error),
        };

        match made {
            Ok(Some(newest)) => {
                say_with_time(&format!("the copy is ready; its newest change is from {newest}"));
                return Ok(name.clone());
            }
            Ok(None) => {
                ui::say(format!("{name} has no other backup from before that time"));
                exhausted.push(name);
            }
            Err(error) => ui::say(format!("{name}: {}", error.message)),
        }
    }

    Err(CommandError::failed("no copy could be made")
        .hint("`ennead backup list` shows what can be restored"))
}
