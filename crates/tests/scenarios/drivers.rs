//! Runs the clients in `../drivers` with real sessions and through the pooler. The guide's table
//! must match what they print.

use std::path::PathBuf;
use std::process::Command;

use super::checks::Checks;
use super::lab::{TestLab, in_repository, require_packages};
use ennead_tests::{Answer, as_user};

const APPS: &str = r#"
[components.postgres]
connections = { pooled = 3 }

[apps.plain]
source = "pages"
port = 80
path = "/plain"
replicas = 1
memory_mib = 16
database = "plain"

[apps.pooled]
source = "pages"
port = 80
replicas = 1
memory_mib = 16
database = "pooled"
pooling = "transaction"
"#;

const CA_PATH: &str = "/etc/ennead/ca.pem";

/// Where the drivers stay between runs.
const INSTALLED: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/drivers");

/// Resolves names as the pod does, and runs its arguments in the network namespace `$0`.
const AS_THE_POD: &str = r#"mount --bind resolv.conf /etc/resolv.conf && mount --bind hosts /etc/hosts && exec nsenter --net="$0" "$@""#;

pub(super) fn add(checks: &mut Checks) {
    checks.require("the drivers are installed", |_| {
        require_packages(&["libpostgresql-jdbc-java"]);
        output(as_user(script("install")).arg(INSTALLED));
    });
    checks.require("two applications for drivers replace the others", |lab| {
        let (platform, _) = include_str!("pair.toml").split_once("[apps.").unwrap();
        lab.place.put("ennead.toml", &[platform, APPS].concat());
        lab.expect_up();
        lab.run("deploy --prune").succeeds();
    });

    checks.run("with sessions, drivers do what the guide says", |lab| {
        expect_the_guides_rows(lab, "plain", "sessions");
    });
    checks.run("through the pooler, drivers do what the guide says", |lab| {
        // With a larger pool, the clients could not force a switch from one connection to the
        // other.
        lab.on_ok("rest", "grep '^pooled = .* pool_size=2 ' /etc/ennead-pooler/pgbouncer.ini");
        expect_the_guides_rows(lab, "pooled", "pooler");
    });
    checks.run("a program gets its database's address in a variable and a file", configure);
}

/// Deploys an image with a `VOLUME` and a configuration file, like many third-party images.
fn configure(lab: &TestLab) {
    lab.place.put("pages/Dockerfile", &(lab.place.get("pages/Dockerfile") + "VOLUME /data\n"));
    let refusal = lab.run("deploy plain").err;
    let line = r#"ephemeral = ["/data"]"#;
    assert!(refusal.contains(line), "{refusal}");

    lab.place.put("app.conf", "url = @{env:DSN} $kept");
    let settings = r#"environment = { DSN = "${PGDATABASE}:${PGPASSWORD}" }
        files = { "/etc/app.conf" = "app.conf" }"#;
    lab.place.edit_spec("[apps.plain]", &format!("[apps.plain]\n{line}\n{settings}"));
    lab.run("deploy plain").succeeds();

    let compare = r#"[ "$DSN" = "plain:$PGPASSWORD" ] && [ "$(/ennead/busybox cat /etc/app.conf)" = "url = $DSN \$kept" ]"#;
    lab.place
        .ennead(&["app", "exec", "plain", "--", "/ennead/busybox", "sh", "-c", compare])
        .succeeds();
}

/// Runs the drivers as an application, and compares their rows with the guide's rows for this
/// `mode`.
fn expect_the_guides_rows(lab: &TestLab, app: &str, mode: &str) {
    let in_pod = |command: &[&str]| {
        let exec = [&["app", "exec", app, "--", "/ennead/busybox"], command].concat();
        lab.place.ennead(&exec).succeeds().out
    };

    for path in ["/etc/resolv.conf", "/etc/hosts", CA_PATH] {
        lab.place.put(path.rsplit('/').next().unwrap(), &in_pod(&["cat", path]));
    }
    let variables = in_pod(&["env"]).replace(CA_PATH, "ca.pem");
    let network = find_namespace(in_pod(&["readlink", "/proc/self/ns/net"]).trim());

    let actual = output(
        Command::new("unshare")
            .current_dir(lab.place.path())
            .env_clear()
            .envs(variables.lines().filter_map(|line| line.split_once('=')))
            .env("PATH", std::env::var_os("PATH").unwrap())
            .args(["--mount", "sh", "-c", AS_THE_POD])
            .args([network, script("run")])
            .args([INSTALLED, mode]),
    );

    let promised = rows_of_the_guide(mode);
    assert!(actual.out == promised, "the guide:\n{promised}seen:\n{}{}", actual.out, actual.err);
}

fn rows_of_the_guide(mode: &str) -> String {
    let guide = std::fs::read_to_string(in_repository("docs/guide/database.md")).unwrap();
    let (_, section) = guide.split_once("# Sessions or a pooler\n").unwrap();
    let section = section.split("\n#").next().unwrap();
    section.split_inclusive('\n').filter(|line| line.starts_with(&format!("| {mode} |"))).collect()
}

/// Returns a path on this machine for a network namespace such as `net:[4026532001]`.
fn find_namespace(name: &str) -> PathBuf {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let mut paths = processes.map(|process| process.path().join("ns/net"));
    let path = paths.find(|path| path.read_link().is_ok_and(|link| link.as_os_str() == name));
    path.unwrap_or_else(|| panic!("no process is in {name}"))
}

fn script(name: &str) -> PathBuf {
    in_repository("crates/tests/drivers").join(name)
}

#[track_caller]
fn output(command: &mut Command) -> Answer {
    Answer::from(command.output().unwrap()).succeeds()
}
