//! Sessions in a database on a node, over SSH and with the rights of a role there.

use ennead_database::{Connection, Identifier};
use ennead_host::ssh::Conversation;
use ennead_host::{Command, Host as _, SshHost, one_line};
use ennead_model::NodeName;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_transfer::restore;
use tokio::io::{AsyncRead, AsyncReadExt as _};

use super::copy::copy_of;
use crate::session::Session;

/// An open session. When it is dropped, its transaction is rolled back.
pub struct Relayed {
    pub connection: Connection,
    _relay: Conversation,
}

/// Opens a session through a command of `postgres::relay` or `Copy::relay`.
pub async fn open(
    session: &Session,
    node: &NodeName,
    (relay, role): (Command, &str),
    database: &Identifier,
) -> Result<Relayed, CommandError> {
    let host = session.pool().host(node).await.or_exit(Exit::ApplyFailed)?;
    let mut relay = host.spawn(&relay).await.or_exit(Exit::ApplyFailed)?;
    let streams = relay.stdout.take().zip(relay.stdin.take());
    let (output, input) =
        streams.ok_or_else(|| CommandError::failed(format!("no session on {node}")))?;

    let opened = restore::open(tokio::io::join(output, input), database, role).await;
    let connection = opened.map_err(|error| CommandError::failed(format!("{node}: {error}")))?;
    Ok(Relayed { connection, _relay: relay })
}

/// Opens a session that reads the copy on a node. `role` is as in `Copy::relay`.
pub async fn open_copy(
    session: &Session,
    node: &NodeName,
    role: Option<&Identifier>,
    database: &Identifier,
) -> Result<Relayed, CommandError> {
    let relayed = open(session, node, copy_of(session).relay(role), database).await?;

    // The role that has logged in sees the rows that policies hide from the owner.
    let set = relayed.connection.run("SET ROLE NONE; SET default_transaction_read_only = on").await;
    set.map_err(|error| CommandError::failed(format!("{node}: {error}")))?;
    Ok(relayed)
}

/// Runs two commands on two nodes, and pipes the output of the first into the second. An error
/// contains the standard error of the command that failed first.
pub async fn pipe(
    (from, write): (&SshHost, Command),
    (to, read): (&SshHost, Command),
) -> Result<(), CommandError> {
    let mut writer = from.spawn(&write).await.or_exit(Exit::ApplyFailed)?;
    let mut reader = to.spawn(&read).await.or_exit(Exit::ApplyFailed)?;

    let streams = writer.stdout.take().zip(reader.stdin.take());
    let copy = async {
        let Some((mut output, mut input)) = streams else { return false };
        tokio::io::copy(&mut output, &mut input).await.is_ok()
    };
    let (is_whole, written, loaded) =
        tokio::join!(copy, drain(writer.stderr.take()), drain(reader.stderr.take()));

    // A reader that exits early also ends the writer.
    let (host, status, stderr) = match (writer.wait().await, reader.wait().await) {
        (status @ 1.., _) if is_whole => (from, status, written),
        (_, status @ 1..) => (to, status, loaded),
        _ => return Ok(()),
    };

    let why = one_line(&String::from_utf8_lossy(&stderr));
    Err(CommandError::failed(format!("status {status} on {}: {why:.300}", host.name())))
}

async fn drain(stream: Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(mut stream) = stream {
        // A broken connection shows in the exit status.
        let _ = stream.read_to_end(&mut bytes).await;
    }
    bytes
}
