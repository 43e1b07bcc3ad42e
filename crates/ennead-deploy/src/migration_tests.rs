//! Migrations against a fake control plane: how often they start, and what counts as a success.

use std::cell::Cell;
use std::sync::Arc;

use ennead_components::kubernetes::apps::Origin;
use ennead_host::FakeHost;
use ennead_host::fake::output;
use serde_json::{Value, json};

use super::watcher::watch;
use super::{CANCELLED, DATABASE};
use crate::objects::Kind;
use crate::tests::{cluster, count, deploy, listing, settings_of, spec};

const SETTINGS: &str = "database = \"shop\"\nmigrate = \"migrate\"";
/// The exit status and the output of `ennead node migration`.
const FINDS: (i32, &str) = (0, r#"["it"]"#);
const LOST: (i32, &str) = (255, "");

fn job(status: &str) -> Value {
    let container = json!({ "envFrom": [{ "secretRef": { "name": "of-job" } }] });
    let spec = json!({ "template": { "spec": { "containers": [container] } } });
    let has_failed = if status == "failed" { "True" } else { "False" };
    let status = json!({ status: 1, "conditions": [{ "type": "Failed", "status": has_failed }] });
    json!({ "metadata": { "name": "shop-migrate" }, "spec": spec, "status": status })
}

/// A control plane that has the job `earlier` until a deploy deletes it, and then the job `new`.
/// The watcher gives these answers to tasks, and finds nothing otherwise.
fn control_plane(
    earlier: Option<Value>,
    new: Value,
    answers: &'static [(&str, (i32, &str))],
) -> Arc<FakeHost> {
    let ready = json!({ "replicas": 1, "availableReplicas": 1, "updatedReplicas": 1 });
    let deployment = json!({ "spec": { "replicas": 1 }, "status": ready });
    // Its URL is `url`.
    let secret =
        json!({ "metadata": { "name": "of-job" }, "data": { "DIRECT_DATABASE_URL": "dXJs" } });
    let is_started = Cell::new(false);

    Arc::new(FakeHost::new("control").respond(move |ran| {
        let input = ran.stdin.as_deref().unwrap_or_default();
        if ran.line.ends_with("node migration") {
            let answer = answers.iter().find(|(task, _)| input.contains(task));
            let (status, text) = answer.map_or((0, "[]"), |(_, answer)| *answer);
            return Some(output(status, text, ""));
        }

        is_started.set(is_started.get() || ran.line.contains("delete job"));
        Some(listing(ran, |kind| match kind {
            Kind::Job if is_started.get() => json!([new]),
            Kind::Job => json!(earlier.as_slice()),
            Kind::Deployment => json!([deployment]),
            Kind::Secret => json!([secret]),
            _ => json!([]),
        }))
    }))
}

fn inputs_with(host: &FakeHost, words: &str) -> Vec<String> {
    host.ran().into_iter().filter_map(|ran| ran.stdin).filter(|it| it.contains(words)).collect()
}

/// Returns how many migrations were started, and how many new versions.
fn started(host: &FakeHost) -> (usize, usize) {
    (inputs_with(host, "shop-migrate").len(), count(host, " replace -f"))
}

#[tokio::test]
async fn a_cancelled_migration_is_neither_repeated_nor_a_success() {
    for status in ["failed", "succeeded", "active"] {
        for answers in [&[("Watch", FINDS)][..], &[("Watch", FINDS), ("EndSessions", LOST)]] {
            let host = control_plane(None, job(status), answers);

            let error = deploy(&host, SETTINGS).await.unwrap_err();

            assert_eq!(started(&host), (1, 0), "{status}");
            assert_eq!((count(&host, "patch job"), count(&host, "delete pod")), (1, 1));
            assert!(error.message.starts_with("shop: the migration was cancelled"), "{error:?}");
            assert_eq!(format!("{error:?}").contains("may still be running"), answers.len() == 2);
        }
    }
}

#[tokio::test]
async fn ctrl_c_cancels_a_migration() {
    let host = control_plane(None, job("active"), &[]);
    let (cluster, settings) = (cluster(&host), settings_of(&spec(SETTINGS).fleet.apps["shop"]));
    let release = settings.release("shop", Origin::default());
    let migrate = Box::pin(super::migrate(&cluster, &release, false));
    let interrupt = async {
        while started(&host) == (0, 0) {
            tokio::task::yield_now().await;
        }
        cluster.cancel.cancel();
    };

    let error = tokio::join!(migrate, interrupt).0.unwrap_err();

    assert_eq!(error.message, "shop: the migration was cancelled: the deploy was stopped");
    assert_eq!((count(&host, "delete pod"), inputs_with(&host, "EndSessions").len()), (1, 2));
}

#[tokio::test]
async fn no_migration_starts_after_ctrl_c() {
    let host = control_plane(None, job("active"), &[]);
    let (cluster, settings) = (cluster(&host), settings_of(&spec(SETTINGS).fleet.apps["shop"]));
    cluster.cancel.cancel();

    let release = settings.release("shop", Origin::default());
    Box::pin(super::migrate(&cluster, &release, false)).await.unwrap_err();

    assert_eq!((started(&host), inputs_with(&host, "Stamp").len()), ((0, 0), 0));
}

#[tokio::test]
async fn neither_ennead_nor_kubernetes_repeats_a_failed_migration() {
    let host = control_plane(None, job("failed"), &[]);

    deploy(&host, SETTINGS).await.unwrap_err();

    assert_eq!((started(&host), inputs_with(&host, "EndSessions").len()), ((1, 0), 1));
    let sent = &inputs_with(&host, "shop-migrate")[0];
    assert!(sent.contains(r#""backoffLimit":0"#) && sent.contains(r#""restartPolicy":"Never""#));
}

#[tokio::test]
async fn a_migration_starts_only_if_that_of_an_interrupted_deploy_has_succeeded() {
    let mut cancelled = job("succeeded");
    cancelled["metadata"]["annotations"][CANCELLED] = "true".into();

    for earlier in [job("failed"), cancelled] {
        let host = control_plane(Some(earlier), job("succeeded"), &[]);
        let error = deploy(&host, SETTINGS).await.unwrap_err();
        assert_eq!(started(&host), (0, 0), "{error:?}");
        assert_eq!(count(&host, "delete job"), 1, "the next deploy may go on");
    }

    let host = control_plane(Some(job("succeeded")), job("succeeded"), &[]);
    deploy(&host, SETTINGS).await.unwrap();
    assert_eq!(started(&host), (1, 1));
}

#[tokio::test]
async fn only_a_migration_that_has_succeeded_leaves_a_stamp() {
    for (status, answers, stamps) in
        [("succeeded", &[][..], 1), ("failed", &[], 0), ("succeeded", &[("ListInvalid", FINDS)], 0)]
    {
        let host = control_plane(None, job(status), answers);
        let _ = deploy(&host, SETTINGS).await;
        assert_eq!(inputs_with(&host, r#""digest":null"#).len(), 1, "the old one is removed");
        assert_eq!(inputs_with(&host, r#""digest":""#).len(), stamps, "{status}");
    }
}

#[tokio::test]
async fn an_invalid_index_fails_a_migration_that_succeeded() {
    let host = control_plane(None, job("succeeded"), &[("ListInvalidIndexes", FINDS)]);

    let error = deploy(&host, SETTINGS).await.unwrap_err();

    assert_eq!(error.message, "shop: after the migration, these indexes are invalid: it");
    assert_eq!(started(&host), (1, 0));
}

#[tokio::test]
async fn the_node_watches_a_migration_from_before_its_start() {
    let host = control_plane(None, job("succeeded"), &[]);

    deploy(&host, SETTINGS).await.unwrap();

    let ran = host.ran();
    let watcher = ran.iter().position(|it| it.line.ends_with("node watch-migration shop 3"));
    let job = ran.iter().position(|it| it.stdin.as_ref().is_some_and(|it| it.contains(DATABASE)));
    assert!(watcher.unwrap() < job.unwrap());
}

#[tokio::test]
async fn the_nodes_watcher_cancels_without_a_deploy_and_leaves_the_job() {
    let app = "shop".parse().unwrap();
    for (status, answers, cancelled, ended) in
        [("active", &[("Watch", FINDS)][..], 1, 2), ("succeeded", &[], 0, 0), ("failed", &[], 0, 1)]
    {
        let host = control_plane(Some(job(status)), Value::Null, answers);

        watch(&cluster(&host), &app, 3).await;

        let counts = ["patch job", "delete pod", "delete job"].map(|it| count(&host, it));
        assert_eq!(counts, [cancelled, cancelled, 0], "{status}");
        assert_eq!(inputs_with(&host, r#""EndSessions""#).len(), ended, "{status}");
    }
}

#[tokio::test]
async fn a_migration_that_the_nodes_watcher_has_cancelled_is_no_success() {
    let mut cancelled = job("succeeded");
    cancelled["metadata"]["annotations"][CANCELLED] = "true".into();
    let host = control_plane(None, cancelled, &[]);

    let error = deploy(&host, SETTINGS).await.unwrap_err();

    assert!(error.message.starts_with("shop: the migration was cancelled"), "{error:?}");
}

#[tokio::test]
async fn no_migration_starts_beside_another_one_of_its_database() {
    for (database, expected) in [("shop", 0), ("wiki", 1)] {
        let mut other = job("active");
        other["metadata"] = json!({ "name": "api-migrate", "annotations": { DATABASE: database } });
        let host = control_plane(Some(other), job("succeeded"), &[]);

        let deployed = deploy(&host, SETTINGS);
        let waits = async {
            while count(&host, "job-name=api-migrate") < 2 {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! { deployed = deployed => deployed.unwrap(), () = waits => {} }

        assert_eq!(started(&host).0, expected, "{database}");
    }
}

#[tokio::test]
async fn a_job_stays_while_its_sessions_may_be_open() {
    let host = control_plane(Some(job("failed")), job("succeeded"), &[("EndSessions", LOST)]);

    for _ in 0..2 {
        deploy(&host, SETTINGS).await.unwrap_err();
    }

    assert_eq!(started(&host), (0, 0));
}
