//! Asks load balancers whether they can send requests to applications, and whether they do.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_components::haproxy;
use ennead_host::{Command, Host, clock};
use ennead_model::{App, AppName, Fleet, components};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use futures::future::join_all;

use super::cluster::Cluster;

/// Timeout for a load balancer to find an application's first replica.
const NOTICED_MAX: Duration = Duration::from_secs(20);
const ANSWER_MAX: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

impl Cluster {
    /// Waits until workers report a replica of each application with a route. They do so up to a
    /// second later than Kubernetes, and a route that moved before that would fail its requests.
    pub(crate) async fn wait_for_workers(&self, fleet: &Fleet, apps: &[&App]) {
        let routes = apps.iter().filter(|app| app.replicas > 0).flat_map(|app| &app.route);
        let ports: Vec<u16> = routes.filter_map(haproxy::health_port).collect();
        if ports.is_empty() {
            return;
        }

        let mut checks = Command::new("curl")
            .args(["--silent", "--parallel", "--noproxy", "*", "--max-time", "1"])
            .args(["--write-out", r"\n%{remote_port} %{http_code}\n"]);
        for worker in fleet.running(components::KUBELET) {
            let url = |port| format!("http://{}:{port}/healthz", worker.address);
            checks = checks.args(ports.iter().map(url));
        }

        let ask = || async {
            let asked = self.balancers.iter().map(|host| output_of(host.as_ref(), &checks));
            let answers = join_all(asked.collect::<Vec<_>>()).await;
            let answers: String = answers.into_iter().flatten().collect();
            let is_served = |port| answers.contains(&format!("\n{port} 200\n"));
            let is_over = answers.is_empty() || ports.iter().all(is_served);
            if is_over { Ok(()) } else { Err(String::new()) }
        };
        // `wait_for_requests` comes next, and names an application that is still late.
        let _ = clock::wait_until(NOTICED_MAX, PAUSE, ask).await;
    }

    /// Waits until the load balancers send requests to applications with a route. They notice a
    /// first replica slightly later than Kubernetes. Names those that do not, or cannot be asked.
    /// Fails if some answer, and none of them does.
    pub(crate) async fn wait_for_requests(&self, apps: &[&AppName]) -> Result<(), CommandError> {
        if apps.is_empty() {
            return Ok(());
        }

        let waits = self.balancers.iter().map(|host| wait_for_one(host.as_ref(), apps));
        let answers = join_all(waits.collect::<Vec<_>>()).await;
        let answers: Vec<String> = answers.into_iter().flatten().collect();

        for app in apps {
            if !answers.is_empty() && !answers.iter().any(|csv| serves(csv, app)) {
                let message = format!("{app} runs, but no load balancer sends requests to it");
                return Err(CommandError::failed(message).hint("see `ennead status`"));
            }
        }
        Ok(())
    }
}

/// A route has the name of its application.
fn serves(statistics: &str, app: &AppName) -> bool {
    haproxy::serves(statistics, app.as_str())
}

/// Returns the last [`statistics`] of a load balancer.
async fn wait_for_one(host: &dyn Host, apps: &[&AppName]) -> Option<String> {
    let last = Mutex::new(None);
    let ask = || async {
        let csv = statistics(host).await;
        // A node that is lost must not hold up every deploy.
        let is_over = csv.as_ref().is_none_or(|csv| apps.iter().all(|app| serves(csv, app)));
        *last.lock().unwrap_or_else(PoisonError::into_inner) = csv;
        if is_over { Ok(()) } else { Err(String::new()) }
    };
    // The last answer says which applications are late.
    let _ = clock::patiently(clock::wait_until(NOTICED_MAX, PAUSE, ask)).await;
    let (last, node) = (last.into_inner().unwrap_or_else(PoisonError::into_inner), host.name());

    for app in apps {
        match &last {
            Some(csv) if serves(csv, app) => {}
            Some(_) => ui::say(format!(
                "{app}: the load balancer {node} does not send requests to it yet; see `ennead status`"
            )),
            None => ui::say(format!(
                "{app}: not checked whether {node} sends requests to it: no load balancer with \
                 routes answers there"
            )),
        }
    }
    last
}

/// Returns the statistics of a load balancer's backends as CSV.
async fn statistics(host: &dyn Host) -> Option<String> {
    // With this protocol, curl only passes text on.
    let options = ["--silent", "--unix-socket", haproxy::PUBLIC_SOCKET, "telnet://localhost"];
    let ask = Command::new("curl").args(options).stdin("show stat -1 2 -1\n");
    // The load balancer of a node without a public address has no routes.
    output_of(host, &ask).await.filter(|csv| csv.contains("\nroute_"))
}

/// Returns `None` if the load balancer's node does not answer in time.
async fn output_of(host: &dyn Host, command: &Command) -> Option<String> {
    let output = clock::strictly(clock::timeout(ANSWER_MAX, host.run(command))).await?.ok()?;
    Some(output.stdout_text())
}
