//! Prometheus and Alertmanager: what is wrong, and who is notified. See `README.md`.

mod action;
mod apply;
mod check;
mod database;
mod grafana;
pub mod incidents;
mod plan;
mod remote_write;
mod rules;
mod spec;
mod trial;

pub use action::Action;
pub use apply::{LEASE_MINUTES, set_silence};
pub use grafana::dashboards;
pub use plan::{TimeRange, alerts_api, alerts_request, queries, query};
pub use rules::{alert_names, changes_rules, removed_rules};
pub use spec::{Email, Options, RemoteWrite};
pub use trial::{Answer, send_test_alert};

use ennead_model::{ComponentName, components};

use crate::Component;

pub const NAME: &ComponentName = components::PROMETHEUS;

pub static COMPONENT: Component = Component {
    // After most components that it watches: otherwise, each new instance of them would cause an
    // alert until it runs.
    after: &[
        components::WIREGUARD,
        components::DISKS,
        components::ETCD,
        components::POSTGRES,
        components::KEEPALIVED,
        components::VALKEY,
        components::KUBELET,
        components::LOGS,
        components::METRICS,
    ],
    check: check::check,
    offers: &plan::offers,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    topics: rules::topics,
    without: "alerts pause, and past metrics are lost",
    ..Component::new(NAME, &plan::declare)
};
