//! The separate copy of the database that `ennead restore --into-copy` makes.

use ennead_backup::restore::copy::Copy;
use ennead_model::NodeName;
use ennead_terminal::error::CommandError;

use super::backups::copy_nodes;
use crate::session::Session;

/// Returns the description of the platform's copy of the database, whether or not it exists.
pub fn copy_of(session: &Session) -> Copy {
    Copy::of(&session.spec().platform, &session.spec().options.postgres)
}

/// Returns the node with the copy.
pub async fn find(session: &Session) -> Result<NodeName, CommandError> {
    let runs = copy_of(session).runs();
    for name in copy_nodes(session.spec())? {
        if session.pool().run(&name, &runs).await.is_ok_and(|output| output.success()) {
            return Ok(name);
        }
    }
    Err(CommandError::usage("there is no copy of the database")
        .hint("`ennead restore --into-copy` makes one"))
}
