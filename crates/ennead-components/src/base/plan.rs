//! What every node needs.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind, components};

use super::Options;
use crate::action::{
    boot_script, directory, file, owned_file, run_unless, script, secret_file, succeeds, sysctl,
    tcp, unit,
};
use crate::kubernetes::deploy_keys;
use crate::leaf::{CA_PATH, internal_name};
use crate::render::render;
use crate::system_disk::requests_gib;
use crate::{ALL, Context, Declaration, Peers, haproxy, runs_on};

const HEALTH_DEADLINE_S: u32 = 30;
/// Timeout of a short system command, in seconds.
const COMMAND_DEADLINE_S: u32 = 30;

/// The port of the image's SSH server, which receives orders.
const SSH_PORT: u16 = 22;

/// The two files that OpenSSH reads by default (`AuthorizedKeysFile` in sshd_config(5)). The first
/// has ennead's own key: the cloud writes this file when it creates the server. The second has the
/// keys in the spec.
const OWN_KEY_PATH: &str = "/root/.ssh/authorized_keys";
const AUTHORIZED_KEYS_PATH: &str = "/root/.ssh/authorized_keys2";
/// All files with keys that may log in as root.
pub const KEY_PATHS: [&str; 2] = [OWN_KEY_PATH, AUTHORIZED_KEYS_PATH];
const HOST_KEY_PATH: &str = "/etc/ssh/ssh_host_ed25519_key";
const SSHD_PATH: &str = "/etc/ssh/sshd_config.d/ennead.conf";
/// Memory of the kernel and the system's own services, in MiB.
const SYSTEM_MIB: u32 = 256;
/// Disk space for the system with the packages of every component, and for the journal, in GiB.
const SYSTEM_GIB: u32 = 3;

const JOURNALD_PATH: &str = "/etc/systemd/journald.conf.d/ennead.conf";
const APT_PATH: &str = "/etc/apt/apt.conf.d/99ennead";
/// Script that prints how many updates are available and, if a reboot is needed, why.
pub(super) const UPDATES_PATH: &str = "/etc/ennead/updates";
/// Where this script caches the number of updates, because counting them takes seconds.
const COUNT_PATH: &str = "/var/lib/ennead/updates";
const TIMESYNCD_PATH: &str = "/etc/systemd/timesyncd.conf.d/ennead.conf";
/// At each boot, cloud-init copies this file to `/etc/hosts`, unless the server's user data forbids
/// it. cloud-init's own settings cannot forbid it, because the cloud's vendor data overrides them.
/// Source: cloud-init, `cc_update_etc_hosts`.
const HOSTS_TEMPLATE_PATH: &str = "/etc/cloud/templates/hosts.debian.tmpl";
/// Script that succeeds if the node has its private address.
const ADDRESS_PATH: &str = "/etc/ennead/private-address";
const ADDRESS_UNIT: &str = "ennead-private-address.service";
/// How long the private address may take after the node answers, in seconds. Seen on emulated
/// servers: 23.
const ADDRESS_DEADLINE_S: u32 = 90;

#[derive(Template)]
#[template(path = "base/templates/private-address", escape = "none")]
struct PrivateAddress {
    address: Ipv4Addr,
}

#[derive(Template)]
#[template(path = "base/templates/apt.conf", escape = "none")]
struct Apt<'a> {
    updates: &'a str,
}

#[derive(Template)]
#[template(path = "base/templates/updates", escape = "none")]
struct Updates<'a> {
    count: &'a str,
}

#[derive(Template)]
#[template(path = "base/templates/hosts", escape = "none")]
struct Hosts {
    nodes: Vec<String>,
    names: Vec<String>,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let has_address = succeeds(&[ADDRESS_PATH]);
    let mut declaration = Declaration {
        packages: vec!["iproute2".to_owned(), "systemd-timesyncd".to_owned()],
        directories: vec![
            directory("/etc/ennead", "root", "root", 0o755),
            directory("/root/.ssh", "root", "root", 0o700),
            directory("/etc/cloud/cloud.cfg.d", "root", "root", 0o755),
            directory("/etc/cloud/templates", "root", "root", 0o755),
            directory("/etc/systemd/journald.conf.d", "root", "root", 0o755),
            directory("/etc/systemd/timesyncd.conf.d", "root", "root", 0o755),
        ],
        files: files(context, node),
        // Only settings of the network namespace: in a container, all others are the host's.
        sysctls: vec![
            sysctl("net.ipv4.ip_nonlocal_bind", "1"),
            // Otherwise, each large answer on a connection between sites begins with several small
            // round trips.
            sysctl("net.ipv4.tcp_slow_start_after_idle", "0"),
            sysctl("net.ipv4.tcp_keepalive_time", "60"),
            sysctl("net.ipv4.tcp_keepalive_intvl", "10"),
            sysctl("net.ipv4.tcp_keepalive_probes", "3"),
        ],
        prepare: vec![
            host_name(node),
            restart_if_changed("systemd-journald.service", JOURNALD_PATH),
            restart_if_changed("systemd-timesyncd.service", TIMESYNCD_PATH),
            NodeAction::WaitUntil {
                condition: has_address.clone(),
                deadline_s: ADDRESS_DEADLINE_S,
            },
        ],
        units: vec![unit(ADDRESS_UNIT, OnChange::Nothing, &[])],
        health: Some(Condition::All {
            of: vec![
                has_address,
                Condition::PathExists { path: CA_PATH.into() },
                Condition::UnitActive { unit: "systemd-journald.service".to_owned() },
            ],
        }),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..offers(context, node)
    };

    crate::priority::rank_ssh(&mut declaration);
    let mut watches = vec![HOST_KEY_PATH.into(), SSHD_PATH.into()];
    if node.components.contains(components::KUBERNETES) {
        declaration.files.extend(deploy_keys::files(context, node));
        watches.push(deploy_keys::SSHD_PATH.into());
    }
    declaration.finish.push(unit("ssh.service", OnChange::Reload, &watches));

    super::locks::declare(&mut declaration);
    add_liveness(&mut declaration);
    boot_script(&mut declaration, "huge-pages", include_str!("templates/huge-pages"), None);
    declaration
}

/// Adds the daemon that runs the liveness probes of all components.
fn add_liveness(to: &mut Declaration) {
    let path = "/etc/systemd/system/ennead-liveness.service";
    to.directories.push(directory(crate::liveness::DIRECTORY, "root", "root", 0o755));
    to.files.push(file(path, include_str!("templates/ennead-liveness.service")));
    to.units.push(unit("ennead-liveness.service", OnChange::Restart, &[path.into()]));
}

fn files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let operator = Ref::new(RefKind::OperatorPublicKey, "platform");
    let of_node = |kind| Ref::new(kind, &node.name).to_string();
    let hosts = render(&hosts(context, node));
    let keys = authorized_keys(&context.options.base);

    vec![
        file("/etc/cloud/cloud.cfg.d/99-ennead.cfg", include_str!("templates/cloud.cfg")),
        script("/usr/sbin/policy-rc.d", include_str!("templates/policy-rc.d")),
        file(APT_PATH, render(&Apt { updates: UPDATES_PATH })),
        script(UPDATES_PATH, render(&Updates { count: COUNT_PATH })),
        file("/etc/hostname", format!("{}\n", node.name)),
        file(HOSTS_TEMPLATE_PATH, &hosts),
        file("/etc/hosts", hosts),
        file(CA_PATH, Ref::new(RefKind::Ca, "platform").to_string()),
        owned_file(OWN_KEY_PATH, format!("{operator}\n"), "root", "root", 0o600),
        secret_file(HOST_KEY_PATH, of_node(RefKind::HostKey), "root", "root"),
        file(&format!("{HOST_KEY_PATH}.pub"), of_node(RefKind::HostPublicKey)),
        owned_file(AUTHORIZED_KEYS_PATH, keys, "root", "root", 0o600),
        file(SSHD_PATH, include_str!("templates/sshd.conf")),
        file(JOURNALD_PATH, journald(node)),
        file(TIMESYNCD_PATH, include_str!("templates/timesyncd.conf")),
        script(ADDRESS_PATH, render(&PrivateAddress { address: node.address })),
        file(
            &format!("/etc/systemd/system/{ADDRESS_UNIT}"),
            include_str!("templates/ennead-private-address.service"),
        ),
    ]
}

fn journald(node: &Node) -> String {
    let usual = include_str!("templates/journald.conf");
    let Some(gib) = requests_gib(node) else { return usual.to_owned() };
    format!(
        "{usual}# A load balancer logs every request. By default, only 100 files are kept.\n\
         SystemMaxUse={gib}G\nSystemMaxFiles=500\n"
    )
}

fn authorized_keys(options: &Options) -> String {
    let line = |key: &String| format!("{key}\n");
    "# Written by ennead: [operator] ssh_public_keys of the spec.\n".to_owned()
        + &options.ssh_public_keys.iter().map(line).collect::<String>()
}

/// The part of the declaration that does not depend on other components: SSH, and the ports of
/// applications with routes.
pub(super) fn offers(context: &Context<'_>, node: &Node) -> Declaration {
    let mut ports = vec![tcp(SSH_PORT, Peers::Operator, "SSH")];
    ports.extend(haproxy::route_ports(context, node));
    let alerts = include_str!("alerts.yml").to_owned();
    let (memory_mib, disk_gib) = (SYSTEM_MIB, SYSTEM_GIB + requests_gib(node).unwrap_or(0));
    Declaration { ports, memory_mib, disk_gib, alerts, ..Declaration::default() }
}

/// Every node's names, then the names that components give to their instances.
fn hosts(context: &Context<'_>, this_node: &Node) -> Hosts {
    let nodes = context.fleet.nodes.values();
    let nodes = nodes.map(|node| {
        let internal = internal_name(context, node.name.as_str());
        format!("{} {} {internal}", node.address, node.name)
    });
    Hosts { nodes: nodes.collect(), names: instance_names(context, this_node) }
}

/// Most clients use the first address of a name, so those in the node's own site come first.
fn instance_names(context: &Context<'_>, this_node: &Node) -> Vec<String> {
    let mut lines = BTreeSet::new();
    for component in ALL.iter().copied() {
        let Some(name) = (component.host_name)(context) else { continue };
        for node in context.fleet.nodes.values().filter(|node| runs_on(component, context, node)) {
            lines.insert((name.clone(), node.site != this_node.site, node.address));
        }
    }
    lines.into_iter().map(|(name, _, address)| format!("{address} {name}")).collect()
}

fn host_name(node: &Node) -> NodeAction {
    let is_set = format!("test \"$(cat /proc/sys/kernel/hostname)\" = {}", node.name);
    let set = ["hostname", "--file", "/etc/hostname"];
    run_unless(&set, &["sh", "-c", &is_set], COMMAND_DEADLINE_S)
}

/// Restarts a system unit if its settings have changed since it was last started. This is not a
/// [`NodeAction::Unit`]: journald cannot be enabled, and in a container, timesyncd's own condition
/// rightly keeps it from starting.
fn restart_if_changed(unit: &str, path: &str) -> NodeAction {
    let applied = format!("/run/ennead-{unit}.conf");
    let restart = format!(
        "systemctl --quiet enable {unit} && systemctl restart {unit} && cp {path} {applied}"
    );
    run_unless(&["sh", "-c", &restart], &["cmp", "--quiet", path, &applied], COMMAND_DEADLINE_S)
}

#[cfg(test)]
mod tests {
    use ennead_host::{Command, Host as _, LocalHost};

    use super::*;

    #[tokio::test]
    async fn an_address_on_an_interface_that_is_down_does_not_count() {
        let veth = Command::new("unshare").args(["-rn", "ip", "link", "add", "type", "veth"]);
        let works = LocalHost::new("this machine").run_ok(&veth).await.is_ok();
        assert!(works, "NOT RUN: ip or the right to create a network namespace is missing");

        let script = render(&PrivateAddress { address: Ipv4Addr::new(10, 9, 0, 1) });
        let network = "ip link add a0 type veth peer name b0 && ip address add 10.9.0.1/32 dev a0";
        let check = async |state: &str| {
            let line = format!("{network} && ip link set a0 {state} && sh -c \"$0\"");
            let command = Command::new("unshare").args(["-rn", "sh", "-c", &line, &script]);
            LocalHost::new("this machine").run(&command).await.unwrap()
        };

        let up = check("up").await;
        assert!(up.success(), "{}", up.stderr_tail());
        assert!(check("down").await.stderr_tail().contains("10.9.0.1 is not on this node"));
    }
}
