//! The logs of all nodes in one place. See `README.md`.

mod observe;
mod plan;
mod search;
mod spec;

pub use search::{Level, Line, Moment, SOCKET, Search};
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::Component;
use crate::status::{observed, warnings};

pub const NAME: &ComponentName = components::LOGS;
/// The default port of systemd's tools for sending journals.
pub(crate) const PORT: u16 = 19532;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS],
    check: |context| {
        context.warn_if_single(NAME, "only one node stores the logs: if it is lost, so are they")
    },
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<observe::Status>,
    without: "past logs are lost",
    ..Component::new(NAME, &plan::declare)
};
