//! Backups of PostgreSQL. See `README.md`.

mod action;
mod apply;
mod check;
mod observe;
mod pgbackrest;
mod plan;
pub mod repository;
pub mod restore;
mod spec;
pub mod wal;

pub use action::Action;
pub use observe::Status;
pub use repository::disk_or_bucket::Store;
pub use repository::passphrases::{PASSPHRASE, Passphrase};
pub use repository::placement::{Repository, repositories};
pub use restore::test_nodes::{copy_nodes, scratch_volumes};
pub use spec::Options;

use ennead_model::{ComponentName, components};

use self::repository::placement::place_beside_databases;
use crate::Component;
use crate::component::ComponentError;
use crate::status::{observed, warnings};

pub(crate) use plan::is_on_volume;

pub(crate) const NAME: &ComponentName = components::BACKUP;

fn failure(what: String) -> ComponentError {
    ComponentError::Answer { component: NAME, what }
}

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::POSTGRES],
    check: check::check,
    place: |options, nodes| place_beside_databases(&options.backup, nodes),
    holds_data: true,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    lasting_metrics: &["ennead_backup_"],
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    without: "backups pause, and those that are not on a volume or at S3 are lost",
    ..Component::new(NAME, &plan::declare)
};
