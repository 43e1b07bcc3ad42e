//! What a load balancer needs to hold the floating IPs of its site.

use std::net::Ipv4Addr;

use askama::Template;
use ennead_host::Agent;
use ennead_model::{Condition, Node, OnChange};

use super::NAME;
use super::entry::{
    CLIENT, DIR, MASTER_ADDRESS, PROXY_PORT, TOKEN_PATH, address, config, in_same_site, is_proxy,
};
use crate::action::{directory, file, passes, peers, port, script, tcp, unit};
use crate::cloud_token::token_file;
use crate::leaf::{CA_PATH, leaf};
use crate::render::{render, to_toml};
use crate::{Context, Declaration, Priority, Protocol, haproxy};

const KEEPALIVED_PATH: &str = "/etc/keepalived/keepalived.conf";
/// A file of its own, because Keepalived refuses to run `/bin/sh`, which is a link.
const WATCHDOG_PATH: &str = "/etc/keepalived/watchdog";
const DROP_IN_PATH: &str = "/etc/systemd/system/keepalived.service.d/ennead.conf";
const CONFIG_PATH: &str = "/etc/ennead/entry.toml";
/// The names that need a public certificate, as a JSON list. The daemon notices changes itself, so
/// that it goes on watching the floating IPs when applications come and go.
pub const NAMES_PATH: &str = "/etc/ennead/entry/names.json";
/// The DNS name and the addresses of each entry, as JSON, for the recorder of availability.
pub const ENTRIES_PATH: &str = "/etc/ennead/entries.json";
/// Holds 1 while the daemon keeps this node out of the election, and otherwise 0. Keepalived wakes
/// up for every change in the directory, so no other file is there.
pub const UNFIT_PATH: &str = "/run/ennead-entry/unfit";
const UNIT_NAME: &str = "ennead-entry.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-entry.service";
const HEALTH_DEADLINE_S: u32 = 30;
/// Priority of the first load balancer of a site, in the order of their names. Each further one
/// gets one less.
const PRIORITY_MAX: usize = 200;

#[derive(Template)]
#[template(path = "keepalived/templates/keepalived.conf", escape = "none")]
struct Keepalived<'a> {
    node: &'a str,
    address: Ipv4Addr,
    priority: usize,
    peers: Vec<Ipv4Addr>,
    master: Ipv4Addr,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let mut declaration = Declaration {
        packages: vec!["keepalived".to_owned()],
        directories: vec![
            directory("/etc/ennead", "root", "root", 0o755),
            directory(DIR, "root", "root", 0o700),
        ],
        certificates: vec![leaf(context, node, &CLIENT)],
        files: vec![
            file(CONFIG_PATH, to_toml(&config(context, node))),
            file(ENTRIES_PATH, entries_json(context, node)),
            token_file(node, TOKEN_PATH),
            file(UNIT_PATH, include_str!("templates/ennead-entry.service")),
        ],
        // The daemon reads the token for each request, so a new one needs no restart.
        priorities: vec![(UNIT_NAME.to_owned(), Priority::Query)],
        units: vec![unit(
            UNIT_NAME,
            OnChange::Restart,
            &[CONFIG_PATH.into(), UNIT_PATH.into(), CLIENT.cert_path(), CA_PATH.into()],
        )],
        health: Some(passes(Agent::EntryStatus.command())),
        health_deadline_s: HEALTH_DEADLINE_S,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    };

    super::pods::add(&mut declaration, context);
    if context.options.haproxy.acme_contact.is_some() {
        let names = serde_json::json!(haproxy::public_names(context.fleet));
        declaration.files.push(file(NAMES_PATH, format!("{names:#}\n")));
    }
    if is_proxy(context, node) {
        let purpose = "requests of load balancers without the cloud's token";
        declaration.ports.push(tcp(PROXY_PORT, peers(&[NAME]), purpose).accepts(&[CLIENT.name]));
    }
    if in_same_site(context, node).next().is_some() {
        elect(context, node, &mut declaration);
    }
    declaration
}

fn entries_json(context: &Context<'_>, node: &Node) -> String {
    let mut entries = Vec::new();
    for entry in haproxy::entries(context.fleet, node) {
        let addresses = entry.sites.iter().map(|site| address(entry, site).ip);
        let addresses: Vec<_> = addresses.collect();
        entries.push((entry.dns.as_ref().map(|dns| &dns.name), addresses));
    }
    format!("{}\n", serde_json::json!(entries))
}

/// Adds Keepalived, which elects the site's master.
fn elect(context: &Context<'_>, node: &Node, declaration: &mut Declaration) {
    let before = in_same_site(context, node).filter(|other| other.name < node.name);
    let config = Keepalived {
        node: node.name.as_str(),
        address: node.address,
        priority: PRIORITY_MAX.saturating_sub(before.count()).max(1),
        peers: in_same_site(context, node).map(|other| other.address).collect(),
        master: MASTER_ADDRESS,
    };

    declaration.directories.extend([
        directory("/etc/keepalived", "root", "root", 0o755),
        directory("/etc/systemd/system/keepalived.service.d", "root", "root", 0o755),
    ]);
    declaration.files.extend([
        file(KEEPALIVED_PATH, render(&config)),
        script(WATCHDOG_PATH, include_str!("templates/watchdog")),
        file(DROP_IN_PATH, include_str!("templates/drop-in.conf")),
    ]);

    declaration.priorities.push(("keepalived.service".to_owned(), Priority::Heartbeat));
    let watched = [KEEPALIVED_PATH.into(), DROP_IN_PATH.into()];
    declaration.units.push(unit("keepalived.service", OnChange::Restart, &watched));

    let purpose = "election of the holder of the entry's address";
    declaration.ports.push(port(0, Protocol::Vrrp, peers(&[NAME]), purpose));

    let is_active = Condition::UnitActive { unit: "keepalived.service".to_owned() };
    declaration.health =
        Some(Condition::All { of: vec![is_active, passes(Agent::EntryStatus.command())] });
}
