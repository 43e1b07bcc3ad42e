//! The units that look after the WAL on a database node.

use ennead_model::OnChange;

use super::arguments::{Rescue, Watch};
use super::names::RESCUE_SERVICE;
use super::placement::Repository;
use crate::Declaration;
use crate::action::{file, unit};
use crate::wal_archive::ROLE_CHANGED_PATH;

const WATCH_PATH: &str = "/etc/systemd/system/ennead-archive-watch.service";
const WATCH_TIMER_PATH: &str = "/etc/systemd/system/ennead-archive-watch.timer";
const TRIGGER: &str = "ennead-archive-rescue.path";

/// Adds the timer that checks whether a primary's commits arrive.
pub(super) fn add_watch(stanza: &str, repositories: &[Repository<'_>], to: &mut Declaration) {
    let repositories = repositories.iter().map(|it| (it.name.to_owned(), it.number)).collect();
    let order = serde_json::json!(Watch { stanza: stanza.to_owned(), repositories });
    let service = include_str!("templates/ennead-archive-watch.service");

    to.files.extend([
        file(WATCH_PATH, service.replace("ORDER", &order.to_string())),
        file(WATCH_TIMER_PATH, include_str!("templates/ennead-archive-watch.timer")),
    ]);
    to.units.push(unit(
        "ennead-archive-watch.timer",
        OnChange::Restart,
        &[WATCH_TIMER_PATH.into()],
    ));
}

/// Adds the units that archive what a former primary has left behind.
pub(super) fn add_rescue(stanza: &str, data: String, all: &[Repository<'_>], to: &mut Declaration) {
    let repositories = all.iter().map(|it| it.name.to_owned()).collect();
    let order = serde_json::json!(Rescue { stanza: stanza.to_owned(), data, repositories });
    let path = |name| format!("/etc/systemd/system/{name}");
    let fill = |template: &str| {
        template.replace("TRIGGER", ROLE_CHANGED_PATH).replace("ORDER", &order.to_string())
    };

    to.files.extend([
        file(&path(RESCUE_SERVICE), fill(include_str!("templates/ennead-archive-rescue.service"))),
        file(&path(TRIGGER), fill(include_str!("templates/ennead-archive-rescue.path"))),
    ]);
    to.units.push(unit(TRIGGER, OnChange::Restart, &[path(TRIGGER).into()]));
}
