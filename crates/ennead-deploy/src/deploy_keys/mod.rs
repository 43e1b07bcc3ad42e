//! Deploy keys: the right to deploy some applications, without the vault.
//!
//! A key is an SSH key for the control plane nodes. Their SSH servers look it up in Kubernetes, and
//! let it run only `gateway.rs`, which executes one [`Request`]. Everything in a request is
//! untrusted.

pub mod client;
pub mod gateway;
mod images;
#[cfg(test)]
mod tests;
pub mod uses;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ennead_components::kubernetes::apps::Origin;
use ennead_components::logs::Search;
use ennead_host::SshTarget;
use ennead_kubernetes::api::Write;
use ennead_model::{App, AppName, PersonName, sha256_hex};
use ennead_planner::version;
use ennead_terminal::error::CommandError;
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::app_objects::manifest::config_map;
use crate::cluster::Cluster;
use crate::objects::Kind;
use crate::one_off::{self, Run};
use crate::release::Permits;

/// The environment variable with a [`Token`].
pub const VARIABLE: &str = "ENNEAD_DEPLOY_KEY";
/// The label of a [`Grant`] in Kubernetes. Its value is the key's [`id`].
const LABEL: &str = "ennead/deploy-key";
/// The beginning of a token, by which scanners for secrets can find it.
pub const TOKEN: &str = "ennead-deploy-key-";
/// The beginning of a request.
const REQUEST: &str = "request-";
/// The beginning of the word with the client's version of ennead. It is apart from the request, so
/// that a node can read it even if it does not know the request.
const VERSION: &str = "version-";

/// What a key may do. Kubernetes keeps it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Grant {
    pub name: PersonName,
    pub apps: Vec<AppName>,
    /// Null if never.
    pub expires: Option<Timestamp>,
    pub added: Timestamp,
    pub added_by: String,
}

/// What the holder of a key has.
#[derive(Serialize, Deserialize)]
pub struct Token {
    pub platform: String,
    /// Only a default: the grant decides.
    pub apps: Vec<AppName>,
    pub private_key: String,
    pub nodes: Vec<SshTarget>,
}

/// What a key asks of a node.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Fails unless these applications could be deployed.
    #[serde(rename = "CheckDeploy")]
    Check {
        apps: Vec<App>,
    },
    /// Prints which of these blobs each registry lacks, as JSON; null for one that does not answer.
    #[serde(rename = "Lacks")]
    MissingBlobs {
        app: AppName,
        digests: Vec<String>,
    },
    /// Sends the input to a registry, by its position in that list: a blob, or else a manifest.
    Put {
        app: AppName,
        registry: usize,
        blob: Option<String>,
    },
    /// Prints which of these applications already run the images with these digests, as JSON.
    Unchanged {
        digests: BTreeMap<AppName, String>,
    },
    Deploy {
        app: Box<App>,
        digest: String,
        origin: Origin,
        /// Whether to run a migration that the database has had already.
        #[serde(default)]
        migrate: bool,
        #[serde(default)]
        permits: Permits,
    },
    Rollback {
        app: AppName,
        version: Option<String>,
    },
    Apps {
        app: Option<AppName>,
        json: bool,
    },
    Logs {
        app: AppName,
        lines: u32,
        follow: bool,
    },
    /// Searches the stored lines of `app`, whatever the search itself names.
    Search {
        app: AppName,
        search: Search,
        lines: u32,
        json: bool,
    },
    Run(Run),
}

impl Request {
    /// Finds a request in the command that the SSH server has received.
    fn find_in(command: &str) -> Option<Self> {
        command.split([' ', ';']).find_map(|word| decode(REQUEST, word))
    }

    /// Returns whether the client must have the node's version. A rollback must work in any case.
    fn needs_same_version(&self) -> bool {
        match self {
            Self::Check { .. } | Self::Deploy { .. } | Self::Search { .. } | Self::Run(_) => true,
            Self::MissingBlobs { .. }
            | Self::Unchanged { .. }
            | Self::Put { .. }
            | Self::Rollback { .. }
            | Self::Apps { .. }
            | Self::Logs { .. } => false,
        }
    }

    /// Returns the applications that it names.
    fn apps(&self) -> Vec<&AppName> {
        match self {
            Self::Check { apps } => apps.iter().map(|app| &app.name).collect(),
            Self::Unchanged { digests } => digests.keys().collect(),
            Self::Deploy { app, .. } => vec![&app.name],
            Self::Apps { app, .. } => app.iter().collect(),
            Self::MissingBlobs { app, .. }
            | Self::Put { app, .. }
            | Self::Rollback { app, .. }
            | Self::Logs { app, .. }
            | Self::Search { app, .. }
            | Self::Run(Run { app, .. }) => vec![app],
        }
    }
}

/// Fails unless the command that the SSH server has received comes from this version of ennead.
fn require_same_version(command: &str) -> Result<(), CommandError> {
    let named = command.split([' ', ';']).find_map(|word| decode::<String>(VERSION, word));
    let client = named.and_then(|it| it.parse().ok()).unwrap_or(version::UNNAMED);
    let own = version::own();
    if client == own {
        return Ok(());
    }

    let message = format!("the platform runs ennead {own}, and this is {client}");
    let upgrade = if client > own { "or have an operator run `ennead up` first" } else { "" };
    Err(CommandError::blocked(message).hint(format!("install ennead {own}")).hint(upgrade))
}

/// Returns a value as one word that needs no quoting.
pub fn encode(prefix: &str, value: &impl Serialize) -> String {
    format!("{prefix}{}", URL_SAFE_NO_PAD.encode(json!(value).to_string()))
}

fn decode<T: DeserializeOwned>(prefix: &str, word: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(word.strip_prefix(prefix)?).ok()?).ok()
}

/// Returns the ID of a public key, from its part in base64.
pub fn id(public_key: &str) -> String {
    format!("{:.60}", sha256_hex(public_key))
}

impl Grant {
    /// Returns the name of a key's ConfigMap.
    fn object(name: &PersonName) -> String {
        format!("deploy-key.{name}")
    }

    /// Returns its name in versions and in the audit log.
    pub fn who(&self) -> String {
        format!("deploy key {}", self.name)
    }

    /// Removes an application from all keys, so that no key gains access to a later application of
    /// the same name.
    pub(crate) async fn withdraw(cluster: &Cluster, app: &AppName) -> Result<(), CommandError> {
        let grants = Self::find(cluster, None).await?;
        for mut grant in grants.into_iter().filter(|grant| grant.apps.contains(app)) {
            grant.apps.retain(|it| it != app);
            let patch = json!([{ "op": "replace", "path": "/data/grant", "value": json!(grant).to_string() }]);
            cluster.patch(Kind::ConfigMap, &Self::object(&grant.name), &patch).await?;
        }
        Ok(())
    }

    /// Deletes a key, and ends the commands that it has started.
    pub async fn revoke(cluster: &Cluster, name: &PersonName) -> Result<(), CommandError> {
        // Also before, because after an interruption, nothing would lead to them.
        one_off::end(cluster, one_off::KEY, name.as_str()).await?;
        cluster.kubectl(&["delete", "configmap", &Self::object(name)]).await?;
        one_off::end(cluster, one_off::KEY, name.as_str()).await
    }

    /// Fails unless the key is for every application that a request names.
    fn permit(&self, request: &Request) -> Result<(), CommandError> {
        let Some(other) = request.apps().into_iter().find(|app| !self.apps.contains(app)) else {
            return Ok(());
        };

        let allowed: Vec<&str> = self.apps.iter().map(AppName::as_str).collect();
        let message = format!("the deploy key {} is not for {other}", self.name);
        Err(CommandError::usage(message).hint(format!("it is for: {}", allowed.join(", "))))
    }

    /// Returns whether the key has not yet expired.
    pub fn is_current(&self, now: Timestamp) -> bool {
        self.expires.is_none_or(|expires| now < expires)
    }

    /// Creates the grant in Kubernetes, for the key with this [`id`].
    pub async fn store(&self, cluster: &Cluster, id: &str) -> Result<(), CommandError> {
        let (name, text) = (Self::object(&self.name), json!(self).to_string());
        let object = json!(config_map(&name, (LABEL, id), ("grant", text.as_str())));
        cluster.write(Write::Create, &object).await
    }

    /// Returns the grant of one key, or of all.
    pub async fn find(cluster: &Cluster, id: Option<&str>) -> Result<Vec<Self>, CommandError> {
        let selector = id.map_or_else(|| LABEL.to_owned(), |id| format!("{LABEL}={id}"));
        let objects = cluster.get(&[Kind::ConfigMap], &selector).await?.config_maps;
        let texts = objects.iter().filter_map(|object| object.data.as_ref()?.get("grant"));
        Ok(texts.filter_map(|text| serde_json::from_str(text).ok()).collect())
    }
}
