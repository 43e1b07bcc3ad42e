//! The connection pooler beside the pods of each worker. See `README.md`.

mod plan;

use ennead_host::{Command, Host};
use ennead_model::{ComponentName, Node, components};
use serde::{Deserialize, Serialize};

pub use crate::NoOptions as Options;
use crate::component::{ComponentError, place_on};
use crate::leaf::internal_name;
use crate::status::{InstanceStatus, Metrics, observed, warnings};
use crate::{Component, Context, notice, postgres};

pub const NAME: &ComponentName = components::POOLER;
/// The port for pods, on [`crate::PODS_ADDRESS`].
pub const PORT: u16 = 5003;
/// The ports for pods' sessions, on the same address: with the primary, and with the nearest
/// replica.
pub(crate) const SESSIONS_PORT: u16 = 5432;
pub(crate) const READ_SESSIONS_PORT: u16 = 5433;
/// The ports to which the firewall diverts both kinds of sessions for applications with
/// `database_tls = false`. They lead through a TLS tunnel.
pub(crate) const PLAIN_PORT: u16 = 5434;
pub(crate) const PLAIN_READ_PORT: u16 = 5435;
const CONSOLE_PATH: &str = "/etc/ennead-pooler/console";

/// Returns the name under which pods reach the pooler of their own node.
pub fn host(context: &Context<'_>) -> String {
    internal_name(context, NAME)
}

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::POSTGRES],
    place: |_, nodes| {
        let has_database =
            nodes.values().any(|node| node.components.contains(components::POSTGRES));
        let needs = |node: &&Node| has_database && node.components.contains(components::KUBELET);
        place_on(NAME, &nodes.values().filter(needs).map(|it| it.name.clone()).collect(), nodes);
    },
    topics: |context, _| notice::databases(&postgres::Shares::of(context).named),
    observe: |host| observed(observe(host)),
    warnings: warnings::<Status>,
    ..Component::new(NAME, &plan::declare)
};

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Status {
    /// How many clients wait for a connection to the database.
    waiting_clients: u64,
}

async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let show = Command::new(CONSOLE_PATH).arg("SHOW POOLS").user(crate::pooling::USER);
    let pools = host.run_ok(&show).await?.stdout_text();
    // The fourth column is `cl_waiting`.
    let waiting = pools.lines().filter_map(|pool| pool.split('|').nth(3)?.parse::<u64>().ok());
    Ok(Status { waiting_clients: waiting.sum() })
}

impl InstanceStatus for Status {
    fn metrics(&self, to: &mut Metrics) {
        to.add("ennead_pooler_waiting_clients", &[], self.waiting_clients);
    }
}
