//! Sends the journal of every node to an Elasticsearch or OpenSearch elsewhere. See `README.md`.

mod check;
mod observe;

pub use observe::{STATUS_PATH, Status};

use ennead_model::{
    ComponentName, Condition, Node, NodeAction, OnChange, Ref, RefKind, components,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::action::{directory, file, secret_file, unit};
use crate::status::{observed, warnings};
use crate::{Component, Context, Declaration, SecretKind, SecretRequest};

const NAME: &ComponentName = components::ELASTICSEARCH;
pub const SETTINGS_PATH: &str = "/etc/ennead/elasticsearch.json";
/// A secret's directory is encrypted as a whole, so it must hold nothing else.
const SECRET_DIRECTORY: &str = "/etc/ennead/elasticsearch";
pub const SECRET_PATH: &str = "/etc/ennead/elasticsearch/secret";
const SECRET: &str = "elasticsearch";
const UNIT: &str = "ennead-elasticsearch.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-elasticsearch.service";
const USER: &str = "ennead-elasticsearch";
const HEALTH_DEADLINE_S: u32 = 30;
/// Memory of the sender with a full batch, and of `journalctl`, in MiB. An estimate.
const MEMORY_MIB: u32 = 48;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The address of your Elasticsearch or OpenSearch, such as `https://logs.example.com:9200`.
    /// With it, every node sends its logs there. Default none. Effect of a change: new lines go to
    /// the new address; without one, the senders are removed. Setting or removing it restarts
    /// kubelet, because pods get the memory that the sender leaves.
    pub url: Option<String>,
    /// The user whose password is the secret `elasticsearch`. Without it, that secret is an encoded
    /// API key of Elasticsearch. Default none. Effect of a change: restart; no logs are lost.
    pub user: Option<String>,
    /// The certificate of a private CA that has signed the destination's, as PEM text. Without it,
    /// Debian's public CAs are trusted. Default none. Effect of a change: restart; no logs are
    /// lost.
    pub ca: Option<String>,
}

/// The sender's file.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Settings {
    /// Without a slash at its end.
    pub url: String,
    pub user: Option<String>,
    pub ca: Option<String>,
    /// The last part of the data stream's name.
    pub namespace: String,
    pub node: String,
}

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::JOURNAL],
    everywhere: |context| context.options.elasticsearch.url.is_some(),
    check: check::check,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    ..Component::new(NAME, &declare)
};

fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let Options { url, user, ca } = context.options.elasticsearch.clone();
    // Without a URL, it is only waiting for its removal.
    let Some(url) = url else { return Declaration::default() };

    let settings = Settings {
        url: url.trim_end_matches('/').to_owned(),
        user,
        ca,
        // In the name of a data stream, dashes separate the parts.
        namespace: context.fleet.platform.replace('-', "_"),
        node: node.name.to_string(),
    };
    let secret = format!("{}\n", Ref::new(RefKind::Secret, SECRET));
    let purpose = "password or API key of Elasticsearch, to which logs are sent";
    let (name, home) = (USER.to_owned(), "/nonexistent".into());

    // The destination does not count: its outage must not hold up work on the platform.
    let healthy = vec![
        Condition::UnitActive { unit: UNIT.to_owned() },
        Condition::PathExists { path: STATUS_PATH.into() },
    ];

    Declaration {
        packages: vec!["ca-certificates".to_owned()],
        users: vec![NodeAction::User { name, home, groups: Vec::new() }],
        directories: vec![directory(SECRET_DIRECTORY, "root", USER, 0o750)],
        secrets: vec![SecretRequest {
            name: SECRET.to_owned(),
            kind: SecretKind::Issued(purpose.to_owned()),
        }],
        files: vec![
            file(SETTINGS_PATH, format!("{:#}\n", serde_json::json!(settings))),
            secret_file(SECRET_PATH, secret, "root", USER),
            file(UNIT_PATH, include_str!("templates/sender.service")),
        ],
        units: vec![unit(
            UNIT,
            OnChange::Restart,
            &[SETTINGS_PATH.into(), SECRET_PATH.into(), UNIT_PATH.into()],
        )],
        health: Some(Condition::All { of: healthy }),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: MEMORY_MIB,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    }
}
