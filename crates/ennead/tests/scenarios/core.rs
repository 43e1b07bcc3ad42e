//! The scenario of every `./test`: the life of a small platform, from `up` to `down`.

use std::process::{Command, ExitCode};

use super::checks::Checks;
use super::lab::{TestLab, in_repository, wait_until};
use super::recover::wait_for_a_backup;
use crate::support::{Place, command_output};

const DOCKERFILE: &str =
    "FROM scratch\nCOPY visits /visits\nUSER 65532\nENTRYPOINT [\"/visits\"]\n";

/// As in every preset. Other scenarios start without it.
const ENCRYPTED: &str = "\n[components.disks]\nencrypted = true\n";

pub(super) fn run() -> ExitCode {
    let spec = [include_str!("core.toml"), ENCRYPTED].concat();
    let mut checks = Checks::new(TestLab::new("core", &spec));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.run("a second `up` changes nothing", |lab| {
        let summary = lab.up();
        assert!(summary["changed"] == 0 && summary["healthy"] == true, "{summary}");
    });
    let deployed = checks.run("an application is deployed", deploy);
    checks.after(&deployed, "a request over HTTPS writes a row", |lab| {
        assert_eq!(visit(lab), "1 visits\n");
        assert_eq!(sql(lab, "SELECT count(*) FROM visits"), "1\n");
    });
    checks.after(&deployed, "a second deploy pushes and restarts nothing", |lab| {
        let again = lab.place.ennead(&["deploy"]).expect_code(0).err;
        assert!(again.contains("visits: unchanged") && !again.contains("pushed to"), "{again}");
    });
    checks.run("queries outrank housekeeping, and heartbeats outrank queries", |lab| {
        let nice = "for unit in etcd patroni pgbouncer haproxy prometheus-node-exporter; do \
                    ps -e -o unit:60=,ni= | awk -v unit=$unit.service '$1 == unit { print $2 }' | sort -u; done";
        let seen = lab.on_ok("core-1", nice);
        assert_eq!(seen.split_whitespace().collect::<Vec<_>>(), ["-20", "-10", "-10", "-10", "0"]);
    });
    checks.run("a power loss of the primary loses no write", cut_the_power);
    checks.after(&deployed, "a restore brings a dropped table back", restore);
    checks.run("`down` deletes everything", |lab| {
        lab.place.ennead(&["down", "--yes", "core"]).expect_code(0);
        assert_eq!(lab.place.servers(), []);
        let again = lab.place.ennead(&["down"]).expect_code(0);
        assert!(again.err.contains("nothing"), "{again:?}");
    });
    checks.finish()
}

pub(super) fn deploy(lab: &TestLab) {
    build(&lab.place);
    lab.place.ennead(&["deploy"]).expect_code(0);
}

/// Compiles the example outside its image, where Go has its cache and no base image is needed.
pub(super) fn build(place: &Place) {
    let mut go = Command::new("go");
    go.current_dir(in_repository("examples/apps/visits")).env("CGO_ENABLED", "0");
    go.args(["build", "-buildvcs=false", "-ldflags=-s", "-o"]);
    let built = go.arg(place.path().join("visits/visits")).output().unwrap();
    assert!(built.status.success(), "{built:?}");
    place.put("visits/Dockerfile", DOCKERFILE);
}

fn visit(lab: &TestLab) -> String {
    visit_at(lab.addresses()[0], 60)
}

pub(super) fn visit_at(address: &str, seconds_max: u32) -> String {
    let resolve = format!("app.example.com:443:{address}");
    let url = "https://app.example.com/visits";
    command_output(
        "curl",
        &[
            "-sk",
            "--noproxy",
            "*",
            "--max-time",
            &seconds_max.to_string(),
            "--resolve",
            &resolve,
            "--write-out",
            "%{onerror}curl: %{errormsg} (connected after %{time_connect} s, ended after %{time_total} s)",
            url,
        ],
    )
}

#[track_caller]
pub(super) fn sql(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["psql", "-d", "visits", "--", "-qAtc", text]).expect_code(0).out
}

pub(super) fn cut_the_power(lab: &TestLab) {
    // How long writes stop depends on this machine, so it must not decide the test.
    let primary = lab.primary();
    let drill = ["drill", "power-loss", "--rto-limit", "300", "--json"];
    let report = lab.place.ennead(&drill).expect_code(0).json();
    assert!(report["lost"] == 0 && report["acknowledged"] != 0, "{report}");
    assert_ne!(lab.primary(), primary);
}

fn restore(lab: &TestLab) {
    wait_for_a_backup(lab);
    let before = sql(lab, "INSERT INTO visits DEFAULT VALUES; SELECT count(*) FROM visits");
    let time = sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    sql(lab, "DROP TABLE visits");
    lab.place.ennead(&["restore", "--to", time.trim(), "--yes", "core"]).expect_code(0);
    assert_eq!(sql(lab, "SELECT count(*) FROM visits"), before);
    // A restore ends all connections, so the application has to open new ones.
    wait_until("the application writes again", || visit(lab).ends_with(" visits\n"));
}
