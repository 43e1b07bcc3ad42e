//! Brings a table or a database back from an earlier copy of the cluster.
//!
//! [`load`] runs in a sandbox on the primary's node. It has sessions in the copy, and in the
//! running database with its owner's rights, so it runs no SQL that this owner could not.

mod database;
mod keys;
pub mod load;
mod sides;
mod stream;
mod table;

use ennead_database::{Connection, Error, Identifier};
use tokio::io::{AsyncRead, AsyncWrite};

/// The `application_name` of a restore's sessions.
pub const APPLICATION: &str = "ennead-restore";

/// Opens a session over a stream that leads to an instance's socket.
pub async fn open(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    database: &Identifier,
    role: &str,
) -> Result<Connection, Error> {
    let mut config = tokio_postgres::Config::new();
    config.dbname(database.as_str()).user(role).application_name(APPLICATION);

    let session = Connection::over(stream, &config).await;
    let session = session.map_err(|error| error.context(format!("cannot open {database}")))?;
    session.run(ennead_transfer::SESSION_SETTINGS).await?;
    // When the restore is stopped, a statement must not go on writing.
    session.run("SET client_connection_check_interval = '1s'").await?;
    Ok(session)
}
