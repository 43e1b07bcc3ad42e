//! Tests the image of a platform's servers. Needs root and a Debian mirror.
//!
//! These tests are slow, so they belong to `./test programs`, like those of `visitors.rs`.

use std::path::Path;
use std::process::Command;

use camino::Utf8PathBuf;
use ennead_components::artifact::PATRONI;
use ennead_components::{components_of, postgres};
use ennead_database::superuser::Request;
use ennead_hcloud::lab::artifacts;
use ennead_model::{Catalogue, NodeAction};
use ennead_platform::supabase::migrations::{ExtensionStep, Migration, Migrations};

use ennead_tests::{command_output, require_a_machine_for_servers};

const NODES: &str = include_str!("nodes.toml");

pub(super) fn image() -> Utf8PathBuf {
    require_a_machine_for_servers();
    command_output(ennead_tests::binary(), &["lab", "image"]).trim().into()
}

/// The files that `supabase_database.py` needs.
const SUPABASE: [&str; 6] = [
    "../ennead-platform/src/supabase/project/reopen.sql",
    "../ennead-platform/src/supabase/net.sql",
    "../ennead-platform/src/supabase/realtime.sql",
    "../ennead-platform/src/supabase/vault.sql",
    "../ennead-components/src/postgres/templates/extension.control",
    "../ennead-components/src/postgres/templates/extension.sql",
];

/// Runs a Python script of this directory in the image, without a network. `files` are relative to
/// this crate, and the script finds them in `/srv`.
#[track_caller]
pub(super) fn run_in_image(test: &str, files: &[&str]) {
    let output = Command::new("sh")
        .args(["lab/in-image.sh", image().as_str(), ennead_tests::binary(), test])
        .arg(artifacts().join(PATRONI.id))
        .args(files)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Like [`run_in_image`], but the script also gets what `up` would render for a spec: `files.json`
/// has the content of each file, by node and path, and `roles.sql` creates the platform's roles.
#[track_caller]
fn run_with_files(test: &str, spec: &str, files: &[&str]) {
    let spec = ennead_spec::parse_spec(spec, Catalogue::embedded()).spec.unwrap();
    let context = spec.context();

    let mut rendered = serde_json::json!({});
    for node in spec.fleet.nodes.values() {
        for component in components_of(&context, node) {
            for action in component.declare(&context, node).files {
                if let NodeAction::File { path, content, .. } = action {
                    rendered[node.name.as_str()][path.as_str()] = content.into();
                }
            }
        }
    }

    let dir = tempfile::tempdir().unwrap();
    let [json, roles] = ["files.json", "roles.sql"].map(|name| dir.path().join(name));
    std::fs::write(&json, rendered.to_string()).unwrap();
    if let NodeAction::Component { arguments, .. } = postgres::bootstrap() {
        std::fs::write(&roles, arguments["roles_sql"].as_str().unwrap()).unwrap();
    }

    run_in_image(test, &[files, &[json.to_str().unwrap(), roles.to_str().unwrap()]].concat());
}

#[test]
fn an_import_is_the_same_as_its_source_or_says_how_it_differs() {
    assert!(Path::new("/usr/lib/postgresql").exists(), "NOT RUN: install the package postgresql");
    run_in_image("import.py", &["lab/shop.sql"]);
}

#[test]
fn the_superuser_takes_no_value_for_a_statement() {
    run_in_image("superuser.py", &[]);
}

#[test]
fn applications_open_the_database_postgres_and_write_nothing() {
    run_with_files("guests.py", NODES, &[]);
}

#[test]
fn no_function_of_an_owner_runs_with_more_rights() {
    // When serde refuses an unknown request, it lists all known ones.
    let refusal = serde_json::from_str::<Request>(r#""?""#).unwrap_err();
    let scratch = tempfile::tempdir().unwrap();
    let requests = scratch.path().join("requests.txt");
    std::fs::write(&requests, refusal.to_string()).unwrap();

    let files = ["lab/traps.sql", requests.to_str().unwrap()];
    run_in_image("traps.py", &[&files[..], &SUPABASE].concat());
}

#[test]
fn heavy_queries_and_blockers_are_found_and_no_value_becomes_a_metric() {
    let exporter = "../ennead-components/src/postgres/templates/exporter.yml";
    run_in_image("queries.py", &["../ennead-reports/src/queries.sql", exporter]);
}

#[test]
fn the_log_names_people_and_culprits_but_no_password() {
    let spec = include_str!("../../../examples/quickstart.toml");
    let audit = "\n[components.postgres]\naudit.shop = [\"cards\"]\n";
    run_with_files("audit.py", &[spec, audit].concat(), &[]);
}

#[test]
fn a_vendors_repository_does_not_hold_up_updates() {
    run_with_files("updates.py", NODES, &[]);
}

#[test]
fn damage_is_found_and_repaired() {
    run_in_image("damage.py", &[]);
}

#[test]
fn commits_that_reach_no_repository_are_missed() {
    run_in_image("archiving.py", &[]);
}

#[test]
fn no_database_spoils_the_restore_test_of_another() {
    run_in_image("proof.py", &[]);
}

#[test]
fn a_partial_restore_is_complete_or_changes_nothing() {
    run_in_image("restore.py", &["lab/traps.sql"]);
}

#[test]
fn alertmanager_logs_in_with_any_password() {
    run_in_image("mail.py", &["../ennead-components/src/prometheus/cases/every-receiver.snap"]);
}

#[test]
fn every_page_is_resolved_and_a_burst_reaches_slack() {
    let receivers = r#"
        [components.prometheus]
        pagerduty = true
        pagerduty_url = "http://127.0.0.1:8080/eu"
        slack = "http://127.0.0.1:8080/slack"
        email = { to = "ops@example.com", from = "alerts@example.com", server = "127.0.0.1:465" }"#;
    let spec = include_str!("../../../examples/quickstart.toml");
    run_with_files("pages.py", &format!("{spec}{receivers}"), &[]);
}

#[test]
fn volumes_are_backed_up_with_short_pauses_and_restored_despite_locks() {
    assert!(Path::new("/dev/loop-control").exists(), "NOT RUN: the kernel has no loop devices");
    run_in_image("volumes.py", &[]);
}

#[test]
fn nobody_without_a_password_empties_a_cache() {
    run_with_files("caches.py", NODES, &[]);
}

#[test]
fn a_full_etcd_accepts_writes_again() {
    run_in_image("full_etcd.py", &[]);
}

#[test]
fn no_session_reaches_a_new_primary_that_is_still_in_recovery() {
    run_with_files("route.py", NODES, &[]);
}

#[test]
fn only_a_pod_that_asks_logs_in_without_tls_and_its_worker_encrypts() {
    run_with_files("plain.py", include_str!("../scenarios/pair.toml"), &[]);
}

#[test]
fn logical_readers_and_their_slots_outlast_failures() {
    let files = [
        "../ennead-components/src/postgres/observe.sql",
        "../ennead-components/src/postgres/templates/end-readers",
    ];
    run_with_files("readers.py", NODES, &files);
}

#[test]
fn a_replica_that_was_away_follows_again_by_itself() {
    let files = [
        "../ennead-components/src/postgres/templates/copy-primary",
        "../ennead-components/src/postgres/replay.sh",
    ];
    run_in_image("replicas.py", &files);
}

#[test]
fn a_hung_replay_loses_no_commit_among_three_members() {
    run_in_image("hung_replay.py 3", &[]);
}

#[test]
fn a_hung_replay_loses_no_commit_among_four_members() {
    run_in_image("hung_replay.py 4", &[]);
}

#[test]
fn no_election_among_three_members_loses_a_commit() {
    run_in_image("elections.py 3", &[]);
}

#[test]
fn no_election_among_four_members_loses_a_commit() {
    run_in_image("elections.py 4", &[]);
}

#[test]
fn reads_avoid_replicas_that_are_behind() {
    run_with_files("reads.py", NODES, &[]);
}

#[test]
fn cancelled_migrations_stop_and_pools_get_new_settings() {
    run_in_image("sessions.py", &["../ennead-components/src/postgres/templates/config.yml"]);
}

#[test]
fn a_supabase_project_migrates_and_sends_webhooks_without_privileges() {
    let scratch = tempfile::tempdir().unwrap();
    let adapted = scratch.path().join("adapted");
    std::fs::create_dir(&adapted).unwrap();
    let baseline = "lab/migrations/101_dump.sql";
    let project = Migrations::read(".".into(), "lab".into(), Some(baseline.into())).unwrap();
    for migration in project.for_empty_database() {
        std::fs::write(adapted.join(&migration.file), migration.adapted()).unwrap();

        let steps = migration.extension_steps();
        let request = |step: &ExtensionStep| step.request("supabase".parse().unwrap(), "public");
        let mut requests = steps.iter().map(request).collect::<Result<Vec<_>, _>>().unwrap();
        requests.extend(migration.app_settings().into_iter().map(Request::allow_setting));
        let path = adapted.join(&migration.file).with_extension("sql.json");
        std::fs::write(path, serde_json::to_string(&requests).unwrap()).unwrap();
    }
    let settings = project.role_settings(&[]).into_iter();
    let requests: Vec<_> = settings.map(|(_, setting)| Request::set_for_role(setting)).collect();
    std::fs::write(adapted.join("roles.json"), serde_json::to_string(&requests).unwrap()).unwrap();

    let files = [
        "../ennead-platform/src/supabase/project/has-tables.sql",
        "../ennead-platform/src/supabase/project/history.sql",
        "../ennead-platform/src/supabase/sign-out.sql",
        "lab/migrations",
        adapted.to_str().unwrap(),
    ];
    run_in_image("project.py", &[&files[..], &SUPABASE].concat());
}

#[test]
fn clients_get_only_what_a_closed_project_grants() {
    let project = Migrations::read("lab".into(), "closed".into(), None).unwrap();
    let scratch = tempfile::tempdir().unwrap();
    let [sql, grants] = ["migrations.sql", "grants.json"].map(|name| scratch.path().join(name));
    std::fs::write(&sql, project.all().map(Migration::adapted).collect::<String>()).unwrap();
    std::fs::write(&grants, serde_json::to_string(&project.grants()).unwrap()).unwrap();

    let files = [
        "../ennead-platform/src/supabase/project/close.sql",
        "../ennead-platform/src/supabase/project/has-tables.sql",
        "../ennead-platform/src/supabase/project/wider.sql",
        sql.to_str().unwrap(),
        grants.to_str().unwrap(),
    ];
    run_in_image("grants.py", &[&files[..], &SUPABASE].concat());
}

#[test]
fn realtime_serves_the_official_client_and_withstands_hostile_ones() {
    let scratch = tempfile::tempdir().unwrap();
    let client = format!("{}/supabase-js", scratch.path().display());
    command_output("cp", &["-r", "../ennead/tests/supabase", &client]);
    let installed = Command::new("npm")
        .args(["ci", "--silent", "--ignore-scripts"])
        .current_dir(&client)
        .status();
    assert!(installed.is_ok_and(|it| it.success()), "NOT RUN: npm cannot install supabase-js");

    run_in_image("realtime.py", &[&[client.as_str()][..], &SUPABASE].concat());
}

#[test]
fn a_container_gets_an_init_unless_it_has_its_own() {
    run_in_image("init.py", &["../ennead-components/src/kubelet/templates/runc"]);
}

#[test]
fn no_component_starts_by_itself() {
    let enabled = image().join("etc/systemd/system/multi-user.target.wants");
    assert!(enabled.join("ssh.service").symlink_metadata().is_ok());
    for unit in ["etcd", "patroni", "postgresql", "haproxy", "pgbouncer"] {
        let link = enabled.join(format!("{unit}.service"));
        assert!(link.symlink_metadata().is_err(), "{unit} must not start by itself");
    }
}

/// Prometheus renames a pod's metrics if their names begin like the platform's. So a rule must use
/// only such names, or name its job.
#[test]
fn no_pod_can_feed_a_rule() {
    let components = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ennead-components/src");
    let config =
        std::fs::read_to_string(components.join("prometheus/templates/prometheus.yml")).unwrap();
    let renamed = config.split_once("regex: '((").unwrap().1.split_once(')').unwrap().0;
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "_:{(".contains(letter);

    for dir in std::fs::read_dir(components).unwrap() {
        let rules =
            std::fs::read_to_string(dir.unwrap().path().join("alerts.yml")).unwrap_or_default();
        let code = rules.lines().filter(|line| !line.trim_start().starts_with('#'));
        let code: String = code.flat_map(|line| line.split('"').step_by(2).chain(["\n"])).collect();
        let words =
            code.split(|letter| !is_name(letter)).filter_map(|word| word.rsplit('(').next());

        for word in words.filter(|word| !word.ends_with(':') && *word != "group_left") {
            let (metric, label) = word.split_once('{').unwrap_or((word, ""));
            let is_safe =
                label == "job" || renamed.split('|').any(|start| metric.starts_with(start));
            assert!(
                is_safe || !(metric.contains('_') || metric == "up"),
                "a pod can forge {metric}"
            );
        }
    }
}

/// Uses the image's `promtool`, which has the same version as Prometheus in production.
#[test]
fn each_alert_fires_when_it_should_and_only_then() {
    let image = image();
    let components = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ennead-components/src");
    let mut tested = 0;
    for dir in std::fs::read_dir(components).unwrap() {
        let rules = dir.unwrap().path().join("alerts.yml");
        if !rules.exists() {
            continue;
        }

        let files = std::fs::read_dir(rules.parent().unwrap()).unwrap();
        let files = files.map(|file| file.unwrap().path());
        let tests: Vec<_> =
            files.filter(|path| path.to_string_lossy().ends_with("_test.yml")).collect();
        let rule_text = std::fs::read_to_string(&rules).unwrap();
        let test_text: String =
            tests.iter().map(|path| std::fs::read_to_string(path).unwrap()).collect();
        for alert in rule_text.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
            assert!(test_text.contains(alert), "{tests:?} do not test {alert}");
        }
        for rule in rule_text.split("- alert: ").skip(1) {
            // A reboot or a failover leaves a gap in the data, after which it would begin again.
            let name = rule.lines().next().unwrap();
            let hint = "give it `keep_firing_for: TIME`, or `# No keep_firing_for: REASON`";
            assert!(rule.contains("keep_firing_for: "), "{name} ends at each gap: {hint}");
        }

        let mut promtool = Command::new(image.join("usr/bin/promtool"));
        let output = promtool.args(["test", "rules"]).args(&tests).output().unwrap();
        let output_text =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{output_text}");
        tested += 1;
    }

    assert!(tested >= 4, "{tested} files of rules were found");
}
