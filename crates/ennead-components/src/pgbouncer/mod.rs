//! The connection pooler beside each PostgreSQL. See `README.md`.

mod check;
mod plan;
mod renew;
mod spec;

pub use plan::PASSWORDS;
pub(crate) use plan::memory_mib;
pub(crate) use renew::Renewal;
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::{Component, notice, postgres};

pub const NAME: &ComponentName = components::PGBOUNCER;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::POSTGRES],
    check: check::check,
    without: "the database cannot be reached",
    topics: |context, _| notice::databases(&postgres::Shares::of(context).named),
    ..Component::new(NAME, &plan::declare)
};
