//! Sends a copy of all metrics to another store.

use ennead_model::{Node, NodeAction, Ref, RefKind};
use serde_json::json;

use super::NAME;
use super::spec::RemoteWrite;
use crate::action::secret_file;
use crate::monitoring::USER;
use crate::{Context, Declaration, SecretKind, SecretRequest};

const SECRET: &str = "metrics-remote-write";
/// Prometheus reads it for each request.
const SECRET_PATH: &str = "/etc/prometheus/remote-write.secret";

/// Returns the store, if this node sends to it. Only the first does: a store would refuse the
/// samples of a second Prometheus as out of order, or with a label of its own count them twice.
fn store<'a>(context: &Context<'a>, node: &Node) -> Option<&'a RemoteWrite> {
    let is_first = context.fleet.running(NAME).next().is_some_and(|it| it.name == node.name);
    context.options.prometheus.remote_write.as_ref().filter(|_| is_first)
}

/// Returns the last part of `prometheus.yml`.
pub(super) fn config(context: &Context<'_>, node: &Node) -> String {
    let Some(store) = store(context, node) else { return String::new() };

    // After an outage, the default of 50 shards would each fill a queue in memory.
    let queue = json!({ "max_shards": 8, "retry_on_http_429": true });
    let mut target = json!({ "url": store.url, "queue_config": queue });
    if let Some(user) = &store.user {
        target["basic_auth"] = json!({ "username": user, "password_file": SECRET_PATH });
    } else if store.token == Some(true) {
        target["authorization"] = json!({ "credentials_file": SECRET_PATH });
    }
    if let Some(tenant) = &store.tenant {
        target["headers"] = json!({ "X-Scope-OrgID": tenant });
    }
    format!("\nremote_write: [{target}]\n")
}

/// Adds the store's secret to what a node needs, or else its absence.
pub(super) fn add(declaration: &mut Declaration, context: &Context<'_>, node: &Node) {
    if !store(context, node).is_some_and(|it| it.token == Some(true) || it.user.is_some()) {
        declaration.files.push(NodeAction::Absent { path: SECRET_PATH.into() });
        return;
    }

    let kind = SecretKind::Issued("password or token of `remote_write`".to_owned());
    declaration.secrets.push(SecretRequest { name: SECRET.to_owned(), kind });
    let value = Ref::new(RefKind::Secret, SECRET).to_string();
    declaration.files.push(secret_file(SECRET_PATH, value, "root", USER));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::orders::{everything, order_for};
    use crate::prometheus::COMPONENT;

    #[test]
    fn only_one_of_two_nodes_sends_and_has_the_secret() {
        let (fleet, mut options) = (everything(), crate::Options::default());
        let store = json!({ "url": "https://example.com/push", "token": true });
        options.prometheus.remote_write = Some(serde_json::from_value(store).unwrap());
        let context = Context::new(&fleet, &options);

        let parts = |node: &Node| {
            let order = json!(order_for(&COMPONENT, &context, node)).to_string();
            ["example.com/push", "credentials_file", SECRET].map(|part| order.contains(part))
        };
        assert_eq!(fleet.nodes.values().map(parts).collect::<Vec<_>>(), [[true; 3], [false; 3]]);
    }
}
