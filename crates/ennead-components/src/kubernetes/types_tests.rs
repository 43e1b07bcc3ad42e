//! Checks what the compiler cannot: that the objects of applications stay the same, and that the
//! types of Kubernetes fit the cluster and the manifests that are text.

use std::collections::BTreeMap;

use ennead_model::{App, Home, sha256_hex};
use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::apps::{self, DIRECT_URL, Origin, Release};
use super::container::admission_policies;
use super::minor::Minor;
use crate::artifact::{K3S, KUBE};

fn through<T: DeserializeOwned + Serialize>(object: &Value) -> Value {
    json!(T::deserialize(object).unwrap())
}

/// The types drop a field that they do not know, so a misspelled one does not survive this.
fn round_trip(object: &Value) -> Value {
    match object["kind"].as_str().unwrap() {
        "ClusterRole" => through::<ClusterRole>(object),
        "ClusterRoleBinding" => through::<ClusterRoleBinding>(object),
        "ValidatingAdmissionPolicy" => through::<ValidatingAdmissionPolicy>(object),
        "ValidatingAdmissionPolicyBinding" => through::<ValidatingAdmissionPolicyBinding>(object),
        other => panic!("add the type of {other}"),
    }
}

/// Returns applications that together use every option that changes an object.
fn applications() -> [App; 6] {
    let route =
        json!({ "name": "shop", "host": [], "path": "/shop", "backends": { "app": 30100 } });
    let options = [
        json!({
            "port": 8000, "ports": [9000], "route": route, "health": "/up", "metrics": "/metrics",
            "sticky": true, "stop_seconds": 600, "command": "./serve", "migrate": "./migrate",
            "database": "shop", "database_tls": false, "files": { "/etc/shop.conf": "shop.conf" },
        }),
        json!({ "port": 80, "internal": true, "args": ["--verbose"], "migrate": "./migrate" }),
        json!({ "ports": [6379], "replicas": 1, "volumes": { "notes": { "path": "/data" } } }),
        json!({ "schedule": "0 * * * *", "retries": 2, "internal": true }),
        json!({}),
        json!({
            "port": 8000, "stop_seconds": 90, "replicas": 1, "migrate": "./migrate",
            "volumes": { "notes": { "path": "/data" }, "pages": { "path": "/$pages" } },
        }),
    ];

    options.map(|options| {
        let mut app = json!({
            "name": "shop", "source": { "Image": "shop" }, "replicas": 3, "memory_mib": 256,
            "cpu_millis": 50, "disk_gib": 1, "environment": { "MODE": "live" }, "secrets": [],
        });
        for (name, value) in options.as_object().unwrap() {
            app[name] = value.clone();
        }
        serde_json::from_value(app).unwrap()
    })
}

fn release<'a>(app: &'a App, home: Option<&'a Home>) -> Release<'a> {
    let url = "postgresql://shop:secret@db:5432/shop";
    Release {
        app,
        image: "registry/shop@sha256:0",
        version: "2026-01-01T00:00:00Z".to_owned(),
        origin: Origin::default(),
        host: "localhost".to_owned(),
        home,
        authorities: "",
        secrets: BTreeMap::from([(DIRECT_URL.to_owned(), url.to_owned())]),
    }
}

/// A change of this snapshot restarts running applications at their next deploy, or repeats their
/// migrations: deploys compare digests of the same texts.
#[test]
fn the_objects_of_applications_stay_the_same() {
    let mut digests = BTreeMap::new();
    let mut add = |name: String, object: Value| {
        // A failure shows this, for a comparison with the previous commit.
        println!("{name}: {object}");
        if !object.is_null() {
            digests.insert(name, format!("{:.16}", sha256_hex(object.to_string())));
        }
    };

    let alone = Home { site: "ash".parse().unwrap(), needs_standby: false };
    let with_standby = Home { needs_standby: true, ..alone.clone() };
    let homes = [("anywhere", None), ("home", Some(&alone)), ("standby", Some(&with_standby))];
    for (number, app) in applications().iter().enumerate() {
        for (place, home) in homes {
            let release = release(app, home);
            let deployment = app.schedule.is_none().then(|| apps::deployment(&release));
            add(format!("{number} deployment, {place}"), json!(deployment));
            add(format!("{number} manifest, {place}"), json!(apps::manifest(&release)));
            add(format!("{number} migration, {place}"), json!(apps::migration(&release)));
        }
        add(format!("{number} pull"), json!(apps::pull_jobs(&release(app, None), &["a1"])));
        add(format!("{number} service"), json!(apps::service(app)));
    }
    insta::assert_json_snapshot!("objects", digests);
}

#[test]
fn kubernetes_knows_every_field_of_the_static_manifests() {
    for text in [include_str!("templates/access.yaml").to_owned(), admission_policies()] {
        let mut objects = serde_saphyr::from_multiple::<Value>(&text).unwrap();
        for object in &objects {
            assert_eq!(&round_trip(object), object);
        }

        objects[0]["metadata"]["lables"] = json!({});
        assert_ne!(round_trip(&objects[0]), objects[0]);
    }
}

/// With older types, a rollback would drop the fields of a pod that they do not know.
#[test]
fn the_types_have_the_version_of_the_cluster() {
    let Minor(minor) = Minor::of(KUBE).max(Minor::of(K3S));
    let feature = format!("\"v1_{minor}\"");
    let workspace = include_str!("../../../../Cargo.toml");
    assert!(workspace.contains(&feature), "give k8s-openapi the feature {feature}");
}
