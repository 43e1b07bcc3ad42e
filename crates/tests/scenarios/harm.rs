//! Tests problems that operators encounter: drift, full disks, nodes that do not answer or have
//! another host key, and specs that would lose data.

use super::checks::Checks;
use super::lab::{Platform, TestLab, wait_until};
use super::secrets::expect_no_secret_outside;
use super::system::{a_missing_package_is_installed, an_old_c_library_is_named};
use ennead_tests::{Exit, larger_seed};

/// A fourth server with a replica but without a vote in etcd.
const REPLICA: &str = r#"
[tiers.data]
server_type = "cx33"
components = ["postgres", "pgbouncer"]

[nodes.seed-4]
site = "main"
tier = "data"
address = "10.1.0.14"
"#;

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&larger_seed()));
    checks.require("the platform comes up", TestLab::expect_up);

    checks.run("piped input arrives whole", piped_input_arrives_whole);
    checks.run("many commands in a row do not shut the operator out", run_many_commands);
    let elsewhere = checks.run(
        "a directory without secrets is refused",
        another_directory_without_the_secrets_changes_nothing,
    );
    checks.run("one change at a time", one_change_at_a_time);
    checks
        .run("applications get a database", applications_get_a_database_and_survive_a_dead_pooler);

    let added = checks.run("a member is added", a_member_is_added);
    checks.run("health checks let Patroni finish its answers", expect_whole_answers);
    checks.run("older secrets are refused", older_secrets_are_refused);
    checks
        .run("a replica without WAL is copied again", a_replica_whose_wal_is_gone_is_copied_again);

    checks.run("drift is put back", drift_is_put_back);
    checks.run("clusters without a leader are repaired", clusters_without_a_leader_are_repaired);
    checks.run("a full disk is named", a_full_disk_is_named_and_recovered_from);
    checks.run("a missing package is installed", a_missing_package_is_installed);
    checks.run("an old C library is named", an_old_c_library_is_named);
    checks.run("another host key is refused", another_host_key_is_refused);
    checks.run("a silent node is waited for", a_silent_node_is_waited_for);
    checks.after(
        &added,
        "a dropped node keeps its data",
        a_dropped_node_keeps_its_data_until_its_loss_is_permitted,
    );

    checks.include(super::update::add);
    checks.run("no secret is where others could read it", expect_no_secret_outside);
    checks.after(&elsewhere, "after `lab down`, another directory starts afresh", |lab| {
        for command in ["down", "up"] {
            lab.place.ennead(&["lab", command]).succeeds();
        }
        lab.run("--spec elsewhere/ennead.toml up").succeeds();
    });

    checks
}

/// sshd refuses an address that often connects without logging in.
fn run_many_commands(lab: &TestLab) {
    for _ in 0..40 {
        lab.on_ok("seed-1", "true");
    }

    // Open connections still work then, so only the log shows it.
    let log = lab.on_ok("seed-1", "journalctl --unit ssh --output cat");
    assert!(!log.contains("penalty"), "{log}");
}

/// Each answer that is cut off costs CPU time, and 45 lines in the log. A busy machine cuts a few.
fn expect_whole_answers(lab: &TestLab) {
    for node in ["seed-1", "seed-2", "seed-3"] {
        let log = lab.on_ok(node, "journalctl --unit patroni --output cat");
        let cut = log.matches("in write_response").count();
        assert!(cut < 20, "{cut} answers of {node} were cut off");
    }
}

fn piped_input_arrives_whole(lab: &TestLab) {
    for bytes in [10, 50_000_000] {
        let input = "x".repeat(bytes);
        let answer = lab.place.ennead_with_input(&["ssh", "seed-1", "--", "wc", "-c"], &input);
        assert_eq!(answer.succeeds().out.trim(), bytes.to_string());
    }
}

fn another_directory_without_the_secrets_changes_nothing(lab: &TestLab) {
    let elsewhere = lab.place.path().join("elsewhere");
    std::fs::create_dir(&elsewhere).unwrap();
    std::fs::write(elsewhere.join("ennead.toml"), larger_seed()).unwrap();
    let other_spec = ["--spec", "elsewhere/ennead.toml"];

    for command in ["plan", "up"] {
        let answer =
            lab.place.ennead(&[&other_spec[..], &[command]].concat()).fails_with(Exit::Usage);
        answer.expect_error("secrets are not here").expect_hint("ennead.secrets.age");
        assert_eq!(std::fs::read_dir(&elsewhere).unwrap().count(), 1, "no new secrets are made");
    }

    // The error is the same if another command has already created new secrets there.
    lab.place.ennead(&[&other_spec[..], &["secret", "list"]].concat()).succeeds();
    let answer = lab.place.ennead(&[&other_spec[..], &["up"]].concat()).fails_with(Exit::Usage);
    answer.expect_error("secrets are not here");
}

fn one_change_at_a_time(lab: &TestLab) {
    lab.on_ok("seed-2", "systemctl stop pgbouncer");
    let mut first = lab.place.start(&["up"]);
    first.wait_for("steps, generation");

    let second = lab.run("up").fails_with(Exit::Blocked);
    second.expect_error("`up` by").expect_hint("--wait");
    let waited = lab.run("up --wait --json").succeeds().json();
    assert_eq!(waited["changed"], 0, "{waited}");

    first.end().succeeds();
}

fn applications_get_a_database_and_survive_a_dead_pooler(lab: &TestLab) {
    let url = lab.run("database create reports").succeeds().out;
    lab.run("database create reports").fails_with(Exit::Usage).expect_error("already");
    // This name would take over the role with which replicas log in.
    lab.run("database create replicator").fails_with(Exit::Usage).expect_error("role");

    let write = format!("psql '{}' -qAtc 'create table if not exists t(); select 7'", url.trim());
    assert_eq!(lab.on_ok("seed-3", &write), "7\n");
    nobody_logs_in_without_the_password(lab, url.trim());

    // `pg_dump` starts with this statement. The pooler reuses the connection for the next client.
    let begin = "select pg_catalog.set_config('search_path', '', false)";
    let path = "show search_path";
    let both = format!("psql '{0}' -qAtc \"{begin}\"; psql '{0}' -qAtc '{path}'", url.trim());
    assert_eq!(lab.on_ok("seed-3", &both), "\n\"$user\", public\n");

    let primary = &lab.primary();
    lab.on_ok(primary, "systemctl mask --now pgbouncer");
    wait_until("writes bypass the pooler", || lab.on("seed-3", &write).code == 0);
    lab.on_ok(primary, "systemctl unmask pgbouncer; systemctl start pgbouncer");

    let answer = lab.place.ennead(&["psql", "--", "-Atc", "drop database reports with (force)"]);
    answer.succeeds();
    lab.expect_settled();
}

/// Tries to log in with every role, and with one that does not exist, at the pooler, the load
/// balancer and PostgreSQL itself.
fn nobody_logs_in_without_the_password(lab: &TestLab, url: &str) {
    let (_, login) = url.split_once("://").unwrap();
    let (login, _) = login.split_once('@').unwrap();
    let roles = "cd /; runuser -u postgres -- psql -Atc 'select rolname from pg_roles'";
    let mut tries = vec![login.to_owned()];
    for role in lab.on_ok("seed-1", roles).lines().chain(["nobody"]) {
        tries.extend([format!("{role}:"), format!("{role}:wrong")]);
    }

    let input = format!("{}\n---\n{}", include_str!("login.py"), tries.join("\n"));
    let script = "import sys; code, _, tries = sys.stdin.read().partition('\\n---\\n'); exec(code); main(tries)";
    let answer =
        lab.place.ennead_with_input(&["ssh", "seed-3", "--", "python3", "-c", script], &input);
    let logged_in = answer.succeeds().out;

    // Only the role with the right password can log in, at each of the three ports.
    let role = login.split(':').next().unwrap();
    let expected: String = [5000, 6432, 5432].map(|port| format!("{role} at {port}\n")).concat();
    assert_eq!(logged_in, expected);
}

fn a_member_is_added(lab: &TestLab) {
    lab.place.put("ennead.toml", &format!("{}{REPLICA}", larger_seed()));
    lab.up();
    let roles = lab.roles("postgres");
    assert!(roles.iter().any(|it| it.0 == "seed-4" && it.1 == "replica"), "{roles:?}");
    lab.expect_settled();
}

fn older_secrets_are_refused(lab: &TestLab) {
    let keys = || {
        let files = "/root/.ssh/authorized_keys /etc/ssh/ssh_host_ed25519_key.pub";
        lab.on_ok("seed-1", &format!("cat {files}")).lines().map(str::to_owned).collect::<Vec<_>>()
    };

    let leaked = keys();
    lab.run("secret rotate --all --yes").succeeds();
    assert!(keys().iter().all(|key| !leaked.contains(key)), "nodes still accept a leaked key");

    let vault = lab.place.path().join("ennead.secrets.age");
    let older = std::fs::read(&vault).unwrap();
    lab.run("secret rotate postgres-app").succeeds();
    lab.up();

    let newer = std::fs::read(&vault).unwrap();
    std::fs::write(&vault, older).unwrap();
    let answer = lab.run("up").fails_with(Exit::Blocked);
    answer.expect_error("older than the secrets").expect_hint("--allow-older");

    std::fs::write(&vault, newer).unwrap();
    lab.expect_settled();
}

/// Makes the primary delete WAL that a stopped replica still needs: sets small limits, and writes
/// more than they allow it to keep.
const FORGET: &str = r#"cd /; sql() { runuser -u postgres -- psql -qAtc "$1"; }
sql "alter system set max_slot_wal_keep_size = '1MB'"; sql "alter system set wal_keep_size = 0"
sql "alter system set min_wal_size = '32MB'"; sql "select pg_reload_conf()"; sql "create table filler (t text)"
for _ in 1 2 3 4 5 6 7 8; do
  sql "insert into filler select repeat('x', 900) from generate_series(1, 9000)"; sql "select pg_switch_wal()"
done
sql "drop table filler"; sql checkpoint; sql checkpoint
sql "alter system reset all"; sql "select pg_reload_conf()""#;

fn a_replica_whose_wal_is_gone_is_copied_again(lab: &TestLab) {
    let roles = lab.roles("postgres");
    let find = |role: &str| roles.iter().find(|it| it.1 == role).unwrap().0.clone();
    let (primary, replica) = (find("primary"), find("replica"));

    lab.on_ok(&replica, "systemctl stop patroni");
    lab.on_ok(&primary, FORGET);
    lab.on_ok(&replica, "systemctl start patroni");

    let gone = "journalctl --identifier postgres --grep 'segment .* has already been removed'";
    wait_until("the replica requests deleted WAL", || lab.on(&replica, gone).code == 0);

    // The timer would do this within a minute.
    lab.on_ok(&replica, "systemctl is-active ennead-rejoin.timer && systemctl start ennead-rejoin");
    let follows = "cd /; runuser -u postgres -- psql -d app -Atc \"SELECT to_regclass('public.kept') IS NULL\"";
    lab.sql_on(&primary, "CREATE TABLE public.kept ()");
    wait_until("it follows without `up`", || lab.on(&replica, follows).out.trim() == "f");
    lab.sql_on(&primary, "DROP TABLE public.kept");

    lab.up();
    lab.expect_settled();
}

fn drift_is_put_back(lab: &TestLab) {
    let started = "systemctl show -P ActiveEnterTimestampMonotonic pgbouncer";
    let before = lab.on_ok("seed-1", started);
    lab.on_ok("seed-1", "echo '# drifted' >> /etc/haproxy/haproxy.cfg; systemctl stop pgbouncer");

    lab.run("plan").succeeds().prints("/etc/haproxy/haproxy.cfg has other content");

    let summary = lab.up();
    assert!(summary["changed"].as_u64().unwrap() >= 2, "{summary}");
    assert!(!lab.on_ok("seed-1", "cat /etc/haproxy/haproxy.cfg").contains("drifted"));
    assert_ne!(lab.on_ok("seed-1", started), before, "the unit that was stopped runs again");
    lab.expect_settled();
}

/// No member becomes healthy on its own, so `up` must repair the second without waiting for the
/// first.
fn clusters_without_a_leader_are_repaired(lab: &TestLab) {
    // The primary stops last, so it is the only one that may lead again.
    let mut members = lab.roles("postgres");
    members.sort_by_key(|(_, role)| role == "primary");
    for (node, _) in &members {
        lab.on_ok(node, "echo '# drifted' >> /etc/patroni/config.yml; systemctl stop patroni");
    }
    for node in ["seed-1", "seed-2", "seed-3"] {
        lab.on_ok(node, "echo '# drifted' >> /etc/default/etcd; systemctl stop etcd");
    }

    lab.up();
    lab.expect_settled();
}

fn a_full_disk_is_named_and_recovered_from(lab: &TestLab) {
    lab.on_ok(
        "seed-1",
        "set -e; cp -a /etc/haproxy /root/kept; mount -t tmpfs -o size=256k none /etc/haproxy; \
         cp -a /root/kept/. /etc/haproxy; echo '# drifted' >> /etc/haproxy/haproxy.cfg; \
         head -c 1M /dev/zero > /etc/haproxy/fills 2>/dev/null || true",
    );

    let answer = lab.run("up").fails_with(Exit::ApplyFailed);
    let answer = answer.expect_error("seed-1").expect_error("/etc/haproxy/haproxy.cfg");
    answer.expect_error("No space left").expect_hint("df -h");

    lab.on_ok("seed-1", "rm /etc/haproxy/fills");
    lab.up();
    assert!(!lab.on_ok("seed-1", "cat /etc/haproxy/haproxy.cfg").contains("drifted"));
    lab.on_ok("seed-1", "umount /etc/haproxy; rm -r /root/kept");
    lab.expect_settled();
}

fn another_host_key_is_refused(lab: &TestLab) {
    let trigger = lab.break_until_asked(
        "seed-2",
        "cp -a /etc/ssh /root/ssh; rm /etc/ssh/ssh_host_*; \
         ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key; systemctl restart ssh",
        "cp -a /root/ssh/. /etc/ssh; rm -r /root/ssh; systemctl restart ssh",
    );
    wait_until("seed-2 shows another host key", || is_unknown(lab, "seed-2", "host key"));

    let answer = lab.run("up").fails_with(Exit::ApplyFailed);
    answer.expect_error("seed-2").expect_error("host key").expect_hint("rebuilt");
    let shell = lab.run("ssh seed-2 -- true");
    assert_ne!(shell.code, 0);
    shell.expect_error("seed-2").expect_error("host key");

    // The other nodes are still healthy.
    let status = lab.status();
    for node in ["seed-1", "seed-3"] {
        let nodes = status["nodes"].as_array().unwrap();
        let node = nodes.iter().find(|it| it["name"] == node).unwrap();
        let components = node["components"].as_array().unwrap();
        assert!(components.iter().all(|it| it["healthy"] == true), "{node}");
    }

    std::fs::write(trigger, "").unwrap();
    wait_until("seed-2 answers again", || lab.on("seed-2", "true").code == 0);
    lab.expect_settled();
}

fn a_silent_node_is_waited_for(lab: &TestLab) {
    let trigger = lab.break_until_asked(
        "seed-2",
        "systemctl stop ssh.socket ssh.service",
        "systemctl start ssh.service",
    );
    wait_until("seed-2 is silent", || is_unknown(lab, "seed-2", "no answer over SSH"));

    let mut up = lab.place.start(&["up"]);
    up.wait_for("steps, generation");
    up.interrupt();
    up.wait_for("Stopping");

    let answer = up.end();
    // First, because later checks need the node.
    std::fs::write(trigger, "").unwrap();

    let answer = answer.fails_with(Exit::ApplyFailed);
    answer.expect_error("seed-2").expect_error("refused").expect_hint("same command again");
    lab.up();
}

fn a_dropped_node_keeps_its_data_until_its_loss_is_permitted(lab: &TestLab) {
    let role = || lab.roles("postgres").into_iter().find(|it| it.0 == "seed-4").unwrap().1;
    if role() == "primary" {
        // Any node may have become the primary. Stopping Patroni there hands over, and the node
        // later returns as a replica.
        lab.on_ok("seed-4", "systemctl stop patroni");
        let has_primary = || lab.roles("postgres").iter().any(|it| it.1 == "primary");
        wait_until("another server is primary", has_primary);
        lab.up();
    }
    assert_eq!(role(), "replica");
    let servers = lab.place.servers();

    // A new name means a new server, and the old one would be deleted.
    lab.place.edit_spec("[nodes.seed-4]", "[nodes.seed-5]");
    expect_blocked(lab);
    lab.place.put("ennead.toml", &larger_seed());
    expect_blocked(lab);
    assert_eq!(lab.place.servers(), servers, "nothing was changed");

    lab.run("up --allow-older --confirm seed-4").succeeds();
    assert!(lab.place.servers().iter().all(|server| server.1 != "seed-4"));
    assert_eq!(lab.place.servers().len(), 3);
    lab.expect_settled();
}

fn expect_blocked(lab: &TestLab) {
    let plan = lab.run("plan").fails_with(Exit::Blocked);
    assert!(plan.out.contains("postgres (replica)"), "{plan:?}");
    for arguments in [&["plan"][..], &["up"], &["up", "--json"]] {
        let answer = lab.place.ennead(arguments).fails_with(Exit::Blocked);
        answer
            .expect_error("server/seed-4")
            .expect_error("postgres (replica)")
            .expect_hint("--confirm seed-4");
    }
}

fn is_unknown(lab: &TestLab, node: &str, why: &str) -> bool {
    let status = lab.status();
    let mut nodes = status["nodes"].as_array().unwrap().iter();
    let node = nodes.find(|it| it["name"] == node).unwrap();
    node["unknown"].as_str().is_some_and(|text| text.contains(why))
}
