//! The schedule of a repository: a full backup and a restore test each week, and differential
//! backups on other days.

use askama::Template;
use ennead_model::{Node, OnChange};

use super::arguments::Keep;
use super::disk_or_bucket::Store;
use super::names::{KEEP_SERVICE, TEST_SERVICE};
use crate::action::{file, unit};
use crate::render::render;
use crate::{Context, Declaration};

/// The timer of the weekly full backup into a node's own repository; database nodes have no such
/// timer.
pub const FULL_TIMER_PATH: &str = "/etc/systemd/system/ennead-backup-full.timer";
const UNITS: &str = "/etc/systemd/system";

#[derive(Template)]
#[template(path = "backup/templates/ennead-backup@.service", escape = "none")]
struct Service {
    order: String,
}

#[derive(Template)]
#[template(path = "backup/templates/backup.timer", escape = "none")]
struct Timer<'a> {
    description: &'a str,
    unit: &'a str,
    days: &'a str,
    hour: usize,
}

const KEEP_TIMER_NAME: &str = "ennead-backup-keep.timer";
/// Runs often: if a database node destroys the repository, the WAL that arrived since the last run
/// is lost.
const KEEP_TIMER: &str =
    "# Written by ennead.\n[Timer]\nOnCalendar=*:0/5\n\n[Install]\nWantedBy=timers.target\n";

#[derive(Template)]
#[template(path = "backup/templates/ennead-backup-keep.service", escape = "none")]
struct KeepService {
    order: String,
}

/// Returns the hour (UTC) at which backups into the repository with this number start. Backups into
/// different repositories start hours apart, because pgBackRest allows only one backup of a
/// database at a time.
pub(crate) fn hour(repository_number: usize) -> usize {
    (3 * repository_number - 2) % 24
}

/// Returns the timer of the restore test of a repository whose backups start at `hour`.
pub(crate) fn restore_test_timer(hour: usize) -> String {
    // Half a day apart from those backups, so that they do not run at the same time.
    let hour = (hour + 12) % 24;
    render(&Timer { description: "Weekly proof of backups", unit: TEST_SERVICE, days: "Sun", hour })
}

/// Returns the timers of a node that makes only the backups in the bucket.
pub(crate) fn bucket_timers() -> [String; 3] {
    let timer = |kind: &str| format!("{}-{kind}.timer", Store::S3.units());
    [timer("full"), timer("diff"), KEEP_TIMER_NAME.to_owned()]
}

pub(crate) fn add_schedule(store: Store, stanza: &str, hour: usize, declaration: &mut Declaration) {
    // systemd replaces `%i` with the kind in the unit's name.
    let order = serde_json::json!({ "kind": "%i", "stanza": stanza, "store": store });
    let service = Service { order: order.to_string() };
    declaration.files.push(file(&format!("{UNITS}/{}@.service", store.units()), render(&service)));

    for (kind, days, description) in
        [("full", "Sun", "Weekly full backup"), ("diff", "Mon..Sat", "Daily backup")]
    {
        let name = format!("{}-{kind}.timer", store.units());
        let path = format!("{UNITS}/{name}");
        let timer = Timer { description, unit: &store.service(kind), days, hour };
        declaration.files.push(file(&path, render(&timer)));
        declaration.units.push(unit(&name, OnChange::Restart, &[path.into()]));
    }
}

/// Adds the units that keep copies of a repository's files where database nodes cannot change them,
/// and that start a backup if WAL or a backup is missing.
pub(crate) fn add_keeping(
    context: &Context<'_>,
    node: &Node,
    stores: Vec<Store>,
    declaration: &mut Declaration,
) {
    let (repository, stanza) = (node.name.to_string(), context.fleet.platform.clone());
    let days = context.options.backup.retention_days;
    let order = Keep { repository, stanza, stores, days };
    let order = serde_json::to_string(&order).expect("plain data becomes JSON");

    let (name, path) = (KEEP_TIMER_NAME, format!("{UNITS}/{KEEP_TIMER_NAME}"));
    declaration.files.extend([
        file(&format!("{UNITS}/{KEEP_SERVICE}"), render(&KeepService { order })),
        file(&path, KEEP_TIMER),
    ]);
    declaration.units.push(unit(name, OnChange::Restart, &[path.into()]));
}
