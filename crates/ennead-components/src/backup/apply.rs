//! Node-side actions for backups: setting up, protecting and testing repositories, and restoring
//! the database.

use ennead_host::Host;
use serde_json::Value;

use super::action::Action;
use super::repository::protected_snapshots::keep;
use super::repository::run_backup;
use super::repository::setup::{begin_full_of_restored, create_stanza};
use super::restore::cluster::start_database;
use super::restore::restore_test::prove;
use super::wal::archive_lag::watch;
use super::wal::former_primary::rescue;
use crate::ComponentAction as _;
use crate::component::ComponentError;

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::CreateStanza { stanza, store } => create_stanza(host, &stanza, store).await,
        Action::BackUp { stanza, store, kind } => {
            run_backup::scheduled(host, &stanza, store, &kind).await.map(|()| true)
        }
        Action::BackUpToBucket { stanza, full } => {
            run_backup::requested(host, &stanza, full).await.map(|()| true)
        }
        Action::Rescue(order) => rescue(host, &order).await.map(|()| true),
        Action::Keep(order) => keep(host, &order).await.map(|()| true),
        Action::Watch(order) => watch(host, &order).await.map(|()| false),
        Action::Prove(order) => prove(host, order).await.map(|()| true),
        Action::BeginRestore(restore) => {
            restore.begin(host, &Action::Restore(restore.clone())).await
        }
        Action::Restore(restore) => restore.make(host).await,
        Action::FinishRestore(restore) => restore.finish(host).await,
        Action::StopDatabase(restore) => restore.stop(host).await,
        Action::ReplaceDatabase(restore) => restore.replace(host).await,
        Action::StartDatabase(_) => start_database(host).await,
        Action::BeginFullBackup { stanza, stores } => {
            begin_full_of_restored(host, &stanza, stores).await
        }
        Action::CleanUp(restore) => restore.clean_up(host).await,
    }
}
