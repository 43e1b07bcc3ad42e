//! The actions of an order. Each checks first, and changes only what differs. Only a command
//! without `unless` runs every time.

mod account;
mod command;
mod nice;
mod package;
mod path;
mod removed;
mod sysctl;
mod unit;

use ennead_host::{FileWrite, Host};
use ennead_model::{ComponentName, NodeAction};

pub(crate) use account::missing as missing_users;
pub(crate) use package::missing as missing_packages;
pub(crate) use sysctl::{live_value, same_value};
pub(crate) use unit::{UnitState, Units, list_units, show_units};

use crate::observe::require_no_drift;
use crate::problem::Problem;
use crate::state::StateDirectory;

/// What a successful action did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Done {
    /// Something changed.
    Changed,
    /// Everything was already as required.
    Unchanged,
    /// The host of this container controls the kernel setting: the file is correct, but the live
    /// value is not.
    OutOfReach { key: String, why: String, changed: bool },
}

impl Done {
    pub(crate) fn changed(changed: bool) -> Self {
        if changed { Self::Changed } else { Self::Unchanged }
    }
}

/// What actions need: the host, the state and the order's component.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    pub(crate) host: &'a dyn Host,
    pub(crate) state: &'a StateDirectory,
    pub(crate) component: &'a ComponentName,
}

/// Carries out one action.
///
/// Only one action at a time installs packages or creates users on a node, also across components.
/// The other actions do not hold that lock, because some of them wait for other nodes: a command, a
/// condition, or a unit that starts only with a quorum. In the meantime, this node must still carry
/// out orders for other components, or two nodes could wait for each other forever.
pub(crate) async fn execute(place: Place<'_>, action: &NodeAction) -> Result<Done, Problem> {
    let host = place.host;
    match action {
        NodeAction::Artifact { id } => path::require_artifact(host, id).await,
        NodeAction::Packages { names } => {
            let _lock = place.state.lock("node").await?;
            package::install(host, names).await
        }
        NodeAction::User { name, home, groups } => {
            let _lock = place.state.lock("node").await?;
            account::ensure(host, name, home, groups).await
        }
        NodeAction::Directory { path, owner, group, mode } => {
            path::ensure_directory(host, path, owner, group, *mode).await
        }
        NodeAction::File { path, content, owner, group, mode, .. } => {
            let file = FileWrite {
                path: path.clone(),
                content: content.as_bytes().to_vec(),
                owner: owner.clone(),
                group: group.clone(),
                mode: *mode,
            };
            path::ensure_file(host, &file).await
        }
        NodeAction::Absent { path } => Ok(Done::changed(host.remove(path).await?)),
        NodeAction::Sysctl { key, value } => sysctl::ensure(host, key, value).await,
        NodeAction::Unit { name, enabled, running, on_change, watches } => {
            let wanted = unit::DesiredUnit {
                name,
                enabled: *enabled,
                running: *running,
                on_change: *on_change,
                watches,
            };
            unit::ensure(place, &wanted).await
        }
        NodeAction::Command { argv, stdin, user, unless, deadline_s } => {
            let wanted = command::Invocation {
                argv,
                stdin: stdin.as_deref(),
                user,
                deadline_s: *deadline_s,
            };
            command::run(host, &wanted, unless.as_ref()).await
        }
        NodeAction::WaitUntil { condition, deadline_s } => {
            command::wait(host, condition, *deadline_s).await
        }
        NodeAction::Component { verb, arguments, deadline_s } => {
            command::component(place, verb, arguments, *deadline_s).await
        }
        NodeAction::NoDrift => require_no_drift(host, place.state).await.map(|()| Done::Unchanged),
        NodeAction::Removed => removed::ensure(place).await,
    }
}
