//! Makes, watches and tests backups of PostgreSQL, and restores the cluster, a database or a table.
//!
//! The component `backup` declares the files and units with which this runs.

mod apply;
mod observe;
pub mod partial;
mod pgbackrest;
pub mod repository;
pub mod restore;
pub mod wal;

pub use apply::apply;
pub use observe::observe;

use ennead_components::ComponentError;
use ennead_components::backup::NAME;

fn failure(what: String) -> ComponentError {
    ComponentError::Answer { component: NAME, what }
}
