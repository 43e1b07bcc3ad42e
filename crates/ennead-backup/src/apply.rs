//! Node-side actions for backups: setting up, protecting and testing repositories, and restoring
//! the database.

use ennead_components::ComponentAction as _;
use ennead_components::backup::Action;
use ennead_components::component::ComponentError;
use ennead_host::Host;
use serde_json::Value;

use crate::repository::protected_snapshots::keep;
use crate::repository::run_backup;
use crate::repository::setup::{begin_full_of_restored, create_stanza};
use crate::restore::cluster::{ClusterRestore, start_database};
use crate::restore::restore_test::prove;
use crate::wal::archive_lag::watch;
use crate::wal::former_primary::rescue;
use crate::wal::later_commits::replay_fetched;

/// Runs one of the actions of the component `backup`. Returns whether something changed.
pub async fn apply(host: &dyn Host, verb: &str, arguments: &Value) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::CreateStanza { stanza, store } => create_stanza(host, &stanza, store).await,
        Action::BackUp { stanza, store, kind } => {
            run_backup::scheduled(host, &stanza, store, &kind).await.map(|()| true)
        }
        Action::BackUpToBucket { stanza, full } => {
            run_backup::requested(host, &stanza, full).await.map(|()| true)
        }
        Action::Rescue(order) => rescue(host, &order).await.map(|()| true),
        Action::ReplayFetchedWal(data) => replay_fetched(host, &data).await,
        Action::Keep(order) => keep(host, &order).await.map(|()| true),
        Action::Watch(order) => watch(host, &order).await.map(|()| false),
        Action::Prove(order) => prove(host, order).await.map(|()| true),
        Action::BeginRestore(restore) => {
            ClusterRestore::from(restore.clone()).begin(host, &Action::Restore(restore)).await
        }
        Action::Restore(restore) => ClusterRestore::from(restore).make(host).await,
        Action::FinishRestore(restore) => ClusterRestore::from(restore).finish(host).await,
        Action::StopDatabase(restore) => ClusterRestore::from(restore).stop(host).await,
        Action::ReplaceDatabase(restore) => ClusterRestore::from(restore).replace(host).await,
        Action::StartDatabase(_) => start_database(host).await,
        Action::BeginFullBackup { stanza, stores } => {
            begin_full_of_restored(host, &stanza, stores).await
        }
        Action::CleanUp(restore) => ClusterRestore::from(restore).clean_up(host).await,
    }
}
