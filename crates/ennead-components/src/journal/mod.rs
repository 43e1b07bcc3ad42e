//! Sends the logs of a node and its containers to the nodes that store logs. See `README.md`.

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::{ComponentName, Condition, Node, OnChange, Ref, RefKind, components};

pub use crate::NoOptions as Options;
use crate::action::{directory, file, script, unit, unit_off};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::{Component, Context, Declaration, Usage, logs};

const NAME: &ComponentName = components::JOURNAL;
const PACKAGE: &str = "systemd-journal-remote";
/// The system user that the package creates.
const USER: &str = "systemd-journal-remote";
const SENDER: &str = "ennead-journal.service";
const SENDER_PATH: &str = "/etc/systemd/system/ennead-journal.service";
const SEND_PATH: &str = "/etc/ennead/journal/send";
const CONTAINERS: &str = "ennead-containers.service";
const CONTAINERS_PATH: &str = "/etc/systemd/system/ennead-containers.service";
const CONTAINERS_CONFIG_PATH: &str = "/etc/ennead/journal/containers.conf";
/// The sender does not work without a client certificate.
const CLIENT: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Client,
    directory: TLS_DIRECTORY,
    owner: "root",
    group: USER,
};
const TLS_DIRECTORY: &str = "/etc/ennead/journal";
const HEALTH_DEADLINE_S: u32 = 30;
/// Memory of the sender in MiB. Measured in the lab: up to 19 MiB for each receiver, usually two.
const SENDER_MIB: u32 = 48;
/// Memory of `rsyslogd` and its child in MiB. Measured in the lab, without the child: 13.
const CONTAINERS_MIB: u32 = 32;

#[derive(Template)]
#[template(path = "journal/templates/send", escape = "none")]
struct Send<'a> {
    /// The nodes that store logs, with their servers' IDs: a new server gets everything that the
    /// journal still has.
    stores: Vec<(&'a Node, Ref)>,
    port: u16,
    certificate: Purpose<'a>,
    ca: &'a str,
}

#[derive(Template)]
#[template(path = "journal/templates/sender.service", escape = "none")]
struct Sender<'a> {
    script: &'a str,
    user: &'a str,
}

#[derive(Template)]
#[template(path = "journal/templates/containers.service", escape = "none")]
struct Containers<'a> {
    config: &'a str,
}

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::LOGS],
    // Elasticsearch too gets the output of containers only through the journal.
    everywhere: |context| has_stores(context) || context.options.elasticsearch.url.is_some(),
    ..Component::new(NAME, &declare)
};

fn has_stores(context: &Context<'_>) -> bool {
    context.fleet.running(components::LOGS).next().is_some()
}

fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let mut declaration = Declaration {
        packages: vec![PACKAGE.to_owned()],
        directories: vec![directory(TLS_DIRECTORY, "root", USER, 0o750)],
        certificates: vec![leaf(context, node, &CLIENT)],
        health_deadline_s: HEALTH_DEADLINE_S,
        ..Declaration::default()
    };

    let stores = context.fleet.running(components::LOGS);
    let stores =
        stores.map(|store| (store, Ref::new(RefKind::Installation, store.name.as_str()))).collect();
    let send = render(&Send { stores, port: logs::PORT, certificate: CLIENT, ca: CA_PATH });
    let service = render(&Sender { script: SEND_PATH, user: USER });

    declaration.files.push(script(SEND_PATH, send));
    declaration.files.push(file(SENDER_PATH, service));
    let watches = [SENDER_PATH.into(), SEND_PATH.into(), CLIENT.cert_path(), CA_PATH.into()];
    if has_stores(context) {
        add_unit(&mut declaration, SENDER, &watches, SENDER_MIB);
    } else {
        declaration.units.push(unit_off(SENDER));
    }

    if node.components.contains(components::KUBELET) {
        let service = render(&Containers { config: CONTAINERS_CONFIG_PATH });
        declaration.packages.push("rsyslog".to_owned());
        declaration.files.extend([
            file(CONTAINERS_CONFIG_PATH, include_str!("templates/containers.conf")),
            file(CONTAINERS_PATH, service),
        ]);
        // Debian's own units would also write the whole journal to files.
        declaration.units.extend(["syslog.socket", "rsyslog.service"].map(unit_off));
        let watches = [CONTAINERS_PATH.into(), CONTAINERS_CONFIG_PATH.into()];
        add_unit(&mut declaration, CONTAINERS, &watches, CONTAINERS_MIB);
    }
    declaration
}

/// Adds a unit, which must be active for the node to be healthy.
fn add_unit(declaration: &mut Declaration, name: &str, watches: &[Utf8PathBuf], memory_mib: u32) {
    declaration.units.push(unit(name, OnChange::Restart, watches));
    declaration.memory_mib += memory_mib;

    let active = Condition::UnitActive { unit: name.to_owned() };
    let before = declaration.health.take();
    declaration.health = Some(match before {
        Some(before) => Condition::All { of: vec![before, active] },
        None => active,
    });
}
