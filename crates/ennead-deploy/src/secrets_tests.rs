//! Deploys and rollbacks against a small model of Kubernetes: which secrets the replicas get.

use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ennead_components::kubernetes::apps::Origin;
use ennead_host::FakeHost;
use ennead_host::fake::{Ran, output};
use serde_json::Value;

use super::*;
use crate::app_objects::Release;
use crate::release::{IfUnchanged, roll_out};
use crate::tests::{cluster, listing};
use crate::versions::Versions;
use crate::waves::Waves;

const FILE: &str = "ENNEAD_FILE_0";

/// One deployment. Its pods crash if their image or one of their secrets is `broken`.
#[derive(Default)]
struct Kubernetes {
    secrets: BTreeMap<String, Value>,
    sets: Vec<Value>,
    /// The positions in `sets` of the newest version, and of the one whose replicas run.
    current: usize,
    running: usize,
}

impl Kubernetes {
    fn values(&self, template: &Value) -> Values {
        let name = &template["spec"]["containers"][0]["envFrom"][0]["secretRef"]["name"];
        let data = self.secrets[name.as_str().unwrap()]["data"].as_object().unwrap();
        let text = |it: &Value| String::from_utf8(STANDARD.decode(it.as_str().unwrap()).unwrap());
        data.iter().map(|(key, value)| (key.clone(), text(value).unwrap())).collect()
    }

    fn start(&mut self, template: &Value) {
        let known = self.sets.iter().position(|set| set["spec"]["template"] == *template);
        self.current = known.unwrap_or(self.sets.len());
        if known.is_none() {
            let name = self.current.to_string();
            let annotations = json!({ "deployment.kubernetes.io/revision": name });
            let metadata =
                json!({ "name": name, "labels": { "app": "shop" }, "annotations": annotations });
            self.sets.push(json!({ "metadata": metadata, "spec": { "template": template } }));
        }

        if !json!([template, self.values(template)]).to_string().contains("broken") {
            self.running = self.current;
        }
        for (index, set) in self.sets.iter_mut().enumerate() {
            set["spec"]["replicas"] =
                u8::from([self.current, self.running].contains(&index)).into();
            set["status"] = json!({ "availableReplicas": u8::from(index == self.running) });
        }
    }

    fn store(&mut self, object: &Value) {
        object["items"].as_array().into_iter().flatten().for_each(|item| self.store(item));
        if object["kind"] == "Deployment" {
            self.start(&object["spec"]["template"]);
        } else if object["kind"] == "Secret" {
            let mut data = object.get("data").cloned().unwrap_or(json!({}));
            for (key, value) in object["stringData"].as_object().into_iter().flatten() {
                data[key] = STANDARD.encode(value.as_str().unwrap()).into();
            }
            let name = object["metadata"]["name"].as_str().unwrap().to_owned();
            self.secrets.insert(name, json!({ "metadata": object["metadata"], "data": data }));
        }
    }

    fn list(&self, kind: &str) -> Vec<Value> {
        let is_done = self.current == self.running;
        let deployment = |set: &Value| {
            let status = json!({ "replicas": 1, "availableReplicas": 1, "updatedReplicas": u8::from(is_done) });
            json!({ "metadata": set["metadata"], "spec": set["spec"], "status": status })
        };
        match kind {
            "secrets" => self.secrets.values().cloned().collect(),
            "replicasets" => self.sets.clone(),
            "deployments" => self.sets.get(self.current).map(deployment).into_iter().collect(),
            "pods" if !is_done => vec![json!({ "status": { "phase": "Failed" } })],
            _ => Vec::new(),
        }
    }

    fn answer(&mut self, ran: &Ran) -> String {
        let words: Vec<&str> =
            crate::tests::words_of(&ran.line).map(|it| it.trim_matches('\'')).collect();
        let input: Value =
            serde_json::from_str(ran.stdin.as_deref().unwrap_or_default()).unwrap_or_default();
        match &words[3..] {
            ["apply" | "create" | "replace", ..] => self.store(&input),
            ["patch", "replicasets", name, ..] => {
                let own = &mut self.sets[name.parse::<usize>().unwrap()]["metadata"]["annotations"];
                own["ennead/served"] = input["metadata"]["annotations"]["ennead/served"].clone();
                own.as_object_mut().unwrap().retain(|_, value| !value.is_null());
            }
            ["patch", ..] => self.start(&input[0]["value"]),
            ["delete", "secrets", selector, ..] => {
                self.secrets.retain(|name, _| !selector.ends_with(&format!("={name}")));
            }
            _ => {}
        }
        listing(ran, |kind| self.list(&kind.plural()).into()).stdout_text()
    }
}

struct Platform {
    kubernetes: Arc<Mutex<Kubernetes>>,
    cluster: Cluster,
    app: App,
}

impl Platform {
    fn new() -> Self {
        let kubernetes = Arc::new(Mutex::new(Kubernetes::default()));
        let shared = kubernetes.clone();
        let host = FakeHost::new("control")
            .respond(move |ran| Some(output(0, &shared.lock().unwrap().answer(ran), "")));
        let table = "[apps.shop]\nimage = 'shop'\nport = 80\nfiles = { '/conf' = 'conf' }";
        let app = crate::testing::spec(table).fleet.apps["shop"].clone();
        Self { kubernetes, cluster: cluster(&Arc::new(host)), app }
    }

    /// Deploys like an operator. A version's name is its image, and its number.
    async fn deploy(&self, image: &str, secrets: &[(&str, &str)]) -> Result<(), CommandError> {
        let (app, host, authorities) = (self.app.clone(), String::new(), String::new());
        let settings = Settings { app, host, home: None, authorities, secrets: values(secrets) };
        let version = format!("{image} {}", self.kubernetes.lock().unwrap().sets.len());
        let release = Release { version, ..settings.release(image, Origin::default()) };

        let are_stored = settings.store_secrets(&self.cluster).await?;
        roll_out(&self.cluster, &release, IfUnchanged::Keep, Waves::Two).await?;
        if are_stored { Ok(()) } else { settings.store(&self.cluster).await }
    }

    fn versions(&self) -> Versions<'_> {
        Versions::of(&self.cluster, &self.app.name)
    }

    #[track_caller]
    fn expect(&self, image: &str, secrets: &[(&str, &str)]) {
        let kubernetes = self.kubernetes.lock().unwrap();
        let template = &kubernetes.sets[kubernetes.current]["spec"]["template"];
        assert_eq!(kubernetes.current, kubernetes.running);
        assert_eq!(template["spec"]["containers"][0]["image"], image);
        assert_eq!(kubernetes.values(template), values(secrets));
    }

    /// Returns whether any Secret contains a text.
    fn stores(&self, text: &str) -> bool {
        let secrets = self.kubernetes.lock().unwrap().list("secrets");
        let mut all = secrets.iter().flat_map(|it| it["data"].as_object().unwrap().values());
        let decode = |it: &Value| String::from_utf8(STANDARD.decode(it.as_str().unwrap()).unwrap());
        all.any(|value| decode(value).unwrap().contains(text))
    }
}

fn values(pairs: &[(&str, &str)]) -> Values {
    pairs.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect()
}

const LEAKED: [(&str, &str); 2] = [("TOKEN", "leaked"), (FILE, "token leaked")];
const FRESH: [(&str, &str); 2] = [("TOKEN", "fresh"), (FILE, "token fresh")];

#[tokio::test]
async fn a_rollback_takes_the_old_image_and_todays_secrets() {
    for is_key in [false, true] {
        let platform = Platform::new();
        platform.deploy("one", &LEAKED).await.unwrap();
        platform.deploy("two", &FRESH).await.unwrap();
        assert!(!platform.stores("leaked"));

        let versions = platform.versions();
        let versions = if is_key { versions.keeping_settings() } else { versions };
        versions.return_to(None).await.unwrap();

        platform.expect("one", &FRESH);
    }
}

#[tokio::test]
async fn a_file_without_a_replaced_secret_is_rolled_back_but_not_by_a_key() {
    let platform = Platform::new();
    platform.deploy("one", &[("TOKEN", "leaked"), (FILE, "good")]).await.unwrap();
    platform.deploy("two", &[("TOKEN", "fresh"), (FILE, "bad")]).await.unwrap();

    platform.versions().keeping_settings().return_to(None).await.unwrap_err();
    platform.versions().return_to(None).await.unwrap();

    platform.expect("one", &[("TOKEN", "fresh"), (FILE, "good")]);
}

#[tokio::test]
async fn a_version_that_needs_a_removed_secret_waits_until_it_is_back() {
    let platform = Platform::new();
    platform.deploy("one", &[("TOKEN", "leaked"), (FILE, "none")]).await.unwrap();
    platform.deploy("two", &[(FILE, "none")]).await.unwrap();
    assert!(!platform.stores("leaked"));

    let refused = platform.versions().return_to(None).await.unwrap_err();
    assert!(refused.message.ends_with("no longer has: TOKEN"), "{refused:?}");

    platform.deploy("three", &FRESH).await.unwrap();
    platform.versions().return_to(Some("one")).await.unwrap();
    platform.expect("one", &[("TOKEN", "fresh"), (FILE, "none")]);
}

#[tokio::test]
async fn after_a_failed_deploy_the_previous_version_gets_the_new_secrets() {
    let platform = Platform::new();
    platform.deploy("one", &LEAKED).await.unwrap();
    platform.deploy("two", &LEAKED).await.unwrap();

    let error = platform.deploy("broken", &FRESH).await.unwrap_err();

    assert_eq!(error.hints, ["the previous version still runs"]);
    platform.expect("two", &FRESH);
    assert!(!platform.stores("leaked"), "a deploy key would bring it back");
    assert_eq!(platform.versions().list().await.unwrap().len(), 3);

    platform.versions().return_to(None).await.unwrap();
    platform.expect("one", &FRESH);
}

#[tokio::test]
async fn an_earlier_version_keeps_the_tls_mode_that_its_pods_are_made_for() {
    let platform = Platform::new();
    let with_tls = [("PGSSLMODE", "verify-full"), ("PGSSL", "verify-full"), (FILE, "")];
    platform.deploy("one", &with_tls).await.unwrap();
    platform.deploy("two", &[("PGSSLMODE", "disable"), (FILE, "")]).await.unwrap();

    platform.versions().return_to(None).await.unwrap();

    platform.expect("one", &with_tls);
}

#[tokio::test]
async fn a_secret_that_breaks_the_previous_version_too_is_named() {
    for image in ["one", "two"] {
        let platform = Platform::new();
        platform.deploy("one", &[("TOKEN", "good"), (FILE, "")]).await.unwrap();

        let error = platform.deploy(image, &[("TOKEN", "broken"), (FILE, "")]).await.unwrap_err();

        assert!(error.hints[1].contains("old values of: TOKEN"), "{error:?}");
        platform.expect("one", &[("TOKEN", "good"), (FILE, "")]);
    }
}

#[tokio::test]
async fn the_running_version_gets_new_secrets_once_and_keeps_its_image_and_its_file() {
    let platform = Platform::new();
    let old = [("TOKEN", "a leaked value"), (FILE, "token: a leaked value;")];
    platform.deploy("first", &old).await.unwrap();
    platform.deploy("second", &old).await.unwrap();
    platform.versions().return_to(None).await.unwrap();

    let today = values(&[("TOKEN", "a fresh value")]);
    for _ in 0..2 {
        let stored = Settings::load(&platform.cluster, &platform.app.name).await.unwrap();
        crate::renew_secrets::one(&platform.cluster, stored, &today, "other CAs").await.unwrap();

        platform.expect("first", &[("TOKEN", "a fresh value"), (FILE, "token: a fresh value;")]);
        assert_eq!(platform.kubernetes.lock().unwrap().sets.len(), 3);
        assert!(!platform.stores("leaked"));
    }
}

#[tokio::test]
async fn settings_are_stored_again_if_more_than_their_secrets_has_changed() {
    let Platform { cluster, app, .. } = Platform::new();
    let mut settings = crate::tests::settings_of(&app);
    settings.store(&cluster).await.unwrap();
    assert!(settings.store_secrets(&cluster).await.unwrap());

    settings.app.replicas += 1;
    assert!(!settings.store_secrets(&cluster).await.unwrap());
}
