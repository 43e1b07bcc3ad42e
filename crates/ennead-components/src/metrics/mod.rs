//! The node's own metrics and the alerts about nodes. See `README.md`.

mod exporter;
mod plan;

pub use plan::out_of_use;

pub use crate::NoOptions as Options;
pub(crate) use plan::{drop_in, restart_always};

use ennead_model::{ComponentName, components};

use crate::Component;

const NAME: &ComponentName = components::METRICS;

pub static COMPONENT: Component = Component {
    // After all components with exporters: the pooler's exporter starts the pooler, which must
    // already be configured.
    after: &[
        components::BASE,
        components::POSTGRES,
        components::PGBOUNCER,
        components::VALKEY,
        components::KUBERNETES_ETCD,
    ],
    // Only if there is a Prometheus that reads them.
    everywhere: |context| context.fleet.running(components::PROMETHEUS).next().is_some(),
    offers: &|_, _| plan::offers(),
    ..Component::new(NAME, &plan::declare)
};
