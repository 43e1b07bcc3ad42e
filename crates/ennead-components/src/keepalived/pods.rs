//! Tells HAProxy from which addresses the platform's own pods call its public names.

use ennead_model::{NodeAction, Ref, RefKind, components};

use crate::access::members;
use crate::action::{file, succeeds};
use crate::haproxy::PODS_PATH;
use crate::{Context, Declaration, kubernetes};

/// A copy of the addresses that HAProxy has loaded.
const LOADED_PATH: &str = "/etc/haproxy/pods.loaded";
const RELOAD: &str = r#"systemctl try-reload-or-restart haproxy-public.service && cp "$0" "$1""#;
const RELOAD_DEADLINE_S: u32 = 120;

/// A pod has its worker's public address, or its own if the floating IP is on that worker.
pub(super) fn add(to: &mut Declaration, context: &Context<'_>) {
    let mut lines = vec!["# Written by ennead.".to_owned()];
    lines.push(kubernetes::cluster_prefix().to_string());
    for worker in members(context, components::KUBELET) {
        lines.push(Ref::new(RefKind::PublicIp, &worker.name).to_string());
    }

    to.files.push(file(PODS_PATH, lines.join("\n") + "\n"));
    to.finish.push(NodeAction::Command {
        argv: ["sh", "-c", RELOAD, PODS_PATH, LOADED_PATH].map(str::to_owned).to_vec(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(succeeds(&["cmp", "--quiet", PODS_PATH, LOADED_PATH])),
        deadline_s: RELOAD_DEADLINE_S,
    });
}
