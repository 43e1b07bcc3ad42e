//! Deploys against a fake control plane, which answers with the objects of each case.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ennead_components::kubernetes::apps::{self, DIRECT_URL, Origin};
use ennead_host::fake::{Ran, output};
use ennead_host::{FakeHost, Output};
use ennead_model::{App, Fingerprints, Inventory, Node, RunningApp, Step, components};
use ennead_planner::plan::{PlanInput, plan};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use serde_json::{Value, json};

use super::app_objects::{self, Release};
use super::cluster::{Cluster, Timing};
use super::objects::{Kind, Objects};
use super::plan::DeployPlan;
use super::preview::Preview;
use super::registries::{push_to_all, report_in_use};
use super::release::{IfUnchanged, roll_out};
use super::rollout::{Rollout, of_deployment, of_job};
use super::settings::Settings;
use super::waves::Waves;
use crate::replaced_variables::keep_replaced;

pub(super) fn spec(settings: &str) -> Spec {
    crate::testing::spec(&format!(
        "[apps.shop]\nimage = \"shop\"\nport = 80\npath = \"/\"\n{settings}"
    ))
}

fn metadata(name: &str, revision: &str, served: Option<&str>) -> Value {
    let mut annotations = json!({ "deployment.kubernetes.io/revision": revision });
    if let Some(time) = served {
        annotations["ennead/served"] = time.into();
    }
    json!({ "name": name, "labels": { "app": "shop", "pod-template-hash": name }, "annotations": annotations })
}

fn replica_set(name: &str, revision: &str, served: Option<&str>) -> Value {
    let pod = json!({ "containers": [{ "name": name }] });
    let template = json!({ "metadata": { "labels": { "pod-template-hash": name } }, "spec": pod });
    json!({ "metadata": metadata(name, revision, served), "spec": { "template": template } })
}

fn pod(set: &str, container: &Value) -> Value {
    json!({
        "metadata": metadata(set, "", None),
        "spec": { "containers": [{ "livenessProbe": { "exec": { "command": ["probe"] } } }] },
        "status": { "containerStatuses": [container], "conditions": [{ "type": "Ready", "status": "False" }] },
    })
}

fn crashed(set: &str) -> Value {
    let waiting = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
    pod(set, &json!({ "state": waiting, "lastState": { "terminated": { "exitCode": 3 } } }))
}

/// A control plane whose deployment has the version `new` with this pod. `served` says whether the
/// earlier versions served requests. Without a pod, the version is ready.
fn control_plane(pod: Option<Value>, served: bool, probe: &'static str) -> Arc<FakeHost> {
    let time = |time| served.then_some(time);
    let sets = json!([
        replica_set("first", "1", time("2026-12-20T10:00:00Z")),
        replica_set("second", "2", time("2026-12-20T11:00:00Z")),
        replica_set("crashed", "3", None),
        replica_set("new", "4", None),
    ]);

    let status = json!({ "replicas": 1, "availableReplicas": 1, "updatedReplicas": u8::from(pod.is_none()) });
    let deployment = json!({ "metadata": metadata("shop", "4", None), "spec": { "replicas": 1 }, "status": status });
    let pods: Vec<Value> = [crashed("crashed")].into_iter().chain(pod).collect();

    Arc::new(FakeHost::new("control").respond(move |ran| {
        let list = |kind: Kind| match kind {
            Kind::Deployment => json!([deployment]),
            Kind::ReplicaSet => sets.clone(),
            Kind::Pod => json!(pods),
            _ => json!([]),
        };
        let is_exec = words_of(&ran.line).nth(3) == Some("exec");
        Some(if is_exec { output(0, probe, "") } else { listing(ran, list) })
    }))
}

/// Returns the words of a command, without the shell that starts `kubectl`.
pub(super) fn words_of(line: &str) -> impl Iterator<Item = &str> {
    line.split_once(ennead_model::order::ARTIFACTS).map_or(line, |(_, rest)| rest).split(' ')
}

/// Returns what `kubectl get` prints if `items` has the objects of each kind. Other commands
/// succeed.
pub(super) fn listing(ran: &Ran, mut items: impl FnMut(Kind) -> Value) -> Output {
    use Kind::{CronJob, Deployment, Job, Pod, ReplicaSet, Secret, Service};
    let words: Vec<&str> = words_of(&ran.line).skip(3).collect();
    let ["get", asked, ..] = words[..] else { return output(0, "", "") };

    let kinds = [Deployment, ReplicaSet, Pod, Job, CronJob, Service, Secret].into_iter();
    let kinds = kinds.filter(|kind| asked.split(',').any(|it| it == kind.plural()));
    let lists: Vec<_> = kinds.map(|kind| (kind, items(kind))).collect();
    output(0, &json!({ "items": with_kinds(lists) }).to_string(), "")
}

fn with_kinds(lists: impl IntoIterator<Item = (Kind, Value)>) -> Vec<Value> {
    let mut all = Vec::new();
    for (kind, mut list) in lists {
        for item in list.as_array_mut().unwrap() {
            item["kind"] = json!(kind);
            all.push(item.take());
        }
    }
    all
}

/// Returns objects from a list for each kind.
pub(super) fn objects(lists: impl IntoIterator<Item = (Kind, Value)>) -> Objects {
    Objects::of(&with_kinds(lists))
}

pub(super) fn settings_of(app: &App) -> Settings {
    let secrets = BTreeMap::from([(DIRECT_URL.to_owned(), "postgresql://u:p@h/shop".to_owned())]);
    let (host, authorities) = (String::new(), String::new());
    Settings { app: app.clone(), host, home: None, authorities, secrets }
}

pub(super) fn cluster(host: &Arc<FakeHost>) -> Cluster {
    let server = spec("").fleet.nodes.values().next().unwrap().clone();
    let mut cluster = Cluster::new(host.clone(), server);
    let zero = Duration::ZERO;
    cluster.timing = Timing { look: zero, stuck: zero, retry: zero, poll: zero };
    cluster.balancers.push(host.clone());
    cluster
}

pub(super) async fn deploy(host: &Arc<FakeHost>, settings: &str) -> Result<(), CommandError> {
    let (settings, cluster) = (settings_of(&spec(settings).fleet.apps["shop"]), cluster(host));
    let release = settings.release("shop", Origin::default());
    let deployed = roll_out(&cluster, &release, IfUnchanged::Keep, Waves::One).await;
    cluster.delete_jobs(&cluster.take_failed_jobs()).await;
    deployed
}

pub(super) fn count(host: &FakeHost, words: &str) -> usize {
    host.lines().iter().filter(|line| line.contains(words)).count()
}

#[tokio::test]
async fn a_crash_rolls_back_to_the_version_that_served_last() {
    let host = control_plane(Some(crashed("new")), true, "");

    let error = deploy(&host, "").await.unwrap_err();
    assert_eq!(error.message, "shop: the new version does not run: it ended with status 3");

    let patch =
        host.ran().into_iter().find(|ran| ran.line.contains(" patch deployments ")).unwrap();
    let patch: Value = serde_json::from_str(&patch.stdin.unwrap()).unwrap();
    assert_eq!(
        patch[0]["value"],
        json!({ "metadata": { "labels": {} }, "spec": { "containers": [{ "name": "second" }] } })
    );
}

#[tokio::test]
async fn a_first_version_that_cannot_serve_is_removed_with_the_reason() {
    let runs = json!({ "state": { "running": {} } });
    let missing = json!({
        "state": { "waiting": { "reason": "RunContainerError" } },
        "lastState": { "terminated": { "reason": "StartError", "message": "runc: exec: \"/sever\": no such file" } },
    });
    let mut unscheduled = pod("new", &json!({}));
    unscheduled["status"]["conditions"] =
        json!([{ "type": "PodScheduled", "status": "False", "message": "no memory" }]);

    for (pod, probe, why) in [
        (pod("new", &runs), "GET / answered 404\n", "GET / answered 404"),
        (pod("new", &runs), "it listens on 127.0.0.1 only: make it listen\n", "make it listen"),
        (pod("new", &missing), "", "it cannot be started: exec: \"/sever\": no such file"),
        (unscheduled, "", "no worker takes it: no memory"),
    ] {
        let host = control_plane(Some(pod), false, probe);
        let error = deploy(&host, "").await.unwrap_err();
        assert!(error.message.ends_with(why), "{error:?}");
        assert_eq!(count(&host, "delete deployments,services,poddisruptionbudgets"), 1, "{why}");
    }
}

#[tokio::test]
async fn a_rollout_ends_after_the_last_old_replica_has_stopped_serving() {
    let status = json!({ "replicas": 1, "availableReplicas": 1, "updatedReplicas": 1 });
    let deployment = json!({ "spec": { "replicas": 1 }, "status": status });
    let old = json!({ "metadata": { "deletionTimestamp": "2026-12-20T10:00:00Z" } });
    let looks = std::cell::Cell::new(0);
    let host = Arc::new(FakeHost::new("control").respond(move |ran| {
        let pods = if looks.replace(looks.get() + 1) < 2 { json!([old]) } else { json!([]) };
        Some(listing(ran, |kind| match kind {
            Kind::Deployment => json!([deployment]),
            Kind::Pod => pods.clone(),
            _ => json!([]),
        }))
    }));

    let spec = spec("");
    assert!(cluster(&host).rolled_out(&spec.fleet.apps["shop"].name).await.is_ok());
    assert_eq!(count(&host, "pods --selector"), 3);
}

/// Returns the deployment that a deploy leaves, with all replicas ready. A generation above 1 means
/// that it was changed afterwards.
async fn live_deployment(generation: u64) -> Value {
    let host = control_plane(None, true, "");
    deploy(&host, "").await.unwrap();
    let sent = host.ran().into_iter().find(|ran| ran.line.contains(" replace -f")).unwrap();

    let mut live: Value = serde_json::from_str(&sent.stdin.unwrap()).unwrap();
    let replicas = live["spec"]["replicas"].clone();
    live["metadata"]["generation"] = generation.into();
    live["status"] = json!({
        "observedGeneration": generation,
        "replicas": replicas, "availableReplicas": replicas, "updatedReplicas": replicas,
    });
    live
}

#[tokio::test]
async fn replicas_are_replaced_only_if_the_release_or_the_deployment_has_changed() {
    for (settings, generation, replaced) in [("", 1, 0), ("memory_mib = 99", 1, 1), ("", 2, 1)] {
        let live = live_deployment(generation).await;
        let host = Arc::new(FakeHost::new("control").respond(move |ran| {
            Some(listing(ran, |it| if it == Kind::Deployment { json!([live]) } else { json!([]) }))
        }));

        deploy(&host, settings).await.unwrap();
        assert_eq!(count(&host, " replace -f"), replaced, "{settings:?}, generation {generation}");
    }
}

#[tokio::test]
async fn a_former_schedule_is_removed_only_if_there_is_one() {
    for (schedules, removed) in [(json!([]), 0), (json!([{}]), 1)] {
        let live = live_deployment(1).await;
        let host = Arc::new(FakeHost::new("control").respond(move |ran| {
            Some(listing(ran, |kind| match kind {
                Kind::Deployment => json!([live]),
                Kind::CronJob => schedules.clone(),
                _ => json!([]),
            }))
        }));

        deploy(&host, "").await.unwrap();
        assert_eq!(count(&host, "delete cronjob"), removed);
    }
}

fn plan_for_all(spec: &Spec) -> DeployPlan<'_> {
    let apps = spec.fleet.apps.values().collect();
    DeployPlan { apps, project: None, to_prune: Vec::new(), not_in_spec: Vec::new() }
}

/// Returns a preview on a platform where `shop` was deployed without further settings.
async fn preview<'a>(wanted: &'a Spec, plan: &'a DeployPlan<'a>, generation: u64) -> Preview<'a> {
    let stored = json!(settings_of(&spec("").fleet.apps["shop"])).to_string();
    let data = json!({ "settings": STANDARD.encode(stored) });
    let secret = json!({ "metadata": { "name": "shop.settings" }, "data": data });
    let deployments = json!([live_deployment(generation).await]);

    Preview {
        spec: wanted,
        plan,
        left_to_up: Vec::new(),
        running: objects([(Kind::Deployment, deployments), (Kind::Secret, json!([secret]))]),
        settings: plan.apps.iter().copied().map(settings_of).collect(),
        pending_files: Vec::new(),
        to_prune: Vec::new(),
        steps: Vec::new(),
        unchanged: BTreeSet::new(),
    }
}

fn step_for_a_load_balancer(spec: &Spec) -> Step {
    let whole = plan(&PlanInput {
        fleet: &spec.fleet,
        options: &spec.options,
        image: &spec.cloud.image,
        inventory: &Inventory::empty(),
        fingerprints: &Fingerprints::new(),
        allow_destroy: &BTreeSet::new(),
    });
    let is_wanted = |step: &Step| step.component().is_some_and(|it| it.as_str() == "haproxy");
    Step { why: "it differs".to_owned(), ..whole.steps.into_iter().find(is_wanted).unwrap() }
}

#[tokio::test]
async fn a_dry_run_shows_every_phase() {
    let spec = spec(
        "memory_mib = 99\n[apps.wiki]\nimage = 'shop'\nport = 80\npath = '/wiki'\n\
         database = 'wiki'\nmigrate = './migrate'",
    );
    let (plan, step) = (plan_for_all(&spec), step_for_a_load_balancer(&spec));
    let (platform, converge) = (&spec.platform, step.summary());
    let route = spec.fleet.apps["wiki"].route.clone();
    let blog = RunningApp { name: "blog".parse().unwrap(), route, database: None, cache: None };

    let preview = Preview {
        left_to_up: vec![("pages".to_owned(), "buy and mount the volume".to_owned())],
        pending_files: vec!["1_tables.sql"],
        to_prune: vec![blog],
        steps: vec![step],
        ..preview(&spec, &plan, 1).await
    };

    let expected = format!(
        "plan for {platform}

first run `ennead up`, which will (1)
  + pages  buy and mount the volume

build (2)
  ~ shop  pull shop
  ~ wiki  use the image of shop

migrate (2)
  + supabase  apply 1_tables.sql
  ~ wiki      run `./migrate`, unless the database has had it

roll out (2)
  ~ shop  replace the running version; changed: memory_mib
  + wiki  new

routes, compared with each application's last deploy (2)
  + wiki  /wiki
  - blog

nodes and DNS (1)
  ~ {converge}  it differs

prune (1)
  - blog  its data and secrets stay"
    );
    assert_eq!(preview.text(), expected);
}

#[tokio::test]
async fn a_dry_run_does_not_call_an_image_unchanged() {
    let spec = spec("");
    let plan = plan_for_all(&spec);

    for (generation, end) in [
        (1, "~ shop  same settings; replace the running version only if the image has changed"),
        // As after a rollback.
        (2, "~ shop  replace the running version"),
    ] {
        let text = preview(&spec, &plan, generation).await.text();
        assert!(text.ends_with(end), "{text}");
    }
}

#[test]
fn a_drained_pod_and_earlier_restarts_do_not_fail_a_rollout() {
    let ended = json!({ "terminated": { "exitCode": 2 } });
    let mut evicted = pod("new", &json!({ "state": ended }));
    evicted["status"]["phase"] = "Failed".into();
    let mut drained = evicted.clone();
    drained["metadata"]["deletionTimestamp"] = "2026-12-20T10:00:00Z".into();
    let mut rebooted = pod("new", &json!({ "restartCount": 2, "lastState": ended }));
    rebooted["status"]["conditions"][0]["status"] = "True".into();

    let rollout = |pod: &Value, available: u8| {
        let status = json!({ "replicas": 2, "updatedReplicas": 2, "availableReplicas": available });
        let (metadata, spec) = (metadata("shop", "1", None), json!({ "replicas": 2 }));
        let deployment = json!({ "metadata": metadata, "spec": spec, "status": status });
        let lists = [deployment, replica_set("new", "1", None), pod.clone()];
        let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::Pod];
        of_deployment(&objects(kinds.into_iter().zip(lists.map(|item| json!([item])))))
    };

    assert!(matches!(rollout(&drained, 1), Rollout::Waits(_)));
    assert!(matches!(rollout(&rebooted, 1), Rollout::Waits(_)));
    assert!(matches!(rollout(&evicted, 1), Rollout::Failed { .. }));
    assert_eq!(rollout(&evicted, 2), Rollout::Done);
}

#[test]
fn progress_counts_only_the_newest_version_as_ready() {
    // Replicas that are wanted, that exist, that are new, and that are new and ready.
    for ([wanted, all, new, ready], why) in [
        ([2, 3, 2, 2], "1 old replica has yet to stop"),
        ([0, 1, 1, 1], "1 old replica has yet to stop"),
        ([2, 3, 1, 0], "0 of 2 new replicas are ready; the next: it is being started"),
        ([3, 2, 2, 2], "2 of 3 replicas are ready; the next: it is being started"),
    ] {
        let available: u8 = all - new + ready;
        let status =
            json!({ "replicas": all, "updatedReplicas": new, "availableReplicas": available });
        let (metadata, spec) = (metadata("shop", "1", None), json!({ "replicas": wanted }));
        let deployment = json!({ "metadata": metadata, "spec": spec, "status": status });
        let mut set = replica_set("new", "1", None);
        set["status"] = json!({ "availableReplicas": ready });

        let objects =
            objects([(Kind::Deployment, json!([deployment])), (Kind::ReplicaSet, json!([set]))]);
        assert!(matches!(of_deployment(&objects), Rollout::Waits(it) if it.why == why), "{why}");
    }
}

#[test]
fn a_timeout_of_a_busy_kubelet_is_waited_for() {
    let message = "failed to sync secret cache: timed out waiting for the condition";
    let waiting = json!({ "reason": "CreateContainerConfigError", "message": message });
    let pods = json!([pod("new", &json!({ "state": { "waiting": waiting } }))]);

    let rollout = of_job(&objects([(Kind::Pod, pods)]));
    assert!(matches!(rollout, Rollout::Waits(wait) if wait.why.ends_with(message)));
}

#[tokio::test]
async fn a_silent_registry_does_not_hold_up_a_deploy() {
    let spec = spec("");
    let nodes: Vec<&Node> = spec.fleet.running(components::REGISTRY).collect();
    let silent = &nodes[0].name;
    let push = async |node: &Node| {
        if node.name == *silent {
            std::future::pending::<()>().await;
        }
        Ok(())
    };

    let pushed = push_to_all(&spec.fleet.apps["shop"], nodes.clone(), Duration::ZERO, push).await;
    pushed.unwrap();
}

#[test]
fn a_migration_builds_a_replaced_url_from_its_own_login_and_gets_no_args() {
    let spec = spec(
        "database = 'shop'\nmigrate = 'up'\nargs = ['serve']\n\
         environment = { DATABASE_URL = '${DATABASE_URL}?a=1', LATER = '${DATABASE_URL}' }",
    );
    let app = &spec.fleet.apps["shop"];
    let urls = [DIRECT_URL, apps::DATABASE_URL];
    let mut secrets = urls.map(|name| (name.to_owned(), "postgresql://u:p@h/shop".into())).into();
    keep_replaced(app, &mut secrets);

    let (version, host, origin) = (String::new(), String::new(), Origin::default());
    let release =
        Release { app, image: "shop", version, origin, host, home: None, authorities: "", secrets };

    let objects = json!(app_objects::migration(&release));
    let (secret, job) = (&objects["items"][0], &objects["items"][1]);
    let container = &job["spec"]["template"]["spec"]["containers"][0];
    let original = "ENNEAD_PLATFORM_DATABASE_URL";
    assert_eq!(secret["stringData"][original], "postgresql://shop_migrate:p@h/shop");
    assert_eq!(container["env"][0]["value"], format!("$({original})?a=1"));
    assert_eq!(container["env"][1]["value"], format!("$({original})"));
    assert_eq!(container["args"], json!([]));
}

#[tokio::test]
async fn registries_learn_of_the_images_in_use_only_if_kubernetes_has_listed_them() {
    for (status, sent) in [(0, 2), (1, 0)] {
        let pod = json!({ "spec": { "containers": [{ "image": "r/shop@sha256:a" }] } });
        let list = json!({ "items": [pod, { "image": "r/wiki@sha256:b" }] });
        let host = FakeHost::new("control").answer("", status, &list.to_string());
        let host = Arc::new(host);

        report_in_use(&cluster(&host), &[[10, 0, 0, 2].into(), [10, 0, 0, 3].into()]).await;

        let lists = host.ran().into_iter().filter_map(|ran| ran.stdin);
        assert_eq!(lists.filter(|list| list.contains(r#""a b""#)).count(), sent);
        assert_eq!(count(&host, "PUT"), sent);
    }
}
