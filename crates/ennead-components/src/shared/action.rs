//! Helpers that build the actions and conditions of declarations.

use camino::Utf8PathBuf;
use ennead_host::Command;
use ennead_model::{ComponentName, Condition, NodeAction, OnChange, components};

use crate::leaf::{CA_PATH, Purpose};
use crate::{Declaration, Endpoint, Peers, Port, Protocol};

/// The certificates that may read metrics: that of Prometheus, and that of the node's health check.
pub(crate) const METRICS_CLIENTS: &[&str] = &["prometheus", "metrics"];

/// A file owned by root and readable by everyone.
pub(crate) fn file(path: &str, content: impl Into<String>) -> NodeAction {
    owned_file(path, content, "root", "root", 0o644)
}

/// An executable file that root owns and everyone may run.
pub(crate) fn script(path: &str, content: impl Into<String>) -> NodeAction {
    owned_file(path, content, "root", "root", 0o755)
}

/// Adds the script `/etc/ennead/NAME`, and the unit `ennead-NAME.service`, which runs it now and at
/// each boot, before the unit `before`.
pub(crate) fn boot_script(to: &mut Declaration, name: &str, content: &str, before: Option<&str>) {
    let (path, service) = (format!("/etc/ennead/{name}"), format!("ennead-{name}.service"));
    let before = before.map_or_default(|unit| format!("[Unit]\nBefore={unit}\n\n"));
    let settings = format!(
        "# Written by ennead.\n{before}[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart={path}\n\n\
         [Install]\nWantedBy=multi-user.target\n"
    );

    to.files.extend([
        script(&path, content),
        file(&format!("/etc/systemd/system/{service}"), settings),
    ]);
    to.units.insert(0, unit(&service, OnChange::Restart, &[path.into()]));
}

/// A file without secrets.
pub(crate) fn owned_file(
    path: &str,
    content: impl Into<String>,
    owner: &str,
    group: &str,
    mode: u32,
) -> NodeAction {
    NodeAction::File {
        path: path.into(),
        content: content.into(),
        owner: owner.to_owned(),
        group: group.to_owned(),
        mode,
        secret: false,
    }
}

/// A file whose content is never shown. Its owner can read it, and so can its group unless that is
/// `root`.
pub(crate) fn secret_file(path: &str, content: String, owner: &str, group: &str) -> NodeAction {
    NodeAction::File {
        path: path.into(),
        content,
        owner: owner.to_owned(),
        group: group.to_owned(),
        mode: if group == "root" { 0o600 } else { 0o640 },
        secret: true,
    }
}

pub(crate) fn directory(path: &str, owner: &str, group: &str, mode: u32) -> NodeAction {
    NodeAction::Directory {
        path: path.into(),
        owner: owner.to_owned(),
        group: group.to_owned(),
        mode,
    }
}

/// A kernel setting.
pub(crate) fn sysctl(key: &str, value: &str) -> NodeAction {
    NodeAction::Sysctl { key: key.to_owned(), value: value.to_owned() }
}

/// A unit that starts at boot and runs now.
pub(crate) fn unit(name: &str, on_change: OnChange, watches: &[Utf8PathBuf]) -> NodeAction {
    let (name, watches) = (name.to_owned(), watches.to_vec());
    NodeAction::Unit { name, enabled: true, running: true, on_change, watches }
}

/// A unit that neither starts at boot nor runs.
pub(crate) fn unit_off(name: &str) -> NodeAction {
    NodeAction::Unit {
        name: name.to_owned(),
        enabled: false,
        running: false,
        on_change: OnChange::Nothing,
        watches: Vec::new(),
    }
}

pub(crate) fn tcp(number: u16, peers: Peers, purpose: &str) -> Port {
    port(number, Protocol::Tcp, peers, purpose)
}

pub(crate) fn udp(number: u16, peers: Peers, purpose: &str) -> Port {
    port(number, Protocol::Udp, peers, purpose)
}

/// A port with any protocol, for nodes but not for containers.
pub(crate) fn port(number: u16, protocol: Protocol, peers: Peers, purpose: &str) -> Port {
    Port {
        number,
        protocol,
        peers,
        for_containers: false,
        container_limit: None,
        clients: &[],
        is_direct: false,
        purpose: purpose.to_owned(),
    }
}

/// Holds if a GET request for the URL returns status 200, and the server has a certificate of the
/// platform.
pub(crate) fn https_ok(url: String) -> Condition {
    Condition::Https {
        url,
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: None,
        status: vec![200],
        body_contains: None,
    }
}

/// Like [`https_ok`], for a server that requires a client certificate of the platform.
pub(crate) fn https_ok_as(client: &Purpose<'_>, url: String) -> Condition {
    Condition::Https {
        url,
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: Some((client.cert_path(), client.key_path())),
        status: vec![200],
        body_contains: None,
    }
}

/// The port of an exporter, for Prometheus and the node's health check.
pub(crate) fn metrics_port(number: u16) -> Port {
    tcp(number, peers(&[components::PROMETHEUS]), "metrics").accepts(METRICS_CLIENTS)
}

/// An endpoint with metrics that requires a client certificate, but no login.
pub(crate) fn metrics(job: &str, port: u16) -> Endpoint {
    Endpoint { job: job.to_owned(), port, login: None, is_local: false, labels: Vec::new() }
}

/// Like [`metrics`], but read every 20 s instead of every 15 s. With fewer samples, one miss would
/// empty a `rate` over a minute, and two would raise `ServiceSilent`. An alert on these metrics
/// must wait for longer than 20 s, or one sample makes it fire.
pub(crate) fn slow_metrics(job: &str, port: u16) -> Endpoint {
    let labels = vec![("__scrape_interval__".to_owned(), "20s".to_owned())];
    Endpoint { labels, ..metrics(job, port) }
}

/// Holds if the command, run as root, exits with status 0.
pub(crate) fn succeeds(argv: &[&str]) -> Condition {
    Condition::Command {
        argv: argv.iter().map(|&arg| arg.to_owned()).collect(),
        user: "root".to_owned(),
        stdout_contains: None,
    }
}

/// Like [`succeeds`], for a [`Command`] without input.
pub(crate) fn passes(command: Command) -> Condition {
    Condition::Command { argv: command.into_argv(), user: "root".to_owned(), stdout_contains: None }
}

/// Runs a command as root, unless the command `check` succeeds.
pub(crate) fn run_unless(argv: &[&str], check: &[&str], deadline_s: u32) -> NodeAction {
    NodeAction::Command {
        argv: argv.iter().map(|&arg| arg.to_owned()).collect(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(succeeds(check)),
        deadline_s,
    }
}

/// The nodes that run any of these components.
pub(crate) fn peers(components: &[&ComponentName]) -> Peers {
    Peers::Components(components.iter().copied().cloned().collect())
}
