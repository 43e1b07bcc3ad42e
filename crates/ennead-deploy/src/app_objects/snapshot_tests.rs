//! Checks that the objects of applications stay the same.

use std::collections::BTreeMap;

use ennead_components::kubernetes::apps::{DIRECT_URL, Origin};
use ennead_model::{App, Home, sha256_hex};
use serde_json::{Value, json};

use crate::app_objects::{self, Release};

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
            let deployment = app.schedule.is_none().then(|| app_objects::deployment(&release));
            add(format!("{number} deployment, {place}"), json!(deployment));
            add(format!("{number} manifest, {place}"), json!(app_objects::manifest(&release)));
            add(format!("{number} migration, {place}"), json!(app_objects::migration(&release)));
        }
        add(format!("{number} pull"), json!(app_objects::pull_jobs(&release(app, None), &["a1"])));
        add(format!("{number} service"), json!(app_objects::service(app)));
    }
    insta::assert_json_snapshot!("objects", digests);
}
