//! A shell for containers whose image has none, and the health checks that use it.
//!
//! The shell is the worker's own busybox, which is mounted read-only into each container.

use ennead_model::App;
use serde_json::{Value, json};

/// The path of busybox on a worker, from the package `busybox-static`.
const ON_WORKER: &str = "/usr/bin/busybox";
/// The path of busybox in containers.
pub const IN_CONTAINER: &str = "/ennead/busybox";
const VOLUME: &str = "busybox";

/// Script that runs a command with the image's own shell. If the image has none, it uses busybox.
const RUN: &str = r#"[ -x /bin/sh ] && exec /bin/sh -c "$0"; exec /ennead/busybox sh -c "$0""#;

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

/// Returns the arguments of a container that runs a shell command.
pub fn run(command: &str) -> [&str; 5] {
    [IN_CONTAINER, "sh", "-c", RUN, command]
}

/// Returns a command that runs a container's probe, and succeeds even if the probe fails.
pub fn report(probe: &[String]) -> Vec<&str> {
    [IN_CONTAINER, "sh", "-c", r#""$@"; true"#, "sh"]
        .into_iter()
        .chain(probe.iter().map(String::as_str))
        .chain([SHORT_WAIT_S])
        .collect()
}

/// Returns the port and the host name to which a container's health checks go.
pub fn target(container: &Value) -> Option<(u16, &str)> {
    let command = &container["livenessProbe"]["exec"]["command"];
    Some((command[4].as_str()?.parse().ok()?, command[6].as_str()?))
}

pub(super) fn volume() -> Value {
    json!({ "name": VOLUME, "hostPath": { "path": ON_WORKER, "type": "File" } })
}

pub(super) fn mount() -> Value {
    json!({ "name": VOLUME, "mountPath": IN_CONTAINER, "readOnly": true })
}

/// Adds health checks to the container of an application that serves HTTP.
pub(super) fn add_probes(container: &mut Value, app: &App, port: u16, host: &str) {
    let (path, name) = (app.health(), port.to_string());
    let status_below = |limit: u32, wait: Option<&str>| {
        let limit = limit.to_string();
        let command = [IN_CONTAINER, "sh", "-c", PROBE, &name, path, host, &limit];
        let command: Vec<&str> = command.into_iter().chain(wait).collect();
        json!({ "exec": { "command": command } })
    };
    let headers = json!([{ "name": "Host", "value": host }]);
    let get = json!({ "httpGet": { "path": path, "port": port, "httpHeaders": headers } });
    let connect = json!({ "tcpSocket": { "port": port } });

    // An application may have no page at `/`, or require a login there.
    let (start, period, ready) = if app.health.is_some() {
        (get.clone(), HTTP_START_PERIOD_S, get)
    } else {
        (status_below(500, Some(SHORT_WAIT_S)), SHELL_START_PERIOD_S, connect)
    };

    let timed = |mut probe: Value, period: u32, timeout: u32, failures: u32| {
        probe["periodSeconds"] = period.into();
        probe["timeoutSeconds"] = timeout.into();
        probe["failureThreshold"] = failures.into();
        probe
    };
    container["startupProbe"] = timed(start, period, PROBE_MAX_S, START_MAX_S / period);
    container["readinessProbe"] = timed(ready, 1, BUSY_MAX_S, 3);
    // Error responses do not restart the replica, because the database may be down. Two minutes
    // without a response do.
    container["livenessProbe"] = timed(status_below(ANY_STATUS, None), 40, BUSY_MAX_S + 10, 3);
}

/// Keeps a replica that hangs from getting a long `stop_seconds` before its restart.
pub(super) fn limit_restarts(container: &mut Value, app: &App) {
    for name in ["startupProbe", "livenessProbe"] {
        if let Some(probe) = container.get_mut(name).filter(|_| app.extra_stop_seconds() > 0) {
            probe["terminationGracePeriodSeconds"] = App::STOP_SECONDS.into();
        }
    }
}

/// Adds health checks to the container of an application that has only TCP ports.
pub(super) fn add_tcp_probes(container: &mut Value, port: u16) {
    let connect = |period: u32, failures: u32| {
        json!({
            "tcpSocket": { "port": port }, "timeoutSeconds": 2,
            "periodSeconds": period, "failureThreshold": failures,
        })
    };

    container["startupProbe"] = connect(1, START_MAX_S);
    // Infrequent, because many servers log each connection that ends without a login.
    container["readinessProbe"] = connect(10, 3);
}
