//! Heartbeats for the nodes without a guard. See `README.md`.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use ennead_guard::config::HeartbeatConfig;
use ennead_guard::status::{Faults, STATUS_PATH};
use ennead_host::{Host, clock};
use ennead_model::{ComponentName, Condition, Node, OnChange, components};

use crate::action::{file, peers, udp, unit, unit_off};
use crate::component::ComponentError;
use crate::status::{observed, warnings};
use crate::{Component, Context, Declaration, Priority};

pub use crate::NoOptions as Options;

const NAME: &ComponentName = components::HEARTBEATS;
const CONFIG_PATH: &str = "/etc/ennead/heartbeats.json";
const UNIT_NAME: &str = "ennead-heartbeats.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-heartbeats.service";
const HEALTH_DEADLINE_S: u32 = 30;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL, components::WIREGUARD],
    everywhere: |context| context.fleet.running(components::GUARD).next().is_some(),
    observe: |host| observed(observe(host)),
    warnings: warnings::<Faults>,
    ..Component::new(NAME, &declare)
};

fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    // A guard sends heartbeats itself. A node that gains one must first free the port, and the
    // removal of a component would come too late for that.
    if node.components.contains(components::GUARD) {
        return Declaration { units: vec![unit_off(UNIT_NAME)], ..Declaration::default() };
    }

    let port = context.options.guard.echo_port;
    let guards = context.fleet.running(components::GUARD);
    let config = HeartbeatConfig {
        node: node.name.clone(),
        address: SocketAddrV4::new(node.address, port),
        guards: guards.map(|guard| (guard.name.clone(), guard.address)).collect(),
        others: BTreeMap::new(),
    };

    Declaration {
        files: vec![
            file(CONFIG_PATH, format!("{:#}\n", serde_json::json!(config))),
            file(UNIT_PATH, include_str!("templates/ennead-heartbeats.service")),
        ],
        priorities: vec![(UNIT_NAME.to_owned(), Priority::Heartbeat)],
        units: vec![unit(UNIT_NAME, OnChange::Restart, &[CONFIG_PATH.into(), UNIT_PATH.into()])],
        ports: vec![udp(port, peers(&[components::GUARD]), "heartbeats of the guards").direct()],
        health: Some(Condition::UnitActive { unit: UNIT_NAME.to_owned() }),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..Declaration::default()
    }
}

/// If large packets are lost everywhere, a Prometheus gets only the metrics of its own node.
async fn observe(host: &dyn Host) -> Result<Faults, ComponentError> {
    let file = host.read(STATUS_PATH.into()).await?.unwrap_or_default();
    Ok(Faults::in_file(&file, clock::now()))
}
