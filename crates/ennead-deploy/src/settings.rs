//! Everything about a version except its image. An operator's deploy stores it in Kubernetes, for
//! deploy keys and rollbacks.

use std::collections::BTreeMap;

use ennead_components::kubernetes::apps::Origin;
use ennead_host::clock;
use ennead_model::{App, AppName, Home};
use ennead_terminal::error::CommandError;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::app_objects::manifest::{app_labels, labelled};
use super::app_objects::{self, Release};
use super::cluster::Cluster;
use super::objects::prelude::*;
use super::objects::{Kind, Objects};

const KEY: &str = "settings";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) app: App,
    pub(crate) host: String,
    #[serde(default)]
    pub(crate) home: Option<Home>,
    #[serde(default)]
    pub(crate) authorities: String,
    pub(crate) secrets: BTreeMap<String, String>,
}

impl Settings {
    /// Returns the version that runs an image with these settings.
    pub(super) fn release<'a>(&'a self, image: &'a str, origin: Origin) -> Release<'a> {
        let version = app_objects::version_at(clock::now());
        let (host, secrets) = (self.host.clone(), self.secrets.clone());
        let (app, home, authorities) = (&self.app, self.home.as_ref(), &self.authorities);
        Release { app, image, version, origin, host, home, authorities, secrets }
    }

    /// Returns these settings as their Secret holds them.
    pub(super) fn text(&self) -> String {
        json!(self).to_string()
    }

    pub(super) async fn store(&self, cluster: &Cluster) -> Result<(), CommandError> {
        let secret = json!(self.secret());
        cluster.apply(&secret).await
    }

    fn secret(&self) -> Secret {
        let name = &self.app.name;
        // No application has a dot in its name.
        let metadata = labelled(&format!("{name}.{KEY}"), app_labels(name));
        let data = BTreeMap::from([(KEY.to_owned(), ByteString(self.text().into_bytes()))]);
        Secret { metadata, data: Some(data), ..Default::default() }
    }

    pub(crate) async fn load(cluster: &Cluster, app: &AppName) -> Result<Self, CommandError> {
        let objects = cluster.get(&[Kind::Secret], &format!("app={app}")).await?;
        Self::find(&objects, app).ok_or_else(|| {
            CommandError::blocked(format!(
                "no operator has deployed {app} with this version of ennead"
            ))
            .hint(format!("an operator has to run `ennead deploy {app}` once"))
        })
    }

    /// Finds the settings that an operator's last deploy stored.
    pub(super) fn find(objects: &Objects, app: &AppName) -> Option<Self> {
        serde_json::from_str(Self::stored_text(objects, app)?).ok()
    }

    pub(super) fn stored_text<'a>(objects: &'a Objects, app: &AppName) -> Option<&'a str> {
        objects.secret(&format!("{app}.{KEY}"))?.text(KEY)
    }

    /// Returns the keys in which an application in a spec differs from these settings, ignoring its
    /// source.
    pub(super) fn changed_keys(&self, wanted: &App) -> Vec<String> {
        let (stored, wanted) = (json!(self.app), json!(wanted));
        let fields = wanted.as_object().into_iter().flatten();
        let changed = fields.filter(|(key, value)| *key != "source" && stored[key] != **value);
        changed.map(|(key, _)| key.trim_end_matches("_millis").to_owned()).collect()
    }

    /// Fails if an application in a spec has other settings. How its image is made may differ.
    pub(crate) fn require_same(&self, wanted: &App) -> Result<(), CommandError> {
        let (changed, name) = (self.changed_keys(wanted), &wanted.name);
        if changed.is_empty() {
            return Ok(());
        }

        let message = format!(
            "a deploy key cannot change settings, but [apps.{name}] differs in: {}",
            changed.join(", ")
        );
        Err(CommandError::blocked(message).hint(format!(
            "an operator has to run `ennead deploy {name}` with this spec; nothing was changed"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(host: &str) -> App {
        let table = format!("[apps.page]\nimage = \"page\"\nport = 80\nhost = {host}\n");
        crate::testing::spec(&table).fleet.apps["page"].clone()
    }

    #[test]
    fn a_deploy_key_keeps_its_names_and_gets_no_others() {
        let page = app(r#""page.example.com""#);
        let stored = json!({ "app": page, "host": "", "secrets": {} });
        let settings: Settings = serde_json::from_value(stored).unwrap();

        assert!(settings.require_same(&page).is_ok());

        for hosts in [r#"["page.example.com", "shop.example.com"]"#, r#""*.example.com""#] {
            let refused = settings.require_same(&app(hosts)).unwrap_err();
            assert!(refused.message.ends_with("differs in: route"), "{}", refused.message);
        }
    }
}
