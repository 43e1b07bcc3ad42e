//! `ennead restore --into-copy`: creates a separate copy of an earlier state, for queries and for restoring single
//! tables.

use ennead_components::backup::copy::Table;
use ennead_components::backup::repository::TRIES;
use ennead_database::Identifier;
use ennead_database::superuser::Request;
use ennead_host::{Command, Host as _, SshHost, clock};
use ennead_model::NodeName;
use jiff::Timestamp;
use tokio::io::{AsyncRead, AsyncReadExt as _, copy};

use crate::cli::Global;
use crate::cli::backup::RestoreArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::platform::backups::repository_names;
use crate::platform::copy::{copy_of, find};
use crate::platform::database::{answer, ask, identifier, primary};
use crate::platform::restore_target::target;
use crate::progress::say_with_time;
use crate::session::Session;
use crate::ui;

/// The argument of `--table`: `SCHEMA.TABLE`, or `DATABASE.SCHEMA.TABLE`.
struct Wanted {
    database: Option<Identifier>,
    table: Table,
}

impl Wanted {
    fn parse(text: &str) -> Result<Self, CommandError> {
        let parts: Result<Vec<Identifier>, _> = text.split('.').map(Identifier::new).collect();
        let (database, schema, name) = match parts.as_deref() {
            _ if text.contains(['"', '\'']) => return Err(no_table(text)),
            Ok([schema, name]) => (None, schema, name),
            Ok([database, schema, name]) => (Some(database.clone()), schema, name),
            _ => return Err(no_table(text)),
        };
        let table = Table { schema: schema.clone(), name: name.clone() };
        Ok(Self { database, table })
    }
}

fn no_table(text: &str) -> CommandError {
    CommandError::usage(format!("{text:?} is not a SCHEMA.TABLE"))
        .hint("write it as public.orders, or with its database: shop.public.orders")
}

/// Creates a copy, restores a table from it, or removes it.
pub(super) async fn run(
    global: &Global,
    args: &RestoreArgs,
    time: Option<Timestamp>,
) -> Result<Exit, CommandError> {
    let wanted = args.table.as_deref().map(Wanted::parse).transpose()?;
    let session = Session::open(global).await?;
    let names = repository_names(session.spec())?;
    session.observe_cloud().await?;
    if args.remove_copy {
        remove(&session, &names).await?;
        ui::say("No copy is left.");
        return Ok(Exit::Done);
    }
    // Use an existing copy: the operator may have examined it.
    let existing = match (&wanted, time) {
        (Some(_), None) => find(&session).await.ok(),
        _ => None,
    };
    let table = args.table.as_ref().map_or_else(String::new, |table| format!(" --table {table}"));
    let what = format!("restore --into-copy{table}");
    let work = async {
        let node = match existing {
            Some(node) => node,
            None => make(&session, &names, time).await?,
        };
        match &wanted {
            Some(wanted) => restore_table(&session, &node, wanted, args.superuser).await,
            None => Ok(()),
        }
    };
    session.audited(&what, 1, Box::pin(work)).await?;
    ui::say("The copy is removed after a day, or with: ennead restore --remove-copy");
    Ok(Exit::Done)
}

async fn host(session: &Session, name: &NodeName) -> Result<SshHost, CommandError> {
    session.pool().host(name).await.or_exit(Exit::ApplyFailed)
}

async fn remove(session: &Session, names: &[NodeName]) -> Result<(), CommandError> {
    for name in names {
        copy_of(session).remove(&host(session, name).await?).await.or_exit(Exit::ApplyFailed)?;
    }
    Ok(())
}

/// Creates a copy on the first node with a suitable backup.
async fn make(
    session: &Session,
    names: &[NodeName],
    time: Option<Timestamp>,
) -> Result<NodeName, CommandError> {
    let target = target(session, time).await?;
    let copy = copy_of(session);
    for (passed_over, name) in (0..TRIES).flat_map(|age| names.iter().map(move |name| (age, name)))
    {
        say_with_time(&format!("restoring into a copy on {name}"));
        let made = match host(session, name).await {
            Ok(host) => copy.make(&host, target, passed_over).await.or_exit(Exit::ApplyFailed),
            Err(error) => Err(error),
        };
        match made {
            Ok(Some(newest)) => {
                say_with_time(&format!("restored; the newest change in it is from {newest}"));
                ui::say("To query the copy: ennead psql --copy --database NAME");
                ui::say("To restore a table: ennead restore --into-copy --table SCHEMA.TABLE");
                return Ok(name.clone());
            }
            Ok(None) => ui::say(format!("{name} has no other backup from before that time")),
            Err(error) => ui::say(format!("{name}: {}", error.message)),
        }
    }
    Err(CommandError::failed("no copy could be made")
        .hint("`ennead backup list` shows what can be restored"))
}

/// Copies a table from the copy on a node into the running database.
async fn restore_table(
    session: &Session,
    node: &NodeName,
    wanted: &Wanted,
    superuser: bool,
) -> Result<(), CommandError> {
    let (copy, table) = (copy_of(session), &wanted.table);
    let name = format!("{}.{}", table.schema, table.name);
    let mut found = Vec::new();
    for database in session.run_on(node, copy.databases()).await?.lines() {
        let database = identifier(database)?;
        if wanted.database.as_ref().is_none_or(|wanted| *wanted == database) {
            let owner: Option<Identifier> =
                answer(session, node, copy.request(&table.owner_in(&database))).await?;
            found.extend(owner.map(|owner| (database, owner)));
        }
    }

    let (database, owner) = match found.as_slice() {
        [only] => only.clone(),
        [] => {
            let message = format!("the copy has no table {name}");
            return Err(CommandError::usage(message)
                .hint("choose a time when the table existed, with --to"));
        }
        [(first, _), ..] => {
            let all: Vec<&str> = found.iter().map(|(database, _)| database.as_str()).collect();
            let message = format!("several databases have a table {name}: {}", all.join(", "));
            return Err(CommandError::usage(message)
                .hint(format!("choose one, for example --table {first}.{name}")));
        }
    };
    let primary = primary(session).await?;
    if ask::<Option<Identifier>>(session, &primary, &table.owner_in(&database)).await?.is_some() {
        let message = format!("{database} still has a table {name}; nothing was changed");
        // Suggest another schema, because renaming the table would not release the names of its indexes.
        return Err(CommandError::usage(message).hint(format!(
            "drop it first, or move it away: ennead psql --database {database} -- -c 'CREATE SCHEMA \
             before' -c 'ALTER TABLE {name} SET SCHEMA before'"
        )));
    }
    say_with_time(&format!("copying {name} into {database} on {primary}"));
    let watch = clock::Stopwatch::start();
    let (from, to) = (host(session, node).await?, host(session, &primary).await?);
    let role: Option<Identifier> = if superuser {
        None
    } else {
        let stand_in = Request::StandIn { database: database.clone(), preferred: Some(owner) };
        ask(session, &primary, &stand_in).await?
    };
    let load = copy.load(&database, role.as_ref());
    let bytes = pipe((&from, copy.dump(&database, table)), (&to, load)).await?;
    say_with_time(&format!(
        "{name} is back in {database}: {} KiB in {:.1} s",
        bytes.div_ceil(1024),
        watch.elapsed().as_secs_f64()
    ));
    Ok(())
}

async fn read_text(stream: Option<impl AsyncRead + Unpin>) -> String {
    let mut text = String::new();
    if let Some(mut stream) = stream {
        stream.read_to_string(&mut text).await.unwrap_or_default();
    }
    text
}

/// Runs two programs on two nodes and pipes the first one's output into the second. Returns the number of
/// bytes.
async fn pipe(
    (from, write): (&SshHost, Command),
    (to, read): (&SshHost, Command),
) -> Result<u64, CommandError> {
    let mut writer = from.spawn(&write).await.or_exit(Exit::ApplyFailed)?;
    let mut reader = to.spawn(&read).await.or_exit(Exit::ApplyFailed)?;
    let (output, input) = (writer.stdout.take(), reader.stdin.take());
    let (writer_stderr, reader_stderr) = (writer.stderr.take(), reader.stderr.take());
    let through = async {
        let (Some(mut output), Some(mut input)) = (output, input) else { return 0 };
        // An error here ends one of the programs, which reports it.
        copy(&mut output, &mut input).await.unwrap_or_default()
    };
    let (bytes, written, loaded) =
        tokio::join!(through, read_text(writer_stderr), read_text(reader_stderr));
    for (host, program, status, stderr) in [
        (from, "pg_dump", writer.wait().await, written),
        (to, "pg_restore", reader.wait().await, loaded),
    ] {
        if status != 0 {
            let message =
                format!("{program} on {} ended with status {status}: {stderr}", host.name());
            return Err(CommandError::failed(message)
                .hint("the running database was not changed")
                .hint("if the table's owner lacks a privilege and you trust its functions, add --superuser"));
        }
    }
    Ok(bytes)
}
