//! Deploys and rollbacks of an application with a volume, against a small model of Kubernetes.

use std::sync::{Arc, Mutex};

use ennead_components::kubernetes::apps::Origin;
use ennead_host::FakeHost;
use ennead_host::fake::{Ran, output};
use ennead_model::AppName;
use serde_json::{Value, json};

use super::*;
use crate::release::{IfUnchanged, roll_out};
use crate::tests::{cluster, count, listing, settings_of, spec};
use crate::versions::Versions;
use crate::waves::Waves;

/// One deployment with one replica, which behaves as the name of its image says.
#[derive(Default)]
struct Kubernetes {
    deployment: Value,
    /// The template of each replica set, and whether it has served.
    templates: Vec<(Value, bool)>,
    current: usize,
    /// How often the replica's CPU time was read, and the load balancer was asked, since it began.
    looks: u64,
    questions: u64,
    /// An image that has stopped working.
    spoiled: &'static str,
    /// The image that the worker fails to pull.
    unpulled: &'static str,
    /// A template that has no replica set yet, because the old replica does not end.
    waiting: Option<Value>,
}

impl Kubernetes {
    fn image(&self) -> &str {
        let image = self.deployment["spec"]["template"]["spec"]["containers"][0]["image"].as_str();
        image.unwrap_or_default()
    }

    fn is_ready(&self) -> bool {
        match self.image() {
            "exits" | "hangs" | "spoils" | "held-up" => false,
            "computes" | "logs" => self.looks > 3,
            image => image != self.spoiled,
        }
    }

    fn start(&mut self, template: Value) {
        let is_held_up = template["spec"]["containers"][0]["image"] == "held-up";
        self.waiting = is_held_up.then(|| template.clone());
        if is_held_up {
            self.deployment["spec"]["template"] = template;
            return;
        }

        let known = self.templates.iter().position(|(it, _)| it["spec"] == template["spec"]);
        self.current = known.unwrap_or(self.templates.len());
        if known.is_none() {
            self.templates.push((template.clone(), false));
        }
        self.deployment["spec"]["template"] = template;
        (self.looks, self.questions) = (0, 0);
        if self.image() == "spoils" {
            self.spoiled = "good";
        }
    }

    fn metadata(&self, index: usize) -> Value {
        let name = index.to_string();
        let mut annotations = json!({ "deployment.kubernetes.io/revision": name });
        if self.templates[index].1 {
            annotations["ennead/served"] = name.as_str().into();
        }
        let labels = json!({ "app": "shop", "pod-template-hash": name });
        json!({ "name": name, "labels": labels, "annotations": annotations })
    }

    fn workload(&self, index: usize) -> Value {
        let ready = u8::from(index == self.current && self.is_ready());
        let mut workload = self.deployment.clone();
        workload["metadata"] = self.metadata(index);
        workload["spec"]["template"] = self.templates[index].0.clone();
        workload["status"] =
            json!({ "replicas": 1, "updatedReplicas": 1, "availableReplicas": ready });
        workload
    }

    fn pod(&self) -> Value {
        let mut container = json!({ "state": { "running": {} } });
        if ["exits", self.spoiled].contains(&self.image()) {
            container["restartCount"] = json!(if self.image() == "exits" { 1 } else { 2 });
            container["lastState"] = json!({ "terminated": { "exitCode": 3 } });
        }
        let ready = if self.is_ready() { "True" } else { "False" };
        let conditions = json!([{ "type": "Ready", "status": ready }]);
        json!({
            "metadata": self.metadata(self.current),
            "spec": { "nodeName": "worker", "containers": [{}] },
            "status": { "containerStatuses": [container], "conditions": conditions },
        })
    }

    fn list(&self, kind: &str, query: &str) -> Vec<Value> {
        let pull = json!({ "nodeName": "worker", "containers": [{ "image": self.unpulled }] });
        match kind {
            _ if self.templates.is_empty() => Vec::new(),
            "jobs" => vec![json!({ "spec": { "template": { "spec": pull } } })],
            "pods" if !query.contains(PULL) => vec![self.pod()],
            "deployments" => {
                let mut deployment = self.workload(self.current);
                if let Some(template) = &self.waiting {
                    deployment["spec"]["template"] = template.clone();
                }
                vec![deployment]
            }
            "replicasets" => (0..self.templates.len()).map(|it| self.workload(it)).collect(),
            "services" => vec![json!({ "spec": { "type": "LoadBalancer" } })],
            _ => Vec::new(),
        }
    }

    fn answer(&mut self, ran: &Ran) -> String {
        let words: Vec<&str> = crate::tests::words_of(&ran.line).collect();
        let input: Value =
            serde_json::from_str(ran.stdin.as_deref().unwrap_or_default()).unwrap_or_default();
        match &words[3..] {
            ["create" | "replace", ..] if input["kind"] == "Deployment" => {
                let template = input["spec"]["template"].clone();
                self.deployment = input;
                self.start(template);
            }
            ["patch", "replicasets", name, ..] => {
                let has_served = input["metadata"]["annotations"]["ennead/served"].is_string();
                self.templates[name.parse::<usize>().unwrap()].1 = has_served;
            }
            ["patch", ..] => self.start(input[0]["value"].clone()),
            ["exec", ..] => {
                self.looks += 1;
                let ticks = if self.image() == "computes" { self.looks * 100 } else { self.looks };
                return format!("7 (a) b) S 1 1 1 0 -1 0 9 0 0 0 {ticks} 0 0 0 20 0 1\n");
            }
            ["logs", ..] if self.image() == "logs" => return format!("step {}", self.looks),
            [_, "telnet://localhost"] => {
                self.questions += 1;
                let state = if self.questions > 1 { "UP" } else { "DOWN" };
                return format!(
                    "# pxname,svname,scur,status,weight\nroute_shop,BACKEND,0,{state},0\n"
                );
            }
            _ => {}
        }

        listing(ran, |kind| self.list(&kind.plural(), &ran.line).into()).stdout_text()
    }
}

struct Platform {
    kubernetes: Arc<Mutex<Kubernetes>>,
    host: Arc<FakeHost>,
    cluster: Cluster,
}

impl Platform {
    /// Returns a platform on which the image `good` serves.
    async fn new() -> Self {
        let kubernetes = Arc::new(Mutex::new(Kubernetes::default()));
        let shared = kubernetes.clone();
        let host = FakeHost::new("control")
            .respond(move |ran| Some(output(0, &shared.lock().unwrap().answer(ran), "")));
        let host = Arc::new(host);

        let platform = Self { kubernetes, cluster: cluster(&host), host };
        platform.deploy("good").await.unwrap();
        platform.host.forget();
        platform
    }

    async fn deploy(&self, image: &str) -> Result<(), CommandError> {
        let settings = settings_of(&spec("volumes = { data = '/data' }").fleet.apps["shop"]);
        let version = image.to_owned();
        let release = Release { version, ..settings.release(image, Origin::default()) };
        Box::pin(roll_out(&self.cluster, &release, IfUnchanged::Keep, Waves::Two)).await
    }

    /// The load balancer must have said that it sends requests to this image's replica.
    #[track_caller]
    fn expect(&self, image: &str) {
        let kubernetes = self.kubernetes.lock().unwrap();
        assert_eq!((kubernetes.image(), kubernetes.questions), (image, 2));
    }
}

#[tokio::test]
async fn a_version_that_exits_or_hangs_gives_way_and_the_downtime_is_told() {
    for (image, why) in [("exits", "status 3"), ("hangs", "uses no CPU")] {
        let platform = Platform::new().await;

        let error = platform.deploy(image).await.unwrap_err();

        assert!(error.message.ends_with(why), "{error:?}");
        assert!(error.hints[0].contains("runs again; shop was down for"), "{error:?}");
        platform.expect("good");
        assert_eq!(count(&platform.host, "pod-template-hash=1 --grace-period=8"), 1);
    }
}

#[tokio::test]
async fn a_deploy_that_is_given_up_while_the_old_replica_stops_returns_to_it() {
    let platform = Platform::new().await;

    let error = platform.deploy("held-up").await.unwrap_err();

    assert!(error.hints[0].contains("runs again"), "{error:?}");
    platform.expect("good");
    assert_eq!(count(&platform.host, "--grace-period"), 0);
}

#[tokio::test]
async fn a_slow_start_is_waited_for_while_it_works() {
    for image in ["computes", "logs"] {
        let platform = Platform::new().await;
        platform.deploy(image).await.unwrap();
        platform.expect(image);
    }
}

#[tokio::test]
async fn a_previous_version_that_does_not_return_is_not_said_to_run() {
    let platform = Platform::new().await;
    let hints = platform.deploy("spoils").await.unwrap_err().hints;
    assert!(hints[0].contains("also failed: shop does not run"), "{hints:?}");
}

#[tokio::test]
async fn the_old_replica_stays_without_the_image_and_after_ctrl_c() {
    let platform = Platform::new().await;
    platform.kubernetes.lock().unwrap().unpulled = "far";
    let error = platform.deploy("far").await.unwrap_err();
    assert!(error.message.contains("worker did not get the image"), "{error:?}");

    platform.cluster.cancel.cancel();
    platform.deploy("better").await.unwrap_err();
    assert_eq!(count(&platform.host, " replace -f"), 0);
}

#[tokio::test]
async fn a_rollback_to_a_version_that_fails_is_undone() {
    let platform = Platform::new().await;
    platform.deploy("better").await.unwrap();
    platform.kubernetes.lock().unwrap().spoiled = "good";

    let name = AppName::new("shop").unwrap();
    let error = Versions::of(&platform.cluster, &name).return_to(None).await.unwrap_err();

    assert!(error.hints[0].contains("runs as before, and was down for"), "{error:?}");
    platform.expect("better");
}
