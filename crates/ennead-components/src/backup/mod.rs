//! Declares the backups of PostgreSQL; `ennead-backup` makes and restores them. See `README.md`.

mod action;
pub mod arguments;
mod check;
pub mod disk_or_bucket;
pub mod names;
pub mod passphrases;
pub mod placement;
mod plan;
mod restore_nodes;
mod restore_units;
pub mod schedule;
mod spec;
pub mod status;
mod throttle;
mod wal_units;

pub use action::Action;
pub use disk_or_bucket::Store;
pub use passphrases::{PASSPHRASE, Passphrase};
pub use placement::{Repository, repositories};
pub use restore_nodes::{copy_nodes, scratch_volumes};
pub use spec::Options;
pub use status::Status;

use ennead_model::{ComponentName, components};

use self::placement::place_beside_databases;
use crate::Component;
use crate::status::warnings;

pub(crate) use plan::is_on_volume;

pub const NAME: &ComponentName = components::BACKUP;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::POSTGRES],
    check: check::check,
    place: |options, nodes| place_beside_databases(&options.backup, nodes),
    holds_data: true,
    warnings: warnings::<Status>,
    lasting_metrics: &["ennead_backup_"],
    without: "backups pause, and those that are not on a volume or at S3 are lost",
    ..Component::new(NAME, &plan::declare)
};
