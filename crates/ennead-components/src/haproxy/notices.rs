//! What a plan says about changes of a load balancer.

use ennead_model::{Changes, Node, Notice};

use super::{PUBLIC_UNIT, web};
use crate::{Context, Topics};

/// Returns the routes, if users connect to the node.
pub(super) fn topics(context: &Context<'_>, node: &Node) -> Topics {
    let mut topics = Topics::new();
    if web::entries(context.fleet, node).next().is_some() {
        for route in context.fleet.all_routes() {
            let text = serde_json::json!(route).to_string();
            topics.insert(format!("the route {}", route.name), text);
        }
    }
    topics
}

/// A reload keeps all connections. But requests may miss a route that has changed or is gone.
pub(super) fn of(_: &Context<'_>, changes: &Changes) -> Vec<Notice> {
    let mut notices = Vec::new();
    if changes.interrupts("haproxy.service") || changes.interrupts(PUBLIC_UNIT) {
        notices.push(Notice::Cut("the load balancer".to_owned()));
    }
    if !changes.changed.is_empty() || !changes.removed.is_empty() {
        notices.push(Notice::Interruption);
    }
    notices
}
