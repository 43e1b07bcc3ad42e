//! The health checks of containers: startup, readiness and liveness probes.

use ennead_components::kubernetes::shell::IN_CONTAINER;
use ennead_model::App;
use k8s_openapi::api::core::v1::{
    Container, ExecAction, HTTPGetAction, HTTPHeader, Probe, TCPSocketAction,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::manifest::words;

/// Script that sends a request to the replica's address, as other clients do. Fails and prints the
/// reason unless the response's status is below a limit.
const PROBE: &str = include_str!("probe.sh");

/// What [`PROBE`] has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeResult {
    /// The application answered with this HTTP status.
    Status(u16),
    /// Other machines cannot reach the application.
    LocalOnly,
    NoAnswer,
}

impl ProbeResult {
    /// Reads the line that the script prints.
    pub fn parse(line: &str) -> Self {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["GET", _, "answered", status] => status.parse().map_or(Self::NoAnswer, Self::Status),
            ["it", "listens", ..] => Self::LocalOnly,
            _ => Self::NoAnswer,
        }
    }
}

/// A limit that accepts any status: every response shows that a replica does not hang.
const ANY_STATUS: u32 = 1000;
/// Timeout of a starting replica's health check in seconds: longer than [`SHORT_WAIT_S`].
const PROBE_MAX_S: u32 = 20;
/// The last argument of [`PROBE`] for a starting replica: how long it waits for a response.
const SHORT_WAIT_S: &str = "10";
/// How long a serving replica may take for a health check, in seconds; the default in [`PROBE`].
/// The check queues behind users' requests, and taking out a busy replica overloads the others.
const BUSY_MAX_S: u32 = 40;
/// How long a replica may take until its first response, in seconds. After that, Kubernetes
/// restarts it.
const START_MAX_S: u32 = 1200;
/// Seconds between HTTP probes of a starting replica.
const HTTP_START_PERIOD_S: u32 = 1;
/// Seconds between runs of [`PROBE`] in a starting replica. Each starts several processes.
const SHELL_START_PERIOD_S: u32 = 3;

/// Returns a command that runs a container's probe, and succeeds even if the probe fails.
pub fn report(probe: &[String]) -> Vec<&str> {
    [IN_CONTAINER, "sh", "-c", r#""$@"; true"#, "sh"]
        .into_iter()
        .chain(probe.iter().map(String::as_str))
        .chain([SHORT_WAIT_S])
        .collect()
}

/// Adds health checks to the container of an application that serves HTTP.
pub(super) fn add_probes(container: &mut Container, app: &App, port: u16, host: &str) {
    let (path, name) = (app.health(), port.to_string());
    let status_below = |limit: u32, wait: Option<&str>| {
        let limit = limit.to_string();
        // `shell::target` reads the port and the host by their positions.
        let mut command = words(&[IN_CONTAINER, "sh", "-c", PROBE, &name, path, host, &limit]);
        command.extend(wait.map(str::to_owned));
        Probe { exec: Some(ExecAction { command: Some(command) }), ..Default::default() }
    };
    let request = HTTPGetAction {
        path: Some(path.to_owned()),
        port: IntOrString::Int(port.into()),
        http_headers: Some(vec![HTTPHeader { name: "Host".into(), value: host.to_owned() }]),
        ..Default::default()
    };
    let get = Probe { http_get: Some(request), ..Default::default() };

    // An application may have no page at `/`, or require a login there.
    let (start, period, ready) = if app.health.is_some() {
        (get.clone(), HTTP_START_PERIOD_S, get)
    } else {
        (status_below(500, Some(SHORT_WAIT_S)), SHELL_START_PERIOD_S, connect(port))
    };

    container.startup_probe = Some(timed(start, period, PROBE_MAX_S, START_MAX_S / period));
    container.readiness_probe = Some(timed(ready, 2, BUSY_MAX_S, 2));
    // Error responses do not restart the replica, because the database may be down. Two minutes
    // without a response do.
    container.liveness_probe = Some(timed(status_below(ANY_STATUS, None), 40, BUSY_MAX_S + 10, 3));
}

/// Keeps a replica that hangs from getting a long `stop_seconds` before its restart.
pub(super) fn limit_restarts(container: &mut Container, app: &App) {
    if app.extra_stop_seconds() > 0 {
        for probe in container.startup_probe.iter_mut().chain(&mut container.liveness_probe) {
            probe.termination_grace_period_seconds = Some(App::STOP_SECONDS.into());
        }
    }
}

/// Adds health checks to the container of an application that has only TCP ports.
pub(super) fn add_tcp_probes(container: &mut Container, port: u16) {
    container.startup_probe = Some(timed(connect(port), 1, 2, START_MAX_S));
    // Infrequent, because many servers log each connection that ends without a login.
    container.readiness_probe = Some(timed(connect(port), 10, 2, 3));
}

fn connect(port: u16) -> Probe {
    let socket = TCPSocketAction { port: IntOrString::Int(port.into()), host: None };
    Probe { tcp_socket: Some(socket), ..Default::default() }
}

fn timed(mut probe: Probe, period_s: u32, timeout_s: u32, failures: u32) -> Probe {
    probe.period_seconds = Some(period_s.cast_signed());
    probe.timeout_seconds = Some(timeout_s.cast_signed());
    probe.failure_threshold = Some(failures.cast_signed());
    probe
}
