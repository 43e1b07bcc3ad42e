//! Ordinary work wakes nobody, and operators see what happens.

use std::collections::BTreeSet;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use serde_json::Value;

use super::checks::Checks;
use super::core::{build, visit_at};
use super::lab::{TestLab, wait_until};
use super::recover::wait_for_a_backup;

const DASHBOARD: &str = r#"{"uid": "visits", "title": "Visits", "panels": [{"type": "stat", "title": "Rows",
    "targets": [{"expr": "sum(pg_stat_database_tup_inserted{datname='visits'})"}]}]}"#;

pub(super) fn add(checks: &mut Checks) {
    checks.require("no alert fires in two deploys and a switchover", |lab| {
        let fired = alerts_during(lab, || {
            (0..20).for_each(|_| drop(visit_at(&lab.address(), 10)));
            build(&lab.place);
            let dockerfile = lab.place.get("visits/Dockerfile");
            let deploy = |edition: &str| {
                lab.place.put("visits/Dockerfile", &format!("{dockerfile}ENV EDITION={edition}\n"));
                lab.run("deploy visits").succeeds();
            };

            // The switchover cuts this version's sessions.
            lab.place.edit_spec("pooling =", "# pooling =");
            deploy("first");
            lab.run("database switchover").succeeds();
            (0..5).for_each(|_| drop(visit_at(&lab.address(), 10)));

            lab.place.edit_spec("# pooling =", "pooling =");
            deploy("second");
        });
        assert_eq!(fired, BTreeSet::new());
    });

    let updated = checks.around_drill(
        "an update that reboots every node fires no alert and fails no request",
        "update-under-load --app visits",
        |lab, drill| {
            for (_, node, _) in lab.place.servers() {
                lab.on_ok(&node, "rm -f /etc/apt/sources.list.d/*; : > /etc/apt/sources.list");
            }
            assert_eq!(alerts_during(lab, || drop(drill())), BTreeSet::new());
        },
    );

    checks.run("`status` fits into 100 columns", |lab| {
        wait_until("`status` is content", || lab.run("status").code == 0);
        let status = lab.run("status").out;
        assert!(
            status.lines().all(|it| it.len() <= 100) && status.contains("postgres:primary"),
            "{status}"
        );
    });

    checks.after(&updated, "the report has what was recorded, and says what was not", |lab| {
        lab.run("audit report").succeeds();
        let page = lab.place.get("report.html");
        for part in [
            "<td>Database, writes</td><td>this year",
            "<td>Application visits</td><td>this month",
            "<tr><td>visits</td>",
            "Application visits: unknown before",
            "<td>deploy visits",
            "<td>update",
            "/var/lib/postgresql",
            "There is no record",
        ] {
            assert!(page.contains(part), "no {part} in {page}");
        }
    });

    checks.run("every panel of every dashboard has data", |lab| {
        wait_for_a_backup(lab);
        lab.place.put("visits/dashboard.json", DASHBOARD);
        let load =
            lab.place.start(&["drill", "load", "/visits", "--rate", "600", "--seconds", "600"]);
        let _cache = lab.place.start(&["redis-cli", "-r", "600", "-i", "1", "get", "something"]);
        lab.with_a_console(|browse| browse("dashboards.mjs", "visits"));
        let fired = alerts_during(lab, || ());
        // A killed drill would hold unattended updates back for a day.
        load.interrupt();
        load.end();
        assert_eq!(fired, BTreeSet::new());
    });
}

/// Returns the alerts above `info` that would have notified somebody.
fn alerts_during(lab: &TestLab, work: impl FnOnce()) -> BTreeSet<String> {
    let (working, ended) = channel::<()>();
    let watch = move || {
        let (mut fired, mut answers) = (BTreeSet::new(), 0);
        loop {
            let is_last =
                ended.recv_timeout(Duration::from_secs(5)) != Err(RecvTimeoutError::Timeout);

            if let Ok(alerts) = serde_json::from_str::<Vec<Value>>(&lab.run("alerts --json").out) {
                // All servers of the lab report the CPUs of this machine, which really are busy.
                let alerts =
                    alerts.iter().filter(|it| it["severity"] != "info" && it["name"] != "CpuBusy");
                fired.extend(alerts.map(|it| it["summary"].to_string()));
                answers += 1;
            }

            if is_last {
                assert!(answers > 0, "the alerts cannot be read");
                return fired;
            }
        }
    };

    std::thread::scope(|scope| {
        let watching = scope.spawn(watch);
        work();
        drop(working);
        watching.join().unwrap()
    })
}
