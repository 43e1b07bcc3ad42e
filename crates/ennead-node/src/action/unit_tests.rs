//! Units run with their current files, even if a run is killed between writing a file and the
//! restart.

use ennead_host::FakeHost;
use ennead_host::fake::{Ran, output};
use ennead_model::ComponentName;

use super::*;
use crate::state::StateDirectory;

const CONF: &str = "/etc/etcd/etcd.conf";

/// A host whose systemd knows one unit, with this load state, active state and file state.
fn machine(load: &str, active: &str, file: &str) -> FakeHost {
    let properties = format!(
        "LoadState={load}\nActiveState={active}\nUnitFileState={file}\nNeedDaemonReload=no\n"
    );
    FakeHost::new("n1")
        .answer("systemctl", 0, "")
        .answer("systemctl show", 0, &properties)
        .file(CONF, "a")
}

async fn apply(host: &FakeHost, on_change: OnChange) -> Result<Done, Problem> {
    let state = StateDirectory::without_locks("/var/lib/ennead");
    let component = ComponentName::new("etcd").unwrap();
    let watches = [Utf8PathBuf::from(CONF)];
    let wanted = DesiredUnit {
        name: "etcd.service",
        enabled: true,
        running: true,
        on_change,
        watches: &watches,
    };
    ensure(Place { host, state: &state, component: &component }, &wanted).await
}

fn verbs(host: &FakeHost) -> Vec<String> {
    let lines = host.lines().into_iter().filter(|line| !line.starts_with("systemctl show"));
    lines.map(|line| line.split(' ').nth(1).unwrap_or_default().to_owned()).collect()
}

#[tokio::test]
async fn a_stopped_unit_is_enabled_and_started() {
    let host = machine("loaded", "inactive", "disabled");
    // A unit in memory keeps its old state until systemd reads the files again.
    assert_eq!(apply(&host, OnChange::Restart).await, Ok(Done::Changed));
    assert_eq!(verbs(&host), ["enable", "daemon-reload", "start"]);
}

#[tokio::test]
async fn a_running_unit_gets_its_priority_without_a_restart() {
    let state =
        "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nMainPID=7\nNice=-20\n";
    let stat = |nice| format!("7 (a) b) S{} {nice}{}", " 0".repeat(15), " 0".repeat(33));
    let host = FakeHost::new("n1")
        .answer("systemctl show", 0, state)
        .answer("ps", 0, "  7 etcd.service\n  8 kubernetes-etcd.service\n 19 etcd.service\n")
        .answer("renice", 0, "")
        .file("/proc/7/stat", stat(0));

    assert_eq!(apply(&host, OnChange::Nothing).await, Ok(Done::Changed));
    assert_eq!(host.lines().last().unwrap(), "renice --priority -20 --pid 7 19");

    host.put("/proc/7/stat", stat(-20));
    assert_eq!(apply(&host, OnChange::Nothing).await, Ok(Done::Unchanged));
}

#[tokio::test]
async fn a_running_unit_is_left_alone_until_its_files_change() {
    let host = machine("loaded", "inactive", "enabled");
    apply(&host, OnChange::Restart).await.unwrap();

    let running = machine("loaded", "active", "enabled");
    running.put(
        "/var/lib/ennead/units/etcd.service",
        host.text("/var/lib/ennead/units/etcd.service").unwrap(),
    );
    assert_eq!(apply(&running, OnChange::Restart).await, Ok(Done::Unchanged));
    assert!(verbs(&running).is_empty());

    for (on_change, verb) in [
        (OnChange::Restart, Some("restart")),
        (OnChange::Reload, Some("reload-or-restart")),
        (OnChange::Nothing, None),
    ] {
        running.forget();
        running.put(CONF, format!("changed for {on_change:?}"));
        let done = Done::changed(verb.is_some());
        assert_eq!(apply(&running, on_change).await, Ok(done));
        assert_eq!(verbs(&running), verb.into_iter().collect::<Vec<_>>());
        assert_eq!(apply(&running, on_change).await, Ok(Done::Unchanged));
    }
}

#[tokio::test]
async fn a_run_killed_between_file_and_restart_is_completed_by_the_next() {
    let host = machine("loaded", "active", "enabled");
    apply(&host, OnChange::Restart).await.unwrap();
    host.put(CONF, "new");

    // The run is killed before the restart, which a failing systemctl simulates.
    host.set_answer("systemctl restart", output(137, "", ""));
    assert!(apply(&host, OnChange::Restart).await.is_err());

    host.clear_answer("systemctl restart");
    host.forget();
    assert_eq!(apply(&host, OnChange::Restart).await, Ok(Done::Changed));
    assert_eq!(verbs(&host), ["restart"]);

    host.forget();
    assert_eq!(apply(&host, OnChange::Restart).await, Ok(Done::Unchanged));
}

#[tokio::test]
async fn a_new_unit_file_is_loaded_first() {
    let host = FakeHost::new("n1").file(CONF, "a").answer("systemctl", 0, "");
    host.set_answer("systemctl show", output(0, "LoadState=not-found\nActiveState=inactive\n", ""));
    let loaded = "LoadState=loaded\nActiveState=inactive\nUnitFileState=disabled\n";
    host.set_answer("systemctl show", output(0, loaded, ""));
    host.set_answer("systemctl show", output(0, &loaded.replace("disabled", "enabled"), ""));

    assert_eq!(apply(&host, OnChange::Restart).await, Ok(Done::Changed));
    assert_eq!(verbs(&host), ["daemon-reload", "enable", "start"]);
}

#[tokio::test]
async fn the_changed_service_of_an_unchanged_timer_is_loaded() {
    let host = FakeHost::new("n1").file(CONF, "a").answer("systemctl", 0, "");
    let timer = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nTriggers=a.service\n";
    for answer in [timer, "LoadState=loaded\nNeedDaemonReload=yes\n", timer] {
        host.set_answer("systemctl show", output(0, answer, ""));
    }

    apply(&host, OnChange::Restart).await.unwrap();
    assert_eq!(verbs(&host)[0], "daemon-reload");
}

#[tokio::test]
async fn a_failed_start_reports_the_journal_on_one_line() {
    let host = machine("loaded", "failed", "enabled").respond(|ran: &Ran| {
        ran.line.starts_with("journalctl").then(|| output(0, "bind: in use\nexit 1\n", ""))
    });
    host.set_answer("systemctl start", output(1, "", "Job for etcd.service failed.\nSee more"));

    let problem = apply(&host, OnChange::Restart).await.unwrap_err();
    assert_eq!(
        problem.error,
        "systemctl start etcd.service failed: Job for etcd.service failed.; \
         its journal: bind: in use | exit 1"
    );
    assert!(verbs(&host).contains(&"reset-failed".to_owned()));
}

#[tokio::test]
async fn a_missing_unit_is_reported() {
    let host = machine("not-found", "inactive", "");
    let problem = apply(&host, OnChange::Nothing).await.unwrap_err();
    assert_eq!(problem.error, "there is no unit etcd.service");
}

#[tokio::test]
async fn several_units_need_one_query() {
    let properties = "LoadState=loaded\nActiveState=active\nUnitFileState=static\n\n\
                LoadState=not-found\nActiveState=inactive\nUnitFileState=\n";
    let host = FakeHost::new("n1").answer("systemctl show", 0, properties);

    let states = show_units(&host, &["a.service", "b.service"]).await.unwrap();
    assert!(states["a.service"].is_active() && states["a.service"].is_enabled());
    assert!(!states["b.service"].exists());
}

#[tokio::test]
async fn only_units_that_the_lists_omit_are_shown() {
    let loaded = "a.service loaded failed failed A\nb@1.service loaded active running B\n";
    let host = FakeHost::new("n1")
        .answer("systemctl list-units", 0, loaded)
        .answer("systemctl list-unit-files", 0, "a.service disabled enabled\n")
        .answer(
            "systemctl show",
            0,
            "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n",
        );

    let states = list_units(&host, &["a.service", "b@1.service"]).await.unwrap();
    assert_eq!((states["a.service"].word(), states["a.service"].is_enabled()), ("failed", false));
    assert!(states["b@1.service"].is_active() && states["b@1.service"].is_enabled());
    assert!(host.lines().last().unwrap().ends_with("-- b@1.service"), "{:?}", host.lines());
}
