//! Declares `ennead node incidents`, which resolves the incidents that Alertmanager leaves open.

use camino::Utf8PathBuf;
use ennead_model::{Node, NodeAction, OnChange, Ref, RefKind};
use serde::{Deserialize, Serialize};

use super::Options;
use super::plan::{CERTIFICATE, PAGERDUTY_SECRET, alerts_url};
use crate::Declaration;
use crate::action::{file, secret_file, unit, unit_off};
use crate::leaf::CA_PATH;
use crate::monitoring::USER;

pub const SETTINGS_PATH: &str = "/etc/prometheus/incidents.json";
const UNIT: &str = "ennead-incidents.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-incidents.service";

#[derive(Serialize, Deserialize)]
pub struct Settings {
    /// Lists the alerts of this node's Alertmanager.
    pub alerts_url: String,
    pub ca: Utf8PathBuf,
    pub identity: (Utf8PathBuf, Utf8PathBuf),
    pub events_url: String,
    pub routing_key: String,
    /// Seconds between two rounds.
    pub interval_s: u64,
}

pub(super) fn add(declaration: &mut Declaration, options: &Options, node: &Node) {
    declaration.files.push(file(UNIT_PATH, include_str!("templates/incidents.service")));
    if !options.pagerduty {
        declaration.files.push(NodeAction::Absent { path: SETTINGS_PATH.into() });
        declaration.units.push(unit_off(UNIT));
        return;
    }

    let settings = Settings {
        alerts_url: alerts_url(node, "/api/v2/alerts"),
        ca: CA_PATH.into(),
        identity: (CERTIFICATE.cert_path(), CERTIFICATE.key_path()),
        events_url: options.pagerduty_url().to_owned(),
        routing_key: Ref::new(RefKind::Secret, PAGERDUTY_SECRET).to_string(),
        interval_s: 15,
    };
    let settings = serde_json::json!(settings).to_string();
    declaration.files.push(secret_file(SETTINGS_PATH, settings, "root", USER));
    let watches = [SETTINGS_PATH.into(), UNIT_PATH.into()];
    declaration.units.push(unit(UNIT, OnChange::Restart, &watches));
}
