//! Backups of PostgreSQL. See `README.md`.

mod action;
mod apply;
pub mod archive;
mod check;
mod copies;
pub mod copy;
mod dropped;
pub mod generations;
mod inspect;
pub mod keep;
mod lease;
mod make;
mod observe;
mod pace;
pub mod partial;
pub mod partial_order;
mod passphrases;
mod place;
mod plan;
pub mod prove;
pub mod repository;
mod rescue;
pub mod restore;
mod room;
mod schedule;
mod scratch;
mod selection;
pub mod space;
mod spec;
mod store;
mod watch;

pub use action::Action;
pub use observe::Status;
pub use passphrases::{PASSPHRASE, Passphrase};
pub use place::{Repository, repositories};
pub use room::{copy_nodes, scratch_volumes};
pub use spec::Options;
pub use store::Store;

use ennead_model::{ComponentName, components};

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
    place: |options, nodes| place::place_beside_databases(&options.backup, nodes),
    holds_data: true,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    lasting_metrics: &["ennead_backup_"],
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    without: "backups pause, and those that are not on a volume or at S3 are lost",
    ..Component::new(NAME, &plan::declare)
};
