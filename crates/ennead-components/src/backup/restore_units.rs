//! Files and units to restore backups on a node: for restore tests, and for copies to inspect.

use askama::Template;
use ennead_host::Agent;
use ennead_model::{Node, NodeAction, OnChange};

use super::arguments::Prove;
use super::names::{
    COPY_DIR, COPY_END, COPY_END_LATER, COPY_PORT, SCRATCH_ACCOUNT, SCRATCH_HOME,
    SCRATCH_ON_OWN_DISK, SCRATCH_SETTINGS_PATH, TEST_DIR, TEST_LATER, TEST_SERVICE,
};
use super::restore_nodes;
use super::schedule::restore_test_timer;
use crate::action::{directory, file, run_unless, unit, unit_off};
use crate::render::render;
use crate::wal_archive::is_repository;
use crate::{Context, Declaration};

const PROVE_TIMER: &str = "ennead-backup-prove.timer";
const PROVE_TIMER_PATH: &str = "/etc/systemd/system/ennead-backup-prove.timer";
const PROVE_PATH: &str = "/etc/systemd/system/ennead-backup-prove.service";
const COPY_END_PATH: &str = "/etc/systemd/system/ennead-copy-end.service";
const COPY_TIMER_PATH: &str = "/etc/systemd/system/ennead-copy-end.timer";
/// Removes a copy after a day. The timer starts together with the copy, never at boot. Each
/// restore restarts it two or three times, and by default it would fail at the sixth in 10 s.
const COPY_TIMER: &str =
    "# Written by ennead.\n[Unit]\nStartLimitIntervalSec=0\n[Timer]\nOnActiveSec=1d\n";
/// Settings for systemd-tmpfiles, which removes leftovers at boot, for example after a power
/// failure.
const CLEAN_PATH: &str = "/etc/tmpfiles.d/ennead-backup.conf";

/// Memory for the caches of a restore test and a copy that run at the same time, in MiB.
const MEMORY_MIB: u32 = 2 * 128;
/// Memory of one session that checks indexes, in MiB: `checker.sql` allows 256, besides its caches.
const JOB_MIB: u64 = 320;
/// More sessions than this only wait for the disk.
const JOBS_MAX: u64 = 8;
const RELOAD_DEADLINE_S: u32 = 300;

#[derive(Template)]
#[template(path = "backup/templates/ennead-backup-prove.service", escape = "none")]
struct ProveService<'a> {
    order: String,
    later: &'a str,
    dir: &'a str,
}

#[derive(Template)]
#[template(path = "backup/templates/ennead-copy-end.service", escape = "none")]
struct CopyEnd<'a> {
    user: &'a str,
    version: u32,
    dir: &'a str,
}

/// Adds the files and units for restore tests and copies. `hour` (UTC) is when the repository's
/// full backup starts.
pub(crate) fn add_copies(
    context: &Context<'_>,
    node: &Node,
    hour: usize,
    declaration: &mut Declaration,
) {
    let version = context.options.postgres.version;
    let order = Prove { stanza: context.fleet.platform.clone(), version, jobs: jobs(node) };
    let order = serde_json::to_string(&order).expect("plain data becomes JSON");

    let copy_end = CopyEnd { user: SCRATCH_ACCOUNT, version, dir: COPY_DIR };
    let later = format!("# Written by ennead.\n[Timer]\nUnit={TEST_SERVICE}\nOnActiveSec=1h\n");
    let clean = [COPY_DIR, TEST_DIR, SCRATCH_ON_OWN_DISK].map(|dir| format!("R! {dir}\n")).concat();
    let settings = serde_json::json!(restore_nodes::settings(context.fleet, node));

    if is_repository(node) {
        crate::postgres::add_software(declaration, context);
        // The distribution's default cluster, which is not used here.
        declaration.units.push(unit_off("postgresql.service"));
    }

    declaration.data.push(SCRATCH_HOME.to_owned());
    declaration.before_move.push(end_before_move());
    declaration.memory_mib += MEMORY_MIB;
    let (name, home) = (SCRATCH_ACCOUNT.to_owned(), "/nonexistent".into());
    declaration.users.push(NodeAction::User { name, home, groups: Vec::new() });
    declaration.directories.push(directory(SCRATCH_HOME, "root", "root", 0o755));

    // No certificate of the platform opens it: each restore has a key of its own.
    let databases = crate::action::peers(&[ennead_model::components::POSTGRES]);
    declaration.ports.push(crate::action::tcp(COPY_PORT, databases, "the copy"));

    declaration.files.extend([
        file(PROVE_PATH, render(&ProveService { order, later: TEST_LATER, dir: TEST_DIR })),
        file(PROVE_TIMER_PATH, restore_test_timer(hour)),
        file(COPY_END_PATH, render(&copy_end)),
        file(COPY_TIMER_PATH, COPY_TIMER),
        file(&format!("/etc/systemd/system/{TEST_LATER}"), later),
        file(CLEAN_PATH, format!("# Written by ennead.\n{clean}")),
        file(SCRATCH_SETTINGS_PATH, format!("{settings:#}\n")),
    ]);
    declaration.prepare.push(load_units());
    declaration.units.push(unit(PROVE_TIMER, OnChange::Restart, &[PROVE_TIMER_PATH.into()]));
}

/// Ends the restore tests of a database node that may have run them until now.
pub(crate) fn remove_copies(declaration: &mut Declaration) {
    declaration.files.push(NodeAction::Absent { path: SCRATCH_SETTINGS_PATH.into() });
    declaration.units.push(unit_off(PROVE_TIMER));
}

/// Returns how many sessions check a database at a time. Together with the restored server, they
/// have a quarter of the memory, and beside a database, half of the CPUs.
fn jobs(node: &Node) -> u64 {
    let cpus = u64::from(if is_repository(node) { node.cores } else { node.cores / 2 });
    let fitting = ((node.memory_bytes >> 20) / 4).saturating_sub(MEMORY_MIB.into()) / JOB_MIB;
    cpus.min(fitting).clamp(1, JOBS_MAX)
}

/// Returns the action that makes systemd read the changed units that no order names, because only
/// restores start them. It keeps them in memory while a timer runs.
fn load_units() -> NodeAction {
    let units = [COPY_END, COPY_END_LATER, TEST_LATER].join(" ");
    let are_current =
        format!("! systemctl show --property=NeedDaemonReload {units} | grep -q =yes");
    run_unless(&["systemctl", "daemon-reload"], &["sh", "-c", &are_current], RELOAD_DEADLINE_S)
}

/// Returns the action that ends the test and the copy if they are mounted in a directory that is
/// about to move.
fn end_before_move() -> NodeAction {
    let end = format!("systemctl stop {TEST_SERVICE} && systemctl start {COPY_END}");
    let is_unused = format!("! grep -q ' {SCRATCH_HOME}/' /proc/self/mounts");
    let stays = format!("{is_unused} || {} {SCRATCH_HOME}", Agent::DisksAreMoved);
    run_unless(&["sh", "-c", &end], &["sh", "-c", &stays], crate::COPY_DEADLINE_S)
}
