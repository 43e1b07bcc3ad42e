//! What the pods of a release get, whether they serve, migrate or run on a schedule.

use std::collections::BTreeMap;

use ennead_components::kubernetes::apps::Origin;
use serde::Serialize;
use serde_json::{Value, json};

use super::app_objects::{self, Release};
use super::listing::listed;
use super::objects::{Kind, Objects};
use super::rollout::{Rollout, of_job};
use super::settings::Settings;

/// Returns the objects that `make` makes for an application with these settings.
fn objects<T: Serialize>(keys: &str, make: impl Fn(&Release<'_>) -> T) -> Value {
    let spec = crate::testing::spec(&format!("[apps.shop]\nimage = \"shop\"\n{keys}"));
    let settings = Settings {
        app: spec.fleet.apps["shop"].clone(),
        host: String::new(),
        home: None,
        authorities: String::new(),
        secrets: BTreeMap::new(),
    };
    json!(make(&settings.release("shop", Origin::default())))
}

#[test]
fn whatever_runs_an_applications_code_has_an_init() {
    let has_init = |objects: Value| {
        let text = objects.to_string();
        text.contains(r#""/ennead/init""#) && text.contains("/usr/bin/tini-static")
    };

    assert!(has_init(objects("", app_objects::deployment)));
    assert!(has_init(objects("schedule = \"0 3 * * *\"", app_objects::manifest)));
    assert!(has_init(objects("migrate = \"up\"", |it| app_objects::migration(it).unwrap())));
    // An image can put its own binary at the init's path, which a pull must not run.
    assert!(
        !objects("", |it| app_objects::pull_jobs(it, &["a1"])).to_string().contains("/ennead/init")
    );
}

#[test]
fn all_pods_of_an_application_without_tls_are_marked_and_no_others() {
    for tls in [true, false] {
        let keys = format!("database = \"shop\"\ndatabase_tls = {tls}\nmigrate = \"up\"\n");
        for made in [
            objects(&keys, app_objects::deployment),
            objects(&keys, |it| app_objects::migration(it).unwrap()),
            objects(&format!("{keys}schedule = \"0 3 * * *\""), app_objects::manifest),
        ] {
            assert_eq!(made.to_string().contains(r#""/ennead/no-database-tls""#), !tls);
        }
    }
}

#[test]
fn a_run_starts_once_unless_the_spec_asks_for_retries() {
    let retries = |keys: &str| {
        let manifest = objects(&format!("schedule = \"0 3 * * *\"\n{keys}"), app_objects::manifest);
        manifest["items"][1]["spec"]["jobTemplate"]["spec"]["backoffLimit"].as_u64()
    };
    assert_eq!(["", "retries = 2"].map(retries), [Some(0), Some(2)]);
}

/// Returns a job that started at this hour and may be retried, with more of its status.
fn run(hour: u8, mut status: Value) -> Value {
    status["startTime"] = format!("2026-12-20T{hour}:00:00Z").into();
    let metadata = json!({ "labels": { "app": "shop" } });
    json!({ "metadata": metadata, "spec": { "backoffLimit": 1 }, "status": status })
}

fn failed_run(hour: u8) -> Value {
    run(hour, json!({ "failed": 2, "conditions": [{ "type": "Failed", "status": "True" }] }))
}

fn jobs(items: &[Value]) -> Objects {
    crate::tests::objects([(Kind::Job, json!(items))])
}

#[test]
fn a_run_has_failed_only_after_its_last_attempt() {
    assert!(matches!(of_job(&jobs(&[run(10, json!({ "failed": 1 }))])), Rollout::Waits(_)));
    assert!(matches!(of_job(&jobs(&[failed_run(10)])), Rollout::Failed { .. }));
}

#[test]
fn a_run_that_ends_before_it_is_seen_running_is_done() {
    let pods = json!({ "items": [{ "status": { "phase": "Succeeded" } }] });
    assert_eq!(of_job(&crate::tests::objects([(Kind::Pod, pods["items"].clone())])), Rollout::Done);
}

#[test]
fn the_list_shows_the_run_that_goes_on_or_else_the_newest() {
    let spec = crate::testing::spec("[apps.shop]\nimage = \"shop\"\nschedule = \"0 * * * *\"");
    let shown = |items: &[Value]| {
        listed(&spec.fleet.apps["shop"], &jobs(items), None).last_run.unwrap().to_string()
    };
    let good = |hour| run(hour, json!({ "succeeded": 1 }));

    assert_eq!(shown(&[failed_run(11), good(10)]), "run of 2026-12-20 11:00:00 UTC failed");
    assert_eq!(shown(&[failed_run(11), good(12)]), "run of 2026-12-20 12:00:00 UTC succeeded");
    assert_eq!(shown(&[run(10, json!({})), good(12)]), "running since 2026-12-20 10:00:00 UTC");
}

#[test]
fn a_replica_gets_its_time_to_stop_unless_it_hangs() {
    let spec = crate::tests::spec("stop_seconds = 3600");
    let settings = crate::tests::settings_of(&spec.fleet.apps["shop"]);
    let deployment = json!(app_objects::deployment(&settings.release("shop", Origin::default())));

    let pod = &deployment["spec"]["template"]["spec"];
    assert_eq!(pod["terminationGracePeriodSeconds"], 3605);
    assert_eq!(pod["containers"][0]["livenessProbe"]["terminationGracePeriodSeconds"], 60);
}

#[test]
fn a_stopping_replica_serves_on_unless_the_next_one_needs_its_volume() {
    let volume = "volumes = { data = '/data' }";
    for (keys, drain_s, grace_s) in [("", json!(5), 65), (volume, json!(null), 60)] {
        let settings = crate::tests::settings_of(&crate::tests::spec(keys).fleet.apps["shop"]);
        let release = settings.release("shop", Origin::default());
        let pod = &json!(app_objects::deployment(&release))["spec"]["template"]["spec"];
        assert_eq!(pod["containers"][0]["lifecycle"]["preStop"]["sleep"]["seconds"], drain_s);
        assert_eq!(pod["terminationGracePeriodSeconds"], grace_s);
    }
}

#[test]
fn other_applications_reach_port_80_and_the_own_port() {
    for (keys, expected) in [
        ("port = 80", json!([80])),
        ("port = 8000", json!([80, 8000])),
        ("port = 8000\nports = [8000]", json!([80, 8000])),
    ] {
        let spec = crate::testing::spec(&format!("[apps.shop]\nimage = \"shop\"\n{keys}"));
        let service = json!(app_objects::service(&spec.fleet.apps["shop"]));
        let ports = service["spec"]["ports"].as_array().unwrap().iter();
        assert_eq!(ports.map(|it| it["port"].clone()).collect::<Value>(), expected);
    }
}
