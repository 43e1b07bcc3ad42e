//! Sessions in a database on a node, over SSH and with the rights of a role there.

use ennead_backup::partial::sandbox as partial_restore;
use ennead_database::{Connection, Identifier};
use ennead_host::Command;
use ennead_host::ssh::Conversation;
use ennead_model::NodeName;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::session::Session;

/// An open session. When it is dropped, its transaction is rolled back.
pub struct Relayed {
    pub connection: Connection,
    _relay: Conversation,
}

/// Opens a session through a command of `postgres::relay`.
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

    let opened = partial_restore::open(tokio::io::join(output, input), database, role).await;
    let connection = opened.map_err(|error| CommandError::failed(format!("{node}: {error}")))?;
    Ok(Relayed { connection, _relay: relay })
}
