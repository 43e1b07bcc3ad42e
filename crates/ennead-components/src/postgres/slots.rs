//! What replication slots need on a node, besides Patroni.

use askama::Template;
use ennead_database::superuser::Request;
use ennead_model::OnChange;
use serde_json::json;

use super::SOCKET_DIRECTORY;
use super::plan::USER;
use crate::Declaration;
use crate::action::{file, script, unit};
use crate::render::render;

/// Script that Patroni runs before it stops PostgreSQL.
pub(super) const END_READERS_PATH: &str = "/etc/patroni/end-readers";
const SERVICE_PATH: &str = "/etc/systemd/system/ennead-slots.service";

#[derive(Template)]
#[template(path = "postgres/templates/ennead-slots.service", escape = "none")]
struct Service {
    request: String,
}

/// Adds the service even if the spec has no `slots`: it has to drop the last slot that was removed,
/// and the slots that remain on a former primary.
pub(super) fn add(to: &mut Declaration) {
    let request = json!(Request::KeepSlots).to_string();
    let service = Service { request };
    to.files.extend([
        file(SERVICE_PATH, render(&service)),
        script(END_READERS_PATH, include_str!("templates/end-readers")),
    ]);
    to.units.push(unit("ennead-slots.service", OnChange::Restart, &[SERVICE_PATH.into()]));
}
